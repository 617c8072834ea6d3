//! What this replica knows of the others' wall clocks (P13): stream time follows the clocks of a majority, never one
//! alone.

use alloc::vec::Vec;

use crate::notices::ClockAhead;
use assize_wire::{ByReplica, ReplicaId, ReplicaSet, StreamTime};

use crate::limits::CLOCK_PERIOD_NS;

/// The clocks of a cluster, as one replica sees them.
#[derive(Debug)]
pub(crate) struct Clocks {
    own: ReplicaId,
    skew_ns: u64,
    /// Only their clocks count.
    pub(super) voters: ReplicaSet,
    offsets: ByReplica<Option<Offset>>,
    /// A heartbeat of this leader that each has not answered yet.
    asked: ByReplica<Option<Asked>>,
}

#[derive(Clone, Copy, Debug)]
struct Asked {
    sequence: u64,
    at_ns: u64,
}

/// A replica's wall clock minus this one's monotonic clock, as it was told. Both run on at nearly the same rate, so the
/// difference ages well, whatever this one's wall clock does meanwhile.
///
/// It is too low by the time that the message was under way, so the highest of the last period or two is the nearest:
/// 1. A leader gets no CPU for a second. What peers said meanwhile waits in its sockets.
/// 2. It takes all that in at once. By the last message alone each peer's clock would be a second behind its own, and
///    the leader would give up on a machine that is merely busy.
///
/// Under slow rules every message is late, for many periods. So a leader lowers an offset only as far as the round trip
/// of a heartbeat cannot explain.
#[derive(Clone, Copy, Debug)]
struct Offset {
    /// The highest of this period, since it began.
    current: i64,
    since_ns: u64,
    /// The highest of the period before.
    previous: Option<i64>,
}

impl Offset {
    fn nearest(&self) -> i64 {
        self.previous.map_or(self.current, |previous| previous.max(self.current))
    }
}

/// What the clocks of a majority say of this one's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Agreement {
    /// A majority, this one included, is within the bound of it.
    Agreed,
    /// Too few are known.
    Unknown,
    /// A majority of the others contradicts it, or no majority agrees on anything.
    Contradicted,
}

impl Clocks {
    /// Of these voters, whose clocks may differ by `skew_ns`.
    pub(crate) fn new(own: ReplicaId, voters: ReplicaSet, skew_ns: u64) -> Clocks {
        Clocks { own, skew_ns, voters, offsets: ByReplica::default(), asked: ByReplica::default() }
    }

    /// This replica leads, and sends a heartbeat.
    pub(crate) fn handle_heartbeat(&mut self, to: ReplicaId, sequence: u64, monotonic_ns: u64) {
        self.asked[to].get_or_insert(Asked { sequence, at_ns: monotonic_ns });
    }

    /// No heartbeat of this replica will be answered any more.
    pub(crate) fn handle_not_leading(&mut self) {
        self.asked = ByReplica::default();
    }

    /// A replica told its wall clock in the answer to a heartbeat.
    pub(crate) fn handle_answer(&mut self, from: ReplicaId, sequence: u64, clock_ns: u64, monotonic_ns: u64) {
        let asked = self.asked[from].take_if(|asked| asked.sequence <= sequence);
        let latest = clock_ns.saturating_add(asked.map_or(0, |asked| monotonic_ns - asked.at_ns));
        let expected =
            self.offsets[from].map_or(0, |known| monotonic_ns.saturating_add_signed(known.nearest()));
        self.handle_clock(from, expected.clamp(clock_ns, latest), monotonic_ns);
    }

    /// A replica told its wall clock.
    pub(crate) fn handle_clock(&mut self, from: ReplicaId, clock_ns: u64, monotonic_ns: u64) {
        let offset = i128::from(clock_ns) - i128::from(monotonic_ns);
        let offset = i64::try_from(offset).unwrap_or(i64::MAX);
        let first = Offset { current: offset, since_ns: monotonic_ns, previous: None };
        let known = self.offsets[from].get_or_insert(first);
        if monotonic_ns - known.since_ns >= CLOCK_PERIOD_NS && self.asked[from].is_none() {
            *known = Offset { previous: Some(known.current), ..first };
        }
        known.current = known.current.max(offset);
    }

