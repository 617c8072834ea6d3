//! [`Tx`]: what the rules see of the world.

use assize_domain::{ENTITY_STATE_BYTES_MAX, EntityId, States};

use crate::data::Writer;
use crate::entity::read_state;
use crate::id::{is_long, is_well_formed};
use crate::reason::OwnReason;
use crate::{Entity, Id, Result, Time};

/// The entities of one event. Changes take effect together, and only if [`Logic::apply`](crate::Logic::apply) succeeds.
///
/// No method writes back a copy that was read earlier. So two equal ids, as in a transfer to oneself, cannot lose a
/// change.
///
/// # Panics
/// Each method panics for an id that the event does not hold. The event's outcome is then `fault`.
pub struct Tx<'a, 'b> {
    pub(crate) states: &'a mut States<'b>,
    /// Each of the event's ids once, in the order of `states`, with its text if it is long and the event has that.
    pub(crate) ids: &'a [(EntityId, &'a str)],
    pub(crate) now: Time,
    pub(crate) version: u16,
}

impl Tx<'_, '_> {
    /// The event's stream time: the same on every replica, and never earlier than that of the event before.
    #[must_use]
    #[inline]
    pub fn now(&self) -> Time {
        self.now
    }

    /// The version of the logic that is in force for this event.
    #[must_use]
    #[inline]
    pub fn version(&self) -> u16 {
        self.version
    }

    /// An entity's state, if it exists.
    #[must_use]
    #[inline(always)]
    pub fn find<T: Entity>(&self, id: Id<T>) -> Option<T> {
        self.states.get(self.place(id)).map(|state| read(id, state).1)
    }

    /// An entity's state.
    ///
    /// # Errors
    /// `not_found`.
    #[inline(always)]
    pub fn get<T: Entity, R>(&self, id: Id<T>) -> Result<T, R> {
        self.find(id).ok_or(OwnReason::NotFound.rejection())
    }

    /// Creates an entity, and returns its state.
    ///
    /// # Errors
    /// `exists`. Or `wrong_id`, if the event has only the raw form of a long id.
    pub fn create<T: Entity, R>(&mut self, id: Id<T>, state: T) -> Result<T, R> {
        let at: usize = self.place(id);
        if self.states.get(at).is_some() {
            return Err(OwnReason::Exists.rejection());
        }
        let (mut bytes, text): (Bytes, &str) = (Bytes::new(), self.ids[at].1);
        if is_long(id.0) && !text.is_empty() {
            bytes.push(&[text.len() as u8]);
            bytes.push(text.as_bytes());
        } else if !is_well_formed(&T::KIND, id.0) {
            return Err(OwnReason::WrongId.rejection());
        }
        self.set(at, &mut bytes, &state);
        Ok(state)
    }

    /// Changes an entity, and returns its new state.
    ///
    /// # Errors
    /// `not_found`.
    #[inline(always)]
    pub fn update<T: Entity, R>(&mut self, id: Id<T>, change: impl FnOnce(&mut T)) -> Result<T, R> {
        self.try_update(id, |state| {
            change(state);
            Ok(())
        })
    }

    /// The same with a change that can reject the event.
    ///
    /// # Errors
    /// `not_found`, or that of `change`.
    #[inline(always)]
    pub fn try_update<T: Entity, R>(
        &mut self,
        id: Id<T>,
        change: impl FnOnce(&mut T) -> Result<(), R>,
    ) -> Result<T, R> {
        let at: usize = self.place(id);
        let (head, mut state) = read(id, self.states.get(at).ok_or(OwnReason::NotFound.rejection())?);
        change(&mut state)?;
        let mut bytes: Bytes = Bytes::new();
        // With a call of its own, the compiler knows the length of a state without a head, and copies it in place.
        if head.is_empty() {
            self.set(at, &mut bytes, &state);
        } else {
            bytes.push(head);
            self.set(at, &mut bytes, &state);
        }
        Ok(state)
    }

    /// Removes an entity, and returns its last state.
    ///
    /// # Errors
    /// `not_found`.
    #[inline]
    pub fn remove<T: Entity, R>(&mut self, id: Id<T>) -> Result<T, R> {
        let state: T = self.get(id)?;
        self.states.remove(self.place(id));
        Ok(state)
    }

    #[inline(always)]
    fn place<T: Entity>(&self, id: Id<T>) -> usize {
        self.ids.iter().position(|(entity, _)| *entity == id.0).unwrap_or_else(|| foreign(id))
    }

    #[inline(always)]
    fn set(&mut self, at: usize, bytes: &mut Bytes, state: &impl Entity) {
        Writer::store(state, self.version, |piece| bytes.push(piece));
        self.states.set(at, &bytes.bytes[..bytes.length]);
    }
}

#[cold]
fn foreign<T: Entity>(id: Id<T>) -> ! {
    panic!("the rules used {id:?}, which the event does not hold: give the event an `Id` field for it")
}

#[inline(always)]
fn read<T: Entity>(id: Id<T>, state: &[u8]) -> (&[u8], T) {
    read_state(id.0, state).expect("a stored state does not fit its struct: only append fields, with `since`")
}

/// A state that is being written.
struct Bytes {
    bytes: [u8; ENTITY_STATE_BYTES_MAX],
    length: usize,
}

impl Bytes {
    #[inline(always)]
    fn new() -> Bytes {
        Bytes { bytes: [0; ENTITY_STATE_BYTES_MAX], length: 0 }
    }

    #[inline(always)]
    fn push(&mut self, piece: &[u8]) {
        self.bytes[self.length..][..piece.len()].copy_from_slice(piece);
        self.length += piece.len();
    }
}
