//! One outcome of `/v1/outcomes`.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// An outcome: a line of the stream, or the data of a server-sent event.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Outcome<'a> {
    /// Where it is. What is asked for from there begins with the next one.
    pub position: String,
    /// The first number of the position.
    pub slot: u64,
    /// The second.
    pub shard: u16,
    /// The third.
    pub index: u32,
    /// Stream time of its slot, in nanoseconds.
    pub time_ns: u64,
    /// The same as a text, to the nanosecond.
    #[cfg_attr(feature = "schemas", schemars(with = "crate::schemas::Moment"))]
    pub time: Cow<'a, str>,
    /// The event's key, in hexadecimal.
    #[cfg_attr(feature = "schemas", schemars(with = "crate::schemas::Key"))]
    pub key: String,
    /// The event's domain: its name, or its number if the program lacks it. An event that cannot be read has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub domain: Option<Cow<'a, str>>,
    /// The kind of the event, such as `release`. Outcomes from before version 8 of the engine have none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<Cow<'a, str>>,
    /// `true` if a timer sent it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timer: Option<bool>,
    /// The identity that submitted it, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub by: Option<Cow<'a, str>>,
    /// How it ended.
    pub status: Cow<'a, str>,
    /// Of a duplicate: how the first submission ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_status: Option<Cow<'a, str>>,
    /// Of a duplicate: the position of the first submission, which has the response.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub original: Option<String>,
    /// Why it was rejected, or is invalid: the domain's number for it, or the engine's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<u16>,
    /// The same in words.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason_text: Option<Cow<'a, str>>,
    /// The same for programs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason_name: Option<String>,
    /// What the domain returned, as its notation has it without the event; `null` if it has none.
    pub response: Value,
    /// The same in bytes, in base64.
    #[cfg_attr(feature = "schemas", schemars(pattern(crate::schemas::BASE64)))]
    pub response_bytes: String,
    /// Its number in its ordered source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub number: Option<u64>,
    /// Its place in its transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transaction: Option<TransactionPart>,
    /// With `[outcomes] changes` or `[kafka.out]`: the first entity that it names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entity: Option<String>,
    /// With `[outcomes] changes`: the entities that it changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changes: Option<Vec<Change>>,
}

/// An outcome's place in its transaction. The head comes first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TransactionPart {
    /// Which event it is, from 0. The head has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event: Option<u16>,
    /// How many events the transaction has.
    pub of: u16,
    /// Of the head: the event that ended the transaction, from 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<u16>,
}

/// An entity's new state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Change {
    /// Its name, or its id in hexadecimal.
    pub entity: String,
    /// The state, in its domain's own words; `null` if the entity is gone, or that has no form in JSON.
    pub state: Option<Value>,
    /// The same in bytes, in base64; `null` if the entity is gone.
    pub state_bytes: Option<String>,
}
