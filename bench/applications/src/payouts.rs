//! A domain with calls: a payout debits an account, and its answer is stored.
#![allow(missing_docs, reason = "it is written as a user's domain")]

use assize_typed::calls::{Answer, Progress};
use assize_typed::*;

#[derive(Entity)]
#[entity(kind = 1, id = u64)]
pub struct Account {
    balance: u64,
    /// The hooks that have run.
    paid: u64,
    refused: u64,
    /// What the receiver has said last.
    receipt: Text<20>,
    /// Its hooks reject meanwhile.
    frozen: bool,
}

#[derive(Entity)]
#[entity(kind = 2, id = Text<40>, call(to = "payments", path = "/v1/payouts", answer = answered))]
pub struct Payout {
    body: Order,
    keep: Kept,
    progress: Progress<Receipt>,
}

/// It has no hook.
#[derive(Entity)]
#[entity(kind = 3, id = u64, call(to = "shop"))]
pub struct Notice {
    body: Text<40>,
    keep: (),
    progress: Progress<()>,
}

#[derive(Data)]
pub struct Order {
    iban: Text<34>,
    amount: u64,
}

#[derive(Data)]
pub struct Kept {
    account: Id<Account>,
}

#[derive(Data)]
pub struct Receipt {
    id: Text<20>,
}

#[derive(Data)]
pub enum Payouts {
    Open { account: Id<Account>, balance: u64 },
    Withdraw { account: Id<Account>, payout: Id<Payout>, iban: Text<34>, amount: u64 },
    Cancel { account: Id<Account>, payout: Id<Payout> },
    Freeze { account: Id<Account>, frozen: bool },
    Notify { notice: Id<Notice>, text: Text<40> },
}

#[derive(Reason)]
pub enum Refusal {
    InsufficientFunds,
    Frozen,
}

impl Logic for Payouts {
    const NAME: &str = "payouts";
    type Response = ();
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<(), Refusal> {
        match self {
            Payouts::Open { account, balance } => {
                tx.create(
                    account,
                    Account { balance, paid: 0, refused: 0, receipt: Text::default(), frozen: false },
                )?;
            }
            Payouts::Withdraw { account, payout, iban, amount } => {
                let body = Order { iban, amount };
                tx.create(payout, Payout { body, keep: Kept { account }, progress: Progress::NEW })?;
                require(tx.get(account)?.balance >= amount, Refusal::InsufficientFunds)?;
                tx.update(account, |it| it.balance -= amount)?;
            }
            Payouts::Cancel { account, payout } => {
                let amount = tx.remove(payout)?.body.amount;
                tx.update(account, |it| it.balance += amount)?;
            }
            Payouts::Freeze { account, frozen } => _ = tx.update(account, |it| it.frozen = frozen)?,
            Payouts::Notify { notice, text } => {
                tx.create(notice, Notice { body: text, keep: (), progress: Progress::NEW })?;
            }
        }
        Ok(())
    }
}

fn answered(tx: &mut Tx, _: Id<Payout>, payout: Payout, answer: Answer<Receipt>) -> Result<(), Refusal> {
    let account = tx.update(payout.keep.account, |it| match answer {
        Answer::Ok(Receipt { id }) => {
            it.paid += 1;
            it.receipt = id;
        }
        Answer::Refused { status, text } => {
            it.refused += 1;
            it.balance += payout.body.amount;
            it.receipt = Text::truncated(format_args!("{status} {text}"));
        }
    })?;
    require(!account.frozen, Refusal::Frozen)
}
