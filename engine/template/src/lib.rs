//! Accounts, holds on their money that expire, and payouts.
#![no_std]

mod payout;

use assize_typed::*;
use payout::Payout;

#[derive(Entity)]
#[entity(kind = 1, id = Text<40>)]
pub struct Account {
    balance: u64,
}

#[derive(Entity)]
#[entity(kind = 2, id = Text<40>, timer = expiry)]
pub struct Hold {
    account: Id<Account>,
    amount: u64,
    until: Time,
}

#[rustfmt::skip]
#[derive(Data)]
pub enum Bank {
    Open { account: Id<Account> },
    Deposit { account: Id<Account>, amount: u64 },
    Transfer { from: Id<Account>, to: Id<Account>, amount: u64 },
    Reserve { hold: Id<Hold>, account: Id<Account>, amount: u64, seconds: u32 },
    #[internal] Expire { hold: Id<Hold>, account: Id<Account> },
    Withdraw { payout: Id<Payout>, account: Id<Account>, iban: Text<34>, amount: u64 },
}

#[derive(Reason)]
pub enum Refusal {
    InsufficientFunds,
}

impl Logic for Bank {
    const NAME: &str = "bank";
    type Response = Account;
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<Account, Refusal> {
        match self {
            Bank::Open { account } => tx.create(account, Account { balance: 0 }),
            Bank::Deposit { account, amount } => tx.update(account, |a| a.balance += amount),
            Bank::Transfer { from, to, amount } => {
                debit(tx, from, amount)?;
                tx.update(to, |a| a.balance += amount)?;
                tx.get(from)
            }
            Bank::Reserve { hold, account, amount, seconds } => {
                tx.create(hold, Hold { account, amount, until: tx.now().plus_seconds(seconds) })?;
                debit(tx, account, amount)
            }
            Bank::Expire { hold, account } => {
                let hold = tx.remove(hold)?;
                tx.update(account, |a| a.balance += hold.amount)
            }
            Bank::Withdraw { payout, account, iban, amount } => {
                tx.create(payout, Payout::new(account, iban, amount))?;
                debit(tx, account, amount)
            }
        }
    }
}

fn debit(tx: &mut Tx, account: Id<Account>, amount: u64) -> Result<Account, Refusal> {
    require(tx.get(account)?.balance >= amount, Refusal::InsufficientFunds)?;
    tx.update(account, |a| a.balance -= amount)
}

fn expiry(id: Id<Hold>, hold: &Hold) -> Option<(Time, Bank)> {
    Some((hold.until, Bank::Expire { hold: id, account: hold.account }))
}
