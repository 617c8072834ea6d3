//! Where two replicas differ (C6).

use core::fmt;

use assize_shards::Difference;
use assize_wire::{CoreId, ReplicaId, ShardId, Slot};

/// The first event of a stripe in which two replicas differ, for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DivergenceReport {
    /// The slot.
    pub slot: Slot,
    /// The shard.
    pub shard: ShardId,
    /// The event's index in the shard's stripe.
    pub index: u32,
    /// The replica that is outside.
    pub outside: ReplicaId,
    /// The one that it was compared with.
    pub compared_with: ReplicaId,
    /// The core of the replica that says this, which owns the shard there.
    pub core: CoreId,
    /// In what they differ.
    pub difference: Difference,
}

impl fmt::Display for DivergenceReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let DivergenceReport { slot, shard, index, outside, compared_with, core, difference } = self;
        write!(
            f,
            "replica {outside} differs from replica {compared_with} first in slot {slot}, shard {shard} (core {core} here), \
             event {index}: {difference}"
        )
    }
}
