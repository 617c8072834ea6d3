//! [`Tx`]: what the rules see of the world.

use core::ops::RangeBounds;

use assize_domain::{Cell, EntityId, States};

use crate::data::{Reader, store};
use crate::entity::{MISFIT, read_state};
use crate::guest::Guest;
use crate::id::{is_long, is_well_formed};
use crate::reason::OwnReason;
use crate::rows::Rows;
use crate::step::Step;
use crate::{Data, Entity, Id, Index, Result, Scan, Time};

/// The entities of one event. Changes take effect together, and only if [`Logic::apply`](crate::Logic::apply) succeeds.
///
/// No method writes back a copy that was read earlier. So two equal ids, as in a transfer to oneself, cannot lose a
/// change.
///
/// # Panics
/// Each method panics for an id that the event does not hold or reach. The event's outcome is then `fault`.
pub struct Tx<'a> {
    pub(crate) states: States<'a>,
    /// Each of the event's ids once, in the order of `states`, and then zeros. Most events have only these.
    pub(crate) first: [EntityId; 2],
    pub(crate) others: &'a [EntityId],
    /// The texts of long ids in the same order, as far as the event has them.
    pub(crate) texts: &'a [&'a [u8]],
    pub(crate) now: Time,
    pub(crate) version: u16,
    /// In a version that reaches, this takes the place of the states and ids above.
    pub(crate) rows: Option<&'a Rows<'a>>,
    /// In a module, this does.
    pub(crate) guest: Option<&'a Guest>,
}

