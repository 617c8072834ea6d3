//! The *ground* of an event in a held turn, or of a query: the states that it finds, here or at other homes (A3).
//!
//! Every home of its span runs the event. Each sends the others a *share* with every state of its own that the event
//! reads, and stores only its own changes. All read the same entities in the same order. So the home of the first one
//! that somebody lacks comes to it without being asked, and the event gets further with each run.
//!
//! Invariants, between two runs:
//! * all that the runs have read here is shared;
//! * each record that they have used is pinned, once. Else it might be evicted, and the runs might never end.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::hint::cold_path;

use assize_domain::reach::{Loaded, MISSES_MAX, Source};
use assize_wire::{DomainId, EntityId, Position, Slot};

use super::rules::{Logic, Rules};
use super::stock::Records;
use crate::lsm::memtable::Entities;
use crate::name::Name;
use crate::state::LOADING;

/// Some states of one home, from before the event or transaction at a position.
#[derive(Clone, Debug)]
pub struct Share {
    pub(crate) position: Position,
    /// Whether that home takes new entities in this slot (D5).
    has_room: bool,
    states: Vec<SharedState>,
}

#[derive(Clone, Debug)]
struct SharedState {
    name: Name,
    state: Option<Vec<u8>>,
}

/// What is known of the entities of one event, transaction or query, over all its runs.
#[derive(Default)]
pub(super) struct Known {
    /// What this home or another has shared: states from before the event or transaction.
    shared: BTreeMap<Name, KnownState>,
    /// What the members of a transaction have changed.
    changed: BTreeMap<Name, KnownState>,
    /// States of this home that the other homes have not got yet.
    unshared: Vec<SharedState>,
    /// The records that this run has used, and those of earlier runs, ascending. Only a cache notes them.
    used: Vec<u32>,
    pinned: Vec<u32>,
    /// The records whose loads the last run has missed.
    loading: Vec<u32>,
    /// Entities without a record that this run takes for absent. The filters are asked at its end, when their lines
    /// have come from memory.
    unconfirmed: Vec<Unconfirmed>,
    /// Entities that the rules have said they will use. They are fetched together, before the next load.
    expected: Vec<Name>,
    /// A run has used a record that was not a recent one.
    has_surprise: bool,
}

#[derive(Debug)]
struct Unconfirmed {
    name: Name,
    hash: u64,
}

struct KnownState {
    state: Option<Vec<u8>>,
    loaded: Loaded,
    is_history: bool,
}

impl KnownState {
    fn load(&self, out: &mut Vec<u8>) -> Loaded {
        out.extend_from_slice(self.state.as_deref().unwrap_or_default());
        self.loaded
    }
}

impl Known {
    pub(super) fn take_share(&mut self, share: Share) {
        for SharedState { name, state } in share.states {
            let loaded = Loaded { is_present: state.is_some(), has_room: share.has_room, token: ELSEWHERE };
            let before = self.shared.insert(name, KnownState { state, loaded, is_history: false });
            assert!(before.is_none(), "{name:?} is shared twice");
        }
    }

    /// The share for the other homes, unless they have all.
    pub(super) fn poll_share(&mut self, position: Position, has_room: bool) -> Option<Share> {
        if self.unshared.is_empty() {
            return None;
        }
        Some(Share { position, has_room, states: core::mem::take(&mut self.unshared) })
    }

    /// A member of a transaction has changed an entity.
    #[inline(never)]
    fn keep_change(&mut self, name: Name, new: NewState<'_>) {
        let NewState { state, loaded, is_history, .. } = new;
        let loaded = Loaded { is_present: state.is_some(), ..loaded };
        self.changed.insert(name, KnownState { state: state.map(<[u8]>::to_vec), loaded, is_history });
    }

    /// Stores what the members of a transaction have changed.
    pub(super) fn store_changes(&mut self, slot: Slot, entities: &mut Entities) {
        self.unpin(entities);
        for (name, copy) in &self.changed {
            let KnownState { state, loaded, is_history } = copy;
            store(
                name,
                NewState {
                    state: state.as_deref(),
                    loaded: *loaded,
                    is_history: *is_history,
                    appended: None,
                },
                slot,
                entities,
            );
        }
    }

    /// Brings the expected entities from memory into the processor's cache, and begins the loads of the others.
    #[inline(always)]
    fn fetch_expected(&mut self, entities: &mut Entities) {
        if !self.expected.is_empty() {
            self.fetch_all_expected(entities);
        }
    }

