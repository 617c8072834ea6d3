//! A bank without calls, whose events need no reach. Other tests and examples of typed domains use it, too.

use assize_typed::*;

#[derive(Entity)]
#[entity(kind = 1, id = Text<40>)]
pub(crate) struct Account {
    balance: u64,
}

#[derive(Entity)]
#[entity(kind = 2, id = Text<40>, timer = expiry)]
pub(crate) struct Hold {
    account: Id<Account>,
    amount: u64,
    until: Time,
}

#[derive(Data)]
pub(crate) enum Bank {
    Open { account: Id<Account> },
    Deposit { account: Id<Account>, amount: u64 },
    Transfer { from: Id<Account>, to: Id<Account>, amount: u64 },
    Reserve { hold: Id<Hold>, account: Id<Account>, amount: u64, seconds: u32 },
    Release { hold: Id<Hold>, account: Id<Account> },
}

#[derive(Reason)]
pub(crate) enum Refusal {
    InsufficientFunds,
    OtherAccount,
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
            Bank::Release { hold, account } => {
                let hold = tx.remove(hold)?;
                require(hold.account == account, Refusal::OtherAccount)?;
                tx.update(account, |a| a.balance += hold.amount)
            }
        }
    }
}

fn debit(tx: &mut Tx, account: Id<Account>, amount: u64) -> Result<Account, Refusal> {
    require(tx.get(account)?.balance >= amount, Refusal::InsufficientFunds)?;
    tx.update(account, |a| a.balance -= amount)
}

fn expiry(id: Id<Hold>, hold: &Hold) -> Option<(Time, Bank)> {
    Some((hold.until, Bank::Release { hold: id, account: hold.account }))
}
