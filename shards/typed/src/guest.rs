//! What [`Tx`](crate::Tx) does in a module: it moves ids and states from and to bytes, and calls the engine.

use alloc::vec::Vec;
use core::cell::RefCell;
use core::num::NonZeroU16;

use assize_imports::{self as imports, StateRoom};

use crate::data::{Reader, emit, store_state};
use crate::entity::MISFIT;
use crate::reason::OwnReason;
use crate::{Data, Entity, Id, Rejection, Result};

/// The engine resets it with the rest of the module's memory, after each call.
#[repr(C)]
pub(crate) struct Guest {
    /// Those of the rejections that the rules have made.
    pub(crate) responses: RefCell<Vec<Vec<u8>>>,
    pub(crate) room: RefCell<StateRoom>,
}

impl Guest {
    pub(crate) fn new() -> Guest {
        Guest { responses: RefCell::default(), room: RefCell::new([0; _]) }
    }

    /// Returns its number, from 1.
    pub(crate) fn keep_response(&self, response: &impl Data) -> NonZeroU16 {
        keep_response(&self.responses, response, u16::MAX)
    }

    #[inline]
    pub(crate) fn find<T: Entity>(&self, id: &Id<T>) -> Option<T> {
        let room = &mut *self.room.borrow_mut();
        let fields = with_bytes(id, |id| imports::get(T::KIND.number, id, room))?;
        let mut reader = Reader::state(&T::KIND, fields);
        reader.is_trusted = true;
        let state = T::read(&mut reader);
        assert!(state.is_some() && reader.is_done(), "{MISFIT}");
        state
    }

    #[inline]
    pub(crate) fn create<T: Entity, R>(&self, id: &Id<T>, state: &T) -> Result<(), R> {
        let room = &mut *self.room.borrow_mut();
        let fields = write_fields(state, room);
        match with_bytes(id, |id| imports::create(T::KIND.number, id, fields)) {
            0 => Ok(()),
            reason => Err(Rejection::numbered(reason)),
        }
    }

    #[inline]
    pub(crate) fn update<T: Entity, R>(
        &self,
        id: &Id<T>,
        change: impl FnOnce(&mut T) -> Result<(), R>,
    ) -> Result<T, R> {
        let Some(mut state) = self.find(id) else { return Err(OwnReason::NotFound.rejection()) };
        change(&mut state)?;
        imports::put(write_fields(&state, &mut self.room.borrow_mut()));
        Ok(state)
    }

    pub(crate) fn remove<T: Entity, R>(&self, id: &Id<T>) -> Result<T, R> {
        let state = self.find(id).ok_or(OwnReason::NotFound.rejection())?;
        imports::remove();
        Ok(state)
    }

    pub(crate) fn attempt<T, E>(
        &self,
        rules: impl FnOnce() -> core::result::Result<T, E>,
    ) -> core::result::Result<T, E> {
        let before = imports::mark();
        rules().inspect_err(|_| imports::undo(before))
    }

    pub(crate) fn existed<T: Entity>(&self, id: &Id<T>) -> bool {
        with_bytes(id, |id| imports::existed(T::KIND.number, id))
    }

    pub(crate) fn fits(&self, entities: usize, state_bytes: usize) -> bool {
        imports::fits(entities, state_bytes)
    }

    pub(crate) fn expect<T: Entity>(&self, id: &Id<T>) {
        with_bytes(id, |id| imports::expect(T::KIND.number, id));
    }
}

/// Adds the response of a rejection to the others, and returns its number.
pub(crate) fn keep_response(
    responses: &RefCell<Vec<Vec<u8>>>,
    response: &impl Data,
    version: u16,
) -> NonZeroU16 {
    let mut bytes = Vec::new();
    emit(response, version, |piece| bytes.extend_from_slice(piece));
    let mut responses = responses.borrow_mut();
    responses.push(bytes);
    u16::try_from(responses.len()).ok().and_then(NonZeroU16::new).expect("an event without end")
}

/// Calls `then` with bytes that begin with the id, as a state holds it.
#[inline(always)]
fn with_bytes<T: Entity, R>(id: &Id<T>, then: impl FnOnce(&[u8]) -> R) -> R {
    if T::KIND.key.is_some() { then(&id.1.padded) } else { then(&id.0.0.to_le_bytes()) }
}

#[inline]
fn write_fields<'a, T: Entity>(state: &T, room: &'a mut StateRoom) -> &'a [u8] {
    let length = store_state(&T::KIND, state, room);
    &room[..length]
}
