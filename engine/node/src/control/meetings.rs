//! How a disk is noticed that was set back to an older copy, with promises and accepts missing (N7 to N10).
//!
//! * N7: Each pair of replicas has a number in both superblocks. A replica writes k + 1 only after the other has said
//!   that k is on its disk. So the two never differ by more than one, whoever crashes when.
//! * N8: The pair raises it by two when they connect, and every [`RAISE_NS`] after that.
//! * N9: Their Dockets talk only while the numbers fit. A replica that is told two more than it has was set back. Only
//!   that replica draws the conclusion: to the other one, a message that was held up for long would look the same.
//! * N10: After a start a replica talks to no Docket until it has compared numbers with every voter, or has waited for
//!   them. Otherwise it could vote with a peer that knows nothing, a moment before it meets one that does.

use alloc::vec::Vec;

use assize_wal::Superblock;
use assize_wire::peer::{Generation, Meeting};
use assize_wire::{Members, ReplicaId, ReplicaSet};

/// The numbers of this replica with each peer.
#[derive(Debug)]
pub(crate) struct Meetings {
    own: ReplicaId,
    /// With every other member (M16).
    pairs: Vec<Pair>,
    voters: ReplicaSet,
    wait: Wait,
    raise_at: u64,
    /// An update of the superblock is under way: one at a time, so that a promise waits behind no more than that.
    writing: bool,
    set_back: bool,
    /// This replica takes part in nothing any more.
    withdrawn: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wait {
    For(u64),
    Until(u64),
    Over,
}

#[derive(Debug)]
struct Pair {
    durable: PairNumber,
    wanted: u32,
    /// The peer has told its number since this start.
    compared: bool,
    /// Its number shows that this replica's disk was set back, so it has taken no vote of that disk.
    knows: bool,
    /// It has never met this disk, and says that it knows another one (R8).
    refuses: bool,
    link: Option<Link>,
}

/// What was said on the present connection.
#[derive(Debug, Default)]
struct Link {
    said: Option<Meeting>,
    told: Option<Meeting>,
    open: bool,
    /// The number that the pair is to reach because it connected (N8).
    goal: u32,
}

/// The number with one disk of a peer. It begins at 0 with each new disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PairNumber {
    pub(super) peer: ReplicaId,
    pub(super) disk: Generation,
    pub(super) number: u32,
}

/// What is to be done, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Say(ReplicaId, Meeting),
    /// The Docket may talk to this disk of the peer.
    Open(ReplicaId, Generation),
    /// It may no longer.
    Close(ReplicaId),
}

impl Meetings {
    /// As a start finds them. It waits for its peers for `wait_ns`.
    pub(crate) fn new(superblock: &Superblock, members: &Members, wait_ns: u64) -> Meetings {
        let pair = |peer| {
            Pair::new(PairNumber {
                peer,
                disk: superblock.generations.of(peer),
                number: superblock.meetings[peer],
            })
        };
        let (own, kind) = (superblock.replica, superblock.quarantine.map(|quarantine| quarantine.kind));
        Meetings {
            own,
            pairs: members.all.without(own).iter().map(pair).collect(),
            voters: members.voters,
            wait: Wait::For(wait_ns),
            raise_at: 0,
            writing: false,
            set_back: kind == Some(assize_wal::QuarantineKind::SetBack),
            withdrawn: superblock.quarantine.is_some_and(|quarantine| quarantine.keeps_disk()),
        }
    }

    /// The replica goes by a newer list. Returns the peers that are gone.
    pub(super) fn handle_members(&mut self, members: &Members) -> ReplicaSet {
        let before: ReplicaSet = self.pairs.iter().map(|pair| pair.durable.peer).collect();
        self.pairs.retain(|pair| members.all.has(pair.durable.peer));
        let new = members.all.without(self.own).iter().filter(|peer| !before.has(*peer));
        self.pairs.extend(new.map(|peer| Pair::new(PairNumber { peer, disk: Generation::NONE, number: 0 })));
        self.voters = members.voters;
        before.iter().filter(|peer| !members.all.has(*peer)).collect()
    }

