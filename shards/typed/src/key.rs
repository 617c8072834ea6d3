//! Keys: ids of several fields, UUIDs, and any id with a `partition` (A10).
//!
//! Events and states hold the key itself. The engine's name for it has the partition (4 bytes), the key (11) and the
//! kind. A key that may be longer is hashed, the top bit says so, and the entity's state begins with the key.
//! A `compact` kind whose key begins with a partition of two bytes has all 15 bytes for that key (A27).

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use assize_domain::{EntityId, NotationError, partition_of};
use assize_wire::Hash;
use serde_json::Value;

use crate::data::{Note, Reader, Writer, store};
use crate::entity::Kind;
use crate::id::{ID_BYTES, LONG, RAW};
use crate::json::{decode, encode};
use crate::shape::Shape;
use crate::sink::padded;

/// The bytes of a key, or of other short values.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Bytes<const N: usize> {
    /// Zeros from `length` on.
    pub(crate) padded: [u8; N],
    length: u8,
}

impl<const N: usize> Bytes<N> {
    pub(crate) const EMPTY: Bytes<N> = Bytes { padded: [0; N], length: 0 };

    #[inline]
    pub(crate) fn of(bytes: &[u8]) -> Bytes<N> {
        let mut all: Bytes<N> = Bytes::EMPTY;
        all.extend(bytes);
        all
    }

    /// The first `length` of these bytes.
    #[inline(always)]
    pub(crate) fn first_of(bytes: &[u8], length: usize) -> Bytes<N> {
        Bytes { padded: padded(bytes, length), length: length as u8 }
    }

    /// Appends a value as a key holds it.
    #[inline(always)]
    pub fn push(&mut self, value: &impl crate::Data) {
        self.length += store(value, u16::MAX, &mut self.padded[self.length.into()..]) as u8;
    }

    /// The same by value.
    #[inline(always)]
    #[must_use]
    pub(crate) fn and(mut self, value: &impl crate::Data) -> Bytes<N> {
        self.push(value);
        self
    }

    /// The same unless the value might not fit. Then it returns false.
    #[inline(always)]
    #[must_use]
    pub fn add<T: crate::Data>(&mut self, value: &T) -> bool {
        let fits = usize::from(self.length) + const { T::SHAPE.extent().bytes } <= N;
        if fits {
            self.push(value);
        }
        fits
    }

    /// Appends zeros up to that length.
    #[inline(always)]
    pub(crate) fn pad(&mut self, length: usize) {
        assert!(
            (self.length.into()..=N).contains(&length),
            "padding cannot shorten a value, or pass its room"
        );
        self.length = length as u8;
    }

    #[inline]
    pub(crate) fn extend(&mut self, bytes: &[u8]) {
        self.padded[self.length.into()..][..bytes.len()].copy_from_slice(bytes);
        self.length += bytes.len() as u8;
    }

    /// Appends this byte up to that length.
    pub(crate) fn fill(&mut self, byte: u8, length: usize) {
        self.padded[self.length.into()..length].fill(byte);
        self.length = length as u8;
    }
}

impl<const N: usize> Default for Bytes<N> {
    fn default() -> Bytes<N> {
        Bytes::EMPTY
    }
}

impl<const N: usize> core::ops::Deref for Bytes<N> {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.padded[..self.length.into()]
    }
}

/// What the engine calls the entity with this key.
#[inline(always)]
pub(crate) fn name(kind: &Kind, key: &[u8]) -> EntityId {
    if kind.key_is_name {
        let mut name = [0; ID_BYTES];
        name[..key.len()].copy_from_slice(key);
        return EntityId(u128::from(kind.number) << 120 | u128::from_le_bytes(name));
    }
    let partition = partition_of_key(kind, key);
    match kind.has_hashed_key() {
        true => inline(kind.number | LONG, partition, &hash(key)),
        false => inline(kind.number, partition, key),
    }
}

#[inline(always)]
pub(crate) fn partition_of_key(kind: &Kind, key: &[u8]) -> u32 {
    match (kind.partition, kind.key) {
        (Some(all), _) => all,
        (None, Some(shape)) if kind.is_partitioned => partition(shape, key),
        _ => 0,
    }
}

/// What a name has of bytes that it has no room for.
pub(crate) fn hash(bytes: &[u8]) -> [u8; INLINE_BYTES] {
    *Hash::of(bytes).0.first_chunk().expect("a hash has more bytes")
}

#[inline(always)]
pub(crate) fn inline(tag: u8, partition: u32, bytes: &[u8]) -> EntityId {
    let mut key = [0; ID_BYTES];
    key[..INLINE_BYTES][..bytes.len()].copy_from_slice(bytes);
    EntityId(u128::from(tag) << 120 | u128::from_le_bytes(key) << u32::BITS | u128::from(partition))
}

/// Bytes that begin with an entity's key, if its name or this state has it.
pub(crate) fn key_in(kind: &Kind, entity: EntityId, state: &[u8]) -> Option<Bytes<KEY_BYTES_MAX>> {
    if kind.key_is_name {
        return Some(Bytes::of(&entity.0.to_le_bytes()[..kind.key_bytes]));
    }
    if !kind.has_hashed_key() {
        return Some(Bytes::of(&entity.0.to_le_bytes()[PARTITION_BYTES..][..INLINE_BYTES]));
    }
    state.get(1..=usize::from(*state.first()?).min(KEY_BYTES_MAX)).map(Bytes::of)
}

