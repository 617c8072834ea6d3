//! One event with several homes makes its whole stripe borrow (X14). So while stripes fill up and few events are
//! *cross*, those wait apart for a stripe of their own (X17).
//!
//! Invariants:
//! 1. The share counts at most as many cross events as events.
//! 2. Only cross events of requests in any order wait apart, and none of them has a place (X17).
//! 3. While any wait, `events` is their number, and `since` counts only stripes that were opened.

use alloc::vec::Vec;

use assize_wire::message::Order;

use super::queue::Queued;

/// How many of a core's recent events were cross.
#[derive(Debug, Default)]
pub(super) struct CrossShare {
    events: u32,
    cross: u32,
}

impl CrossShare {
    pub(super) fn note(&mut self, events: u32, cross: u32) {
        let halvings = u32::from(self.events > REMEMBERED_EVENTS);
        (self.events, self.cross) = ((self.events >> halvings) + events, (self.cross >> halvings) + cross);
    }

    /// With more, shipping the rest loses more than it gains.
    pub(super) fn is_small(&self) -> bool {
        self.cross > 0 && self.cross <= self.events / 8
    }

    /// Panics when the first invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        assert!(self.cross <= self.events, "X17: {self:?}");
    }
}

/// The cross events of one shard that wait. They are promised nothing, as those in its queue.
#[derive(Debug, Default)]
pub(super) struct Apart {
    pub(super) parts: Vec<Queued>,
    events: usize,
    /// The stripes that their seat had opened when the first of them came.
    since: u64,
}

impl Apart {
    pub(super) fn push(&mut self, part: Queued, opened: u64) {
        if self.parts.is_empty() {
            (self.events, self.since) = (0, opened);
        }
        self.events += part.indexes().len();
        self.parts.push(part);
    }

    /// Whether they have waited enough, where so many stripes were opened and so many are under way.
    pub(super) fn is_due(&self, opened: u64, under_way: usize, stripe_events: u32) -> bool {
        let is_full: bool = self.events >= stripe_events as usize;
        !self.parts.is_empty() && (is_full || opened >= self.since + PASSING_STRIPES || under_way <= 1)
    }

    /// Panics when one of the other invariants is broken. Their seat has `opened` so many stripes.
    pub(super) fn check_invariants(&self, opened: u64) {
        let mut events = 0;
        for part in &self.parts {
            part.check_invariants();
            let may_wait = part.batch.reach.is_cross && part.batch.order == Order::Any && part.placed == 0;
            assert!(may_wait, "X17: {part:?} waits apart");
            events += part.indexes().len();
        }
        assert!(events == 0 || self.events == events, "{events} events apart count as {}", self.events);
        assert!(self.since <= opened, "events wait apart since stripe {} of {opened}", self.since);
    }
}

const REMEMBERED_EVENTS: u32 = 1 << 15;

/// So many stripes may pass them.
const PASSING_STRIPES: u64 = 8;
