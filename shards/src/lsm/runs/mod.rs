//! **Runs**: a shard's entities on the disk. A run is a list of rows that never changes, sorted by hash. Of an entity's
//! rows the one in the newest run counts.
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | [`Runs`]: the list, and what is to join it |
//! | `row.rs` | rows, pages and their order |
//! | `run.rs` | a run's summary |
//! | `filter.rs` | which hashes a run may have |
//! | `batch.rs` | rows that wait to become a run |
//! | `writer.rs` | a run on its way to the disk |
//! | `search.rs` | the newest row of one entity |
//! | `range.rs` | the entities of a range of hashes |
//! | `compaction.rs` | several runs become one |
//!
//! Runs are local: replicas compare and send entities, never runs.

mod batch;
mod compaction;
mod filter;
mod probe;
mod range;
mod row;
mod run;
mod search;
mod writer;

use alloc::collections::VecDeque;
use alloc::sync::{Arc, Weak};
use alloc::vec::Vec;
use core::ops::Range;

pub use probe::{ProbedRun, probe_run};
pub use range::{RangeRead, Snapshot};
pub(crate) use range::{Reading, Total, Walk};
pub(crate) use row::{Order, Row};
pub(crate) use run::Run;
pub(crate) use search::{Search, Sought};

use crate::Name;
use crate::grain::Grain;
use crate::lsm::disk::{Disk, Place};
use crate::state::State;
use batch::Batch;
use compaction::Merge;
use writer::{Finishing, Writer};

/// The runs of one shard.
#[derive(Debug)]
pub(crate) struct Runs {
    now: Snapshot,
    /// Lists that a merge has replaced. Whoever still reads one keeps its segments (G16).
    earlier: Vec<Weak<[Arc<Run>]>>,
    grain: Grain,
    pub(crate) next_id: u64,
    /// Rows at which a batch is full.
    pub(crate) batch_rows: u32,
    open: Batch,
    sealed: VecDeque<Batch>,
    /// Of the first of `sealed`.
    writer: Option<Writer>,
    /// Batches that have become runs.
    landed: u32,
    merges: Vec<Merge>,
    /// Merges that have ended, and the full ones of them.
    pub(crate) merged: [u64; 2],
    /// A purge wants a full merge to begin at the next checkpoint.
    is_purged: bool,
}

impl Runs {
    pub(crate) fn new(order: Order, batch_rows: u32, grain: Grain) -> Runs {
        Runs {
            now: Snapshot { runs: Arc::new([]), order, range_pages: grain.range_pages },
            earlier: Vec::new(),
            grain,
            next_id: 0,
            batch_rows: batch_rows.max(1),
            open: Batch::default(),
            sealed: VecDeque::new(),
            writer: None,
            landed: 0,
            merges: Vec::new(),
            merged: [0; 2],
            is_purged: false,
        }
    }

    /// The runs as they are.
    pub(crate) fn now(&self) -> &Snapshot {
        &self.now
    }

    pub(crate) fn all(&self) -> &[Arc<Run>] {
        &self.now.runs
    }

    /// Appends a run, which is newer than all others.
    pub(crate) fn push(&mut self, run: Run) {
        self.replace(self.all().len()..self.all().len(), run);
    }

    /// Adds a row to the open batch. Returns the number of that batch, counted from 1.
    pub(crate) fn take(&mut self, name: &Name, state: State<'_>) -> u32 {
        self.open.push(self.now.order.hash(name), name, state, self.batch_rows);
        let number: u32 = self.landed + self.sealed.len() as u32 + 1;
        if self.open.rows >= self.batch_rows {
            self.seal();
        }
        number
    }

    /// The open batch takes no more rows.
    pub(crate) fn seal(&mut self) {
        if self.open.rows > 0 {
            self.sealed.push_back(core::mem::take(&mut self.open));
        }
    }

    /// Batches that wait for the disk.
    pub(crate) fn sealed(&self) -> usize {
        self.sealed.len()
    }

    /// Whether the batch with this number has become a run (G12).
    pub(crate) fn has_landed(&self, batch: u32) -> bool {
        batch <= self.landed
    }

    /// Rows that are in no run yet, and their bytes.
    pub(crate) fn unwritten(&self) -> (u32, u64) {
        self.sealed
            .iter()
            .chain([&self.open])
            .fold((0, 0), |sum, batch| (sum.0 + batch.rows, sum.1 + batch.bytes))
    }

