//! Events that waited for others go out together.
//!
//! The shards of one slot answer one after the other. If each answer's followers left at once, they would miss each
//! other's slots, and soon every stripe would have a slot and a flush of its own. So they wait for the answers to all
//! that was under way, but only briefly.

use std::time::Duration;

use super::Core;
use crate::clock::Tick;
use crate::unfinished::{Job, Tickets};

/// The events that are free, and not yet in a queue.
#[derive(Debug, Default)]
pub(super) struct Round {
    held: Vec<u64>,
    /// The last request that was sent before the first of them became free.
    request: u64,
    /// Known once the time has been told after that.
    ends_at: Option<Tick>,
}

impl Round {
    pub(super) fn hold(&mut self, freed: Tickets, last_request: u64) {
        if self.held.is_empty() {
            self.request = last_request;
        }
        self.held.extend(freed);
    }

    pub(super) fn ends_at(&self) -> Tick {
        if self.held.is_empty() { Tick::NEVER } else { self.ends_at.unwrap_or_default() }
    }
}

impl Core {
    /// Lets the held events go, if it is time.
    pub(super) fn end_round(&mut self, now: Tick) {
        if self.round.held.is_empty() {
            return;
        }
        let ends_at = *self.round.ends_at.get_or_insert(now.after(HELD_MAX));
        if now < ends_at && self.lanes.iter().any(|lane| lane.owes_through(self.round.request)) {
            return;
        }
        let Round { mut held, .. } = std::mem::take(&mut self.round);
        // In their order, an event finds its predecessor in the request before it.
        held.sort_unstable();
        held.into_iter().for_each(|ticket| self.requeue(Job::Event(ticket)));
    }
}

const HELD_MAX: Duration = Duration::from_millis(5);
