//! Money that leaves the bank: a call to a payment provider, and what its answer does.

use assize_typed::calls::{Answer, Progress};
use assize_typed::*;

use super::{Account, Refusal};

/// The operator says where `payments` is.
#[derive(Entity)]
#[entity(kind = 3, id = Text<40>, call(to = "payments", path = "/v1/payouts", answer = answered))]
pub struct Payout {
    body: Order,
    keep: Kept,
    progress: Progress<()>,
}

/// It is sent as JSON.
#[derive(Data)]
pub struct Order {
    iban: Text<34>,
    amount: u64,
}

/// It stays here, for the answer.
#[derive(Data)]
pub struct Kept {
    account: Id<Account>,
}

impl Payout {
    pub(crate) fn new(account: Id<Account>, iban: Text<34>, amount: u64) -> Payout {
        Payout { body: Order { iban, amount }, keep: Kept { account }, progress: Progress::NEW }
    }
}

/// A refused payout goes back to its account.
fn answered(tx: &mut Tx, _: Id<Payout>, payout: Payout, answer: Answer<()>) -> Result<(), Refusal> {
    if let Answer::Refused { .. } = answer {
        tx.update(payout.keep.account, |a| a.balance += payout.body.amount)?;
    }
    Ok(())
}