    /// One step of the oldest batch. True if it did something.
    pub(crate) fn write(&mut self, disk: &mut Disk) -> bool {
        let Some(batch) = self.sealed.front_mut() else { return false };
        let writer: &mut Writer = self.writer.get_or_insert_with(|| {
            self.next_id += 1;
            Writer::new(self.next_id, batch.rows.into(), false, &self.grain)
        });
        if !writer.has_room(disk) {
            return false;
        }
        if batch.write_some(self.now.order, writer, disk) {
            return true;
        }
        let run: Run = match writer.finish(disk) {
            Finishing::Done(run) => *run,
            Finishing::Moved => return true,
            Finishing::Waits => return false,
        };
        self.merges.iter_mut().for_each(|merge| merge.owed += MERGED_FOR_A_ROW * run.shape.rows as i64);
        (self.writer, self.landed) = (None, self.landed + 1);
        self.sealed.pop_front();
        self.push(run);
        true
    }

    /// One step of a merge that owes rows, or `at_leisure` of any. True if one did something.
    pub(crate) fn merge(&mut self, at_leisure: bool, disk: &mut Disk) -> bool {
        let is_urgent: bool = at_leisure || self.are_too_many();
        // The newest are the smallest, and end soonest.
        for at in (0..self.merges.len()).rev() {
            if !is_urgent && self.merges[at].owed == 0 {
                continue;
            }
            match self.merges[at].step(disk) {
                Finishing::Waits => continue,
                Finishing::Moved => {}
                Finishing::Done(run) => {
                    let merge: Merge = self.merges.remove(at);
                    let first: usize =
                        self.all().iter().position(|run| merge.reads(run)).expect("inputs stay");
                    self.merged = [self.merged[0] + 1, self.merged[1] + u64::from(merge.is_full())];
                    self.replace(first..first + merge.inputs.runs.len(), *run);
                }
            }
            return true;
        }
        false
    }

    pub(crate) fn is_merging(&self) -> bool {
        !self.merges.is_empty()
    }

    /// Whether slots must wait for merges (G4).
    pub(crate) fn are_too_many(&self) -> bool {
        self.is_merging() && self.all().len() >= 6 * self.grain.fan_in as usize
    }

    /// Whether the log has so many more bytes than so many `entities` need that all runs are to merge.
    pub(crate) fn wants_full_merge(&self, entities: u64) -> bool {
        let places =
            || self.all().iter().flat_map(|run| [run.records[0], run.records[run.records.len() - 1]]);
        let (Some(first), Some(last)) = (places().min(), places().max()) else { return false };
        let sum = |of: fn(&Run) -> u64| self.all().iter().map(|run| of(run)).sum::<u64>();
        let row_bytes: u64 = sum(|run| run.shape.row_bytes) / sum(|run| run.shape.rows).max(1);
        let span: u64 = last.offset.saturating_sub(first.offset);
        let is_due: bool = span >= self.grain.full_merge_bytes && 2 * span >= 5 * entities * row_bytes;
        is_due && self.all().len() > 1 && !self.merges.iter().any(Merge::is_full)
    }

    pub(crate) fn purge(&mut self) {
        self.is_purged = !self.all().is_empty();
    }

    /// Whether a purge waits for a checkpoint, and whether a full merge runs.
    pub(crate) fn purging(&self) -> (bool, bool) {
        (self.is_purged, self.merges.iter().any(Merge::is_full))
    }

    /// The runs are those of a checkpoint whose entities come to `total`. Appends their list, and returns them. A full
    /// merge begins here, because only now its result can be checked (G18).
    pub(crate) fn list(&mut self, total: Total, out: &mut Vec<u8>, disk: &mut Disk) -> Snapshot {
        self.all().iter().for_each(|run| run.listed().encode(out));
        if core::mem::take(&mut self.is_purged) && !self.all().is_empty()
            || self.wants_full_merge(total.count)
        {
            self.merges.drain(..).for_each(|merge| merge.give_up(disk));
            self.begin_merge(0..self.all().len(), Some(total));
        }
        self.unpinned()
    }

    /// The runs as they are, for somebody who sees to their segments himself.
    pub(crate) fn unpinned(&self) -> Snapshot {
        Snapshot { runs: self.all().into(), ..self.now }
    }

