//! One event with several homes makes its whole stripe borrow (X14). So while stripes fill up and few events are
//! *cross*, those wait apart for a stripe of their own (X17).

use alloc::vec::Vec;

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
}

const REMEMBERED_EVENTS: u32 = 1 << 15;

/// So many stripes may pass them.
const PASSING_STRIPES: u64 = 8;
