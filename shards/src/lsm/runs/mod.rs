//! **Runs**: a shard's entities on the disk. A run is a list of rows that never changes, sorted by hash. Of an entity's
//! rows the one in the newest run counts.
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | [`Runs`]: the list, and what is to join it |
//! | `row.rs` | rows, pages and their order |
//! | `run.rs` | a run's summary |
//! | `page_list.rs`, `places.rs` | which of its pages may have a hash, and where its records lie |
//! | `filter.rs` | which hashes a run may have |
//! | `page_tags.rs` | which kinds each of its pages has |
//! | `batch.rs` | rows that wait to become a run |
//! | `history.rs` | new entities that get no record, and their runs |
//! | `history_batch.rs`, `history_filter.rs`, `prints.rs` | their rows in memory, and how one is found |
//! | `ordered.rs` | rows of a checkpoint that come in order, and need no batch |
//! | `part_runs.rs` | such rows become runs while a take-over or a restore stores them |
//! | `sorting.rs` | another shard sorts those rows |
//! | `writer.rs` | a run on its way to the disk |
//! | `search.rs` | the newest row of one entity |
//! | `range.rs`, `reading.rs` | the entities of a range of hashes |
//! | `compaction.rs` | several runs become one |
//! | `atlas.rs`, `charting.rs` | what finds a row or a key while memory lacks its index, and how that is written |
//! | `memos.rs` | what spares a replay those reads |
//!
//! Runs are local: replicas compare and send entities, never runs.

mod atlas;
mod batch;
mod charting;
mod compaction;
mod filter;
mod history;
mod history_batch;
mod history_filter;
mod memos;
mod ordered;
mod page_list;
mod page_tags;
mod part_runs;
mod places;
mod prints;
mod probe;
mod range;
mod reading;
mod row;
mod run;
mod search;
mod sorting;
mod writer;

use alloc::collections::VecDeque;
use alloc::sync::{Arc, Weak};
use alloc::vec::Vec;

use assize_wire::ShardId;
use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::SumDigest;

pub(crate) use atlas::Atlas;
pub(crate) use charting::KeyTables;
pub use history::NewFilter;
pub(crate) use memos::StripeKeys;
pub(crate) use ordered::{Hashed, hashed_rows, rising_end};
pub use part_runs::{NotInOrder, PartRuns};
pub use places::Places;
pub use probe::{ProbedRun, probe_run};
pub use range::Snapshot;
pub(crate) use range::{Amount, Total};
pub use reading::RangeRead;
pub(crate) use reading::{Reading, Walk};
pub(crate) use row::{Order, Row, Tags, sum_of};
pub(crate) use run::{AtlasKind, Member, Run};
pub(crate) use search::{Search, Sought};
pub use sorting::{Sorted, Unsorted};

use crate::Name;
use crate::grain::Grain;
use crate::lsm::disk::{BLOCK_BYTES, Disk, Place};
use crate::state::State;
use batch::Batch;
use charting::{Charted, Charting, Survey};
use compaction::Merge;
use history::{History, Writing};
use memos::{Absences, Former, Memos, Topics};
use ordered::OrderedRuns;
use writer::{Finishing, NewRuns, Writer};

/// The runs of one shard.
#[derive(Debug)]
pub(crate) struct Runs {
    now: Snapshot,
    /// Lists that a merge has replaced. Whoever still reads one keeps its segments (G16).
    earlier: Vec<Earlier>,
    grain: Grain,
    pub(crate) new: NewRuns,
    /// Rows at which a batch is full.
    pub(crate) batch_rows: u32,
    open: Batch,
    sealed: VecDeque<Batch>,
    /// Of the first of `sealed`.
    writer: Option<Writer>,
    /// Batches that have become runs.
    landed: u32,
    pub(crate) history: History,
    ordered: OrderedRuns,
    merges: Vec<Merge>,
    /// Merges that have ended, and the full ones of them.
    pub(crate) merged: [u64; 2],
    /// A purge wants a full merge to begin at the next checkpoint.
    is_purged: bool,
    /// Whether it writes atlases and memos from version 9 on. A command's scratch shard has no later start.
    prepares_starts: bool,
    charting: Charting,
    pub(crate) memos: Memos,
    /// No atlas and no full merge has a row that first came to a run with a higher id.
    charted_through: u64,
    /// What the memos of earlier starts say, until the late index comes (G46).
    absences: Option<Absences>,
}

