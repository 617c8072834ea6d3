//! The clock side of elections: when this replica no longer hears a leader, canvasses, sends heartbeats, or has made no
//! progress for too long (P9). The Docket itself knows no clock.

use assize_consensus::{Role, Watermarks};
use assize_wire::Ballot;

/// How long things take, in nanoseconds of the monotonic clock. What they cannot change is an outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ElectionTimes {
    /// A leader that is not heard for this long is not heard any more. The randomised timeout lies between this and
    /// twice this.
    pub timeout_ns: u64,
    /// Between two heartbeats of a leader; a small part of the timeout.
    pub heartbeat_ns: u64,
}

impl ElectionTimes {
    /// Failover well under half a second, and five heartbeats before a leader counts as silent.
    pub const DEFAULT: ElectionTimes = ElectionTimes { timeout_ns: 150_000_000, heartbeat_ns: 25_000_000 };

    /// The default with another timeout.
    #[must_use]
    pub fn with_timeout(timeout_ns: u64) -> ElectionTimes {
        ElectionTimes { timeout_ns, ..ElectionTimes::DEFAULT }
    }

    /// For how long an answered heartbeat promises its leader no other ballot (P11). With the rate error of clocks
    /// added it is over before a leader counts as silent, so that nobody waits for it to be over.
    ///
    /// A longer timeout does not lengthen it. A start waits out the leases of the start before, and does not know
    /// which timeout that one had.
    #[must_use]
    pub fn lease_ns(self) -> u64 {
        self.short_ns() / 4 * 3
    }

    /// For how long something may be wrong before a replica says that it is not ready (R6). Three elections fit into
    /// it, at the longest timeout that slow disks bring about by default, or at the configured one.
    #[must_use]
    pub fn patience_ns(self) -> u64 {
        (self.short_ns() * 48).max(self.timeout_ns * 6)
    }

    /// The timeout, as far as it is no longer than the default.
    fn short_ns(self) -> u64 {
        self.timeout_ns.min(ElectionTimes::DEFAULT.timeout_ns)
    }
}

/// What is due for the Docket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Due {
    /// [`assize_consensus::Docket::handle_silence`].
    Silence,
    /// [`assize_consensus::Docket::handle_election_timeout`].
    Timeout,
    /// [`assize_consensus::Docket::handle_heartbeat_due`].
    Heartbeat,
    /// [`assize_consensus::Docket::handle_stalled`].
    Stalled,
}

/// Timers of one replica.
#[derive(Debug)]
pub(crate) struct Election {
    times: ElectionTimes,
    alone: bool,
    random: u64,
    /// When a leader was last heard, or an election begun.
    heard: u64,
    /// The same, but for heartbeats under which nothing moved.
    counted: u64,
    told_silence: bool,
    /// Drawn anew with each reset.
    timeout_at: u64,
    /// The last ballot that was gone by, since when, and how many came before it in quick succession.
    ballot: (Ballot, u64),
    quick: u32,
    /// The connection to the leader of that ballot was lost since.
    leader_gone: bool,
    /// And nothing was heard after that: this replica stands at this time, if the timeout is not sooner.
    stands_at: Option<u64>,
    /// A shorter timeout, until this start has met a leader or a candidate. A long one protects a leader, and would
    /// only delay the first election. It grows with each try, since a canvass of distant peers needs its time.
    first_timeout_ns: Option<u64>,
    heartbeat_at: u64,
    /// What counts as progress (P9), and since when it stands still.
    progress: (Watermarks, u64),
    progress_since: u64,
}

impl Election {
    /// `seed` differs between replicas and starts. Who is `alone` waits for nobody.
    pub(crate) fn new(times: ElectionTimes, seed: u64, alone: bool) -> Election {
        Election {
            times,
            alone,
            random: seed | 1,
            heard: 0,
            counted: 0,
            told_silence: false,
            timeout_at: 0,
            ballot: (Ballot::NONE, 0),
            quick: 0,
            leader_gone: false,
            stands_at: None,
            first_timeout_ns: Some(times.short_ns()).filter(|short| *short < times.timeout_ns),
            heartbeat_at: 0,
            progress: (Watermarks::default(), 0),
            progress_since: 0,
        }
    }

    /// A leader was heard, or an election begins: the timeout is drawn anew.
    pub(crate) fn reset(&mut self, now: u64) {
        (self.heard, self.counted) = (now, now);
        (self.told_silence, self.stands_at) = (false, None);
        let timeout = self.first_timeout_ns.unwrap_or(self.timeout_ns());
        self.timeout_at = now + timeout + self.next_random() % timeout;
    }

