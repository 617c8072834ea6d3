//! What the examination writes down: a *step* for each event of a stripe, and a name for each *use* of an entity.
//!
//! The decisions depend on the log alone, so they are the same on every replica. A transaction counts as one event that
//! uses the entities of all its members (O14): its head has those uses, and each member names its part of them.
//!
//! Invariants:
//! * the steps follow each other by index;
//! * a step claims uses exactly if it starts a run, and the uses of later steps lie behind those of earlier ones;
//! * the members of a transaction follow its head, and their uses are the head's, in order;
//! * where stripes take turns, each use has a home. Without `has_wide_span`, all uses of a step have the same one.

use alloc::vec::Vec;
use core::ops::Range;

use assize_wire::DomainId;
use assize_wire::limits::STRIPE_EVENTS_MAX;
use assize_wire::outcome::Status;

use super::stripe::CallerAt;
use crate::Name;
use crate::warden::Seen;

/// The examined events of one stripe. Its memory serves a later stripe, so nothing is allocated for an event.
#[derive(Default)]
pub(super) struct Sheet {
    /// By index. A stripe that runs alone forgets the steps that have run.
    pub(super) steps: Vec<Step>,
    /// By use, its entity.
    pub(super) names: Vec<Name>,
    /// By use, the entity's home or [`EVERYWHERE`]. A stripe that runs alone notes none.
    pub(super) homes: Vec<u8>,
    /// The transactions that do not run.
    pub(super) unrun: Vec<UnrunTransaction>,
    /// The responses to those who open sources.
    pub(super) replies: Vec<Reply>,
    /// Whether an event or a transaction needs several homes.
    pub(super) has_wide_span: bool,
    /// Whether the domain of an event reaches.
    pub(super) reaches: bool,
}

/// One event.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    /// Its place among the events of the stripe.
    pub(super) index: u16,
    /// Of the head of a transaction: how many steps behind it are its members.
    pub(super) members: u16,
    /// Where its bytes begin in the stripe.
    pub(super) offset: u32,
    pub(super) first_use: u32,
    /// How many uses it claims. A head claims those of all its members, and they claim none.
    pub(super) claimed_uses: u16,
    pub(super) domain: DomainId,
    pub(super) decision: Decision,
    pub(super) caller: CallerAt,
}

/// What the event's bytes, the manifest and the Warden say, before any evaluation (W3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// It runs, and this entry of its key records how it ends.
    Run(Seen),
    /// It runs, and no entry records that: it is the next of its source, or a timer's event at a full table (T6).
    RunUnrecorded,
    /// It is the head of a transaction that runs, and this entry records how that ends.
    Head(Seen),
    /// It is a member of such a transaction, and has so many uses.
    Member { uses: u8 },
    /// It has a key, and does not run.
    Unrun(Unrun),
    /// It is the head of a transaction that does not run, and has this place in [`Sheet::unrun`].
    UnrunHead(u16),
    /// It is a member of such a transaction.
    UnrunMember,
    /// It is of a source, and does not run. Its response has this place in [`Sheet::replies`].
    OfSource { status: Status, reason: u16, reply: Option<u16> },
    /// Its bytes are not an event's, so not even its key is known.
    Unreadable,
}

/// Why an event or a transaction does not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unrun {
    /// Its domain panicked when it named the entities, or an operator has declared a fault. This entry records that.
    Fault(Seen),
    /// It is an order about a failed event, which needs no domain. This entry records that it is applied.
    Order(Seen),
    /// This is the entry of its first submission.
    Duplicate(Seen),
    Conflict,
    Full,
    Expired,
    /// For this reason.
    Invalid(u16),
}

/// Why a transaction does not run.
#[derive(Clone, Copy, Debug)]
pub(super) struct UnrunTransaction {
    pub(super) why: Unrun,
    /// The member that is to blame.
    pub(super) failed: Option<u16>,
}

impl From<Unrun> for UnrunTransaction {
    /// No member is to blame.
    fn from(why: Unrun) -> UnrunTransaction {
        UnrunTransaction { why, failed: None }
    }
}

/// The progress of a source, encoded.
pub(super) type Reply = [u8; 24];