#[derive(Debug)]
struct Earlier {
    list: Weak<[Arc<Run>]>,
    first_place: Option<Place>,
}

impl Runs {
    pub(crate) fn new(order: Order, grain: Grain) -> Runs {
        Runs {
            now: Snapshot {
                runs: Arc::new([]),
                history: 0,
                changed_tags: Tags::default(),
                bare_tags: Tags::default(),
                atlases: Arc::new([]),
                order,
                range_pages: grain.range_pages,
            },
            earlier: Vec::new(),
            grain,
            new: NewRuns { grain, last_id: 0, tags_pages: false },
            batch_rows: 1,
            open: Batch::default(),
            sealed: VecDeque::new(),
            writer: None,
            landed: 0,
            history: History::default(),
            ordered: OrderedRuns::default(),
            merges: Vec::new(),
            merged: [0; 2],
            is_purged: false,
            prepares_starts: false,
            charting: Charting::default(),
            memos: Memos::new(order, &grain),
            charted_through: 0,
            absences: None,
        }
    }

    /// The runs as they are.
    pub(crate) fn now(&self) -> &Snapshot {
        &self.now
    }

    pub(crate) fn all(&self) -> &[Arc<Run>] {
        &self.now.runs
    }

    /// Adds a run. Unless it is of history, it is newer than all others.
    pub(crate) fn push(&mut self, run: Run) {
        assert!(self.now.stored().all(|other| other.id != run.id), "G44: two runs have the id {}", run.id);
        if run.atlas_kind().is_some() {
            return self.set_atlases(self.now.atlases.iter().cloned().chain([Arc::new(run)]).collect());
        }
        let at: usize = if run.is_history() { self.now.history } else { self.all().len() };
        let mut runs: Vec<Arc<Run>> = self.all().to_vec();
        runs.insert(at, Arc::new(run));
        self.set(runs);
    }

    /// Two batches of history may take so many bytes together. Very small ones would make too many runs.
    pub(crate) fn set_history_budget(&mut self, bytes: u64) {
        self.history.batch_bytes = (bytes / 2).max(HISTORY_BYTES_MIN).min(self.grain.history_bytes);
    }

    /// Whether a larger budget would soon make a larger batch of history.
    pub(crate) fn history_needs_memory(&self) -> bool {
        let full: u64 = self.history.batch_bytes;
        full < self.grain.history_bytes && self.history.unwritten_bytes() >= full / 2
    }

    /// A start has pushed the runs of its checkpoint, and has made their filter. Nothing was looked up before.
    pub(crate) fn take_filter(&mut self, filter: NewFilter) {
        self.history.restore(filter, &self.now);
    }

    /// Announces a call of [`Runs::may_have`].
    #[inline]
    pub(crate) fn prefetch(&self, name: &Name, hash: u64) {
        self.prefetch_changes(name, hash);
        self.history.prefetch(name, hash);
    }

    /// The same without history.
    #[inline]
    pub(crate) fn prefetch_changes(&self, name: &Name, hash: u64) {
        self.now.prefetch_filters(name, hash);
    }

    /// False if no run and no batch of history has a row of this entity.
    #[inline(always)]
    pub(crate) fn may_have(&self, name: &Name, hash: u64) -> bool {
        self.now.changed_tags.has(name)
            && self.now.changes_with(name, hash, self.all().len(), false).is_some()
            || self.history.may_have(name, hash, &self.now)
            || self.bare_may_have(name, hash)
    }

    /// The same for somebody whom a replay would repeat.
    #[inline(always)]
    pub(crate) fn may_have_or_record(&mut self, name: &Name, hash: u64) -> bool {
        let may_have = self.may_have(name, hash);
        if !may_have {
            self.memos.add_absent(name);
        }
        may_have
    }

    #[inline(always)]
    fn bare_may_have(&self, name: &Name, hash: u64) -> bool {
        self.now.bare_tags.has(name)
            && !self.absences.as_ref().is_some_and(|absences| absences.is_absent(name, hash))
    }

    /// Begins to look for the newest row of an entity.
    pub(crate) fn search(&self, name: Name) -> Search {
        let hash = self.now.order.hash(&name);
        Search::new(&self.now, name, self.history.unwritten_row(&name, hash), self.bare_may_have(&name, hash))
    }

