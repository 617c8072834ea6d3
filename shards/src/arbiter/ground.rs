//! The states that an event finds in a held turn (A3).
//!
//! Every home of its span runs it. Each sends the others every state of its own that the event reads, and stores only
//! its own changes. All read the same entities in the same order, so the home of the first one that somebody lacks
//! comes to it without being asked.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cell::RefCell;

use assize_domain::Homes;
use assize_domain::reach::{Loaded, Source};
use assize_wire::{DomainId, EntityId, Position, Slot};

use super::Rules;
use crate::lsm::memtable::Entities;
use crate::name::Name;

/// Some states of one home, from before the event or transaction at a position.
#[derive(Clone, Debug)]
pub struct Share {
    pub(crate) position: Position,
    has_room: bool,
    states: Vec<(Name, Option<Vec<u8>>)>,
}

/// What is known of the entities of one event, transaction or query, over all its runs.
#[derive(Default)]
pub(super) struct Known {
    /// What was shared, by this home or another, and what members of a transaction have changed.
    copies: BTreeMap<Name, Copy>,
    unshared: Vec<(Name, Option<Vec<u8>>)>,
    /// Records that were used since the last wait, and those from before it, which stay in memory.
    pub(super) used: Vec<u32>,
    pinned: Vec<u32>,
    /// Those whose loads the last run has missed.
    loading: Vec<u32>,
}

struct Copy {
    state: Option<Vec<u8>>,
    loaded: Loaded,
    is_changed: bool,
}

impl Known {
    pub(super) fn take_share(&mut self, Share { has_room, states, .. }: Share) {
        for (name, state) in states {
            let loaded = Loaded { is_present: state.is_some(), has_room, token: ELSEWHERE };
            let before: Option<Copy> = self.copies.insert(name, Copy { state, loaded, is_changed: false });
            assert!(before.is_none(), "{name:?} is shared twice");
        }
    }

    pub(super) fn poll_share(&mut self, position: Position, has_room: bool) -> Option<Share> {
        (!self.unshared.is_empty()).then(|| Share {
            position,
            has_room,
            states: core::mem::take(&mut self.unshared),
        })
    }

    /// A member of a transaction has changed an entity.
    pub(super) fn change(&mut self, name: Name, state: Option<&[u8]>, loaded: Loaded) {
        let loaded = Loaded { is_present: state.is_some(), ..loaded };
        self.copies.insert(name, Copy { state: state.map(<[u8]>::to_vec), loaded, is_changed: true });
    }

    /// Stores those changes.
    pub(super) fn commit(&self, slot: Slot, entities: &mut Entities) {
        for (name, copy) in self.copies.iter().filter(|(_, copy)| copy.is_changed) {
            store(name, copy.state.as_deref(), copy.loaded, slot, entities);
        }
    }

    /// A run has missed something. What it had must not be evicted meanwhile, or the runs might never end.
    pub(super) fn wait(&mut self, entities: &mut Entities) {
        self.used.sort_unstable();
        self.used.dedup();
        self.used.retain(|at| self.pinned.binary_search(at).is_err());
        self.used.iter().for_each(|at| entities.pin(*at));
        self.pinned.append(&mut self.used);
        self.pinned.sort_unstable();
        self.loading.retain(|at| entities.is_loading(*at));
    }

    pub(super) fn waits_for_disk(&self, entities: &Entities) -> bool {
        self.loading.iter().any(|at| entities.is_loading(*at))
    }

    pub(super) fn end(&mut self, entities: &mut Entities) {
        self.pinned.drain(..).for_each(|at| entities.unpin(at));
        self.copies.clear();
        self.used.clear();
        self.loading.clear();
    }
}

/// Stores a change, if this is the entity's home.
pub(super) fn store(name: &Name, state: Option<&[u8]>, loaded: Loaded, slot: Slot, entities: &mut Entities) {
    let at: u32 = match loaded.token {
        ELSEWHERE => return,
        NO_RECORD => entities.find_or_add(name),
        at => at,
    };
    entities.acquire(at, slot);
    entities.store_any(at, state);
    entities.tidy(at);
}

/// The source of one run.
pub(super) struct Ground<'a> {
    pub(super) rules: &'a Rules,
    pub(super) domain: DomainId,
    /// None if this is the only home of the span.
    pub(super) homes: Option<Homes<'a>>,
    pub(super) has_room: bool,
    pub(super) states: RefCell<(&'a mut Entities, &'a mut Known)>,
}

impl Ground<'_> {
    fn is_here(&self, entity: EntityId) -> bool {
        self.homes.is_none_or(|homes| homes.of(&self.rules.routing, entity) == self.rules.shard)
    }
}

impl Source for Ground<'_> {
    fn load(&self, entity: EntityId, out: &mut Vec<u8>) -> Option<Loaded> {
        let ((entities, known), name) = (&mut *self.states.borrow_mut(), Name::new(self.domain, entity));
        if let Some(copy) = known.copies.get(&name) {
            out.extend_from_slice(copy.state.as_deref().unwrap_or_default());
            return Some(copy.loaded);
        }
        let record: Option<u32> = self.is_here(entity).then(|| entities.reach(&name))?;
        if let Some(at) = record.filter(|_| entities.cache.is_on) {
            known.used.push(at);
            if entities.is_loading(at) {
                known.loading.push(at);
                return None;
            }
        }
        let state: Option<&[u8]> = record.and_then(|at| entities.state(at));
        out.extend_from_slice(state.unwrap_or_default());
        let loaded = Loaded {
            is_present: state.is_some(),
            has_room: self.has_room,
            token: record.unwrap_or(NO_RECORD),
        };
        if self.homes.is_some() {
            known.unshared.push((name, state.map(<[u8]>::to_vec)));
            known.copies.insert(name, Copy { state: state.map(<[u8]>::to_vec), loaded, is_changed: false });
        }
        Some(loaded)
    }

    fn expect(&self, entity: EntityId) {
        let ((entities, _), name) = (&mut *self.states.borrow_mut(), Name::new(self.domain, entity));
        match entities.takes_hints() && self.is_here(entity) {
            true => drop(entities.reach(&name)),
            false => entities.prefetch_name(&name),
        }
    }

    fn is_cold(&self) -> bool {
        self.states.borrow().0.cache.is_on
    }
}

// In place of a record.
const ELSEWHERE: u32 = u32::MAX;
const NO_RECORD: u32 = u32::MAX - 1;
