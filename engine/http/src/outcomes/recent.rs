//! The newest published stripes of each shard, in memory (L10). No files, no clock.
//!
//! Invariant: a lane has every stripe of its shard after `after` and through `through`.

use std::collections::VecDeque;
use std::sync::Arc;

use assize_node::Fresh;
use assize_wire::{ShardId, Slot};

/// All shards.
pub(super) struct Recent {
    lanes: Vec<Lane>,
    /// A lane drops its oldest pieces beyond this. Whoever wants those reads the disk.
    lane_bytes_max: usize,
}

#[derive(Clone, Default)]
struct Lane {
    after: Slot,
    through: Slot,
    /// Each with the slot of its last stripe.
    pieces: VecDeque<(Slot, Arc<[u8]>)>,
    bytes: usize,
}

impl Recent {
    pub(super) fn new(shards: u16, bytes_max: usize) -> Recent {
        Recent {
            lanes: vec![Lane::default(); shards.into()],
            lane_bytes_max: bytes_max / usize::from(shards),
        }
    }

    pub(super) fn push(&mut self, fresh: Fresh) {
        let lane = &mut self.lanes[usize::from(fresh.shard.0)];
        if fresh.after != lane.through {
            // Nobody has read for a while, so the core has kept nothing.
            *lane = Lane { after: fresh.after, ..Lane::default() };
        }
        lane.through = fresh.through;
        if !fresh.stripes.is_empty() {
            lane.bytes += fresh.stripes.len();
            lane.pieces.push_back((fresh.last, fresh.stripes.into()));
        }
        while lane.bytes > self.lane_bytes_max
            && let Some((last, piece)) = lane.pieces.pop_front()
        {
            (lane.after, lane.bytes) = (last, lane.bytes - piece.len());
        }
    }

    /// Through which slot disk and memory together have all of a shard, if the disk has all through `written`.
    pub(super) fn complete(&self, shard: ShardId, written: Slot) -> Slot {
        let lane = &self.lanes[usize::from(shard.0)];
        if lane.after <= written { lane.through.max(written) } else { written }
    }

    /// Whether it has all of a shard from one slot through another.
    pub(super) fn covers(&self, shard: ShardId, from: Slot, through: Slot) -> bool {
        let lane = &self.lanes[usize::from(shard.0)];
        lane.after < from && through <= lane.through
    }

    /// The first piece with a stripe of this slot or a later one.
    pub(super) fn piece(&self, shard: ShardId, slot: Slot) -> Option<Arc<[u8]>> {
        let pieces = &self.lanes[usize::from(shard.0)].pieces;
        pieces.get(pieces.partition_point(|(last, _)| *last < slot)).map(|(_, piece)| Arc::clone(piece))
    }
}
