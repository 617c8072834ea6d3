//! A reservation ends once: by a post, by a void, or when its time is over. Each end adds a line of its own.

use assize_typed::*;

use crate::lines::{LineKind, Movement, book};
use crate::refusal::Refusal;
use crate::transfers::{State, Transfer};
use crate::{Answer, Ledger, Name, Reference};

/// When the pending transfer with the same id expires. It is an entity of its own, so that the engine watches only
/// these for timers, and not every transfer.
#[derive(Entity)]
#[entity(kind = 3, id = (books: u16 = 0, name: Name), partition = books, timer = expiry)]
pub struct Timeout {
    pub until: Time,
}

/// Moves what a transfer has reserved, or a part of it. The rest is released.
#[derive(Data)]
pub struct Posting {
    pub transfer: Id<Transfer>,
    /// Without an amount, all of it.
    pub amount: Option<u128>,
    pub at: Option<Time>,
    /// Such as the id of a capture. It tells a second post from a retry of the first.
    pub reference: Option<Reference>,
}

/// Releases what a transfer has reserved.
#[derive(Data)]
pub struct Voiding {
    pub transfer: Id<Transfer>,
    pub at: Option<Time>,
    pub reference: Option<Reference>,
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

pub(crate) fn post(tx: &mut Tx, posting: &Posting) -> Result<Answer, Refusal> {
    let &Posting { transfer: id, amount, at, reference } = posting;
    let transfer = tx.get(id)?;
    let amount = amount.unwrap_or(transfer.amount);
    let was_posted = transfer.pending.is_some() && transfer.state == State::Posted;
    let is_retry = amount == transfer.posted && reference == transfer.ended_by;
    require(!was_posted || is_retry, Refusal::PostedOtherwise)?;
    require_pending(&transfer)?;
    require(!is_over(tx, id), Refusal::Expired)?;
    require(amount <= transfer.amount, Refusal::ExceedsPending)?;
    end(tx, &Movement { id, transfer: &transfer, kind: LineKind::Post, amount, at, reference }, State::Posted)
}

pub(crate) fn void(tx: &mut Tx, voiding: &Voiding) -> Result<Answer, Refusal> {
    let &Voiding { transfer: id, at, reference } = voiding;
    let transfer = tx.get(id)?;
    require_pending(&transfer)?;
    require(!is_over(tx, id), Refusal::Expired)?;
    let amount = transfer.amount;
    end(tx, &Movement { id, transfer: &transfer, kind: LineKind::Void, amount, at, reference }, State::Voided)
}

pub(crate) fn expire(tx: &mut Tx, timeout: Id<Timeout>) -> Result<Answer, Refusal> {
    let (books, name) = timeout.key();
    let id = Transfer::id(books, name);
    let transfer = tx.get(id)?;
    require_pending(&transfer)?;
    require(is_over(tx, id), Refusal::NotExpired)?;
    let movement = Movement {
        id,
        transfer: &transfer,
        kind: LineKind::Expiry,
        amount: transfer.amount,
        at: None,
        reference: None,
    };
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
        transfer.ended_by = movement.reference;
        transfer.posted = if state == State::Posted { movement.amount } else { 0 };
    })?;
    Ok(Answer::Done)
}
