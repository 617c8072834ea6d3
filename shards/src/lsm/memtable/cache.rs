//! The memtable as a cache of the runs (G10 to G14, G17).
//!
//! A shard begins with all its entities in memory, and a checkpoint writes all of them: that costs less than sorting
//! some. Once they fill half of its budget, it *turns to runs* for good. From then on a record is
//! * *changed*, until its row is taken by a spill or a checkpoint;
//! * *clean*, and may go once that row is in a run;
//! * or *loading*, from when somebody wants it until the runs have answered.
//!
//! Absent is a state here, too: such a record stays until it is evicted, and its row is a tombstone. Outside a claim,
//! an entity that no filter matches gets no record.
//!
//! Invariants, which `Store::check_rows` checks:
//! * the sum is over every entity that exists and has no changed record, less the rows that history has not summed yet;
//! * an entity without a record has its newest row in a run or in a batch of history, or none.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::SumDigest;
use assize_wire::routing::hash_of_body;

use super::bits::Bits;
use super::entities::{CHANGED, CLEAN, Entities, FLAGS, HAS_ROW, IN_USE, NOBODY, TIMED, USED};
use super::pool::MemoryPool;
use super::sum::RunningSum;
use crate::Name;
use crate::lsm::disk::{Damage, Disk, DiskRead, Ticket};
use crate::lsm::runs::{Row, Search, Sought};
use crate::state::{ABSENT, LOADING, State};

/// What the memtable knows beside its records, once it has turned to runs.
#[derive(Debug, Default)]
pub(crate) struct Cache {
    pub(crate) is_on: bool,
    /// Records that it may have, beside those whose timers pause.
    limit: u32,
    /// Records at which it turns to runs.
    turns_at: u32,
    /// The limit while no state lies outside its record, and there is no history.
    budget: u32,
    /// The budget has room for all entities that the capacity allows.
    holds_capacity: bool,
    /// It turns to runs at so many records, whatever its budget (G28).
    pub(crate) whole_max: u32,
    /// Some entities were created as history before it turned to runs.
    pub(super) has_early_history: bool,
    /// A start would not load the rows of this batch and of earlier ones. None if it would load all (G31).
    pub(crate) unwarmed_through: Option<u32>,
    /// The records that `unwarmed` has looked at since the last checkpoint began.
    judged: Bits,
    /// Clean records whose loads have found no row, not even a tombstone: a filter had matched falsely.
    pub(super) rowless: Bits,
    pool: Option<Arc<MemoryPool>>,
    pub(crate) timed: u32,
    pub(super) clean: u32,
    /// The records that are changed.
    pub(super) changed: Bits,
    /// While a checkpoint is taken, that has the part of the sum which counts for its slot.
    pub(crate) sum: RunningSum,
    /// By record.
    pub(super) notes: Vec<Note>,
    /// Records that so many reads wait for.
    pins: BTreeMap<u32, u32>,
    /// Records whose loads have not begun, the most urgent first.
    pub(crate) wanted: VecDeque<u32>,
    loading: BTreeMap<Ticket, (u32, Search)>,
    /// The clock hand, and the records that it has passed in vain since something changed.
    hand: u32,
    passed: u32,
    /// The same of spills, and the records that the one under way still looks at.
    spill_hand: u32,
    pub(super) spill_left: u32,
    spills_in_vain: bool,
    pub(crate) counts: CacheCounts,
    pub(crate) damage: Option<Damage>,
}

impl Cache {
    pub(super) fn of(budget: u32, capacity: u32) -> Cache {
        Cache { holds_capacity: budget >= capacity, whole_max: u32::MAX, ..Cache::default() }
    }
}

/// Counts that only grow.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CacheCounts {
    pub(crate) loads: u64,
    /// Those that a replay would repeat: reads and timers are not among them.
    pub(crate) claimed_loads: u64,
    pub(crate) pages_read: u64,
    pub(crate) newly_changed: u64,
    /// Records that slots have used, and that a replay would have to read although its start has warmed the cache.
    pub(crate) unwarmed: u64,
    pub(crate) spills: u64,
    /// Of held turns, in plain events.
    pub(crate) held_work: u64,
    /// What modules have spent for slots.
    pub(crate) fuel: u64,
}