    /// It is not reached any more: what it told last says less and less.
    pub(crate) fn forget(&mut self, peer: ReplicaId) {
        self.offsets[peer] = None;
        self.asked[peer] = None;
    }

    /// Whether a peer's clock is known, and within the bound of this replica's.
    pub(crate) fn agrees_with(&self, peer: ReplicaId, wall_ns: u64, monotonic_ns: u64) -> bool {
        let own = i128::from(wall_ns) - i128::from(monotonic_ns);
        self.offsets[peer]
            .is_some_and(|it| (i128::from(it.nearest()) - own).unsigned_abs() <= self.skew_ns.into())
    }

    /// Whether this replica may form slots with its own clock.
    pub(crate) fn agreement(&self, wall_ns: u64, monotonic_ns: u64) -> Agreement {
        let (majority, others) = (self.voters.count() / 2 + 1, self.voters.without(self.own).iter());
        let agreeing = others.clone().filter(|peer| self.agrees_with(*peer, wall_ns, monotonic_ns));
        let agree = usize::from(self.voters.has(self.own)) + agreeing.count();
        let unknown = others.filter(|peer| self.offsets[*peer].is_none()).count();
        if agree >= majority {
            Agreement::Agreed
        } else if agree + unknown >= majority {
            Agreement::Unknown
        } else {
            Agreement::Contradicted
        }
    }

    /// If the clocks heard lately could be a majority, and no majority of all replicas agrees: each of them, with
    /// how far it is ahead of this one's. Then no replica can form a slot, whoever leads.
    pub(crate) fn apart(&self, wall_ns: u64, monotonic_ns: u64) -> Option<Vec<ClockAhead>> {
        let own = i128::from(wall_ns) - i128::from(monotonic_ns);
        let clocks = self.voters.iter().filter_map(|replica| {
            let ahead = match replica == self.own {
                true => 0,
                false => i128::from(self.offsets[replica]?.nearest()) - own,
            };
            Some(ClockAhead { replica, ahead_ns: narrow(ahead) })
        });
        let majority = self.voters.count() / 2 + 1;
        let agree = |one: ClockAhead| {
            let near = |other: &ClockAhead| one.ahead_ns.abs_diff(other.ahead_ns) <= self.skew_ns;
            clocks.clone().filter(near).count() >= majority
        };
        // Followers hear each other only in elections. What one said then may have been set right long ago.
        let is_fresh = |offset: &&Offset| monotonic_ns - offset.since_ns < FRESH_PERIODS * CLOCK_PERIOD_NS;
        let fresh = usize::from(self.voters.has(self.own)) + self.of_voters().filter(is_fresh).count();
        (fresh >= majority && !clocks.clone().any(agree)).then(|| clocks.clone().collect())
    }

    /// How far the clock by which clients are told the time is ahead of this replica's own. It is the leader's, which a
    /// majority confirms. While nobody leads, or its clock is not known, it is the median of those that are known, of
    /// two the lower: a clock that is behind makes a client send again, one that is ahead could make it wait for days.
    pub(crate) fn ahead_ns(&self, leader: Option<ReplicaId>, wall_ns: u64, monotonic_ns: u64) -> i64 {
        if leader == Some(self.own) {
            return 0;
        }
        let own = i128::from(wall_ns) - i128::from(monotonic_ns);
        let ahead = |offset: &Offset| {
            i64::try_from(i128::from(offset.nearest()) - own).unwrap_or(if own < 0 {
                i64::MAX
            } else {
                i64::MIN
            })
        };
        let of_leader = leader.and_then(|leader| self.offsets[leader].as_ref());
        if let Some(offset) = of_leader {
            return ahead(offset);
        }
        let mut known: Vec<i64> = self.of_voters().map(ahead).collect();
        known.push(0);
        known.sort_unstable();
        known[(known.len() - 1) / 2]
    }