    /// The peers with which the number has risen since they connected: an older copy of either disk would show (N8).
    pub(super) fn raised(&self) -> ReplicaSet {
        let is_raised = |pair: &&Pair| {
            let told = pair.fitting().map_or(0, |told| told.number);
            pair.link.as_ref().is_some_and(|link| link.open && pair.durable.number.min(told) >= link.goal)
        };
        self.pairs.iter().filter(is_raised).map(|pair| pair.durable.peer).collect()
    }

    /// Whether a peer is connected and says that it takes no part (N11, N12), or not yet (N10).
    pub(super) fn has_withdrawn(&self, peer: ReplicaId) -> bool {
        let pair = self.pairs.iter().find(|pair| pair.durable.peer == peer);
        pair.and_then(|pair| pair.link.as_ref()?.told).is_some_and(|told| !told.ready)
    }

    pub(super) fn handle_connected(&mut self, peer: ReplicaId, disk: Generation) {
        let Some(pair) = self.pair(peer) else { return };
        if pair.durable.disk != disk {
            pair.durable = PairNumber { peer, disk, number: 0 };
        }
        pair.wanted = pair.durable.number.saturating_add(2);
        pair.refuses = false;
        pair.link = Some(Link { goal: pair.wanted, ..Link::default() });
    }

    /// A peer refuses this disk. That counts only from a peer that this disk has never met. Otherwise an empty disk
    /// of that peer, or a stranger in its name, could take the vote from a disk that has the data.
    pub(super) fn handle_refused(&mut self, peer: ReplicaId) {
        if let Some(pair) = self.pair(peer) {
            pair.refuses = pair.durable.number == 0 && pair.link.is_none();
        }
    }

    /// A voter that refuses this disk. While there is one, the Docket talks to nobody (R8).
    pub(super) fn refused_by(&self) -> Option<ReplicaId> {
        let refusing = self.pairs.iter().filter(|pair| pair.refuses).map(|pair| pair.durable.peer);
        { refusing }.find(|peer| self.voters.has(*peer))
    }

    /// Says whether the Dockets talked.
    pub(super) fn handle_disconnected(&mut self, peer: ReplicaId) -> bool {
        self.pair(peer).and_then(|pair| pair.link.take()).is_some_and(|link| link.open)
    }

    /// Says whether it shows that this replica's disk was set back.
    pub(super) fn handle_told(&mut self, peer: ReplicaId, told: Meeting) -> bool {
        let Some(pair) = self.pair(peer) else { return false };
        let Some(link) = &mut pair.link else { return false };
        link.told = Some(told);
        pair.wanted = pair.wanted.max(told.wanted);
        // A peer that is behind will say that it was set back, and that is to be heard before the wait ends.
        pair.compared |= told.set_back || pair.fitting().is_some();
        let behind = told.number.saturating_sub(pair.durable.number) >= 2;
        pair.knows |= behind;
        self.set_back |= behind;
        behind
    }

    /// From now on this replica takes part in nothing. False if that was so before.
    pub(super) fn withdraw(&mut self) -> bool {
        !core::mem::replace(&mut self.withdrawn, true)
    }

    pub(super) fn is_open(&mut self, peer: ReplicaId) -> bool {
        !self.withdrawn && self.pair(peer).and_then(|pair| pair.link.as_ref()).is_some_and(|link| link.open)
    }

    pub(super) fn poll(&mut self, now: u64) -> Option<Step> {
        // R9: a founder votes only once both superblocks have the meeting. So each disk knows all that voted.
        let is_founder: bool = matches!(self.wait, Wait::For(u64::MAX) | Wait::Until(u64::MAX));
        let is_met = |pair: &Pair| pair.compared && (!is_founder || pair.durable.number >= 2);
        self.wait = match self.wait {
            _ if self.pairs.iter().all(|pair| is_met(pair) || !self.voters.has(pair.durable.peer)) => {
                Wait::Over
            }
            Wait::For(wait_ns) => Wait::Until(now.saturating_add(wait_ns)),
            Wait::Until(end) if now >= end => Wait::Over,
            wait => wait,
        };
        if now >= self.raise_at {
            self.raise_at = now + RAISE_NS;
            for pair in self.pairs.iter_mut().filter(|pair| pair.durable.peer > self.own) {
                pair.wanted = pair.wanted.max(pair.durable.number.saturating_add(2));
            }
        }
        let ready =
            self.wait == Wait::Over && !self.withdrawn && !self.set_back && self.refused_by().is_none();
        let unknowing = self.pairs.iter().filter(|pair| !pair.knows).count();
        self.pairs.iter_mut().find_map(|pair| pair.poll(ready, self.set_back, unknowing))
    }

