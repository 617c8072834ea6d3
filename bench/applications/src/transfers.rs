//! The ledger's load. It is prepared: one transfer is encoded, and each further one only gets other ids. So the load
//! generator leaves the CPUs to the replicas, as TigerBeetle's does.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use assize_client::{Client, NewEvent, Outcome};
use assize_typed::{Id, Text, Uuid};
use clap::ValueEnum;
use ledger::{Account, Answer, Figures, Ledger, Leg, Limit, NewAccount, Transfer};

use crate::terminals::{ask_all, event, submit};
use crate::times::Times;

/// The order of the transfers' ids.
#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum IdOrder {
    Rising,
    Random,
}

/// Accounts that are dealt to sets of books in turn.
#[derive(Clone, Copy)]
pub(crate) struct Accounts {
    pub(crate) count: u32,
    pub(crate) books: u16,
}

impl Accounts {
    fn id(self, number: u32) -> Id<Account> {
        Account::id((number % u32::from(self.books)) as u16, Uuid(number.into()).into())
    }

    pub(crate) fn open(self, client: &mut Client) {
        let open = |number: u32| {
            Ledger::Open(NewAccount {
                account: self.id(number),
                currency: Text::truncated("EUR"),
                limit: Limit::None,
                at: None,
                reference: None,
                user_data: None,
            })
        };
        submit(client, (0..self.count).map(open));
    }

    /// Panics unless their statements come to so many transfers.
    pub(crate) fn audit(self, client: &mut Client, transfers: u32) {
        let mut sums = [0; 2];
        // Each balance reads a line from the disk. One after the other, a million would take minutes.
        for first in (0..self.count).step_by(AUDITED_TOGETHER) {
            let numbers = (first..self.count).take(AUDITED_TOGETHER);
            let queries = numbers.map(|number| Ledger::Balance { account: self.id(number), at: None });
            for answer in ask_all(client, queries) {
                let Answer::Balance(Figures { debits, credits, .. }) = answer else { panic!("no balance") };
                sums = [sums[0] + debits, sums[1] + credits];
            }
        }
        assert_eq!(sums, [u128::from(transfers); 2], "the books");
    }
}

/// Transfers of 1 between two random accounts of one set of books.
pub(crate) struct Transfers {
    accounts: Accounts,
    order: IdOrder,
    event: NewEvent,
}

impl Transfers {
    pub(crate) fn new(accounts: Accounts, order: IdOrder) -> Transfers {
        let mut transfers = Transfers { accounts, order, event: event(&transfer(0, [0; 3])) };
        transfers.set_ids(7, [1 << 100, 2, 3]);
        assert_eq!(
            transfers.event.payload,
            event(&transfer(7, [1 << 100, 2, 3])).payload,
            "the layout of a transfer"
        );
        transfers
    }

    /// The three ids follow the variant's byte. Each has its set of books, a zero, and its UUID.
    fn set_ids(&mut self, books: u16, uuids: [u128; 3]) {
        for (id, uuid) in self.event.payload[1..].chunks_exact_mut(19).zip(uuids) {
            id[..2].copy_from_slice(&books.to_le_bytes());
            id[3..].copy_from_slice(&uuid.to_be_bytes());
        }
    }
}

/// How fast a load goes.
#[derive(Clone, Copy)]
pub(crate) struct Pace {
    pub(crate) under_way: usize,
    /// Calls a second.
    pub(crate) rate: Option<u32>,
}

impl Load for Transfers {
    fn draw(&mut self, number: u32) -> &NewEvent {
        let sets = u32::from(self.accounts.books);
        let in_set = self.accounts.count / sets;
        let books = fastrand::u32(..sets);
        let debit = fastrand::u32(..in_set);
        let credit = (debit + fastrand::u32(1..in_set)) % in_set;
        let id = match self.order {
            IdOrder::Rising => number.into(),
            IdOrder::Random => fastrand::u128(..),
        };
        self.set_ids(books as u16, [id, (debit * sets + books).into(), (credit * sets + books).into()]);
        &self.event
    }
}

/// Numbered events that are all applied.
pub(crate) trait Load {
    fn draw(&mut self, number: u32) -> &NewEvent;

    /// Has the transfers with these numbers applied, so many at once, and perhaps so many a second. Calls `passed`
    /// after each tenth. Returns the times of the answers, each counted from when the oldest transfer without one was
    /// due.
    fn run(
        &mut self,
        client: &mut Client,
        numbers: std::ops::Range<u32>,
        pace: Pace,
        mut passed: impl FnMut(),
    ) -> Times {
        let began = Instant::now();
        let all = numbers.len();
        let mut times = Times::new();
        let mut due_times = VecDeque::new();
        let mut numbers = (0..).zip(numbers).peekable();
        while times.count() < all {
            let now = Instant::now();
            let due =
                |sent: u32| pace.rate.map_or(now, |rate| began + Duration::from_secs(sent.into()) / rate);
            while let Some((sent, number)) =
                numbers.next_if(|(sent, _)| due_times.len() < pace.under_way && due(*sent) <= now)
            {
                client.enqueue(self.draw(number)).expect("it fits");
                due_times.push_back(due(sent));
            }
            let done = client.poll(Duration::from_millis(1)).expect("the client waits");
            let now = Instant::now();
            let tenths = 10 * times.count() / all;
            for (done, since) in done.iter().zip(due_times.drain(..done.len())) {
                assert!(
                    matches!(&done.outcome, Outcome::Answered(answer) if answer.took_effect()),
                    "{done:?}"
                );
                times.add(now - since);
            }
            (tenths..10 * times.count() / all).for_each(|_| passed());
        }
        times
    }
}

fn transfer(books: u16, [transfer, debit, credit]: [u128; 3]) -> Ledger {
    Ledger::Transfer(Leg {
        transfer: Transfer::id(books, Uuid(transfer).into()),
        debit: Account::id(books, Uuid(debit).into()),
        credit: Account::id(books, Uuid(credit).into()),
        amount: 1,
        pending: None,
        balancing: None,
        currency: None,
        at: None,
        reference: None,
        user_data: None,
    })
}

const AUDITED_TOGETHER: usize = 1000;