    /// A heartbeat of the leader, whether or not anything moved. If nothing did, its disk may have been slow for a
    /// moment: an election would take longer than most such moments. So it puts the timeout off, but for one timeout
    /// only.
    pub(crate) fn handle_heartbeat(&mut self, now: u64) {
        self.end_first_timeout(now);
        if now < self.counted + self.timeout_ns() {
            self.timeout_at += now - self.heard;
            (self.heard, self.stands_at) = (now, None);
        }
    }

    /// Slots wait for a disk that gets on. That is progress, too (E15).
    pub(crate) fn handle_working(&mut self, now: u64) {
        self.progress_since = now;
    }

    /// The ballot that this replica goes by.
    ///
    /// A leader that nobody hears, or under whom nothing moves, may be slow because the machine or the disk of all is.
    /// 1. One leads, and an fdatasync takes longer than an election timeout. It abdicates.
    /// 2. The next one leads, on the same disk. It abdicates, and so on: each of them would have answered in a moment.
    ///
    /// So where ballots follow each other quickly, every second one doubles what counts as too long. One whose leader
    /// went away does not count:
    /// 1. Replicas 0 and 2 end again and again, each soon after it was elected. Replica 1 never does.
    /// 2. Were it to have more patience each time, and those that start anew to have none, one of them would always
    ///    stand first: the only one on which all could rely would never lead.
    pub(crate) fn handle_ballot(&mut self, ballot: Ballot, now: u64) {
        if ballot != self.ballot.0 {
            // A list ends a ballot on purpose, and the next one follows its opening at once.
            let is_planned = ballot.list() > 0 && (ballot.round() == 0 || self.ballot.0.round() == 0);
            let slow = u32::from(!core::mem::take(&mut self.leader_gone) && !is_planned);
            self.quick = if self.is_calm(now) { 0 } else { (self.quick + slow).min(QUICK_MAX) };
            self.ballot = (ballot, now);
            self.end_first_timeout(now);
        }
    }

    fn end_first_timeout(&mut self, now: u64) {
        // Before the first poll the ballot is the one from the disk.
        if self.timeout_at > 0 && self.first_timeout_ns.take().is_some() {
            self.reset(now);
        }
    }

    /// Whoever leads under the present ballot is not connected any more: its process has ended, or it is cut off.
    ///
    /// That is a surer sign than silence, so the wait ends with the lease, before which nobody could be elected anyway
    /// (P11). A leader that lives has that long to connect again. Replicas stand one after the other, by their `rank`
    /// behind the leader, so that no draw is needed to keep them apart.
    pub(crate) fn handle_leader_gone(&mut self, rank: u8) {
        self.leader_gone = true;
        // The others heard the leader a little later perhaps, and their clocks may be slower.
        let (margin, apart) = (self.timeout_ns() / 32, self.timeout_ns() / 10);
        self.stands_at = Some(self.heard + self.times.lease_ns() + margin + apart * u64::from(rank));
    }

    fn silent_at(&self) -> u64 {
        self.heard + if self.stands_at.is_some() { self.times.lease_ns() } else { self.timeout_ns() }
    }

    fn times_out_at(&self) -> u64 {
        self.timeout_at.min(self.stands_at.unwrap_or(u64::MAX))
    }

    fn is_calm(&self, now: u64) -> bool {
        now >= self.ballot.1 + CALM_TIMEOUTS * self.timeout_ns()
    }

    /// The replica goes by a newer list, of which it is the only voter or not.
    pub(crate) fn handle_list(&mut self, alone: bool) {
        self.alone = alone;
    }

    /// The time between two heartbeats.
    pub(crate) fn heartbeat_ns(&self) -> u64 {
        self.times.heartbeat_ns
    }

    /// For how long nothing may be heard of a leader.
    pub(crate) fn timeout_ns(&self) -> u64 {
        self.times.timeout_ns << (self.quick / 2)
    }

    /// What is due now; each once.
    ///
    /// `written` is how far the Docket's log is durable, `outstanding` whether anything is under way at all.
    pub(crate) fn poll(
        &mut self,
        role: Role,
        marks: Watermarks,
        written: u64,
        outstanding: bool,
        now: u64,
    ) -> Option<Due> {
        if self.timeout_at == 0 {
            self.reset(now);
            if self.alone {
                return Some(Due::Timeout);
            }
        }
        if self.is_calm(now) {
            self.quick = 0;
        }
        if (marks, written) != self.progress || !outstanding {
            self.progress = (marks, written);
            self.progress_since = now;
        }
        if role == Role::Leader {
            // Alone there is nobody to hand over to: a slow disk is slow, and one that fails stops the replica.
            if !self.alone && now >= self.progress_since + STUCK_TIMEOUTS * self.timeout_ns() {
                self.progress_since = now;
                return Some(Due::Stalled);
            }
            if now >= self.heartbeat_at {
                self.heartbeat_at = now + self.times.heartbeat_ns;
                return Some(Due::Heartbeat);
            }
            return None;
        }
        if !self.told_silence && now >= self.silent_at() {
            self.told_silence = true;
            return Some(Due::Silence);
        }
        if now >= self.times_out_at() {
            self.first_timeout_ns = self.first_timeout_ns.map(|ns| (ns + ns / 4).min(self.times.timeout_ns));
            self.reset(now);
            return Some(Due::Timeout);
        }
        None
    }

