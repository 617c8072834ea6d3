//! The answers of `/v1/failed`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A page of the events that have ended as `fault`, and are kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FailedPage {
    /// In the order in which they have failed first.
    pub events: Vec<FailedEvent>,
    /// On the first page, and only at the leader: up to 1,000 for each shard.
    pub stuck_timers: Vec<StuckTimer>,
    /// Give this as `after` for the next page. `null` on the last one.
    pub next: Option<String>,
}

/// An event or a transaction that has ended as `fault`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FailedEvent {
    /// What a rerun or a drop calls it: 16 hexadecimal digits. A rerun that fails gives it a new one.
    pub id: String,
    /// Where it has failed first, as `SLOT.SHARD.INDEX`.
    pub position: String,
    /// When.
    #[cfg_attr(feature = "schemas", schemars(with = "crate::schemas::Moment"))]
    pub time: String,
    /// The key that its caller gave it, or that of its ordered source.
    #[cfg_attr(feature = "schemas", schemars(with = "crate::schemas::Key"))]
    pub key: String,
    /// Its number in an ordered source, or `null`.
    pub number: Option<u64>,
    /// Its caller's identity, or `null`.
    pub by: Option<String>,
    /// The event, or those of the transaction, each as `POST /v1/events` takes it.
    pub events: Vec<Value>,
    /// Whether they are a transaction.
    pub transaction: bool,
    /// The event of the transaction that has failed, from 0, or `null`.
    pub failed: Option<u16>,
    /// The reruns that have failed, too.
    pub reruns: u16,
    /// Why it has failed last. `null` if every replica has stopped before a leader could log that.
    pub cause: Option<String>,
}

/// A timer whose event leaves it due.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct StuckTimer {
    /// Its domain.
    pub domain: String,
    /// Its entity.
    pub entity: String,
    /// When it was due.
    #[cfg_attr(feature = "schemas", schemars(with = "crate::schemas::Moment"))]
    pub due: String,
    /// How its event has last failed. None if that is applied, and leaves the timer due.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

/// What a rerun or a drop has made of a failed event.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Settled {
    /// The id that the order has named.
    pub id: String,
    /// `applied`, `rejected` or `dropped`: it is kept no longer. `failed`: it is kept under a new id. `kept`: it did
    /// not run. `gone`: no such event is kept. `unknown`: send the order again.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = ENDS)))]
    pub status: String,
    /// Why, in words, or `null`.
    pub detail: Option<String>,
    /// The answer to a rerun that was applied or rejected, as `POST /v1/events` gives it. Otherwise `null`.
    pub answer: Value,
}

#[cfg(feature = "schemas")]
const ENDS: [&str; 7] = ["applied", "rejected", "dropped", "failed", "kept", "gone", "unknown"];
