//! The answers of `/v1/events` and `/v1/events/check`.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// What became of an event.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct EventAnswer<'a> {
    /// The key as the engine has it, in hexadecimal: of a text, the first half of its blake3.
    #[serde(borrow)]
    #[cfg_attr(feature = "schemas", schemars(with = "crate::schemas::Key"))]
    pub key: Cow<'a, str>,
    /// The deadline that it went with.
    pub deadline_ns: u64,
    /// The same as a text, to the nanosecond.
    #[serde(borrow)]
    #[cfg_attr(feature = "schemas", schemars(with = "crate::schemas::Moment"))]
    pub deadline: Cow<'a, str>,
    /// How it ended. An `unknown` event may have taken effect, and may still. One event by itself is only `applied` or
    /// `rejected`: else the answer is a problem.
    #[serde(borrow)]
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = STATUSES)))]
    pub status: Cow<'a, str>,
    /// Whether it was there before: then all else is of the first submission.
    pub duplicate: bool,
    /// Of a transaction: the event that ended it, from 0. The reason and the response are that event's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<usize>,
    /// Why it was rejected, or is invalid: the domain's number for it, or the engine's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<u16>,
    /// The same in words.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason_text: Option<Cow<'a, str>>,
    /// The same for programs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason_name: Option<String>,
    /// Where the log has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub slot: Option<u64>,
    /// What the domain returned, in its own words; `null` if it returned nothing, or has no form in JSON.
    pub response: Value,
    /// The same in bytes, in base64.
    #[serde(borrow)]
    #[cfg_attr(feature = "schemas", schemars(pattern(crate::schemas::BASE64)))]
    pub response_bytes: Cow<'a, str>,
    /// Of a transaction that was applied: the response of each event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub responses: Option<Vec<Value>>,
    /// The same in bytes, in base64.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub responses_bytes: Option<Vec<String>>,
}

#[cfg(feature = "schemas")]
const STATUSES: [&str; 10] = [
    "applied",
    "rejected",
    "fault",
    "conflict",
    "full",
    "expired",
    "invalid",
    "busy",
    "not leader",
    "unknown",
];

/// With `errors=each`: an event that was not submitted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Refusal<'a> {
    /// Why not.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ["malformed", "denied"])))]
    pub status: Cow<'a, str>,
    /// What is wrong, and what to do.
    pub detail: Cow<'a, str>,
}

/// An event that was taken in, and is not decided yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AcceptedAnswer {
    /// The key as the engine has it, in hexadecimal.
    #[cfg_attr(feature = "schemas", schemars(with = "crate::schemas::Key"))]
    pub key: String,
    /// The deadline that it goes with.
    pub deadline_ns: u64,
    /// The same as a text, to the nanosecond.
    #[cfg_attr(feature = "schemas", schemars(with = "crate::schemas::Moment"))]
    pub deadline: String,
}

/// Events that could be submitted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CheckAnswer {
    /// How many they are.
    pub events: usize,
    /// Only if they were asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub details: Option<CheckDetails>,
    /// With `errors=each`: the events that cannot be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub malformed: Option<Vec<MalformedEvent>>,
}

/// An event that a check refuses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct MalformedEvent {
    /// Its place in the array, from 0.
    pub event: usize,
    /// Why.
    pub detail: String,
}

/// What a sender of many events needs in order to send them by the wire protocol, or under keys of one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CheckDetails {
    /// The cluster's id, in hexadecimal.
    pub cluster: String,
    /// How many shards it has.
    pub shards: u16,
    /// The seed that says which shard owns a key, in hexadecimal.
    pub routing_seed: String,
    /// Where the replicas take clients, as far as this one knows.
    pub replicas: Vec<ClientPort>,
    /// The events, in their order.
    pub encoded: Vec<Encoded>,
}

/// Where a replica speaks the wire protocol.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ClientPort {
    /// Its host, as its peers reach it.
    pub host: String,
    /// Its port for clients.
    pub port: u16,
}

/// An event as this replica would submit it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Encoded {
    /// The domain's number.
    pub domain: u16,
    /// The version of the domain's layouts.
    pub version: u16,
    /// The domain's bytes, in base64.
    #[cfg_attr(feature = "schemas", schemars(pattern(crate::schemas::BASE64)))]
    pub payload: String,
    /// The line of `[logic]` without which it would be invalid.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needs_logic: Option<String>,
}

/// A key that is this and 32 hexadecimal digits names the engine's key itself. The log does not keep the caller's text.
pub const HASHED_KEY: &str = "urn:assize:key:";

/// The engine's key, if a text names it so.
#[must_use]
pub fn hashed_key(text: &str) -> Option<u128> {
    u128::from_str_radix(text.strip_prefix(HASHED_KEY).filter(|digits| digits.len() == 32)?, 16).ok()
}
