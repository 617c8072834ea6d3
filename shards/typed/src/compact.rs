//! Numbers of 128 bits. In the state of a `compact` kind each takes only the bytes that it needs (A27).
//!
//! A byte counts them, and they follow, the lowest first. The last one is not zero. A number with a sign is stored as
//! 0, 1, 2, 3 for 0, -1, 1, -2, and so on.

use crate::data::{Data, Note, Reader, Writer};
use crate::shape::Shape;
use crate::sink::Sink;

impl Data for u128 {
    const SHAPE: &'static Shape = &Shape::Number(BYTES, false);

    #[inline(always)]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<u128> {
        if !reader.is_compact {
            return reader.array().map(u128::from_le_bytes);
        }
        let length = usize::from(reader.byte()?);
        if length == 0 {
            return Some(0);
        }
        let word = reader.rest().first_chunk();
        let bytes = reader.take(length).filter(|bytes| reader.is_trusted || bytes.last() != Some(&0))?;
        match (word, MASKS.get(length)) {
            (Some(word), Some(mask)) => Some((u64::from_le_bytes(*word) & mask).into()),
            _ => (length <= BYTES).then(|| from_bytes(bytes)),
        }
    }

    #[inline(always)]
    fn write(&self, writer: &mut Writer<impl Sink>) {
        match *self {
            _ if !writer.is_compact => writer.bytes(&self.to_le_bytes()),
            0 => writer.bytes(&[0]),
            // It shares one word with its count.
            number @ ..0x100_0000_0000_0000 => {
                let length = u64::from((number as u64 | 1).ilog2()) / 8 + 1;
                writer.padded(&((number as u64) << 8 | length).to_le_bytes(), 1 + length as usize);
            }
            number => {
                let counted = counted(number);
                writer.bytes(&counted[..=usize::from(counted[0]).min(BYTES)]);
            }
        }
    }
}

impl Data for i128 {
    const SHAPE: &'static Shape = &Shape::Number(BYTES, true);

    #[inline(always)]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<i128> {
        let stored = u128::read(reader)?;
        let number = if reader.is_compact { stored >> 1 ^ (stored & 1).wrapping_neg() } else { stored };
        Some(number.cast_signed())
    }

    #[inline(always)]
    fn write(&self, writer: &mut Writer<impl Sink>) {
        let stored = if writer.is_compact { *self << 1 ^ *self >> (i128::BITS - 1) } else { *self };
        stored.cast_unsigned().write(writer);
    }
}

#[cold]
fn counted(number: u128) -> [u8; 1 + BYTES] {
    let mut bytes = [(number.ilog2() / 8 + 1) as u8; 1 + BYTES];
    bytes[1..].copy_from_slice(&number.to_le_bytes());
    bytes
}

#[cold]
#[inline(never)]
fn from_bytes(bytes: &[u8]) -> u128 {
    bytes.iter().rfold(0, |number, byte| number << 8 | u128::from(*byte))
}

const BYTES: usize = size_of::<u128>();

/// By their number, the mask of the lowest bytes.
const MASKS: &[u64] = &{
    let mut masks = [0; size_of::<u64>() + 1];
    let mut length = 1;
    while length < masks.len() {
        masks[length] = masks[length - 1] << 8 | 0xff;
        length += 1;
    }
    masks
};