/// What is kept beside a clean record.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Note {
    /// The batch that has its last row.
    batch: u32,
    /// Of its name and state (G19).
    check: u32,
}

/// Loads.
impl Entities {
    /// From now on it is a cache. Every record that is there counts as changed.
    pub(crate) fn turn_to_runs(&mut self) {
        if core::mem::take(&mut self.cache.has_early_history) {
            self.move_early_history();
        }
        self.cache.is_on = true;
        self.cache.notes.resize(self.fresh as usize, Note::default());
        self.cache.changed = Bits::below(self.fresh);
        (0..self.free.len()).for_each(|at| self.cache.changed.clear(self.free[at]));
    }

    /// A record was just added. `loads`: the runs may know its entity.
    #[inline(never)]
    pub(super) fn begin_clean(&mut self, at: u32, loads: bool) {
        self.record_mut(at)[FLAGS] |= CLEAN;
        self.cache.clean += 1;
        if loads {
            self.set_mark(at, LOADING);
            self.cache.wanted.push_front(at);
        }
        self.cache.notes[at as usize] = Note { batch: 0, check: self.check_of(at) };
    }

    /// Loads entities that nobody waits for yet, after all others (G11).
    pub(crate) fn warm(&mut self, names: &[Name]) {
        let before: usize = self.cache.wanted.len();
        names.iter().for_each(|name| _ = self.prefetch_name(name));
        names.iter().for_each(|name| _ = self.reach(name));
        let new: usize = self.cache.wanted.len() - before;
        self.claim_loads(new);
        self.cache.wanted.rotate_left(new);
    }

    /// A replay would repeat so many more loads.
    #[inline]
    pub(crate) fn claim_loads(&mut self, count: usize) {
        self.cache.counts.claimed_loads += count as u64;
    }

    /// Whether a hint would find room, and the disk time for it.
    pub(crate) fn takes_hints(&self) -> bool {
        self.cache.is_on && !self.is_full() && self.cache.wanted.len() as u32 <= self.cache.limit / 16
    }

    /// Whether reads leave room for those of one more.
    pub(crate) fn takes_pins(&self) -> bool {
        self.cache.pins.len() as u32 <= self.cache.limit / 8
    }

    pub(crate) fn is_loading(&self, at: u32) -> bool {
        self.load(at).mark == LOADING
    }

    /// The record of an entity that is used outside a claim. It may be loading. None if the entity is absent, and has
    /// no record.
    pub(crate) fn reach(&mut self, name: &Name) -> Option<u32> {
        let hash = self.hash(name);
        let Some(at) = self.find_hashed(name, hash) else {
            self.runs.prefetch(name, hash);
            return self.reach_if_stored(name, hash);
        };
        self.load_used(at);
        Some(at)
    }

    /// The record of an entity that had none, if the runs may know it. It is loading then.
    #[inline(always)]
    pub(crate) fn reach_if_stored(&mut self, name: &Name, hash: u64) -> Option<u32> {
        self.runs.may_have(name, hash).then_some(())?;
        let at: u32 = self.find_or_add(name);
        self.record_mut(at)[FLAGS] |= USED;
        Some(at)
    }

    /// How many rows a start may load before anybody asks.
    pub(crate) fn room_for_warming(&self) -> u64 {
        (self.cache.limit / 2).into()
    }

    /// A slot has used these records. Each counts once between two checkpoints, if a start would not load it (G31).
    #[inline]
    pub(crate) fn count_unwarmed(&mut self, records: &[u32]) {
        let Some(unwarmed_through) = self.cache.unwarmed_through else { return };
        for at in records.iter().copied() {
            if !self.cache.judged.has(at) {
                self.cache.judged.set(at);
                let has_row = self.record(at)[FLAGS] & HAS_ROW != 0;
                let is_unwarmed = has_row && self.cache.notes[at as usize].batch <= unwarmed_through;
                self.cache.counts.unwarmed += u64::from(is_unwarmed);
            }
        }
    }

