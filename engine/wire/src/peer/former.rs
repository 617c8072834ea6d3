//! The outcomes of a shard that a restore has given up travel with the messages of its *keeper* (X20). A slot has
//! 43 bits, so its top byte names that shard. Only clusters of version 8 have such shards.

use crate::{ShardId, Slot};

/// How a message of `keeper` names a slot of the outcomes of `shard`.
#[must_use]
pub fn name(keeper: ShardId, shard: ShardId, slot: Slot) -> Slot {
    if shard == keeper { slot } else { Slot(slot.0 | u64::from(shard.0) << SHIFT) }
}

/// The reverse. Shard 0 is never given up.
#[must_use]
pub fn split(keeper: ShardId, named: Slot) -> (ShardId, Slot) {
    let shard = ShardId((named.0 >> SHIFT) as u16 % crate::limits::SHARDS_MAX as u16);
    (if shard.0 == 0 { keeper } else { shard }, Slot(named.0 % (1 << SHIFT)))
}

const SHIFT: u32 = 56;
