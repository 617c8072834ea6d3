//! A leader that is deposed and does not know it, while some clients go on reading from it: what it tells them must not
//! be older than what the new leader has told others (C8, P11).
//!
//! A leader under load abdicates before others elect somebody (P9). So clients are quiet first until nothing is under
//! way: then it goes on leading, for all it knows, as long as it hears nothing.

use super::options::ClusterOptions;
use super::world::ClusterWorld;
use crate::disk::Down;
use crate::seeds::trace;
use crate::shape::Shape;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Deposing {
    No,
    /// Clients only read until nothing else is under way; not longer than until then.
    Quiet {
        until: u64,
    },
    /// What others send to this replica is held up; from then on, what it sends as well.
    HeldUp {
        old: usize,
        until: u64,
    },
    /// Whoever led is cut off, or stands still, until then; some clients stay with it a little longer.
    Apart {
        until: u64,
        left: u64,
    },
}

impl ClusterWorld {
    /// Perhaps a leader is to be deposed; and what is to come next for one that is.
    pub(super) fn depose(&mut self) {
        let now = self.cluster.now_ns;
        match self.faults.deposing {
            Deposing::No => {
                let one_in = self.faults.habits.depose_one_in;
                let able = self.cluster.replicas.len() > 1 && self.clients.count() > 1 && !self.faults.parted;
                if self.faults.comes(one_in) && able {
                    self.clients.quiet = true;
                    self.faults.deposing = Deposing::Quiet { until: now + QUIET_NS };
                }
            }
            Deposing::Quiet { until } => {
                let idle = self.clients.events_under_way() == 0 && self.cluster.is_idle();
                match self.cluster.leader() {
                    Some(old) if idle && !self.faults.parted => self.cut_off(old),
                    _ if now >= until => self.depose_nobody(),
                    _ => {}
                }
            }
            Deposing::HeldUp { old, until } if now >= until => self.cut_off_whole(old),
            Deposing::HeldUp { .. } => {}
            Deposing::Apart { until, left } => {
                if now >= until && self.faults.parted {
                    self.faults.parted = false;
                    self.cluster.network.heal(now);
                }
                if now >= left {
                    self.depose_nobody();
                }
            }
        }
    }

    /// Nothing gets to this replica or away from it any more, and clients do nothing but read from it.
    pub fn cut_off_and_read(&mut self, at: usize) {
        for other in (0..self.cluster.replicas.len()).filter(|other| *other != at) {
            self.cluster.network.block(at, other, true);
            self.cluster.network.block(other, at, true);
        }
        self.clients.quiet = true;
        self.clients.stays = Some(at);
    }

    /// Clients act so many times before any time passes. An idle cluster's clock leaps from timer to timer, and would
    /// else leave it to chance how many of them fall into a short span.
    pub fn act_at_once(&mut self, times: usize) {
        (0..times).for_each(|_| self.clients.act(&mut self.cluster, &mut self.checkers));
    }

    /// Three replicas, in which only a lease keeps a second leader from being elected too early.
    ///
    /// A lease ends before any election timeout, so random faults hardly ever put it to the test. Here one follower has
    /// long been asking for votes. The other one gave the lease, and forgets in a restart that it heard a leader. Some
    /// clients go on reading from the old leader, and the others write wherever they can.
    ///
    /// # Panics
    /// When a checker finds a fault, or nobody else comes to lead.
    #[must_use]
    pub fn deposed_by_a_restart(seed: u64) -> ClusterWorld {
        let (mut world, old) = ClusterWorld::idle(seed);
        let (giver, asker) = ((old + 1) % 3, (old + 2) % 3);
        let timeout = world.cluster.replicas[old].shape.election.timeout_ns;
        world.cluster.network.block(old, asker, true);
        world.cluster.network.block(asker, old, true);
        let asks = world.cluster.now_ns + 2 * timeout + world.faults.random.below(timeout);
        world.run_until("time passes", 1_000_000, |world| world.cluster.now_ns >= asks);

        world.cut_off_and_read(old);
        world.clients.quiet = false;
        world.down(giver, Down::Process);
        world.start(giver);
        let lease_ends = world.cluster.now_ns + timeout;
        world.run_until_acting("another replica leads", 1_000_000, |world| {
            world.cluster.now_ns >= lease_ends && world.cluster.leader().is_some_and(|new| new != old)
        });
        world.cluster.network.heal(world.cluster.now_ns);
        world.depose_nobody();
        world
    }

    /// A leader that hears nobody hands over. Its followers take their leases back at once, and it is not told.
    ///
    /// # Panics
    /// When a checker finds a fault, or nobody else comes to lead.
    #[must_use]
    pub fn deposed_by_itself(seed: u64) -> ClusterWorld {
        let (mut world, old) = ClusterWorld::idle(seed);
        world.block(old, false);
        world.cluster.replicas[old].hand_over(None);
        world.read_from_the_deposed(old);
        world.heal_while_reading();
        world
    }

    /// The answers to a leader's last heartbeats arrive when another one has long been leading.
    ///
    /// # Panics
    /// When a checker finds a fault, or nobody else comes to lead.
    #[must_use]
    pub fn deposed_before_its_answers(seed: u64) -> ClusterWorld {
        let (mut world, old) = ClusterWorld::idle(seed);
        let heard_until: u64 =
            world.cluster.now_ns + world.cluster.replicas[old].shape.election.timeout_ns / 2;
        world.block(old, false);
        world.run_until("time passes", 1_000_000, |world| world.cluster.now_ns >= heard_until);
        world.block(old, true);
        world.read_from_the_deposed(old);
        world.heal_while_reading();
        world
    }

