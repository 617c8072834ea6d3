//! Ids of entities: [`Id`], and how numbers and texts lie in the engine's 16 bytes.
//!
//! The top byte is the kind. A number, or a text of up to 15 bytes, lies below it. A longer text is hashed
//! ([`text_id`]), and the top bit says so.

use alloc::format;
use alloc::string::{String, ToString};
use core::cmp::Ordering;
use core::fmt;
use core::marker::PhantomData;

use assize_domain::notation::number_from_text;
use assize_domain::{EntityId, NotationError, text_id};

use crate::data::{Note, Reader, Writer};
use crate::entity::Kind;
use crate::key::{self, Bytes, KEY_BYTES_MAX};
use crate::shape::Shape;
use crate::sink::Sink;
use crate::{Data, Entity, Text};

/// The id of an entity of type `T`. An event without `#[reach]` touches exactly the entities whose ids it holds.
pub struct Id<T>(
    /// Of a key this is zero, unless its name is known already.
    pub(crate) EntityId,
    pub(crate) Bytes<KEY_BYTES_MAX>,
    PhantomData<fn() -> T>,
);

impl<T: Entity> Id<T> {
    /// The id that JSON writes as this text or number. `None` if `T` has no such id.
    #[must_use]
    pub fn parse(text: &str) -> Option<Id<T>> {
        match T::KIND.key {
            Some(shape) => key::from_json(&T::KIND, shape, &text.into()).ok().map(Id::keyed),
            None => from_text(&T::KIND, text).ok().map(|(entity, _)| Id::of(entity)),
        }
    }

    /// What the engine and the client library call it.
    #[must_use]
    #[inline]
    pub fn entity(self) -> EntityId {
        self.name()
    }

    #[inline(always)]
    pub(crate) fn name(&self) -> EntityId {
        if T::KIND.key.is_none() || self.0 != EntityId(0) {
            return self.0;
        }
        // A name has zeros behind a short key, too.
        let is_short = !T::KIND.has_hashed_key();
        key::name(&T::KIND, if is_short { &self.1.padded[..T::KIND.key_bytes] } else { &self.1 })
    }

    /// What it is made from. It does not compile for a text without a `partition`, of which an id may hold only a hash.
    #[must_use]
    #[inline]
    pub fn key(self) -> T::Key {
        const {
            assert!(
                T::KIND.text_bytes_max.is_none(),
                "a text id does not hold its text: use `id = (name: Text<N>)`"
            )
        };
        let number: [u8; ID_BYTES] = self.0.0.to_le_bytes();
        T::Key::read(&mut Reader::stored(if T::KIND.key.is_some() { &self.1.padded } else { &number }))
            .expect("it was made from one")
    }

    /// `T::id` calls this.
    #[doc(hidden)]
    #[inline]
    pub fn of_key(key: &T::Key) -> Id<T> {
        Id::keyed(Bytes::EMPTY.and(key))
    }

    #[inline]
    fn keyed(key: Bytes<KEY_BYTES_MAX>) -> Id<T> {
        Id(EntityId(0), key, PhantomData)
    }

    #[inline(always)]
    fn read_key<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Id<T>> {
        let from_key = reader.rest();
        let (entity, key) = reader.key::<T::Key>(&T::KIND)?;
        // An empty key could not be told from a number, so it forgets its name.
        let entity = if key.is_empty() { EntityId(0) } else { entity };
        Some(Id(entity, Bytes::first_of(from_key, key.len()), PhantomData))
    }

    /// Of an entity that has this state.
    #[inline]
    pub(crate) fn stored(entity: EntityId, state: &[u8]) -> Option<Id<T>> {
        match T::KIND.key {
            Some(_) => Id::read(&mut Reader::stored(&key::key_in(&T::KIND, entity, state)?)),
            None => Some(Id::of(entity)),
        }
    }

    pub(crate) fn of(entity: EntityId) -> Id<T> {
        Id(entity, Bytes::EMPTY, PhantomData)
    }
}

impl<T: Entity<Key = u64>> Id<T> {
    /// The id with this number.
    #[must_use]
    pub fn new(number: u64) -> Id<T> {
        if T::KIND.key.is_some() { Id::of_key(&number) } else { Id::of(numbered(&T::KIND, number)) }
    }

    /// Its number.
    #[must_use]
    pub fn number(self) -> u64 {
        self.key()
    }
}

impl<T: Entity> Data for Id<T> {
    const SHAPE: &'static Shape = &Shape::Id(T::KIND);