    /// A checkpoint begins, so each record counts again.
    pub(crate) fn forget_unwarmed(&mut self) {
        self.cache.judged = Bits::default();
    }

    /// Loads an entity of a shard that has run nothing yet, from its newest row (G31).
    pub(crate) fn install_early(&mut self, row: Row<'_>) {
        if row.state().is_present() && u64::from(self.records()) < self.room_for_warming() {
            let at: u32 = self.add_known_absent(&row.name());
            self.set_mark(at, LOADING);
            self.install(at, row.state());
        }
    }

    /// Somebody knows that no run has this entity. What the disk still brings for it is ignored.
    #[cold]
    pub(super) fn end_load_as_absent(&mut self, at: u32) {
        self.cache.wanted.retain(|wanted| *wanted != at);
        self.cache.loading.retain(|_, (loading, _)| *loading != at);
        self.install(at, State::of(None));
    }

    /// Begins as many loads as may be under way. True if one has ended at once: a batch of history has its row, or a
    /// merge has replaced the runs whose filters matched.
    pub(crate) fn begin_loads(&mut self, disk: &mut Disk) -> bool {
        let mut has_ended: bool = false;
        while self.cache.loading.len() < LOADS_MAX
            && let Some(at) = self.cache.wanted.pop_front()
        {
            self.cache.counts.loads += 1;
            let under_way: usize = self.cache.loading.len();
            self.go_on_loading(at, self.runs.search(*self.name(at)), disk);
            has_ended |= self.cache.loading.len() == under_way;
        }
        has_ended
    }

    /// Takes in a page, if a load has asked for it.
    pub(crate) fn handle_page(&mut self, read: &DiskRead, block: Option<&[u8]>, disk: &mut Disk) -> bool {
        let Some((at, mut search)) = self.cache.loading.remove(&read.ticket) else { return false };
        self.cache.counts.pages_read += 1;
        let sought = block.ok_or(Damage::Disk(read.place)).and_then(|block| search.take(read.place, block));
        if sought.is_err() && !read.is_suspect {
            disk.reads.push_back(DiskRead { is_suspect: true, ..*read });
            self.cache.loading.insert(read.ticket, (at, search));
            return true;
        }
        match disk.unless_damaged(sought) {
            Some(Sought::Found(row)) => {
                self.install(at, row.state());
            }
            Some(Sought::Elsewhere) => self.go_on_loading(at, search, disk),
            None => {}
        }
        true
    }

    fn go_on_loading(&mut self, at: u32, mut search: Search, disk: &mut Disk) {
        match search.next_page() {
            Some(place) => drop(self.cache.loading.insert(disk.ask(place, false), (at, search))),
            None => {
                let state = search.outside_runs();
                self.install(at, state);
                if !state.is_present() {
                    self.cache.rowless.set(at);
                }
            }
        }
    }

    /// Gives up a record that only a false match has left, unless somebody needs it. Its entity may join history then.
    /// As a change, one such row would send each later entity of its kind to the filters of changes (G34).
    #[cold]
    pub(super) fn drop_rowless(&mut self, at: u32) -> bool {
        let goes = self.cache.rowless.has(at) && self.may_go(at) && self.verify(at);
        if goes {
            self.give_up(at);
            self.cache.clean -= 1;
        }
        goes
    }

    /// A load changes no count: the entity existed all the while.
    fn install(&mut self, at: u32, state: State<'_>) {
        assert!(self.is_loading(at), "record {at} has changed while it was loaded (G10)");
        self.put_loaded(at, state);
        self.record_mut(at)[FLAGS] |= USED | if state.is_present() { HAS_ROW } else { 0 };
        self.cache.notes[at as usize].check = self.check_of(at);
        // A record that a turn holds cannot go yet. The hand would circle in vain for as long as that turn loads.
        if self.queue(at) == NOBODY {
            self.cache.passed = 0;
        }
    }

    /// A read waits for this record, so it stays.
    pub(crate) fn pin(&mut self, at: u32) {
        *self.cache.pins.entry(at).or_default() += 1;
    }

