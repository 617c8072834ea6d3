//! The history. Whatever moves, reserves or releases money goes through [`book`], which adds a line to both accounts.
//!
//! No rule changes or removes a line, and an account's lines never go back in time. So the last line before some time
//! has the balance at that time, and a period that has ended keeps its lines.

use assize_typed::*;

use crate::accounts::{Account, Sides, Sums, books_of};
use crate::refusal::Refusal;
use crate::transfers::Transfer;
use crate::{Currency, Reference, Totals, chart, totals};

/// One line of an account's statement.
#[derive(Entity)]
#[entity(kind = 5, id = (books: u16, account_number: u32, number: u64), partition = books, large, compact, history)]
#[index(statement, equal(account), order(at, number), numbered)]
pub struct Line {
    pub account: Id<Account>,
    pub at: Time,
    pub kind: LineKind,
    pub side: Side,
    pub amount: u128,
    pub transfer: Id<Transfer>,
    /// The transfer's other account.
    pub other: Id<Account>,
    /// That of the post or the void, or else that of the transfer.
    pub reference: Option<Reference>,
    /// From here on the figures are the account's, after this line. `debits` and `credits` are what is posted.
    pub debits: u128,
    pub credits: u128,
    pub pending_debits: u128,
    pub pending_credits: u128,
    pub balance: Option<i128>,
}

/// What a line does with its amount.
#[derive(Data, Clone, Copy, PartialEq)]
pub enum LineKind {
    /// Posts it.
    Transfer,
    /// Posts it, too.
    Reversal,
    /// Makes it pending.
    Reservation,
    /// Posts it, and releases the whole reservation.
    Post,
    /// Releases it.
    Void,
    /// Releases it, too.
    Expiry,
}

#[derive(Data, Clone, Copy, PartialEq)]
pub enum Side {
    Debit,
    Credit,
}

/// One step in the life of a transfer.
pub(crate) struct Movement<'a> {
    pub(crate) id: Id<Transfer>,
    pub(crate) transfer: &'a Transfer,
    pub(crate) kind: LineKind,
    pub(crate) amount: u128,
    /// The caller's date, if this is imported history.
    pub(crate) at: Option<Time>,
    /// That of a post or a void.
    pub(crate) reference: Option<Reference>,
}

/// What a line has found in its account, and what it has made of it.
struct Booked {
    currency: Currency,
    was_live: bool,
    was_settled: Time,
    is_closed: bool,
    overflows: bool,
    is_within_limit: bool,
    before: Sides,
    after: Sides,
}

/// Changes both accounts and their currency's totals, and adds the two lines.
pub(crate) fn book(tx: &mut Tx, movement: &Movement) -> Result<(), Refusal> {
    // A refusal undoes the lines. So the checks can come behind them, and each account is read only once.
    let debit = add_line(tx, movement, Side::Debit)?;
    let credit = add_line(tx, movement, Side::Credit)?;
    // A caller's mistakes come first, because the refusals behind them use up the transfer's id.
    require(debit.currency == credit.currency, Refusal::OtherCurrency)?;
    if let Some(at) = movement.at {
        require(at <= tx.now(), Refusal::DateInFuture)?;
        require(!debit.was_live && !credit.was_live, Refusal::AccountIsLive)?;
        chart::require_unlocked(tx, books_of(movement.id), at)?;
        require(at >= debit.was_settled.max(credit.was_settled), Refusal::DateOutOfOrder)?;
    }
    // A closed account still gets its reservations back.
    if !matches!(movement.kind, LineKind::Void | LineKind::Expiry) {
        require(!debit.is_closed, Refusal::DebitClosed)?;
        require(!credit.is_closed, Refusal::CreditClosed)?;
    }
    require(!debit.overflows && !credit.overflows, Refusal::Overflow)?;
    require(debit.is_within_limit, Refusal::ExceedsLimit)?;
    require(credit.is_within_limit, Refusal::CreditExceedsLimit)?;
    let totals = Totals::id(books_of(movement.id), debit.currency);
    totals::follow(tx, totals, [&debit.before, &credit.before], [&debit.after, &credit.after])
}

fn add_line(tx: &mut Tx, movement: &Movement, side: Side) -> Result<Booked, Refusal> {
    let (id, other, not_found) = match side {
        Side::Debit => (movement.transfer.debit, movement.transfer.credit, Refusal::DebitNotFound),
        Side::Credit => (movement.transfer.credit, movement.transfer.debit, Refusal::CreditNotFound),
    };
    let at = movement.at.unwrap_or(tx.now());
    let mut booked = None;
    let account = tx.update(id, |account| booked = Some(movement.change(account, side, at)));
    let booked = booked.ok_or(not_found)?;
    let account = account?;
    // `book` refuses this date. The index would take such a line for a fault of the rules.
    if movement.at.is_some_and(|at| at < booked.was_settled) {
        return Ok(booked);
    }
    let line = Line {
        account: id,
        at,
        kind: movement.kind,
        side,
        amount: movement.amount,
        transfer: movement.id,
        other,
        reference: movement.reference.or(movement.transfer.reference),
        debits: account.debits.posted,
        credits: account.credits.posted,
        pending_debits: account.debits.pending,
        pending_credits: account.credits.pending,
        balance: account.balance,
    };
    tx.create(Line::id(books_of(id), account.number, account.lines), line)?;
    Ok(booked)
}

impl Movement<'_> {
    fn change(&self, account: &mut Account, side: Side, at: Time) -> Booked {
        let Account { currency, is_live: was_live, settled: was_settled, .. } = *account;
        let before = account.sides();
        let sums = if side == Side::Debit { &mut account.debits } else { &mut account.credits };
        let applied = self.applied_to(*sums);
        *sums = applied.unwrap_or(*sums);
        account.balance = account.credits.posted.checked_signed_diff(account.debits.posted);
        account.lines += 1;
        account.settled = at;
        account.is_live |= self.at.is_none();
        Booked {
            currency,
            was_live,
            was_settled,
            is_closed: account.closed.is_some(),
            overflows: applied.is_none(),
            is_within_limit: account.is_within_limit(),
            before,
            after: account.sides(),
        }
    }

    /// `None` unless pending and posted fit 128 bits together. So no later post can overflow an account.
    fn applied_to(&self, Sums { pending, posted }: Sums) -> Option<Sums> {
        let reserved = self.transfer.amount;
        let after = match self.kind {
            LineKind::Transfer | LineKind::Reversal => {
                Sums { pending, posted: posted.checked_add(self.amount)? }
            }
            LineKind::Reservation => Sums { pending: pending.checked_add(self.amount)?, posted },
            LineKind::Post => Sums { pending: pending - reserved, posted: posted + self.amount },
            LineKind::Void | LineKind::Expiry => Sums { pending: pending - reserved, posted },
        };
        after.pending.checked_add(after.posted).map(|_| after)
    }
}
