//! Numbers of 128 bits. In the state of a `compact` kind each takes only the bytes that it needs (A27).
//!
//! A byte counts them, and they follow, the lowest first. The last one is not zero. A number with a sign is stored as
//! 0, 1, 2, 3 for 0, -1, 1, -2, and so on.

use crate::data::{Data, Note, Reader, Writer};
use crate::shape::Shape;
use crate::sink::Sink;

impl Data for u128 {
    const SHAPE: &'static Shape = &Shape::Number(BYTES, false);

    #[inline]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<u128> {
        if !reader.is_compact {
            return reader.array().map(u128::from_le_bytes);
        }
        let length = usize::from(reader.byte()?);
        let mask = MASKS.get(length)?;
        let whole = reader.rest().first_chunk();
        let bytes = reader.take(length).filter(|bytes| reader.is_trusted || bytes.last() != Some(&0))?;
        Some(whole.map_or_else(|| from_bytes(bytes), |whole| u128::from_le_bytes(*whole) & mask))
    }

    #[inline]
    fn write(&self, writer: &mut Writer<impl Sink>) {
        if !writer.is_compact {
            return writer.bytes(&self.to_le_bytes());
        }
        let length = match u64::try_from(*self) {
            Ok(low) => bytes_of(low),
            Err(_) => size_of::<u64>() + bytes_of((*self >> u64::BITS) as u64),
        };
        writer.bytes(&[length as u8]);
        writer.padded(&self.to_le_bytes(), length);
    }
}

impl Data for i128 {
    const SHAPE: &'static Shape = &Shape::Number(BYTES, true);

    #[inline]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<i128> {
        let stored = u128::read(reader)?;
        let number = if reader.is_compact { stored >> 1 ^ (stored & 1).wrapping_neg() } else { stored };
        Some(number.cast_signed())
    }

    #[inline]
    fn write(&self, writer: &mut Writer<impl Sink>) {
        let stored = if writer.is_compact { *self << 1 ^ *self >> (i128::BITS - 1) } else { *self };
        stored.cast_unsigned().write(writer);
    }
}

#[inline(always)]
fn bytes_of(word: u64) -> usize {
    size_of::<u64>() - word.leading_zeros() as usize / 8
}

#[inline]
fn from_bytes(bytes: &[u8]) -> u128 {
    match *bytes {
        [] => 0,
        [only] => only.into(),
        _ => bytes.iter().rfold(0, |number, byte| number << 8 | u128::from(*byte)),
    }
}

const BYTES: usize = size_of::<u128>();

/// By their number, the mask of the lowest bytes.
const MASKS: &[u128] = &{
    let mut masks = [0; BYTES + 1];
    let mut length = 1;
    while length <= BYTES {
        masks[length] = masks[length - 1] << 8 | 0xff;
        length += 1;
    }
    masks
};
