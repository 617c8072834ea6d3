//! What is answered without evaluating: a duplicate gets what its key first came to (W2). So is a key that is in use, a
//! deadline that has passed, a full table, and what cannot be read.

use alloc::vec::Vec;

use assize_domain::{EngineReason, Event};
use assize_wire::outcome::{Origin, Outcome, Status};
use assize_wire::transaction::Summary;
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EventKey, Slot, StreamTime};

use super::Books;
use super::plan::{Decision, Step, Unrun};
use super::transaction::Ending;
use crate::{DuplicateResponse, FirstResponse, OrderedSlot};

/// Appends the piece of an event that is not evaluated: its outcome, and that it changed nothing. A duplicate's first
/// response is filled in at publish; where it is `checked`, it is in the piece as if it were an entity.
pub(super) fn settle(
    ordered: &OrderedSlot,
    (bytes, step, index): (&[u8], &Step, u32),
    replies: &[[u8; 24]],
    Books { rules, keys, .. }: &mut Books<'_>,
    checked: bool,
    out: &mut Vec<u8>,
) -> (Status, Option<DuplicateResponse>) {
    let (key, domain, number, deadline) = match step.decision {
        Decision::Unreadable => (EventKey(0), DomainId(0), 0, StreamTime(0)),
        _ => {
            let (event, _) = Event::parse(&bytes[step.offset as usize..]).expect("it was read before");
            (event.key(), event.domain(), event.number().unwrap_or(0), event.deadline())
        }
    };
    let slot = ordered.manifest.slot;
    let mut response = None;
    let mut outcome = Outcome {
        key,
        domain,
        status: Status::Invalid,
        first_status: Status::Invalid,
        reason: 0,
        index,
        original_slot: slot,
        original_index: index,
        origin: Origin::HERE,
        number,
        response: &[],
    };
    match step.decision {
        Decision::Evaluate(_) | Decision::Next => panic!("event {index} of slot {slot} is to be evaluated"),
        Decision::Begin { .. } | Decision::Member { .. } | Decision::Unrun(_) | Decision::Follows => {
            panic!("event {index} of slot {slot} belongs to a transaction")
        }
        Decision::Fault(seen) => {
            outcome.status = Status::Fault;
            keys.decide(seen, Status::Fault, 0, &[], checked);
        }
        Decision::Duplicate(seen) => {
            let (first, origin) = keys.first(seen, rules.shard, deadline);
            outcome.origin = origin;
            outcome.status = Status::Duplicate;
            outcome.reason = first.reason;
            outcome.original_slot = first.slot;
            outcome.original_index = first.index;
            outcome.first_status = first.status;
            response = Some(DuplicateResponse { index, first: first.response });
        }
        Decision::OfSource((status, reason), reply) => {
            (outcome.status, outcome.first_status, outcome.reason) = (status, status, reason);
            outcome.response = reply.map_or(&[], |at| &replies[usize::from(at)]);
        }
        Decision::Conflict => outcome.status = Status::Conflict,
        Decision::Full => outcome.status = Status::Full,
        Decision::Expired => outcome.status = Status::Expired,
        Decision::Invalid(reason) => outcome.reason = reason,
        Decision::Unreadable => outcome.reason = EngineReason::Unreadable as u16,
    }
    if outcome.status != Status::Duplicate {
        outcome.first_status = outcome.status;
    }
    outcome.encode(out);
    match response.filter(|_| checked) {
        None => out.push(0),
        Some(DuplicateResponse { first: FirstResponse::Inline { bytes, length }, .. }) => {
            remember(key, &bytes[..length.into()], out);
        }
        Some(DuplicateResponse { first: FirstResponse::InStream { check, .. }, .. }) => {
            remember(key, &check.to_le_bytes(), out);
        }
    }
    (outcome.status, response)
}

/// How a transaction ends that is not evaluated. The outcome of a duplicate's head has the first summary itself, so the
/// digest covers it.
pub(super) fn settle_transaction(
    (slot, index, head): (Slot, u32, &Event<'_>),
    (why, count, failed): (Unrun, u16, Option<u16>),
    members: &[Step],
    Books { rules, keys, .. }: &mut Books<'_>,
) -> Ending {
    let (status, reason) = match why {
        Unrun::Fault(_) => (Status::Fault, 0),
        Unrun::Duplicate(_) => (Status::Duplicate, 0),
        Unrun::Conflict => (Status::Conflict, 0),
        Unrun::Full => (Status::Full, 0),
        Unrun::Expired => (Status::Expired, 0),
        Unrun::Invalid(reason) => (Status::Invalid, reason),
    };
    let summary = Summary { count, failed, check: 0 };
    let mut ending = Ending {
        key: head.key(),
        status,
        first_status: status,
        reason,
        summary,
        index,
        original: (slot, index),
        origin: Origin::HERE,
    };
    match why {
        Unrun::Fault(seen) => {
            let mut outcomes: Vec<u8> = Vec::new();
            (0..count)
                .zip(members)
                .for_each(|(member, step)| ending.of_member(member, step.domain).encode(&mut outcomes));
            ending.summary.check = FirstResponse::check_of(&outcomes);
            keys.decide(seen, Status::Fault, 0, &ending.summary.encode(), true);
        }
        Unrun::Duplicate(seen) => {
            let (first, origin) = keys.first(seen, rules.shard, head.deadline());
            ending.origin = origin;
            (ending.first_status, ending.reason, ending.original) =
                (first.status, first.reason, (first.slot, first.index));
            if let FirstResponse::Inline { bytes, length } = first.response
                && let Some(kept) = Summary::parse(&bytes[..length.into()])
            {
                // Readers find the members by the count, whatever has become of the entry.
                ending.summary = Summary { count, ..kept };
                ending.summary.check ^= u64::from(kept.count ^ count);
            }
        }
        _ => {}
    }
    ending
}

/// Appends what a key remembers, in the form of one changed entity.
fn remember(key: EventKey, response: &[u8], out: &mut Vec<u8>) {
    out.push(1);
    out.extend_from_slice(&ENGINE.0.to_le_bytes());
    out.extend_from_slice(&key.0.to_le_bytes());
    out.extend_from_slice(&[1, response.len() as u8]);
    out.extend_from_slice(response);
}
