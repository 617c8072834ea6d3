//! One run of an event, from its rules to its outcome. The engine and the kit both evaluate through this (A3, A5, A16).

use core::cell::RefCell;

use assize_wire::EngineVersion;
use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::ListDigest;
use assize_wire::outcome::Status;

use super::excess::Excess;
use super::rows::Rows;
use super::{Call, Change, ReachReason, Rejected, Transition, View};
use crate::{ENGINE_REASONS, EngineReason, EntityId, Verdict};

/// Its memory serves one run after the other.
#[derive(Default)]
pub struct Draft {
    rows: RefCell<Rows>,
    /// The piece of the last run has no room for its pages.
    folds_pages: bool,
}

/// A status and a reason.
pub type Ended = (Status, u16);

impl Draft {
    /// Runs an event, and then its note if the rules have rejected it with a response. `guard` calls its argument, and
    /// says whether that came back. `None` if the run has missed a state: then nothing of it counts, not even a panic.
    pub fn run(&mut self, call: &Call<'_>, mut guard: impl FnMut(&mut dyn FnMut()) -> bool) -> Option<Ended> {
        self.rows.get_mut().begin(call);
        let view = View { rows: &self.rows, call };
        let mut verdict = Verdict::Rejected(0);
        let completed = guard(&mut || verdict = call.reach.evaluate(&call.event, call.now, view));
        let (status, reason) = self.end(call, completed.then_some(verdict))?;
        let rows = self.rows.get_mut();
        if status != Status::Rejected
            || reason >= ENGINE_REASONS
            || rows.response.is_empty()
            || rows.scope.is_query
        {
            return Some((status, reason));
        }
        self.take_note(call, reason, guard)
    }

    /// Runs only the note of an event that was rejected so. The outcome stands, also if the note cannot be kept (Y21).
    pub fn run_note(
        &mut self,
        call: &Call<'_>,
        rejected: Rejected<'_>,
        guard: impl FnMut(&mut dyn FnMut()) -> bool,
    ) -> Option<Ended> {
        self.rows.get_mut().begin(call);
        self.rows.get_mut().response.extend_from_slice(rejected.response);
        self.take_note(call, rejected.reason, guard)?;
        let response = &mut self.rows.get_mut().response;
        response.clear();
        response.extend_from_slice(rejected.response);
        Some((Status::Rejected, rejected.reason))
    }

    /// The note has limits of its own, and sees the states from before the event's transaction.
    fn take_note(
        &mut self,
        call: &Call<'_>,
        reason: u16,
        mut guard: impl FnMut(&mut dyn FnMut()) -> bool,
    ) -> Option<Ended> {
        let response = core::mem::take(&mut self.rows.get_mut().response);
        self.rows.get_mut().begin_note();
        let view = View { rows: &self.rows, call };
        let rejected = Rejected { reason, response: &response };
        let mut is_kept = false;
        let completed = guard(&mut || is_kept = call.reach.note(&call.event, call.now, rejected, view));
        self.rows.get_mut().response = response;
        let verdict = if is_kept { Verdict::Applied } else { Verdict::Rejected(reason) };
        let ended = self.end(call, completed.then_some(verdict))?;
        if ended.0 != Status::Applied {
            return Some(ended);
        }
        if call.engine < EngineVersion::V9 && self.rows.get_mut().changes().next().is_some() {
            return Some(self.refuse(ReachReason::NoteNeedsUpgrade.number()));
        }
        Some((Status::Rejected, reason))
    }

