//! An error.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// A problem document (RFC 9457).
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Problem {
    /// What kind of problem it is, for programs. It follows from the title.
    #[serde(rename = "type")]
    #[cfg_attr(feature = "schemas", schemars(pattern("^urn:problem-type:assize:[a-z-]+$")))]
    pub kind: String,
    /// The status of the answer.
    #[cfg_attr(feature = "schemas", schemars(range(min = 400, max = 599)))]
    pub status: u16,
    /// What kind of problem it is.
    pub title: Cow<'static, str>,
    /// What it is about here, and what to do.
    pub detail: String,
    /// Of an absent entity: a published slot at which it is absent. Of undone outcomes: the slot of the restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub slot: Option<u64>,
    /// Of an entity that a verified read did not find: the position of that read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// Of what only the leader does: who leads, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<u8>,
    /// Where outcomes are gone: the position from which on all are there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oldest: Option<String>,
}
