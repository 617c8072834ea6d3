//! What [`Tx`](crate::Tx) does in a version that reaches.

use alloc::vec::Vec;
use core::cell::RefCell;
use core::num::NonZeroU16;

use assize_domain::EntityId;
use assize_domain::reach::{Opened, OutOfReach, View};

use crate::data::{Reader, append_state};
use crate::entity::{MISFIT, split_state};
use crate::id::{is_long, is_well_formed};
use crate::index::IndexedState;
use crate::reason::OwnReason;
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

/// What lies under the name of an id.
enum Sought<'a> {
    Found(Found<'a>),
    Absent(Opened<'a>),
    /// An entity whose key has the same hash.
    Another,
    /// The run cannot count any more.
    Unknown,
    OutOfReach,
}

/// An entity that exists.
#[derive(Clone, Copy)]
struct Found<'a> {
    opened: Opened<'a>,
    /// So many bytes of its state stand before the fields.
    head_bytes: usize,
}

impl Found<'_> {
    /// States are large, so this is the one function that builds one. It does that where the caller keeps it.
    #[inline(never)]
    fn read<T: Entity>(self) -> T {
        let state = self.opened.state().expect("it was found");
        let mut reader = Reader::state(&T::KIND, &state[self.head_bytes..]);
        reader.is_trusted = true;
        match T::read(&mut reader) {
            Some(state) if reader.is_done() => state,
            _ => panic!("{MISFIT}"),
        }
    }

    fn read_again<T: Entity>(self) -> Option<T> {
        self.opened.again().map(|_| self.read())
    }
}

impl<'a> Rows<'a> {
    /// Returns its number, from 1.
    pub(crate) fn keep_response(&self, response: &impl Data) -> NonZeroU16 {
        crate::guest::keep_response(&self.responses, response, self.version)
    }

    #[track_caller]
    #[inline]
    pub(crate) fn check_kind<T: Entity>(&self) {
        assert!(
            self.kinds >> T::KIND.number & 1 == 1,
            "no event or state of this version holds an id of {}: name it in `#[reach(…)]`",
            T::KIND.path
        );
    }

    #[track_caller]
    pub(crate) fn existed<T: Entity>(&self, id: Id<T>) -> bool {
        self.check_kind::<T>();
        let entity = id.name();
        if !self.view.may_use(entity) {
            out_of_reach(&id);
        }
        self.view.existed(entity)
    }