    /// Where the first record lies that is in a run, or will be, or that somebody reads (G16).
    pub(crate) fn first_place(&self, disk: &Disk) -> Option<Place> {
        let lists = self.earlier.iter().filter_map(Weak::upgrade).chain([Arc::clone(&self.now.runs)]);
        let listed = lists.filter_map(|runs| Snapshot { runs, ..self.now }.first_place());
        let writers = self.merges.iter().map(|merge| &merge.writer).chain(&self.writer);
        let wanted = listed.chain(writers.filter_map(Writer::first_place)).chain(disk.places_written());
        wanted.min()
    }

    /// Whether a run has an id whose top byte is among these.
    pub(crate) fn has_any(&self, tags: &[bool; 256]) -> bool {
        let has = |tag: usize| self.all().iter().any(|run| run.shape.tags[tag / 64] >> (tag % 64) & 1 == 1);
        (0..256).any(|tag| tags[tag] && has(tag))
    }

    pub(crate) fn refutes(&self, id: u64, number: u64, payload: &[u8]) -> bool {
        let mut writers = self.merges.iter().map(|merge| &merge.writer).chain(&self.writer);
        self.now.refutes(id, number, payload) || writers.any(|writer| writer.run.refutes(id, number, payload))
    }

    /// Rows of all runs.
    pub(crate) fn rows(&self) -> u64 {
        self.all().iter().map(|run| run.shape.rows).sum()
    }

    /// Bytes of memory that the summaries take.
    pub(crate) fn summary_bytes(&self) -> u64 {
        self.all().iter().map(|run| run.summary_bytes()).sum()
    }

    /// Panics when a run is out of order, or the merges do not read disjoint stretches of the list (G15).
    pub(crate) fn check_invariants(&self) {
        let ids: Vec<u64> = self.all().iter().map(|run| run.id).collect();
        for (at, run) in self.all().iter().enumerate() {
            assert!(!ids[..at].contains(&run.id), "run {} is listed twice", run.id);
            assert!(run.firsts.is_sorted(), "the pages of run {} are out of order", run.id);
            assert_eq!(
                [run.firsts.len(), run.checks.len()],
                [run.shape.pages as usize; 2],
                "pages of run {}",
                run.id
            );
            assert!(
                self.merges.iter().filter(|merge| merge.reads(run)).count() <= 1,
                "two merges read run {}",
                run.id
            );
        }
        for merge in &self.merges {
            let inputs: Vec<u64> = merge.inputs.runs.iter().map(|run| run.id).collect();
            assert!(
                ids.windows(inputs.len()).any(|window| window == inputs),
                "{inputs:?} are no neighbours in {ids:?}"
            );
        }
        assert!(self.writer.is_none() || !self.sealed.is_empty(), "a run is written of no batch");
    }

    /// Begins the merges that are due. Not while a start takes up runs, when they have no ids yet.
    pub(crate) fn plan_merges(&mut self) {
        while self.merges.len() < MERGES_MAX {
            let is_free = |run: &Run| !self.merges.iter().any(|merge| merge.reads(run));
            let Some(inputs) = compaction::choose(self.all(), self.grain.fan_in as usize, is_free) else {
                return;
            };
            self.begin_merge(inputs, None);
        }
    }

    fn begin_merge(&mut self, of: Range<usize>, total: Option<Total>) {
        let inputs = Snapshot { runs: self.all()[of.clone()].into(), ..self.now };
        let rows: u64 =
            total.map_or_else(|| inputs.runs.iter().map(|run| run.shape.rows).sum(), |total| total.count);
        self.next_id += 1;
        let writer = Writer::new(self.next_id, rows, true, &self.grain);
        self.merges.push(Merge::new(inputs, writer, of.start == 0, total));
    }

    fn replace(&mut self, old: Range<usize>, new: Run) {
        let mut runs: Vec<Arc<Run>> = self.all().to_vec();
        runs.splice(old, [Arc::new(new)]);
        self.earlier.retain(|list| list.strong_count() > 0);
        self.earlier.push(Arc::downgrade(&core::mem::replace(&mut self.now.runs, runs.into())));
    }
}

/// A merge reads so many rows for each that a new run brings. So it ends before the log has grown by much.
const MERGED_FOR_A_ROW: i64 = 8;

const MERGES_MAX: usize = 3;
