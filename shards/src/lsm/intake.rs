//! A whole checkpoint that is larger than the budget: from a peer, a restore, or a start with more memory. The start
//! takes up what fits. The running shard reads the rest and spills it, and meanwhile runs and tells nothing.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use assize_wire::checkpoint::SavedEntity;
use assize_wire::version::ENGINE;

use super::Store;
use crate::Name;
use crate::lsm::disk::{Damage, Place, Ticket};
use crate::lsm::runs::{Row, Total};

/// What is left of it.
#[derive(Debug)]
pub(crate) struct Intake {
    pub(crate) unread: VecDeque<Place>,
    pub(crate) reading: VecDeque<(Place, Ticket)>,
    /// What its head says, and what has come so far.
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
        let Some((place, ticket)) = intake.reading.front().copied() else {
            if intake.found != intake.expected {
                self.disk.damage.get_or_insert(Damage::Sum);
                return false;
            }
            self.intake = None;
            // The next start is not to do all this again.
            self.entities.cache.counts.claimed_loads += u64::from(self.budget.grain.checkpoint_entities);
            return true;
        };
        let payload: Option<Vec<u8>> = self.entities.takes_more().then(|| self.disk.take(ticket)).flatten();
        let Some(payload) = payload else { return false };
        let mut rest: &[u8] = &payload;
        while !rest.is_empty() {
            let fits =
                |saved: &SavedEntity<'_>| saved.domain != ENGINE && saved.state.len() <= self.state_bytes_max;
            let parsed = SavedEntity::parse(rest).ok().filter(|(saved, ..)| fits(saved));
            let Some((_, own, after)) = parsed
                .filter(|(saved, ..)| self.entities.restore(&Name::new(saved.domain, saved.id), saved.state))
            else {
                self.disk.damage.get_or_insert(Damage::Disk(place));
                return false;
            };
            intake.found.add(Row(own));
            rest = after;
        }
        intake.reading.pop_front();
        true
    }
}

const READ_AHEAD: usize = 8;