/// The partition that the first field of a value stands for. A small number is its own, so that neighbours spread.
#[inline(always)]
pub(crate) fn partition(shape: &Shape, bytes: &[u8]) -> u32 {
    // Mostly it is a small number at the front of a key, or of an id that is a key. The compiler knows the shape, and
    // follows it if that takes no loop.
    match first_part(first_part(first_part(shape))) {
        Shape::Number(2, _) => u16::from_le_bytes([bytes[0], bytes[1]]).into(),
        first => partition_of_any(first, bytes),
    }
}

#[inline(always)]
fn first_part(shape: &Shape) -> &Shape {
    match shape {
        Shape::Tuple([part, ..]) => part.shape,
        Shape::Id(Kind { key: Some(key), partition: None, .. }) => key,
        _ => shape,
    }
}

fn partition_of_any(shape: &Shape, bytes: &[u8]) -> u32 {
    let folded = |length: usize| (0..length).fold(0, |all, at| all ^ u32::from(bytes[at]) << (at % 4 * 8));
    match *shape {
        Shape::Tuple([first, ..]) => partition(first.shape, bytes),
        Shape::Number(length, _) => folded(length),
        Shape::Label(_) if bytes[0] == 0 => partition(&Shape::Uuid, &bytes[1..]),
        Shape::Text(_) | Shape::Label(_) => partition_of(&bytes[1..][..bytes[0].into()]),
        Shape::Id(Kind { key: Some(key), partition: all, .. }) => {
            all.unwrap_or_else(|| partition(key, bytes))
        }
        _ => folded(shape.extent().bytes),
    }
}

pub(crate) fn fields(shape: &'static Shape) -> Vec<&'static Shape> {
    match shape {
        Shape::Tuple(parts) => parts.iter().map(|part| part.shape).collect(),
        Shape::Unit => Vec::new(),
        one => [one].into(),
    }
}

/// A key from a list of its fields, or from their texts with `:` between them.
pub(crate) fn from_json(
    kind: &Kind,
    shape: &'static Shape,
    json: &Value,
) -> Result<Bytes<KEY_BYTES_MAX>, NotationError> {
    let fields: Vec<&Shape> = fields(shape);
    let unescaped = |(at, part): (usize, &str)| match at + 1 < fields.len() {
        true => Value::from(part.replace("%3A", ":").replace("%25", "%")),
        false => part.into(),
    };
    let values: Vec<Value> = match json {
        Value::Array(values) => values.clone(),
        Value::String(text) if kind.has_default && !begins_with_number(text) => {
            [0.into(), json.clone()].into()
        }
        Value::String(text) => text.splitn(fields.len(), ':').enumerate().map(unescaped).collect(),
        one if kind.has_default => [0.into(), one.clone()].into(),
        one => [one.clone()].into(),
    };
    if values.len() != fields.len() {
        return Err(NotationError::new(format!(
            "{} ids have {} parts, with `:` between them",
            kind.name,
            fields.len()
        )));
    }
    let mut key: Bytes<KEY_BYTES_MAX> = Bytes::EMPTY;
    for (field, value) in fields.iter().zip(&values) {
        encode(field, value, &mut Writer::stored(u16::MAX, |piece| key.extend(piece)))?;
    }
    Ok(key)
}

/// That text. Only the last field keeps its colons.
pub(crate) fn to_text<'a>(kind: &Kind, reader: &mut Reader<'a, impl Note<'a>>) -> Option<String> {
    let text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_string);
    let mut parts: Vec<String> =
        fields(kind.key?).iter().map(|field| decode(field, reader).map(text)).collect::<Option<_>>()?;
    // Alone, the second field must not read as a whole key, or as the raw form of an id.
    if kind.has_default && parts[0] == "0" && !begins_with_number(&parts[1]) && !parts[1].starts_with(RAW) {
        return parts.pop();
    }
    parts.iter_mut().rev().skip(1).for_each(|part| *part = part.replace('%', "%25").replace(':', "%3A"));
    Some(parts.join(":"))
}

/// Whether a text begins with digits and a colon.
fn begins_with_number(text: &str) -> bool {
    text.split_once(':')
        .is_some_and(|(first, _)| !first.is_empty() && first.bytes().all(|byte| byte.is_ascii_digit()))
}

/// The text of an entity's key, if its name or this state has it.
pub(crate) fn text_of(kind: &Kind, entity: EntityId, state: &[u8]) -> Option<String> {
    let key = key_in(kind, entity, state).filter(|key| (kind.stored().name)(kind, key) == Some(entity))?;
    to_text(kind, &mut Reader::stored(&key))
}

/// With its length and a name, an id then fills a cache line.
pub(crate) const KEY_BYTES_MAX: usize = 47;
pub(crate) const INLINE_BYTES: usize = ID_BYTES - 1 - PARTITION_BYTES;
const PARTITION_BYTES: usize = size_of::<u32>();
