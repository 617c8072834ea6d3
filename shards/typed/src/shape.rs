//! What a type looks like. Limits are checked on this while compiling, and JSON and its schema are made from it.

use crate::entity::Kind;
use crate::id::ID_BYTES;

/// What a type looks like.
#[derive(Clone, Copy, Debug)]
pub enum Shape {
    /// No bytes.
    Unit,
    /// `bool`.
    Bool,
    /// A whole number of so many bytes, and whether it has a sign.
    Number(usize, bool),
    /// A point in time.
    Time,
    /// A text of at most so many bytes.
    Text(usize),
    /// A UUID behind a zero, or another text of 1 to so many bytes.
    Label(usize),
    /// At most so many of these.
    List(&'static Shape, usize),
    /// This, or nothing.
    Option(&'static Shape),
    /// 16 bytes.
    Uuid,
    /// A number with so many digits behind its point.
    Decimal(u32),
    /// Exactly so many of these.
    Array(&'static Shape, usize),
    /// All of these, which JSON writes as a list.
    Tuple(&'static [Part]),
    /// The id of an entity.
    Id(Kind),
    /// All of these, in order.
    Struct(&'static [Part]),
    /// One of these.
    Enum(&'static [Part]),
}

/// A field or a variant.
#[derive(Clone, Copy, Debug)]
pub struct Part {
    /// Its name in JSON.
    pub name: &'static str,
    /// The first version that has it. It is 0 for `#[added]`: every version knows such a field, and a value may lack it.
    pub since: u16,
    /// What it holds.
    pub shape: &'static Shape,
}

impl Part {
    /// Whether a value may end before this field.
    pub(crate) const fn is_added(&self) -> bool {
        self.since != 1
    }
}

/// What one `#[reach]` or `#[query]` says of one variant. The last that a version has counts.
#[derive(Clone, Copy)]
pub struct Reaches {
    /// Its number.
    pub variant: u8,
    /// The first version that has this.
    pub since: u16,
    /// The most that its changes take.
    pub kib: u8,
    /// It changes nothing.
    pub is_query: bool,
    /// Kinds of which no event or state holds an id.
    pub kinds: &'static [Kind],
}

/// The most that a value of some shape can take.
#[derive(Clone, Copy)]
pub(crate) struct Extent {
    pub(crate) bytes: usize,
    /// What the texts of long ids add to `bytes` in an event.
    pub(crate) text_bytes: usize,
    pub(crate) ids: usize,
    /// Its numbers of 128 bits. A `compact` state has a further byte for each.
    pub(crate) wide_numbers: usize,
}

impl Shape {
    pub(crate) const fn extent(&self) -> Extent {
        self.extent_in(u16::MAX)
    }

    /// The most bytes that a state holds of it.
    #[must_use]
    pub const fn bytes_max(&self) -> usize {
        self.extent().bytes
    }

    /// The same extent without what later versions have added.
    pub(crate) const fn extent_in(&self, version: u16) -> Extent {
        const fn plain(bytes: usize) -> Extent {
            Extent { bytes, text_bytes: 0, ids: 0, wide_numbers: 0 }
        }
        const fn counted(head: usize, one: Extent, most: usize) -> Extent {
            Extent {
                bytes: head + most * one.bytes,
                text_bytes: most * one.text_bytes,
                ids: most * one.ids,
                wide_numbers: most * one.wide_numbers,
            }
        }
        match *self {
            Shape::Unit => plain(0),
            Shape::Bool => plain(1),
            Shape::Number(bytes @ 16, _) => Extent { wide_numbers: 1, ..plain(bytes) },
            Shape::Number(bytes, _) => plain(bytes),
            Shape::Uuid => plain(size_of::<u128>()),
            Shape::Array(item, count) => counted(0, item.extent_in(version), count),
            Shape::Time | Shape::Decimal(_) => plain(size_of::<u64>()),
            Shape::Text(most) => plain(length_bytes(most) + most),
            Shape::Label(most) => plain(1 + if most > size_of::<u128>() { most } else { size_of::<u128>() }),
            Shape::List(item, most) => counted(length_bytes(most), item.extent_in(version), most),
            Shape::Option(value) => counted(1, value.extent_in(version), 1),
            Shape::Id(Kind { key: Some(key), .. }) => Extent { ids: 1, wide_numbers: 0, ..key.extent() },
            Shape::Id(kind) => {
                Extent { bytes: ID_BYTES, text_bytes: kind.text_bytes(), ids: 1, wide_numbers: 0 }
            }
            Shape::Struct(parts) | Shape::Enum(parts) | Shape::Tuple(parts) => {
                let is_enum: bool = matches!(self, Shape::Enum(_));
                let (mut all, mut at): (Extent, usize) = (plain(0), 0);
                while at < parts.len() && parts[at].since <= version {
                    let part: Extent = parts[at].shape.extent_in(version);
                    all.bytes = join(all.bytes, part.bytes, is_enum);
                    all.text_bytes = join(all.text_bytes, part.text_bytes, is_enum);
                    all.ids = join(all.ids, part.ids, is_enum);
                    all.wide_numbers = join(all.wide_numbers, part.wide_numbers, is_enum);
                    at += 1;
                }
                all.bytes += is_enum as usize;
                all
            }
        }
    }

    /// Whether a value can end with fields that a later version added. Only the end of the bytes shows their absence.
    pub(crate) const fn is_open(&self) -> bool {
        match *self {
            Shape::Option(value) => value.is_open(),
            Shape::Struct([.., last]) | Shape::Tuple([.., last]) => last.is_added() || last.shape.is_open(),
            Shape::Enum([first, rest @ ..]) => first.shape.is_open() || Shape::Enum(rest).is_open(),
            _ => false,
        }
    }

    /// The highest version that any part names.
    pub(crate) fn newest(&self) -> u16 {
        match *self {
            Shape::List(inner, _) | Shape::Option(inner) | Shape::Array(inner, _) => inner.newest(),
            Shape::Struct(parts) | Shape::Enum(parts) | Shape::Tuple(parts) => {
                parts.iter().map(|part| part.since.max(part.shape.newest())).max().unwrap_or(1)
            }
            _ => 1,
        }
    }

    /// Calls `found` for each id that this version has.
    pub(crate) fn each_kind(&self, version: u16, found: &mut dyn FnMut(Kind)) {
        match *self {
            Shape::Id(kind) => found(kind),
            Shape::List(inner, _) | Shape::Option(inner) | Shape::Array(inner, _) => {
                inner.each_kind(version, found)
            }
            Shape::Struct(parts) | Shape::Enum(parts) | Shape::Tuple(parts) => {
                of_version(parts, version).for_each(|part| part.shape.each_kind(version, found));
            }
            _ => {}
        }
    }
}

/// The fields or variants that a version has.
pub(crate) fn of_version(parts: &[Part], version: u16) -> impl Iterator<Item = &Part> {
    parts.iter().filter(move |part| part.since <= version)
}

/// Variants share their bytes, and fields do not.
const fn join(one: usize, other: usize, is_enum: bool) -> usize {
    match is_enum {
        true if one > other => one,
        true => other,
        false => one + other,
    }
}

/// Bytes of the length of a text or a list with this bound.
pub(crate) const fn length_bytes(most: usize) -> usize {
    1 + (most > u8::MAX as usize) as usize
}
