//! The records of a shard's entities: an index by (domain, id) over a slab of records of one fixed size.
//!
//! A record is id 16, domain 2, length (or that it is absent) 1, flags 1, queue 4, then the state: one cache line for a
//! small state, and never more of them than its size needs. The slab grows by chunks, so that growing never copies.
//! What a checkpoint takes of them is in `saving.rs`.
//!
//! Invariants, until the records become a cache (`cache.rs`):
//! * `present` records are present;
//! * a record is in use while it is present or someone has it or waits for it (outside of a stripe that is running);
//! * the index has exactly the records in use, but for those that it is yet to get while it grows (`growth.rs`).

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use assize_wire::Slot;
use assize_wire::large::LARGE;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

use super::cache::{Cache, Note};
use super::census::Census;
use super::growth::{Growth, first_positions};
use super::overflow::{Overflow, number_in};
use super::recent::Recent;
use super::saving::Saving;
use super::sum::RunningSum;
use crate::Name;
use crate::budget::Budget;
use crate::index::{Glance, Index};
use crate::lsm::disk::Disk;
use crate::lsm::runs::{Order, Row, Runs};
use crate::prefetch::{AHEAD, prefetch, prefetch_lines};
use crate::state::{ABSENT, State};

/// The records.
pub(crate) struct Entities {
    chunks: Vec<Box<[CacheLine]>>,
    pub(super) stride: usize,
    pub(crate) overflow: Overflow,
    pub(super) index: Index,
    pub(super) growth: Growth,
    recent: Recent,
    /// That of the runs, so that a range of hashes is a range of the index, too.
    order: Order,
    pub(crate) cache: Cache,
    pub(crate) runs: Runs,
    /// Records that were in use and are not.
    pub(super) free: Vec<u32>,
    /// Records at or above this one were never in use.
    pub(super) fresh: u32,
    census: Census,
    present: u64,
    /// Bytes of all states, until it turns to runs.
    state_bytes: u64,
    /// The checkpoint that is being taken.
    pub(super) saving: Option<Saving>,
    /// By the top byte of an id: a bit for each domain, modulo 64, in which its entity may have a timer.
    watched: [u64; 256],
    /// Records of such entities that have changed. One that has the flag [`CHANGED`] is among them.
    changed: Vec<u32>,
    /// The rows of such entities as they were loaded, until the index of timers has seen them.
    pub(crate) loaded: Vec<u8>,
}

impl Entities {
    /// None yet. Stripes under way may overshoot the `capacity` (D5).
    pub(crate) fn new(capacity: u32, state_bytes_max: usize, seed: u64, budget: &Budget) -> Entities {
        let (order, limit) = (Order { seed, mask: budget.grain.hash_mask }, budget.entities);
        let records: u32 = capacity.min(limit.saturating_add(limit / 4));
        let mut entities = Entities {
            chunks: Vec::new(),
            stride: record_bytes(state_bytes_max),
            overflow: Overflow::default(),
            index: Index::new(first_positions(records)),
            growth: Growth::default(),
            recent: Recent::new(),
            order,
            cache: Cache::of(limit, capacity),
            runs: Runs::new(order, budget.grain),
            free: Vec::new(),
            fresh: 0,
            census: Census::new(),
            present: 0,
            state_bytes: 0,
            saving: None,
            watched: [0; 256],
            changed: Vec::new(),
            loaded: Vec::new(),
        };
        entities.set_budget(limit);
        entities
    }

    /// How many entities exist.
    pub(crate) fn present(&self) -> u64 {
        self.present
    }

    /// How many records were ever in use.
    pub(crate) fn fresh_records(&self) -> u32 {
        self.fresh
    }

    /// Bytes of the states of all that exist.
    pub(crate) fn state_bytes(&self) -> u64 {
        self.state_bytes
    }

    /// How many records are in use.
    pub(crate) fn records(&self) -> u32 {
        self.fresh - self.free.len() as u32
    }

    #[inline]
    pub(crate) fn hash(&self, name: &Name) -> u64 {
        self.order.hash(name)
    }

