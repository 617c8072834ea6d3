//! **Runs**: a shard's entities on the disk. A run is a list of *rows* that never changes, sorted by hash. Of an
//! entity's rows the one in the newest run counts. Runs are local: replicas compare and send entities, never runs.
//!
//! **A row is written** when the cache spills a changed record, or a checkpoint takes it. It joins a batch
//! (`changes.rs`). A new entity that will probably never change skips the cache, and joins a batch of history
//! (`history.rs`). A writer turns each batch into pages and a summary (`writer.rs`). Once all of that is durable and
//! was read back, the run joins the list (`list.rs`).
//!
//! **A row is found** through the summaries, which are all in memory (`run.rs`). Each run of changes has a Bloom
//! filter, and all history shares one. A search reads one page of each run that may have the row, the newest first
//! (`search.rs`). Walks read ranges of hashes from all runs (`range.rs`).
//!
//! **Rows are merged** when runs of like size pile up, or when the log has far more bytes than the entities need
//! (`compaction.rs`). A merge keeps the newest row of each entity, and its run replaces its inputs (`merge.rs`).
//!
//! **A start loads** the summary of each run that its checkpoint lists, and makes the filter of history anew. It
//! needs no row for that. The rows of a peer or a backup come in order, and go straight into a run (`ordered.rs`).
//!
//! | other file | is |
//! |---|---|
//! | `row.rs` | rows, pages and their order |
//! | `shape.rs` | the head of a summary |
//! | `page_list.rs`, `page_tags.rs` | which pages of a run may have a hash, and which kinds each has |
//! | `filter.rs` | which hashes a run of changes may have |
//! | `history_batch.rs`, `history_filter.rs`, `prints.rs` | rows of history in memory, and how one is found |
//! | `reading.rs` | the reads of one range |
//! | `version9.rs` | what engine version 9 stores beside that |
//! | `probe.rs` | the fuzzer's way in |

mod changes;
mod compaction;
mod filter;
mod history;
mod history_batch;
mod history_filter;
mod list;
mod merge;
mod ordered;
mod page_list;
mod page_tags;
mod prints;
mod probe;
mod range;
mod reading;
mod row;
mod run;
mod search;
mod shape;
mod version9;
mod writer;

use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_wire::EngineVersion;
use assize_wire::checkpoint::SumDigest;

pub use history::NewFilter;
pub(crate) use ordered::{Hashed, hashed_rows};
pub use ordered::{NotInOrder, PartRuns};
pub use probe::{ProbedRun, probe_run};
pub use range::Snapshot;
pub(crate) use range::{Amount, Total};
pub use reading::RangeRead;
pub(crate) use reading::{Reading, Walk};
pub(crate) use row::{Order, Row, Tags, sum_of};
pub(crate) use run::Run;
pub(crate) use search::{Search, Sought};

use crate::Name;
use crate::grain::Grain;
use crate::lsm::disk::{Disk, Place};
use crate::state::State;
use changes::Changes;
use compaction::Compaction;
use history::{History, Writing};
use list::RunList;
use ordered::OrderedRuns;
use writer::{Finishing, NewRuns, Writer};

/// The runs of one shard. Each field has one job, and this type passes finished runs between them.
#[derive(Debug)]
pub(crate) struct Runs {
    list: RunList,
    pub(crate) new: NewRuns,
    pub(crate) changes: Changes,
    pub(crate) history: History,
    pub(crate) ordered: OrderedRuns,
    pub(crate) compaction: Compaction,
}

impl Runs {
    pub(crate) fn new(order: Order, grain: Grain) -> Runs {
        Runs {
            list: RunList::new(Snapshot::empty(order, grain.range_pages)),
            new: NewRuns { grain, last_id: 0, engine: EngineVersion::FIRST },
            changes: Changes::new(order),
            history: History::default(),
            ordered: OrderedRuns::of_unknown_order(&grain),
            compaction: Compaction::new(grain),
        }
    }

    /// The runs as they are. A clone keeps their segments (G16).
    pub(crate) fn now(&self) -> &Snapshot {
        self.list.now()
    }

    pub(crate) fn all(&self) -> &[Arc<Run>] {
        &self.now().runs
    }

    /// Where the first record lies that is in a run, or will be, or that somebody reads (G16).
    pub(crate) fn first_place(&self, disk: &Disk) -> Option<Place> {
        let unfinished = self.writers().filter_map(Writer::first_place).chain(disk.places_written());
        unfinished.chain(self.list.first_place()).min()
    }

    /// Whether memory knows that this is not the payload of a run's record (E8).
    pub(crate) fn refutes(&self, id: u64, number: u64, payload: &[u8]) -> bool {
        self.now().refutes(id, number, payload)
            || self.writers().any(|writer| writer.run.refutes(id, number, payload))
    }

    /// Bytes of memory that the summaries take.
    pub(crate) fn summary_bytes(&self) -> u64 {
        self.all().iter().map(|run| run.summary_bytes()).sum::<u64>() + self.history.filter_bytes()
    }

    /// Panics when a promise of one of its parts is broken.
    pub(crate) fn check_invariants(&self) {
        self.list.check_invariants();
        self.changes.check_invariants();
        self.history.check_invariants();
        self.compaction.check_invariants(self.now());
        let is_unlisted = |writer: &Writer| self.all().iter().all(|run| run.id != writer.run.id);
        assert!(self.writers().all(is_unlisted), "G18: a run is listed that is still being written");
    }

