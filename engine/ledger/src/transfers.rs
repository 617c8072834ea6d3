//! Transfers and reversals. Each keeps its id for ever, so none is booked twice, however late a caller repeats it.

use assize_typed::*;

use crate::accounts::{Account, books_of};
use crate::lines::{LineKind, Movement, book};
use crate::pending;
use crate::refusal::Refusal;
use crate::{Answer, Currency, Name, Reference, UserData};

/// What was asked for, and how it stands now. Only `state`, `posted`, `ended_by` and `reversed_by` change.
#[derive(Entity)]
#[entity(kind = 2, id = (books: u16 = 0, name: Name), partition = books, large, compact, history)]
#[index(reference, equal(books, reference), order(at), sparse)]
#[index(reference, equal(books, ended_by), order(at), sparse)]
pub struct Transfer {
    pub debit: Id<Account>,
    pub credit: Id<Account>,
    /// What it has moved or reserved, or was to.
    pub amount: u128,
    pub state: State,
    pub posted: u128,
    pub at: Time,
    pub pending: Option<u32>,
    pub balancing: Option<Balancing>,
    /// The most that a balancing transfer was to move.
    pub asked: Option<u128>,
    /// The reference of its post or its void.
    pub ended_by: Option<Reference>,
    pub reverses: Option<Id<Transfer>>,
    pub reversed_by: Option<Id<Transfer>>,
    /// Why it was declined.
    pub reason: Option<Text<24>>,
    pub reference: Option<Reference>,
    pub user_data: Option<UserData>,
}

#[derive(Data, Clone, Copy, PartialEq)]
pub enum State {
    Pending,
    Posted,
    Voided,
    Expired,
    /// It has moved nothing and has no lines. It exists so that its id is taken.
    Declined,
}

/// A balancing transfer moves its amount at most, and less if an account would go beyond zero.
#[derive(Data, Clone, Copy, PartialEq)]
pub enum Balancing {
    /// The debit account's debits stay within its credits. This empties a wallet.
    Debit,
    /// The credit account's credits stay within its debits. This pays off a debt.
    Credit,
    Both,
}

/// A transfer as a caller asks for it.
///
/// `Chain` has this in a list, so no later version can add a field to it. Keep further data in `user_data`, or add
/// your fields before a cluster runs these rules.
#[derive(Data)]
pub struct Leg {
    pub transfer: Id<Transfer>,
    pub debit: Id<Account>,
    pub credit: Id<Account>,
    pub amount: u128,
    /// The amount is only reserved, for so many seconds. With 0 it never expires.
    pub pending: Option<u32>,
    pub balancing: Option<Balancing>,
    /// If it is given, the accounts must have it.
    pub currency: Option<Currency>,
    /// The date of imported history. Without it the transfer has the engine's time.
    pub at: Option<Time>,
    pub reference: Option<Reference>,
    pub user_data: Option<UserData>,
}

/// A transfer that pays another one back.
#[derive(Data)]
pub struct Reversal {
    /// Its own id.
    pub transfer: Id<Transfer>,
    pub of: Id<Transfer>,
    /// Without an amount, all that was posted. A part, too, is the only reversal of its transfer.
    pub amount: Option<u128>,
    pub at: Option<Time>,
    pub reference: Option<Reference>,
    pub user_data: Option<UserData>,
}

pub(crate) fn transfer(tx: &mut Tx, leg: &Leg) -> Result<Answer, Refusal> {
    let mut transfer = Transfer::of_leg(tx, leg);
    // A transfer does not store its currency, so this comes first: else one in another currency could pass for a retry.
    if let Some(meant) = leg.currency {
        require(tx.find(leg.debit).is_none_or(|debit| debit.currency == meant), Refusal::OtherCurrency)?;
    }
    require_new(tx, leg.transfer, &transfer, leg.at)?;
    let books = books_of(leg.transfer);
    require(books_of(leg.debit) == books && books_of(leg.credit) == books, Refusal::OtherBooks)?;
    require(leg.debit != leg.credit, Refusal::SameAccount)?;
    let timeout = leg.pending.filter(|seconds| *seconds > 0);
    require(timeout.is_none() || leg.at.is_none(), Refusal::DatedTimeout)?;
    if let Some(balancing) = leg.balancing {
        transfer.amount = transfer.amount.min(room(tx, leg, balancing)?);
    }
    let amount = transfer.amount;
    let kind = if leg.pending.is_some() { LineKind::Reservation } else { LineKind::Transfer };
    record(tx, leg.transfer, transfer, kind, leg.at)?;
    if let Some(seconds) = timeout {
        pending::set_timeout(tx, leg.transfer, seconds)?;
    }
    Ok(if leg.balancing.is_some() { Answer::Moved { amount } } else { Answer::Done })
}

/// The most that a balancing transfer can move.
fn room(tx: &Tx, leg: &Leg, balancing: Balancing) -> Result<u128, Refusal> {
    let debit = tx.find(leg.debit).ok_or(Refusal::DebitNotFound)?;
    let credit = tx.find(leg.credit).ok_or(Refusal::CreditNotFound)?;
    let of_debit = debit.credits.posted.saturating_sub(debit.debits.total());
    let of_credit = credit.debits.posted.saturating_sub(credit.credits.total());
    Ok(match balancing {
        Balancing::Debit => of_debit,
        Balancing::Credit => of_credit,
        Balancing::Both => of_debit.min(of_credit),
    })
}

