//! Replicas that often start with much history and many cold keys.

use assize_shards::{Budget, Grain};
use assize_wal::memory::Random;

use super::options::ClusterOptions;

const HOUR_NS: u64 = 3_600_000_000_000;

impl ClusterOptions {
    /// Its shards soon have much history and many cold keys, and go down often.
    pub(super) fn with_history(mut self, random: &mut Random) -> ClusterOptions {
        let keeps_keys = random.below(2) == 0;
        for shape in &mut self.shapes {
            shape.has_history = true;
            if keeps_keys && !shape.changes_members {
                shape.ttl_ns = shape.ttl_ns.max(HOUR_NS);
                shape.warden_capacity = shape.warden_capacity.max(10_000);
            }
        }
        self.mix.accounts = [60, 200, 1000][random.below(3) as usize];
        if self.is_single {
            self.of_replica.down_one_in = [150, 400][random.below(2) as usize];
        }
        self
    }
}

/// The same budget where most keys turn cold, and history has many runs.
pub(crate) fn narrowed(budget: Budget, stripe_events: u32) -> Budget {
    let grain = Grain {
        history_bytes: budget.grain.history_bytes.min(200),
        full_merge_bytes: budget.grain.full_merge_bytes.max(2_000_000),
        ..budget.grain
    };
    Budget { keys: budget.keys.min(stripe_events + 8), entities: budget.entities.min(40), grain, ..budget }
}
