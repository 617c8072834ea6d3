//! Calls an author's function from an earlier layout, in a module. `#[layout]` names those functions.

use alloc::vec::Vec;

use crate::data::{Reader, Writer};
use crate::shape::Shape;
use crate::{Data, Entity};

/// That of the function's argument.
pub const fn former_shape<Old: Data, New>(_: fn(Old) -> New) -> &'static Shape {
    Old::SHAPE
}

/// Appends the new fields of a state.
///
/// # Panics
/// If the bytes are not of the function's type.
pub fn migrate_state<Old: Data, T: Entity>(migrate: fn(Old) -> T, fields: &[u8], out: &mut Vec<u8>) {
    let new = migrate(Reader::state(&T::KIND, fields).whole().expect(MISFIT));
    new.write(&mut Writer::state(&T::KIND, |piece| out.extend_from_slice(piece)));
}

/// Appends the new event.
///
/// # Panics
/// As [`migrate_state`].
pub fn migrate_event<Old: Data, Events: Data>(migrate: fn(Old) -> Events, fields: &[u8], out: &mut Vec<u8>) {
    let new = migrate(Reader::event(fields, u16::MAX, |_, _: &[u8]| {}).whole().expect(MISFIT));
    new.write(&mut Writer::event(u16::MAX, |piece| out.extend_from_slice(piece)));
}

const MISFIT: &str = "the bytes of the earlier layout do not fit the argument of its function";
