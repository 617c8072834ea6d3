//! A start loads the entities that have changed last (G31). A replay would otherwise fetch them one by one, and a held
//! turn waits for each.

use alloc::vec::Vec;

use super::disk::Place;
use super::memtable::Entities;
use super::runs::Amount;

/// Fills the cache from the newest runs. It stops at what cannot be read: whoever needs that row finds the damage, and
/// has it repaired.
pub(super) fn warm_up(entities: &mut Entities, mut read_all: impl FnMut(&[Place]) -> Option<Vec<Vec<u8>>>) {
    let newest = entities.runs.now().newest_within(limit(entities));
    for hashes in newest.wide_ranges() {
        let mut range = newest.read(hashes);
        let (numbers, places): (Vec<usize>, Vec<Place>) = core::iter::from_fn(|| range.poll_wanted()).unzip();
        let Some(all_blocks) = read_all(&places) else { return };
        if numbers.into_iter().zip(all_blocks).any(|(number, blocks)| range.fill(number, blocks).is_err()) {
            return;
        }
        range.rows().into_iter().for_each(|(_, row)| entities.install_early(row));
    }
}

/// The runs have changed. Notes which rows a start would leave on the disk.
pub(super) fn note_unwarmed(entities: &mut Entities) {
    entities.cache.unwarmed_through = entities.runs.now().newest_batch_beyond(limit(entities));
}

fn limit(entities: &Entities) -> Amount {
    Amount { rows: entities.room_for_warming(), bytes: WARMED_BYTES_MAX }
}

/// A start reads so much and loads it in three or four seconds.
const WARMED_BYTES_MAX: u64 = 768 << 20;