    /// Announces the use of a record, if there is such a one.
    #[inline]
    pub(crate) fn prefetch_record(&self, at: u32) {
        if at < self.fresh {
            prefetch(&self.record(at)[FLAGS]);
        }
    }

    /// Announces a look-up, and returns the hash of the name.
    #[inline(always)]
    pub(crate) fn prefetch_name(&self, name: &Name) -> u64 {
        let hash = self.hash(name);
        self.prefetch_hash(hash);
        hash
    }

    #[inline(always)]
    pub(crate) fn prefetch_hash(&self, hash: u64) {
        self.index.prefetch(hash);
        if let Some((old, _)) = &self.growth.old {
            old.prefetch(hash);
        }
    }

    /// Probably the record of an entity, once its look-up was announced; else any number.
    #[inline(always)]
    pub(crate) fn guess(&self, hash: u64) -> u32 {
        match &self.growth.old {
            None => self.index.guess(hash),
            Some((old, _)) => self.guess_in_both(old, hash),
        }
    }

    /// A large index takes seconds to grow, and most records are in the old one meanwhile.
    #[inline(never)]
    fn guess_in_both(&self, old: &Index, hash: u64) -> u32 {
        self.index.find(hash, |_| true).or_else(|| old.find(hash, |_| true)).unwrap_or(NOBODY)
    }

    /// Once a record was announced: announces where its state lies, and makes it a recent one. Returns the place of a
    /// state that lies outside it.
    #[inline(always)]
    pub(crate) fn prefetch_place(&mut self, at: u32) -> Option<u32> {
        if at >= self.fresh {
            return None;
        }
        let record = record_in(&self.chunks, self.stride, at);
        self.recent.note(name_in(record).id(), at);
        // A change verifies a clean record first, and so does a query.
        if record[FLAGS] & CLEAN != 0 {
            prefetch(&self.cache.notes[at as usize]);
        }
        if record[MARK] != LARGE {
            let end = record.len().min(STATE + usize::from(record[MARK]));
            prefetch_lines(record.get(CACHE_LINE_BYTES..end).unwrap_or_default());
            return None;
        }
        self.overflow.prefetch(&record[STATE..]);
        Some(number_in(&record[STATE..]))
    }

    /// After that: announces a state that lies outside its record.
    #[inline(always)]
    pub(crate) fn prefetch_state(&self, at: u32) {
        if at < self.fresh && self.record(at)[MARK] == LARGE {
            self.overflow.prefetch_state(number_in(&self.record(at)[STATE..]));
        }
    }

    /// Announces the use of these entities and their states. The misses of each stage overlap.
    pub(crate) fn prefetch_all(&mut self, names: &[Name]) {
        for names in names.chunks(AHEAD) {
            let mut guesses = [NOBODY; AHEAD];
            for (guess, name) in guesses.iter_mut().zip(names) {
                *guess = self.guess(self.hash(name));
                self.prefetch_record(*guess);
            }
            guesses[..names.len()].iter().for_each(|at| _ = self.prefetch_place(*at));
            guesses[..names.len()].iter().for_each(|at| self.prefetch_state(*at));
        }
    }

    /// The record of an entity and what [`Entities::load_used`] gives, if it is a recent one.
    #[inline(always)]
    pub(crate) fn load_recent(&mut self, name: &Name) -> Option<(u32, State<'_>)> {
        let at = Some(self.recent.guess(name.id())).filter(|at| *at < self.fresh)?;
        let (head, bytes) = head_and_room(&mut self.chunks, self.stride, at);
        if name_in(head) != name || head[FLAGS] & IN_USE == 0 {
            return None;
        }
        if self.cache.is_on {
            head[FLAGS] |= USED;
        }
        Some((at, resolved(State { mark: head[MARK], bytes }, &self.overflow)))
    }

    /// A rule has found this record through the index.
    #[inline]
    pub(crate) fn note_recent(&mut self, name: &Name, at: u32) {
        self.recent.note(name.id(), at);
    }