    /// When [`Election::poll`] has something next.
    pub(crate) fn next_due(&self, role: Role, outstanding: bool) -> u64 {
        match role {
            Role::Leader if outstanding => {
                self.heartbeat_at.min(self.progress_since + STUCK_TIMEOUTS * self.timeout_ns())
            }
            Role::Leader => self.heartbeat_at,
            _ if self.told_silence => self.times_out_at(),
            _ => self.times_out_at().min(self.silent_at()),
        }
    }

    fn next_random(&mut self) -> u64 {
        // xorshift64: timeouts need to differ, not to be unpredictable.
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        self.random
    }
}

/// For so many timeouts nothing may move under a leader that is there.
const STUCK_TIMEOUTS: u64 = 2;

/// A ballot that is gone by for so many timeouts ends the quick succession.
const CALM_TIMEOUTS: u64 = 8;

/// Timeouts grow to eight times what they are.
const QUICK_MAX: u32 = 6;

#[cfg(test)]
mod tests {
    use super::*;
    use assize_wire::ReplicaId;

    const TIMES: ElectionTimes = ElectionTimes { timeout_ns: 1_000, heartbeat_ns: 100 };

    fn poll(election: &mut Election, role: Role, now: u64) -> Option<Due> {
        election.poll(role, Watermarks::default(), 0, role == Role::Leader, now)
    }

    #[test]
    fn p9_a_silent_leader_is_first_not_heard_and_then_replaced() {
        let mut election = Election::new(TIMES, 7, false);
        assert_eq!(poll(&mut election, Role::Follower, 1), None);
        let silence = election.next_due(Role::Follower, false);
        assert_eq!(silence, 1_001);
        assert_eq!(poll(&mut election, Role::Follower, silence), Some(Due::Silence));
        let timeout = election.next_due(Role::Follower, false);
        assert!((1_001..2_001).contains(&timeout), "{timeout}");
        assert_eq!(poll(&mut election, Role::Follower, timeout), Some(Due::Timeout));
        election.reset(timeout + 5);
        assert_eq!(election.next_due(Role::Follower, false), timeout + 1_005);
    }

    #[test]
    fn p9_a_leader_whose_connection_is_closed_is_replaced_when_its_lease_is_over() {
        for (rank, stands) in [(0, 782), (1, 882)] {
            let mut election = Election::new(TIMES, 7, false);
            election.reset(1);
            election.handle_leader_gone(rank);
            assert_eq!(election.next_due(Role::Follower, false), 1 + TIMES.lease_ns());
            assert_eq!(poll(&mut election, Role::Follower, stands - 1), Some(Due::Silence));
            assert_eq!(poll(&mut election, Role::Follower, stands - 1), None);
            assert_eq!(poll(&mut election, Role::Follower, stands), Some(Due::Timeout));
            assert!(
                election.next_due(Role::Follower, false) >= stands + 1_000,
                "the next wait is a usual one"
            );
        }
    }

    #[test]
    fn p9_a_leader_that_connects_again_has_the_whole_timeout() {
        let mut election = Election::new(TIMES, 7, false);
        election.reset(1);
        election.handle_leader_gone(0);
        election.handle_heartbeat(500);
        assert_eq!(election.next_due(Role::Follower, false), 1_500);
    }

    /// StuckLeaderWaitedFor.
    #[test]
    fn p9_a_leader_that_is_there_is_waited_for_once_more() {
        for heartbeats in [0, 3, 9, 30] {
            let mut election = Election::new(TIMES, 7, false);
            election.reset(1);
            let timeout = election.timeout_at;
            (1..=heartbeats).for_each(|number| election.handle_heartbeat(1 + number * 100));
            let put_off = heartbeats.min(9) * 100;
            assert_eq!(election.next_due(Role::Follower, false), 1_001 + put_off);
            assert_eq!(poll(&mut election, Role::Follower, 1_001 + put_off), Some(Due::Silence));
            assert_eq!(election.next_due(Role::Follower, false), timeout + put_off);
        }
    }