    /// Adds an entity that has no row anywhere to history (G24).
    #[inline(always)]
    pub(crate) fn append_history(&mut self, name: &Name, hash: u64, state: State<'_>) {
        self.history.append(name, hash, state, &self.now);
    }

    /// One step of the oldest batch of history. Returns what it adds to the sum of entities, unless it did nothing.
    pub(crate) fn write_history(&mut self, disk: &mut Disk) -> Option<SumDigest> {
        let begin = |rows: u64| self.new.begin_history(rows, false);
        match self.history.write(self.now.order, begin, disk) {
            Writing::Waits => None,
            Writing::Moved(sum) => Some(sum),
            Writing::Done(run) => {
                self.land(*run);
                Some(SumDigest::EMPTY)
            }
        }
    }

    /// The next rows of history that another shard is to sort (G37). `sorter` chooses that shard, or none.
    pub(crate) fn poll_unsorted(
        &mut self,
        sorter: impl FnOnce() -> Option<ShardId>,
    ) -> Option<(ShardId, Unsorted)> {
        self.history.poll_unsorted(self.now.order, &self.grain, sorter)
    }

    /// Whether [`Runs::take_ordered`] may be called.
    pub(crate) fn takes_ordered(&mut self, disk: &mut Disk) -> bool {
        self.ordered.has_room(disk)
    }

