//! [`Label`]: an id that callers choose, as a UUID or as a text.

use core::fmt;

use crate::data::{Note, Reader, Writer};
use crate::id::Key;
use crate::shape::Shape;
use crate::{Data, Text, Uuid};

/// A UUID, or any other text of 1 to `N` bytes, such as `cash` or `4100.00`. JSON writes both as a text.
///
/// A UUID takes 17 bytes, and means the same however it is spelt. Any other text keeps its characters.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Label<const N: usize>(Form<N>);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Form<const N: usize> {
    Uuid(Uuid),
    /// It is not empty, and spells no UUID.
    Text(Text<N>),
}

impl<const N: usize> Label<N> {
    /// The one that JSON writes as this text. `None` if the text is empty or too long, or has a NUL.
    #[must_use]
    pub fn new(text: &str) -> Option<Label<N>> {
        match Uuid::parse(text) {
            Some(uuid) => Some(uuid.into()),
            None if text.is_empty() => None,
            None => Text::new(text).map(|text| Label(Form::Text(text))),
        }
    }
}

impl<const N: usize> From<Uuid> for Label<N> {
    #[inline]
    fn from(uuid: Uuid) -> Label<N> {
        Label(Form::Uuid(uuid))
    }
}

impl<const N: usize> Data for Label<N> {
    const SHAPE: &'static Shape = &Shape::Label(N);

    #[inline]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Label<N>> {
        match reader.label_text(N)? {
            "" => Uuid::read(reader).map(Label::from),
            text => Text::new(text).map(|text| Label(Form::Text(text))),
        }
    }

    #[inline]
    fn write(&self, writer: &mut Writer<impl FnMut(&[u8])>) {
        match &self.0 {
            Form::Uuid(uuid) => (0_u8, *uuid).write(writer),
            Form::Text(text) => text.write(writer),
        }
    }
}

impl<const N: usize> Key for Label<N> {}

impl<const N: usize> fmt::Display for Label<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Form::Uuid(uuid) => uuid.fmt(f),
            Form::Text(text) => text.fmt(f),
        }
    }
}

impl<const N: usize> fmt::Debug for Label<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
