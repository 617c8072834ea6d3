//! [`Uuid`]: 16 bytes, however their text is spelt.

use core::fmt;

use crate::Data;
use crate::data::{Note, Reader, Writer};
use crate::shape::Shape;

/// JSON writes it as `123e4567-e89b-12d3-a456-426614174000`, and also reads upper case and the form without hyphens.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Uuid(pub u128);

impl Uuid {
    /// The one that JSON writes as this text.
    #[must_use]
    pub fn parse(text: &str) -> Option<Uuid> {
        let is_grouped: bool = [&[32][..], &[8, 4, 4, 4, 12]]
            .iter()
            .any(|lengths| text.split('-').map(str::len).eq(lengths.iter().copied()));
        let mut digits = text.chars().filter(|letter| *letter != '-');
        digits
            .try_fold(0, |number, digit| Some(number << 4 | u128::from(digit.to_digit(16)?)))
            .filter(|_| is_grouped)
            .map(Uuid)
    }
}

impl Data for Uuid {
    const SHAPE: &'static Shape = &Shape::Uuid;

    #[inline]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Uuid> {
        reader.array().map(u128::from_be_bytes).map(Uuid)
    }

    #[inline]
    fn write(&self, writer: &mut Writer<impl FnMut(&[u8])>) {
        writer.bytes(&self.0.to_be_bytes());
    }
}

impl fmt::Display for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [second, third, fourth] = [80, 64, 48].map(|shift| (self.0 >> shift) as u16);
        write!(f, "{:08x}-{second:04x}-{third:04x}-{fourth:04x}-{:012x}", self.0 >> 96, self.0 % (1 << 48))
    }
}

impl fmt::Debug for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
