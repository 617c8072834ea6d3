//! [`Text`]: a string with a bound.

use core::fmt;
use core::ops::Deref;

use crate::Data;
use crate::data::{Note, Reader, Writer};
use crate::shape::Shape;

/// UTF-8 of at most `N` bytes, without NUL. It reads like a `&str`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Text<const N: usize> {
    /// Zeros behind the text, so that the derived order is that of texts.
    bytes: [u8; N],
    length: usize,
}

impl<const N: usize> Text<N> {
    /// `None` if the text is too long, or has a NUL.
    #[must_use]
    pub fn new(text: &str) -> Option<Text<N>> {
        let mut bytes: [u8; N] = [0; N];
        bytes.get_mut(..text.len())?.copy_from_slice(text.as_bytes());
        (!text.contains('\0')).then_some(Text { bytes, length: text.len() })
    }

    /// As much of a text as fits, up to its first NUL. `format_args!` makes one from parts.
    #[must_use]
    pub fn truncated(text: impl fmt::Display) -> Text<N> {
        struct Cut<const N: usize>(Text<N>);
        impl<const N: usize> fmt::Write for Cut<N> {
            fn write_str(&mut self, part: &str) -> fmt::Result {
                let Text { bytes, length } = &mut self.0;
                let end: usize = part.floor_char_boundary(part.find('\0').unwrap_or(N).min(N - *length));
                bytes[*length..][..end].copy_from_slice(&part.as_bytes()[..end]);
                *length += end;
                if end == part.len() { Ok(()) } else { Err(fmt::Error) }
            }
        }
        let mut cut: Cut<N> = Cut(Text::default());
        let _was_cut = fmt::write(&mut cut, format_args!("{text}"));
        cut.0
    }
}

impl<const N: usize> Data for Text<N> {
    const SHAPE: &'static Shape = &Shape::Text(N);

    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Text<N>> {
        let (text, mut bytes): (&[u8], [u8; N]) = (reader.text_bytes(N)?, [0; N]);
        bytes[..text.len()].copy_from_slice(text);
        Some(Text { bytes, length: text.len() })
    }

    fn write(&self, writer: &mut Writer<impl FnMut(&[u8])>) {
        writer.text(&self.bytes[..self.length], N);
    }
}

impl<const N: usize> Default for Text<N> {
    fn default() -> Text<N> {
        Text { bytes: [0; N], length: 0 }
    }
}

impl<const N: usize> Deref for Text<N> {
    type Target = str;

    fn deref(&self) -> &str {
        str::from_utf8(&self.bytes[..self.length]).expect("it was made from a text")
    }
}

impl<const N: usize> PartialEq<&str> for Text<N> {
    fn eq(&self, other: &&str) -> bool {
        self.bytes[..self.length] == *other.as_bytes()
    }
}

impl<const N: usize> fmt::Debug for Text<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, f)
    }
}

impl<const N: usize> fmt::Display for Text<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}
