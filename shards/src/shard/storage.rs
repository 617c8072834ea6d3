//! A shard and its disk (G3, G4): what it asks for, what it waits for, and the chores that keep it within its budget.
//!
//! Whoever drives a shard with less than [`crate::Budget::ALL`] calls [`Shard::tend`] while that has something to do,
//! carries out the reads and writes, and tells of each durable record of keys.

use assize_wire::stripe::Stripe;
use assize_wire::{EngineVersion, ShardId};

use super::Shard;
use crate::Name;
use crate::arbiter::Rules;
use crate::disk::{Damage, DiskRead, Place, RunRecord, Ticket};
use crate::runs::Snapshot;
use crate::warden::{KeysAt, TablePiece};

/// What the next slot waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wait {
    /// The oldest keys of the ring must become durable.
    Keys,
    /// The cache is full, or there are too many runs.
    Room,
    /// A read, or an earlier stripe.
    Other,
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

/// Reads and writes.
impl Shard {
    /// The next thing to be read.
    pub fn poll_disk_read(&mut self) -> Option<DiskRead> {
        if self.begin_loads() {
            self.wake();
        }
        self.disk.reads.pop_front()
    }

    /// True if a load has ended without a read, which a turn may have waited for.
    fn begin_loads(&mut self) -> bool {
        let has_ended: bool = self.entities.begin_loads(&mut self.disk);
        if has_ended {
            self.end_opening();
        }
        has_ended
    }

    /// What a read has brought: a record's payload, or blocks. Nothing if it has failed.
    pub fn handle_disk_read(&mut self, read: &DiskRead, bytes: Option<&[u8]>) {
        if self.entities.handle_page(read, bytes, &mut self.disk) {
            self.end_opening();
        } else {
            self.disk.handle_read(read, bytes);
        }
        self.wake();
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
        self.entities.runs.next_id = id;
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

    /// A record of its keys is durable. They may turn cold (G5).
    pub fn handle_keys_stored(&mut self, record: KeysAt) {
        self.warden.handle_stored(record);
        self.wake();
    }

    /// While a slot waits for keys to become durable: how many can be written now, however few they are.
    #[must_use]
    pub fn keys_awaited(&self) -> Option<u64> {
        (self.waits == Some(Wait::Keys)).then(|| self.warden.writable())
    }

    /// The next piece of a table of cold keys, for the log of keys. Nothing is lost if it is not written.
    pub fn poll_table_piece(&mut self) -> Option<TablePiece> {
        self.may_spill.then(|| self.warden.poll_table_piece())?
    }

    /// Whether there is one.
    #[must_use]
    pub fn has_table_piece(&self) -> bool {
        self.may_spill && self.warden.has_table_piece()
    }

    /// What was written of its keys is not what it gave out. Cold ones cannot be written again from memory (G9).
    pub fn handle_keys_spoilt(&mut self, place: Place) {
        if self.warden.has_unsaved_cold() {
            self.disk.damage.get_or_insert(Damage::Disk(place));
        }
    }

    /// What it cannot go on after, told once.
    pub fn poll_damage(&mut self) -> Option<Damage> {
        self.disk.damage.take().or_else(|| self.entities.cache.damage.take())
    }
}

/// Chores.
impl Shard {
    /// One short step of each chore that is due. `at_leisure`, merges go on that owe nothing. True if it did something.
    pub fn tend(&mut self, at_leisure: bool) -> bool {
        if !self.has_runs() && self.intake.is_none() {
            return false;
        }
        let may_evict: bool = self.timers.has_seen_all();
        let mut any: bool = self.take_in() | self.serve_scans() | self.walk_for_timers();
        any |= (may_evict && self.entities.evict()) | self.entities.spill();
        let Shard { entities, disk, .. } = self;
        if entities.runs.write(disk) | entities.runs.merge(at_leisure, disk) {
            entities.runs.plan_merges();
            entities.look_again();
            any = true;
        }
        any |= self.begin_loads();
        // A loan that came back may have removed an entity. That makes room without any chore.
        any |= self.waits == Some(Wait::Room) && !self.entities.must_wait(self.timers.has_seen_all());
        if any {
            self.wake();
        }
        any
    }

    /// Whether [`Shard::tend`] may do more at leisure.
    #[must_use]
    pub fn has_leisure_work(&self) -> bool {
        self.entities.runs.is_merging()
    }

    /// Whether its entities have turned to runs.
    #[must_use]
    pub fn has_runs(&self) -> bool {
        self.entities.cache.is_on
    }

    /// Whether it has runs or cold keys.
    #[must_use]
    pub fn has_outgrown_memory(&self) -> bool {
        self.has_runs() || self.warden.cold_keys() > 0
    }

    /// Whether a slot waits for its checkpoint to get on, which then ignores its pace (G4).
    #[must_use]
    pub fn waits_for_room(&self) -> bool {
        matches!(self.waits, Some(Wait::Keys | Wait::Room))
    }