    #[inline(always)]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Id<T>> {
        match T::KIND.key {
            Some(_) => Id::read_key(reader),
            None => reader.id(&T::KIND).map(|(entity, _)| Id::of(entity)),
        }
    }

    #[inline]
    fn write(&self, writer: &mut Writer<impl Sink>) {
        if T::KIND.key.is_some() {
            writer.padded(&self.1.padded[..T::KIND.key_bytes], self.1.len())
        } else {
            writer.id(self.0, "")
        }
    }
}

impl<T> Id<T> {
    /// Zero for a key, whether its name is known or not.
    #[inline]
    fn unless_key(&self) -> EntityId {
        if self.1.is_empty() { self.0 } else { EntityId(0) }
    }
}

// Derives would ask the same of `T`.
impl<T> Clone for Id<T> {
    fn clone(&self) -> Id<T> {
        *self
    }
}

impl<T> Copy for Id<T> {}

impl<T> PartialEq for Id<T> {
    fn eq(&self, other: &Id<T>) -> bool {
        self.unless_key() == other.unless_key() && *self.1 == *other.1
    }
}

impl<T> Eq for Id<T> {}

impl<T> PartialOrd for Id<T> {
    fn partial_cmp(&self, other: &Id<T>) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// The same on every replica, but not alphabetical.
impl<T> Ord for Id<T> {
    fn cmp(&self, other: &Id<T>) -> Ordering {
        (self.unless_key(), self.1).cmp(&(other.unless_key(), other.1))
    }
}

impl<T: Entity> fmt::Debug for Id<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = key::to_text(&T::KIND, &mut Reader::stored(&self.1));
        write!(f, "{}:{}", T::KIND.name, key.unwrap_or_else(|| to_text(&T::KIND, self.0, "")))
    }
}

/// What an entity's ids are made from.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be an entity's id",
    label = "use `u64` or `Text<N>`, `u128`, `Uuid`, or fields such as `(shop: u16, order: u32)`"
)]
pub trait Key: Data {
    /// Only of texts.
    const TEXT_BYTES_MAX: Option<usize> = None;
}

impl Key for u8 {}
impl Key for u16 {}
impl Key for u32 {}
impl Key for u128 {}
impl Key for crate::Time {}
impl Key for crate::Uuid {}

impl Key for u64 {}

impl<const N: usize> Key for Text<N> {
    const TEXT_BYTES_MAX: Option<usize> = Some(N);
}

#[inline(always)]
pub(crate) fn is_long(entity: EntityId) -> bool {
    text_id::tag_of(entity) & LONG != 0
}

/// Splits off the text that follows a long id in an event. It is empty if the sender has only the hash.
#[inline]
pub(crate) fn split_long_text(bytes_max: usize, bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first()?;
    let (text, rest) = rest.split_at_checked(usize::from(*length))?;
    let is_plain: bool =
        (ID_BYTES..=bytes_max).contains(&text.len()) && text[0] != RAW as u8 && is_plain_ascii(text);
    let is_other = || str::from_utf8(text).is_ok_and(|text| text.is_empty() || is_long_text(bytes_max, text));
    (is_plain || is_other()).then_some((text, rest))
}

/// Whether a text of at least 8 bytes has only bytes from 1 to 127. Any other has its top bit set, or borrows into it.
#[inline]
fn is_plain_ascii(text: &[u8]) -> bool {
    const ONES: u64 = u64::from_le_bytes([1; 8]);
    let tops = |word: &[u8; 8]| u64::from_le_bytes(*word) | u64::from_le_bytes(*word).wrapping_sub(ONES);
    let last: u64 = text.last_chunk().map_or(u64::MAX, tops);
    text.as_chunks().0.iter().fold(last, |all, word| all | tops(word)) & ONES << 7 == 0
}

fn is_long_text(bytes_max: usize, text: &str) -> bool {
    text.len() > SHORT_BYTES_MAX && is_text(bytes_max, text)
}

fn is_text(bytes_max: usize, text: &str) -> bool {
    (1..=bytes_max).contains(&text.len()) && !text.starts_with(RAW) && !text.contains('\0')
}

/// Whether an id that is not long holds a number or a text as it should. Events may name others, but cannot create
/// them, so only `create` pays for this.
pub(crate) fn is_well_formed(kind: &Kind, entity: EntityId) -> bool {
    match kind.text_bytes_max {
        Some(bytes_max) => short_text(bytes_max, &entity.0.to_le_bytes()).is_some(),
        None => entity == numbered(kind, entity.0 as u64),
    }
}

