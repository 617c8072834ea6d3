//! Answers the events and transactions that do not run. A duplicate gets what its key first came to (W2). The others
//! say why they do not run: the key is in use, the deadline has passed, the table is full, or they cannot be read.

use alloc::vec::Vec;

use assize_domain::EngineReason;
use assize_wire::outcome::{Origin, Outcome, Status};
use assize_wire::transaction::Summary;
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EntityId, EventKey, Slot};

use super::books::StripeBooks;
use super::piece::{PieceAt, PieceWriter, write_unchanged};
use super::sheet::{Decision, Step, Unrun, UnrunTransaction};
use super::stripe::Task;
use super::transaction::HeadOutcome;
use crate::state::State;
use crate::warden::Seen;
use crate::{DuplicateResponse, FirstResponse, Name};

/// Appends the piece of a single event that does not run. A duplicate's first response is filled in when the stripe is
/// published, and goes to `duplicates` for that.
pub(super) fn write_event(
    step: &Step,
    books: &mut StripeBooks<'_>,
    duplicates: &mut Vec<DuplicateResponse>,
    out: &mut Vec<u8>,
) -> PieceAt {
    if step.decision == Decision::Unreadable {
        return write_unchanged(&unreadable(books.script.slot, step.index.into()), out);
    }
    let event = books.script.event(step);
    let task = books.script.task(step, &event, event.key());
    match step.decision {
        Decision::Unrun(Unrun::Duplicate(seen)) => write_duplicate(task, seen, books, duplicates, out),
        Decision::Unrun(why) => {
            if let Unrun::Fault(seen) | Unrun::Order(seen) = why {
                books.record_ending(seen, why.status(), 0, &[]);
            }
            write_unchanged(&task.outcome(why.status(), why.reason(), &[]), out)
        }
        Decision::OfSource { status, reason, reply } => {
            let response = reply.map_or(&[][..], |at| &books.sheet.replies[usize::from(at)]);
            write_unchanged(&task.outcome(status, reason, response), out)
        }
        _ => panic!("{step:?} of slot {} runs, or belongs to a transaction", books.script.slot),
    }
}

/// Where the digest covers the first response, the piece has it as if it were the state of an entity: that of domain 0
/// whose id is the key. Of a long response it has the check.
fn write_duplicate(
    task: Task<'_>,
    seen: Seen,
    books: &mut StripeBooks<'_>,
    duplicates: &mut Vec<DuplicateResponse>,
    out: &mut Vec<u8>,
) -> PieceAt {
    let (first, origin) = books.first_submission(seen, task.event.deadline());
    duplicates.push(DuplicateResponse { index: task.index, first: first.response });
    let outcome = Outcome {
        first_status: first.status,
        original_slot: first.slot,
        original_index: first.index,
        origin,
        ..task.outcome(Status::Duplicate, first.reason, &[])
    };
    let mut piece = PieceWriter::begin(&outcome, out);
    if books.checks_responses {
        let name = Name::new(ENGINE, EntityId(task.key.0));
        match first.response {
            FirstResponse::Inline { bytes, length } => {
                piece.change(&name, State::of(Some(&bytes[..length.into()])))
            }
            FirstResponse::InStream { check, .. } => {
                piece.change(&name, State::of(Some(&check.to_le_bytes())))
            }
        }
    }
    piece.finish()
}

fn unreadable(slot: Slot, index: u32) -> Outcome<'static> {
    Outcome {
        key: EventKey(0),
        domain: DomainId(0),
        status: Status::Invalid,
        first_status: Status::Invalid,
        reason: EngineReason::Unreadable.number(),
        index,
        original_slot: slot,
        original_index: index,
        origin: Origin::HERE,
        number: 0,
        response: &[],
    }
}

/// How a transaction ends that does not run. `steps` begin with its head.
pub(super) fn head_outcome(
    steps: &[Step],
    unrun: UnrunTransaction,
    books: &mut StripeBooks<'_>,
) -> HeadOutcome {
    let head = books.script.event(&steps[0]);
    let mut outcome = HeadOutcome::applied(head.key(), books.script.slot, &steps[0]);
    outcome.fail(unrun.why.status(), unrun.why.reason(), unrun.failed);
    match unrun.why {
        Unrun::Fault(seen) => {
            let mut encoded = Vec::new();
            for (number, member) in (0..steps[0].members).zip(&steps[1..]) {
                outcome.of_member(number, member.domain).encode(&mut encoded);
            }
            outcome.summary.check = FirstResponse::check_of(&encoded);
            books.record_ending(seen, Status::Fault, 0, &outcome.summary.encode());
        }
        Unrun::Duplicate(seen) => {
            let (first, origin) = books.first_submission(seen, head.deadline());
            outcome.first_status = first.status;
            outcome.reason = first.reason;
            outcome.original_slot = first.slot;
            outcome.original_index = first.index;
            outcome.origin = origin;
            outcome.summary = first_summary(first.response, steps[0].members).unwrap_or(outcome.summary);
        }
        _ => {}
    }
    outcome
}

/// The summary that a key has kept. A duplicate's head has it as its response, so the digest covers it.
fn first_summary(response: FirstResponse, members: u16) -> Option<Summary> {
    let FirstResponse::Inline { bytes, length } = response else { return None };
    let kept = Summary::parse(&bytes[..length.into()])?;
    // Readers find the members by the count, whatever has become of the entry. A decayed count spoils the check.
    Some(Summary { count: members, check: kept.check ^ u64::from(kept.count ^ members), ..kept })
}

impl Unrun {
    fn status(self) -> Status {
        match self {
            Unrun::Fault(_) => Status::Fault,
            Unrun::Order(_) => Status::Applied,
            Unrun::Duplicate(_) => Status::Duplicate,
            Unrun::Conflict => Status::Conflict,
            Unrun::Full => Status::Full,
            Unrun::Expired => Status::Expired,
            Unrun::Invalid(_) => Status::Invalid,
        }
    }

    fn reason(self) -> u16 {
        match self {
            Unrun::Invalid(reason) => reason,
            _ => 0,
        }
    }
}
