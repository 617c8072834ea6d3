//! **History**: new entities that will probably never change (G24 to G27).
//!
//! Such an entity gets no record. Its row joins a batch, and the batch becomes a *run of history*. An entity comes here
//! only while it has no row anywhere, so its row here is its oldest. Runs of history therefore stand before all other
//! runs, in any order, and need no merge to be searched. A later change takes the usual way, and hides the row.
//!
//! Invariants:
//! * no entity has two rows in the batches and the runs of history together;
//! * the filter has the fingerprint of each of those rows;
//! * a row is in the sum of entities from when its batch has given it to the writer.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use core::ops::RangeInclusive;

use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::SumDigest;

use super::history_batch::HistoryBatch;
use super::history_filter::{HistoryFilter, PARTS, part_of, sections_of};
use super::prints::{Print, SECTIONS};
use super::range::Snapshot;
use super::row::{Order, Row, Tags, sum_of};
use super::run::Run;
use super::writer::{Finishing, Writer};
use crate::Name;
use crate::lsm::disk::Disk;
use crate::state::State;

/// What memory has of a shard's history, beside the summaries of its runs.
#[derive(Debug, Default)]
pub(crate) struct History {
    filter: HistoryFilter,
    /// Of all rows that it has had since the start.
    tags: Tags,
    /// Rows that it has got since the start.
    pub(crate) appended: u64,
    /// Bytes at which a batch is full.
    pub(super) batch_bytes: u64,
    /// The oldest first. The first `sealed` take no more rows, and one more may follow them.
    batches: VecDeque<HistoryBatch>,
    sealed: usize,
    /// Batches that have become runs.
    landed: u64,
    /// While a checkpoint is taken, so many of the first batches belong to it. The others wait for its end (G26).
    of_checkpoint: Option<usize>,
    /// Of the first batch.
    pub(super) writer: Option<Writer>,
    /// What is left of the last batch that became a run. Fresh memory would cost a page fault for every few rows.
    spare: HistoryBatch,
}

/// What a step of writing came to.
pub(super) enum Writing {
    Waits,
    /// The writer has got rows with this sum, perhaps none.
    Moved(SumDigest),
    Done(Box<Run>),
}

impl History {
    /// Adds the row of an entity that has none anywhere.
    #[inline(always)]
    pub(super) fn append(&mut self, name: &Name, hash: u64, state: State<'_>, runs: &Snapshot) {
        if self.batches.len() == self.sealed {
            self.open_batch();
        }
        let print = Print::of(hash);
        let open = &mut self.batches[self.sealed];
        open.push(print, name, state);
        // While an earlier batch waits, a larger run is better than another one.
        if open.bytes >= self.batch_bytes && self.sealed == 0 {
            self.seal();
        }
        self.appended += 1;
        self.tags.add(name);
        if !self.filter.add(print) {
            self.refill_filter(part_of(print), runs);
        }
    }

    #[cold]
    fn open_batch(&mut self) {
        self.batches.push_back(core::mem::take(&mut self.spare));
    }

    /// A start has taken up these runs.
    pub(super) fn restore(&mut self, runs: &Snapshot) {
        for run in runs.of_history() {
            self.tags.join(run.shape.tags);
        }
        if !runs.of_history().is_empty() {
            (0..PARTS).for_each(|part| self.refill_filter(part, runs));
        }
    }

    #[cold]
    fn refill_filter(&mut self, part: usize, runs: &Snapshot) {
        let bits = |section| bits_of(section, &self.batches, runs);
        let count = sections_of(part).map(|section| bits(section).count()).sum();
        let all =
            sections_of(part).flat_map(|section| bits(section).map(move |bits| Print { section, bits }));
        self.filter.refill(part, count, all);
    }

    #[inline]
    pub(crate) fn prefetch(&self, name: &Name, hash: u64) {
        if self.has_kind_of(name) {
            self.prefetch_hash(hash);
        }
    }

    #[inline(always)]
    pub(crate) fn has_kind_of(&self, name: &Name) -> bool {
        self.tags.has(name)
    }

    #[inline(always)]
    pub(crate) fn prefetch_hash(&self, hash: u64) {
        self.filter.prefetch(Print::of(hash));
    }

    /// False if the entity has no row in the batches and none in these runs of history.
    #[inline(always)]
    pub(super) fn may_have(&self, name: &Name, hash: u64, runs: &Snapshot) -> bool {
        self.passes_filter(name, hash) && self.has_print(name, hash, runs)
    }

    #[inline(never)]
    fn has_print(&self, name: &Name, hash: u64, runs: &Snapshot) -> bool {
        self.unwritten_row(name, hash).is_some() || runs.history_with(name, hash, runs.history).is_some()
    }

    #[inline(always)]
    fn passes_filter(&self, name: &Name, hash: u64) -> bool {
        self.tags.has(name) && self.filter.may_have(Print::of(hash))
    }

