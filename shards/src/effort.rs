//! How much work of each kind a shard has done. A forecast puts prices on it (`bench/src/replica/prices.rs`).

/// Counts that only grow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Effort {
    /// Events that the only shard of a replica took through all stages.
    pub alone: u64,
    /// Events that one of several shards examined.
    pub examined: u64,
    /// Names of claims for which it found rows.
    pub joined: u64,
    /// Rows that it wrote into grants and returns, or read from them.
    pub moved: u64,
    /// Events that ran on borrowed entities.
    pub ran: u64,
    /// Events that ran in parcels.
    pub hosted: u64,
    /// Keys of asks that it judged.
    pub judged: u64,
    /// Events that it composed.
    pub composed: u64,
    /// Events that it united or sorted into groups.
    pub divided: u64,
    /// Keys that it wrote ahead of a checkpoint.
    pub keys: u64,
    /// Messages that it sent or took, those to itself included.
    pub messages: u64,
}
