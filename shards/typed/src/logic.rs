//! [`Logic`]: what an author implements.

use alloc::vec::Vec;
use core::ops::RangeInclusive;

use crate::entity::Kind;
use crate::shape::Shape;
use crate::{Data, Reason, Rejection, Result, Tx};

/// A domain's rules. It is implemented by the enum of the domain's events.
pub trait Logic: Data + 'static {
    /// The domain's name: lower-case letters, digits, `-` and `_`, the first a letter.
    const NAME: &str;

    /// The domain's number, which never changes. Set it if you rename the domain, or if two names give the same one.
    const ID: u16 = number_of(Self::NAME);

    /// The versions that this source has. A new cluster begins with the last one.
    const VERSIONS: Versions = 1..=1;

    /// Whether an event may hold 64 ids instead of 16. A replica that keeps changes then makes smaller stripes.
    const WIDE_EVENTS: bool = false;

    /// What an applied event returns. `()` is nothing.
    type Response: Data;

    /// Why an event is rejected.
    type Reason: Reason;

    /// Decides one event. It must depend only on its arguments. A panic, such as an overflow, is the outcome `fault`.
    ///
    /// # Errors
    /// The reason for which the event is rejected. All that `apply` has changed is undone then.
    fn apply(self, tx: &mut Tx<'_>) -> Result<Self::Response, Self::Reason>;

    /// Whether the figures of this response say what the event has done, such as an amount that it has moved, and not
    /// only how things stand. An undo that changes such a figure has changed the outcome.
    fn tells_effect(_response: &Self::Response) -> bool {
        false
    }

    /// A rejection with a response, for `apply` to return. Callers get both, and then [`Logic::keep_note`] runs.
    ///
    /// # Errors
    /// Always.
    ///
    /// # Panics
    /// In a version without `#[reach]`.
    #[track_caller]
    fn reject_with<T>(
        tx: &Tx<'_>,
        why: impl Into<Rejection<Self::Reason>>,
        response: Self::Response,
    ) -> Result<T, Self::Reason> {
        let rows = tx.rows.expect("an event that rejects with a response needs `#[reach]`");
        let mut rejection = why.into();
        rejection.response = Some(rows.keep_response(&response));
        Err(rejection)
    }

    /// Keeps a note of an event that `apply` has ended by [`Logic::reject_with`], such as its id or a count of tries.
    ///
    /// It runs when all changes of the event and of its transaction are undone. What it changes stays, and the event
    /// is `rejected` all the same.
    ///
    /// # Errors
    /// Any error undoes the note. Callers still get the reason and the response of `apply`.
    fn keep_note(
        self,
        _tx: &mut Tx<'_>,
        _why: Rejection<Self::Reason>,
        _response: Self::Response,
    ) -> Result<(), Self::Reason> {
        Ok(())
    }
}

/// See [`Logic::VERSIONS`].
pub type Versions = RangeInclusive<u16>;

/// FNV-1a of the name, above the numbers that are given by hand. Logs hold it, so it never changes.
const fn number_of(name: &str) -> u16 {
    const FIRST: u32 = 256;
    let (mut hash, mut rest): (u32, &[u8]) = (0x811c_9dc5, name.as_bytes());
    while let [byte, more @ ..] = rest {
        hash = (hash ^ *byte as u32).wrapping_mul(0x0100_0193);
        rest = more;
    }
    (FIRST + hash % (u16::MAX as u32 + 1 - FIRST)) as u16
}

/// The kinds that a version's events and responses name, and those that their states name.
pub(crate) fn kinds_of<L: Logic>(version: u16) -> Vec<Kind> {
    let (mut kinds, mut unseen): (Vec<Kind>, Vec<Shape>) =
        (Vec::new(), [*L::SHAPE, *L::Response::SHAPE].into());
    unseen.extend(
        L::REACHES.iter().filter(|it| it.since <= version).flat_map(|it| it.kinds).copied().map(Shape::Id),
    );
    while let Some(shape) = unseen.pop() {
        shape.each_kind(version, &mut |kind| {
            if kinds.iter().all(|known| known.path != kind.path) {
                kinds.push(kind);
                unseen.push(*(kind.stored)().shape);
            }
        });
    }
    kinds.sort_by_key(|kind| kind.number);
    kinds
}