    /// Tells `found` the record of each name in turn, a new one if it has none. A new one is absent, and goes with
    /// [`Entities::tidy`]. The misses of a block overlap: first in the index, then in the records.
    #[inline]
    pub(crate) fn look_up(&mut self, names: &[Name], mut found: impl FnMut(&mut Entities, u32)) {
        let (mut hashes, mut guesses) = ([0; 2 * AHEAD], [0; 2 * AHEAD]);
        for names in names.chunks(2 * AHEAD) {
            for (hash, name) in hashes.iter_mut().zip(names) {
                *hash = self.hash(name);
                self.index.prefetch(*hash);
            }
            for (guess, hash) in guesses.iter_mut().zip(&hashes[..names.len()]) {
                *guess = self.index.guess(*hash);
                self.prefetch_record(*guess);
            }
            for (name, guess) in names.iter().zip(guesses) {
                let at = if self.is_of(guess, name) { guess } else { self.find_or_add(name) };
                found(self, at);
            }
        }
    }

    /// The record of an entity, if it has one.
    pub(crate) fn find(&self, name: &Name) -> Option<u32> {
        self.find_hashed(name, self.hash(name))
    }

    /// False only if the entity has no record. That spares a miss of the processor's cache.
    #[inline(always)]
    pub(crate) fn may_have_record(&self, name: &Name) -> bool {
        self.census.may_have(name.id())
    }

    /// Nearly every look-up ends with the first slot that matches, or in the first bucket.
    #[inline(always)]
    pub(crate) fn find_hashed(&self, name: &Name, hash: u64) -> Option<u32> {
        if !self.may_have_record(name) {
            return None;
        }
        match self.index.glance(hash) {
            Glance::Probably(at) if self.is_of(at, name) => Some(at),
            Glance::Absent if self.growth.old.is_none() => None,
            _ => self.search(*name, hash),
        }
    }

    #[inline(never)]
    fn search(&self, name: Name, hash: u64) -> Option<u32> {
        let is_it = |at: u32| self.is_of(at, &name);
        self.index.find(hash, is_it).or_else(|| self.growth.old.as_ref()?.0.find(hash, is_it))
    }

    #[inline(always)]
    fn is_of(&self, at: u32, name: &Name) -> bool {
        at < self.fresh && {
            let record = self.record(at);
            name_in(record) == name && record[FLAGS] & IN_USE != 0
        }
    }

    /// The record of an entity, a new one if it has none.
    pub(crate) fn find_or_add(&mut self, name: &Name) -> u32 {
        self.find(name).unwrap_or_else(|| self.add(name))
    }

    fn add(&mut self, name: &Name) -> u32 {
        let hash: u64 = self.hash(name);
        let at: u32 = self.add_absent(name, hash);
        if self.cache.is_on {
            self.runs.prefetch(name, hash);
            let loads = self.runs.may_have(name, hash);
            self.begin_clean(at, loads);
        }
        at
    }

    /// The record of an entity that has no row, whatever the filters say.
    pub(super) fn add_known_absent(&mut self, name: &Name) -> u32 {
        let at: u32 = self.add_absent(name, self.hash(name));
        if self.cache.is_on {
            self.begin_clean(at, false);
        }
        at
    }

    /// Stores the state of an entity that the turn which holds this home has created.
    /// `is_history`: its author expects that it never changes (G24).
    #[inline(always)]
    pub(crate) fn create(&mut self, name: &Name, state: &[u8], is_history: bool, slot: Slot) {
        let found = if self.may_have_record(name) { self.find(&{ *name }) } else { None };
        // The index of timers knows only records.
        if is_history
            && self.cache.is_on
            && !self.is_watched(name)
            && found.is_none_or(|at| self.drop_rowless(at))
        {
            self.runs.append_history(name, self.hash(name), State::of(Some(state)));
            self.present += 1;
        } else {
            self.create_in_record(&{ *name }, found, state, is_history, slot);
        }
    }

