//! **History**: new entities that will probably never change (G24 to G27).
//!
//! Such an entity gets no record. Its row joins a batch, and the batch becomes a *run of history*. An entity comes here
//! only while it has no row anywhere, so its row here is its oldest. Runs of history therefore stand before all other
//! runs, in any order, and need no merge to be searched. A later change takes the usual way, and hides the row.
//!
//! Invariants:
//! * no entity has two rows in the batches and the runs of history together;
//! * the filter has the fingerprint of each of those rows;
//! * a row is in the sum of entities from when the writer has got it.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::SumDigest;

use super::history_batch::HistoryBatch;
use super::history_filter::{HistoryFilter, Part, Room, part_of, sections_of};
use super::prints::{Print, SECTIONS};
use super::range::Snapshot;
use super::row::{Order, Row, Tags, sum_of};
use super::run::Run;
use super::writer::{Finishing, NewRuns, Writer};
use crate::Name;
use crate::grain::Grain;
use crate::job::Job;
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
    batch_bytes: u64,
    batches: Batches,
    /// Batches that have become runs.
    landed: u64,
    /// While a checkpoint is taken, so many of the first batches belong to it. The others wait for its end (G26).
    of_checkpoint: Option<usize>,
    /// Of the first batch.
    pub(super) writer: Option<Writer>,
    /// Its sections below this one are with the writer, and in the sum of entities.
    given: usize,
    /// What is left of the last batch that became a run. Fresh memory would cost a page fault for every few rows.
    spare: HistoryBatch,
}

/// The rows that are in no run yet.
#[derive(Debug, Default)]
struct Batches {
    /// The oldest first. They take no more rows.
    sealed: VecDeque<HistoryBatch>,
    open: Option<HistoryBatch>,
}

/// The filter that a start makes for its runs of history. It stands apart, so the shard can take up its keys meanwhile.
pub struct NewFilter {
    filter: HistoryFilter,
    /// It has the rows of so many runs.
    runs: usize,
}

impl NewFilter {
    /// `run_all` runs each of the jobs that it is given, in any order or at once.
    pub fn make(runs: &Snapshot, run_all: impl FnOnce(Vec<Job<'_>>)) -> NewFilter {
        let mut filter = HistoryFilter::default();
        let mut jobs: Vec<Job<'_>> = Vec::new();
        if !runs.of_history().is_empty() {
            for (number, part) in filter.parts().iter_mut().enumerate() {
                jobs.push(Box::new(move || {
                    *part = filled_part(number, &Batches::default(), runs, Room::Scant)
                }));
            }
        }
        run_all(jobs);
        NewFilter { filter, runs: runs.history }
    }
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
        let print = Print::of(hash);
        let open = self.batches.open.get_or_insert_with(|| core::mem::take(&mut self.spare));
        open.push(print, name, state);
        // While an earlier batch waits, a larger run is better than another one.
        if open.bytes >= self.batch_bytes && self.batches.sealed.is_empty() {
            self.batches.seal();
        }
        self.appended += 1;
        self.tags.add(name);
        if !self.filter.add(print) {
            self.refill_filter(part_of(print), runs);
        }
    }

    /// Two batches may take so many bytes together. Very small ones would make too many runs.
    pub(crate) fn set_budget(&mut self, bytes: u64, grain: &Grain) {
        self.batch_bytes = (bytes / 2).max(BATCH_BYTES_MIN).min(grain.history_bytes);
    }

    /// Whether a larger budget would soon make a larger batch.
    pub(crate) fn needs_memory(&self, grain: &Grain) -> bool {
        self.batch_bytes < grain.history_bytes && self.unwritten_bytes() >= self.batch_bytes / 2
    }

    /// A start has taken up these runs, and has made their filter.
    pub(super) fn restore(&mut self, new: NewFilter, runs: &Snapshot) {
        let has_all_rows = !self.is_used() && new.runs == runs.history;
        assert!(has_all_rows, "G25: the filter of a start lacks rows");
        for run in runs.of_history() {
            self.tags.join(run.shape.tags);
        }
        self.filter = new.filter;
    }

    #[cold]
    fn refill_filter(&mut self, part: usize, runs: &Snapshot) {
        self.filter.parts()[part] = filled_part(part, &self.batches, runs, Room::Ample);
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

    /// False if the entity has no row in the batches, and none in the runs of history.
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
        let firsts = [self.given].into_iter().chain(core::iter::repeat(0));
        let batches = self.batches.iter().zip(firsts);
        sum_of(
            batches.flat_map(|(batch, first)| (first..SECTIONS).flat_map(|section| batch.rows_of(section))),
        )
    }

    pub(crate) fn unwritten_count(&self) -> u64 {
        self.batches.iter().map(|batch| batch.rows).sum()
    }

    pub(crate) fn unwritten_bytes(&self) -> u64 {
        self.batches.iter().map(|batch| batch.bytes).sum()
    }

    /// Has all ids with one of these top bytes written soon. Returns what [`History::has_landed`] is to be asked.
    pub(crate) fn write_soon(&mut self, tags: Tags) -> u64 {
        if self.batches.open.as_ref().is_some_and(|open| open.tags.meets(tags)) {
            self.batches.seal();
        }
        let last = self.batches.sealed.iter().rposition(|batch| batch.tags.meets(tags));
        self.landed + last.map_or(0, |last| last as u64 + 1)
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
        !self.batches.sealed.is_empty() && self.unwritten_bytes() >= 2 * self.batch_bytes
    }