    fn writers(&self) -> impl Iterator<Item = &Writer> {
        let of_batches = self.changes.writer.iter().chain(&self.history.writer);
        of_batches.chain(self.ordered.writers()).chain(self.compaction.writers())
    }
}

/// Writing.
impl Runs {
    /// Adds an entity that has no row anywhere to history (G24).
    #[inline(always)]
    pub(crate) fn append_history(&mut self, name: &Name, hash: u64, state: State<'_>) {
        self.history.append(name, hash, state, self.list.now());
    }

    /// One step of the oldest batch of changes. True if it did something.
    pub(crate) fn write_changes(&mut self, disk: &mut Disk) -> bool {
        match self.changes.write(&mut self.new, disk) {
            Finishing::Waits => return false,
            Finishing::Moved => {}
            Finishing::Done(run) => self.land(*run),
        }
        true
    }

    /// One step of the oldest batch of history. Returns what it adds to the sum of entities, unless it did nothing.
    pub(crate) fn write_history(&mut self, disk: &mut Disk) -> Option<SumDigest> {
        match self.history.write(self.list.now().order, &mut self.new, disk) {
            Writing::Waits => None,
            Writing::Moved(sum) => Some(sum),
            Writing::Done(run) => {
                self.land(*run);
                Some(SumDigest::EMPTY)
            }
        }
    }

    /// The runs are those of a checkpoint whose entities come to `total`. Appends their list, and returns them. A full
    /// merge begins here, because only now its result can be checked (G18).
    pub(crate) fn list(&mut self, total: Total, out: &mut Vec<u8>, disk: &mut Disk) -> Snapshot {
        self.all().iter().for_each(|run| run.listed().encode(out));
        self.compaction.plan_full_merge(self.list.now(), total, &mut self.new, disk);
        self.now().unpinned()
    }

    /// A batch has become this run.
    fn land(&mut self, run: Run) {
        self.compaction.owe_for(run.shape.rows);
        self.list.push(run);
    }
}

/// Finding.
impl Runs {
    /// Announces a call of [`Runs::may_have`].
    #[inline]
    pub(crate) fn prefetch(&self, name: &Name, hash: u64) {
        self.now().prefetch_filters(name, hash);
        self.history.prefetch(name, hash);
    }

    /// False if no run and no batch of history has a row of this entity.
    #[inline(always)]
    pub(crate) fn may_have(&self, name: &Name, hash: u64) -> bool {
        let now = self.now();
        now.changed_tags.has(name) && now.changes_with(name, hash, now.runs.len()).is_some()
            || self.history.may_have(name, hash, now)
    }

    /// Begins to look for the newest row of an entity.
    pub(crate) fn search(&self, name: Name) -> Search {
        let hash = self.now().order.hash(&name);
        Search::new(self.now(), name, self.history.unwritten_row(&name, hash))
    }
}

/// Merging.
impl Runs {
    /// Begins the merges that are due. Not while a start takes up runs, when it cannot give out ids yet.
    pub(crate) fn plan_merges(&mut self) {
        self.compaction.plan(self.list.now(), &mut self.new);
    }

    /// One step of a merge that owes rows, or `at_leisure` of any. True if one did something.
    pub(crate) fn merge(&mut self, at_leisure: bool, disk: &mut Disk) -> bool {
        self.compaction.step(at_leisure, &mut self.list, &self.history, disk)
    }

    /// Whether slots must wait for merges (G4).
    pub(crate) fn are_too_many(&self) -> bool {
        self.compaction.is_behind(self.now())
    }

    /// The next checkpoint begins a full merge, if there is any row (U14).
    pub(crate) fn purge(&mut self) {
        self.compaction.is_purge_due = !self.all().is_empty() || self.history.unwritten_count() > 0;
    }
}

/// Loading.
impl Runs {
    /// Takes up the next run of a checkpoint.
    pub(crate) fn restore(&mut self, run: Run) {
        assert!(self.writers().next().is_none(), "run {} is taken up after the start", run.id);
        self.list.push(run);
    }

    /// A start has taken up all those runs, and has made their filter. Nothing was looked up before.
    pub(crate) fn restore_filter(&mut self, filter: NewFilter) {
        self.history.restore(filter, self.list.now());
    }

    /// One step of a run of ordered rows that has got its last. Returns what that adds to the entities, unless it did
    /// nothing.
    pub(crate) fn write_ordered(&mut self, disk: &mut Disk) -> Option<Total> {
        match self.ordered.finish(disk) {
            Finishing::Waits => None,
            Finishing::Moved => Some(Total::default()),
            Finishing::Done((run, total)) => {
                self.list.push(Run { newest_batch: self.changes.landed(), ..*run });
                Some(total)
            }
        }
    }

    /// For a peer's checkpoint. It has so many rows at most, which rise in so many stretches (G42).
    pub(crate) fn begin_part(&mut self, rows_max: u64, stretches: u16, engine: EngineVersion) -> PartRuns {
        let new = NewRuns { engine, ..self.new };
        // Both write to one log, so their ids must differ.
        self.new.last_id += u64::from(stretches);
        PartRuns::new(self.now().order, new, rows_max, stretches)
    }
}
