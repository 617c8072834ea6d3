//! Entities: their kinds, the bytes of their states, and their timers.

use alloc::vec::Vec;
use core::any::TypeId;

use assize_domain::{EntityId, Payload, Placement, text_id};

use crate::data::Reader;
use crate::id::{self, Key, LONG, SHORT_BYTES_MAX};
use crate::index::{Declared, Entry, Fields, IndexedState, Tree};
use crate::key::INLINE_BYTES;
use crate::shape::{Extent, Part, Shape};
use crate::step::Step;
use crate::{Data, Id, Time};

/// The state of an entity. `#[derive(Entity)]` implements it; nobody does so by hand.
///
/// | attribute | says |
/// |---|---|
/// | `#[entity(kind = 1)]` | Its number, from 1 to 127. It is part of each id, so it never changes. |
/// | `#[entity(id = Text<40>)]` | What its ids are: a number, `Text<N>`, `Uuid`, or a key: `(shop: u16, n: u32)`. |
/// | `#[entity(timer = f)]` | `fn f(Id<Self>, &Self) -> Option<(Time, Event)>` gives its due time and its event. |
/// | `#[entity(sweep(2, f))]` | In version 2 the leader sends what `fn f(Id<Self>, &Self) -> Option<Event>` gives. |
/// | `#[entity(wide)]` | Its state may take 232 bytes instead of 128. |
/// | `#[entity(partitioned)]` | Ids with the same text before `/`, or the same upper 32 bits, share a core. |
/// | `#[entity(partition = shop)]` | The first field of its key, or a constant, is its partition. |
/// | `#[entity(id = (shop: u16 = 0, n: u32))]` | JSON may leave out a first field of 0. |
/// | `#[entity(large)]` | Its state may take 3,900 bytes. |
/// | `#[entity(history)]` | Most of its entities never change, so they pass the cache by. No outcome depends on it. |
/// | `#[entity(compact)]` | Numbers of 128 bits and some keys take fewer bytes. It cannot be added later. |
/// | `#[index(name, equal(a, b), order(c))]` | `Self::name(a, b)` is an [`Index`](crate::Index). |
/// | `#[index(…, order(desc(c)))]` | The highest `c` comes first. |
/// | `#[index(…, sparse)]` | It leaves out an entity that has `None` in a field of `equal`. |
/// | `#[index(…, appends)]` | Most new entries come last, and then use one page. It cannot be added later. |
/// | `#[owner]` | `list --of` shows it under the entity in this field. |
/// | `#[added]` | This `Option` was appended when entities existed already. |
/// | `#[since(2)]` | Version 2 added this field. |
#[diagnostic::on_unimplemented(
    message = "`{Self}` is no entity",
    label = "its struct needs `#[derive(Entity)]`"
)]
pub trait Entity: Data {
    /// What its ids are made from.
    type Key: Key;

    #[doc(hidden)]
    const KIND: Kind;

    #[doc(hidden)]
    const TIMER: Option<Timer> = None;

    #[doc(hidden)]
    const INDEXES: &'static [Declared] = &[];
    #[doc(hidden)]
    const SWEEPS: &'static [Sweep] = &[];
    #[doc(hidden)]
    const IS_HISTORY: bool = false;
    #[doc(hidden)]
    const OWNER_FIELD: Option<usize> = None;

    /// The name of the id that is all of `equal` in one of its indexes that append.
    #[doc(hidden)]
    fn index_owner(&self, _index: usize) -> Option<EntityId> {
        None
    }

    /// Appends each field of the state that any index has. False if they do not fit.
    #[doc(hidden)]
    fn write_indexed(&self, _out: &mut IndexedState) -> bool {
        true
    }

    /// Calls `visit` with the place of each index. Each call has its own code, in which the index is a constant.
    #[doc(hidden)]
    fn each_index(_visit: impl FnMut(usize)) {}

    /// Appends the fields of `equal` and of `order` of one of those, unless it is sparse and leaves this entity out.
    #[doc(hidden)]
    fn write_fields(&self, _id: &Id<Self>, _index: usize, _out: &mut Fields) -> Option<()> {
        None
    }

    #[doc(hidden)]
    fn owner(&self) -> Option<EntityId> {
        None
    }
}

impl<T: Entity> Step for T {
    const ENTITIES: usize = 1;

    fn state_bytes(version: u16) -> usize {
        T::KIND.state_bytes(version)
    }
}