    /// All kinds share this code, so that an event's way fits the processor's cache of instructions.
    #[inline(never)]
    fn open(&self, entity: EntityId, key: &[u8]) -> Sought<'a> {
        let opened = match self.view.try_open(entity) {
            Ok(Some(opened)) => opened,
            Ok(None) => return Sought::Unknown,
            Err(OutOfReach) => return Sought::OutOfReach,
        };
        let Some(state) = opened.state() else { return Sought::Absent(opened) };
        let (head, _) = split_state(entity, &state).expect(MISFIT);
        let is_own = key.is_empty() || head.is_empty() || head[1..] == *key;
        if is_own { Sought::Found(Found { opened, head_bytes: head.len() }) } else { Sought::Another }
    }

    #[track_caller]
    #[inline]
    fn look_up<T: Entity>(&self, id: &Id<T>) -> Option<Found<'a>> {
        self.check_kind::<T>();
        match self.open(id.name(), &id.1) {
            Sought::Found(found) => Some(found),
            Sought::OutOfReach => out_of_reach(id),
            _ => None,
        }
    }

    #[track_caller]
    #[inline(always)]
    pub(crate) fn find<T: Entity>(&self, id: Id<T>) -> Option<T> {
        Some(self.look_up(&id)?.read())
    }

    #[track_caller]
    #[inline(never)]
    pub(crate) fn create<T: Entity, R>(&self, id: &Id<T>, state: &T) -> Result<(), R> {
        self.check_kind::<T>();
        let entity = id.name();
        let opened = match self.open(entity, &id.1) {
            Sought::Absent(opened) => Some(opened),
            Sought::Unknown => None,
            Sought::OutOfReach => out_of_reach(id),
            Sought::Found(_) | Sought::Another => return Err(self.why_taken(id).rejection()),
        };
        let text: &[u8] = match self.texts.iter().find(|(named, _)| *named == entity) {
            Some((_, text)) => text,
            None if T::KIND.key.is_some() || is_well_formed(&T::KIND, entity) => &id.1,
            None => return Err(OwnReason::WrongId.rejection()),
        };
        if let Some(opened) = opened {
            set(opened, 0, &|out| {
                if is_long(entity) {
                    out.push(text.len() as u8);
                    out.extend_from_slice(text);
                }
                append_fields(state, self.version, out);
            });
            if T::IS_HISTORY {
                opened.mark_history();
            }
        }
        if !T::INDEXES.is_empty() {
            index::enter(self.view, self.version, id, self.as_stored(id).as_ref().unwrap_or(state));
        }
        Ok(())
    }

    #[cold]
    fn why_taken<T: Entity>(&self, id: &Id<T>) -> OwnReason {
        self.find(*id).map_or(OwnReason::WrongId, |_| OwnReason::Exists)
    }

    #[track_caller]
    #[inline]
    pub(crate) fn update<T: Entity, R>(
        &self,
        id: Id<T>,
        change: impl FnOnce(&mut T) -> Result<(), R>,
    ) -> Result<T, R> {
        let found = self.look_up(&id).ok_or(OwnReason::NotFound.rejection())?;
        let mut state: T = found.read();
        let mut indexed = IndexedState::EMPTY;
        let fits = state.write_indexed(&mut indexed);
        let middle = indexed.len();
        change(&mut state)?;
        if T::INDEXES.is_empty()
            || fits && state.write_indexed(&mut indexed) && indexed[..middle] == indexed[middle..]
        {
            self.replace(found, &state);
        } else {
            self.replace_in_indexes(&id, found, &state);
        }
        Ok(state)
    }

    /// Stores a state that has the same entries as the one before.
    #[inline(never)]
    fn replace<T: Entity>(&self, found: Found<'_>, state: &T) {
        set(found.opened, found.head_bytes, &|out| append_fields(state, self.version, out));
        // Released logs count a step for each of the reads that this has spared (A5).
        if !T::INDEXES.is_empty() {
            found.opened.again();
            if const { T::SHAPE.is_open() } {
                found.opened.again();
            }
        }
    }

    #[inline(never)]
    fn replace_in_indexes<T: Entity>(&self, id: &Id<T>, found: Found<'_>, state: &T) {
        let old: Option<T> = found.read_again();
        set(found.opened, found.head_bytes, &|out| append_fields(state, self.version, out));
        let stored = self.as_stored(id);
        index::keep(self.view, self.version, id, [old.as_ref(), stored.as_ref().or(Some(state))]);
    }

    /// Reads a state back if it may differ from what was written. The fields of later versions were not stored, so they
    /// must not count in an index.
    #[inline(always)]
    fn as_stored<T: Entity>(&self, id: &Id<T>) -> Option<T> {
        if const { T::SHAPE.is_open() } { self.find(*id) } else { None }
    }

    #[inline(never)]
    pub(crate) fn remove<T: Entity>(&self, id: Id<T>, state: &T) {
        self.view.remove(id.entity());
        index::keep(self.view, self.version, &id, [Some(state), None]);
    }
}

#[inline(never)]
fn append_fields<T: Entity>(state: &T, version: u16, out: &mut Vec<u8>) {
    append_state(&T::KIND, state, version, out);
}

/// All kinds share this code, too.
#[inline(never)]
fn set(opened: Opened<'_>, kept: usize, write: &dyn Fn(&mut Vec<u8>)) {
    opened.set(kept, write);
}

#[cold]
#[track_caller]
fn out_of_reach<T: Entity>(id: &Id<T>) -> ! {
    panic!("the rules used {id:?}: the event needs that id, or `#[reach]` and an id of its partition")
}