fn short_text(bytes_max: usize, id: &[u8; ID_BYTES]) -> Option<&str> {
    let length: usize = id[..SHORT_BYTES_MAX].iter().rposition(|byte| *byte != 0)? + 1;
    str::from_utf8(&id[..length])
        .ok()
        .filter(|text| is_text(bytes_max, text) && id[SHORT_BYTES_MAX] & LONG == 0)
}

fn numbered(kind: &Kind, number: u64) -> EntityId {
    EntityId(u128::from(kind.number) << (u128::BITS - u8::BITS) | u128::from(number))
}

/// The id that a text names, and the text that an event carries with it.
pub(crate) fn from_text<'a>(kind: &Kind, text: &'a str) -> Result<(EntityId, &'a str), NotationError> {
    if let Some(shape) = kind.key {
        let named = || key::from_json(kind, shape, &text.into()).map(|key| (key::name(kind, &key), ""));
        return from_raw(text)
            .filter(|entity| kind.has(*entity))
            .map_or_else(named, |entity| Ok((entity, "")));
    }
    if text.starts_with(RAW) {
        // `~HEX=TEXT` is how an event is shown whose sender hashed wrongly. It must read back as the same bytes.
        let (raw, claimed) = text.split_once('=').unwrap_or((text, ""));
        let fits = |entity: &EntityId| {
            let may_claim: bool = is_long(*entity) && is_long_text(kind.text_bytes_max.unwrap_or(0), claimed);
            kind.has(*entity) && (raw == text || may_claim)
        };
        let why = || format!("this is no {} id: only an id's raw form begins with {RAW}", kind.name);
        return from_raw(raw)
            .filter(fits)
            .map(|entity| (entity, claimed))
            .ok_or_else(|| NotationError::new(why()));
    }
    let Some(bytes_max) = kind.text_bytes_max else {
        return Ok((numbered(kind, number_from_text(text)?), ""));
    };
    if !is_text(bytes_max, text) {
        let (name, found) = (kind.name, text.len());
        let why = format!("{name} ids have 1 to {bytes_max} bytes and no NUL; this text has {found} bytes");
        return Err(NotationError::new(why));
    }
    if text.len() > SHORT_BYTES_MAX {
        return Ok((long_id(kind, text), text));
    }
    let mut id: [u8; ID_BYTES] = numbered(kind, 0).0.to_le_bytes();
    id[..text.len()].copy_from_slice(text.as_bytes());
    Ok((EntityId(u128::from_le_bytes(id)), ""))
}

/// What [`from_text`] reads as this id and this text.
pub(crate) fn to_text(kind: &Kind, entity: EntityId, text: &str) -> String {
    match kind.text_bytes_max {
        _ if kind.key.is_some() => key::text_of(kind, entity, &[]).unwrap_or_else(|| to_raw(entity)),
        _ if !text.is_empty() && is_hash_of(kind, entity, text) => text.to_string(),
        _ if !text.is_empty() => format!("{}={text}", to_raw(entity)),
        Some(most) => {
            short_text(most, &entity.0.to_le_bytes()).map_or_else(|| to_raw(entity), str::to_string)
        }
        None if is_well_formed(kind, entity) => (entity.0 as u64).to_string(),
        None => to_raw(entity),
    }
}

pub(crate) fn is_hash_of(kind: &Kind, entity: EntityId, text: &str) -> bool {
    long_id(kind, text) == entity
}

/// The partition takes the place of four bytes of the hash.
fn long_id(kind: &Kind, text: &str) -> EntityId {
    let EntityId(hashed) = text_id::hashed(kind.number | LONG, text);
    EntityId(if kind.is_partitioned {
        hashed >> 32 << 32 | u128::from(assize_domain::partition_of(text.as_bytes()))
    } else {
        hashed
    })
}

/// The form that every id has.
pub(crate) fn to_raw(entity: EntityId) -> String {
    format!("{RAW}{:032x}", entity.0)
}

pub(crate) fn from_raw(text: &str) -> Option<EntityId> {
    let digits: &str = text.strip_prefix(RAW)?;
    let is_hex: bool = digits.len() == 2 * ID_BYTES && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    u128::from_str_radix(digits, 16).ok().filter(|_| is_hex).map(EntityId)
}

pub(crate) const ID_BYTES: usize = size_of::<EntityId>();
pub(crate) const SHORT_BYTES_MAX: usize = ID_BYTES - 1;

/// In the top byte of an id that is a hash.
pub(crate) const LONG: u8 = 0x80;

pub(crate) const RAW: char = '~';