    #[test]
    fn p9_a_leader_that_makes_no_progress_is_told_so() {
        let mut election = Election::new(TIMES, 7, false);
        assert_eq!(poll(&mut election, Role::Leader, 1), Some(Due::Heartbeat));
        assert_eq!(poll(&mut election, Role::Leader, 50), None);
        assert_eq!(poll(&mut election, Role::Leader, 101), Some(Due::Heartbeat));
        let marks = Watermarks { formed: assize_wire::Slot(1), ..Watermarks::default() };
        assert_eq!(election.poll(Role::Leader, marks, 0, true, 900), Some(Due::Heartbeat), "progress at 900");
        assert_eq!(election.poll(Role::Leader, marks, 0, true, 2_899), Some(Due::Heartbeat));
        assert_eq!(election.poll(Role::Leader, marks, 0, true, 2_900), Some(Due::Stalled));
        assert_eq!(
            election.poll(Role::Leader, marks, 0, false, 9_000),
            Some(Due::Heartbeat),
            "nothing is due"
        );
        assert_eq!(election.poll(Role::Leader, marks, 0, false, 9_001), None);
    }

    #[test]
    fn who_is_alone_leads_at_once_and_waits_for_nobody() {
        let mut election = Election::new(TIMES, 7, true);
        assert_eq!(poll(&mut election, Role::Follower, 1), Some(Due::Timeout));
        assert_eq!(poll(&mut election, Role::Leader, 1), Some(Due::Heartbeat));
        assert_eq!(
            election.poll(Role::Leader, Watermarks::default(), 0, true, 1_000_000),
            Some(Due::Heartbeat)
        );
        assert_eq!(election.poll(Role::Leader, Watermarks::default(), 0, true, 1_000_001), None);
    }

    /// SlowForAll, CalmAgain
    #[test]
    fn p9_where_ballots_follow_each_other_quickly_more_patience_is_had() {
        let mut election = Election::new(TIMES, 1, false);
        let gives_up_after = |election: &mut Election, began: u64| {
            // What it has written tells one leadership's progress from that of the one before.
            let mut poll = |now| election.poll(Role::Leader, Watermarks::default(), began, true, now);
            (began..).find(|now| poll(*now) == Some(Due::Stalled)).map(|now| now - began)
        };
        let mut now = 20_000;
        let mut found = alloc::vec::Vec::new();
        for round in 1..=9 {
            election.handle_ballot(Ballot::new(round, ReplicaId(0)), now);
            let took = gives_up_after(&mut election, now).unwrap();
            found.push(took / 1_000);
            now += took;
        }
        assert_eq!(found, [2, 2, 4, 4, 8, 8, 16, 16, 16]);
        // One whose leader went away is neither quick nor slow.
        election.handle_leader_gone(0);
        election.handle_ballot(Ballot::new(10, ReplicaId(1)), now);
        assert_eq!(gives_up_after(&mut election, now).map(|took| took / 1_000), Some(16));
        // A ballot that lasted is the end of it.
        election.handle_ballot(Ballot::new(20, ReplicaId(1)), now + 8 * 8_000);
        assert_eq!(gives_up_after(&mut election, now + 8 * 8_000).map(|took| took / 1_000), Some(2));
    }

    /// SlowForAll: whoever stays up while the others end soon after each was elected stands as soon as they do.
    #[test]
    fn p9_leaders_that_go_away_cost_no_patience() {
        let mut election = Election::new(TIMES, 1, false);
        for round in 1..=9 {
            let now = 20_000 + round;
            election.handle_ballot(Ballot::new(round, ReplicaId(0)), now);
            election.handle_leader_gone(0);
        }
        assert_eq!(election.timeout_ns(), TIMES.timeout_ns);
    }

    #[test]
    fn p9_p11_a_long_timeout_protects_a_leader_and_delays_neither_leases_nor_the_first_election() {
        const SECOND: u64 = 1_000_000_000;
        let times = ElectionTimes::with_timeout(5 * SECOND);
        assert_eq!((times.lease_ns(), times.patience_ns()), (ElectionTimes::DEFAULT.lease_ns(), 30 * SECOND));
        let mut election = Election::new(times, 7, false);
        assert_eq!(poll(&mut election, Role::Follower, 1), None);
        assert_eq!(poll(&mut election, Role::Follower, SECOND / 3), Some(Due::Timeout));
        election.handle_heartbeat(SECOND / 2);
        assert_eq!(poll(&mut election, Role::Follower, 5 * SECOND), None);
        assert_eq!(poll(&mut election, Role::Follower, 6 * SECOND), Some(Due::Silence));
    }
}