    #[inline(never)]
    fn create_in_record(
        &mut self,
        name: &Name,
        found: Option<u32>,
        state: &[u8],
        is_history: bool,
        slot: Slot,
    ) {
        let at = found.unwrap_or_else(|| self.add_known_absent(name));
        // A filter may have come to match since, and a reader has asked for the entity. The runs would say "absent".
        if self.is_loading(at) {
            self.end_load_as_absent(at);
        }
        self.acquire(at, slot);
        self.store_any(at, Some(state));
        if is_history && !self.cache.is_on {
            self.cache.has_early_history = true;
            self.record_mut(at)[FLAGS] |= EARLY_HISTORY;
        }
    }

    /// The shard is about to turn to runs, so no entity has a row yet. What was created as history moves there (G32).
    pub(super) fn move_early_history(&mut self) {
        for at in 0..self.fresh {
            let name = *self.name(at);
            let is_idle = self.queue(at) == NOBODY && !self.is_watched(&name);
            if self.record(at)[FLAGS] & EARLY_HISTORY != 0
                && is_idle
                && let Some(state) = self.state(at).map(<[u8]>::to_vec)
            {
                self.runs.append_history(&name, self.hash(&name), State::of(Some(&state)));
                self.give_up(at);
            }
        }
    }

    /// Adds an entity of a checkpoint, of which no run knows. False if it is here already.
    pub(crate) fn restore(&mut self, name: &Name, state: &[u8]) -> bool {
        let is_new: bool = self.find(name).is_none();
        if is_new {
            let at: u32 = self.add_absent(name, self.hash(name));
            if self.cache.is_on {
                self.cache.changed.set(at);
            }
            self.store_any(at, Some(state));
        }
        is_new
    }

    /// One step of the rows of a checkpoint that go past the cache (G40). True if it did something.
    pub(crate) fn write_ordered(&mut self, disk: &mut Disk) -> bool {
        let Some(total) = self.runs.write_ordered(disk) else { return false };
        self.present += total.count;
        self.cache.sum.join(total.sum);
        true
    }

    /// So many entities lie in the runs of a checkpoint.
    pub(crate) fn restore_count(&mut self, present: u64) {
        self.present = present;
    }

    #[inline]
    fn add_absent(&mut self, name: &Name, hash: u64) -> u32 {
        let at = self.free.pop().unwrap_or_else(|| self.add_fresh());
        self.index.insert(hash, at);
        self.census.add(name.id());
        // A checkpoint begins when every record that its slot needs is there: it does not want a new one.
        self.saving.iter_mut().for_each(|saving| saving.unsaved.clear(at));
        let record = self.record_mut(at);
        record[..MARK].copy_from_slice(name.as_bytes());
        record[MARK] = ABSENT;
        record[FLAGS] = IN_USE;
        record[QUEUE..STATE].copy_from_slice(&NOBODY.to_le_bytes());
        at
    }

    pub(super) fn set_mark(&mut self, at: u32, mark: u8) {
        self.record_mut(at)[MARK] = mark;
    }

    /// The state has come from the disk.
    pub(super) fn put_loaded(&mut self, at: u32, state: State<'_>) {
        self.put(at, state);
        if state.is_present() && self.is_watched(self.name(at)) {
            Row::encode(&{ *self.name(at) }, state, &mut self.loaded);
            self.note_changed(at);
        }
    }

    /// Adds a record's row to the open batch, and returns the number of that.
    pub(super) fn give_row(&mut self, at: u32) -> u32 {
        let record = record_in(&self.chunks, self.stride, at);
        self.runs.changes.take(
            name_in(record),
            resolved(State { mark: record[MARK], bytes: &record[STATE..] }, &self.overflow),
        )
    }