    pub(crate) fn unpin(&mut self, at: u32) {
        let pins: &mut u32 = self.cache.pins.get_mut(&at).expect("it was pinned");
        *pins -= 1;
        if *pins == 0 {
            self.cache.pins.remove(&at);
        }
        self.record_mut(at)[FLAGS] |= USED;
        self.cache.passed = 0;
    }
}

/// Changed and clean.
impl Entities {
    /// How many records are changed.
    pub(crate) fn changed_records(&self) -> u32 {
        self.records() - self.cache.clean
    }

    pub(crate) fn is_changed(&self, at: u32) -> bool {
        self.record(at)[FLAGS] & (IN_USE | CLEAN) == IN_USE
    }

    /// A clean record is about to change: its hash leaves the sums (G17).
    #[inline(never)]
    pub(super) fn soil(&mut self, at: u32) {
        assert!(self.record(at)[FLAGS] & IN_USE != 0, "record {at} is not in use");
        self.verify(at);
        self.count_unwarmed(&[at]);
        // Only a slot of the checkpoint changes a record that the checkpoint still wants.
        self.book(at, self.is_wanted(at) || canary::armed(Canary::SumBookedEarly), RunningSum::remove);
        self.record_mut(at)[FLAGS] &= !CLEAN;
        self.cache.changed.set(at);
        self.cache.rowless.clear(at);
        self.cache.clean -= 1;
        self.cache.counts.newly_changed += 1;
    }

    /// Takes the row of a changed record, which is clean then.
    pub(super) fn take_row(&mut self, at: u32, is_of_checkpoint: bool) {
        let is_present: bool = self.load(at).is_present();
        let had_row: bool = self.record(at)[FLAGS] & HAS_ROW != 0;
        if is_present || had_row {
            self.cache.notes[at as usize].batch = self.give_row(at);
        }
        self.mark_clean(at);
        let flags: &mut u8 = &mut self.record_mut(at)[FLAGS];
        *flags = *flags & !HAS_ROW | if is_present { HAS_ROW } else { 0 };
        self.book(at, is_of_checkpoint, RunningSum::add);
    }

    pub(super) fn mark_clean(&mut self, at: u32) {
        self.record_mut(at)[FLAGS] |= CLEAN;
        self.cache.changed.clear(at);
        self.cache.notes[at as usize].check = self.check_of(at);
        self.cache.clean += 1;
    }

    /// The sum over all entities that have no changed record.
    pub(crate) fn sum_of_unchanged(&self) -> SumDigest {
        let mut sum: SumDigest = self.cache.sum.value();
        self.saving.iter().for_each(|saving| sum.join(saving.sum.value()));
        sum.join(self.runs.history.unsummed());
        sum
    }

    /// The sum over the entities of these records.
    pub(crate) fn sum_of_records(&self, records: impl Iterator<Item = u32>) -> SumDigest {
        let mut sum = RunningSum::default();
        records.for_each(|at| sum.add(self.name(at), self.load_any(at)));
        sum.value()
    }

    /// Notes the damage if a clean record is not what it was (G19). No digest would show it while nothing changes it.
    pub(crate) fn verify(&mut self, at: u32) -> bool {
        let is_intact: bool = self.is_intact(at);
        if !is_intact {
            let name: Name = *self.name(at);
            self.cache.damage.get_or_insert(Damage::Record(name));
        }
        is_intact
    }

    pub(crate) fn is_intact(&self, at: u32) -> bool {
        self.record(at)[FLAGS] & CLEAN == 0 || self.cache.notes[at as usize].check == self.check_of(at)
    }

