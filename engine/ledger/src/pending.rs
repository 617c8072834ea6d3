//! A reservation ends once: by a post, by a void, or when its time is over. Each end adds a line of its own.

use assize_typed::*;

use crate::lines::{LineKind, Movement, book};
use crate::refusal::Refusal;
use crate::transfers::{State, Transfer};
use crate::{Answer, Ledger, Name};

/// When the pending transfer with the same id expires. It is an entity of its own, so that the engine watches only
/// these for timers, and not every transfer.
#[derive(Entity)]
#[entity(kind = 3, id = (books: u16 = 0, name: Name), partition = books, timer = expiry)]
pub struct Timeout {
    pub until: Time,
}

fn expiry(timeout: Id<Timeout>, state: &Timeout) -> Option<(Time, Ledger)> {
    Some((state.until, Ledger::Expire { timeout }))
}

fn timeout_of(transfer: Id<Transfer>) -> Id<Timeout> {
    let (books, name) = transfer.key();
    Timeout::id(books, name)
}

pub(crate) fn set_timeout(tx: &mut Tx, transfer: Id<Transfer>, seconds: u32) -> Result<(), Refusal> {
    tx.create(timeout_of(transfer), Timeout { until: tx.now().plus_seconds(seconds) }).map(drop)
}

pub(crate) fn post(
    tx: &mut Tx,
    id: Id<Transfer>,
    amount: Option<u128>,
    at: Option<Time>,
) -> Result<Answer, Refusal> {
    let transfer = tx.get(id)?;
    let amount = amount.unwrap_or(transfer.amount);
    let was_posted = transfer.pending.is_some() && transfer.state == State::Posted;
    require(!was_posted || amount == transfer.posted, Refusal::PostedOtherAmount)?;
    require_pending(&transfer)?;
    require(!is_over(tx, id), Refusal::Expired)?;
    require(amount <= transfer.amount, Refusal::ExceedsPending)?;
    end(tx, &Movement { id, transfer: &transfer, kind: LineKind::Post, amount, at }, State::Posted)
}

pub(crate) fn void(tx: &mut Tx, id: Id<Transfer>, at: Option<Time>) -> Result<Answer, Refusal> {
    let transfer = tx.get(id)?;
    require_pending(&transfer)?;
    require(!is_over(tx, id), Refusal::Expired)?;
    end(
        tx,
        &Movement { id, transfer: &transfer, kind: LineKind::Void, amount: transfer.amount, at },
        State::Voided,
    )
}

pub(crate) fn expire(tx: &mut Tx, timeout: Id<Timeout>) -> Result<Answer, Refusal> {
    let (books, name) = timeout.key();
    let id = Transfer::id(books, name);
    let transfer = tx.get(id)?;
    require_pending(&transfer)?;
    require(is_over(tx, id), Refusal::NotExpired)?;
    let movement =
        Movement { id, transfer: &transfer, kind: LineKind::Expiry, amount: transfer.amount, at: None };
    end(tx, &movement, State::Expired)
}

/// The refusal says how the transfer has ended.
fn require_pending(transfer: &Transfer) -> Result<(), Refusal> {
    match transfer.state {
        State::Pending => Ok(()),
        State::Posted if transfer.pending.is_some() => reject(Refusal::AlreadyPosted),
        State::Posted => reject(Refusal::NotPending),
        State::Voided => reject(Refusal::AlreadyVoided),
        State::Expired => reject(Refusal::Expired),
        State::Declined => reject(Refusal::FailedBefore),
    }
}

/// The timer may be late, so the time decides.
fn is_over(tx: &Tx, transfer: Id<Transfer>) -> bool {
    tx.find(timeout_of(transfer)).is_some_and(|timeout| timeout.until <= tx.now())
}

fn end(tx: &mut Tx, movement: &Movement, state: State) -> Result<Answer, Refusal> {
    book(tx, movement)?;
    let timeout = timeout_of(movement.id);
    if tx.find(timeout).is_some() {
        tx.remove(timeout)?;
    }
    tx.update(movement.id, |transfer| {
        transfer.state = state;
        transfer.posted = if state == State::Posted { movement.amount } else { 0 };
    })?;
    Ok(Answer::Done)
}
