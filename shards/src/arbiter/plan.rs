//! What will happen to each event of a stripe, and the entities it needs.

use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_wire::{DomainId, LogicVersions, Slot};

use super::asks::{Asks, Stopped};
use super::evaluate::Piece;
use super::groups::Groups;
use super::holds::Rounds;
use super::loans::Loans;
use super::parcel::{Parcel, Way};
use crate::prefetch::AHEAD;
use crate::sources::Ending;
use crate::warden::Seen;
use crate::{Name, OrderedSlot, StripeBytes};

/// One own stripe under way.
pub(crate) struct Plan {
    pub(crate) ordered: Arc<OrderedSlot>,
    pub(crate) bytes: StripeBytes,
    /// What evaluates it, whatever is in force when that is done (P12).
    pub(crate) logic: LogicVersions,
    /// How many events it has, and how many of them are examined.
    pub(crate) events: u32,
    pub(crate) examined: u32,
    /// The homes that its events may touch (X6).
    pub(crate) mask: u64,
    /// Where the events lie that are not examined, and the first of them whose key is not hashed.
    pub(super) unread: core::ops::Range<usize>,
    pub(super) ahead: usize,
    pub(crate) sheet: Sheet,
}

/// The lists of a plan. They serve the next stripe, so that nothing is allocated for an event.
#[derive(Default)]
pub(crate) struct Sheet {
    /// The index of the first of `steps`. The only shard of a replica forgets the steps that have run.
    pub(super) first: u32,
    pub(super) steps: Vec<Step>,
    /// The hashes of the next keys, by their index modulo the length.
    pub(super) hashes: [u64; AHEAD],
    /// The submitters that are still to come, the next one last.
    pub(super) seeds: Vec<Seeds>,
    /// Responses to those who open sources.
    pub(super) replies: Vec<[u8; 24]>,
    pub(super) unrun: Vec<Stopped>,
    /// The *uses*: the entities of the events to be evaluated, one after the other.
    pub(crate) names: Vec<Name>,
    /// Where each of `names` is: a row of `loans`, or a record where there is one shard.
    pub(crate) places: Vec<u32>,
    /// Where it lends: the home of each of `names`, and whether an event or a transaction has several.
    pub(super) homes: Vec<u8>,
    pub(super) has_cross: bool,
    /// Whether the domain of an event reaches.
    pub(super) reaches: bool,
    pub(super) rounds: Rounds,
    pub(crate) asks: Asks,
    pub(crate) way: Way,
    /// By home.
    pub(super) parcels: Vec<Parcel>,
    pub(crate) loans: Loans,
    pub(crate) groups: Groups,
    /// What has run and is not composed, in the order of running, and by event where that lies.
    pub(super) ran: Vec<u8>,
    pub(super) pieces: Vec<Piece>,
}

/// What the bodies of one submitter's events are hashed with (S8, S9).
#[derive(Clone, Copy, Debug)]
pub(super) struct Seeds {
    /// The index behind its last event.
    pub(super) until: u32,
    /// That under which its new keys are recorded.
    pub(super) own: u64,
    /// The other one that it is answered under.
    pub(super) other: u64,
}

/// One event.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Step {
    /// Where its bytes begin in the stripe.
    pub(crate) offset: u32,
    /// Its first entity in `names`.
    pub(crate) entities_from: u32,
    /// How many it has. A head that is to be evaluated has those of all its members, and they have none.
    pub(crate) entities: u16,
    pub(crate) domain: DomainId,
    pub(crate) decision: Decision,
}

/// What the event's bytes, the manifest and the Warden say, before any evaluation (W3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    /// To be evaluated, once; seen under this entry.
    Evaluate(Seen),
    /// The domain panicked when it was asked for the entities; seen under this entry.
    Fault(Seen),
    /// To be evaluated: it is the next of its source.
    Next,
    /// Of a source, and not evaluated: its status, its reason, and the place of its response in `replies`.
    OfSource(Ending, Option<u16>),
    /// The first submission is this entry.
    Duplicate(Seen),
    Conflict,
    Full,
    Expired,
    /// For this reason.
    Invalid(u16),
    /// Its bytes are not an event's, so not even its key is known.
    Unreadable,
    /// The head of so many members, to be evaluated once; seen under this entry.
    Begin {
        seen: Seen,
        count: u16,
    },
    /// One of those members, with so many entities from its first.
    Member {
        uses: u8,
    },
    /// The head of a transaction that is not evaluated; its place in `unrun`.
    Unrun(u16),
    /// A member of that one.
    Follows,
}

