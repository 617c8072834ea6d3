//! [`Meter`]: what one run has spent of its limits (A5, A14).
//!
//! From version 9 of the engine on, no page of an index counts, so the shape of a tree decides nothing. An index counts
//! one step for each entry that the rules read, add or remove. That bounds its pages, too.

use assize_wire::large::LARGE_PIECE_BYTES_MAX;
use assize_wire::limits::padded;
use assize_wire::outcome::OUTCOME_HEADER_BYTES;

use super::excess::{Excess, Limit};
use super::{CHANGE_BYTES, CHANGES_MAX, Scope, USES_MAX};

#[derive(Default)]
pub(super) struct Meter {
    /// Pages count as entities do. Slots of version 8 replay so.
    pub(super) counts_pages: bool,
    steps: usize,
    uses: usize,
    touched_bytes: usize,
    /// The limit that has ended the run. The rules then see every entity as absent.
    pub(super) excess: Option<Excess>,
    /// The changes so far, without pages.
    pub(super) changed: Changed,
}

/// Some changes, each with [`CHANGE_BYTES`] beside its state.
#[derive(Clone, Copy, Default)]
pub(super) struct Changed {
    pub(super) count: usize,
    pub(super) bytes: usize,
}

impl Changed {
    pub(super) fn add(&mut self, state_bytes: usize) {
        self.count += 1;
        self.bytes += CHANGE_BYTES + state_bytes;
    }

    pub(super) fn subtract(&mut self, state_bytes: usize) {
        self.count -= 1;
        self.bytes -= CHANGE_BYTES + state_bytes;
    }
}

impl Meter {
    pub(super) fn new(counts_pages: bool) -> Meter {
        Meter { counts_pages, ..Meter::default() }
    }

    pub(super) fn counts(&self, is_page: bool) -> bool {
        self.counts_pages || !is_page
    }

    /// Panics behind the last step, which ends even a loop that ignores what it gets.
    #[inline]
    pub(super) fn step(&mut self) {
        self.steps += 1;
        if self.steps > STEPS_MAX || self.touched_bytes > TOUCHED_BYTES_MAX {
            self.pass_limit();
        }
    }

    #[cold]
    fn pass_limit(&mut self) {
        self.check(Limit::Steps, STEPS_MAX, self.steps);
        self.check(Limit::TouchedBytes, TOUCHED_BYTES_MAX, self.touched_bytes);
        assert!(self.steps <= STEPS_MAX, "an event without end");
    }

    /// The run uses an entity for the first time.
    #[inline]
    pub(super) fn use_another(&mut self) {
        self.uses += 1;
        self.check(Limit::Uses, USES_MAX, self.uses);
    }

    #[inline]
    pub(super) fn touch(&mut self, state_bytes: usize) {
        self.touched_bytes += state_bytes;
    }

    #[inline]
    fn check(&mut self, limit: Limit, allowed: usize, needed: usize) {
        if needed > allowed && self.excess.is_none() {
            self.excess = Excess::over(limit, allowed, needed);
        }
    }

    /// Whether the run may still use and change so many entities, whose states have so many bytes together.
    pub(super) fn fits(
        &self,
        entities: usize,
        state_bytes: usize,
        scope: Scope,
        response_bytes: usize,
    ) -> bool {
        let may_use = self.excess.is_none()
            && self.uses + entities <= USES_MAX
            && self.steps + entities * STEPS_FOR_AN_ENTITY <= STEPS_MAX
            && self.touched_bytes + state_bytes * STEPS_FOR_AN_ENTITY <= TOUCHED_BYTES_MAX;
        let changed = Changed {
            count: self.changed.count + entities,
            bytes: self.changed.bytes + entities * CHANGE_BYTES + state_bytes,
        };
        may_use
            && (scope.is_query || judge(changed, scope, piece_room(response_bytes) - FOLD_BYTES).is_none())
    }

    /// The limit that the changes of a finished run pass, if any.
    pub(super) fn judge(&self, pages: Changed, scope: Scope, response_bytes: usize) -> Option<Excess> {
        let room = piece_room(response_bytes);
        if self.counts_pages {
            let all = Excess::over(Limit::Changes, CHANGES_MAX, self.changed.count + pages.count);
            return all.or(judge(self.changed, scope, room)).or(Excess::over(
                Limit::ChangedBytes,
                room,
                self.changed.bytes + pages.bytes,
            ));
        }
        judge(self.changed, scope, room - if pages.count > 0 { FOLD_BYTES } else { 0 })
    }

    /// Whether the piece of the run has no room for these pages, so that their digest stands for them.
    pub(super) fn must_fold(&self, pages: Changed, response_bytes: usize) -> bool {
        self.changed.count + pages.count > CHANGES_MAX
            || self.changed.bytes + pages.bytes > piece_room(response_bytes)
    }
}

fn judge(changed: Changed, scope: Scope, piece_room: usize) -> Option<Excess> {
    let count = Excess::over(Limit::Changes, CHANGES_MAX, changed.count);
    count.or(Excess::over(Limit::ChangedBytes, scope.changed_bytes.min(piece_room), changed.bytes))
}

/// The bytes that a piece has for changes, beside its outcome and their number. Only a query has a larger response.
fn piece_room(response_bytes: usize) -> usize {
    LARGE_PIECE_BYTES_MAX.saturating_sub(OUTCOME_HEADER_BYTES + padded(response_bytes) + 1).max(FOLD_BYTES)
}

/// Far more than an event within the other limits needs.
const STEPS_MAX: usize = 1 << 16;
const TOUCHED_BYTES_MAX: usize = 16 << 20;

/// What [`Meter::fits`] keeps back: an update takes four steps, and two more for each index that it changes.
const STEPS_FOR_AN_ENTITY: usize = 64;

/// The digest of pages takes the place of one change without a state. No page takes less, so all that fitted with its
/// pages fits with their digest.
const FOLD_BYTES: usize = CHANGE_BYTES;
