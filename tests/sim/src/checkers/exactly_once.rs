//! W1: a submission (a key with its deadline) is evaluated at most once, ever, crashes included; nothing is in the log
//! that was not submitted, nor more often than it was.

use std::collections::{BTreeMap, HashMap, HashSet};

use assize_wire::failed::Order;
use assize_wire::outcome::{Outcome, Status};
use assize_wire::source::SweepNote;
use assize_wire::stripe::Stripe;
use assize_wire::submitters::{self, Submitter};
use assize_wire::{Position, ShardId, Slot};

use super::hold;
use crate::bank::Op;
use crate::calls::is_of_payouts;
use crate::left::LoggedSlot;
use crate::model::{Ended, Model};
use crate::modules::model::is_leaders_own;
use crate::recorder::Stored;

#[derive(Default)]
pub(super) struct ExactlyOnce {
    /// How often who submitted which event (S6), less how often the log has it.
    submitted: HashMap<(Submitter, Vec<u8>), u64>,
    /// Key and deadline of every event in the log.
    submissions: BTreeMap<Position, (u128, u64)>,
    /// Where a submission was evaluated, by what the model, the outcome stream and clients were told.
    evaluated: HashMap<(u128, u64), Position>,
    /// Positions that somebody was given as the place of his own event.
    given: HashSet<Position>,
}

impl ExactlyOnce {
    pub(super) fn submitted(&mut self, by: Submitter, event: &[u8]) {
        *self.submitted.entry((by, event.to_vec())).or_default() += 1;
    }

    pub(super) fn slot(&mut self, slot: &LoggedSlot, model: &Model) {
        for (shard, bytes) in &slot.stripes {
            let number = slot.ordered.manifest.slot;
            let stripe = Stripe::parse(bytes).unwrap();
            for (index, (event, by)) in stripe.events().zip(submitters::each(stripe.submitters)).enumerate() {
                let event = event.unwrap();
                let position = Position { slot: number, shard: *shard, index: index as u32 };
                let left = self.submitted.get_mut(&(by, event.bytes().to_vec())).filter(|left| **left > 0);
                // `timers.rs` bounds these.
                let is_timer: bool =
                    by.is_nobody() && matches!(Op::decode(event.payload()), Some(Op::Mature { .. }));
                let is_hook_or_cause = (is_of_payouts(event.domain()) || Order::of(&event).is_some())
                    && model.agreed.routing.is_timer_key(event.key());
                hold!(
                    "exactly once",
                    left.is_some()
                        || is_timer
                        || by.is_nobody() && (is_leaders_own(&event) || is_hook_or_cause),
                    "more often in the log than submitted: {position:?}"
                );
                left.into_iter().for_each(|left| *left -= 1);
                // A source's number counts once, whoever sent it. Opening has none, and may be repeated.
                // A member of a transaction counts with its head.
                let key = if event.number().is_some() { event.key().0 >> 64 << 64 } else { event.key().0 };
                // A sweep's event that has failed leaves its number to the next try (A21).
                let is_free =
                    SweepNote::of(&event).is_some() && model.ended[&position].status != Status::Applied;
                if event.number() != Some(0) && (key, event.deadline().0) != (0, 0) && !is_free {
                    self.submissions.insert(position, (key, event.deadline().0));
                }
                self.evaluate(position, model.ended[&position].status);
            }
        }
    }

    pub(super) fn stored(&mut self, stored: &Stored) {
        let Stored { slot, shard, .. } = *stored;
        let mut rest: &[u8] = &stored.outcomes;
        while !rest.is_empty() {
            let (outcome, after) = Outcome::parse(rest).expect("stored outcomes are outcomes");
            self.evaluate(position_of(slot, shard, &outcome), outcome.status);
            rest = after;
        }
    }

    pub(super) fn answered(&mut self, found: &Ended) {
        if found.status != Status::Duplicate {
            let position = found.position;
            let first = self.given.insert(position);
            hold!("exactly once", first, "two submissions of key {:x} were told {found:?}", found.key);
            self.evaluate(position, found.status);
        }
    }

    fn evaluate(&mut self, position: Position, status: Status) {
        let Some(submission) = self.submissions.get(&position) else { return };
        if status.is_recorded() {
            let first = *self.evaluated.entry(*submission).or_insert(position);
            let (key, deadline) = submission;
            hold!(
                "exactly once",
                first == position,
                "W1: key {key:x} with deadline {deadline} is evaluated at {first:?} and at {position:?}"
            );
        }
    }
}

fn position_of(slot: Slot, shard: ShardId, outcome: &Outcome<'_>) -> Position {
    Position { slot, shard, index: outcome.index }
}
