//! Which events of a borrowing stripe may run while some of its rows are late (X10, X11).
//!
//! The Partitioner's union-find divides the events into *groups* that share no row. A group is *ready* once all its
//! rows have come. Ready groups run in *waves*, each by index, and a row goes back after its last use. But if one
//! waiting group has most of the events, later stripes wait for that group anyway. Then all waiting groups form the
//! *rest*, which runs when no row is late, without any bookkeeping.
//!
//! Invariants, once it is sorted:
//! * an event that has not run is either ready or counted in `waiting`;
//! * if there is a rest, it has all waiting events.

use alloc::vec::Vec;

use assize_wire::canary::{self, Canary};

use super::sheet::Step;
use crate::partitioner::Partitioner;

/// The groups of one stripe. An event here is the index of a single event, or of the head of a transaction (O14).
#[derive(Default)]
pub(super) struct Groups {
    partitioner: Partitioner,
    /// By row.
    notes: Vec<RowNote>,
    /// By event, the next one of its group, or [`NONE`].
    next_in_group: Vec<u32>,
    /// By use, whether it is the last one of its row.
    is_last_use: Vec<bool>,
    /// The events of ready groups, the next one last.
    ready: Vec<u32>,
    /// The events of the rest, likewise.
    rest: Vec<u32>,
    /// How many events are not ready.
    waiting: u32,
    /// Some of the ready events have run, and others have not.
    is_in_wave: bool,
}

#[derive(Clone, Copy)]
struct RowNote {
    /// Of the root of a waiting group: its first event, and how many events it has.
    first_event: u32,
    events: u16,
    /// While sorting: whether a later event uses the row.
    is_used_later: bool,
}

/// Dividing: [`Groups::begin`], [`Groups::unite`] for all steps, and [`Groups::sort`].
impl Groups {
    /// Each row is a group of its own. It is told whether each has come.
    pub(super) fn begin(&mut self, rows_here: impl ExactSizeIterator<Item = bool>) {
        self.partitioner.clear();
        self.notes.clear();
        self.notes.resize(rows_here.len(), RowNote { first_event: NONE, events: 0, is_used_later: false });
        for is_here in rows_here {
            self.partitioner.add(is_here);
        }
    }

    /// The rows of each of these steps belong together. `places` has the row of each use.
    pub(super) fn unite(&mut self, steps: &[Step], places: &[u32]) {
        for step in steps {
            self.partitioner.unite(&places[step.claimed()]);
        }
    }

    /// A late row has come before the events are sorted.
    pub(super) fn arrive_unsorted(&mut self, row: u32) {
        self.partitioner.arrive(row);
    }

    /// Sorts all events into their groups. That takes one step, so that no group becomes ready in the middle of it.
    pub(super) fn sort(&mut self, steps: &[Step], places: &[u32]) {
        self.next_in_group.resize(steps.len(), NONE);
        self.is_last_use.resize(places.len(), false);
        let mut largest_waiting = 0;
        for step in steps.iter().rev().filter(|step| step.starts_run()) {
            for number in step.claimed() {
                let note = &mut self.notes[places[number] as usize];
                self.is_last_use[number] = !core::mem::replace(&mut note.is_used_later, true);
            }
            let event = u32::from(step.index);
            let root = self.partitioner.root(places[step.first_use as usize]);
            if self.partitioner.is_held(root) {
                let group = &mut self.notes[root as usize];
                self.next_in_group[event as usize] = core::mem::replace(&mut group.first_event, event);
                group.events += 1;
                largest_waiting = largest_waiting.max(group.events);
                self.rest.push(event);
            } else {
                self.ready.push(event);
            }
        }
        self.waiting = self.rest.len() as u32;
        if 2 * usize::from(largest_waiting) <= steps.len() {
            self.rest.clear();
        }
        if canary::armed(Canary::SkipUseOrder) {
            self.ready.reverse();
            self.rest.reverse();
        }
        if canary::armed(Canary::ReturnTooEarly) {
            self.is_last_use.fill(true);
        }
    }
}

/// Running, once the events are sorted.
impl Groups {
    /// Whether the waiting events run together. Then nobody needs to hear which rows come.
    pub(super) fn has_rest(&self) -> bool {
        !self.rest.is_empty()
    }

    /// A late row has come, and there is no rest. Its group is ready if it waits for no other.
    pub(super) fn arrive(&mut self, row: u32) {
        let Some(root) = self.partitioner.arrive(row) else { return };
        let ready_before = self.ready.len();
        let mut event = self.notes[root as usize].first_event;
        while event != NONE {
            self.ready.push(event);
            event = self.next_in_group[event as usize];
        }
        self.waiting -= (self.ready.len() - ready_before) as u32;
        if !canary::armed(Canary::SkipUseOrder) {
            self.ready[ready_before..].reverse();
        }
    }

    /// Whether enough events are ready to be worth a step and its messages. Each group by itself would cause returns
    /// of a row or two, and those grants of as few: all cores would do little else. A wave runs to its end.
    pub(super) fn is_wave_due(&self) -> bool {
        self.has_ready() && (self.is_in_wave || 3 * self.ready.len() > self.waiting as usize)
    }

    pub(super) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// The events that run next, the next one last: the ready ones, or else the rest.
    pub(super) fn queue(&self) -> &[u32] {
        if self.has_ready() { &self.ready } else { &self.rest }
    }

    /// Whether no later event needs the row of this use.
    #[inline]
    pub(super) fn is_last_use(&self, number: usize) -> bool {
        self.is_last_use[number]
    }

    /// So many events of the [queue](Groups::queue) have run.
    pub(super) fn note_run(&mut self, events: usize) {
        if self.has_ready() {
            self.ready.truncate(self.ready.len() - events);
        } else {
            self.rest.truncate(self.rest.len() - events);
            self.waiting -= events as u32;
        }
        self.is_in_wave = self.has_ready();
    }

    /// How many events have not run.
    pub(super) fn events_left(&self) -> usize {
        self.ready.len() + self.waiting as usize
    }

    /// Panics when a promise at the head of this file is broken, given how many events have not run.
    pub(super) fn check_invariants(&self, events_left: usize) {
        assert_eq!(self.events_left(), events_left, "events that are ready or wait");
        assert!(
            !self.has_rest() || self.rest.len() == self.waiting as usize,
            "an event waits beside the rest"
        );
    }
}

const NONE: u32 = u32::MAX;
