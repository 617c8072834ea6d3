//! A timer that stays due, which no drawn run has (T1 to T5).

use assize_wire::EngineVersion;

use super::world::ClusterWorld;
use crate::bank::{NOT_DUE, Op};
use crate::checkers::hold;
use crate::frames::event;
use crate::shape::{EPOCH_NS, Shape};
use crate::timed_bank::STUCK;

impl ClusterWorld {
    /// Accounts of two shards get timers, and the replica starts anew from a checkpoint before they are due. They must
    /// fire, beside one whose event is always rejected.
    ///
    /// # Panics
    /// When a checker finds something.
    #[must_use]
    pub fn beside_a_stuck_timer(seed: u64) -> ClusterWorld {
        let (lock, ttl_ns) = (EngineVersion::NEWEST, 100_000_000_000);
        let mut world = ClusterWorld::serving(
            Shape { shards: 2, has_timers: true, checkpoint_bytes: 1, lock, ttl_ns, ..Shape::smallest() },
            seed,
        );
        let deposit = |account, amount| {
            event(account, EPOCH_NS + ttl_ns / 2, &Op::Deposit { account, amount, extra: 0 })
        };
        // This balance is due after 1.99 s.
        world.submit(&(1..9).map(|account| deposit(account, 199)).collect::<Vec<_>>());
        world.await_answers();
        // Its slot brings the checkpoint about.
        world.submit(&[deposit(100, 1)]);
        world.pass(500_000_000);
        world.crash();
        world.serve();
        world.submit(&[deposit(STUCK, 1)]);
        world.finish();
        world.pass(20_000_000_000);
        // At once, and after 0.25, 0.75, 1.75, 3.75, 7.75 and 15.75 s.
        let fired = world.checkers.model.ended.values().filter(|ended| ended.reason == NOT_DUE).count();
        hold!("timers", (7..=15).contains(&fired), "T4: {fired} events of nine timers had no effect");
        hold!(
            "timers",
            world.replica().seen.timers_stuck > 0,
            "T5: nobody hears of the timer that stays due"
        );
        world
    }
}