    #[cold]
    #[inline(never)]
    fn fetch_all_expected(&mut self, entities: &mut Entities) {
        entities.prefetch_all(&self.expected);
        for name in self.expected.drain(..) {
            if entities.takes_hints() {
                entities.reach(&name);
            }
        }
    }

    /// A run has missed something. What it has used stays in memory until [`Known::forget`].
    pub(super) fn pin_used(&mut self, entities: &mut Entities) {
        self.used.sort_unstable();
        self.used.dedup();
        self.used.retain(|record| self.pinned.binary_search(record).is_err());
        for record in &self.used {
            entities.pin(*record);
        }
        self.pinned.append(&mut self.used);
        self.pinned.sort_unstable();
        self.loading.retain(|record| entities.is_loading(*record));
    }

    pub(super) fn waits_for_disk(&self, entities: &Entities) -> bool {
        self.loading.iter().any(|record| entities.is_loading(*record))
    }

    /// An event has run, which a replay would repeat.
    pub(super) fn count_unwarmed(&self, entities: &mut Entities) {
        entities.count_unwarmed(&self.used);
    }

    /// Whether none of the records that the last run has used has decayed (G19).
    pub(super) fn verify_used(&self, entities: &mut Entities) -> bool {
        self.used.iter().all(|record| entities.verify(*record))
    }

    /// No further run follows. Nothing is evicted before the changes are stored, and a pin would keep a new entity out
    /// of history (G34).
    #[inline]
    fn unpin(&mut self, entities: &mut Entities) {
        while let Some(record) = self.pinned.pop() {
            entities.unpin(record);
        }
    }

    /// The event, transaction or query has ended.
    pub(super) fn forget(&mut self, entities: &mut Entities) {
        self.unpin(entities);
        // Clearing a map takes time even if it is empty.
        if !self.shared.is_empty() || !self.changed.is_empty() {
            self.shared.clear();
            self.changed.clear();
        }
        self.used.clear();
        self.loading.clear();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.shared.is_empty() && self.changed.is_empty() && self.pinned.is_empty() && self.loading.is_empty()
    }

    /// Panics when a promise at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        assert!(self.unshared.is_empty(), "A3: other homes wait for {:?}", self.unshared);
        assert!(self.unconfirmed.is_empty(), "G10: nobody has looked for {:?}", self.unconfirmed);
        assert!(self.used.is_empty(), "A3: the records {:?} may be evicted", self.used);
        assert!(self.pinned.is_sorted_by(|record, next| record < next), "a record is pinned twice");
        let is_pinned = |record: &u32| self.pinned.binary_search(record).is_ok();
        assert!(self.loading.iter().all(is_pinned), "A3: it waits for a record that may be evicted");
    }
}

/// Where the changes of an event go.
#[derive(Clone, Copy)]
pub(super) enum Target {
    /// Into the records, as changes of this slot.
    Records(Slot),
    /// Into what is known, until its transaction has ended (O11).
    Copies,
}

/// What an event has made of an entity.
#[derive(Clone, Copy)]
pub(super) struct NewState<'a> {
    pub(super) state: Option<&'a [u8]>,
    /// How the event had loaded it.
    pub(super) loaded: Loaded,
    /// If the entity is new, it may go to history (G24).
    pub(super) is_history: bool,
    /// The event has only added these bytes. If the ground has shown it the page, `state` may lack the others (A28).
    pub(super) appended: Option<&'a [u8]>,
}

/// Where one run finds its states.
pub(super) struct Ground<'a> {
    pub(super) rules: &'a Rules,
    pub(super) logic: Logic<'a>,
    /// A bit for each home that runs the event.
    span: u64,
    has_room: bool,
    /// No other home runs the event, and no earlier member of its transaction has changed anything.
    has_only_records: bool,
    /// Nobody needs the whole of a page that the event appends to (A28).
    shows_pages: bool,
    /// A domain loads through a shared reference.
    states: RefCell<GroundStates<'a>>,
}

struct GroundStates<'a> {
    entities: &'a mut Entities,
    known: &'a mut Known,
}

