//! Why an event is rejected: the author's reasons, and the layer's own.

use core::fmt;
use core::marker::PhantomData;
use core::num::NonZeroU16;

/// Why a domain rejects events. `#[derive(Reason)]` implements it, and numbers the variants from 1. Append new ones.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is no enum of reasons",
    label = "it needs `#[derive(Reason)]`"
)]
pub trait Reason {
    #[doc(hidden)]
    const NAMES: &'static [&'static str];

    #[doc(hidden)]
    fn number(self) -> u8;
}

/// What rules return. After an error, nothing that they changed takes effect.
pub type Result<T, R> = core::result::Result<T, Rejection<R>>;

/// One of the reasons `R`, or one of the layer's own such as `not_found`.
pub struct Rejection<R> {
    pub(crate) number: u16,
    /// Which call of [`Logic::reject_with`](crate::Logic::reject_with) in this event has made it, counted from 1.
    pub(crate) response: Option<NonZeroU16>,
    reasons: PhantomData<fn() -> R>,
}

impl<R> Rejection<R> {
    #[inline]
    pub(crate) fn numbered(number: u16) -> Rejection<R> {
        Rejection { number, response: None, reasons: PhantomData }
    }
}

impl<R: Reason> From<R> for Rejection<R> {
    #[inline]
    fn from(reason: R) -> Rejection<R> {
        Rejection::numbered(reason.number().into())
    }
}

impl<R: Reason> Rejection<R> {
    /// What answers call it, such as `not_found`.
    #[must_use]
    pub fn name(&self) -> &'static str {
        words(R::NAMES, self.number).unwrap_or_default()
    }

    /// Whether it has this reason.
    #[must_use]
    pub fn is(&self, reason: R) -> bool {
        self.number == u16::from(reason.number())
    }
}

impl<R: Reason> fmt::Debug for Rejection<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Rejects the event unless the condition holds.
///
/// # Errors
/// The reason.
#[inline]
pub fn require<R: Reason>(condition: bool, reason: R) -> Result<(), R> {
    if condition { Ok(()) } else { reject(reason) }
}

/// Rejects the event.
///
/// # Errors
/// Always.
#[inline]
pub fn reject<T, R: Reason>(reason: R) -> Result<T, R> {
    Err(reason.into())
}

pub(crate) fn words(names: &[&'static str], number: u16) -> Option<&'static str> {
    let authors: Option<&str> = names.get(usize::from(number).checked_sub(1)?).copied();
    authors.or_else(|| OwnReason::from_number(number).map(OwnReason::words))
}

assize_domain::reasons! {
    /// The reasons of every typed domain.
    OwnReason {
        /// Also for what a later version added: a program that lacks that version cannot tell the two apart, and
        /// must give the same outcome.
        Malformed = 256, "its bytes are no event of the domain's version in force; \
            if the event is a newer one, `[logic]` brings that version in";
        NotFound = 257, "not_found";
        Exists = 258, "exists";
        NotDue = 259, "not_due";
        /// An id's text is not the one that was hashed, or `create` got an id without a proper text.
        WrongId = 260, "wrong_id";
        ListFull = 261, "list_full";
    }
}

impl OwnReason {
    #[inline]
    pub(crate) fn rejection<R>(self) -> Rejection<R> {
        Rejection::numbered(self.number())
    }
}
