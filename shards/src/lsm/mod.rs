//! The [`Store`] of one shard: a log-structured merge tree (LSM) of its entities.
//!
//! An entity that is in use has a *record* in the memtable. While all of them fit, that is the whole store. Later the
//! memtable is a cache, and each entity has *rows* in sorted runs on the disk:
//! * **Written.** A changed record becomes a row when the cache needs room, or at a checkpoint. Batches of rows become
//!   runs. A record may leave the cache once its row is in one. History goes to its own runs without a record.
//! * **Found.** A look-up asks the memtable, and then the filters of the runs. A match costs the read of one page.
//! * **Merged.** Runs of like size become one, which has only the newest row of each entity.
//! * **Loaded.** A checkpoint lists its runs. A start reads their summaries, and leaves the rows on the disk.
//!
//! The head of `runs/mod.rs` names the file of each step.
//!
//! | file | is |
//! |---|---|
//! | `memtable/` | the records in memory: loads, spills and eviction |
//! | `runs/` | the sorted runs on the disk, and their compaction |
//! | `due.rs` | when the shard asks for a checkpoint |
//! | `hints.rs` | whether it guesses the entities of a stripe |
//! | `disk.rs` | requests to the disk, also those for the Warden's cold keys |
//! | `intake.rs` | a checkpoint that is larger than memory comes in |
//! | `warming.rs` | a start loads what has changed last |
//! | `export.rs` | the entities go into a checkpoint |
//! | `scan.rs` | a walk over all entities |
//! | `scrub.rs` | the search for damage in memory, and the comparison of rows with their sum |
//!
//! It knows no slots. `shard/waits.rs` decides when a slot waits for it.

pub mod disk;
mod due;
pub(crate) mod export;
mod hints;
pub(crate) mod intake;
pub(crate) mod memtable;
pub(crate) mod runs;
mod scan;
mod scrub;
mod warming;

use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::Name;
use crate::budget::Budget;
use assize_domain::DomainRegistry;
use assize_wire::checkpoint::ENTITY_HEAD_BYTES;
use assize_wire::large::LARGE_STATE_BYTES_MAX;
use disk::{Damage, Disk, Place, RunRecord, Ticket};
use due::Done;
use intake::Intake;
use memtable::Entities;
pub use memtable::MemoryPool;
use runs::Snapshot;
pub use scan::Scanned;

/// The entities whose home is one shard, wherever they lie.
pub struct Store {
    pub(crate) entities: Entities,
    pub(crate) disk: Disk,
    pub(crate) budget: Budget,
    /// The pool that it joins once a module has partitions.
    offered_pool: Option<Arc<MemoryPool>>,
    /// Whether any domain reaches.
    pub(crate) reaches: bool,
    pub(crate) state_bytes_max: usize,
    /// The most that the row of a state takes that lies in its record.
    pub(crate) row_bytes: usize,
    /// Entities of its checkpoint that a start had no room for.
    pub(crate) intake: Option<Intake>,
    /// The runs of the last checkpoint that it took or started from.
    pub(crate) listed: Option<Snapshot>,
    /// What it had done when the last checkpoint began (G21).
    checkpointed: Done,
    pub(crate) hints: hints::Hints,
    pub(crate) scans: scan::Scans,
    scrub: scrub::Cursor,
}

/// What a shard has on its disk, and how often it needed that since this start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StorageCounts {
    /// Live keys that have left the ring.
    pub cold_keys: u64,
    /// Records that were read to look for such keys.
    pub key_reads: u64,
    /// Records of entities in memory.
    pub cached: u64,
    /// Entities that were looked for in the runs.
    pub loads: u64,
    /// Pages that were read for them.
    pub page_reads: u64,
    /// Entities that were created as history.
    pub history_rows: u64,
    /// Runs.
    pub runs: u64,
    /// Spills that were begun.
    pub spills: u64,
    /// Merges that have ended.
    pub merges: u64,
    /// The full ones of them.
    pub full_merges: u64,
    /// Whether a merge is under way.
    pub is_merging: bool,
    /// Times that a slot had to wait for room in the ring or the cache.
    pub waits: u64,
    /// Bytes of memory for summaries and tables of cold keys.
    pub summary_bytes: u64,
}

impl Store {
    pub(crate) fn new(capacity: u32, state_bytes_max: usize, seed: u64, budget: Budget) -> Store {
        Store {
            entities: Entities::new(capacity, state_bytes_max, seed, &budget),
            disk: Disk::default(),
            budget,
            offered_pool: None,
            reaches: false,
            state_bytes_max,
            row_bytes: ENTITY_HEAD_BYTES + state_bytes_max,
            intake: None,
            listed: None,
            checkpointed: Done::default(),
            hints: hints::Hints::default(),
            scans: scan::Scans::default(),
            scrub: scrub::Cursor::default(),
        }
    }