    /// How a run ends whose logic has said this, or has panicked. Only the changes of an applied one stay.
    fn end(&mut self, call: &Call<'_>, verdict: Option<Verdict>) -> Option<Ended> {
        self.folds_pages = false;
        let rows = self.rows.get_mut();
        rows.misses += u32::from(!call.source.confirm_absent());
        if rows.misses > 0 && !canary::armed(Canary::MissLooksAbsent) {
            return None;
        }
        if let Some(excess) = rows.meter.excess {
            return Some(self.refuse_excess(excess, call));
        }
        Some(match verdict {
            Some(Verdict::Applied) => self.judge(call),
            Some(Verdict::Rejected(reason @ 1..ENGINE_REASONS)) => {
                rows.drop_changes();
                (Status::Rejected, reason)
            }
            _ => {
                rows.drop_changes();
                rows.response.clear();
                (Status::Fault, 0)
            }
        })
    }

    /// How an event ends that its logic has applied.
    fn judge(&mut self, call: &Call<'_>) -> Ended {
        let rows = self.rows.get_mut();
        if let Some(excess) = rows.meter.judge(rows.scope, rows.response.len()) {
            return self.refuse_excess(excess, call);
        }
        let needs_room = !rows.scope.is_timer || call.engine < EngineVersion::V9;
        if needs_room && rows.lacks_room() {
            return self.refuse(EngineReason::NoRoom.number());
        }
        self.folds_pages = rows.meter.must_fold(rows.response.len());
        (Status::Applied, 0)
    }

    /// The engine rejects the event, whatever its logic has said.
    fn refuse(&mut self, reason: u16) -> Ended {
        self.folds_pages = false;
        let rows = self.rows.get_mut();
        rows.drop_changes();
        rows.response.clear();
        (Status::Rejected, reason)
    }

    fn refuse_excess(&mut self, excess: Excess, call: &Call<'_>) -> Ended {
        let ended = self.refuse(ReachReason::TooMuch.number());
        if call.engine >= EngineVersion::V9 {
            self.rows.get_mut().response.extend_from_slice(&excess.encode());
        }
        ended
    }

    /// The response of the last run, and its changes by their first write.
    pub fn result(&mut self) -> (&[u8], impl Iterator<Item = Change<'_>>) {
        let rows: &Rows = self.rows.get_mut();
        (&rows.response, rows.changes())
    }

    /// The same with the states before those changes.
    pub fn transitions(&mut self) -> (&[u8], impl Iterator<Item = Transition<'_>>) {
        let rows: &Rows = self.rows.get_mut();
        (&rows.response, rows.transitions())
    }

    /// What stands for the changed pages in the last run's piece, if they do not fit it (A14): the first 16 bytes of
    /// the blake3 over each page's id, its length (2 bytes; 0 if it is gone) and its bytes.
    #[inline]
    pub fn pages_digest(&mut self) -> Option<EntityId> {
        if !self.folds_pages {
            return None;
        }
        let mut digest = ListDigest::default();
        for page in self.rows.get_mut().changes().filter(|change| change.is_page) {
            let bytes = page.state.unwrap_or_default();
            digest.add(&page.entity.0.to_le_bytes());
            digest.add(&(bytes.len() as u16).to_le_bytes());
            digest.add(bytes);
        }
        digest.hash().0.first_chunk().map(|first| EntityId(u128::from_le_bytes(*first)))
    }

    /// The entities that the last run has used. One that its note has used, too, comes twice.
    pub fn used(&mut self) -> impl ExactSizeIterator<Item = EntityId> {
        self.rows.get_mut().all().iter().map(|row| row.entity)
    }

    /// Those of them that existed before it, each with its [`Loaded::token`](super::Loaded::token).
    pub fn present(&mut self) -> impl Iterator<Item = (EntityId, u32)> + Clone {
        let rows = self.rows.get_mut().all().iter();
        rows.filter(|row| row.loaded.is_present).map(|row| (row.entity, row.loaded.token))
    }

    /// The tokens of the pages among those.
    pub fn present_pages(&mut self) -> impl Iterator<Item = u32> {
        let rows = self.rows.get_mut().all().iter();
        rows.filter(|row| row.is_page && row.loaded.is_present).map(|row| row.loaded.token)
    }
}
