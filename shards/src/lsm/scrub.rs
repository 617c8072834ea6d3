//! The scrubber of memory (G19): what only stands for something on the disk is in no digest, so it has checks of its
//! own.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::Store;
use crate::Name;
use crate::limits::CHECKPOINT_STEP_ENTITIES;
use crate::lsm::disk::{Damage, Place};
use crate::lsm::runs::{Row, Total};

/// Where a pass stands. What has moved meanwhile is met by the next one.
#[derive(Clone, Copy, Debug)]
pub(super) enum Cursor {
    Record(u32),
    /// A piece of a run's summary.
    Summary(usize, usize),
    /// A section of the filter of history.
    Section(usize),
    /// A piece of the tables of cold keys.
    Table(usize),
}

impl Default for Cursor {
    fn default() -> Cursor {
        Cursor::Record(0)
    }
}

impl Store {
    /// Compares the rows of a shard that was just restored with its checkpoint's sum (G18). `read` gives blocks.
    ///
    /// # Errors
    /// [`Damage`]
    pub fn audit(&self, read: impl FnMut(Place) -> Option<Vec<u8>>) -> Result<(), Damage> {
        let Some(runs) = &self.listed else { return Ok(()) };
        let mut found = Total::default();
        runs.read_all(read, |entities| found.add_all(Row::all_in(entities)))?;
        (found == Total { count: self.entities.present(), sum: self.entities.sum_of_unchanged() })
            .then_some(())
            .ok_or(Damage::Sum)
    }

    /// Panics unless the rows and the records together come to the cache's sum and count (G12, G17). It reads all runs,
    /// so it is for tests. It judges nothing where `read` fails or a record is damaged: other checks name that.
    pub fn check_rows(&self, read: impl FnMut(Place) -> Option<Vec<u8>>) {
        let (entities, mut found) = (&self.entities, Total::default());
        let is_cold = |row: &Row<'_>| entities.find(&row.name()).is_none_or(|at| entities.is_loading(at));
        let runs = entities.runs.now();
        let mut unwritten: BTreeMap<Name, Row<'_>> = entities
            .runs
            .history
            .unwritten_rows(0..=u64::MAX, runs.order)
            .map(|row| (row.name(), row))
            .collect();
        let read = runs.read_rows(read, |row| {
            unwritten.remove(&row.name());
            if row.state().is_present() && is_cold(&row) {
                found.add(row);
            }
        });
        found.add_all(unwritten.into_values().filter(is_cold));
        if read.is_err()
            || entities.cache.damage.is_some()
            || !entities.iter().all(|at| entities.is_intact(at))
        {
            return;
        }
        found.count += entities.iter().filter(|at| entities.state(*at).is_some()).count() as u64;
        found.sum.join(entities.sum_of_records(entities.iter().filter(|at| !entities.is_changed(*at))));
        assert_eq!(
            found,
            Total { count: entities.present(), sum: entities.sum_of_unchanged() },
            "rows and records (G17)"
        );
    }

    /// One step of a pass over clean records, summaries and tables. False when the pass is over.
    pub(crate) fn scrub(&mut self, is_table_intact: impl Fn(usize) -> Option<bool>) -> bool {
        let runs = &self.entities.runs;
        let (is_intact, next): (bool, Option<Cursor>) = match self.scrub {
            Cursor::Record(from) if self.entities.cache.is_on && from < self.entities.fresh_records() => {
                let to: u32 = self.entities.fresh_records().min(from + 4 * CHECKPOINT_STEP_ENTITIES);
                (from..to).for_each(|at| _ = self.entities.verify(at));
                (true, Some(Cursor::Record(to)))
            }
            Cursor::Record(_) => (true, Some(Cursor::Summary(0, 0))),
            Cursor::Summary(at, piece) => match runs.all().get(at) {
                Some(run) if piece < run.pieces() => {
                    (run.is_intact(piece), Some(Cursor::Summary(at, piece + 1)))
                }
                Some(_) => (true, Some(Cursor::Summary(at + 1, 0))),
                None => (true, Some(Cursor::Section(0))),
            },
            Cursor::Section(section) => match runs.history.is_section_intact(section, runs.now()) {
                Some(is_intact) => (is_intact, Some(Cursor::Section(section + 1))),
                None => (true, Some(Cursor::Table(0))),
            },
            Cursor::Table(piece) => is_table_intact(piece)
                .map_or((true, None), |is_intact| (is_intact, Some(Cursor::Table(piece + 1)))),
        };
        if !is_intact {
            self.disk.damage.get_or_insert(Damage::Summary);
        }
        self.scrub = next.unwrap_or_default();
        next.is_some()
    }
}
