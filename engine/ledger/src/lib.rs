//! Double-entry books: every transfer debits one account and credits another by the same amount.
//!
//! | file | has |
//! |---|---|
//! | this one | the events, their answers, and which function decides each |
//! | `accounts.rs` | accounts with their sums and limits: open, close, reopen |
//! | `chart.rs` | what a whole set of books has: the count of its accounts, and the lock on its past |
//! | `transfers.rs` | transfers, chains and reversals, and the note that a declined one leaves |
//! | `pending.rs` | how a reservation ends: post, void, expiry |
//! | `lines.rs` | `book`, the only function that moves money. It writes the history. |
//! | `totals.rs` | the running totals of each currency |
//! | `reports.rs` | the queries: a balance at any time, and a period's statement |
//! | `refusal.rs` | every reason for a rejection |
//!
//! An id is a name within a set of books: `cash` or a UUID lies in set 0, and `7:cash` in set 7. Each set is a
//! partition, so an event may follow any id of its set, and different sets use different cores.
//!
//! A rule may return an error after it has changed something. The engine undoes all of it then.
#![no_std]
#![allow(clippy::duplicated_attributes, reason = "two indexes may name the same field")]

mod accounts;
mod chart;
mod lines;
mod pending;
mod refusal;
mod reports;
mod totals;
mod transfers;

use assize_typed::*;

pub use accounts::{Account, Limit, NewAccount, Sums};
pub use chart::Chart;
pub use lines::{Line, LineKind, Side};
pub use pending::{Posting, Timeout, Voiding};
pub use refusal::Refusal;
pub use reports::Figures;
pub use totals::Totals;
pub use transfers::{Balancing, Leg, Reversal, State, Transfer};

/// Of an account or a transfer: any text, which keeps its characters.
pub type Name = Verbatim<44>;

/// Such as `EUR`. Only accounts with the same text can pay each other.
pub type Currency = Text<8>;

/// What the outside world calls an account or a transfer, such as an IBAN or an invoice's number. Indexes find it.
pub type Reference = Text<64>;

/// Whatever else the caller wants to keep. No rule reads it.
pub type UserData = Text<64>;

/// The most transfers of a `chain`. Lower it if longer legs would take that event beyond 4 KiB.
pub const CHAIN_LEGS: usize = 12;

/// `kib` bounds what one event changes. A transaction has room for over 1,100 events of 2 KiB.
#[derive(Data)]
#[reach(Chart, Line, Timeout, Totals, kib = 2)]
#[allow(clippy::large_enum_variant, reason = "an event is read in place, without an allocation")]
pub enum Ledger {
    Open(NewAccount),
    Transfer(Leg),
    /// A few transfers in one event, all or none. For more of them, or with other events between, send a transaction.
    #[reach(kib = 24)]
    Chain(List<Leg, CHAIN_LEGS>),
    Post(Posting),
    Void(Voiding),
    /// The engine sends this when a reservation's time is over.
    #[internal]
    Expire {
        timeout: Id<Timeout>,
    },
    /// Without a time, the present one.
    #[query]
    Balance {
        account: Id<Account>,
        at: Option<Time>,
    },
    /// The figures of a period. The index `statement` has its lines.
    #[query]
    Statement {
        account: Id<Account>,
        after: Option<Time>,
        until: Option<Time>,
    },
    #[reach(kib = 3)]
    Reverse(Reversal),
    /// The account takes no transfer and no post until it is reopened. Without `if_empty` it may keep a balance.
    Close {
        account: Id<Account>,
        if_empty: Option<bool>,
    },
    Reopen {
        account: Id<Account>,
    },
    /// No imported line of this set of books may lie at this time or before it.
    Lock {
        books: Id<Chart>,
        through: Time,
    },
}

