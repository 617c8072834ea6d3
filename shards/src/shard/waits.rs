//! When a slot waits for the disk or for room, and what ends that wait (G3, G4).
//!
//! Whoever drives a shard with less than [`crate::Budget::ALL`] calls [`Shard::tend`] while that has something to do,
//! carries out the reads and writes, and tells of each durable record of keys.

use assize_wire::stripe::Stripe;
use assize_wire::{ShardId, Slot};

use super::Shard;
use crate::arbiter::ChosenStripe;
use crate::lsm::disk::{Damage, DiskRead, Place};
use crate::warden::{KeysAt, TablePiece};
use crate::{Name, StorageCounts};

/// What the next slot waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wait {
    /// The oldest keys of the ring must become durable.
    Keys,
    /// The cache is full, there are too many runs, or a checkpoint is far behind.
    Room,
    /// A read, or an earlier stripe.
    Other,
}

/// The slots that have waited for room in memory.
#[derive(Default)]
pub(super) struct Delays {
    count: u64,
    last: Slot,
}

/// Reads and writes.
impl Shard {
    /// The next thing to be read.
    pub fn poll_disk_read(&mut self) -> Option<DiskRead> {
        if self.begin_loads() {
            self.wake();
        }
        self.store.disk.reads.pop_front()
    }

    /// True if a load has ended without a read, which a turn may have waited for.
    fn begin_loads(&mut self) -> bool {
        let has_ended: bool = self.store.entities.begin_loads(&mut self.store.disk);
        if has_ended {
            self.home.end_opening(&self.store.entities, &mut self.outbox, &mut self.counters);
        }
        has_ended
    }

    /// What a read has brought: a record's payload, or blocks. Nothing if it has failed.
    pub fn handle_disk_read(&mut self, read: &DiskRead, bytes: Option<&[u8]>) {
        if self.store.entities.handle_page(read, bytes, &mut self.store.disk) {
            self.home.end_opening(&self.store.entities, &mut self.outbox, &mut self.counters);
        } else {
            self.store.disk.handle_read(read, bytes);
        }
        self.wake();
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
            self.store.disk.damage.get_or_insert(Damage::Disk(place));
        }
    }
}

/// Chores.
impl Shard {
    /// One short step of each chore that is due. `at_leisure`, merges go on that owe nothing. True if it did something.
    pub fn tend(&mut self, at_leisure: bool) -> bool {
        if !self.store.has_runs() && self.store.intake.is_none() {
            return false;
        }
        let may_evict: bool = self.timers.has_seen_all();
        let mut any: bool = self.store.take_in();
        if any && !self.store.is_starting() {
            // The index of timers has not seen the rows that went past the cache (G40).
            self.timers.ask_again();
        }
        any |= self.store.serve_scans(&self.logic);
        any |= self.timers.walk(&mut self.store, &self.rules);
        any |= (may_evict && self.store.entities.evict(|at, name, hash| self.timers.release(at, name, hash)))
            | self.store.make_room(at_leisure);
        any |= self.begin_loads();
        // A loan that came back may have removed an entity. That makes room without any chore.
        any |= self.waits == Some(Wait::Room) && !self.store.must_wait(self.timers.has_seen_all());
        if any {
            self.wake();
        }
        any
    }

    /// Whether it has runs or cold keys.
    #[must_use]
    pub fn has_outgrown_memory(&self) -> bool {
        self.store.has_runs() || self.warden.cold_keys() > 0
    }

    /// Whether a slot waits for its checkpoint to get on, which then ignores its pace (G4).
    #[must_use]
    pub fn waits_for_room(&self) -> bool {
        matches!(self.waits, Some(Wait::Keys | Wait::Room))
    }

    /// Whether a slot or the start waits for what the disk does (E15).
    #[must_use]
    pub fn waits_for_disk(&self) -> bool {
        self.waits.is_some() || self.store.is_starting() || self.home.waits_for_disk(&self.store.entities)
    }

