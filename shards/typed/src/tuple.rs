//! Arrays and tuples: their values one after the other. JSON writes both as lists.

use crate::Data;
use crate::data::{Note, Reader, Writer};
use crate::id::Key;
use crate::shape::{Part, Shape};

impl<T: Data, const N: usize> Data for [T; N] {
    const SHAPE: &'static Shape = &Shape::Array(T::SHAPE, N);

    #[inline]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<[T; N]> {
        let items: [Option<T>; N] = core::array::from_fn(|_| T::read(reader));
        items.iter().all(Option::is_some).then(|| items.map(|item| item.expect("all are there")))
    }

    #[inline]
    fn write(&self, writer: &mut Writer<impl FnMut(&[u8])>) {
        self.iter().for_each(|item| item.write(writer));
    }
}

macro_rules! tuples {
    ($(($($type:ident $at:tt),+))*) => {$(
        impl<$($type: Data),+> Data for ($($type,)+) {
            const SHAPE: &'static Shape = &Shape::Tuple(&[$(Part { name: "", since: 1, shape: $type::SHAPE }),+]);

            #[inline]
            fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Self> {
                Some(($($type::read(reader)?,)+))
            }

            #[inline]
            fn write(&self, writer: &mut Writer<impl FnMut(&[u8])>) {
                $(self.$at.write(writer);)+
            }
        }

        impl<$($type: Data),+> Key for ($($type,)+) {}
    )*};
}

tuples! {
    (A 0)
    (A 0, B 1)
    (A 0, B 1, C 2)
    (A 0, B 1, C 2, D 3)
    (A 0, B 1, C 2, D 3, E 4)
    (A 0, B 1, C 2, D 3, E 4, F 5)
}