    /// Adds a record's row to the sum of entities, or removes it (G17).
    pub(super) fn book(
        &mut self,
        at: u32,
        is_of_checkpoint: bool,
        change: fn(&mut RunningSum, &Name, State<'_>),
    ) {
        let record = record_in(&self.chunks, self.stride, at);
        let sum = self
            .saving
            .as_mut()
            .filter(|_| is_of_checkpoint)
            .map_or(&mut self.cache.sum, |saving| &mut saving.sum);
        change(
            sum,
            name_in(record),
            resolved(State { mark: record[MARK], bytes: &record[STATE..] }, &self.overflow),
        );
    }

    /// Whether a record has a timer. The index of timers decides when such a one leaves the cache.
    pub(crate) fn set_timed(&mut self, at: u32, is_timed: bool) {
        let flags: &mut u8 = &mut self.record_mut(at)[FLAGS];
        *flags = *flags & !TIMED | if is_timed { TIMED } else { 0 };
    }

    /// The state, or nothing if the entity is absent.
    #[inline]
    pub(crate) fn state(&self, at: u32) -> Option<&[u8]> {
        self.load_any(at).get()
    }

    /// What a record has in the place of its state.
    #[inline]
    pub(crate) fn load(&self, at: u32) -> State<'_> {
        let (head, bytes) = self.record(at).split_at(STATE);
        assert!(head[FLAGS] & IN_USE != 0, "record {at} is not in use");
        State { mark: head[MARK], bytes }
    }

    /// Sets such a state, and returns by how much the number of entities changed.
    #[inline(always)]
    pub(crate) fn store(&mut self, at: u32, state: State<'_>) -> i64 {
        let mut record: &mut [u8] = self.record_mut(at);
        if record[FLAGS] & (IN_USE | CLEAN) != IN_USE {
            self.soil(at);
            record = self.record_mut(at);
        }
        let (head, bytes) = record.split_at_mut(STATE);
        // The states of a module may be wider than the records, which the program's own domains have sized.
        if head[MARK] == LARGE || state.len() > bytes.len() {
            let before = self.present;
            self.replace(at, state.get());
            return self.present.cast_signed() - before.cast_signed();
        }
        state.copy_to(bytes);
        let before = State { mark: core::mem::replace(&mut head[MARK], state.mark), bytes: &[] };
        let (tag, domain): (u8, u8) = (head[TAG], head[TAG + 1]);
        if self.watched[usize::from(tag)] >> (domain % 64) & 1 == 1 {
            self.note_changed(at);
        }
        if before.mark == state.mark {
            return 0;
        }
        let change = i64::from(state.is_present()) - i64::from(before.is_present());
        self.present = self.present.checked_add_signed(change).expect("entities are counted");
        self.state_bytes = (self.state_bytes + state.len() as u64).saturating_sub(before.len() as u64);
        change
    }