    /// Whether this is a piece of the table of the cold keys `first .. next`.
    #[must_use]
    pub fn vouches_for_table(&self, keys: (u64, u64), piece: u32, payload: &[u8]) -> bool {
        self.warden.vouches_for_table(keys, piece as usize, payload)
    }

    /// Whether it asks for a checkpoint.
    #[must_use]
    pub fn wants_checkpoint(&self) -> bool {
        self.taking.is_none() && self.store.wants_checkpoint()
    }

    /// One step of a pass over clean records, summaries and tables of cold keys (G19). False when the pass is over.
    pub fn scrub(&mut self) -> bool {
        self.store.scrub(|piece| self.warden.is_piece_intact(piece))
    }

    /// What it has on its disk.
    #[must_use]
    pub fn storage_counts(&self) -> StorageCounts {
        let counts = self.store.counts();
        let cold_keys = self.warden.cold_keys();
        let key_reads = self.warden.records_read;
        let summary_bytes = counts.summary_bytes + self.warden.cold_bytes();
        StorageCounts { cold_keys, key_reads, waits: self.delays.count, summary_bytes, ..counts }
    }

    /// Something has happened that the next slot, or the checkpoint, may have waited for.
    pub(crate) fn wake(&mut self) {
        self.waits = None;
        if let Some(taking) = &mut self.taking {
            taking.waits = false;
        }
        self.advance();
    }

    /// The next slot is not examined until something has changed.
    pub(super) fn wait_for(&mut self, why: Wait) {
        let slot = self.window.examining().slot();
        if why != Wait::Other && self.delays.last != slot {
            self.delays = Delays { count: self.delays.count + 1, last: slot };
        }
        self.waits = Some(why);
    }

    /// Lets the next slot begin if there is room (G4), and it is known which keys have expired by then (G8). Otherwise
    /// the slot waits, and this returns false.
    pub(super) fn may_begin(&mut self) -> bool {
        let work = self.window.examining();
        if work.has_begun {
            return true;
        }
        let manifest = &work.ordered.manifest;
        let needs_keys = || work.unjudged != 0 || work.checkpoint || manifest.list().is_some();
        let why: Wait = if self.store.intake.is_some() {
            Wait::Other
        } else if self.may_spill && self.store.must_wait(self.timers.has_seen_all()) {
            Wait::Room
        } else if needs_keys() && !self.warden.expire_cold(manifest.time, &mut self.store.disk) {
            Wait::Other
        } else {
            self.window.examining_mut().has_begun = true;
            return true;
        };
        self.wait_for(why);
        false
    }

    #[inline]
    pub(crate) fn turn_to_runs_when_due(&mut self) {
        self.store.entities.take_from_pool();
        // A checkpoint of an earlier slot must be one that the version before reads.
        if self.taking.is_none() {
            self.may_spill |= self.logic.engine().has_runs();
            self.store.entities.runs.new.engine = self.logic.engine();
        }
        if self.may_spill
            && self.store.entities.outgrow()
            && self.own.examining.is_none()
            && !self.home.has_held_turn()
        {
            self.turn_to_runs();
        }
    }

    pub(crate) fn turn_to_runs(&mut self) {
        self.store.entities.turn_to_runs();
        self.rules.takes_turns = true;
        self.may_spill = true;
    }
}

/// Pre-warming (G11).
impl Shard {
    /// Tells `found` the entities that the events of a stripe will probably need, and their homes.
    pub fn guess_entities(&mut self, stripe: &[u8], found: impl FnMut(ShardId, Name)) {
        let count: u32 = Stripe::parse(stripe).map_or(0, |stripe| stripe.head.events);
        if !self.store.hints.pay_for(count, self.store.entities.cache.counts.claimed_loads) {
            return;
        }
        let events = ChosenStripe::contents_of(stripe, count).events;
        self.own.examiner.guess_entities(events, &self.rules, &self.logic, found);
    }
}