impl GroundStates<'_> {
    /// Lets `look` see the state of an entity that exists and has a recent record. Returns that record.
    #[inline(always)]
    fn show_recent(&mut self, name: &Name, look: impl FnOnce(&[u8])) -> Option<u32> {
        let is_cache = self.entities.cache.is_on;
        let (record, state) = self.entities.load_recent(name)?;
        look(state.get()?);
        if is_cache {
            self.known.used.push(record);
        }
        Some(record)
    }

    /// Looks for a record in the index, and makes it a recent one.
    #[inline(never)]
    fn find(&mut self, domain: DomainId, entity: EntityId) -> Option<u32> {
        let name = Name::new(domain, entity);
        let hash = self.entities.hash(&name);
        // A new entity of history needs the filter next, so the two misses of the cache overlap.
        self.entities.runs.history.prefetch(&name, hash);
        let record = self.entities.find_hashed(&name, hash)?;
        self.entities.note_recent(&name, record);
        self.known.has_surprise = true;
        Some(record)
    }

    /// Appends the state of this record. `None` while it is loading.
    #[inline(always)]
    fn load(&mut self, record: Option<u32>, has_room: bool, out: &mut Vec<u8>) -> Option<Loaded> {
        let Some(record) = record else {
            return Some(Loaded { is_present: false, has_room, token: NO_RECORD });
        };
        if self.entities.cache.is_on {
            self.known.used.push(record);
        }
        let state = self.entities.load_used(record);
        if state.mark == LOADING {
            self.known.loading.push(record);
            return None;
        }
        out.extend_from_slice(&state.bytes[..state.len()]);
        Some(Loaded { is_present: state.is_present(), has_room, token: record })
    }
}

impl<'a> Ground<'a> {
    pub(super) fn new(
        rules: &'a Rules,
        logic: Logic<'a>,
        span: u64,
        records: &'a mut Records<'_>,
        known: &'a mut Known,
    ) -> Ground<'a> {
        let has_only_records = span.is_power_of_two() && known.changed.is_empty();
        let states = RefCell::new(GroundStates { entities: records.entities, known });
        Ground {
            rules,
            logic,
            span,
            has_room: records.has_room,
            has_only_records,
            shows_pages: false,
            states,
        }
    }

    /// The same for an event whose changes go there.
    #[inline(always)]
    pub(super) fn storing_in(mut self, target: Target) -> Ground<'a> {
        self.shows_pages =
            self.has_only_records && matches!(target, Target::Records(_)) && self.rules.witness.is_none();
        self
    }

    /// Whether a run has used a record that nobody had announced, since this was last asked.
    pub(super) fn take_surprise(&self) -> bool {
        core::mem::take(&mut self.states.borrow_mut().known.has_surprise)
    }

    /// Whether other homes run the event, too.
    pub(super) fn is_shared(&self) -> bool {
        !self.span.is_power_of_two()
    }

    /// Whether this home speaks for the span.
    pub(super) fn is_lowest_home(&self) -> bool {
        self.span.trailing_zeros() == u32::from(self.rules.shard.0)
    }

    /// Begins the loads of the entities that an event names, so that it waits for the disk once for all of them.
    pub(super) fn expect_all(&self, names: &[Name]) {
        if self.is_cold() {
            for name in names {
                self.expect(name.id());
            }
            let GroundStates { entities, known } = &mut *self.states.borrow_mut();
            known.fetch_expected(entities);
        }
    }

    /// The event has changed these entities.
    #[inline(always)]
    pub(super) fn change<'s>(&self, changes: impl Iterator<Item = (Name, NewState<'s>)>, target: Target) {
        let GroundStates { entities, known } = &mut *self.states.borrow_mut();
        match target {
            Target::Records(slot) => {
                known.unpin(entities);
                store_all(changes, slot, entities);
            }
            Target::Copies => changes.for_each(|(name, new)| known.keep_change(name, new)),
        }
    }

    /// The same as [`Source::load`] for any event.
    #[inline(never)]
    fn load_anywhere(&self, entity: EntityId, out: &mut Vec<u8>) -> Option<Loaded> {
        if let Some(copy) = self.states.borrow().known.changed.get(&Name::new(self.logic.id, entity)) {
            return Some(copy.load(out));
        }
        self.load_committed(entity, out)
    }

    /// The same as [`Source::load_committed`] where only this home runs the event.
    #[inline(always)]
    fn load_own(&self, entity: EntityId, out: &mut Vec<u8>) -> Option<Loaded> {
        let states = &mut *self.states.borrow_mut();
        states.known.fetch_expected(states.entities);
        let name = Name::new(self.logic.id, entity);
        if states.entities.may_have_record(&name) {
            if let Some(token) = states.show_recent(&name, |state| out.extend_from_slice(state)) {
                return Some(Loaded { is_present: true, has_room: self.has_room, token });
            }
            cold_path();
            if let Some(record) = states.find(self.logic.id, entity) {
                return states.load(Some(record), self.has_room, out);
            }
        }
        if states.entities.cache.is_on {
            let hash = states.entities.hash(&name);
            states.entities.runs.prefetch(&name, hash);
            states.known.unconfirmed.push(Unconfirmed { name, hash });
        }
        states.load(None, self.has_room, out)
    }

    /// The same as [`Source::load_committed`] where other homes run the event, too. They get only what is sure.
    #[inline(never)]
    fn load_shared(&self, entity: EntityId, out: &mut Vec<u8>) -> Option<Loaded> {
        let states = &mut *self.states.borrow_mut();
        states.known.fetch_expected(states.entities);
        let name = Name::new(self.logic.id, entity);
        if let Some(copy) = states.known.shared.get(&name) {
            return Some(copy.load(out));
        }
        if !self.is_here(entity) {
            return None;
        }
        let from = out.len();
        let record = states.entities.reach(&name);
        let loaded = states.load(record, self.has_room, out)?;
        let state = loaded.is_present.then(|| out[from..].to_vec());
        states.known.unshared.push(SharedState { name, state: state.clone() });
        states.known.shared.insert(name, KnownState { state, loaded, is_history: false });
        Some(loaded)
    }

    #[inline]
    fn is_here(&self, entity: EntityId) -> bool {
        !self.is_shared() || self.logic.homes.of(&self.rules.routing, entity) == self.rules.shard
    }
}