impl Sheet {
    /// A bit for each home that a step needs, given a bit for each shard of the replica (A1).
    #[inline]
    pub(super) fn span_of(&self, step: &Step, all_shards: u64) -> u64 {
        if !self.has_wide_span {
            return 1 << self.homes[step.first_use as usize];
        }
        let bit = |home: u8| if home == EVERYWHERE { all_shards } else { 1 << home };
        self.homes[step.claimed()].iter().fold(0, |span, home| span | bit(*home))
    }

    /// The one home of all events, if each of them runs and each name is in use.
    pub(super) fn home_of_all(&self) -> Option<u8> {
        let home = *self.homes.first().filter(|home| **home != EVERYWHERE)?;
        // Without an early end the compiler compares many at once.
        let differences = self.homes.iter().fold(0, |all, other| all | other ^ home);
        let mut uses = 0;
        let all_run = differences == 0
            && self.steps.iter().all(|step| {
                uses += usize::from(step.claimed_uses);
                step.runs()
            });
        (all_run && uses == self.names.len()).then_some(home)
    }

    /// The event or the transaction at this index does not run after all. Its names stay behind, and nobody uses them.
    pub(super) fn overrule(&mut self, index: usize, why: Unrun) {
        self.steps[index].claimed_uses = 0;
        match self.steps[index].decision {
            Decision::Head(_) => self.stop_transaction(index, why.into()),
            Decision::UnrunHead(at) => self.unrun[usize::from(at)] = why.into(),
            _ => self.steps[index].decision = Decision::Unrun(why),
        }
    }

    /// The transaction whose head has this place in `steps` does not run.
    pub(super) fn stop_transaction(&mut self, head: usize, unrun: UnrunTransaction) {
        self.steps[head].decision = Decision::UnrunHead(self.unrun.len() as u16);
        self.unrun.push(unrun);
        let members = usize::from(self.steps[head].members);
        for member in &mut self.steps[head + 1..][..members] {
            member.decision = Decision::UnrunMember;
        }
    }

    /// Forgets the steps so far, which are composed.
    pub(super) fn forget_steps(&mut self) {
        self.steps.clear();
        self.names.clear();
        self.homes.clear();
        self.unrun.clear();
    }

    /// Forgets the stripe.
    pub(super) fn clear(&mut self) {
        self.forget_steps();
        self.replies.clear();
        self.has_wide_span = false;
        self.reaches = false;
    }

    /// Panics when a promise at the head of this file is broken.
    pub(super) fn check_invariants(&self, takes_turns: bool) {
        assert!(self.steps.is_sorted_by(|step, next| step.index + 1 == next.index), "an event has no step");
        check_steps(&self.steps, self.names.len());
        if !takes_turns {
            return;
        }
        assert_eq!(self.homes.len(), self.names.len(), "each use has a home");
        if !self.has_wide_span {
            for step in self.steps.iter().filter(|step| step.starts_run()) {
                let homes = &self.homes[step.claimed()];
                let is_narrow = homes.iter().all(|home| *home == homes[0] && *home != EVERYWHERE);
                assert!(is_narrow, "X14: {step:?} has the homes {homes:?}");
            }
        }
    }
}

impl Step {
    /// The step of an event whose uses would begin at `first_use`. It counts as unreadable until it is decided.
    #[inline(always)]
    pub(super) fn undecided(
        index: u32,
        offset: u32,
        domain: DomainId,
        first_use: u32,
        caller: CallerAt,
    ) -> Step {
        Step { offset, domain, first_use, caller, ..Step::unreadable(index) }
    }

    /// The step of an event that cannot be read.
    pub(super) fn unreadable(index: u32) -> Step {
        Step {
            index: index as u16,
            members: 0,
            offset: 0,
            first_use: 0,
            claimed_uses: 0,
            domain: DomainId(0),
            decision: Decision::Unreadable,
            caller: CallerAt::default(),
        }
    }

    /// Whether it is a single event that runs, or the head of a transaction that does.
    #[inline]
    pub(super) fn starts_run(&self) -> bool {
        self.claimed_uses > 0
    }

    /// Whether running leaves a piece for it.
    #[inline]
    pub(super) fn runs(&self) -> bool {
        self.starts_run() || matches!(self.decision, Decision::Member { .. })
    }