    /// From now on states may fill their records to the end, and outgrow them (A8).
    pub(crate) fn allow_large_states(&mut self) {
        if self.state_bytes_max < LARGE_STATE_BYTES_MAX {
            self.row_bytes = memtable::record_bytes(self.state_bytes_max);
            self.state_bytes_max = LARGE_STATE_BYTES_MAX;
        }
    }

    /// Prepares for these domains. The events of one that reaches ask for checkpoints so often that only small ones can
    /// be whole (G28).
    pub(crate) fn fit_domains(&mut self, domains: &DomainRegistry) {
        self.reaches = domains.reaches().next().is_some();
        if self.reaches || domains.fuel_gauge().is_some() {
            self.allow_large_states();
        }
        if let Some(pool) = self.offered_pool.take_if(|_| domains.have_partitions()) {
            self.join_pool(pool);
        }
        if self.reaches {
            // History that has got records would only keep the others apart.
            let divisor = if domains.have_history() { 8 } else { 1 };
            self.keep_whole_at_most(self.budget.grain.whole_entities.div_ceil(divisor));
        }
    }

    /// A module has spent this for a slot. If that asks for checkpoints, only small ones can be whole (G21, G28).
    pub(crate) fn count_fuel(&mut self, fuel: u64) {
        self.entities.cache.counts.fuel += fuel;
        let grain = &self.budget.grain;
        if self.entities.cache.whole_max > grain.whole_entities
            && Done::of(&self.entities).since(self.checkpointed).is_much_work(grain)
        {
            self.keep_whole_at_most(grain.whole_entities);
        }
    }

    fn keep_whole_at_most(&mut self, entities: u32) {
        // Whoever gives all memory may have no disk.
        if self.budget.entities < Budget::ALL.entities {
            self.entities.cache.whole_max = entities;
            self.entities.fit_budget();
        }
    }

    /// From now on it shares its budget for entities with the other shards that join this pool (G29).
    pub fn join_pool(&mut self, pool: Arc<MemoryPool>) {
        self.entities.join_pool(pool);
    }

    /// The same from the first module on that has partitions.
    pub fn offer_pool(&mut self, pool: Arc<MemoryPool>) {
        self.offered_pool = Some(pool);
    }

    /// One step each of spilling, writing and compaction. True if any did something.
    pub(crate) fn make_room(&mut self, at_leisure: bool) -> bool {
        let Store { entities, disk, .. } = self;
        let has_moved = entities.spill();
        let has_written = entities.runs.write_changes(disk)
            | entities.write_ordered(disk)
            | entities.write_history(disk)
            | entities.runs.merge(at_leisure, disk);
        if has_written {
            entities.runs.plan_merges();
            entities.look_again();
            if self.reaches {
                warming::note_unwarmed(entities);
            }
        }
        has_moved || has_written
    }

    /// The next record for its log of runs: of changes, or else `of_merge`. A merge may wait for space for ever.
    pub fn poll_run_record(&mut self, of_merge: bool) -> Option<RunRecord> {
        self.disk.writes[usize::from(of_merge)].pop_front()
    }

    /// Whether there is one.
    #[must_use]
    pub fn has_run_record(&self, of_merge: bool) -> bool {
        !self.disk.writes[usize::from(of_merge)].is_empty()
    }

    /// Such a record is durable, and was read back (G18); or it cannot be read there.
    pub fn handle_run_written(&mut self, ticket: Ticket, place: Result<Place, Place>) {
        if let Some(place) = self.disk.unless_damaged(place.map_err(Damage::Disk)) {
            self.disk.handle_written(ticket, place);
        }
    }

    /// Its runs get ids above this one. No two starts may use the same.
    pub fn number_runs_above(&mut self, id: u64) {
        let runs = &mut self.entities.runs;
        assert!(id >= runs.new.last_id, "G44: the ids of runs fall from {} to {id}", runs.new.last_id);
        runs.new.last_id = id;
    }

    /// Where the first record lies that it still wants of its log of runs (G16).
    #[must_use]
    pub fn first_run_place(&self) -> Option<Place> {
        self.entities.runs.first_place(&self.disk)
    }

    /// The runs of the last checkpoint that it took or started from, if that has any.
    pub fn take_listed_runs(&mut self) -> Option<Snapshot> {
        self.listed.take()
    }

    /// Whether memory knows that this is not the payload of a run's record (E8).
    #[must_use]
    pub fn refutes(&self, run: u64, number: u64, payload: &[u8]) -> bool {
        self.entities.runs.refutes(run, number, payload)
    }

