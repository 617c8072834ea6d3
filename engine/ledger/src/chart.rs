//! What a whole set of books has: the count of its accounts, and the lock on its past.

use assize_typed::*;

use crate::Answer;
use crate::refusal::Refusal;

/// Its first account creates it.
#[derive(Entity)]
#[entity(kind = 4, id = (books: u16), partition = books)]
pub struct Chart {
    pub accounts: u32,
    /// No further line may lie at this time or before it.
    pub locked: Option<Time>,
}

/// The number of a new account.
pub(crate) fn next_number(tx: &mut Tx, books: u16) -> Result<u32, Refusal> {
    let chart = Chart::id(books);
    if tx.find(chart).is_none() {
        tx.create(chart, Chart { accounts: 0, locked: None })?;
    }
    Ok(tx.update(chart, |chart| chart.accounts += 1)?.accounts)
}

/// A lock never goes back. It lies in the past, so a line with the engine's time always comes behind it.
pub(crate) fn lock(tx: &mut Tx, books: Id<Chart>, through: Time) -> Result<Answer, Refusal> {
    require(through < tx.now(), Refusal::DateInFuture)?;
    require_unlocked(tx, books.key(), through)?;
    tx.update(books, |chart| chart.locked = Some(through))?;
    Ok(Answer::Done)
}

pub(crate) fn require_unlocked(tx: &Tx, books: u16, at: Time) -> Result<(), Refusal> {
    require(tx.get(Chart::id(books))?.locked.is_none_or(|locked| at > locked), Refusal::PeriodLocked)
}
