//! Compaction: which runs merge, and when. Neighbours of like size merge (G15), so that a load asks few filters. Runs
//! of history merge only while they are small, or too many (G27). All runs merge when the log's beginning is to come
//! free (G16), or a purge asks for it (U14).
//!
//! Invariant: no two merges read one run, and the runs of changes that a merge reads are neighbours.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use assize_wire::canary::{self, Canary};

use super::history::History;
use super::list::RunList;
use super::merge::Merge;
use super::range::{Snapshot, Total};
use super::run::Run;
use super::writer::{Finishing, NewRuns, Writer};
use crate::Name;
use crate::grain::Grain;
use crate::lsm::disk::{BLOCK_BYTES, Disk};

/// The merges of one shard.
#[derive(Debug)]
pub(crate) struct Compaction {
    grain: Grain,
    /// The oldest first.
    merges: Vec<Merge>,
    /// A purge wants a full merge to begin at the next checkpoint.
    pub(crate) is_purge_due: bool,
    /// Merges that have ended.
    pub(crate) ended: u64,
    /// The full ones of them.
    pub(crate) ended_full: u64,
}

impl Compaction {
    pub(super) fn new(grain: Grain) -> Compaction {
        Compaction { grain, merges: Vec::new(), is_purge_due: false, ended: 0, ended_full: 0 }
    }

    pub(crate) fn is_merging(&self) -> bool {
        !self.merges.is_empty()
    }

    pub(crate) fn is_merging_all(&self) -> bool {
        self.merges.iter().any(Merge::is_full)
    }

    /// Whether there are so many runs that slots must wait for its merges (G4).
    pub(super) fn is_behind(&self, now: &Snapshot) -> bool {
        let pile = 6 * self.grain.fan_in as usize;
        self.is_merging()
            && (now.of_changes().len() >= pile || now.history >= self.grain.history_runs() + pile)
    }

    /// Whether the log has so many more bytes than so many `entities` need that all runs are to merge.
    pub(crate) fn wants_full_merge(&self, now: &Snapshot, entities: u64) -> bool {
        let last = now.runs.iter().filter_map(|run| run.records.last()).max();
        let Some((first, last)) = now.first_place().zip(last) else { return false };
        let row_bytes = now.runs.iter().map(|run| run.shape.row_bytes).sum::<u64>() / now.rows().max(1);
        // Where a page takes few rows, the merged run would be as long again, and one full merge would follow another.
        let row_bytes = row_bytes.max(BLOCK_BYTES as u64 / u64::from(self.grain.page_rows));
        let span = last.offset.saturating_sub(first.offset);
        let is_due = span >= self.grain.full_merge_bytes && 2 * span >= 5 * entities * row_bytes;
        is_due && now.runs.len() > 1 && !self.is_merging_all()
    }

    /// Begins a full merge if one is due, in place of all others. The runs come to `total`.
    pub(super) fn plan_full_merge(
        &mut self,
        now: &Snapshot,
        total: Total,
        new: &mut NewRuns,
        disk: &mut Disk,
    ) {
        let is_purged = core::mem::take(&mut self.is_purge_due) && !now.runs.is_empty();
        if is_purged || self.wants_full_merge(now, total.count) {
            self.merges.drain(..).for_each(|merge| merge.give_up(disk));
            self.begin(Merge::new(now.unpinned(), new.begin(total.count, true), Some(total)));
        }
    }

    /// Begins the other merges that are due.
    pub(super) fn plan(&mut self, now: &Snapshot, new: &mut NewRuns) {
        while self.merges.len() < MERGES_MAX
            && let Some(merge) = self.next_merge(now, new)
        {
            self.begin(merge);
        }
    }

    /// A new run has brought so many rows.
    pub(super) fn owe_for(&mut self, rows: u64) {
        self.merges.iter_mut().for_each(|merge| merge.owed += MERGED_FOR_A_ROW * rows);
    }

