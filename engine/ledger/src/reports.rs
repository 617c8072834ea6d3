//! The queries. Each line has the sums after it, so a report reads one or two lines, however long the history is.

use assize_typed::*;

use crate::Answer;
use crate::accounts::Account;
use crate::lines::Line;
use crate::refusal::Refusal;
use crate::transfers::Transfer;

/// An account at some time. `debits` and `credits` are what is posted.
#[derive(Data, Default)]
pub struct Figures {
    pub debits: u128,
    pub credits: u128,
    pub pending_debits: u128,
    pub pending_credits: u128,
    pub balance: Option<i128>,
    /// How many lines it had, and the transfer of the last one.
    pub lines: u64,
    pub last: Option<Id<Transfer>>,
}

impl Figures {
    fn before_first_line() -> Figures {
        Figures { balance: Some(0), ..Figures::default() }
    }

    /// After all lines of that time.
    fn at(tx: &Tx, account: Id<Account>, time: Time) -> Result<Figures, Refusal> {
        let Some(id) = tx.scan(Line::statement(account), ..=(time, u64::MAX)).next_back() else {
            // An unknown account is an error, and not an empty one.
            return tx.get(account).map(|_| Figures::before_first_line());
        };
        let Line { debits, credits, pending_debits, pending_credits, balance, transfer, .. } = tx.get(id)?;
        let (_, _, lines) = id.key();
        Ok(Figures { debits, credits, pending_debits, pending_credits, balance, lines, last: Some(transfer) })
    }
}

const END_OF_TIME: Time = Time(u64::MAX);

pub(crate) fn balance(tx: &Tx, account: Id<Account>, at: Option<Time>) -> Result<Answer, Refusal> {
    Figures::at(tx, account, at.unwrap_or(END_OF_TIME)).map(Answer::Balance)
}

/// The period has the lines behind `after`, up to and including `until`. So one period's `until` is the next one's
/// `after`, and no line counts twice.
pub(crate) fn statement(
    tx: &Tx,
    account: Id<Account>,
    after: Option<Time>,
    until: Option<Time>,
) -> Result<Answer, Refusal> {
    let until = until.unwrap_or(END_OF_TIME);
    require(after.is_none_or(|after| after <= until), Refusal::EmptyPeriod)?;
    let closing = Figures::at(tx, account, until)?;
    let opening = match after {
        Some(after) => Figures::at(tx, account, after)?,
        None => Figures::before_first_line(),
    };
    Ok(Answer::Statement {
        debits: closing.debits - opening.debits,
        credits: closing.credits - opening.credits,
        lines: closing.lines - opening.lines,
        opening,
        closing,
    })
}
