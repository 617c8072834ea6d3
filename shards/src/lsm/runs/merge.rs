//! One merge: it walks over its inputs range by range, and writes the newest row of each entity (G15).

use super::range::{Snapshot, Total};
use super::reading::Walk;
use super::writer::{Finishing, Writer};
use crate::Name;
use crate::lsm::disk::{Damage, Disk};

/// A merge under way.
#[derive(Debug)]
pub(super) struct Merge {
    pub(super) inputs: Snapshot,
    pub(super) writer: Writer,
    walk: Walk,
    /// Only a full merge has this: what its checkpoint says (G18).
    expected: Option<Total>,
    /// What a full merge has written so far.
    found: Total,
    /// Rows that it is to read for those that have come meanwhile.
    pub(super) owed: u64,
}

impl Merge {
    pub(super) fn new(inputs: Snapshot, writer: Writer, expected: Option<Total>) -> Merge {
        assert!(!inputs.runs.is_empty(), "G15: run {} merges nothing", writer.run.id);
        let mixes_kinds = !inputs.of_history().is_empty() && !inputs.of_changes().is_empty();
        assert!(expected.is_some() || !mixes_kinds, "G27: only a full merge folds history into changes");
        Merge { inputs, writer, walk: Walk::new(), expected, found: Total::default(), owed: 0 }
    }

    pub(super) fn is_full(&self) -> bool {
        self.expected.is_some()
    }

    /// `has_older_row` says whether history, or a run below its inputs, may have a row of an entity with this name and
    /// hash. Only then its tombstone stays. A full merge reads all of those itself.
    pub(super) fn step(&mut self, has_older_row: impl Fn(&Name, u64) -> bool, disk: &mut Disk) -> Finishing {
        if self.walk.is_over() {
            if self.expected.is_some_and(|expected| expected != self.found) {
                disk.damage.get_or_insert(Damage::Sum);
                return Finishing::Waits;
            }
            return self.writer.finish(disk);
        }
        let range = self.writer.has_room(disk).then(|| self.walk.poll(&self.inputs, disk));
        let Some(range) = range.flatten() else { return Finishing::Waits };
        let mut rows = range.rows();
        self.owed = self.owed.saturating_sub(rows.len() as u64);
        let is_full = self.is_full();
        rows.retain(|(hash, row)| row.state().is_present() || !is_full && has_older_row(&row.name(), *hash));
        if is_full {
            self.found.add_all(rows.iter().map(|(_, row)| *row));
        }
        rows.into_iter().for_each(|(hash, row)| self.writer.push(hash, row, disk));
        Finishing::Moved
    }

    pub(super) fn give_up(&self, disk: &mut Disk) {
        self.walk.give_up(disk);
        self.writer.give_up(disk);
    }
}