    /// All rows so far belong to the checkpoint that begins, and no later ones (G26).
    pub(crate) fn begin_checkpoint(&mut self) {
        assert!(self.of_checkpoint.is_none(), "G26: a checkpoint begins within another one");
        self.batches.seal();
        self.of_checkpoint = Some(self.batches.sealed.len());
    }

    /// Whether a checkpoint is taken that has rows here which are in no run yet.
    pub(crate) fn is_writing_checkpoint(&self) -> bool {
        self.of_checkpoint > Some(0)
    }

    /// Whether all rows of the checkpoint are in runs.
    pub(crate) fn has_written_checkpoint(&self) -> bool {
        self.of_checkpoint == Some(0)
    }

    pub(crate) fn end_checkpoint(&mut self) {
        self.of_checkpoint = None;
    }

    /// One step of the oldest batch.
    pub(super) fn write(&mut self, order: Order, new: &mut NewRuns, disk: &mut Disk) -> Writing {
        let is_held = self.has_written_checkpoint() && !canary::armed(Canary::LaterHistoryListed);
        let Some(batch) = self.batches.sealed.front().filter(|_| !is_held) else {
            return Writing::Waits;
        };
        let writer = self.writer.get_or_insert_with(|| new.begin_history(batch.rows, false));
        if !writer.has_room(disk) {
            return Writing::Waits;
        }
        if self.given < SECTIONS {
            let sections = batch.sections_from(self.given, STEP_ROWS);
            self.given = sections.end;
            let rows = batch.sorted_rows(sections, order);
            rows.iter().for_each(|(hash, row)| writer.push(*hash, *row, disk));
            return Writing::Moved(sum_of(rows.into_iter().map(|(_, row)| row)));
        }
        match writer.finish(disk) {
            Finishing::Waits => Writing::Waits,
            Finishing::Moved => Writing::Moved(SumDigest::EMPTY),
            Finishing::Done(run) => {
                assert_eq!(run.shape.rows, batch.rows, "G24: a batch of history has two rows of one entity");
                self.forget_first();
                Writing::Done(run)
            }
        }
    }

    /// The first batch has become a run.
    fn forget_first(&mut self) {
        let written = self.batches.sealed.pop_front();
        self.spare = written.map(HistoryBatch::emptied).unwrap_or_default();
        self.writer = None;
        self.given = 0;
        self.landed += 1;
        self.of_checkpoint = self.of_checkpoint.map(|batches| batches.saturating_sub(1));
        if self.unwritten_bytes() >= self.batch_bytes {
            self.batches.seal();
        }
    }

    pub(super) fn filter_bytes(&self) -> u64 {
        self.filter.bytes()
    }

    /// Whether this section of the filter has all its fingerprints (G19). None behind the last section.
    pub(crate) fn is_section_intact(&self, section: usize, runs: &Snapshot) -> Option<bool> {
        let is_there = |bits| self.filter.may_have(Print { section, bits });
        (section < SECTIONS && self.is_used()).then(|| bits_of(section, &self.batches, runs).all(is_there))
    }

    /// Panics when the batches are out of order.
    pub(super) fn check_invariants(&self) {
        let sealed = self.batches.sealed.len();
        assert!(self.batches.iter().all(|batch| batch.rows > 0), "G24: a batch of history is empty");
        assert!(self.of_checkpoint <= Some(sealed), "G26: a batch of the checkpoint takes more rows");
        assert!(self.writer.is_none() || sealed > 0, "a run of history is written of no batch");
        assert!(self.writer.is_some() || self.given == 0, "rows of history were given to no writer");
    }

    /// A rehearsed fault: the filter forgets this hash.
    #[cfg(test)]
    pub(crate) fn spoil_filter(&mut self, hash: u64) {
        self.filter.clear_cell_of(Print::of(hash));
    }
}

impl Batches {
    /// The oldest first.
    fn iter(&self) -> impl Iterator<Item = &HistoryBatch> {
        self.sealed.iter().chain(&self.open)
    }

    /// No batch takes more rows.
    #[cold]
    fn seal(&mut self) {
        if let Some(mut open) = self.open.take() {
            open.list();
            self.sealed.push_back(open);
        }
    }
}

/// The part of the filter with this number, made from all its fingerprints.
fn filled_part(number: usize, batches: &Batches, runs: &Snapshot, room: Room) -> Part {
    let count = sections_of(number).map(|section| bits_of(section, batches, runs).count()).sum();
    let mut part = Part::for_prints(number, count, room);
    for section in sections_of(number) {
        for run in runs.of_history() {
            part.fill(section, run.prints.of_section(section).iter().copied());
        }
        for batch in batches.iter() {
            part.fill(section, batch.bits_of(section));
        }
    }
    part
}

/// The fingerprints of one section, of all history.
fn bits_of(section: usize, batches: &Batches, runs: &Snapshot) -> impl Iterator<Item = u32> {
    let in_runs = runs.of_history().iter().flat_map(move |run| run.prints.of_section(section)).copied();
    in_runs.chain(batches.iter().flat_map(move |batch| batch.bits_of(section)))
}

/// Rows that one step gives the writer, about (X12).
const STEP_ROWS: usize = 1024;

const BATCH_BYTES_MIN: u64 = 2 << 20;