    fn of_voters(&self) -> impl Iterator<Item = &Offset> {
        self.voters.iter().filter_map(|voter| self.offsets[voter].as_ref())
    }

    /// By how much clocks may differ that agree.
    pub(crate) fn skew_ns(&self) -> u64 {
        self.skew_ns
    }

    /// The latest time that a fresh proposal may have here.
    pub(crate) fn time_max(&self, wall_ns: u64) -> StreamTime {
        StreamTime(wall_ns.saturating_add(self.skew_ns))
    }
}

/// Longer than the longest pause between two elections.
const FRESH_PERIODS: u64 = 5;

/// Clocks that are centuries apart are far enough apart.
fn narrow(difference: i128) -> i64 {
    difference.clamp(i64::MIN.into(), i64::MAX.into()) as i64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn n27_what_followers_said_long_ago_does_not_put_clocks_apart() {
        let (mut clocks, later) =
            (Clocks::new(ReplicaId(0), ReplicaSet::first(5), 100), FRESH_PERIODS * CLOCK_PERIOD_NS);
        for (from, clock_ns) in [(1, 0), (2, 1_000), (3, 2_000)] {
            clocks.handle_clock(ReplicaId(from), clock_ns, 0);
        }
        assert!(clocks.apart(0, 0).is_some());
        clocks.handle_clock(ReplicaId(1), later, later);
        assert_eq!(clocks.apart(later, later), None, "only the leader is heard, and it agrees");
    }

    #[test]
    fn p13_a_late_message_does_not_make_a_clock_wrong() {
        let mut clocks = Clocks::new(ReplicaId(1), ReplicaSet::first(3), 100);
        clocks.handle_clock(ReplicaId(0), 1_000, 10);
        clocks.handle_clock(ReplicaId(2), 1_000, 10);
        // Both were sent at 1,500 and waited.
        clocks.handle_clock(ReplicaId(0), 1_500, 5_010);
        clocks.handle_clock(ReplicaId(2), 1_500, 5_010);
        assert_eq!(clocks.agreement(6_000, 5_010), Agreement::Agreed);
        // They stay behind: that is their clocks.
        for period in 1..=2 {
            let now = 5_010 + period * CLOCK_PERIOD_NS;
            clocks.handle_clock(ReplicaId(0), now - 3_510, now);
            clocks.handle_clock(ReplicaId(2), now - 3_510, now);
        }
        let now = 5_010 + 2 * CLOCK_PERIOD_NS;
        assert_eq!(clocks.agreement(now + 990, now), Agreement::Contradicted);
    }

    /// Three clocks agree. Then each heartbeat is stamped at once, and its answer is read three periods later.
    fn after_slow_rounds(peers_set_back_ns: u64, own_set_on_ns: u64) -> Agreement {
        let mut clocks = Clocks::new(ReplicaId(1), ReplicaSet::first(3), CLOCK_PERIOD_NS / 2);
        let peers = [ReplicaId(0), ReplicaId(2)];
        let mut now = 100 * CLOCK_PERIOD_NS;
        peers.into_iter().for_each(|peer| clocks.handle_clock(peer, now, now));
        for sequence in 1..=5 {
            let stamp = now - peers_set_back_ns;
            for peer in peers {
                clocks.handle_heartbeat(peer, sequence, now);
                clocks.handle_clock(peer, stamp, now + CLOCK_PERIOD_NS);
                clocks.handle_answer(peer, sequence - 1, stamp, now + 2 * CLOCK_PERIOD_NS);
                clocks.handle_answer(peer, sequence, stamp, now + 3 * CLOCK_PERIOD_NS);
            }
            now += 3 * CLOCK_PERIOD_NS;
        }
        clocks.agreement(now + own_set_on_ns, now)
    }

    #[test]
    fn p13_slow_answers_neither_make_a_clock_wrong_nor_excuse_one() {
        assert_eq!(after_slow_rounds(0, 0), Agreement::Agreed);
        assert_eq!(after_slow_rounds(CLOCK_PERIOD_NS, 0), Agreement::Contradicted);
        assert_eq!(after_slow_rounds(0, CLOCK_PERIOD_NS), Agreement::Contradicted);
    }

    #[test]
    fn p13_two_clocks_that_differ_are_named_when_the_third_is_gone() {
        const MS: u64 = 1_000_000;
        let mut clocks = Clocks::new(ReplicaId(0), ReplicaSet::first(3), 500 * MS);
        let wall = 90_000 * MS;
        assert_eq!(clocks.apart(wall, 1), None, "it knows none but its own");
        clocks.handle_clock(ReplicaId(1), wall + 2_000 * MS, 1);
        let apart = clocks.apart(wall, 1).expect("no two agree");
        let named: Vec<(u8, i64)> = apart.iter().map(|clock| (clock.replica.0, clock.ahead_ns)).collect();
        assert_eq!(named, [(0, 0), (1, 2_000 * MS as i64)]);
        clocks.handle_clock(ReplicaId(2), wall + 1_900 * MS, 1);
        assert_eq!(clocks.apart(wall, 1), None, "the other two agree");
        clocks.forget(ReplicaId(2));
        assert_eq!(clocks.apart(wall + 1_600 * MS, 1), None, "this one was set right");
    }

    #[test]
    fn clients_are_told_the_leaders_time_or_else_that_of_most() {
        const DAY: u64 = 86_400_000_000_000;
        let mut clocks = Clocks::new(ReplicaId(2), ReplicaSet::first(3), 100);
        let (wall, now) = (9 * DAY, 5);
        assert_eq!(clocks.ahead_ns(None, wall, now), 0, "it knows no other clock");
        clocks.handle_clock(ReplicaId(0), 8 * DAY, now);
        assert_eq!(clocks.ahead_ns(None, wall, now), -(DAY as i64), "of two the lower");
        assert_eq!(clocks.ahead_ns(None, 7 * DAY, now), 0, "of two the lower");
        clocks.handle_clock(ReplicaId(1), 8 * DAY + 7, now);
        assert_eq!(clocks.ahead_ns(None, wall, now), 7 - DAY as i64, "of three the one in the middle");
        assert_eq!(clocks.ahead_ns(Some(ReplicaId(0)), wall, now), -(DAY as i64));
        assert_eq!(clocks.ahead_ns(Some(ReplicaId(2)), wall, now), 0, "a majority confirms its own");
        clocks.forget(ReplicaId(0));
        assert_eq!(clocks.ahead_ns(Some(ReplicaId(0)), wall, now), 7 - DAY as i64);
    }

    #[test]
    fn p13_a_leader_needs_a_majority_of_clocks_near_its_own() {
        let mut clocks = Clocks::new(ReplicaId(1), ReplicaSet::first(3), 100);
        assert_eq!(clocks.agreement(1_100, 0), Agreement::Unknown);
        clocks.handle_clock(ReplicaId(0), 1_000, 10);
        assert_eq!(clocks.agreement(1_100, 10), Agreement::Agreed);
        assert_eq!(clocks.agreement(1_105, 15), Agreement::Agreed, "both run on");
        assert_eq!(clocks.agreement(1_101, 10), Agreement::Unknown, "the third may agree");
        clocks.handle_clock(ReplicaId(2), 2_000, 10);
        assert_eq!(clocks.agreement(1_101, 10), Agreement::Contradicted, "one is behind and one ahead");
        clocks.forget(ReplicaId(2));
        assert_eq!(clocks.agreement(1_050, 20), Agreement::Agreed);
        assert_eq!(
            clocks.agreement(9_050, 20),
            Agreement::Unknown,
            "this clock was set since the other was told"
        );
        assert_eq!(clocks.time_max(5), StreamTime(105));
        assert_eq!(Clocks::new(ReplicaId(0), ReplicaSet::first(1), 0).agreement(7, 9), Agreement::Agreed);
    }
}