impl Source for Ground<'_> {
    fn load(&self, entity: EntityId, out: &mut Vec<u8>) -> Option<Loaded> {
        if self.has_only_records { self.load_own(entity, out) } else { self.load_anywhere(entity, out) }
    }

    fn load_committed(&self, entity: EntityId, out: &mut Vec<u8>) -> Option<Loaded> {
        if self.is_shared() { self.load_shared(entity, out) } else { self.load_own(entity, out) }
    }

    fn show(&self, page: EntityId, look: &mut dyn FnMut(&[u8])) -> Option<Loaded> {
        if !self.shows_pages {
            return None;
        }
        let states = &mut *self.states.borrow_mut();
        let name = Name::new(self.logic.id, page);
        let token = states.show_recent(&name, &mut *look).or_else(|| {
            states.find(self.logic.id, page)?;
            states.show_recent(&name, look)
        })?;
        Some(Loaded { is_present: true, has_room: self.has_room, token })
    }

    fn confirm_absent(&self) -> bool {
        let GroundStates { entities, known } = &mut *self.states.borrow_mut();
        known.fetch_expected(entities);
        let before = known.loading.len();
        for Unconfirmed { name, hash } in &known.unconfirmed {
            if known.loading.len() - before < MISSES_MAX as usize
                && let Some(record) = entities.reach_if_stored(name, *hash)
            {
                known.loading.push(record);
                known.used.push(record);
            }
        }
        known.unconfirmed.clear();
        known.loading.len() == before
    }

    fn expect(&self, entity: EntityId) {
        let GroundStates { entities, known } = &mut *self.states.borrow_mut();
        if self.is_here(entity) {
            let name = Name::new(self.logic.id, entity);
            entities.prefetch_name(&name);
            known.expected.push(name);
        }
        // A rule that only gives hints takes no more memory for that.
        if known.expected.len() == MISSES_MAX as usize {
            known.fetch_expected(entities);
        }
    }

    fn is_cold(&self) -> bool {
        self.states.borrow().entities.cache.is_on
    }
}

#[inline(never)]
fn store_all<'s>(changes: impl Iterator<Item = (Name, NewState<'s>)>, slot: Slot, entities: &mut Entities) {
    for (name, new) in changes {
        store(&name, new, slot, entities);
    }
}

/// Stores a change, if this is the entity's home.
#[inline(always)]
fn store(name: &Name, new: NewState<'_>, slot: Slot, entities: &mut Entities) {
    match (new.loaded.token, new.state) {
        (ELSEWHERE, _) | (NO_RECORD, None) => {}
        (NO_RECORD, Some(state)) => entities.create(name, state, new.is_history, slot),
        // Its record may be left by a false match (G34).
        (_, Some(state)) if new.is_history && new.appended.is_none() => {
            entities.create(name, state, true, slot)
        }
        (record, state) => {
            entities.acquire(record, slot);
            match new.appended {
                Some(bytes) => entities.append(record, bytes),
                None => entities.store_any(record, state),
            }
            if state.is_none() {
                entities.tidy(record);
            }
        }
    }
}

/// In place of a record, as the token of a [`Loaded`]: the entity has another home.
const ELSEWHERE: u32 = u32::MAX;

/// Likewise: the entity is absent, and has no record here.
const NO_RECORD: u32 = u32::MAX - 1;