    /// How many steps it stands for: itself and its members.
    #[inline]
    pub(super) fn with_members(&self) -> usize {
        1 + usize::from(self.members)
    }

    /// The uses that it claims.
    #[inline]
    pub(super) fn claimed(&self) -> Range<usize> {
        self.first_use as usize..self.first_use as usize + usize::from(self.claimed_uses)
    }

    /// The uses that its event runs on, also if it is a member.
    #[inline]
    pub(super) fn uses(&self) -> Range<usize> {
        match self.decision {
            Decision::Member { uses } => self.first_use as usize..self.first_use as usize + usize::from(uses),
            _ => self.claimed(),
        }
    }
}

/// Panics unless these steps, of a sheet or of a parcel, fit so many uses as the head of this file says.
pub(super) fn check_steps(steps: &[Step], uses: usize) {
    let mut next_use = 0;
    for (at, step) in steps.iter().enumerate() {
        let is_start =
            matches!(step.decision, Decision::Run(_) | Decision::RunUnrecorded | Decision::Head(_));
        assert_eq!(step.starts_run(), is_start, "the uses of {step:?}");
        if !is_start {
            continue;
        }
        assert!(next_use <= step.claimed().start, "{step:?} shares a use with an earlier step");
        next_use = step.claimed().end;
        assert_eq!(step.members > 0, matches!(step.decision, Decision::Head(_)), "the members of {step:?}");
        if step.members > 0 {
            check_members(step, &steps[at + 1..at + step.with_members()]);
        }
    }
    assert!(next_use <= uses, "the steps have {next_use} uses, and {uses} have a name");
}

fn check_members(head: &Step, members: &[Step]) {
    let mut next_use = head.claimed().start;
    for member in members {
        assert!(matches!(member.decision, Decision::Member { .. }), "{member:?} is no member of {head:?}");
        assert_eq!(member.uses().start, next_use, "the first use of {member:?}");
        next_use = member.uses().end;
    }
    assert_eq!(next_use, head.claimed().end, "O14: {head:?} claims the uses of its members");
}

/// In place of the home of an event's first use: the event needs all homes (A1).
pub(super) const EVERYWHERE: u8 = u8::MAX;

const _: () = assert!(STRIPE_EVENTS_MAX <= u16::MAX as usize, "an index fits a step");
const _: () = assert!(size_of::<Step>() <= 32, "two steps share a cache line");

#[cfg(test)]
mod tests {
    use assize_wire::EntityId;

    use super::*;

    /// Each event runs, and has a use at each of its homes.
    fn sheet(events: &[&[u8]]) -> Sheet {
        let mut sheet = Sheet::default();
        for (index, homes) in (0..).zip(events) {
            let step = Step::undecided(index, 0, DomainId(1), sheet.names.len() as u32, CallerAt::default());
            sheet.steps.push(Step {
                claimed_uses: homes.len() as u16,
                decision: Decision::RunUnrecorded,
                ..step
            });
            sheet.names.extend(homes.iter().map(|_| Name::new(DomainId(1), EntityId(7))));
            sheet.homes.extend_from_slice(homes);
        }
        sheet
    }

    #[test]
    fn a_sheet_goes_whole_only_to_the_home_of_every_use() {
        assert_eq!(sheet(&[&[3, 3], &[3]]).home_of_all(), Some(3));
        assert_eq!(sheet(&[&[3, 3], &[2]]).home_of_all(), None);
        assert_eq!(sheet(&[&[3, 2], &[3]]).home_of_all(), None);
        assert_eq!(sheet(&[&[EVERYWHERE]]).home_of_all(), None);
        assert_eq!(sheet(&[]).home_of_all(), None);
    }

    #[test]
    fn a_sheet_does_not_go_whole_if_an_event_does_not_run() {
        let mut overruled = sheet(&[&[3], &[3, 3]]);
        overruled.overrule(1, Unrun::Full);
        assert_eq!(overruled.home_of_all(), None);

        let mut unreadable = sheet(&[&[3]]);
        unreadable.steps.push(Step::unreadable(1));
        assert_eq!(unreadable.home_of_all(), None);
    }
}
