//! How much work of each kind a core has done. A forecast puts prices on it (`bench/src/replica/prices.rs`).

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
