//! How much of a shard's state lies in memory. It decides when an event runs, and never its outcome (G1).

use assize_wire::checkpoint::ENTITY_HEAD_BYTES;

use crate::grain::Grain;

/// What one shard of one replica may hold. Replicas need not agree on it, and each start may have another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// Entries of the ring of keys. A stripe must not have more events, unless the ring holds every live key.
    pub keys: u32,
    /// Records of the cache of entities.
    pub entities: u32,
    /// Whether entities are loaded as soon as a stripe names them (G11).
    pub prewarm: bool,
    /// The sizes of the pieces on the disk.
    pub grain: Grain,
}

impl Budget {
    /// All that the capacities allow lies in memory.
    pub const ALL: Budget = Budget { keys: u32::MAX, entities: u32::MAX, prewarm: true, grain: Grain::USUAL };

    /// What an entry of the ring takes, with its check and its share of the index.
    pub const KEY_BYTES: u64 = 66;

    /// What a cold key takes in its table.
    pub const COLD_KEY_BYTES: u64 = 5;

    /// What an entity on the disk takes in the summaries, at their peak: it may have rows in several runs.
    pub const COLD_ENTITY_BYTES: u64 = 8;

    /// The ring has no fewer entries, so that keys become durable long before their places are needed.
    pub const KEYS_MIN: u32 = 128 << 10;

    /// The cache has no fewer records.
    pub const ENTITIES_MIN: u32 = 4 << 10;

    /// The budget that so many bytes give, where the largest state of any domain has `state_bytes_max`.
    #[must_use]
    pub fn of_bytes(keys: u64, entities: u64, state_bytes_max: usize) -> Budget {
        let count = |bytes: u64, each: u64| u32::try_from(bytes / each).unwrap_or(u32::MAX);
        Budget {
            keys: count(keys, Budget::KEY_BYTES).max(Budget::KEYS_MIN),
            entities: count(entities, Budget::entity_bytes(state_bytes_max)).max(Budget::ENTITIES_MIN),
            ..Budget::ALL
        }
    }

    /// Whoever gives all memory may have no disk.
    pub(crate) fn has_disk(&self) -> bool {
        self.keys < Budget::ALL.keys || self.entities < Budget::ALL.entities
    }

    /// What a record of the cache takes: itself, its share of the index and of the notes beside it, and of the rows
    /// that wait to be written.
    #[must_use]
    pub fn entity_bytes(state_bytes_max: usize) -> u64 {
        (crate::lsm::memtable::record_bytes(state_bytes_max) + 20 + (ENTITY_HEAD_BYTES + state_bytes_max) / 4)
            as u64
    }
}