    /// What it cannot go on after, told once.
    pub fn poll_damage(&mut self) -> Option<Damage> {
        self.disk.damage.take().or_else(|| self.entities.cache.damage.take())
    }

    /// Whether it may do more at leisure.
    #[must_use]
    pub fn has_leisure_work(&self) -> bool {
        self.entities.runs.compaction.is_merging()
    }

    /// Whether its entities have turned to runs.
    #[must_use]
    pub fn has_runs(&self) -> bool {
        self.entities.cache.is_on
    }

    /// Bytes of rows that are not written yet, at most.
    #[must_use]
    pub fn unwritten_row_bytes(&self) -> u64 {
        let changed: u64 = if self.has_runs() { self.entities.changed_records().into() } else { 0 };
        changed * self.row_bytes as u64
            + self.entities.overflow.bytes.min(changed * self.state_bytes_max as u64)
            + self.entities.runs.changes.unwritten_bytes()
            + self.entities.runs.history.unwritten_bytes()
    }

    /// Whether the entities of its stripes are worth guessing. Homes turn to runs at about the same time.
    #[must_use]
    pub fn gives_hints(&self) -> bool {
        self.has_runs() && self.budget.prewarm
    }

    /// Begins to load entities that are at home here, as far as there is room for them.
    pub fn warm(&mut self, names: &[Name]) {
        for names in names.chunks(64).filter(|_| self.intake.is_none()) {
            if self.entities.takes_hints() {
                self.entities.warm(names);
            }
        }
    }

    /// Whether it is still taking in the entities of its checkpoint.
    #[must_use]
    pub fn is_starting(&self) -> bool {
        self.intake.is_some()
    }

    /// Has all runs written anew, without the rows that later ones have replaced (U14).
    pub fn purge(&mut self) {
        self.entities.runs.purge();
    }

    /// Whether that is still under way.
    #[must_use]
    pub fn is_purging(&self) -> bool {
        let compaction = &self.entities.runs.compaction;
        compaction.is_purge_due || compaction.is_merging_all()
    }

    /// Whether no further slot may begin: for want of room (G4), or because the next checkpoint is due and the disk
    /// has not taken the rows of the last one (G38).
    pub(crate) fn must_wait(&self, may_evict: bool) -> bool {
        self.entities.must_wait(may_evict)
            || self.entities.is_writing_checkpoint() && self.replay_hundredths() >= 100
    }

    /// Whether it asks for a checkpoint.
    pub(crate) fn wants_checkpoint(&self) -> bool {
        let frees_log = || Done::of(&self.entities).since(self.checkpointed).frees_log(&self.entities);
        self.intake.is_none() && (self.replay_hundredths() >= 100 || self.has_runs() && frees_log())
    }

    /// How long a replay from the last checkpoint would take, in hundredths of what makes it ask for the next one
    /// (G21).
    #[must_use]
    pub fn replay_hundredths(&self) -> u64 {
        let done = Done::of(&self.entities).since(self.checkpointed);
        done.replay_hundredths(&self.budget.grain, self.reaches)
    }

    /// A checkpoint begins.
    pub(crate) fn note_checkpoint(&mut self) {
        self.checkpointed = Done::of(&self.entities);
        self.entities.forget_unwarmed();
    }

    /// The shard was just restored. If its domains reach, it loads what has changed last (G31). `read_all` gives the
    /// blocks of each place, and may read them at once.
    pub fn warm_up(&mut self, read_all: impl FnMut(&[Place]) -> Option<Vec<Vec<u8>>>) {
        if self.reaches {
            warming::warm_up(&mut self.entities, read_all);
            warming::note_unwarmed(&mut self.entities);
        }
    }

    /// What it has on its disk.
    pub(crate) fn counts(&self) -> StorageCounts {
        let counts = self.entities.cache.counts;
        let runs = &self.entities.runs;
        StorageCounts {
            cached: self.entities.records().into(),
            loads: counts.loads,
            page_reads: counts.pages_read,
            history_rows: runs.history.appended,
            runs: runs.all().len() as u64,
            spills: counts.spills,
            merges: runs.compaction.ended,
            full_merges: runs.compaction.ended_full,
            is_merging: runs.compaction.is_merging(),
            summary_bytes: runs.summary_bytes(),
            ..StorageCounts::default()
        }
    }

    /// Panics when a promise of the memtable or of the runs is broken. [`Store::check_rows`] reads the disk, too.
    pub(crate) fn check_invariants(&self) {
        self.entities.check_invariants();
        self.entities.check_cache();
        self.entities.runs.check_invariants();
    }
}