/// A type of entity, as far as its ids need it.
#[derive(Clone, Copy, Debug)]
pub struct Kind {
    pub(crate) number: u8,
    /// In JSON and in paths.
    pub(crate) name: &'static str,
    /// The Rust type, to tell two with the same number or name apart.
    pub(crate) path: &'static str,
    /// `None` if its ids are numbers.
    pub(crate) text_bytes_max: Option<usize>,
    pub(crate) is_partitioned: bool,
    /// The shape of its ids if they are keys, and the most bytes that an id takes in a state.
    pub(crate) key: Option<&'static Shape>,
    pub(crate) key_bytes: usize,
    /// Its key has two fields, and JSON leaves out the first one if that is 0.
    pub(crate) has_default: bool,
    /// Its states have numbers of 128 bits in their short form (A27).
    pub(crate) is_compact: bool,
    /// Its key is all of its name but the kind, and begins with its partition (A27).
    pub(crate) key_is_name: bool,
    /// The one partition of all its entities.
    pub(crate) partition: Option<u32>,
    pub(crate) stored: StoredAt,
}

/// Where a kind has what is known of its states.
#[derive(Clone, Copy, Debug)]
pub(crate) enum StoredAt {
    /// A function, because a state may hold ids of its own kind, and a constant cannot contain itself.
    Derived(fn() -> Stored),
    Described(&'static Stored),
}

/// What is known of the states of a kind.
#[derive(Clone, Copy, Debug)]
pub struct Stored {
    pub(crate) shape: &'static Shape,
    pub(crate) owner: fn(&Kind, EntityId, &[u8]) -> Option<EntityId>,
    /// The place of the field that has `#[owner]`.
    pub(crate) owner_field: Option<usize>,
    pub(crate) timer: Option<Timer>,
    pub(crate) sweeps: &'static [Sweep],
    pub(crate) indexes: &'static [Declared],
    pub(crate) is_history: bool,
    /// The name of the id at the front of these bytes.
    pub(crate) name: fn(&Kind, &[u8]) -> Option<EntityId>,
    /// An entity's entries in the indexes of a version.
    pub(crate) entries: Entries,
}

impl Kind {
    /// That of `T`.
    #[must_use]
    pub const fn of<T: Entity>(number: u8, name: &'static str, path: &'static str) -> Kind {
        Kind {
            number,
            name,
            path,
            text_bytes_max: T::Key::TEXT_BYTES_MAX,
            stored: StoredAt::Derived(stored::<T>),
            is_partitioned: false,
            key: None,
            key_bytes: id::ID_BYTES,
            has_default: false,
            is_compact: false,
            key_is_name: false,
            partition: None,
        }
    }

    /// The same with partitions, or without.
    #[must_use]
    pub const fn partitioned(self, is_partitioned: bool) -> Kind {
        Kind { is_partitioned, ..self }
    }

    /// The same with keys. Without fields or a partition, `u64` and texts keep the form that they were released in.
    #[must_use]
    pub const fn keyed(self, key: &'static Shape, is_declared: bool, partition: Option<u32>) -> Kind {
        match key {
            Shape::Number(8, false) | Shape::Text(_) if !is_declared => self,
            _ => Kind {
                key: Some(key),
                key_bytes: key.extent().bytes,
                partition,
                text_bytes_max: None,
                ..self
            },
        }
    }

    /// The same with a default for the first field of its key, or without.
    #[must_use]
    pub const fn with_default(self, has_default: bool) -> Kind {
        Kind { has_default, ..self }
    }

    /// The same with the short forms of numbers and keys, or without. Its key and its partition must be set.
    #[must_use]
    pub const fn compact(self, is_compact: bool) -> Kind {
        let begins_with_partition = self.is_partitioned
            && self.partition.is_none()
            && matches!(self.key, Some(Shape::Tuple([Part { shape: Shape::Number(2, false), .. }, ..])));
        let spares_hash = self.key_bytes > INLINE_BYTES && self.key_bytes <= SHORT_BYTES_MAX;
        Kind { is_compact, key_is_name: is_compact && begins_with_partition && spares_hash, ..self }
    }

    #[inline(always)]
    pub(crate) fn stored(&self) -> Stored {
        match self.stored {
            StoredAt::Derived(stored) => stored(),
            StoredAt::Described(stored) => *stored,
        }
    }

    /// Whether its ids are keys for which a name has no room.
    #[inline(always)]
    pub(crate) const fn has_hashed_key(&self) -> bool {
        self.key.is_some() && self.key_bytes > INLINE_BYTES && !self.key_is_name
    }

    /// The most bytes that its fields take, given their extent.
    #[inline(always)]
    pub(crate) const fn field_bytes(&self, fields: Extent) -> usize {
        fields.bytes + if self.is_compact { fields.wide_numbers } else { 0 }
    }

    /// The most bytes of a state in a version.
    pub(crate) fn state_bytes(&self, version: u16) -> usize {
        self.text_bytes() + self.field_bytes(self.stored().shape.extent_in(version))
    }

