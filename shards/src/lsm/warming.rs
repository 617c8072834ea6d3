//! A start loads the entities that have changed last (G31). A replay would otherwise fetch them one by one, and a held
//! turn waits for each.

use alloc::vec::Vec;

use super::disk::Place;
use super::memtable::Entities;
use super::runs::Amount;

/// Fills the cache from the newest runs. It stops at what cannot be read: whoever needs that row finds the damage, and
/// has it repaired.
pub(super) fn warm_up(entities: &mut Entities, read: impl FnMut(Place) -> Option<Vec<u8>>) {
    let newest = entities.runs.now().newest_within(limit(entities));
    _ = newest.read_rows(read, |row| entities.install_early(row));
}

/// Whether that would load all entities but those of history.
pub(super) fn would_warm_all(entities: &Entities) -> bool {
    entities.runs.now().are_changes_within(limit(entities))
}

fn limit(entities: &Entities) -> Amount {
    Amount { rows: entities.room_for_warming(), bytes: WARMED_BYTES_MAX }
}

/// A start reads so much and loads it in three or four seconds.
const WARMED_BYTES_MAX: u64 = 768 << 20;