    /// The entity's row, if it is in a batch.
    pub(crate) fn unwritten_row(&self, name: &Name, hash: u64) -> Option<Row<'_>> {
        let mut batches = self.batches.iter().filter(|_| self.passes_filter(name, hash));
        batches.find_map(|batch| batch.find(Print::of(hash), name))
    }

    /// The rows of the batches whose hashes lie in this range.
    pub(crate) fn unwritten_rows(
        &self,
        hashes: RangeInclusive<u64>,
        order: Order,
    ) -> impl Iterator<Item = Row<'_>> {
        let sections = Print::of(*hashes.start()).section..=Print::of(*hashes.end()).section;
        let of_batch =
            move |batch| sections.clone().flat_map(move |section| HistoryBatch::rows_of(batch, section));
        self.batches.iter().flat_map(of_batch).filter(move |row| hashes.contains(&order.hash(&row.name())))
    }

    /// The sum of the rows that are not in the sum of entities yet.
    pub(crate) fn unsummed(&self) -> SumDigest {
        let batches = self.batches.iter();
        sum_of(batches.flat_map(|batch| (batch.given..SECTIONS).flat_map(|section| batch.rows_of(section))))
    }

    pub(crate) fn unwritten_count(&self) -> u64 {
        self.batches.iter().map(|batch| batch.rows).sum()
    }

    pub(crate) fn unwritten_bytes(&self) -> u64 {
        self.batches.iter().map(|batch| batch.bytes).sum()
    }

    /// Has all ids with one of these top bytes written soon. Returns what [`History::has_landed`] is to be asked.
    pub(crate) fn write_soon(&mut self, tags: Tags) -> u64 {
        let batches =
            self.batches.iter().rposition(|batch| batch.tags.meets(tags)).map_or(0, |last| last + 1);
        self.sealed = self.sealed.max(batches);
        self.landed + batches as u64
    }

    /// Whether so many batches have become runs since the start.
    pub(crate) fn has_landed(&self, batches: u64) -> bool {
        self.landed >= batches
    }

    /// Whether the shard has had any history since its start.
    pub(crate) fn is_used(&self) -> bool {
        self.tags != Tags::default()
    }

    /// Whether slots must wait for the disk (G4).
    pub(crate) fn is_full(&self) -> bool {
        self.sealed > 0 && self.unwritten_bytes() >= 2 * self.batch_bytes
    }

    /// No batch takes more rows.
    fn seal(&mut self) {
        self.sealed = self.batches.len();
    }

    /// All rows so far belong to the checkpoint that begins, and no later ones (G26).
    pub(crate) fn begin_checkpoint(&mut self) {
        self.seal();
        self.of_checkpoint = Some(self.sealed);
    }

    /// Whether all rows of the checkpoint are in runs.
    pub(crate) fn has_written_checkpoint(&self) -> bool {
        self.of_checkpoint == Some(0)
    }

    pub(crate) fn end_checkpoint(&mut self) {
        self.of_checkpoint = None;
    }

    /// One step of the oldest batch. `begin` makes the writer for so many rows.
    pub(super) fn write(
        &mut self,
        order: Order,
        begin: impl FnOnce(u64) -> Writer,
        disk: &mut Disk,
    ) -> Writing {
        let is_held = self.has_written_checkpoint() && !canary::armed(Canary::LaterHistoryListed);
        let Some(batch) = self.batches.front_mut().filter(|_| self.sealed > 0 && !is_held) else {
            return Writing::Waits;
        };
        let writer = self.writer.get_or_insert_with(|| begin(batch.rows));
        if !writer.has_room(disk) {
            return Writing::Waits;
        }
        let rows = batch.give(STEP_ROWS, order);
        if !rows.is_empty() {
            rows.iter().for_each(|(hash, row)| writer.push(*hash, *row, disk));
            return Writing::Moved(sum_of(rows.into_iter().map(|(_, row)| row)));
        }
        match writer.finish(disk) {
            Finishing::Waits => Writing::Waits,
            Finishing::Moved => Writing::Moved(SumDigest::EMPTY),
            Finishing::Done(run) => {
                self.forget_first();
                Writing::Done(run)
            }
        }
    }

    /// The first batch has become a run.
    fn forget_first(&mut self) {
        self.spare = self.batches.pop_front().expect("it was written").emptied();
        self.writer = None;
        self.sealed -= 1;
        self.landed += 1;
        self.of_checkpoint = self.of_checkpoint.map(|batches| batches.saturating_sub(1));
        if self.unwritten_bytes() >= self.batch_bytes {
            self.seal();
        }
    }

    pub(super) fn filter_bytes(&self) -> u64 {
        self.filter.bytes()
    }

    /// Whether this section of the filter has all its fingerprints (G19). None behind the last section.
    pub(super) fn is_section_intact(&self, section: usize, runs: &Snapshot) -> Option<bool> {
        let is_there = |bits| self.filter.may_have(Print { section, bits });
        (section < SECTIONS && self.is_used()).then(|| bits_of(section, &self.batches, runs).all(is_there))
    }

    /// Panics when the batches are out of order.
    pub(super) fn check_invariants(&self) {
        assert!((self.sealed..=self.sealed + 1).contains(&self.batches.len()), "G24: two batches are open");
        assert!(self.batches.iter().all(|batch| batch.rows > 0), "G24: a batch of history is empty");
        assert!(self.of_checkpoint <= Some(self.sealed), "G26: a batch of the checkpoint takes more rows");
        assert!(self.writer.is_none() || self.sealed > 0, "a run of history is written of no batch");
    }

    /// A rehearsed fault: the filter forgets this hash.
    #[cfg(test)]
    pub(crate) fn spoil_filter(&mut self, hash: u64) {
        self.filter.clear_cell_of(Print::of(hash));
    }
}

/// The fingerprints of one section, of all history.
fn bits_of(section: usize, batches: &VecDeque<HistoryBatch>, runs: &Snapshot) -> impl Iterator<Item = u32> {
    let in_runs = runs.of_history().iter().flat_map(move |run| run.prints.of_section(section)).copied();
    in_runs.chain(batches.iter().flat_map(move |batch| batch.bits_of(section)))
}

/// Rows that one step gives the writer, about (X12).
const STEP_ROWS: usize = 1024;