    /// Of its ids with this top byte.
    pub(crate) fn placement(&self, tag: u8) -> Placement {
        match self.text_bytes_max {
            _ if !self.is_partitioned => Placement::Hashed,
            _ if self.key_is_name => Placement::ShortNumber,
            _ if self.key.is_some() => Placement::Number { shift: 0 },
            None => Placement::Number { shift: 32 },
            Some(_) if tag & LONG == 0 => Placement::Text,
            Some(_) => Placement::Number { shift: 0 },
        }
    }

    /// The most bytes that the text of a long id takes, with its length. 0 if no id is long.
    pub(crate) const fn text_bytes(&self) -> usize {
        match self.text_bytes_max {
            _ if self.has_hashed_key() => 1 + self.key_bytes,
            Some(most) if most > SHORT_BYTES_MAX => 1 + most,
            _ => 0,
        }
    }

    #[inline(always)]
    pub(crate) fn has(&self, entity: EntityId) -> bool {
        let tag: u8 = text_id::tag_of(entity);
        tag == self.number || self.text_bytes() > 0 && tag == self.number | LONG
    }
}

fn stored<T: Entity>() -> Stored {
    let declared = Stored {
        shape: T::SHAPE,
        owner_field: T::OWNER_FIELD,
        timer: T::TIMER,
        sweeps: T::SWEEPS,
        indexes: T::INDEXES,
        is_history: T::IS_HISTORY,
        ..Stored::NOTHING
    };
    // The engine names ids and keeps indexes, so a module needs no code for that.
    if assize_imports::IS_MODULE {
        return declared;
    }
    Stored {
        owner: |_, entity, state| read_state::<T>(entity, state)?.1.owner(),
        name: |_, bytes| Id::<T>::read(&mut Reader::stored(bytes)).map(Id::entity),
        entries: |_, entity, state, version| crate::index::entries::<T>(entity, state, version),
        ..declared
    }
}

impl Stored {
    /// Of a kind whose states are not looked at.
    pub(crate) const NOTHING: Stored = Stored {
        shape: &Shape::Unit,
        owner: |_, _, _| None,
        owner_field: None,
        timer: None,
        sweeps: &[],
        indexes: &[],
        is_history: false,
        name: |_, _| None,
        entries: |_, _, _, _| Vec::new(),
    };
}

/// The text of a long id with its length byte, which a state begins with, and the fields behind it.
#[inline(always)]
pub(crate) fn split_state(entity: EntityId, state: &[u8]) -> Option<(&[u8], &[u8])> {
    match id::is_long(entity) {
        true => state.split_at_checked(1 + usize::from(*state.first()?)),
        false => Some((&[], state)),
    }
}

#[inline(always)]
pub(crate) fn read_state<T: Entity>(entity: EntityId, state: &[u8]) -> Option<(&[u8], T)> {
    let (head, fields) =
        if T::KIND.text_bytes() > 0 { split_state(entity, state)? } else { (&[][..], state) };
    Some((head, Reader::state(&T::KIND, fields).whole()?))
}

/// An entity's timer function, without its types.
#[derive(Clone, Copy, Debug)]
pub struct Timer {
    /// [`ask`](crate::derived::ask) with that function.
    pub ask: Ask,
    /// The type of its events.
    pub logic: fn() -> TypeId,
}

/// The event that a version sends for each entity of a kind, without its types (A13).
#[derive(Clone, Copy, Debug)]
pub struct Sweep {
    /// That version.
    pub version: u16,
    /// [`swept`](crate::derived::swept) with the author's function.
    pub event: fn(EntityId, &[u8]) -> Option<Payload>,
    /// The type of its events.
    pub logic: fn() -> TypeId,
}

type Entries = fn(&Kind, EntityId, &[u8], u16) -> Vec<(Tree, Entry)>;
type Ask = fn(EntityId, &[u8], u16, &mut dyn FnMut(&[u8])) -> Option<Time>;

/// A field that may have `#[owner]`.
#[diagnostic::on_unimplemented(
    message = "`#[owner]` belongs on an `Id` or an `Option` of one, not on `{Self}`"
)]
pub trait Owner {
    /// The entity that it names.
    fn owner(&self) -> Option<EntityId>;
}

impl<T: Entity> Owner for Id<T> {
    fn owner(&self) -> Option<EntityId> {
        Some(self.entity())
    }
}

impl<T: Entity> Owner for Option<Id<T>> {
    fn owner(&self) -> Option<EntityId> {
        self.map(Id::entity)
    }
}

pub(crate) const MISFIT: &str = "a stored state does not fit its struct: only append fields, with `since`";
