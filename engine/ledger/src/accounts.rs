//! Accounts, with their sums and their limits. No account is ever removed.

use assize_typed::*;

use crate::refusal::Refusal;
use crate::{Answer, Currency, Name, Reference, UserData};
use crate::{chart, totals};

#[derive(Entity)]
#[entity(kind = 1, id = (books: u16 = 0, name: Name), partition = books, large, compact)]
#[index(accounts, equal(books, currency), order(name))]
#[index(account_reference, equal(books, reference), sparse)]
pub struct Account {
    pub currency: Currency,
    pub limit: Limit,
    pub debits: Sums,
    pub credits: Sums,
    /// Posted credits less posted debits. `None` only if that needs all 128 bits.
    pub balance: Option<i128>,
    pub opened: Time,
    pub closed: Option<Time>,
    /// Its place in its set of books. The ids of its lines have this in place of its long name.
    pub number: u32,
    /// How many lines it has. They count from 1.
    pub lines: u64,
    /// No further line may lie before this time.
    pub settled: Time,
    /// It has a line with the engine's own time, and so takes no more imported history.
    pub is_live: bool,
    pub reference: Option<Reference>,
    pub user_data: Option<UserData>,
}

/// Of one side of an account, in the currency's smallest unit. `posted` only grows.
#[derive(Data, Clone, Copy, Default)]
pub struct Sums {
    pub pending: u128,
    pub posted: u128,
}

/// Both sums of an account.
pub(crate) struct Sides {
    pub(crate) debits: Sums,
    pub(crate) credits: Sums,
}

#[derive(Data, Clone, Copy, PartialEq)]
pub enum Limit {
    None,
    /// As of a customer's deposit.
    DebitsWithinCredits,
    /// As of cash.
    CreditsWithinDebits,
}

#[derive(Data)]
pub struct NewAccount {
    pub account: Id<Account>,
    pub currency: Currency,
    pub limit: Limit,
    /// When an imported account was opened. None of its lines may lie before that.
    pub at: Option<Time>,
    pub reference: Option<Reference>,
    pub user_data: Option<UserData>,
}

pub(crate) fn open(tx: &mut Tx, new: &NewAccount) -> Result<Answer, Refusal> {
    if let Some(known) = tx.find(new.account) {
        require(tx.existed(new.account), Refusal::RepeatedId)?;
        require(known.was_opened_by(new), Refusal::ExistsWithOtherFields)?;
        // This is a retry, so `create` says `exists`.
        return tx.create(new.account, known).map(|_| Answer::Done);
    }
    require(new.at.is_none_or(|at| at <= tx.now()), Refusal::DateInFuture)?;
    let books = books_of(new.account);
    let account = Account {
        currency: new.currency,
        limit: new.limit,
        debits: Sums::default(),
        credits: Sums::default(),
        balance: Some(0),
        opened: new.at.unwrap_or(tx.now()),
        closed: None,
        number: chart::next_number(tx, books)?,
        lines: 0,
        settled: new.at.unwrap_or_default(),
        is_live: false,
        reference: new.reference,
        user_data: new.user_data,
    };
    tx.create(new.account, account)?;
    totals::count_account(tx, books, new.currency)?;
    Ok(Answer::Done)
}

pub(crate) fn close(tx: &mut Tx, id: Id<Account>, if_empty: bool) -> Result<Answer, Refusal> {
    let Account { closed, debits, credits, .. } = tx.get(id)?;
    require(closed.is_none(), Refusal::AlreadyClosed)?;
    // A reservation that is voided later would leave its money in the closed account.
    let is_empty = debits.posted == credits.posted && debits.pending == 0 && credits.pending == 0;
    require(is_empty || !if_empty, Refusal::NotEmpty)?;
    let now = tx.now();
    tx.update(id, |account| account.closed = Some(now))?;
    Ok(Answer::Done)
}

pub(crate) fn reopen(tx: &mut Tx, id: Id<Account>) -> Result<Answer, Refusal> {
    require(tx.get(id)?.closed.is_some(), Refusal::NotClosed)?;
    tx.update(id, |account| account.closed = None)?;
    Ok(Answer::Done)
}

/// The set of books that an account or a transfer lies in.
pub(crate) fn books_of<T: Entity<Key = (u16, Name)>>(id: Id<T>) -> u16 {
    id.key().0
}

impl Account {
    fn was_opened_by(&self, new: &NewAccount) -> bool {
        self.currency == new.currency
            && self.limit == new.limit
            && new.at.is_none_or(|at| at == self.opened)
            && self.reference == new.reference
            && self.user_data == new.user_data
    }

    pub(crate) fn sides(&self) -> Sides {
        Sides { debits: self.debits, credits: self.credits }
    }

    /// What is pending counts against a limit, and never for it.
    pub(crate) fn is_within_limit(&self) -> bool {
        match self.limit {
            Limit::None => true,
            Limit::DebitsWithinCredits => self.debits.total() <= self.credits.posted,
            Limit::CreditsWithinDebits => self.credits.total() <= self.debits.posted,
        }
    }
}

impl Sums {
    /// `book` sees to it that this fits.
    pub(crate) fn total(self) -> u128 {
        self.pending + self.posted
    }
}