    /// The state of any entity.
    #[inline(always)]
    pub(crate) fn load_any(&self, at: u32) -> State<'_> {
        resolved(self.load(at), &self.overflow)
    }

    /// The same for a rule that uses it: the clock hand is to pass it once more (G12).
    #[inline(always)]
    pub(crate) fn load_used(&mut self, at: u32) -> State<'_> {
        let (head, bytes) = head_and_room(&mut self.chunks, self.stride, at);
        if self.cache.is_on {
            head[FLAGS] |= USED;
        }
        resolved(State { mark: head[MARK], bytes }, &self.overflow)
    }

    /// Sets the state of any entity.
    #[inline(always)]
    pub(crate) fn store_any(&mut self, at: u32, state: Option<&[u8]>) {
        if !state.is_some_and(|state| self.overwrite(at, state, false)) {
            self.replace(at, state);
        }
    }

    /// Adds bytes to the state of an entity that exists.
    #[inline(always)]
    pub(crate) fn append(&mut self, at: u32, bytes: &[u8]) {
        if !self.overwrite(at, bytes, true) {
            self.append_to_copy(at, bytes);
        }
    }

    #[cold]
    fn append_to_copy(&mut self, at: u32, bytes: &[u8]) {
        let whole = [self.state(at).expect("A25: only a page that exists takes an append"), bytes].concat();
        self.replace(at, Some(&whole));
    }

    /// The usual change of an entity that reaches: it has changed before, has no timer, and stays where it lies.
    /// Returns false, and does nothing, for any other.
    #[inline(always)]
    fn overwrite(&mut self, at: u32, bytes: &[u8], is_append: bool) -> bool {
        let (head, room) = head_and_room(&mut self.chunks, self.stride, at);
        let is_watched = self.watched[usize::from(head[TAG])] >> (head[TAG + 1] % 64) & 1 == 1;
        if head[FLAGS] & (IN_USE | CLEAN) != IN_USE || is_watched {
            return false;
        }
        let replaced = match head[MARK] {
            LARGE => match self.overflow.overwrite(number_in(room), bytes, is_append) {
                Some(replaced) => replaced,
                None => return false,
            },
            length @ ..LARGE => {
                let kept = if is_append { length.into() } else { 0 };
                let Some(room) = room.get_mut(kept..kept + bytes.len()) else { return false };
                head[MARK] = (kept + bytes.len()) as u8;
                room.copy_from_slice(bytes);
                usize::from(length) - kept
            }
            _ => return false,
        };
        self.state_bytes = (self.state_bytes + bytes.len() as u64).saturating_sub(replaced as u64);
        true
    }

    #[cold]
    #[inline(never)]
    fn replace(&mut self, at: u32, state: Option<&[u8]>) {
        if !self.is_changed(at) {
            self.soil(at);
        }
        let (before, state): (Option<usize>, State<'_>) = (self.state(at).map(<[u8]>::len), State::of(state));
        self.put(at, state);
        if self.is_watched(self.name(at)) {
            self.note_changed(at);
        }
        self.present = self.present + u64::from(state.is_present()) - u64::from(before.is_some());
        self.state_bytes = (self.state_bytes + state.len() as u64).saturating_sub(before.unwrap_or(0) as u64);
    }

    /// Puts a state into its record, or beside it (A8).
    #[inline]
    fn put(&mut self, at: u32, state: State<'_>) {
        let place: Option<u32> =
            (self.record(at)[MARK] == LARGE).then(|| number_in(&self.record(at)[STATE..]));
        if state.len() <= self.stride - STATE {
            place.into_iter().for_each(|place| self.overflow.release(place));
            state.copy_to(&mut self.record_mut(at)[STATE..]);
            return self.set_mark(at, state.mark);
        }
        let number: [u8; 4] = self.overflow.put(place, &state.bytes[..state.len()]).to_le_bytes();
        self.record_mut(at)[STATE..][..number.len()].copy_from_slice(&number);
        self.set_mark(at, LARGE);
        if place.is_none() {
            self.fit_budget();
        }
    }

    #[inline(never)]
    fn note_changed(&mut self, at: u32) {
        let flags: &mut u8 = &mut self.record_mut(at)[FLAGS];
        if core::mem::replace(flags, *flags | CHANGED) & CHANGED == 0 {
            self.changed.push(at);
        }
    }

    /// From now on it notes changes of entities whose ids have these top bytes.
    pub(crate) fn watch(&mut self, tags: [u64; 256]) {
        self.watched = tags;
        self.loaded.clear();
    }

    pub(crate) fn is_watched(&self, name: &Name) -> bool {
        self.watched[tag_of(name)] >> (name.domain().0 % 64) & 1 == 1
    }

    /// The next record that has changed. It may be free by now, or another entity's.
    pub(crate) fn take_changed(&mut self) -> Option<u32> {
        let at: u32 = self.changed.pop()?;
        self.record_mut(at)[FLAGS] &= !CHANGED;
        Some(at)
    }

    /// The entity of a record, if it is present and watched.
    pub(crate) fn watched(&self, at: u32) -> Option<(Name, &[u8])> {
        let record: &[u8] = self.record(at);
        let is_watched: bool = record[FLAGS] & IN_USE != 0 && self.is_watched(name_in(record));
        Some((*name_in(record), is_watched.then(|| self.state(at))??))
    }

    /// A bit turns over in the state of an entity that is here and that nobody uses, if there is one: a rehearsed
    /// fault.
    pub(crate) fn flip_bit(&mut self) -> bool {
        let at_rest =
            |at: &u32| self.queue(*at) == NOBODY && self.state(*at).is_some_and(|state| !state.is_empty());
        let found = self.iter().find(at_rest);
        if let Some(at) = found {
            let mut state: Vec<u8> = self.state(at).unwrap_or_default().to_vec();
            state[0] ^= 1;
            self.put(at, State::of(Some(&state)));
        }
        found.is_some()
    }

    /// The last row that claimed this entity and has not come back, or [`NOBODY`].
    #[inline]
    pub(crate) fn queue(&self, at: u32) -> u32 {
        u32::from_le_bytes(self.record(at)[QUEUE..STATE].try_into().expect("four bytes"))
    }

    #[inline]
    pub(crate) fn set_queue(&mut self, at: u32, last: u32) {
        self.record_mut(at)[QUEUE..STATE].copy_from_slice(&last.to_le_bytes());
    }

    /// Gives up the record if the entity is absent and nobody has it or waits for it.
    #[inline]
    pub(crate) fn tidy(&mut self, at: u32) {
        let record = self.record(at);
        if record[MARK] == ABSENT
            && record[FLAGS] & IN_USE != 0
            && self.queue(at) == NOBODY
            && !self.cache.is_on
        {
            self.give_up(at);
        }
    }

    pub(super) fn give_up(&mut self, at: u32) {
        let name = *self.name(at);
        let was_indexed = self.index.remove(self.hash(&name), at);
        assert!(was_indexed || self.find(&name) == Some(at), "record {at} of {name:?} is in no index");
        if self.record(at)[MARK] == LARGE {
            self.put(at, State::of(None));
        }
        self.record_mut(at)[FLAGS] = 0;
        self.census.remove(name.id());
        self.cache.rowless.clear(at);
        self.free.push(at);
    }

    #[inline]
    pub(crate) fn name(&self, at: u32) -> &Name {
        name_in(self.record(at))
    }

    /// Every record in use.
    pub(crate) fn iter(&self) -> impl Iterator<Item = u32> {
        self.in_use(0..self.fresh)
    }

    /// Those of these records that are in use.
    pub(crate) fn in_use(&self, records: core::ops::Range<u32>) -> impl Iterator<Item = u32> {
        records.filter(|at| self.record(*at)[FLAGS] & IN_USE != 0)
    }

    /// Panics when a promise at the head of this file is broken.
    pub(crate) fn check_invariants(&self) {
        let present = self.iter().filter(|at| self.state(*at).is_some()).count() as u64;
        let bytes = self.iter().filter_map(|at| self.state(at)).map(|state| state.len() as u64).sum::<u64>();
        if self.cache.is_on {
            assert!(present <= self.present, "{present} entities are here, {} are counted", self.present);
        } else {
            assert_eq!(
                (present, bytes),
                (self.present, self.state_bytes),
                "entities, and the bytes of their states"
            );
        }
        assert_eq!(self.iter().filter(|at| self.is_changed(*at)).count() as u32, self.changed_records());
        for at in self.iter() {
            let id = self.name(at).id();
            assert!(self.find(self.name(at)) == Some(at), "record {at} of entity {id} is not in the index");
            assert!(
                self.state(at).is_some() || self.queue(at) != NOBODY || self.cache.is_on,
                "record {at} of entity {id} is neither present nor wanted"
            );
        }
        assert_eq!(
            self.iter().filter(|at| self.record(*at)[MARK] == LARGE).count(),
            self.overflow.in_use(),
            "A8: large states"
        );
        let (in_use, indexed) = (self.iter().count() as u32, self.index.used());
        assert_eq!(in_use, self.census.records(), "the records of all kinds");
        assert_eq!(in_use, self.records(), "of {} records", self.fresh);
        assert!(indexed == in_use || self.growth.old.is_some(), "{indexed} of {in_use} records are indexed");
    }

    fn add_fresh(&mut self) -> u32 {
        self.grow();
        let at = self.fresh;
        if at as usize == self.chunks.len() * CHUNK_RECORDS {
            let lines = CHUNK_RECORDS * self.stride / CACHE_LINE_BYTES;
            self.chunks.push(vec![CacheLine([0; CACHE_LINE_BYTES]); lines].into_boxed_slice());
        }
        self.fresh += 1;
        if self.cache.is_on {
            self.cache.notes.push(Note::default());
        }
        at
    }

    #[inline]
    pub(super) fn record(&self, at: u32) -> &[u8] {
        record_in(&self.chunks, self.stride, at)
    }

    #[inline]
    pub(super) fn record_mut(&mut self, at: u32) -> &mut [u8] {
        &mut self.chunks[at as usize / CHUNK_RECORDS].as_mut_bytes()[range_of(self.stride, at)]
    }
}

