//! A *visit* is a parcel at its home. It runs there on the records themselves, one step after the other.
//!
//! Visits differ only in what they wait for. A parcel of events that name their entities waits for those rows (X15).
//! A parcel of a stripe that reaches waits for all earlier turns, because nobody knows which rows it needs (A2).
//!
//! Invariants:
//! * exactly the steps below `next` have run, and `next` is no member;
//! * a visit that waits for rows has the record of each use.

use alloc::boxed::Box;

use assize_wire::outcome::Status;
use assize_wire::{ShardId, Slot};

use super::held::{HeldRunner, HeldTurn, Hosting};
use super::parcel::{Needs, Parcel};
use super::results::Results;
use super::runner::{Host, StockRunner};
use super::sheet::Step;
use crate::registrar::TurnId;

/// A parcel whose turn has begun, until it has run.
pub(crate) struct Visit {
    /// The shard whose stripe it is of.
    pub(crate) claimant: ShardId,
    pub(crate) waits_for: WaitsFor,
    pub(crate) parcel: Box<Parcel>,
    /// The step that runs next.
    next: usize,
}

/// What must have ended before a visit runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitsFor {
    /// The earlier turns that have one of the rows of this turn.
    Rows(TurnId),
    /// All earlier turns.
    EarlierTurns,
}

impl Visit {
    /// The visit of a parcel for which the home has opened this turn. It is told the record of each use.
    pub(crate) fn on_rows(
        claimant: ShardId,
        mut parcel: Box<Parcel>,
        turn: TurnId,
        records: impl Iterator<Item = u32>,
    ) -> Visit {
        parcel.records.extend(records);
        Visit::new(claimant, parcel, WaitsFor::Rows(turn))
    }

    /// The visit of a parcel for which the home holds a turn.
    pub(crate) fn in_held_turn(claimant: ShardId, parcel: Box<Parcel>) -> Visit {
        Visit::new(claimant, parcel, WaitsFor::EarlierTurns)
    }

    fn new(claimant: ShardId, mut parcel: Box<Parcel>, waits_for: WaitsFor) -> Visit {
        parcel.results.make_room(parcel.steps.len());
        Visit { claimant, waits_for, parcel, next: 0 }
    }

    pub(crate) fn slot(&self) -> Slot {
        self.parcel.slot()
    }

    /// How many of its events have run.
    pub(crate) fn events_run(&self) -> usize {
        self.next
    }

    pub(crate) fn has_run(&self) -> bool {
        self.next == self.parcel.steps.len()
    }

    /// Does about the work of so many plain events, or stops at a miss. Says how much work it was.
    pub(crate) fn run(&mut self, work: usize, mut hosting: Hosting<'_>) -> usize {
        let Parcel { stripe, steps, spans, names, records, results, ends_at_failure_from, .. } =
            &mut *self.parcel;
        let script = stripe.as_ref().expect("the parcel has not run").script(steps, names);
        let mut progress =
            Progress { next: &mut self.next, results, ends_at_failure_from: *ends_at_failure_from };
        let done = match self.waits_for {
            WaitsFor::Rows(_) => {
                let mut runner =
                    StockRunner::new(hosting.rules, script, records, &mut hosting.records, hosting.scratch);
                progress.run_steps(steps, work, &mut runner)
            }
            WaitsFor::EarlierTurns => {
                let mut runner = HeldRunner::new(hosting, self.claimant, script, spans);
                progress.run_steps(steps, work, &mut runner)
            }
        };
        if progress.has_failed() {
            steps.truncate(self.next);
        }
        done
    }

    /// Ends a visit that has run. The parcel goes back with its pieces, and says whether this home has room (D5).
    pub(crate) fn end(mut self, has_room: bool) -> Box<Parcel> {
        self.parcel.stripe = None;
        self.parcel.has_room = has_room;
        self.parcel
    }

    /// Panics when a promise at the head of this file, or of the parcel, is broken at this home.
    pub(crate) fn check_invariants(&self, home: ShardId, held: &HeldTurn) {
        let parcel = &self.parcel;
        parcel.check_invariants(home.0);
        let missed = parcel.results.missed_step(self.next);
        for (at, piece) in parcel.results.pieces.iter().enumerate() {
            assert_eq!(piece.is_written(), at < missed, "whether step {at} of {parcel:?} has run");
        }
        assert!(
            parcel.steps.get(self.next).is_none_or(Step::starts_run),
            "O14: {parcel:?} stops at a member"
        );
        match self.waits_for {
            WaitsFor::Rows(_) => {
                assert_eq!(parcel.needs, Needs::Rows, "A2: {parcel:?} runs beside other turns");
                assert_eq!(parcel.records.len(), parcel.names.len(), "the records of {parcel:?}");
            }
            WaitsFor::EarlierTurns => held.check_invariants(parcel.spans.get(self.next).copied()),
        }
    }
}

/// How far a parcel has run.
struct Progress<'a> {
    next: &'a mut usize,
    results: &'a mut Results,
    ends_at_failure_from: Option<usize>,
}

impl Progress<'_> {
    /// The one loop in which every parcel runs. It goes on at `next`, and says how much work it has done.
    #[inline(always)]
    fn run_steps(&mut self, steps: &[Step], work: usize, host: &mut impl Host) -> usize {
        let mut done = 0;
        let fuel = host.rules().fuel();
        while *self.next < steps.len() && done + fuel.as_work() < work && !self.has_failed() {
            host.prepare(*self.next);
            let Some(ran) = self.results.run_step(steps, *self.next, host) else {
                return done + host.after_miss(self.results.missed_step(*self.next), work);
            };
            done += host.after_run(ran);
            *self.next += ran;
        }
        done
    }

    /// Whether the last event that has run ends the parcel.
    #[inline(always)]
    fn has_failed(&self) -> bool {
        self.ends_at_failure_from.is_some_and(|from| from < *self.next)
            && self.results.pieces[*self.next - 1].status != Status::Applied
    }
}