    /// One step of a merge that owes rows, or `at_leisure` of any. True if one did something.
    pub(super) fn step(
        &mut self,
        at_leisure: bool,
        list: &mut RunList,
        history: &History,
        disk: &mut Disk,
    ) -> bool {
        let now = list.now();
        let is_behind = self.is_behind(now);
        // A replay grows longer for as long as the checkpoint waits for the disk (G38).
        if history.is_writing_checkpoint() && !is_behind {
            return false;
        }
        // The newest are the smallest, and end soonest.
        for at in (0..self.merges.len()).rev() {
            let merge = &mut self.merges[at];
            if !at_leisure && !is_behind && merge.owed == 0 {
                continue;
            }
            let first_input = now.runs.iter().position(|run| merge.inputs.has(run));
            let first_input = first_input.expect("G15: the inputs of a merge stay listed");
            let has_older_row = |name: &Name, hash: u64| {
                now.changes_with(name, hash, first_input).is_some()
                    && !canary::armed(Canary::TombstoneDropped)
                    || history.may_have(name, hash, now) && !canary::armed(Canary::HistoryReturns)
            };
            match merge.step(has_older_row, disk) {
                Finishing::Waits => continue,
                Finishing::Moved => {}
                Finishing::Done(run) => {
                    let merge = self.merges.remove(at);
                    self.ended += 1;
                    self.ended_full += u64::from(merge.is_full());
                    list.replace(&merge.inputs, *run);
                }
            }
            return true;
        }
        false
    }

    pub(super) fn writers(&self) -> impl Iterator<Item = &Writer> {
        self.merges.iter().map(|merge| &merge.writer)
    }

    pub(super) fn check_invariants(&self, now: &Snapshot) {
        for run in now.runs.iter() {
            let readers = self.merges.iter().filter(|merge| merge.inputs.has(run)).count();
            assert!(readers <= 1, "G15: two merges read run {}", run.id);
        }
        let ids: Vec<u64> = now.runs.iter().map(|run| run.id).collect();
        for merge in &self.merges {
            let inputs: Vec<u64> = merge.inputs.of_changes().iter().map(|run| run.id).collect();
            assert!(
                inputs.is_empty() || ids.windows(inputs.len()).any(|window| window == inputs),
                "G15: {inputs:?} are no neighbours in {ids:?}"
            );
        }
    }

    fn begin(&mut self, merge: Merge) {
        let id = merge.writer.run.id;
        assert!(
            merge.inputs.runs.iter().all(|run| self.is_free(run)),
            "G15: another merge reads an input of {id}"
        );
        self.merges.push(merge);
    }

    fn is_free(&self, run: &Run) -> bool {
        !self.merges.iter().any(|merge| merge.inputs.has(run))
    }

    fn next_merge(&self, now: &Snapshot, new: &mut NewRuns) -> Option<Merge> {
        let is_free = |run: &Run| self.is_free(run);
        if let Some(chosen) = choose(now.of_changes(), self.grain.fan_in as usize, is_free) {
            let inputs = now.with(now.of_changes()[chosen].into());
            let writer = new.begin(inputs.rows(), true);
            return Some(Merge::new(inputs, writer, None));
        }
        let inputs = now.with(choose_history(now.of_history(), &self.grain, is_free)?.into());
        let writer = new.begin_history(inputs.rows(), true);
        Some(Merge::new(inputs, writer, None))
    }
}

/// Which `fan_in` neighbours are to merge: the smallest of like size. Where runs pile up, any smallest.
fn choose(runs: &[Arc<Run>], fan_in: usize, is_free: impl Fn(&Run) -> bool) -> Option<Range<usize>> {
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
fn choose_history(runs: &[Arc<Run>], grain: &Grain, is_free: impl Fn(&Run) -> bool) -> Option<Vec<Arc<Run>>> {
    let mut free: Vec<Arc<Run>> = runs.iter().filter(|run| is_free(run)).cloned().collect();
    if free.len() < grain.history_runs() {
        free.retain(|run| run.shape.row_bytes < grain.history_bytes / u64::from(grain.fan_in));
    }
    free.sort_by_key(|run| run.shape.rows);
    let chosen = choose(&free, grain.fan_in as usize, |_| true)?;
    Some(free[chosen].to_vec())
}

/// A merge reads so many rows for each that a new run brings. So it ends before the log has grown by much.
const MERGED_FOR_A_ROW: u64 = 8;

const MERGES_MAX: usize = 3;