    /// Whether it asks for a checkpoint: to bound the reads of a replay (G21), or to free its log (G16).
    #[must_use]
    pub fn wants_checkpoint(&self) -> bool {
        if !self.has_runs() || self.taking.is_some() || self.intake.is_some() {
            return false;
        }
        let ((touched, merged), now) = (self.checkpointed, self.since_start());
        now.0 - touched >= self.budget.grain.checkpoint_entities.into()
            || now.1 > merged
            || now.0 > touched && self.entities.runs.wants_full_merge(self.entities.present())
    }

    /// Entities that slots have loaded or newly changed, and full merges.
    pub(crate) fn since_start(&self) -> (u64, u64) {
        let counts = self.entities.cache.counts;
        (counts.claimed_loads.max(counts.newly_changed), self.entities.runs.merged[1])
    }

    /// Bytes of rows that are not written yet, at most.
    #[must_use]
    pub fn unwritten_row_bytes(&self) -> u64 {
        let row_bytes = (assize_wire::checkpoint::ENTITY_HEAD_BYTES + self.state_bytes_max) as u64;
        let changed: u64 = if self.has_runs() { self.entities.changed_records().into() } else { 0 };
        changed * row_bytes + self.entities.runs.unwritten().1
    }

    /// What it has on its disk.
    #[must_use]
    pub fn storage_counts(&self) -> StorageCounts {
        let (counts, runs) = (self.entities.cache.counts, &self.entities.runs);
        StorageCounts {
            cold_keys: self.warden.cold_keys(),
            key_reads: self.warden.records_read,
            cached: self.entities.records().into(),
            loads: counts.loads,
            page_reads: counts.pages_read,
            runs: runs.all().len() as u64,
            spills: counts.spills,
            merges: runs.merged[0],
            full_merges: runs.merged[1],
            is_merging: runs.is_merging(),
            waits: self.slots_held,
            summary_bytes: runs.summary_bytes() + self.warden.cold_bytes(),
        }
    }

    /// Something has happened that the next slot, or the checkpoint, may have waited for.
    pub(crate) fn wake(&mut self) {
        self.waits = None;
        self.taking.iter_mut().for_each(|taking| taking.waits = false);
        self.advance();
    }

    pub(super) fn hold_back(&mut self, why: Wait) {
        self.slots_held +=
            u64::from(why != Wait::Other && self.held_slot != self.executed.0 + self.examined as u64 + 1);
        if why != Wait::Other {
            self.held_slot = self.executed.0 + self.examined as u64 + 1;
        }
        self.waits = Some(why);
    }

    /// Whether the next slot may begin: there is room (G4), and it is known which keys have expired by then (G8).
    pub(super) fn may_begin(&mut self) -> bool {
        let work = &self.slots[self.examined];
        let manifest = &work.ordered.manifest;
        let needs_keys = || work.stripe.is_some() || work.checkpoint || manifest.list().is_some();
        let why: Wait = if self.intake.is_some() {
            Wait::Other
        } else if self.may_spill && self.entities.must_wait(self.timers.has_seen_all()) {
            Wait::Room
        } else if needs_keys() && !self.warden.expire_cold(manifest.time, &mut self.disk) {
            Wait::Other
        } else {
            return true;
        };
        self.hold_back(why);
        false
    }

    #[inline]
    pub(crate) fn turn_to_runs_when_due(&mut self) {
        // A checkpoint of an earlier slot must be one that the version before reads.
        self.may_spill |=
            !self.may_spill && self.taking.is_none() && self.logic.engine() >= EngineVersion::V7;
        if self.may_spill && self.entities.outgrow() && self.examining.is_none() {
            self.turn_to_runs();
        }
    }

    pub(crate) fn turn_to_runs(&mut self) {
        self.entities.turn_to_runs();
        (self.rules.lends, self.may_spill) = (true, true);
    }
}

/// Pre-warming (G11).
impl Shard {
    /// Whether the entities of its stripes are worth guessing. Homes turn to runs at about the same time.
    #[must_use]
    pub fn gives_hints(&self) -> bool {
        self.has_runs() && self.budget.prewarm
    }

    /// Tells `found` the entities that the events of a stripe will probably need, and their homes.
    pub fn guess_entities(&mut self, stripe: &[u8], found: impl FnMut(ShardId, Name)) {
        let count: u32 = Stripe::parse(stripe).map_or(0, |stripe| stripe.head.events);
        self.rules.guess_entities(Rules::events_of(stripe, count).0, &self.logic, &mut self.scratch, found);
    }

    /// Begins to load entities that are at home here, as far as there is room for them.
    pub fn warm(&mut self, names: &[Name]) {
        for names in names.chunks(64).filter(|_| self.intake.is_none()) {
            if self.entities.takes_hints() {
                self.entities.warm(names);
            }
        }
    }
}
