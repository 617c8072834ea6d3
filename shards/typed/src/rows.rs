//! What [`Tx`](crate::Tx) does in a version that reaches.

use alloc::vec::Vec;
use core::cell::RefCell;
use core::num::NonZeroU16;

use assize_domain::EntityId;
use assize_domain::reach::View;

use crate::data::{append_stored, emit};
use crate::entity::read_state;
use crate::id::{is_long, is_well_formed};
use crate::index::IndexedState;
use crate::reason::OwnReason;
use crate::tx::MISFIT;
use crate::{Data, Entity, Id, Result, index};

pub(crate) struct Rows<'a> {
    pub(crate) view: View<'a>,
    /// Of the event's long ids.
    pub(crate) texts: &'a [(EntityId, &'a [u8])],
    /// A bit for each kind that the version knows.
    pub(crate) kinds: u128,
    pub(crate) version: u16,
    /// Those of the rejections that the rules have made. They may return any one of these, or none.
    pub(crate) responses: RefCell<Vec<Vec<u8>>>,
}

impl Rows<'_> {
    /// Returns its number, from 1.
    pub(crate) fn keep_response(&self, response: &impl Data) -> NonZeroU16 {
        let mut bytes = Vec::new();
        emit(response, self.version, |piece| bytes.extend_from_slice(piece));
        let mut responses = self.responses.borrow_mut();
        responses.push(bytes);
        u16::try_from(responses.len()).ok().and_then(NonZeroU16::new).expect("an event without end")
    }

    #[track_caller]
    pub(crate) fn check_kind<T: Entity>(&self) {
        let (kind, path) = (T::KIND.number, T::KIND.path);
        assert!(
            self.kinds >> kind & 1 == 1,
            "no event or state of this version holds an id of {path}: name it in `#[reach(…)]`"
        );
    }

    #[track_caller]
    fn entity<T: Entity>(&self, id: Id<T>) -> EntityId {
        self.check_kind::<T>();
        let entity: EntityId = id.entity();
        assert!(
            self.view.may_use(entity),
            "the rules used {id:?}: the event needs that id, or `#[reach]` and an id of its partition"
        );
        entity
    }

    #[track_caller]
    pub(crate) fn existed<T: Entity>(&self, id: Id<T>) -> bool {
        self.view.existed(self.entity(id))
    }

    /// The bytes before the fields, and the state. Another key with the same hash is not this one.
    fn read<T: Entity>(&self, id: Id<T>, entity: EntityId) -> Option<(usize, T)> {
        let bytes = self.view.get(entity)?;
        let (head, state) = read_state(entity, &bytes).expect(MISFIT);
        (T::KIND.key.is_none() || head.is_empty() || head[1..] == *id.1).then_some((head.len(), state))
    }

    #[track_caller]
    #[inline(never)]
    pub(crate) fn find<T: Entity>(&self, id: Id<T>) -> Option<T> {
        self.read(id, self.entity(id)).map(|(_, state)| state)
    }

    #[track_caller]
    #[inline(never)]
    pub(crate) fn create<T: Entity, R>(&self, id: Id<T>, state: T) -> Result<T, R> {
        let entity: EntityId = self.entity(id);
        if self.view.get(entity).is_some() {
            return Err(self.read(id, entity).map_or(OwnReason::WrongId, |_| OwnReason::Exists).rejection());
        }
        let text: &[u8] = match self.texts.iter().find(|(named, _)| *named == entity) {
            Some((_, text)) => text,
            None if T::KIND.key.is_some() || is_well_formed(&T::KIND, entity) => &id.1,
            None => return Err(OwnReason::WrongId.rejection()),
        };
        self.view.set(entity, 0, |out| {
            if is_long(entity) {
                out.push(text.len() as u8);
                out.extend_from_slice(text);
            }
            append_stored(&state, self.version, out);
        });
        if T::IS_HISTORY {
            self.view.mark_history(entity);
        }
        self.keep_indexes(id, entity, None, &state);
        Ok(state)
    }

    #[track_caller]
    #[inline(never)]
    pub(crate) fn update<T: Entity, R>(
        &self,
        id: Id<T>,
        change: impl FnOnce(&mut T) -> Result<(), R>,
    ) -> Result<T, R> {
        let entity: EntityId = self.entity(id);
        let (head_bytes, mut state) = self.read(id, entity).ok_or(OwnReason::NotFound.rejection())?;
        let mut before = IndexedState::EMPTY;
        let mut after = IndexedState::EMPTY;
        let fits = state.write_indexed(&mut before);
        change(&mut state)?;
        let keeps_entries =
            T::INDEXES.is_empty() || fits && state.write_indexed(&mut after) && *before == *after;
        let old: Option<(usize, T)> = if keeps_entries { None } else { self.read(id, entity) };
        self.view.set(entity, head_bytes, |out| append_stored(&state, self.version, out));
        if !keeps_entries {
            self.keep_indexes(id, entity, old.as_ref().map(|(_, old)| old), &state);
        } else if !T::INDEXES.is_empty() {
            // Released logs count a step for each of the reads that this has spared (A5).
            (0..=u8::from(const { T::SHAPE.is_open() })).for_each(|_| _ = self.view.get(entity));
        }
        Ok(state)
    }

    fn keep_indexes<T: Entity>(&self, id: Id<T>, entity: EntityId, old: Option<&T>, new: &T) {
        if !T::INDEXES.is_empty() {
            // The fields of later versions were not stored, so they must not count.
            let stored: Option<(usize, T)> =
                if const { T::SHAPE.is_open() } { self.read(id, entity) } else { None };
            index::keep(
                self.view,
                self.version,
                id,
                [old, Some(stored.as_ref().map_or(new, |(_, stored)| stored))],
            );
        }
    }

    #[inline(never)]
    pub(crate) fn remove<T: Entity>(&self, id: Id<T>, state: &T) {
        self.view.remove(id.entity());
        index::keep(self.view, self.version, id, [Some(state), None]);
    }
}