pub(crate) fn reverse(tx: &mut Tx, reversal: &Reversal) -> Result<Answer, Refusal> {
    require(books_of(reversal.transfer) == books_of(reversal.of), Refusal::OtherBooks)?;
    let original = tx.get(reversal.of)?;
    let transfer = Transfer::of_reversal(tx, reversal, &original);
    require_new(tx, reversal.transfer, &transfer, reversal.at)?;
    require(original.state == State::Posted, Refusal::NotPosted)?;
    require(original.reversed_by.is_none(), Refusal::AlreadyReversed)?;
    require(transfer.amount > 0, Refusal::NothingToReverse)?;
    require(transfer.amount <= original.posted, Refusal::ExceedsPosted)?;
    record(tx, reversal.transfer, transfer, LineKind::Reversal, reversal.at)?;
    tx.update(reversal.of, |original| original.reversed_by = Some(reversal.transfer))?;
    Ok(Answer::Done)
}

/// Tells a retry from another transfer under the same id. It comes before the other checks, so that a retry hears the
/// same whatever has become of the accounts.
fn require_new(tx: &mut Tx, id: Id<Transfer>, new: &Transfer, at: Option<Time>) -> Result<(), Refusal> {
    let Some(known) = tx.find(id) else { return Ok(()) };
    // `exists` promises that the transfer stays booked, and this rejection undoes its transaction.
    require(tx.existed(id), Refusal::RepeatedId)?;
    require(known.state != State::Declined, Refusal::FailedBefore)?;
    require(known.is_asked_again(new, at), Refusal::ExistsWithOtherFields)?;
    // This is a retry, so `create` says `exists`.
    tx.create(id, known).map(drop)
}

/// Whether this leg is a retry.
pub(crate) fn is_booked(tx: &Tx, leg: &Leg) -> bool {
    let is_same = |known: Transfer| known.is_asked_again(&Transfer::of_leg(tx, leg), leg.at);
    tx.find(leg.transfer).filter(|known| known.state != State::Declined).is_some_and(is_same)
}

/// Books a new transfer, and stores it.
fn record(
    tx: &mut Tx,
    id: Id<Transfer>,
    mut transfer: Transfer,
    kind: LineKind,
    at: Option<Time>,
) -> Result<(), Refusal> {
    book(tx, &Movement { id, transfer: &transfer, kind, amount: transfer.amount, at, reference: None })?;
    if kind != LineKind::Reservation {
        transfer.state = State::Posted;
        transfer.posted = transfer.amount;
    }
    tx.create(id, transfer).map(drop)
}

/// Stores a transfer that has not happened.
pub(crate) fn decline(
    tx: &mut Tx,
    id: Id<Transfer>,
    transfer: Transfer,
    reason: Text<24>,
) -> Result<(), Refusal> {
    tx.create(id, Transfer { state: State::Declined, reason: Some(reason), ..transfer }).map(drop)
}

impl Transfer {
    /// Whether `new`, with the caller's date `at`, asks for the same as this one did.
    fn is_asked_again(&self, new: &Transfer, at: Option<Time>) -> bool {
        // Each field is named, so that the compiler asks about a new one.
        let &Transfer {
            debit,
            credit,
            amount,
            pending,
            balancing,
            reverses,
            reference,
            user_data,
            state: _,
            posted: _,
            at: _,
            asked: _,
            ended_by: _,
            reversed_by: _,
            reason: _,
        } = new;
        self.debit == debit
            && self.credit == credit
            && self.asked.unwrap_or(self.amount) == amount
            && self.pending == pending
            && self.balancing == balancing
            && self.reverses == reverses
            && self.reference == reference
            && self.user_data == user_data
            && at.is_none_or(|at| at == self.at)
    }

    /// The one that a leg asks for, before anything is decided.
    pub(crate) fn of_leg(tx: &Tx, leg: &Leg) -> Transfer {
        Transfer {
            debit: leg.debit,
            credit: leg.credit,
            amount: leg.amount,
            state: State::Pending,
            posted: 0,
            at: leg.at.unwrap_or(tx.now()),
            pending: leg.pending,
            balancing: leg.balancing,
            asked: leg.balancing.map(|_| leg.amount),
            ended_by: None,
            reverses: None,
            reversed_by: None,
            reason: None,
            reference: leg.reference,
            user_data: leg.user_data,
        }
    }

    /// The same for a reversal.
    pub(crate) fn of_reversal(tx: &Tx, reversal: &Reversal, original: &Transfer) -> Transfer {
        let leg = Leg {
            transfer: reversal.transfer,
            debit: original.credit,
            credit: original.debit,
            amount: reversal.amount.unwrap_or(original.posted),
            pending: None,
            balancing: None,
            currency: None,
            at: reversal.at,
            reference: reversal.reference,
            user_data: reversal.user_data,
        };
        Transfer { reverses: Some(reversal.of), ..Transfer::of_leg(tx, &leg) }
    }
}
