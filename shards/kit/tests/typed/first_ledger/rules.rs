//! Double-entry books: every transfer debits one account and credits another by the same amount.
//!
//! All of it lies in one partition, so an event may follow any id, and one core runs all events.
#![no_std]
#![allow(clippy::duplicated_attributes, reason = "two indexes may name the same fields")]

use assize_typed::*;

#[derive(Entity)]
#[entity(kind = 1, id = Uuid, partition = 0)]
pub struct Account {
    currency: Text<8>,
    limit: Limit,
    debits: Sums,
    credits: Sums,
    /// That of its last transfer.
    sequence: u64,
}

/// In the currency's smallest unit.
#[derive(Data, Default)]
pub struct Sums {
    pending: u128,
    posted: u128,
}

#[derive(Data)]
pub enum Limit {
    None,
    /// As of a customer's deposit.
    DebitsWithinCredits,
    /// As of cash.
    CreditsWithinDebits,
}

#[derive(Entity)]
#[entity(kind = 2, id = Uuid, partition = 0)]
#[index(statement, equal(debit), order(at, sequence))]
#[index(statement, equal(credit), order(at, sequence))]
pub struct Transfer {
    debit: Id<Account>,
    credit: Id<Account>,
    amount: u128,
    state: State,
    at: Time,
    /// It rises within both accounts, and so orders the transfers of one moment.
    sequence: u64,
}

#[derive(Data, Clone, Copy, PartialEq)]
pub enum State {
    Pending,
    Posted,
    Voided,
    Expired,
}

/// When the pending transfer with the same id expires.
#[derive(Entity)]
#[entity(kind = 3, id = Uuid, partition = 0, timer = expiry)]
pub struct Timeout {
    until: Time,
}

/// The id of a transfer that failed. It never succeeds later, however late a caller repeats it.
#[derive(Entity)]
#[entity(kind = 4, id = Uuid, partition = 0)]
pub struct Failure {
    reason: Text<24>,
}

#[derive(Data)]
pub struct Leg {
    pub transfer: Id<Transfer>,
    pub debit: Id<Account>,
    pub credit: Id<Account>,
    pub amount: u128,
    /// The amount is only reserved, for so many seconds. With 0 it never expires.
    pub pending: Option<u32>,
}

#[derive(Data)]
#[reach(Timeout, Failure, kib = 1)]
#[allow(clippy::large_enum_variant, reason = "an event is read in place, without an allocation")]
pub enum Ledger {
    Open {
        account: Id<Account>,
        currency: Text<8>,
        limit: Limit,
    },
    Transfer(Leg),
    /// All of them or none.
    #[reach(kib = 5)]
    Chain(List<Leg, 12>),
    /// Without an amount, all that is pending. The rest is released.
    Post {
        transfer: Id<Transfer>,
        amount: Option<u128>,
    },
    Void {
        transfer: Id<Transfer>,
    },
    Expire {
        timeout: Id<Timeout>,
    },
    #[query]
    Balance {
        account: Id<Account>,
    },
}

#[derive(Data)]
pub enum Answer {
    Done,
    /// No money has moved. The event counts as applied, because it has noted the failure.
    Failed {
        transfer: Id<Transfer>,
        reason: Text<24>,
    },
    Balance {
        debits: u128,
        credits: u128,
        last: Option<Id<Transfer>>,
    },
}

#[derive(Reason)]
pub enum Refusal {
    SameAccount,
    OtherCurrency,
    ExceedsLimit,
    Overflow,
    FailedBefore,
    NotPending,
    ExceedsPending,
    Expired,
    NotExpired,
}

impl Logic for Ledger {
    const NAME: &str = "ledger";
    const WIDE_EVENTS: bool = true;
    const VERSIONS: Versions = 1..=2;
    type Response = Answer;
    type Reason = Refusal;

    fn keep_note(self, tx: &mut Tx, _: Rejection<Refusal>, answer: Answer) -> Result<(), Refusal> {
        let Answer::Failed { transfer, reason } = answer else { return Ok(()) };
        tx.create(Failure::id(transfer.key()), Failure { reason }).map(drop)
    }

    fn apply(self, tx: &mut Tx) -> Result<Answer, Refusal> {
        match self {
            Ledger::Open { account, currency, limit } => {
                let (debits, credits, sequence) = Default::default();
                tx.create(account, Account { currency, limit, debits, credits, sequence })
                    .map(|_| Answer::Done)
            }
            Ledger::Transfer(leg) => chain(tx, [&leg]),
            Ledger::Chain(legs) => chain(tx, &legs),
            Ledger::Post { transfer, amount } => settle(tx, transfer, State::Posted, amount),
            Ledger::Void { transfer } => settle(tx, transfer, State::Voided, Some(0)),
            Ledger::Expire { timeout } => settle(tx, Transfer::id(timeout.key()), State::Expired, Some(0)),
            Ledger::Balance { account } => {
                let Account { debits, credits, .. } = tx.get(account)?;
                let last = tx.scan(Transfer::statement(account), ..).next_back();
                Ok(Answer::Balance { debits: debits.posted, credits: credits.posted, last })
            }
        }
    }
}

