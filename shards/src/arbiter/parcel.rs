//! A *parcel* is the message that takes some events of a stripe to one home, and then brings their pieces back.
//!
//! Invariants:
//! * its steps fit its names as those of a sheet do, and each of them runs;
//! * in a parcel that holds its turn each step has a span, which has the parcel's home;
//! * it has its stripe from when it is sent until it has run.

use alloc::vec::Vec;
use core::fmt;

use assize_wire::{LogicVersions, Slot};

use super::results::Results;
use super::sheet::{Sheet, Step, check_steps};
use super::stripe::ChosenStripe;
use crate::Name;

/// Some events of a stripe on their way to their home, and then their pieces on the way back.
#[derive(Clone, Default)]
pub struct Parcel {
    slot: Slot,
    /// The home reads the events where they lie.
    pub(super) stripe: Option<ChosenStripe>,
    pub(crate) needs: Needs,
    pub(super) steps: Vec<Step>,
    /// By step, a bit for each home that runs it. Only in a held turn can that be another home, so only there is it
    /// noted.
    pub(super) spans: Vec<u64>,
    /// From this step on, an event that is not applied is the last one that runs (A21).
    pub(super) ends_at_failure_from: Option<usize>,
    /// By use, its entity.
    pub(super) names: Vec<Name>,
    /// By use, the entity's record, once the home has opened a turn for the rows.
    pub(super) records: Vec<u32>,
    /// Its bytes keep the pieces of earlier rounds.
    pub(super) results: Results,
    /// On its way back: whether the home takes new entities in this slot (D5).
    pub(super) has_room: bool,
}

/// What a parcel needs of its home before it runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Needs {
    /// The entities that it names (X15).
    #[default]
    Rows,
    /// The whole home, because its stripe reaches. It holds the turn until its final round has run (A2).
    HeldTurn { is_final_round: bool },
}

impl Parcel {
    /// The stripe's slot.
    #[must_use]
    pub fn slot(&self) -> Slot {
        self.slot
    }

    /// The entities of its events: a name for each use.
    #[must_use]
    pub fn names(&self) -> &[Name] {
        &self.names
    }

    /// Adds an event of this sheet, or a head with its members.
    #[inline(always)]
    pub(super) fn add(&mut self, step: &Step, sheet: &Sheet) {
        let first_use = self.names.len() as u32;
        for name in &sheet.names[step.claimed()] {
            self.names.push(*name);
        }
        self.steps.push(Step { first_use, ..*step });
        if step.members > 0 {
            self.add_members(step, first_use, sheet);
        }
    }

    /// The uses of their head begin at `first_use` in this parcel, and theirs move as far.
    #[inline(never)]
    fn add_members(&mut self, head: &Step, first_use: u32, sheet: &Sheet) {
        for member in &sheet.steps[usize::from(head.index) + 1..][..head.members.into()] {
            self.steps.push(Step { first_use: first_use + (member.first_use - head.first_use), ..*member });
        }
    }

    /// The steps that were added last run at these homes.
    pub(super) fn note_span(&mut self, span: u64) {
        self.spans.resize(self.steps.len(), span);
    }

    /// It is about to be sent.
    pub(super) fn seal(&mut self, stripe: &ChosenStripe, needs: Needs) {
        self.slot = stripe.slot();
        self.stripe = Some(stripe.clone());
        self.needs = needs;
    }

    /// Forgets its events, whose pieces are taken. The bytes of those stay until the stripe is composed.
    pub(super) fn empty(&mut self) {
        self.steps.clear();
        self.spans.clear();
        self.names.clear();
        self.records.clear();
        self.ends_at_failure_from = None;
    }

    /// Commits a canary's fault: it runs under these versions, and not under those of its stripe.
    pub(crate) fn replace_versions(&mut self, versions: LogicVersions) {
        if let Some(stripe) = &mut self.stripe {
            stripe.versions = versions;
        }
    }

    /// Panics when a promise at the head of this file is broken for a parcel that waits at this home.
    pub(crate) fn check_invariants(&self, home: u16) {
        assert!(self.stripe.is_some(), "{self:?} has lost its stripe");
        check_steps(&self.steps, self.names.len());
        assert!(self.steps.iter().all(Step::runs), "{self:?} has an event that does not run");
        if self.needs != Needs::Rows {
            assert_eq!(self.spans.len(), self.steps.len(), "the spans of {self:?}");
            assert!(self.spans.iter().all(|span| span >> home & 1 == 1), "{self:?} is not for home {home}");
        }
    }
}

impl fmt::Debug for Parcel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let indexes: Vec<u16> = self.steps.iter().map(|step| step.index).collect();
        write!(f, "the events {indexes:?} of slot {}", self.slot)
    }
}