    /// Panics when the notes, loads or pins do not fit the records.
    pub(crate) fn check_cache(&self) {
        let Cache { is_on, notes, wanted, loading, pins, .. } = &self.cache;
        assert_eq!(notes.len(), if *is_on { self.fresh as usize } else { 0 }, "notes");
        let is_listed = |at: &u32| self.cache.changed.has(*at) == (*is_on && self.is_changed(*at));
        assert!((0..self.fresh).all(|at| is_listed(&at)), "G13: a checkpoint would miss a changed record");
        let is_blank = |at: u32| self.record(at)[FLAGS] & CLEAN != 0 && self.load(at).mark == ABSENT;
        assert!(
            (0..self.fresh).filter(|at| self.cache.rowless.has(*at)).all(is_blank),
            "G34: a state would be dropped"
        );
        let mut loads: Vec<u32> = wanted.iter().chain(loading.values().map(|(at, _)| at)).copied().collect();
        loads.sort_unstable();
        assert!(loads.is_sorted_by(|a, b| a < b), "a record is loaded twice");
        assert!(
            loads.iter().all(|at| self.is_loading(*at) && !self.is_changed(*at)),
            "a load would overwrite a state (G10)"
        );
        assert!(
            pins.keys().all(|at| self.record(*at)[FLAGS] & IN_USE != 0),
            "a pinned record was evicted (G12)"
        );
    }

    fn check_of(&self, at: u32) -> u32 {
        let state: State<'_> = self.load_any(at);
        hash_of_body(&state.bytes[..state.len()], self.hash(self.name(at)) ^ u64::from(state.mark)) as u32
    }
}

/// Room.
impl Entities {
    /// Whether it is to turn to runs now.
    pub(crate) fn outgrow(&self) -> bool {
        !self.cache.is_on && self.records() >= self.cache.turns_at && self.saving.is_none()
    }

    /// At so many records it turns to runs.
    pub(crate) fn turns_at(&self) -> u32 {
        self.cache.turns_at
    }

    /// The budget has the memory of so many records from now on.
    pub(super) fn set_budget(&mut self, records: u32) {
        self.cache.budget = records;
        self.runs.history.set_budget(u64::from(records) * self.stride as u64 / 2, &self.runs.new.grain);
        self.fit_budget();
    }

    /// It takes fewer records by as much as their large states add on average (A8). History gets half of the budget.
    pub(crate) fn fit_budget(&mut self) {
        let Cache { budget, holds_capacity, whole_max, .. } = self.cache;
        // The first few states must not stand for all.
        let own: u64 = u64::from(self.records().max(budget / 64).max(1)) * self.stride as u64;
        let share: u64 = (own << 16) / (own + self.overflow.bytes);
        let share: u64 = if self.runs.history.is_used() { share / 2 } else { share };
        let fitted = |records: u32| (((u64::from(records) * share) >> 16) as u32).max(records.min(8));
        self.cache.limit = fitted(budget);
        // Where all that the capacity allows fits, nothing is to go to the disk.
        self.cache.turns_at = fitted(if holds_capacity { budget } else { budget / 2 }).min(whole_max);
        self.runs.changes.batch_rows = (self.cache.limit / 8).max(1);
    }

    /// Whether one more entity of a checkpoint has room.
    pub(crate) fn takes_more(&self) -> bool {
        !self.cache.is_on || !self.must_wait(true)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.records() >= self.cache.limit.saturating_add(self.cache.timed)
    }

    /// Whether no further slot may begin (G4). It waits only for what its own disk brings about: records that turns
    /// hold may come back only after another shard has gone on.
    pub(crate) fn must_wait(&self, may_evict: bool) -> bool {
        let makes_room = || {
            self.runs.changes.sealed() > 0
                || self.saving.is_some()
                || self.is_spill_due()
                || may_evict && self.is_eviction_due()
        };
        self.is_full() && makes_room() || self.runs.are_too_many() || self.runs.history.is_full()
    }

    /// Turns have ended or rows are written, so the hands may find something again.
    pub(crate) fn look_again(&mut self) {
        (self.cache.passed, self.cache.spills_in_vain) = (0, false);
        self.fit_budget();
    }

    fn is_spill_due(&self) -> bool {
        let begins: bool = self.changed_records() >= self.cache.limit / 2 && !self.cache.spills_in_vain;
        let may: bool = self.saving.is_none() || canary::armed(Canary::SpillInCheckpoint);
        self.cache.is_on && may && (self.cache.spill_left > 0 || begins && self.runs.changes.sealed() < 2)
    }