    /// Two leaders in turn accept slots that nobody else gets, the second fewer. Then only these two are there: what
    /// the first has above the second's slots does not chain, and must be dropped (P5).
    ///
    /// # Panics
    /// When a checker finds a fault, or nobody comes to lead.
    #[must_use]
    pub fn deposed_twice(seed: u64) -> ClusterWorld {
        let (mut world, first) = ClusterWorld::idle(seed);
        world.accept_alone(first, 4);
        world.run_until("another replica leads", 1_000_000, |world| world.cluster.leader().is_some());
        let second: usize = world.cluster.leader().expect("it leads");
        let third: usize = 3 - first - second;
        world.down(third, Down::Process);
        world.accept_alone(second, 1);
        world.faults.parted = false;
        world.cluster.network.heal(world.cluster.now_ns);
        [first, second].into_iter().for_each(|at| world.start(at));
        world.run_until("one of the two leads", 1_000_000, |world| world.cluster.leader().is_some());
        world.run(500);
        world.start(third);
        world
    }

    /// The leader is cut off, and goes down when it has accepted so many further slots, or gives up.
    fn accept_alone(&mut self, leader: usize, slots: u64) {
        let goal: u64 = self.cluster.replicas[leader].watermarks().accepted.0 + slots;
        self.block(leader, true);
        self.run_until_acting("it accepts slots", 1_000_000, |world| {
            let replica = &world.cluster.replicas[leader];
            replica.watermarks().accepted.0 >= goal || replica.leads().is_none()
        });
        self.down(leader, Down::Process);
    }

    /// Three calm replicas that have answered everything, and their leader.
    fn idle(seed: u64) -> (ClusterWorld, usize) {
        let calm = ClusterOptions::calm(3, Shape::smallest());
        let mut world = ClusterWorld::format(&ClusterOptions { clients: 4, senders: false, ..calm }, seed);
        (0..3).for_each(|at| world.start(at));
        world.keep_down();
        world.run_until("somebody leads", 100_000, |world| world.cluster.leader().is_some());
        world.run(500);
        world.finish();
        let leader: usize = world.cluster.leader().expect("it has answered everything");
        (world, leader)
    }

    /// Some clients read from the old leader, until the others have written through a new one.
    fn read_from_the_deposed(&mut self, old: usize) {
        self.clients.stays = Some(old);
        let written: usize = self.checkers.log().len() + 8;
        self.run_until_acting("another leader takes events", 1_000_000, |world| {
            world.checkers.log().len() >= written
        });
    }

    fn heal_while_reading(&mut self) {
        self.faults.parted = false;
        self.cluster.network.heal(self.cluster.now_ns);
        for _ in 0..200 {
            self.act_at_once(2);
            self.step();
        }
        self.depose_nobody();
    }

    /// Clients do as always.
    pub(super) fn depose_nobody(&mut self) {
        self.faults.deposing = Deposing::No;
        self.clients.quiet = false;
        self.clients.stays = None;
    }

    /// It hears nobody and perhaps is not heard, or it stands still, or both: long enough for others to elect somebody.
    fn cut_off(&mut self, old: usize) {
        let now = self.cluster.now_ns;
        let timeout = self.cluster.replicas[old].shape.election.timeout_ns;
        if self.faults.random.below(2) == 0 {
            // It is heard for another few heartbeats. Their answers come when it leads no more.
            self.block(old, false);
            self.faults.deposing = Deposing::HeldUp { old, until: now + timeout / 2 };
            return;
        }
        let mut times = |least: u64, more: u64| timeout * least + self.faults.random.below(timeout * more);
        let (until, frozen) = (now + times(2, 4), now + times(1, 4));
        let how = self.faults.random.below(4);
        trace!("{} ms: replica {old} leads and is cut off ({how})", now / 1_000_000);
        if how != STANDS_STILL {
            self.block(old, true);
            if how == IS_NOT_HEARD {
                self.cluster.network.heal_towards(old);
            }
        }
        if how == STANDS_STILL || how == BOTH {
            self.cluster.frozen_until[old] = frozen;
        }
        self.go_apart(old, until, until.max(frozen));
    }

    /// The answers to its last heartbeats are under way, and nothing gets out any more.
    fn cut_off_whole(&mut self, old: usize) {
        let timeout = self.cluster.replicas[old].shape.election.timeout_ns;
        let until = self.cluster.now_ns + 3 * timeout + self.faults.random.below(3 * timeout);
        self.block(old, true);
        self.go_apart(old, until, until);
    }

    fn go_apart(&mut self, old: usize, until: u64, last: u64) {
        let timeout = self.cluster.replicas[old].shape.election.timeout_ns;
        self.clients.quiet = false;
        self.clients.stays = Some(old);
        self.faults.deposing = Deposing::Apart { until, left: last + timeout };
    }

    /// It hears nobody; with `out` nobody hears it, either.
    fn block(&mut self, old: usize, out: bool) {
        self.faults.partitions += u64::from(!self.faults.parted);
        self.faults.parted = true;
        for other in (0..self.cluster.replicas.len()).filter(|other| *other != old) {
            self.cluster.network.block(old, other, out);
            self.cluster.network.block(other, old, true);
        }
    }
}

const STANDS_STILL: u64 = 0;
const BOTH: u64 = 1;
const IS_NOT_HEARD: u64 = 2;

/// How long clients are quiet at most.
const QUIET_NS: u64 = 100_000_000;
