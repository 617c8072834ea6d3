//! Compaction: neighbouring runs merge (G15), so that a load asks few filters and the log's beginning comes free. Runs
//! of history merge only while they are small, or too many (G27).

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use super::memos::upper_half;
use super::range::{Snapshot, Total};
use super::reading::Walk;
use super::row::Row;
use super::run::Run;
use super::writer::{Finishing, Writer};
use crate::Name;
use crate::grain::Grain;
use crate::lsm::disk::{Damage, Disk};

/// A merge under way.
#[derive(Debug)]
pub(super) struct Merge {
    pub(super) inputs: Snapshot,
    pub(super) writer: Writer,
    walk: Walk,
    /// Of a full merge: what its checkpoint says, and what it has found so far (G18).
    totals: Option<[Total; 2]>,
    /// Rows that it is to read for those that have come meanwhile.
    pub(super) owed: i64,
    /// The upper halves of the hashes whose tombstones it has dropped (G47).
    pub(super) dropped: Vec<u32>,
}

impl Merge {
    pub(super) fn new(inputs: Snapshot, writer: Writer, expected: Option<Total>) -> Merge {
        let totals = expected.map(|expected| [expected, Total::default()]);
        Merge { inputs, writer, walk: Walk::new(), totals, owed: 0, dropped: Vec::new() }
    }

    pub(super) fn is_full(&self) -> bool {
        self.totals.is_some()
    }

    /// Whether a start may leave its run bare (G46).
    pub(super) fn may_be_large(&self, grain: &Grain) -> bool {
        let rows: u64 = self.inputs.runs.iter().map(|run| run.shape.rows).sum();
        self.writer.run.shape.is_tagged() && rows >= grain.large_rows()
    }

    pub(super) fn reads(&self, run: &Run) -> bool {
        self.inputs.runs.iter().any(|input| input.id == run.id)
    }

    /// `has_older_row` says whether history, or a run below its inputs, may have a row of an entity with this name and
    /// hash. Only then its tombstone stays. A full merge reads all of those itself.
    pub(super) fn step(&mut self, has_older_row: impl Fn(&Name, u64) -> bool, disk: &mut Disk) -> Finishing {
        if self.walk.is_over() {
            if self.totals.is_some_and(|[expected, found]| expected != found) {
                disk.damage.get_or_insert(Damage::Sum);
                return Finishing::Waits;
            }
            return self.writer.finish(disk);
        }
        let range = self.writer.has_room(disk).then(|| self.walk.poll(&self.inputs, disk));
        let Some(range) = range.flatten() else { return Finishing::Waits };
        let mut rows = range.rows();
        self.owed = (self.owed - rows.len() as i64).max(0);
        let is_full = self.is_full();
        let goes = |(hash, row): &mut (u64, Row<'_>)| {
            !row.state().is_present() && (is_full || !has_older_row(&row.name(), *hash))
        };
        self.dropped.extend(rows.extract_if(.., goes).map(|(hash, _)| upper_half(hash)));
        if let Some([_, found]) = &mut self.totals {
            found.add_all(rows.iter().map(|(_, row)| *row));
        }
        rows.into_iter().for_each(|(hash, row)| self.writer.push(hash, row, disk));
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

/// Which runs of history are to merge. Their order means nothing, so they need not be neighbours.
pub(super) fn choose_history(
    runs: &[Arc<Run>],
    grain: &Grain,
    is_free: impl Fn(&Run) -> bool,
) -> Option<Vec<Arc<Run>>> {
    let mut free: Vec<Arc<Run>> = runs.iter().filter(|run| is_free(run)).cloned().collect();
    if free.len() < grain.history_runs() {
        free.retain(|run| run.shape.row_bytes < grain.history_bytes / u64::from(grain.fan_in));
    }
    free.sort_by_key(|run| run.shape.rows);
    let chosen = choose(&free, grain.fan_in as usize, |_| true)?;
    Some(free[chosen].to_vec())
}
