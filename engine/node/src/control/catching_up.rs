//! Whether a follower that has started stands where the cluster does (R2).
//!
//! The Docket is ready at the slot that was chosen when it first heard a leader. Under load the way there may take
//! many seconds, and the others go on meanwhile.

use assize_shards::limits::WINDOW_SLOTS_MAX;
use assize_wire::Slot;

use crate::health::Watch;

#[derive(Default)]
pub(super) struct CatchingUp {
    goal: Option<Goal>,
}

/// The leader's last slot at some time of the core's watch.
#[derive(Clone, Copy)]
struct Goal {
    slot: Slot,
    since: u64,
}

impl CatchingUp {
    /// True if it lacks only the slots under way, or has reached a goal soon after it heard of it. Slow slots never
    /// meet the second condition, and a stream of quick ones may never meet the first.
    pub(super) fn poll_near(&mut self, published: Slot, formed: Slot, watch: &Watch) -> bool {
        if formed.0 <= published.0 + WINDOW_SLOTS_MAX {
            return true;
        }
        let next = Goal { slot: formed, since: watch.watched_ns };
        let goal: Goal = *self.goal.get_or_insert(next);
        if published < goal.slot {
            return false;
        }
        self.goal = Some(next);
        watch.is_recent(goal.since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATIENCE_NS: u64 = 8_000;

    #[test]
    fn r2_a_follower_is_near_in_time_or_in_slots_before_it_serves() {
        let mut follower = CatchingUp::default();
        let mut watch = Watch::new(PATIENCE_NS);
        let mut is_near = |now: u64, published: u64, formed: u64| {
            watch.handle_now(now);
            follower.poll_near(Slot(published), Slot(formed), &watch)
        };
        assert!(!is_near(0, 1, 100));
        assert!(!is_near(1_001, 100, 200), "it has reached its first goal late");
        assert!(!is_near(1_002, 199, 300), "it has not reached the second one");
        assert!(is_near(2_001, 200, 400));
        assert!(!is_near(4_000, 400, 401 + WINDOW_SLOTS_MAX));
        assert!(is_near(6_000, 401, 401 + WINDOW_SLOTS_MAX));
    }
}
