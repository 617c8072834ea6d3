//! What the logic of an event that reaches sees of its draft.

use alloc::vec::Vec;
use core::cell::{Ref, RefCell, RefMut};

use super::Call;
use super::rows::Rows;
use crate::EntityId;

/// The entities within one event's reach. Using any other panics, and so does a call while a state is still borrowed.
#[derive(Clone, Copy)]
pub struct View<'a> {
    pub(super) rows: &'a RefCell<Rows>,
    pub(super) call: &'a Call<'a>,
}

/// The writes so far.
pub struct Savepoint(usize);

/// An entity that the run has looked up. Its further uses need no search, and count as those by its name do (A5).
#[derive(Clone, Copy)]
pub struct Opened<'a> {
    rows: &'a RefCell<Rows>,
    row: usize,
}

impl<'a> Opened<'a> {
    /// Its state, if it exists. [`View::open`] has counted the step for this.
    #[must_use]
    #[inline(always)]
    pub fn state(self) -> Option<Ref<'a, [u8]>> {
        Ref::filter_map(self.rows.borrow(), |rows| rows.state(self.row)).ok()
    }

    /// The same as opening it once more.
    #[inline(always)]
    pub fn again(self) -> Option<Opened<'a>> {
        self.rows.borrow_mut().use_again(self.row).then_some(self)
    }

    /// See [`View::set`].
    #[inline(always)]
    pub fn set(self, kept: usize, write: impl FnOnce(&mut Vec<u8>)) {
        let rows = &mut *for_change(self.rows);
        if rows.use_again(self.row) {
            rows.write(self.row, Some(kept), write);
        }
    }

    /// Adds bytes to the end of a page that exists. If the event does nothing else to it, its piece has only those
    /// (A25).
    #[inline]
    pub fn append(self, bytes: &[u8]) {
        let rows = &mut *for_change(self.rows);
        if rows.use_again(self.row) {
            rows.append(self.row, bytes);
        }
    }

    /// See [`View::mark_history`].
    #[inline]
    pub fn mark_history(self) {
        self.rows.borrow_mut().mark_history(self.row);
    }
}

#[inline(always)]
fn for_change(rows: &RefCell<Rows>) -> RefMut<'_, Rows> {
    let rows = rows.borrow_mut();
    assert!(!rows.scope.is_query, "a query must not change an entity");
    rows
}

impl<'a> View<'a> {
    /// Looks an entity up. `None` once the run cannot count: the logic then takes the entity for absent.
    #[must_use]
    #[inline(always)]
    pub fn open(self, entity: EntityId) -> Option<Opened<'a>> {
        Some(Opened { rows: self.rows, row: self.rows.borrow_mut().row(entity, self.call)? })
    }

    /// An entity's state, if it exists.
    #[must_use]
    pub fn get(self, entity: EntityId) -> Option<Ref<'a, [u8]>> {
        self.open(entity)?.state()
    }

    /// Whether an entity existed before the event and its transaction.
    #[must_use]
    pub fn existed(self, entity: EntityId) -> bool {
        self.rows.borrow_mut().existed(entity, self.call)
    }

    /// Gives an entity a state: the first `kept` bytes of the one that it has, and what `write` appends.
    pub fn set(self, entity: EntityId, kept: usize, write: impl FnOnce(&mut Vec<u8>)) {
        self.write(entity, Some(kept), write);
    }

    /// A hint that an entity which this run has created will probably never change (G24). No outcome depends on it.
    pub fn mark_history(self, entity: EntityId) {
        let rows = &mut *self.rows.borrow_mut();
        if let Some(row) = rows.find(entity) {
            rows.mark_history(row);
        }
    }

    /// The entities that the event names, each once and in the order of its bytes.
    #[must_use]
    pub fn named(self) -> &'a [EntityId] {
        self.call.named
    }

    /// Makes an entity absent.
    pub fn remove(self, entity: EntityId) {
        self.write(entity, None, |_| {});
    }

    fn write(self, entity: EntityId, kept: Option<usize>, write: impl FnOnce(&mut Vec<u8>)) {
        let rows = &mut *for_change(self.rows);
        if let Some(row) = rows.row(entity, self.call) {
            rows.write(row, kept, write);
        }
    }

    /// The rules read, add or remove one entry of an index. That counts in place of its pages (A14).
    #[inline]
    pub fn count_entry(self) {
        let meter = &mut self.rows.borrow_mut().meter;
        if !meter.counts_pages {
            meter.step();
        }
    }

    /// Whether the event may still use and change so many entities, whose states have so many bytes together. A query
    /// only uses them.
    #[must_use]
    pub fn fits(self, entities: usize, state_bytes: usize) -> bool {
        let rows = &mut *self.rows.borrow_mut();
        rows.meter.step();
        rows.meter.fits(entities, state_bytes, rows.scope, self.call.reach.response_bytes_max())
    }

    /// Whether an entity is within reach.
    #[must_use]
    #[inline(always)]
    pub fn may_use(self, entity: EntityId) -> bool {
        self.rows.borrow().may_use(entity, self.call)
    }

    /// A hint that the entity is used soon. No outcome depends on it.
    pub fn expect(self, entity: EntityId) {
        if self.may_use(entity) {
            self.call.source.expect(entity);
        }
    }

    /// Whether hints can save waits for the disk. Replicas differ in this, so nothing but hints may depend on it.
    #[must_use]
    pub fn is_cold(self) -> bool {
        self.call.source.is_cold()
    }

    /// For [`View::roll_back`].
    #[must_use]
    pub fn savepoint(self) -> Savepoint {
        Savepoint(self.rows.borrow().writes())
    }

    /// Undoes all later writes.
    pub fn roll_back(self, to: Savepoint) {
        self.rows.borrow_mut().roll_back(to.0);
    }

    /// The most that the response may have.
    #[must_use]
    pub fn response_bytes_max(self) -> usize {
        self.call.response_bytes_max
    }

    /// Lets `write` append to the response.
    pub fn respond(self, write: impl FnOnce(&mut Vec<u8>)) {
        let response: &mut Vec<u8> = &mut self.rows.borrow_mut().response;
        write(response);
        assert!(response.len() <= self.call.response_bytes_max, "a response of {} bytes", response.len());
    }
}
