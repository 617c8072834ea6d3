//! Every reason for a rejection. The engine adds `exists` for a retry, and `not_found`.

use assize_typed::*;

/// A reason's place is its number, so append new ones.
#[derive(Reason)]
pub enum Refusal {
    SameAccount,
    OtherCurrency,
    /// The debit account would pass its limit: it lacks the money.
    ExceedsLimit,
    /// A sum of an account or of a currency would need more than 128 bits.
    Overflow,
    /// A transfer with this id was declined.
    FailedBefore,
    /// The transfer to post or void has never reserved anything.
    NotPending,
    ExceedsPending,
    Expired,
    NotExpired,
    /// The id belongs to another account or transfer. A retry of the same one hears `exists`.
    ExistsWithOtherFields,
    /// An earlier event of the same chain or transaction has this id.
    RepeatedId,
    /// An earlier event has booked this leg of the chain, but not all the others.
    PartlyBooked,
    DebitNotFound,
    CreditNotFound,
    /// The ids of one transfer lie in different sets of books.
    OtherBooks,
    /// The credit account would pass its limit.
    CreditExceedsLimit,
    DebitClosed,
    CreditClosed,
    AlreadyClosed,
    NotClosed,
    /// The account has a balance, or something is pending.
    NotEmpty,
    /// To a post this says that it is a retry.
    AlreadyPosted,
    /// With another amount or another reference.
    PostedOtherwise,
    AlreadyVoided,
    /// The transfer to reverse has posted nothing: it is pending, or has ended otherwise.
    NotPosted,
    ExceedsPosted,
    /// An amount of 0 would use up the transfer's one reversal.
    NothingToReverse,
    AlreadyReversed,
    DateInFuture,
    /// One of the accounts has a later line, or was opened later.
    DateOutOfOrder,
    /// One of the accounts has a line without a date of the caller's, so its past is closed.
    AccountIsLive,
    PeriodLocked,
    /// A reservation with a date of the caller's cannot expire by itself. Import its end, too.
    DatedTimeout,
    /// The period ends before it begins.
    EmptyPeriod,
}

/// Whether a transfer that was refused so can never succeed under its id.
///
/// These transfers were in order, and only the state of their accounts has stopped them. Their caller has told its
/// customer "declined", so a copy that arrives after the next deposit must not pay. Every other refusal is a mistake
/// that the caller can mend, such as an account that is not open yet. It may then use the same id.
pub(crate) fn uses_up_id(why: &Rejection<Refusal>) -> bool {
    use Refusal::{CreditClosed, CreditExceedsLimit, DebitClosed, ExceedsLimit, Overflow};
    [ExceedsLimit, CreditExceedsLimit, DebitClosed, CreditClosed, Overflow]
        .into_iter()
        .any(|reason| why.is(reason))
}
