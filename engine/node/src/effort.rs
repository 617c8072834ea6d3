//! How much work of each kind a core has done. A forecast puts prices on it (`bench/src/replica/prices.rs`).

use crate::Core;

/// Counts that only grow, of what a core does outside its shards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Effort {
    /// Events that it took from clients.
    pub admitted: u64,
    /// Events in the stripes that it sealed.
    pub sealed: u64,
    /// Events that it answered and appended to the outcome stream.
    pub published: u64,
}

impl Core {
    /// The work of this core, and that of each of its shards.
    pub fn effort(&self) -> (Effort, impl Iterator<Item = assize_shards::Effort>) {
        (self.out.tally.effort, self.execution.shards.iter().map(assize_shards::Shard::effort))
    }
}