#[derive(Data)]
pub enum Answer {
    Done,
    /// It comes with the status `rejected`, and says which transfer was to blame. No money has moved.
    Failed {
        transfer: Id<Transfer>,
        reason: Text<24>,
    },
    Balance(Figures),
    /// `debits` and `credits` are what the period has posted.
    Statement {
        opening: Figures,
        closing: Figures,
        debits: u128,
        credits: u128,
        lines: u64,
    },
    /// What a balancing transfer has moved or reserved.
    Moved {
        amount: u128,
    },
    /// The same for each leg of a chain that has a balancing one.
    MovedEach {
        amounts: List<u128, CHAIN_LEGS>,
    },
}

impl Logic for Ledger {
    const NAME: &str = "ledger";
    const WIDE_EVENTS: bool = true;
    type Response = Answer;
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<Answer, Refusal> {
        match &self {
            Ledger::Open(new) => accounts::open(tx, new),
            Ledger::Close { account, if_empty } => accounts::close(tx, *account, *if_empty == Some(true)),
            Ledger::Reopen { account } => accounts::reopen(tx, *account),
            Ledger::Lock { books, through } => chart::lock(tx, *books, *through),
            Ledger::Transfer(leg) => transfers::transfer(tx, leg).or_else(|why| fail(tx, leg.transfer, why)),
            Ledger::Reverse(reversal) => {
                transfers::reverse(tx, reversal).or_else(|why| fail(tx, reversal.transfer, why))
            }
            Ledger::Chain(legs) => chain(tx, legs),
            Ledger::Post(posting) => pending::post(tx, posting),
            Ledger::Void(voiding) => pending::void(tx, voiding),
            Ledger::Expire { timeout } => pending::expire(tx, *timeout),
            Ledger::Balance { account, at } => reports::balance(tx, *account, *at),
            Ledger::Statement { account, after, until } => reports::statement(tx, *account, *after, *until),
        }
    }

    /// If the undo of an import lets a balancing transfer move another amount, the operator must hear of that.
    fn tells_effect(answer: &Answer) -> bool {
        matches!(answer, Answer::Moved { .. } | Answer::MovedEach { .. })
    }

    /// The engine calls this after `fail`, once it has undone the event and its transaction. What it writes stays.
    fn keep_note(self, tx: &mut Tx, why: Rejection<Refusal>, answer: Answer) -> Result<(), Refusal> {
        let Answer::Failed { transfer, reason } = answer else { return Ok(()) };
        if !refusal::uses_up_id(&why) {
            return Ok(());
        }
        let declined = match &self {
            Ledger::Transfer(leg) => Some(Transfer::of_leg(tx, leg)),
            Ledger::Chain(legs) => {
                legs.iter().find(|leg| leg.transfer == transfer).map(|leg| Transfer::of_leg(tx, leg))
            }
            // If the undone transaction had made the original, there is nothing to note.
            Ledger::Reverse(reversal) => {
                tx.find(reversal.of).map(|original| Transfer::of_reversal(tx, reversal, &original))
            }
            _ => None,
        };
        declined.map_or(Ok(()), |declined| transfers::decline(tx, transfer, declined, reason))
    }
}

fn chain(tx: &mut Tx, legs: &List<Leg, CHAIN_LEGS>) -> Result<Answer, Refusal> {
    // `exists` must say that the whole chain is booked, because a caller takes it for success.
    if let Some(booked) = legs.iter().find(|leg| transfers::is_booked(tx, leg))
        && !legs.iter().all(|leg| transfers::is_booked(tx, leg))
    {
        return fail(tx, booked.transfer, Refusal::PartlyBooked.into());
    }
    let mut amounts = List::new();
    for leg in legs {
        let answer = transfers::transfer(tx, leg).or_else(|why| fail(tx, leg.transfer, why))?;
        amounts.push(if let Answer::Moved { amount } = answer { amount } else { leg.amount })?;
    }
    let balances = legs.iter().any(|leg| leg.balancing.is_some());
    Ok(if balances { Answer::MovedEach { amounts } } else { Answer::Done })
}

/// Rejects the event because of this transfer.
fn fail(tx: &Tx, transfer: Id<Transfer>, why: Rejection<Refusal>) -> Result<Answer, Refusal> {
    let reason = Text::truncated(why.name());
    Ledger::reject_with(tx, why, Answer::Failed { transfer, reason })
}
