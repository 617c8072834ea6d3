//! A whole checkpoint that is larger than the budget: from a peer, a restore, or a start with more memory. The start
//! takes up what fits. The running shard reads the rest and spills it, and meanwhile runs and tells nothing. Rows that
//! come in order go past the cache (G40).

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::Store;
use crate::lsm::disk::{Damage, Place, Ticket};
use crate::lsm::runs::{Hashed, Total, hashed_rows};

/// What is left of it.
#[derive(Debug)]
pub(crate) struct Intake {
    pub(crate) unread: VecDeque<Place>,
    /// The start has taken up so many bytes of the first of those records.
    pub(crate) taken_bytes: usize,
    pub(crate) reading: VecDeque<(Place, Ticket)>,
    /// What its head says, and what has come into the cache so far.
    pub(crate) expected: Total,
    pub(crate) found: Total,
}

impl Store {
    /// Takes in the next record. True if it did.
    pub(crate) fn take_in(&mut self) -> bool {
        let Some(intake) = &mut self.intake else { return false };
        while intake.reading.len() < READ_AHEAD
            && let Some(place) = intake.unread.pop_front()
        {
            intake.reading.push_back((place, self.disk.read(place, true)));
        }
        let mut found: Total = intake.found;
        found.join(self.entities.runs.ordered.taken);
        let Some((place, ticket)) = intake.reading.front().copied() else {
            if found != intake.expected {
                self.disk.damage.get_or_insert(Damage::Sum);
                return false;
            }
            if !self.entities.runs.ordered.end() {
                return false;
            }
            self.intake = None;
            // The next start is not to do all this again.
            self.entities.cache.counts.claimed_loads += u64::from(self.budget.grain.checkpoint_entities);
            return true;
        };
        let has_room: bool =
            self.entities.takes_more() && self.entities.runs.ordered.has_room(&mut self.disk);
        let Some(payload) = has_room.then(|| self.disk.take(ticket)).flatten() else { return false };
        let taken_bytes: usize = core::mem::take(&mut intake.taken_bytes);
        let left: u64 = intake.expected.count.saturating_sub(found.count);
        let Some(total) = payload.get(taken_bytes..).and_then(|rest| self.take_rows(rest, left)) else {
            self.disk.damage.get_or_insert(Damage::Disk(place));
            return false;
        };
        let intake: &mut Intake = self.intake.as_mut().expect("it was there above");
        intake.found.join(total);
        intake.reading.pop_front();
        true
    }

    /// Whether these entities of a checkpoint end with rows that would go past the cache.
    pub(crate) fn ends_in_order(&self, payload: &[u8]) -> bool {
        self.rows_in(payload).is_some_and(|rows| self.entities.runs.ordered.rising_end(&rows).is_some())
    }

    /// Returns the total of those that go into the cache, or none if they are not sound. With these entities, so many
    /// are `left` of the checkpoint.
    pub(super) fn take_rows(&mut self, payload: &[u8], left: u64) -> Option<Total> {
        let rows: Vec<Hashed<'_>> = self.rows_in(payload)?;
        let mut total = Total::default();
        let runs = &mut self.entities.runs;
        for (_, row) in runs.ordered.take(&rows, left, &mut runs.new, &mut self.disk) {
            self.entities.restore(&row.name(), row.state().get()?).then_some(())?;
            total.add(*row);
        }
        Some(total)
    }

    /// None if any is no entity that this shard can hold.
    fn rows_in<'a>(&self, payload: &'a [u8]) -> Option<Vec<Hashed<'a>>> {
        hashed_rows(payload, self.entities.runs.now().order, self.state_bytes_max)
    }
}

const READ_AHEAD: usize = 8;
