//! `[memory]`: how much of the state lies in memory (G2). The rest lies on the disk.

use assize_node::agreed::Agreed;
use assize_shards::Budget;
use serde::{Deserialize, Deserializer, Serialize};

use super::units;

/// `[memory]`: the rings of keys and the caches of entities, of all shards together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Memory {
    /// Bytes for the newest keys. Nothing: `auto`.
    #[serde(deserialize_with = "bytes_from", serialize_with = "bytes_to")]
    pub keys: Option<u64>,
    /// Bytes for entities. Nothing: `auto`.
    #[serde(deserialize_with = "bytes_from", serialize_with = "bytes_to")]
    pub entities: Option<u64>,
    /// Whether entities are loaded as soon as an event names them.
    pub prewarm: bool,
}

impl Default for Memory {
    fn default() -> Memory {
        Memory { keys: None, entities: None, prewarm: true }
    }
}

impl Memory {
    /// The least that a replica can be given.
    pub const LEAST: Memory = Memory { keys: Some(0), entities: Some(0), prewarm: true };

    /// What each shard gets on this host, where the largest state of any domain has `state_bytes_max`.
    #[must_use]
    pub fn budget(&self, agreed: &Agreed, state_bytes_max: usize) -> Budget {
        self.budget_on(crate::memory().unwrap_or(UNKNOWN_HOST_BYTES), agreed, state_bytes_max)
    }

    /// The same on a host with so much memory.
    pub(crate) fn budget_on(&self, host: u64, agreed: &Agreed, state_bytes_max: usize) -> Budget {
        let shards = u64::from(agreed.shard_count);
        // Tables that fit well stay whole, as those of a release without cold state did.
        let auto = |count: u64, each: u64, share: u64| {
            let all: u64 = (count + count / 16 + u64::from(Budget::KEYS_MIN)) * each * shards;
            if all <= (host / 3).min(WHOLE_BYTES_MAX) { all.max(share) } else { share }
        };
        let keys = || auto(agreed.warden_capacity, Budget::KEY_BYTES, (host / 32).min(2 << 30));
        let entities = || auto(agreed.entity_capacity, Budget::entity_bytes(state_bytes_max), host / 8);
        let (keys, entities) = (self.keys.unwrap_or_else(keys), self.entities.unwrap_or_else(entities));
        Budget {
            prewarm: self.prewarm,
            ..Budget::of_bytes(keys / shards, entities / shards, state_bytes_max)
        }
    }
}

fn bytes_from<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    match toml::Value::deserialize(from)? {
        toml::Value::String(text) if text == "auto" => Ok(None),
        value => units::deserialize_bytes(value)
            .map(Some)
            .map_err(|error| serde::de::Error::custom(error.message())),
    }
}

fn bytes_to<S: serde::Serializer>(bytes: &Option<u64>, to: S) -> Result<S::Ok, S::Error> {
    match bytes {
        Some(bytes) => to.serialize_u64(*bytes),
        None => to.serialize_str("auto"),
    }
}

/// A larger table is not kept whole unasked: a start would read all of it.
const WHOLE_BYTES_MAX: u64 = 20 << 30;

/// Where the host does not tell its memory.
const UNKNOWN_HOST_BYTES: u64 = 4 << 30;
