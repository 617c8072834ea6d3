//! The load for the bank of `assize new`: transfers between accounts that all have enough.

use assize_client::{Client, NewEvent};
use assize_typed::Id;

use crate::bank::{Account, Bank};
use crate::terminals::{event, submit};
use crate::transfers::Load;

/// Drawing an event must cost far less than deciding it, so they are prepared.
pub(crate) struct Payments(Vec<NewEvent>);

impl Payments {
    /// Opens so many accounts.
    pub(crate) fn open(client: &mut Client, accounts: u32) -> Payments {
        let id =
            |number: u32| Id::<Account>::parse(&format!("account-{number}")).expect("it is a short text");
        submit(client, (0..accounts).map(|number| Bank::Open { account: id(number) }));
        submit(client, (0..accounts).map(|number| Bank::Deposit { account: id(number), amount: 1 << 40 }));
        let any = || id(fastrand::u32(..accounts));
        Payments((0..1 << 16).map(|_| event(&Bank::Transfer { from: any(), to: any(), amount: 1 })).collect())
    }
}

impl Load for Payments {
    fn draw(&mut self, number: u32) -> &NewEvent {
        &self.0[number as usize % self.0.len()]
    }
}