    /// One step of a spill, which takes one batch of changed records that nobody has (G14). False if none is due.
    pub(crate) fn spill(&mut self) -> bool {
        if !self.is_spill_due() {
            return false;
        }
        if self.cache.spill_left == 0 {
            (self.cache.spill_left, self.cache.spills_in_vain) = (self.fresh, true);
            self.cache.counts.spills += 1;
        }
        let sealed: usize = self.runs.changes.sealed();
        for _ in 0..self.cache.spill_left.min(STEP_RECORDS) {
            let at: u32 = self.cache.spill_hand % self.fresh;
            (self.cache.spill_hand, self.cache.spill_left) = (at + 1, self.cache.spill_left - 1);
            if self.cache.changed.has(at) && self.queue(at) == NOBODY {
                self.take_row(at, false);
                self.look_again();
            }
            if self.runs.changes.sealed() > sealed {
                self.cache.spill_left = 0;
                break;
            }
        }
        if self.cache.spill_left == 0 {
            self.runs.changes.seal();
        }
        true
    }

    fn is_eviction_due(&self) -> bool {
        let Cache { limit, timed, clean, passed, .. } = self.cache;
        self.records() > (limit - limit.div_ceil(8)).saturating_add(timed)
            && (clean > self.runs.changes.unwritten_rows() || canary::armed(Canary::EvictedUnwritten))
            && passed / 2 <= self.fresh
    }

    /// One step of the clock hand (G12). False if none is due. `release` is asked about each record with a timer.
    pub(crate) fn evict(&mut self, mut release: impl FnMut(u32, Name, u64) -> bool) -> bool {
        if !self.cache.is_on || !self.is_eviction_due() {
            return false;
        }
        // A small cache must not lose all that it has in one step.
        for _ in 0..STEP_RECORDS.min(self.cache.limit / 16 + 1) {
            let at: u32 = self.cache.hand % self.fresh;
            (self.cache.hand, self.cache.passed) = (at + 1, self.cache.passed + 1);
            self.prefetch_record(at + 8);
            let flags: u8 = self.record(at)[FLAGS];
            if flags & USED != 0 {
                self.record_mut(at)[FLAGS] = flags & !USED;
            } else if flags & (IN_USE | CLEAN | CHANGED) == IN_USE | CLEAN
                && self.may_go(at)
                && (flags & TIMED == 0 || release(at, *self.name(at), self.hash(self.name(at))))
            {
                self.give_up(at);
                (self.cache.clean, self.cache.passed) = (self.cache.clean - 1, 0);
            }
        }
        true
    }

    fn may_go(&self, at: u32) -> bool {
        let is_written: bool = self.cache.notes[at as usize].batch <= self.runs.changes.landed()
            || canary::armed(Canary::EvictedUnwritten);
        is_written && self.queue(at) == NOBODY && !self.is_loading(at) && !self.cache.pins.contains_key(&at)
    }
}

/// Memory that the shards share (G29).
impl Entities {
    /// Gives the pool what it does not need yet of its budget.
    pub(crate) fn join_pool(&mut self, pool: Arc<MemoryPool>) {
        let share = self.cache.budget;
        // Where the whole capacity fits, nobody needs more.
        if self.cache.holds_capacity {
            return;
        }
        pool.give(share - share.div_ceil(4));
        self.cache.pool = Some(pool);
        self.set_budget(share.div_ceil(4));
        self.take_from_pool();
    }

    /// Takes memory before the shard would turn to runs, evict, or cut its history into small runs.
    #[inline]
    pub(crate) fn take_from_pool(&mut self) {
        while let Some(pool) = &self.cache.pool
            && self.needs_memory()
            && let taken @ 1.. = pool.take(self.cache.budget.div_ceil(8))
        {
            self.set_budget(self.cache.budget.saturating_add(taken));
        }
    }

    fn needs_memory(&self) -> bool {
        if self.cache.is_on {
            self.records() >= self.cache.limit - self.cache.limit / 4
                || self.runs.history.needs_memory(&self.runs.new.grain)
        } else {
            self.records() >= self.cache.turns_at && self.cache.turns_at < self.cache.whole_max
        }
    }
}

/// Pages that the loads of one shard read at once.
const LOADS_MAX: usize = 128;

/// Records that a hand passes in one step (X12).
const STEP_RECORDS: u32 = 2048;
