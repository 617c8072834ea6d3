//! A question to the outcome stream. Clients' answers ask it, another core may get it, and storage looks it up.

use assize_wire::{ShardId, Slot};

/// A first response that somebody waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Wanted<T> {
    pub(crate) shard: ShardId,
    pub(crate) slot: Slot,
    pub(crate) index: u32,
    /// Above 0: not the response of this event is wanted, but the outcomes of so many members behind it (O16).
    pub(crate) members: u16,
    /// What to do with it.
    pub(crate) then: T,
}
