//! The running totals of each currency in each set of books: its trial balance.
//!
//! One query reads 2,048 entities at most, so it could not add up all accounts. `book` keeps the totals instead.

use assize_typed::*;

use crate::Currency;
use crate::accounts::Sides;
use crate::refusal::Refusal;

/// The balances of a currency always sum to zero, so `debit_balances` equals `credit_balances`. So do the pending sums.
#[derive(Entity, Default)]
#[entity(kind = 6, id = (books: u16 = 0, currency: Currency), partition = books, compact)]
#[index(currencies, equal(books), order(currency))]
pub struct Totals {
    pub accounts: u32,
    /// The sum over all accounts that have more posted debits than credits, of how much more.
    pub debit_balances: u128,
    /// The same for those that have more credits.
    pub credit_balances: u128,
    pub pending_debits: u128,
    pub pending_credits: u128,
}

pub(crate) fn count_account(tx: &mut Tx, books: u16, currency: Currency) -> Result<(), Refusal> {
    let totals = Totals::id(books, currency);
    if tx.find(totals).is_none() {
        tx.create(totals, Totals::default())?;
    }
    tx.update(totals, |totals| totals.accounts += 1)?;
    Ok(())
}

/// The two accounts of a transfer have changed.
pub(crate) fn follow(
    tx: &mut Tx,
    id: Id<Totals>,
    before: [&Sides; 2],
    after: [&Sides; 2],
) -> Result<(), Refusal> {
    let totals = tx.try_update(id, |totals| {
        for account in before {
            totals.take_out(account);
        }
        for account in after {
            totals.put_in(account).ok_or(Refusal::Overflow)?;
        }
        Ok(())
    })?;
    // If a change of the rules ever makes or loses money, its event is a `fault`, and changes nothing.
    assert!(totals.debit_balances == totals.credit_balances, "the balances do not sum to zero");
    assert!(totals.pending_debits == totals.pending_credits, "the reservations do not sum to zero");
    Ok(())
}

impl Totals {
    fn take_out(&mut self, Sides { debits, credits }: &Sides) {
        self.debit_balances -= debits.posted.saturating_sub(credits.posted);
        self.credit_balances -= credits.posted.saturating_sub(debits.posted);
        self.pending_debits -= debits.pending;
        self.pending_credits -= credits.pending;
    }

    fn put_in(&mut self, Sides { debits, credits }: &Sides) -> Option<()> {
        self.debit_balances =
            self.debit_balances.checked_add(debits.posted.saturating_sub(credits.posted))?;
        self.credit_balances =
            self.credit_balances.checked_add(credits.posted.saturating_sub(debits.posted))?;
        self.pending_debits = self.pending_debits.checked_add(debits.pending)?;
        self.pending_credits = self.pending_credits.checked_add(credits.pending)?;
        Some(())
    }
}