fn chain<'a>(tx: &mut Tx, legs: impl IntoIterator<Item = &'a Leg>) -> Result<Answer, Refusal> {
    let booked = tx
        .attempt(|tx| legs.into_iter().try_for_each(|leg| book(tx, leg).map_err(|why| (leg.transfer, why))));
    let Err((transfer, why)) = booked else { return Ok(Answer::Done) };
    if tx.version() >= 2 {
        let is_declined = why.is(Refusal::ExceedsLimit) || why.is(Refusal::Overflow);
        let failed = Answer::Failed { transfer, reason: Text::truncated(why.name()) };
        return if is_declined { Ledger::reject_with(tx, why, failed) } else { Err(why) };
    }
    // An id that is taken has its fate already.
    if tx.find(transfer).is_some() || tx.find(Failure::id(transfer.key())).is_some() {
        return Err(why);
    }
    let Failure { reason } =
        tx.create(Failure::id(transfer.key()), Failure { reason: Text::truncated(why.name()) })?;
    Ok(Answer::Failed { transfer, reason })
}

fn book(tx: &mut Tx, &Leg { transfer, debit, credit, amount, pending }: &Leg) -> Result<(), Refusal> {
    require(tx.find(Failure::id(transfer.key())).is_none(), Refusal::FailedBefore)?;
    require(debit != credit, Refusal::SameAccount)?;
    let (from, to) = (tx.get(debit)?, tx.get(credit)?);
    require(from.currency == to.currency, Refusal::OtherCurrency)?;
    let (state, sequence) =
        (pending.map_or(State::Posted, |_| State::Pending), from.sequence.max(to.sequence) + 1);
    tx.create(transfer, Transfer { debit, credit, amount, state, at: tx.now(), sequence })?;
    for account in [debit, credit] {
        tx.try_update(account, |it| {
            let sums: &mut Sums = if account == debit { &mut it.debits } else { &mut it.credits };
            (sums.pending + sums.posted).checked_add(amount).ok_or(Refusal::Overflow)?;
            *(if pending.is_some() { &mut sums.pending } else { &mut sums.posted }) += amount;
            it.sequence = sequence;
            require(it.is_within_limit(), Refusal::ExceedsLimit)
        })?;
    }
    if let Some(seconds @ 1..) = pending {
        tx.create(Timeout::id(transfer.key()), Timeout { until: tx.now().plus_seconds(seconds) })?;
    }
    Ok(())
}

/// Ends a pending transfer. Its state says which accounts it moves.
fn settle(tx: &mut Tx, transfer: Id<Transfer>, end: State, posted: Option<u128>) -> Result<Answer, Refusal> {
    let Transfer { debit, credit, amount, state, .. } = tx.get(transfer)?;
    require(
        state == State::Pending,
        if state == State::Expired { Refusal::Expired } else { Refusal::NotPending },
    )?;
    // The timer may be late, so the time decides.
    let timeout: Result<Timeout, Refusal> = tx.remove(Timeout::id(transfer.key()));
    let is_due: bool = timeout.is_ok_and(|it| it.until <= tx.now());
    require(is_due == (end == State::Expired), if is_due { Refusal::Expired } else { Refusal::NotExpired })?;
    let posted: u128 = posted.unwrap_or(amount);
    require(posted <= amount, Refusal::ExceedsPending)?;
    let release =
        |sums: &mut Sums| (sums.pending, sums.posted) = (sums.pending - amount, sums.posted + posted);
    tx.update(debit, |it| release(&mut it.debits))?;
    tx.update(credit, |it| release(&mut it.credits))?;
    tx.update(transfer, |it| {
        (it.state, it.amount) = (end, if end == State::Posted { posted } else { amount })
    })?;
    Ok(Answer::Done)
}

impl Account {
    /// What is pending counts against a limit, and never for it.
    fn is_within_limit(&self) -> bool {
        match self.limit {
            Limit::None => true,
            Limit::DebitsWithinCredits => self.debits.pending + self.debits.posted <= self.credits.posted,
            Limit::CreditsWithinDebits => self.credits.pending + self.credits.posted <= self.debits.posted,
        }
    }
}

fn expiry(timeout: Id<Timeout>, it: &Timeout) -> Option<(Time, Ledger)> {
    Some((it.until, Ledger::Expire { timeout }))
}