    /// Takes those rows of a checkpoint that come in order, and returns the others (G40). With these rows, so many are
    /// `left` of the checkpoint.
    pub(crate) fn take_ordered<'a, 'b>(
        &mut self,
        rows: &'a [Hashed<'b>],
        left: u64,
        disk: &mut Disk,
    ) -> &'a [Hashed<'b>] {
        let begin =
            |expected: Option<u64>| self.new.begin(expected.map_or(left, |rows| rows.min(left)), false);
        self.ordered.take(rows, &self.grain, begin, disk)
    }

    /// No more such rows come. True once all are in runs.
    pub(crate) fn end_ordered(&mut self) -> bool {
        self.ordered.close();
        self.ordered.writers().next().is_none()
    }

    /// Of all such rows that it has taken.
    pub(crate) fn ordered_total(&self) -> Total {
        self.ordered.taken
    }

    /// One step of a run of such rows that has got its last. Returns what that adds to the entities, unless it did
    /// nothing.
    pub(crate) fn write_ordered(&mut self, disk: &mut Disk) -> Option<Total> {
        match self.ordered.finish(disk)? {
            (Finishing::Waits, _) => None,
            (Finishing::Moved, _) => Some(Total::default()),
            (Finishing::Done(run), total) => {
                self.push(Run { newest_batch: self.landed, ..*run });
                Some(total)
            }
        }
    }

    /// For a peer's checkpoint. It has so many rows at most, which rise in so many stretches (G42).
    pub(crate) fn begin_part(&mut self, rows_max: u64, stretches: u16, tags_pages: bool) -> PartRuns {
        let new = NewRuns { tags_pages, ..self.new };
        // Both write to one log, so their ids must differ.
        self.new.last_id += u64::from(stretches);
        PartRuns::new(self.now.order, new, rows_max, stretches)
    }

    /// A batch has become this run.
    fn land(&mut self, run: Run) {
        self.merges.iter_mut().for_each(|merge| merge.owed += MERGED_FOR_A_ROW * run.shape.rows as i64);
        self.charting.owe(CHARTED_FOR_A_ROW * run.shape.rows);
        self.push(run);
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
        let writer: &mut Writer = self.writer.get_or_insert_with(|| self.new.begin(batch.rows.into(), false));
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
        (self.writer, self.landed) = (None, self.landed + 1);
        self.sealed.pop_front();
        self.land(Run { newest_batch: self.landed, ..run });
        true
    }

    /// One step of a merge that owes rows, or `at_leisure` of any. True if one did something.
    pub(crate) fn merge(&mut self, at_leisure: bool, disk: &mut Disk) -> bool {
        // A replay grows longer for as long as the checkpoint waits for the disk (G38).
        if self.history.is_writing_checkpoint() && !self.are_too_many() {
            return false;
        }
        let is_urgent: bool = at_leisure || self.are_too_many();
        // The newest are the smallest, and end soonest.
        for at in (0..self.merges.len()).rev() {
            if !is_urgent && self.merges[at].owed == 0 {
                continue;
            }
            let first_input = self.now.runs.iter().position(|run| self.merges[at].reads(run)).unwrap_or(0);
            let has_older_row = |name: &Name, hash: u64| {
                (self.now.changes_with(name, hash, first_input, false).is_some()
                    || self.now.bare_tags.has(name))
                    && !canary::armed(Canary::TombstoneDropped)
                    || self.history.may_have(name, hash, &self.now) && !canary::armed(Canary::HistoryReturns)
            };
            match self.merges[at].step(has_older_row, disk) {
                Finishing::Waits => continue,
                Finishing::Moved => {}
                Finishing::Done(run) => {
                    let mut merge: Merge = self.merges.remove(at);
                    self.merged = [self.merged[0] + 1, self.merged[1] + u64::from(merge.is_full())];
                    self.keep_former_inputs(&mut merge, run.id);
                    if merge.is_full() {
                        self.drop_atlases_below(run.id, disk);
                    }
                    self.replace(&merge, *run);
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
        let fan_in = self.grain.fan_in as usize;
        self.is_merging()
            && (self.now.of_changes().len() >= 6 * fan_in
                || self.now.history >= self.grain.history_runs() + 6 * fan_in)
    }

    /// Whether the log has so many more bytes than so many `entities` need that all runs are to merge.
    pub(crate) fn wants_full_merge(&self, entities: u64) -> bool {
        let places = || self.all().iter().flat_map(|run| [run.records.get(0), run.records.last()]).flatten();
        let (Some(first), Some(last)) = (places().min(), places().max()) else { return false };
        let sum = |of: fn(&Run) -> u64| self.all().iter().map(|run| of(run)).sum::<u64>();
        let row_bytes: u64 = sum(|run| run.shape.row_bytes) / sum(|run| run.shape.rows).max(1);
        // Where a page takes few rows, the merged run would be as long again, and one full merge would follow another.
        let row_bytes = row_bytes.max(BLOCK_BYTES as u64 / u64::from(self.grain.page_rows));
        let span: u64 = last.offset.saturating_sub(first.offset);
        let is_due: bool = span >= self.grain.full_merge_bytes && 2 * span >= 5 * entities * row_bytes;
        is_due && self.all().len() > 1 && !self.merges.iter().any(Merge::is_full) && !self.is_late()
    }

    pub(crate) fn purge(&mut self) {
        self.memos.forget();
        self.is_purged = !self.all().is_empty() || self.history.unwritten_count() > 0;
    }

    /// Whether a purge waits for a checkpoint, and whether a full merge runs.
    pub(crate) fn purging(&self) -> (bool, bool) {
        (self.is_purged, self.merges.iter().any(Merge::is_full))
    }

    /// The runs are those of a checkpoint whose entities come to `total`. Appends their list, and returns them. A full
    /// merge begins here, because only now its result can be checked (G18).
    pub(crate) fn list(&mut self, total: Total, out: &mut Vec<u8>, disk: &mut Disk) -> Snapshot {
        self.now.stored().for_each(|run| run.listed().encode(out));
        if !self.is_late() && core::mem::take(&mut self.is_purged) && !self.all().is_empty()
            || self.wants_full_merge(total.count)
        {
            self.merges.drain(..).for_each(|merge| merge.give_up(disk));
            let writer = self.new.begin(total.count, true);
            self.begin_merge(Merge::new(self.unpinned(), writer, Some(total)));
        }
        self.memos.note_listed();
        self.unpinned()
    }

    /// The runs as they are, for somebody who sees to their segments himself.
    pub(crate) fn unpinned(&self) -> Snapshot {
        self.now.with(self.all().into())
    }

    /// Where the first record lies that is in a run, or will be, or that somebody reads (G16).
    pub(crate) fn first_place(&self, disk: &Disk) -> Option<Place> {
        let in_use = self.earlier.iter().filter(|earlier| earlier.list.strong_count() > 0);
        let listed = in_use.filter_map(|earlier| earlier.first_place).chain(self.now.first_place());
        let wanted =
            listed.chain(self.writers().filter_map(Writer::first_place)).chain(disk.places_written());
        wanted.min()
    }

    fn writers(&self) -> impl Iterator<Item = &Writer> {
        let of_merges = self.merges.iter().map(|merge| &merge.writer).chain(self.charting.writers());
        of_merges.chain(&self.writer).chain(&self.history.writer).chain(self.ordered.writers())
    }

    /// Whether a run has an id with one of these top bytes.
    pub(crate) fn has_any(&self, tags: Tags) -> bool {
        self.all().iter().any(|run| run.shape.tags.meets(tags))
    }

    pub(crate) fn refutes(&self, id: u64, number: u64, payload: &[u8]) -> bool {
        self.now.refutes(id, number, payload)
            || self.writers().any(|writer| writer.run.refutes(id, number, payload))
    }

    /// Whether this section of the filter of history is intact (G19). None behind the last one.
    pub(crate) fn is_section_intact(&self, section: usize) -> Option<bool> {
        self.history.is_section_intact(section, &self.now)
    }

    /// Rows of all runs.
    pub(crate) fn rows(&self) -> u64 {
        self.all().iter().map(|run| run.shape.rows).sum()
    }

    /// Bytes of memory that the summaries take.
    pub(crate) fn summary_bytes(&self) -> u64 {
        self.now.stored().map(|run| run.summary_bytes()).sum::<u64>() + self.history.filter_bytes()
    }

    /// Panics when a run is out of order, or the merges do not read disjoint stretches of the list (G15).
    pub(crate) fn check_invariants(&self) {
        let ids: Vec<u64> = self.all().iter().map(|run| run.id).collect();
        for (at, run) in self.all().iter().enumerate() {
            assert!(!ids[..at].contains(&run.id), "run {} is listed twice", run.id);
            let pages = if run.is_bare { 0 } else { run.shape.pages as usize };
            for (page_list, pages) in [(&run.page_list, pages), (&run.guide, run.shape.folios().len())] {
                assert!(page_list.firsts.is_sorted(), "the pages of run {} are out of order", run.id);
                assert_eq!(
                    [page_list.firsts.len(), page_list.checks.len()],
                    [pages; 2],
                    "pages of run {}",
                    run.id
                );
            }
            assert!(
                self.merges.iter().filter(|merge| merge.reads(run)).count() <= 1,
                "two merges read run {}",
                run.id
            );
        }
        for merge in &self.merges {
            let inputs: Vec<u64> = merge.inputs.of_changes().iter().map(|run| run.id).collect();
            assert!(
                inputs.is_empty() || ids.windows(inputs.len()).any(|window| window == inputs),
                "{inputs:?} are no neighbours in {ids:?}"
            );
        }
        assert!(self.writer.is_none() || !self.sealed.is_empty(), "a run is written of no batch");
        assert!(self.now.of_changes().iter().all(|run| !run.is_history()), "G24: history hides a change");
        for run in self.all().iter().filter(|run| run.is_bare) {
            assert!(
                self.is_late() && self.may_stay_bare(run),
                "G46: no search finds the rows of run {}",
                run.id
            );
            assert!(!self.merges.iter().any(|merge| merge.reads(run)), "G46: the bare run {} merges", run.id);
        }
        self.history.check_invariants();
    }

    /// Begins the merges that are due. Not while a start takes up runs, when they have no ids yet.
    pub(crate) fn plan_merges(&mut self) {
        while self.merges.len() < MERGES_MAX
            && let Some(merge) = self.next_merge()
        {
            self.begin_merge(merge);
        }
    }

    fn begin_merge(&mut self, merge: Merge) {
        if merge.is_full() {
            self.charted_through = merge.writer.run.id;
        }
        self.merges.push(merge);
        self.choose_topics();
    }

    fn next_merge(&mut self) -> Option<Merge> {
        // The late index is about the runs of the checkpoint, and is read from their segments.
        let stays = |run: &Run| run.is_bare || run.is_history() && self.is_late();
        let is_free = |run: &Run| !stays(run) && !self.merges.iter().any(|merge| merge.reads(run));
        let rows = |inputs: &[Arc<Run>]| inputs.iter().map(|run| run.shape.rows).sum();
        if let Some(chosen) = compaction::choose(self.now.of_changes(), self.grain.fan_in as usize, is_free) {
            let inputs = self.now.with(self.now.of_changes()[chosen].into());
            let writer = self.new.begin(rows(&inputs.runs), true);
            return Some(Merge::new(inputs, writer, None));
        }
        let inputs = compaction::choose_history(self.now.of_history(), &self.grain, is_free)?;
        let writer = self.new.begin_history(rows(&inputs), true);
        Some(Merge::new(self.now.with(inputs.into()), writer, None))
    }

    /// The run of a merge takes the place of its inputs.
    fn replace(&mut self, merge: &Merge, new: Run) {
        let first = self.now.of_changes().iter().position(|run| merge.reads(run));
        let mut runs: Vec<Arc<Run>> = self.all().iter().filter(|run| !merge.reads(run)).cloned().collect();
        let history = runs.partition_point(|run| run.is_history());
        let newest_batch = merge.inputs.runs.last().map_or(0, |run| run.newest_batch);
        let oldest_id = merge.inputs.runs.iter().map(|run| run.oldest_id).min().unwrap_or(0);
        runs.insert(history + first.unwrap_or(0), Arc::new(Run { newest_batch, oldest_id, ..new }));
        self.set(runs);
    }

    fn set(&mut self, runs: Vec<Arc<Run>>) {
        self.switch_to(self.now.with(runs.into()));
    }

    fn switch_to(&mut self, new: Snapshot) {
        let old = core::mem::replace(&mut self.now, new);
        self.earlier.retain(|earlier| earlier.list.strong_count() > 0);
        self.earlier.push(Earlier { list: Arc::downgrade(&old.runs), first_place: old.first_place() });
        self.charting.is_due = true;
        self.choose_topics();
    }
}

/// What keeps the next start short (G45, G47).
impl Runs {
    pub(crate) fn prepare_starts(&mut self) {
        self.prepares_starts = true;
        self.choose_topics();
    }

    /// One step of an atlas that owes entries, or `at_leisure` of any. True if it did something.
    pub(crate) fn chart(&mut self, at_leisure: bool, tables: &dyn KeyTables, disk: &mut Disk) -> bool {
        // A replay grows longer for as long as the checkpoint waits for the disk (G38).
        if !self.prepares_starts || !self.new.tags_pages || self.history.is_writing_checkpoint() {
            return false;
        }
        if !self.is_late() && core::mem::take(&mut self.charting.is_due) {
            let full_merge =
                self.merges.iter().find(|merge| merge.is_full()).map_or(0, |it| it.writer.run.id);
            let spent = self.charting.plan(&Survey { now: &self.now, tables, full_merge }, &mut self.new);
            self.retire_atlases(&spent);
            self.choose_topics();
        }
        match self.charting.step(at_leisure, tables, &self.grain, disk) {
            Finishing::Waits => return false,
            Finishing::Moved => {}
            Finishing::Done(Charted { atlas, replaces }) => {
                self.push(atlas);
                self.retire_atlases(&replaces);
            }
        }
        true
    }

    pub(crate) fn is_charting(&self) -> bool {
        self.charting.writers().next().is_some()
    }

    /// A checkpoint is active, so no start needs memos about what has gone before it.
    pub(crate) fn note_active(&mut self) {
        self.memos.note_active();
        self.choose_topics();
    }

    /// This search has found its row. Returns how many more reads it would take in a replay (G21).
    pub(crate) fn note_found(&mut self, name: &Name, search: &Search) -> u64 {
        let run = search.read_run();
        if run.is_history() && run.oldest_id > self.charted_through {
            self.memos.add_absent(name);
            return 0;
        }
        search.late_reads(&self.grain)
    }

    /// The same at most for any row that a start does not load.
    pub(crate) fn late_reads_max(&self) -> u64 {
        self.now.late_reads_down_to(0, &self.grain)
    }

    fn retire_atlases(&mut self, ids: &[u64]) {
        if ids.is_empty() {
            return;
        }
        let of_rows = self.now.atlases_of(AtlasKind::Rows).filter(|atlas| ids.contains(&atlas.id));
        self.memos.keep_former(former_of(of_rows));
        self.set_atlases(self.now.atlases.iter().filter(|atlas| !ids.contains(&atlas.id)).cloned().collect());
    }

    /// This merge has written the run `id`. Memos stay about its inputs, but not for the entities that it has dropped.
    fn keep_former_inputs(&mut self, merge: &mut Merge, id: u64) {
        let large = merge.inputs.runs.iter().filter(|run| run.is_large(&self.grain));
        let atlases = self.now.atlases_of(AtlasKind::Rows).filter(|atlas| merge.is_full() && atlas.id < id);
        let former = former_of(large.chain(atlases));
        // Any merge may drop rows that came from an earlier former run.
        if !former.ids.is_empty() || !merge.dropped.is_empty() {
            self.memos.keep_former(Former { dropped: core::mem::take(&mut merge.dropped), ..former });
        }
    }

    /// The full merge with this id has ended.
    fn drop_atlases_below(&mut self, id: u64, disk: &mut Disk) {
        self.charting.give_up_below(id, disk);
        self.set_atlases(self.now.atlases.iter().filter(|atlas| atlas.id > id).cloned().collect());
    }

    fn set_atlases(&mut self, atlases: Arc<[Arc<Run>]>) {
        self.switch_to(Snapshot { atlases, ..self.unpinned() });
    }

    /// Memos are about all that the next start may leave bare, whichever checkpoint it begins from.
    fn choose_topics(&mut self) {
        if !self.prepares_starts {
            return;
        }
        let mut topics = Topics::default();
        let large = self.now.of_changes().iter().filter(|run| run.is_large(&self.grain));
        let written = self.now.atlases.iter().chain(large).map(Arc::as_ref);
        for run in written.chain(self.charting.writers().map(|writer| &writer.run)) {
            match run.atlas_kind() {
                Some(AtlasKind::Keys) => topics.has_keys = true,
                kind => {
                    topics.ids.push(run.id);
                    topics.tags.join(run.shape.tags);
                    self.charted_through = self.charted_through.max(kind.map_or(0, |_| run.id));
                }
            }
        }
        for merge in self.merges.iter().filter(|merge| merge.may_be_large(&self.grain)) {
            topics.ids.push(merge.writer.run.id);
            merge.inputs.runs.iter().for_each(|run| topics.tags.join(run.shape.tags));
        }
        self.memos.turn_to(topics);
    }
}

fn former_of<'a>(runs: impl Iterator<Item = &'a Arc<Run>>) -> Former {
    let mut former = Former::default();
    for run in runs {
        former.ids.push(run.id);
        former.tags.join(run.shape.tags);
    }
    former
}

/// A start that leaves runs or tables bare (G46).
impl Runs {
    /// Whether a search finds this run's rows without its filter or its fingerprints.
    pub(crate) fn may_stay_bare(&self, run: &Run) -> bool {
        let has_it = |atlas: &Arc<Run>| atlas.members.contains(&Member::of_run(run.id));
        run.is_large(&self.grain) || self.now.atlases_of(AtlasKind::Rows).any(has_it)
    }

    /// It has all its runs and atlases, and a late index will come. These memos lie in its log.
    pub(crate) fn await_late_index(&mut self, memos: &[Vec<u8>]) {
        let of_changes = self.now.of_changes().iter().filter(|run| run.is_bare);
        let topics = of_changes.chain(self.now.atlases_of(AtlasKind::Rows));
        let ids: Vec<u64> =
            topics.map(|run| run.id).filter(|_| !canary::armed(Canary::AnyMemoCounts)).collect();
        self.absences = Some(Absences::of(memos, &ids, self.now.order));
    }

    pub(crate) fn is_late(&self) -> bool {
        self.absences.is_some()
    }

    /// A memo says that none of these keys is live under a lower number.
    pub(crate) fn lowest_live(&self, keys: StripeKeys) -> u64 {
        self.absences.as_ref().map_or(0, |absences| absences.lowest_live(keys))
    }

    /// The late index has brought the whole runs of the start, and their filter.
    pub(crate) fn complete(&mut self, of_start: &Snapshot, filter: NewFilter) {
        assert!(self.absences.take().is_some(), "G46: no late index was awaited");
        self.switch_to(self.now.completed_by(of_start));
        self.history.replace_filter(filter, of_start, &self.now);
        self.plan_merges();
    }
}

/// A merge reads so many rows for each that a new run brings. So it ends before the log has grown by much.
const MERGED_FOR_A_ROW: i64 = 8;

/// An atlas gets so many entries for each row that a new run brings.
const CHARTED_FOR_A_ROW: u64 = 8;

const MERGES_MAX: usize = 3;

const HISTORY_BYTES_MIN: u64 = 2 << 20;
