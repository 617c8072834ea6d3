//! Outcomes that events get without running. An undo evaluates old events on other states, and what was rejected must
//! stay rejected there (Y21). No running replica has any.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_domain::ENGINE_REASONS;
use assize_domain::reach::Rejected;
use assize_wire::EventKey;
use assize_wire::outcome::{Outcome, Status};

use super::piece::{PieceAt, write_unchanged};
use super::stripe::Task;

/// Those of one slot. None of them changes an entity, except by its note.
#[derive(Clone, Debug, Default)]
pub struct Dictated {
    /// By the key that the outcome has, and the event's index in its stripe.
    outcomes: BTreeMap<(EventKey, u32), DictatedOutcome>,
}

#[derive(Clone, Debug)]
struct DictatedOutcome {
    status: Status,
    reason: u16,
    response: Vec<u8>,
}

impl Dictated {
    /// The event with this outcome's key and index gets its status, reason and response.
    pub fn add(&mut self, outcome: &Outcome<'_>) {
        let dictated = DictatedOutcome {
            status: outcome.status,
            reason: outcome.reason,
            response: outcome.response.to_vec(),
        };
        self.outcomes.insert((outcome.key, outcome.index), dictated);
    }

    pub(super) fn has(&self, task: Task<'_>) -> bool {
        self.outcomes.contains_key(&(task.key, task.index))
    }

    /// The dictated outcome of an event, if it is one that may have had a note (A16).
    #[inline]
    pub(super) fn rejection_with_response(&self, task: Task<'_>) -> Option<Rejected<'_>> {
        let DictatedOutcome { status, reason, response } = self.outcomes.get(&(task.key, task.index))?;
        let has_note = *status == Status::Rejected && *reason < ENGINE_REASONS && !response.is_empty();
        has_note.then_some(Rejected { reason: *reason, response })
    }

    /// Appends the piece of an event, if its outcome is dictated.
    #[inline(always)]
    pub(super) fn write_piece(&self, task: Task<'_>, out: &mut Vec<u8>) -> Option<PieceAt> {
        if self.outcomes.is_empty() {
            return None;
        }
        self.write_in_place_of(task.outcome(Status::Applied, 0, &[]), out)
    }

    #[cold]
    fn write_in_place_of(&self, outcome: Outcome<'_>, out: &mut Vec<u8>) -> Option<PieceAt> {
        let DictatedOutcome { status, reason, ref response } =
            *self.outcomes.get(&(outcome.key, outcome.index))?;
        Some(write_unchanged(&Outcome { status, first_status: status, reason, response, ..outcome }, out))
    }
}