#[inline(always)]
fn record_in(chunks: &[Box<[CacheLine]>], stride: usize, at: u32) -> &[u8] {
    &chunks[at as usize / CHUNK_RECORDS].as_bytes()[range_of(stride, at)]
}

#[inline(always)]
fn head_and_room(chunks: &mut [Box<[CacheLine]>], stride: usize, at: u32) -> (&mut [u8; STATE], &mut [u8]) {
    let record = &mut chunks[at as usize / CHUNK_RECORDS].as_mut_bytes()[range_of(stride, at)];
    record.split_first_chunk_mut().expect("a record has a head")
}

/// Where a record lies in its chunk.
#[inline(always)]
fn range_of(stride: usize, at: u32) -> core::ops::Range<usize> {
    // This tells the compiler that no sum overflows, and that each record has a head.
    let stride = STATE + usize::from((stride - STATE) as u16);
    let from = at as usize % CHUNK_RECORDS * stride;
    from..from + stride
}

/// What one entity takes, beside the index.
pub(crate) fn record_bytes(state_bytes_max: usize) -> usize {
    stride(STATE + state_bytes_max)
}

/// Bytes from one record to the next: a part of a cache line or whole ones, so that none begins in the middle of one
/// and ends in the next.
fn stride(record_bytes: usize) -> usize {
    match record_bytes <= CACHE_LINE_BYTES {
        true => record_bytes.next_power_of_two(),
        false => record_bytes.next_multiple_of(CACHE_LINE_BYTES),
    }
}

