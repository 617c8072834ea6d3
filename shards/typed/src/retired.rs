//! What keeps the place of a field or an event that a module no longer has (Z40).

use core::fmt;
use core::marker::PhantomData;

use crate::Data;
use crate::data::{Note, Reader, Writer};
use crate::shape::Shape;
use crate::sink::Sink;

/// In place of a field of the type `T`: `fax: Retired<Text<20>>`. Rules and JSON do not see its value, and each write
/// stores the smallest one. `Retired::FIELD` is its only value.
pub struct Retired<T>(PhantomData<fn() -> T>);

impl<T> Retired<T> {
    /// What a new state has in that place.
    pub const FIELD: Retired<T> = Retired(PhantomData);
}

impl<T: Data> Retired<Option<T>> {
    /// Passes over a field that has `#[added]`.
    #[doc(hidden)]
    pub fn read_added<'a>(reader: &mut Reader<'a, impl Note<'a>>, since: u16) -> Option<Self> {
        reader.added::<T>(since).map(|_| Retired::FIELD)
    }
}

impl<T: Data> Data for Retired<T> {
    const SHAPE: &'static Shape = T::SHAPE;
    const IS_RETIRED: bool = true;

    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Retired<T>> {
        T::read(reader).map(|_| Retired::FIELD)
    }

    fn write(&self, writer: &mut Writer<impl Sink>) {
        writer.smallest(T::SHAPE);
    }
}

// Derives would ask the same traits of `T`.
impl<T> Clone for Retired<T> {
    fn clone(&self) -> Retired<T> {
        *self
    }
}

impl<T> Copy for Retired<T> {}

impl<T> Default for Retired<T> {
    fn default() -> Retired<T> {
        Retired::FIELD
    }
}

impl<T> PartialEq for Retired<T> {
    fn eq(&self, _: &Retired<T>) -> bool {
        true
    }
}

impl<T> Eq for Retired<T> {}

impl<T> fmt::Debug for Retired<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Retired")
    }
}

/// In place of the fields of an event: `OpenWallet(RetiredEvent)`. The cluster rejects it as `retired`. It has no
/// value, so the `match` of the rules needs no arm for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetiredEvent {}

impl Data for RetiredEvent {
    const SHAPE: &'static Shape = &Shape::Unit;

    fn read<'a>(_: &mut Reader<'a, impl Note<'a>>) -> Option<RetiredEvent> {
        None
    }

    fn write(&self, _: &mut Writer<impl Sink>) {
        match *self {}
    }
}