    /// The numbers that the superblock is to have next.
    pub(super) fn poll_write(&mut self) -> Option<Vec<PairNumber>> {
        if self.writing || self.withdrawn {
            return None;
        }
        let raised: Vec<PairNumber> = self.pairs.iter().filter_map(Pair::raised).collect();
        self.writing = !raised.is_empty();
        self.writing.then_some(raised)
    }

    pub(super) fn handle_durable(&mut self, numbers: &[PairNumber]) {
        self.writing = false;
        for number in numbers {
            if let Some(pair) = self.pair(number.peer).filter(|pair| pair.durable.disk == number.disk) {
                pair.durable = *number;
            }
        }
    }

    /// When the wait after the start ends. Raises need no timer of their own: heartbeats come more often.
    pub(super) fn next_due(&self) -> Option<u64> {
        match self.wait {
            Wait::Until(end) => Some(end),
            Wait::For(_) | Wait::Over => None,
        }
    }

    /// None of a replica that is no member: what it said may still be on its way when a list drops it.
    fn pair(&mut self, peer: ReplicaId) -> Option<&mut Pair> {
        self.pairs.iter_mut().find(|pair| pair.durable.peer == peer)
    }
}

impl Pair {
    fn new(durable: PairNumber) -> Pair {
        Pair { durable, wanted: durable.number, compared: false, knows: false, refuses: false, link: None }
    }

    /// What the peer told last, if its number fits the one here.
    fn fitting(&self) -> Option<Meeting> {
        self.link.as_ref()?.told.filter(|told| told.number.abs_diff(self.durable.number) <= 1)
    }

    fn raised(&self) -> Option<PairNumber> {
        let number = self.durable.number;
        let may = self.fitting()?.number >= number && number < self.wanted;
        may.then(|| PairNumber { number: number + 1, ..self.durable })
    }

    /// `unknowing` counts the peers that have not shown that this disk was set back.
    fn poll(&mut self, ready: bool, set_back: bool, unknowing: usize) -> Option<Step> {
        let may_have_voted = set_back && unknowing > usize::from(!self.knows);
        let PairNumber { peer, disk, number } = self.durable;
        let open = ready && self.fitting().is_some_and(|told| told.ready);
        let (link, meeting) =
            (self.link.as_mut()?, Meeting { number, wanted: self.wanted, ready, set_back, may_have_voted });
        if link.said.replace(meeting) != Some(meeting) {
            return Some(Step::Say(peer, meeting));
        }
        let step = if open { Step::Open(peer, disk) } else { Step::Close(peer) };
        (core::mem::replace(&mut link.open, open) != open).then_some(step)
    }
}

/// A copy of a running disk is noticed once it is this old. The numbers last for 680 years.
const RAISE_NS: u64 = 10_000_000_000;

#[cfg(test)]
mod tests {
    use assize_wire::ClusterId;

    use super::*;

    const WAIT_NS: u64 = 100;

    /// Replicas 0 and 1 of three start with these numbers, and connect. The third is away.
    fn connected(numbers: [u32; 2]) -> [Meetings; 2] {
        [0, 1].map(|own: u8| {
            let mut superblock = Superblock::first(ClusterId(1), ReplicaId(own), 0, 0);
            superblock.meetings[ReplicaId(1 - own)] = numbers[usize::from(own)];
            let mut meetings = Meetings::new(&superblock, &Members::first(3, 2), WAIT_NS);
            meetings.handle_connected(ReplicaId(1 - own), Generation::NONE);
            meetings
        })
    }

