//! Compaction: neighbouring runs merge (G15), so that a load asks few filters and the log's beginning comes free.

use alloc::sync::Arc;
use core::ops::Range;

use assize_wire::canary::{self, Canary};

use super::range::{Snapshot, Total, Walk};
use super::run::Run;
use super::writer::{Finishing, Writer};
use crate::lsm::disk::{Damage, Disk};

/// A merge under way.
#[derive(Debug)]
pub(super) struct Merge {
    pub(super) inputs: Snapshot,
    pub(super) writer: Writer,
    walk: Walk,
    /// No older run may have a row that a tombstone hides.
    has_oldest: bool,
    /// Of a full merge: what its checkpoint says, and what it has found so far (G18).
    totals: Option<[Total; 2]>,
    /// Rows that it is to read for those that have come meanwhile.
    pub(super) owed: i64,
}

impl Merge {
    pub(super) fn new(inputs: Snapshot, writer: Writer, has_oldest: bool, expected: Option<Total>) -> Merge {
        let totals = expected.map(|expected| [expected, Total::default()]);
        Merge { inputs, writer, walk: Walk::new(), has_oldest, totals, owed: 0 }
    }

    pub(super) fn is_full(&self) -> bool {
        self.totals.is_some()
    }

    pub(super) fn reads(&self, run: &Run) -> bool {
        self.inputs.runs.iter().any(|input| input.id == run.id)
    }

    pub(super) fn step(&mut self, disk: &mut Disk) -> Finishing {
        if self.walk.is_over() {
            if self.totals.is_some_and(|[expected, found]| expected != found) {
                disk.damage.get_or_insert(Damage::Sum);
                return Finishing::Waits;
            }
            return self.writer.finish(disk);
        }
        let range = self.writer.has_room(disk).then(|| self.walk.poll(&self.inputs, disk));
        let Some(range) = range.flatten() else { return Finishing::Waits };
        let drops: bool = self.has_oldest || canary::armed(Canary::TombstoneDropped);
        let rows = range.rows();
        self.owed = (self.owed - rows.len() as i64).max(0);
        for (hash, row) in rows.into_iter().filter(|(_, row)| !drops || row.state().is_present()) {
            self.totals.iter_mut().for_each(|[_, found]| found.add(row));
            self.writer.push(hash, row, disk);
        }
        Finishing::Moved
    }

    pub(super) fn give_up(&self, disk: &mut Disk) {
        self.walk.give_up(disk);
        self.writer.give_up(disk);
    }
}

/// Which `fan_in` neighbours are to merge: the smallest of like size. Where runs pile up, any smallest.
pub(super) fn choose(
    runs: &[Arc<Run>],
    fan_in: usize,
    is_free: impl Fn(&Run) -> bool,
) -> Option<Range<usize>> {
    let pile_up: bool = runs.iter().filter(|run| is_free(run)).count() >= 3 * fan_in;
    let windows =
        runs.windows(fan_in).enumerate().filter(|(_, window)| window.iter().all(|run| is_free(run)));
    let sized = windows.filter_map(|(at, window)| {
        let rows = window.iter().map(|run| run.shape.rows);
        let (all, most) = (rows.clone().sum::<u64>(), rows.max()?);
        // No run is more than thrice the average, and none is nearly all.
        (pile_up || most * fan_in as u64 <= 3 * all && 4 * most <= 3 * all).then_some((all, at))
    });
    sized.min().map(|(_, at)| at..at + fan_in)
}