/// Why a transaction is not evaluated: as the [`Decision`] of the same name.
#[derive(Clone, Copy, Debug)]
pub(super) enum Unrun {
    Fault(Seen),
    Duplicate(Seen),
    Conflict,
    Full,
    Expired,
    Invalid(u16),
}

impl Step {
    /// Whether running leaves a piece for it.
    #[inline]
    pub(super) fn runs(&self) -> bool {
        self.entities > 0 || matches!(self.decision, Decision::Member { .. })
    }

    /// Its places among the stripe's uses. None unless it is to be evaluated.
    #[inline]
    pub(super) fn uses(&self) -> core::ops::Range<usize> {
        self.entities_from as usize..self.entities_from as usize + usize::from(self.entities)
    }
}

impl Plan {
    /// The list with which its stripe ends (S7).
    pub(crate) fn submitters(&self) -> &[u8] {
        assize_wire::stripe::Stripe::parse((*self.bytes).as_ref()).map_or(&[], |stripe| stripe.submitters)
    }

    pub(crate) fn slot(&self) -> Slot {
        self.ordered.manifest.slot
    }

    /// Panics when the steps, the asks or the loans are out of order.
    pub(crate) fn check_invariants(&self) {
        let sheet = &self.sheet;
        assert_eq!(sheet.first as usize + sheet.steps.len(), self.examined as usize, "a step for each event");
        let mut next_use = 0;
        for (at, step) in sheet.steps.iter().enumerate() {
            let is_evaluated =
                matches!(step.decision, Decision::Evaluate(_) | Decision::Next | Decision::Begin { .. });
            assert_eq!(step.entities > 0, is_evaluated, "the uses of {step:?}");
            if !is_evaluated {
                continue;
            }
            assert!(next_use <= step.uses().start, "{step:?} shares a use with an earlier step");
            next_use = step.uses().end;
            if let Decision::Begin { count, .. } = step.decision {
                let mut member_use = step.entities_from;
                for member in &sheet.steps[at + 1..][..count.into()] {
                    let Decision::Member { uses } = member.decision else {
                        panic!("{member:?} is no member")
                    };
                    assert_eq!(member.entities_from, member_use, "the uses of {member:?}");
                    member_use += u32::from(uses);
                }
                assert_eq!(member_use as usize, next_use, "O14: {step:?} has the uses of its members");
            }
        }
        assert!(next_use <= sheet.names.len(), "use {next_use} of {}", sheet.names.len());
        if sheet.has_run().is_some() {
            for (step, piece) in sheet.steps.iter().zip(&sheet.pieces) {
                assert!(!step.runs() || piece.bytes > 0, "the stripe has run, and {step:?} has no piece");
            }
        }
        assert!(sheet.way == Way::Open || self.has_verdicts(), "W10: it runs before its keys are judged");
        sheet.asks.check_invariants();
        sheet.loans.check_invariants();
    }

    /// Ends it. The stripe's buffer is free for another stripe from here on.
    pub(crate) fn into_sheet(self) -> Sheet {
        let mut sheet = self.sheet;
        sheet.forget_steps();
        sheet.first = 0;
        sheet.seeds.clear();
        sheet.replies.clear();
        sheet.loans.clear();
        sheet.groups.clear();
        sheet.ran.clear();
        sheet.homes.clear();
        sheet.parcels.iter_mut().for_each(Parcel::clear);
        (sheet.has_cross, sheet.reaches, sheet.way) = (false, false, Way::Open);
        sheet.pieces.clear();
        sheet
    }
}

impl Sheet {
    /// All that is examined is composed.
    pub(crate) fn forget_steps(&mut self) {
        self.first += self.steps.len() as u32;
        self.steps.clear();
        self.unrun.clear();
        self.names.clear();
        self.places.clear();
    }
}

const _: () = assert!(size_of::<Step>() <= 32, "two steps share a cache line");
