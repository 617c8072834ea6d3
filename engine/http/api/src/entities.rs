//! The answers of `/v1/entities` and `/v1/domains`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// An entity that exists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct EntityAnswer {
    /// The name of its domain.
    pub domain: String,
    /// Its name, or its id in hexadecimal.
    pub entity: String,
    /// How it was read.
    pub consistency: ReadConsistency,
    /// A published slot at whose end this holds. A verified read holds within its slot, at `after`.
    pub slot: u64,
    /// Of a verified read of this entity alone: its position. The outcomes from there on have all later changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// The state, in its domain's own words; `null` if that has no form in JSON.
    pub state: Value,
    /// The same in bytes, in base64.
    #[cfg_attr(feature = "schemas", schemars(pattern(crate::schemas::BASE64)))]
    pub state_bytes: String,
}

/// How fresh a read is, and how sure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ReadConsistency {
    /// It sees every event that was answered before. The leader answers it.
    #[default]
    Linearizable,
    /// It holds at some slot that this replica has published.
    Local,
    /// It is an event in the log, whose outcome enough replicas computed alike. It costs what an event costs.
    Verified,
}

/// One page of a list of entities.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct EntityPage<E> {
    /// A position. The outcomes from that of the first page on have all changes that the list lacks.
    #[serde(default)]
    pub after: String,
    /// They may be none. Only an index gives them an order.
    pub entities: Vec<E>,
    /// Where the list goes on; `null` at its end.
    pub next: Option<String>,
}

/// A domain of the replica's program.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct DomainAnswer {
    /// Its name.
    pub name: String,
    /// Its number.
    pub id: u16,
    /// The versions of its logic that the program has.
    pub versions: Vec<u16>,
    /// The JSON Schemas of the newest, under `event`, `states`, `response` and `reason`; `null` if it has none.
    pub schema: Option<Value>,
    /// The types of the newest, if it is a typed domain. The engine's tools read and write its bytes by them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<Value>,
    /// Its code, if it was published as a module. The last of `versions` is then in force.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub module: Option<crate::ModuleStatus>,
}

/// What a query has found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct QueryResult {
    /// A published slot at whose end all of it holds. What went through the log holds within its slot, at `after`.
    pub slot: u64,
    /// The position at which all of it holds. The outcomes from there on have all later changes.
    pub after: String,
    /// Of an `event`: what it returned, in its domain's own words.
    pub response: Value,
    /// Of a `scan`: one page. Of `entities`: those that exist, in the order of their names.
    pub entities: Vec<EntityAnswer>,
    /// The `from` of the scan's next page; `null` at its end.
    pub next: Option<String>,
}