/// What the processor reads at once.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C, align(64))]
struct CacheLine([u8; CACHE_LINE_BYTES]);

const CACHE_LINE_BYTES: usize = 64;

#[inline(always)]
fn tag_of(name: &Name) -> usize {
    (name.id().0 >> 120) as usize
}

#[inline]
fn name_in(record: &[u8]) -> &Name {
    Name::ref_from_prefix(record).expect("a record begins with a name").0
}

#[inline]
fn resolved<'a>(state: State<'a>, overflow: &'a Overflow) -> State<'a> {
    if state.mark == LARGE { State::of(Some(overflow.get(state.bytes))) } else { state }
}

/// In place of a row: the entity is here and nobody wants it.
pub(crate) const NOBODY: u32 = u32::MAX;

const CHUNK_RECORDS: usize = 1024;

/// Where the fields of a record begin.
const TAG: usize = 15;
const MARK: usize = size_of::<Name>();
pub(super) const FLAGS: usize = 19;
const QUEUE: usize = 20;
const STATE: usize = 24;

pub(super) const IN_USE: u8 = 1;
/// Its state is that of its last row.
pub(super) const CLEAN: u8 = 2;
/// It was created as history while the shard had no runs.
const EARLY_HISTORY: u8 = 4;
/// The index of timers has not seen its state.
pub(super) const CHANGED: u8 = 8;
/// Somebody has used it since the clock hand passed.
pub(super) const USED: u8 = 16;
pub(super) const TIMED: u8 = 32;
/// Its last row has a state, which only a tombstone hides.
pub(super) const HAS_ROW: u8 = 64;
