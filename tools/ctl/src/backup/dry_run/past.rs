//! The states as one event of a slot has found them, although the shards stand at the slot's end already.
//!
//! An entity that the slot has changed begins as its first change found it, and follows the old rules' changes from
//! there. Any other entity is what the shards have.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::HashMap;

use ahash::RandomState;
use assize_domain::reach::{Loaded, Source};
use assize_wire::EntityId;
use assize_wire::outcome::Status;

use super::runs::Run;

type States<'a> = HashMap<EntityId, Option<Cow<'a, [u8]>>, RandomState>;

/// Gives a state at the end of the slot.
pub(super) type Read<'a> = dyn FnMut(EntityId) -> Option<Vec<u8>> + 'a;

pub(super) struct Past<'a> {
    committed: RefCell<States<'a>>,
    /// What earlier members of the event's transaction have changed.
    pending: States<'a>,
    read: RefCell<&'a mut Read<'a>>,
    /// Whether the event's homes took new entities (D5).
    pub(super) has_room: bool,
}

impl<'a> Past<'a> {
    /// Before the first of these runs, which come in the order of the log.
    pub(super) fn before(runs: impl ExactSizeIterator<Item = Run<'a>>, read: &'a mut Read<'a>) -> Past<'a> {
        let mut committed = States::with_capacity_and_hasher(2 * runs.len(), RandomState::default());
        for change in runs.flat_map(Run::changes) {
            committed.entry(change.entity).or_insert(change.before.map(Cow::Borrowed));
        }
        Past { committed: committed.into(), pending: States::default(), read: read.into(), has_room: true }
    }

    /// Goes on behind this run. What a rejected member changes is its note, which stays (A16).
    pub(super) fn pass(&mut self, run: Run<'a>, is_member: bool) {
        let is_pending = is_member && run.ended.0 == Status::Applied;
        let states = if is_pending { &mut self.pending } else { self.committed.get_mut() };
        states.extend(run.changes().map(|change| (change.entity, change.after.map(Cow::Borrowed))));
    }

    pub(super) fn end_transaction(&mut self, is_applied: bool) {
        self.committed.get_mut().extend(self.pending.drain().filter(|_| is_applied));
    }

    fn give(&self, state: Option<&[u8]>, out: &mut Vec<u8>) -> Loaded {
        out.extend_from_slice(state.unwrap_or_default());
        Loaded { is_present: state.is_some(), has_room: self.has_room, token: 0 }
    }
}

/// It never misses.
impl Source for Past<'_> {
    fn load(&self, entity: EntityId, out: &mut Vec<u8>) -> Option<Loaded> {
        match self.pending.get(&entity) {
            Some(state) => Some(self.give(state.as_deref(), out)),
            None => self.load_committed(entity, out),
        }
    }

    fn load_committed(&self, entity: EntityId, out: &mut Vec<u8>) -> Option<Loaded> {
        let mut committed = self.committed.borrow_mut();
        let state = committed.entry(entity).or_insert_with(|| self.read.borrow_mut()(entity).map(Cow::Owned));
        Some(self.give(state.as_deref(), out))
    }
}
