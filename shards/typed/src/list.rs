//! [`List`]: a vector with a bound.

use core::iter::Flatten;
use core::{array, fmt, slice};

use crate::data::{Note, Reader, Writer};
use crate::reason::OwnReason;
use crate::shape::Shape;
use crate::{Data, Result};

/// At most `N` values in their order. It never allocates.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct List<T, const N: usize> {
    /// The first `length` are there, and no others.
    items: [Option<T>; N],
    length: usize,
}

impl<T, const N: usize> List<T, N> {
    /// An empty one.
    #[must_use]
    pub const fn new() -> List<T, N> {
        List { items: [const { None }; N], length: 0 }
    }

    /// How many values it has.
    #[must_use]
    pub fn len(&self) -> usize {
        self.length
    }

    /// Whether it has none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// The value at this place.
    #[must_use]
    pub fn get(&self, at: usize) -> Option<&T> {
        self.items.get(at)?.as_ref()
    }

    /// Whether it has this value.
    #[must_use]
    pub fn contains(&self, value: &T) -> bool
    where
        T: PartialEq,
    {
        self.iter().any(|item| item == value)
    }

    /// Its values.
    pub fn iter(&self) -> Flatten<slice::Iter<'_, Option<T>>> {
        self.items[..self.length].iter().flatten()
    }

    /// Its values, to be changed.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.items[..self.length].iter_mut().flatten()
    }

    /// Appends a value.
    ///
    /// # Errors
    /// `list_full`, if it has `N` values.
    pub fn push<R>(&mut self, value: T) -> Result<(), R> {
        *self.items.get_mut(self.length).ok_or(OwnReason::ListFull.rejection())? = Some(value);
        self.length += 1;
        Ok(())
    }

    /// Takes out the value at this place. Later ones move up.
    pub fn remove(&mut self, at: usize) -> Option<T> {
        let value: T = self.items.get_mut(at)?.take()?;
        self.items[at..self.length].rotate_left(1);
        self.length -= 1;
        Some(value)
    }

    /// Keeps only the values for which `keep` is true.
    pub fn retain(&mut self, mut keep: impl FnMut(&T) -> bool) {
        for at in 0..core::mem::take(&mut self.length) {
            if let Some(value) = self.items[at].take().filter(&mut keep) {
                self.items[self.length] = Some(value);
                self.length += 1;
            }
        }
    }
}

impl<T: Data, const N: usize> Data for List<T, N> {
    const SHAPE: &'static Shape = &Shape::List(T::SHAPE, N);

    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<List<T, N>> {
        let mut list: List<T, N> = List { length: reader.length(N)?, ..List::new() };
        for item in list.items.get_mut(..list.length)? {
            *item = Some(T::read(reader)?);
        }
        Some(list)
    }

    fn write(&self, writer: &mut Writer<impl FnMut(&[u8])>) {
        writer.length(self.length, N);
        self.iter().for_each(|item| item.write(writer));
    }
}

impl<T, const N: usize> Default for List<T, N> {
    fn default() -> List<T, N> {
        List::new()
    }
}

impl<T, const N: usize> IntoIterator for List<T, N> {
    type Item = T;
    type IntoIter = Flatten<array::IntoIter<Option<T>, N>>;

    fn into_iter(self) -> Self::IntoIter {
        self.items.into_iter().flatten()
    }
}

impl<'a, T, const N: usize> IntoIterator for &'a List<T, N> {
    type Item = &'a T;
    type IntoIter = Flatten<slice::Iter<'a, Option<T>>>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<T: fmt::Debug, const N: usize> fmt::Debug for List<T, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self).finish()
    }
}
