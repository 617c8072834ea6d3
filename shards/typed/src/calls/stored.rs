//! The parts of a stored call.

use alloc::vec::Vec;

use assize_domain::EntityId;

use super::progress::Record;
use crate::Data;
use crate::data::{Reader, emit};
use crate::described::record::name;
use crate::described::walk::front;
use crate::entity::{Kind, split_state};
use crate::shape::{Part, Shape};

pub(super) struct StoredCall<'a> {
    /// So many bytes of the state stand before its progress.
    pub(super) progress_at: usize,
    pub(super) body: &'a [u8],
    keep: &'a [u8],
    /// None while the event that has made it still runs.
    pub(super) record: Option<Record>,
    pub(super) shapes: Shapes,
}

/// Those of a kind that is a call.
#[derive(Clone, Copy)]
pub(super) struct Shapes {
    pub(super) body: &'static Shape,
    pub(super) keep: &'static Shape,
    pub(super) answer: &'static Shape,
    pub(super) reply: &'static Shape,
}

impl Shapes {
    pub(super) fn of(kind: &Kind) -> Option<Shapes> {
        let Shape::Struct([body, keep, progress]) = kind.stored().shape else { return None };
        let Shape::Option(Shape::Struct([.., answer])) = progress.shape else { return None };
        let Shape::Option(answer @ Shape::Enum([ok, _])) = answer.shape else { return None };
        Some(Shapes { body: body.shape, keep: keep.shape, answer, reply: ok.shape })
    }
}

impl<'a> StoredCall<'a> {
    pub(super) fn of(kind: &Kind, entity: EntityId, state: &'a [u8]) -> Option<StoredCall<'a>> {
        let shapes = Shapes::of(kind)?;
        let (head, fields) = split_state(entity, state)?;
        let body = front(shapes.body, fields)?;
        let keep = front(shapes.keep, &fields[body.len()..])?;
        let progress_at = head.len() + body.len() + keep.len();
        let record = Data::read(&mut Reader::stored(&state[progress_at..]))?;
        Some(StoredCall { progress_at, body, keep, record, shapes })
    }

    /// The entities whose ids `keep` holds.
    pub(super) fn kept_ids(&self) -> Vec<EntityId> {
        let mut ids = Vec::new();
        add_ids(self.shapes.keep, &mut { self.keep }, &mut ids);
        ids
    }
}

/// Appends the field `progress`. `answer` has the bytes of one, or none.
pub(super) fn write_progress(record: &Record, answer: &[u8], out: &mut Vec<u8>) {
    emit(&(Some(*record), !answer.is_empty()), u16::MAX, |piece| out.extend_from_slice(piece));
    out.extend_from_slice(answer);
}

/// Passes over one value that fits its shape.
fn add_ids(shape: &Shape, bytes: &mut &[u8], ids: &mut Vec<EntityId>) -> Option<()> {
    let mut length = |most: usize| {
        let mut reader = Reader::stored(bytes);
        let length = reader.length(most);
        *bytes = reader.rest();
        length
    };
    let (item, count) = match *shape {
        Shape::Option(value) => (value, length(1)?),
        Shape::List(item, most) => (item, length(most)?),
        Shape::Array(item, count) => (item, count),
        Shape::Enum(variants) => (variants.get(length(variants.len())?)?.shape, 1),
        Shape::Struct(parts) | Shape::Tuple(parts) => {
            return parts.iter().try_for_each(|Part { shape, .. }| add_ids(shape, bytes, ids));
        }
        _ => {
            let value = bytes.split_off(..front(shape, bytes)?.len())?;
            if let Shape::Id(kind) = shape {
                ids.push(name(kind, value)?);
            }
            return Some(());
        }
    };
    (0..count).try_for_each(|_| add_ids(item, bytes, ids))
}
