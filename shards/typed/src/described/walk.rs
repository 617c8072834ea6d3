//! Checks bytes against a [`Shape`]. It takes exactly the bytes that the derived code of that shape reads.

use crate::Data;
use crate::data::{Note, Reader};
use crate::entity::Kind;
use crate::shape::{Part, Shape};

/// Passes over one value. The reader's note hears of its ids.
#[inline]
pub(super) fn walk<'a>(shape: &Shape, reader: &mut Reader<'a, impl Note<'a>>) -> Option<()> {
    match *shape {
        Shape::Number(bytes, _) if bytes < size_of::<u128>() || !reader.is_compact => {
            reader.take(bytes).map(drop)
        }
        Shape::Number(..) => {
            let length = reader.length(size_of::<u128>())?;
            (reader.take(length)?.last() != Some(&0)).then_some(())
        }
        _ => walk_other(shape, reader),
    }
}

#[inline(never)]
fn walk_other<'a>(shape: &Shape, reader: &mut Reader<'a, impl Note<'a>>) -> Option<()> {
    match shape {
        Shape::Unit => {}
        Shape::Bool => _ = bool::read(reader)?,
        Shape::Number(..) => walk(shape, reader)?,
        Shape::Time | Shape::Decimal(_) => _ = reader.take(size_of::<u64>())?,
        Shape::Uuid => _ = reader.take(size_of::<u128>())?,
        Shape::Text(most) => _ = reader.text(*most)?,
        Shape::Label(most) => {
            if reader.label_text(*most)?.is_empty() {
                reader.take(size_of::<u128>())?;
            }
        }
        Shape::Option(value) => {
            if bool::read(reader)? {
                walk(value, reader)?;
            }
        }
        Shape::List(item, most) => (0..reader.length(*most)?).try_for_each(|_| walk(item, reader))?,
        Shape::Array(item, count) => (0..*count).try_for_each(|_| walk(item, reader))?,
        Shape::Id(kind @ Kind { key: Some(key), .. }) => {
            reader.take_key(kind, front(key, reader.rest())?.len())?;
        }
        Shape::Id(kind) => _ = reader.id(kind)?,
        Shape::Tuple(parts) | Shape::Struct(parts) => {
            for part in *parts {
                walk_field(part, reader)?;
            }
        }
        Shape::Enum(variants) => walk(variants.get(usize::from(reader.byte()?))?.shape, reader)?,
    }
    Some(())
}

#[inline]
pub(super) fn walk_field<'a>(field: &Part, reader: &mut Reader<'a, impl Note<'a>>) -> Option<()> {
    if field.is_added()
        && let Shape::Option(value) = field.shape
    {
        return if reader.has_added(field.since)? { walk_other(value, reader) } else { Some(()) };
    }
    walk(field.shape, reader)
}

/// The value that these bytes begin with, in the form of keys and responses.
#[inline]
pub(super) fn front<'a>(shape: &Shape, bytes: &'a [u8]) -> Option<&'a [u8]> {
    let mut reader = Reader::stored(bytes);
    walk(shape, &mut reader)?;
    Some(&bytes[..bytes.len() - reader.rest().len()])
}

/// Whether the reader has one value, and nothing else.
#[inline]
pub(super) fn is_whole<'a>(shape: &Shape, mut reader: Reader<'a, impl Note<'a>>) -> bool {
    walk(shape, &mut reader).is_some() && reader.is_done()
}
