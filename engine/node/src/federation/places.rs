//! The lanes of one core to every peer: which link serves each, and when the next is dialed.
//!
//! Invariant: only lanes to members with a lower number are dialed; there is at most one dial, or one dialed link, for
//! each at a time.

use alloc::vec::Vec;

use assize_wire::peer::{Generation, Lane};
use assize_wire::{ByReplica, Incarnation, ReplicaId, ReplicaSet};

use super::link::LinkId;
use crate::limits::{DIAL_PAUSE_NS_MAX, DIAL_PAUSE_NS_MIN, REDIRECTS_MAX};

/// What is done to connect a lane that is not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dialing {
    /// The peer dials.
    Never,
    /// At this time.
    At(u64),
    /// As soon as the shell asks.
    Now,
    /// The shell is at it.
    UnderWay,
    /// This link is being greeted, or is established.
    Linked(LinkId),
}

/// The link that serves a lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Established {
    pub(super) link: LinkId,
    /// The peer's disk.
    pub(super) generation: Generation,
    /// Orders the connections that a dialer made: its start, then as they were made.
    pub(super) made: (Incarnation, u64),
    /// Only then the rest of the core knows of it.
    pub(super) of_member: bool,
}

/// One lane to one peer.
#[derive(Debug)]
pub(super) struct Place {
    pub(super) peer: ReplicaId,
    pub(super) lane: Lane,
    /// The link that serves it.
    pub(super) established: Option<Established>,
    pub(super) dialing: Dialing,
    /// Whether the list wants this lane. A dial that is under way when that ends is the last.
    pub(super) wanted: bool,
    /// The core of the peer to dial, as last told.
    pub(super) core_offset: u16,
    /// Redirects since the last dial that ended otherwise.
    redirects: u32,
    /// Dials that failed since the last link.
    failures: u32,
}

impl Place {
    /// The peer does not answer, or the link ended: the next dial, after a pause that doubles. `jitter` is any number.
    pub(super) fn retry(&mut self, now: u64, jitter: u64) {
        let pause = (DIAL_PAUSE_NS_MIN << self.failures.min(16)).min(DIAL_PAUSE_NS_MAX);
        self.failures = self.failures.saturating_add(1);
        // Half of it by chance, so that replicas that lost each other at once do not meet again at once.
        self.schedule(now + pause / 2 + jitter % (pause / 2));
    }

    /// The peer refuses: what it takes to mend that is not done in a moment.
    pub(super) fn retry_late(&mut self, now: u64, jitter: u64) {
        self.failures = u32::MAX;
        self.retry(now, jitter);
    }

    /// Another core of the peer owns the lane. Too many of these in a row are a failure.
    pub(super) fn redirect(&mut self, core_offset: u16, now: u64, jitter: u64) {
        self.redirects += 1;
        if self.redirects > REDIRECTS_MAX {
            self.forget_core();
            return self.retry(now, jitter);
        }
        self.core_offset = core_offset;
        self.dial(Dialing::Now);
    }

    /// Nobody is where the peer's core was: its core map may be another now.
    pub(super) fn forget_core(&mut self) {
        self.core_offset = 0;
        self.redirects = 0;
    }

    pub(super) fn connect(&mut self, established: Established) {
        self.established = Some(established);
        self.redirects = 0;
        self.failures = 0;
    }

    fn schedule(&mut self, at: u64) {
        self.dial(Dialing::At(at));
    }

    fn dial(&mut self, when: Dialing) {
        self.dialing = if self.dialing != Dialing::Never && self.wanted { when } else { Dialing::Never };
    }
}

/// Every lane of one core to every peer.
#[derive(Debug)]
pub(super) struct Places {
    entries: Vec<Place>,
    /// Where the lanes to a peer begin. Links name places by their index, so none is ever taken out.
    first: ByReplica<Option<usize>>,
    lanes: Vec<Lane>,
    own: ReplicaId,
}

impl Places {
    /// Those of replica `own`, which has no peers yet.
    pub(super) fn new(own: ReplicaId, lanes: Vec<Lane>) -> Places {
        Places { entries: Vec::new(), first: ByReplica::default(), lanes, own }
    }

    /// These are wanted from now on, and dialed at once where this replica dials.
    pub(super) fn handle_members(&mut self, members: ReplicaSet) {
        members.without(self.own).iter().for_each(|peer| self.make(peer));
        for place in &mut self.entries {
            place.wanted = members.has(place.peer);
            place.dialing = match place.dialing {
                Dialing::Never if place.wanted && place.peer < self.own => Dialing::Now,
                Dialing::At(_) | Dialing::Now if !place.wanted => Dialing::Never,
                dialing => dialing,
            };
        }
    }

    /// Gives a peer its places, if it has none.
    pub(super) fn make(&mut self, peer: ReplicaId) {
        if self.first[peer].is_none() {
            self.first[peer] = Some(self.entries.len());
            self.entries.extend(self.lanes.iter().map(|lane| Place {
                peer,
                lane: *lane,
                established: None,
                dialing: Dialing::Never,
                wanted: false,
                core_offset: 0,
                redirects: 0,
                failures: 0,
            }));
        }
    }

    /// The rest of the core was told that this link is gone.
    pub(super) fn retire(&mut self, link: LinkId) {
        let established = self.entries.iter_mut().filter_map(|place| place.established.as_mut());
        established.filter(|it| it.link == link).for_each(|it| it.of_member = false);
    }

    /// The index of a lane to a peer, if this core owns the lane and there is such a peer.
    pub(super) fn find(&self, peer: ReplicaId, lane: Lane) -> Option<usize> {
        Some(self.first[peer]? + self.lanes.iter().position(|own| *own == lane)?)
    }

    pub(super) fn get(&mut self, index: usize) -> &mut Place {
        &mut self.entries[index]
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Place> {
        self.entries.iter()
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Place> {
        self.entries.iter_mut()
    }
}
