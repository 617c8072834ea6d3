//! Shards whose Wardens are full: they take no new keys.

use assize_shards::Shard;
use assize_wire::outcome::Status;

use crate::limits::FULL_AGAIN_NS;
use crate::notices::Notice;
use crate::outbox::Outbox;
use crate::standing::Standing;

/// What an operator was told of shards that refused keys.
#[derive(Debug, Default)]
pub(crate) struct KeysFull {
    /// Events that were refused by the shards of this core when it was last looked.
    refused: u64,
    told: Option<u64>,
}

impl KeysFull {
    /// Now and then, while new keys are refused: tells the operator, for a cluster that takes no new event is in good
    /// health otherwise. What was refused long ago and is replayed now is no news.
    pub(crate) fn tell(&mut self, shards: &[Shard], at: &Standing, out: &mut Outbox) {
        let refused = shards.iter().map(|shard| shard.counters().endings.of(Status::Full)).sum();
        let (before, now) = (core::mem::replace(&mut self.refused, refused), at.now.monotonic_ns);
        let due = self.told.is_none_or(|told| now >= told + FULL_AGAIN_NS);
        if refused == before || !at.told_serving || !due {
            return;
        }
        let is_full = |shard: &&Shard| shard.counters().live_keys >= shard.capacities().0;
        let Some(full) = shards.iter().find(is_full) else { return };
        self.told = Some(now);
        let (shard, capacity, ttl_ns) = (full.id(), full.capacities().0, at.ttl_ns());
        out.notify(Notice::KeysFull { shard, capacity, ttl_ns });
    }
}