impl<'a> Tx<'a> {
    /// That of a version which reaches.
    pub(crate) fn reaching(rows: &'a Rows<'a>, now: Time) -> Tx<'a> {
        Tx { rows: Some(rows), ..Tx::empty(now, rows.version) }
    }

    #[inline(always)]
    pub(crate) fn empty(now: Time, version: u16) -> Tx<'a> {
        let states = States::new(&mut []);
        Tx { states, first: [EntityId(0); 2], others: &[], texts: &[], now, version, rows: None, guest: None }
    }

    /// The compiler knows the answer, so a build has the code for only one of the two cases.
    #[inline(always)]
    pub(crate) fn guest(&self) -> Option<&'a Guest> {
        if assize_imports::IS_MODULE { Some(self.guest.expect("a module has no other `Tx`")) } else { None }
    }

    /// The event's stream time: the same on every replica, and never earlier than that of the event before.
    #[must_use]
    #[inline]
    pub fn now(&self) -> Time {
        self.now
    }

    /// The version of the logic that is in force for this event. In a module it is the end of `VERSIONS`.
    #[must_use]
    #[inline]
    pub fn version(&self) -> u16 {
        self.version
    }

    /// An entity's state, if it exists.
    #[must_use]
    #[inline(always)]
    #[track_caller]
    pub fn find<T: Entity>(&self, id: Id<T>) -> Option<T> {
        if let Some(guest) = self.guest() {
            return guest.find(&id);
        }
        if let Some(rows) = self.rows {
            return rows.find(id);
        }
        read(id, self.states.counted(self.place(id))).map(|(_, state)| state)
    }

    /// An entity's state.
    ///
    /// # Errors
    /// `not_found`.
    #[inline(always)]
    #[track_caller]
    pub fn get<T: Entity, R>(&self, id: Id<T>) -> Result<T, R> {
        self.find(id).ok_or(OwnReason::NotFound.rejection())
    }

    /// Creates an entity, and returns its state.
    ///
    /// # Errors
    /// `exists`. Or `wrong_id`, if the event has only the raw form of a long id.
    #[inline]
    #[track_caller]
    pub fn create<T: Entity, R>(&mut self, id: Id<T>, state: T) -> Result<T, R> {
        if let Some(guest) = self.guest() {
            return guest.create(&id, &state).map(|()| state);
        }
        if let Some(rows) = self.rows {
            return rows.create(&id, &state).map(|()| state);
        }
        let at: usize = self.place(id);
        if self.states.get(at).is_some() {
            return Err(OwnReason::Exists.rejection());
        }
        let mut head_bytes: usize = 0;
        if let Some(text) = self.texts.get(at).filter(|text| !text.is_empty()) {
            head_bytes = 1 + text.len();
            self.states.counted_mut(at).rewrite(0, |room| {
                room[0] = text.len() as u8;
                room[1..head_bytes].copy_from_slice(text);
                head_bytes
            });
        } else if !is_well_formed(&T::KIND, id.0) {
            return Err(OwnReason::WrongId.rejection());
        }
        self.states.counted_mut(at).rewrite(head_bytes, |room| store(&state, self.version, room));
        Ok(state)
    }

    /// Changes an entity, and returns its new state.
    ///
    /// # Errors
    /// `not_found`.
    #[inline(always)]
    #[track_caller]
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
    #[track_caller]
    pub fn try_update<T: Entity, R>(
        &mut self,
        id: Id<T>,
        change: impl FnOnce(&mut T) -> Result<(), R>,
    ) -> Result<T, R> {
        if let Some(guest) = self.guest() {
            return guest.update(&id, change);
        }
        if let Some(rows) = self.rows {
            return rows.update(id, change);
        }
        let at: usize = self.place(id);
        let cell: &mut Cell = self.states.counted_mut(at);
        let (head_bytes, mut state) = read(id, cell).ok_or(OwnReason::NotFound.rejection())?;
        change(&mut state)?;
        cell.rewrite(head_bytes, |room| store(&state, self.version, room));
        Ok(state)
    }

    /// Removes an entity, and returns its last state.
    ///
    /// # Errors
    /// `not_found`.
    #[inline]
    #[track_caller]
    pub fn remove<T: Entity, R>(&mut self, id: Id<T>) -> Result<T, R> {
        if let Some(guest) = self.guest() {
            return guest.remove(&id);
        }
        let state: T = self.get(id)?;
        match self.rows {
            Some(rows) => rows.remove(id, &state),
            None => self.states.remove(self.place(id)),
        }
        Ok(state)
    }

    /// The ids in a range of an index, in its order. `rev` begins at the end.
    #[track_caller]
    pub fn scan<T: Entity, Order: Data>(
        &self,
        index: Index<T, Order>,
        range: impl RangeBounds<Order>,
    ) -> Scan<'a, T> {
        if self.guest().is_some() {
            return index.scan_in_module(&range);
        }
        let rows: &Rows<'a> = self.rows.expect("an event that scans needs `#[reach]`");
        rows.check_kind::<T>();
        index.scan(rows.view, self.version, &range)
    }

    /// Runs `rules`, and undoes their changes if they fail. The event goes on either way.
    ///
    /// # Errors
    /// That of `rules`.
    #[track_caller]
    pub fn attempt<T, E>(
        &mut self,
        rules: impl FnOnce(&mut Tx<'a>) -> core::result::Result<T, E>,
    ) -> core::result::Result<T, E> {
        if let Some(guest) = self.guest() {
            return guest.attempt(|| rules(self));
        }
        let view = self.rows.expect("an event that attempts needs `#[reach]`").view;
        let before = view.savepoint();
        rules(self).inspect_err(|_| view.roll_back(before))
    }

    /// Whether an entity existed before this event and its transaction. So a rule can tell a retry from an id that its
    /// own transaction has used, and that a rejection would undo.
    #[must_use]
    #[track_caller]
    pub fn existed<T: Entity>(&self, id: Id<T>) -> bool {
        if let Some(guest) = self.guest() {
            return guest.existed(&id);
        }
        self.rows.expect("an event that looks before its transaction needs `#[reach]`").existed(id)
    }

    /// Whether the event can still read and change one more entity of each of these types, such as
    /// `tx.fits::<(Order, Account)>()`, and stay within its limits. A query only reads them.
    ///
    /// Name also what the rules change behind their loop. Each type counts with its largest state.
    #[must_use]
    #[track_caller]
    pub fn fits<S: Step>(&self) -> bool {
        if let Some(guest) = self.guest() {
            return guest.fits(S::ENTITIES, S::state_bytes(self.version));
        }
        let view = self.rows.expect("an event that asks what fits needs `#[reach]`").view;
        view.fits(S::ENTITIES, S::state_bytes(self.version))
    }

    /// Says that the rules will use this entity, so that several come from the disk at once. It changes no outcome.
    pub fn expect<T: Entity>(&self, id: Id<T>) {
        if let Some(guest) = self.guest() {
            return guest.expect(&id);
        }
        self.rows.inspect(|rows| rows.view.expect(id.entity()));
    }

    #[inline(always)]
    #[track_caller]
    fn place<T: Entity>(&self, id: Id<T>) -> usize {
        match self.first {
            _ if T::KIND.key.is_some() => foreign(id),
            [first, _] if first == id.0 => 0,
            [_, second] if second == id.0 => 1,
            first => match self.others.iter().position(|other| *other == id.0) {
                Some(at) => first.len() + at,
                None => foreign(id),
            },
        }
    }
}

#[cold]
#[track_caller]
fn foreign<T: Entity>(id: Id<T>) -> ! {
    panic!(
        "the rules used {id:?}, which the event does not hold: give the event an `Id` field for it, or `#[reach]`"
    )
}

/// The length of what stands before the fields, and the state.
#[inline(always)]
fn read<T: Entity>(id: Id<T>, cell: &Cell) -> Option<(usize, T)> {
    let ((length, bytes), full) = (cell.padded(), const { T::SHAPE.extent().bytes });
    // Most states have one length. Once the compiler knows it, it checks no further bounds.
    if length.map(usize::from) == Some(full) && !is_long(id.0) {
        return Some((0, Reader::stored(&bytes[..full]).whole().expect(MISFIT)));
    }
    let (head, state) = read_state(id.0, cell.get()?).expect(MISFIT);
    Some((head.len(), state))
}