    /// They say and write all that they want to: their numbers, and whether their Dockets talk.
    fn talk(both: &mut [Meetings; 2], now: u64) -> ([u32; 2], bool) {
        let numbers = |both: &[Meetings; 2]| both.each_ref().map(|one| one.pairs[0].durable.number);
        for at in [0, 1].repeat(10) {
            while let Some(step) = both[at].poll(now) {
                if let Step::Say(_, meeting) = step {
                    both[1 - at].handle_told(ReplicaId(at as u8), meeting);
                }
            }
            while let Some(raised) = both[at].poll_write() {
                both[at].handle_durable(&raised);
                assert!(numbers(both)[0].abs_diff(numbers(both)[1]) <= 1, "N7");
            }
        }
        (numbers(both), both[0].is_open(ReplicaId(1)) || both[1].is_open(ReplicaId(0)))
    }

    #[test]
    fn n8_n10_a_pair_counts_on_and_talks_once_it_has_waited_for_the_third() {
        let mut both = connected([7, 6]);
        assert_eq!(talk(&mut both, 0), ([9, 9], false));
        assert_eq!(talk(&mut both, WAIT_NS), ([9, 9], true));
        assert_eq!(talk(&mut both, RAISE_NS), ([11, 11], true));
    }

    #[test]
    fn r9_a_founder_talks_only_once_the_third_disk_has_their_meeting() {
        let mut both = connected([2, 2]);
        both[0].wait = Wait::For(u64::MAX);
        both[0].pairs[1].compared = true;
        talk(&mut both, 0);
        for (number, talks) in [(0, false), (1, false), (2, true)] {
            both[0].pairs[1].durable.number = number;
            assert_eq!(talk(&mut both, WAIT_NS).1, talks, "at {number}");
        }
    }

    #[test]
    fn n9_two_behind_is_set_back() {
        let mut both = connected([7, 5]);
        talk(&mut both, 0);
        assert_eq!(talk(&mut both, RAISE_NS), ([7, 5], false));
        assert_eq!(both.map(|one| one.set_back), [false, true]);
    }

    #[test]
    fn n12_only_a_peer_that_could_not_know_may_have_taken_its_vote() {
        let mut both = connected([7, 5]);
        let may_have_voted = |one: &Meetings| {
            one.pairs[0].link.as_ref().and_then(|link| link.told).map(|told| told.may_have_voted)
        };
        talk(&mut both, 0);
        assert_eq!(may_have_voted(&both[0]), Some(true), "with replica 2, which is away");
        both[1].pairs[1].knows = true;
        talk(&mut both, 0);
        assert_eq!(may_have_voted(&both[0]), Some(false));
    }

    #[test]
    fn r3_a_new_disk_begins_at_zero() {
        let mut both = connected([7, 0]);
        both[0].handle_connected(ReplicaId(1), Generation::rejoined(1));
        talk(&mut both, 0);
        assert_eq!(talk(&mut both, WAIT_NS), ([2, 2], true));
    }

    #[test]
    fn r8_a_refused_disk_talks_to_nobody_until_that_peer_takes_it() {
        let mut both = connected([0, 0]);
        talk(&mut both, 0);
        assert!(talk(&mut both, WAIT_NS).1);
        both[0].handle_refused(ReplicaId(2));
        assert!(!talk(&mut both, RAISE_NS).1);
        both[0].handle_connected(ReplicaId(2), Generation::NONE);
        both[0].handle_disconnected(ReplicaId(2));
        assert!(talk(&mut both, RAISE_NS).1);
    }

    #[test]
    fn r8_a_peer_that_has_met_this_disk_cannot_refuse_it() {
        let mut both = connected([2, 2]);
        both[0].handle_disconnected(ReplicaId(1));
        both[0].handle_refused(ReplicaId(1));
        assert_eq!(both[0].refused_by(), None);
    }

    #[test]
    fn m16_a_start_does_not_wait_for_a_learner() {
        let (mut both, mut members) = (connected([7, 6]), Members::first(3, 2));
        members.voters = members.voters.without(ReplicaId(2));
        both.iter_mut().for_each(|one| assert_eq!(one.handle_members(&members).count(), 0));
        assert_eq!(talk(&mut both, 0), ([9, 9], true));
    }
}
