//! The bank's next version where it reaches (A1 to A12). Its states are large, and a transfer does two things more:
//!
//! * It follows the payer's new balance to an account, and that one's to another. The first tips the second.
//! * It adds its amount to an index, takes another out, and answers the next higher one that is there.
//!
//! A transfer that is rejected keeps a note (A16): the payer's balance from before its transaction leads to a tip.
//!
//! It marks each new account and page as history (G24), although all of them soon change or go.

use std::cell::RefCell;
use std::collections::HashMap;
use std::ops::Bound;

use assize_domain::reach::{Reach, Rejected, Scope, View};
use assize_domain::{
    Cell, Domain, DomainId, Entities, EntityId, Event, InvalidEvent, RESPONSE_BYTES_MAX, Response, States,
    StreamTime, Timers, Verdict,
};
use assize_shards::FirstResponse;
use assize_typed::derived::{Bytes, Form, Tree};

use crate::bank::{BANK, Bank, NEXT_VERSION, Op};
use crate::timed_bank::TimedBank;

pub(crate) struct ReachingBank {
    pub(crate) has_timers: bool,
}

const PLAIN: TimedBank = TimedBank(Bank(NEXT_VERSION));

/// Four entries fill a page, so that few events make a deep tree.
const AMOUNTS: Tree = Tree { root: EntityId(1 << 127), width: 120, form: Form::Plain };

/// The account that a balance leads to.
pub(crate) fn heir(balance: u64) -> u128 {
    (balance % 12).into()
}

/// What a transfer adds to the index, and what it takes out.
pub(crate) fn entries(amount: u64, left: u64) -> [u8; 2] {
    [amount, left].map(|number| (number % 50) as u8)
}

pub(crate) fn is_page(entity: u128) -> bool {
    entity >> 127 == 1
}

thread_local! {
    static PAGES: RefCell<HashMap<u64, Vec<u8>>> = RefCell::default();
    static QUERIES_RUN: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// How often this thread has run a query.
#[must_use]
pub fn queries_run() -> u64 {
    QUERIES_RUN.get()
}

/// The model and the checkers keep a number for each entity: its balance, or the hash of a page.
pub(crate) fn number_of(entity: u128, state: &[u8]) -> u64 {
    if is_page(entity) {
        let hash: u64 = FirstResponse::check_of(state);
        PAGES.with_borrow_mut(|pages| pages.insert(hash, state.to_vec()));
        return hash;
    }
    let balance = u64::from_le_bytes(*state.first_chunk().expect("eight bytes"));
    assert!(
        state.len() == 8 || state == state_of(entity, balance),
        "[reads] a large state has changed: {state:?}"
    );
    balance
}

/// The state that this version writes for such a number.
pub(crate) fn state_of(entity: u128, number: u64) -> Vec<u8> {
    match is_page(entity) {
        true => PAGES.with_borrow(|pages| pages[&number].clone()),
        false => number
            .to_le_bytes()
            .into_iter()
            .cycle()
            .take([8, 9, 252, 8, 253, 254, 255, 40, 3900][number as usize % 9])
            .collect(),
    }
}

/// A query's payload is the account whose state it returns.
fn queried(payload: &[u8]) -> Option<EntityId> {
    payload.try_into().ok().map(u128::from_le_bytes).map(EntityId)
}

fn balance_in(view: View<'_>, account: u128) -> Option<u64> {
    view.get(EntityId(account)).map(|state| number_of(account, &state))
}

fn set_in(view: View<'_>, account: u128, balance: u64) {
    view.set(EntityId(account), 0, |out| out.extend(state_of(account, balance)));
    view.mark_history(EntityId(account));
}

/// Marks the root, and the pages that were made last.
fn mark_pages(view: View<'_>) {
    let made = view.get(AMOUNTS.root).map_or(0, |root| u16::from_le_bytes([root[1], root[2]]));
    for page in (made.saturating_sub(4)..=made).chain([0]) {
        view.mark_history(AMOUNTS.name(page.into()));
    }
}

/// The account that this balance leads to gives 1 to the account that its own balance leads to.
fn tip(view: View<'_>, balance: u64) {
    if let Some(has @ 1..) = balance_in(view, heir(balance))
        && let Some(other) = balance_in(view, heir(has)).filter(|_| heir(has) != heir(balance))
    {
        set_in(view, heir(balance), has - 1);
        set_in(view, heir(has), other + 1);
    }
}

impl Reach for ReachingBank {
    fn note(&self, event: &Event<'_>, _: StreamTime, _: Rejected<'_>, view: View<'_>) -> bool {
        let Some(Op::Transfer { from, .. }) = Op::decode(event.payload()) else { return false };
        tip(view, balance_in(view, from).unwrap_or(0));
        true
    }

    fn changed_bytes_max(&self) -> usize {
        16 << 10
    }

    fn response_bytes_max(&self) -> usize {
        RESPONSE_BYTES_MAX
    }

    fn scope(&self, payload: &[u8]) -> Scope {
        let follows: bool = matches!(Op::decode(payload), Some(Op::Transfer { .. }));
        Scope {
            follows,
            is_query: queried(payload).is_some(),
            is_timer: false,
            changed_bytes: self.changed_bytes_max(),
        }
    }

    fn is_page(&self, entity: EntityId) -> bool {
        is_page(entity.0)
    }

    fn evaluate(&self, event: &Event<'_>, now: StreamTime, view: View<'_>) -> Verdict {
        let get = |account: u128| balance_in(view, account);
        let set = |account: u128, balance: u64| set_in(view, account, balance);
        let Some(op) = Op::decode(event.payload()) else {
            QUERIES_RUN.set(queries_run() + 1);
            let balance: Option<u64> = queried(event.payload()).and_then(|account| get(account.0));
            view.respond(|out| out.extend(balance.into_iter().flat_map(u64::to_le_bytes)));
            return Verdict::Applied;
        };
        let (accounts, mut cells, mut response) =
            (op.accounts(), [Cell::absent(), Cell::absent()], Response::new());
        for (cell, account) in cells.iter_mut().zip(&accounts) {
            cell.load(get(*account).map(u64::to_le_bytes).as_ref().map(|bytes| &bytes[..]));
        }
        let verdict: Verdict = PLAIN.evaluate(event, now, &mut States::new(&mut cells), &mut response);
        view.respond(|out| out.extend_from_slice(response.as_slice()));
        for (cell, account) in cells.iter().zip(accounts).filter(|(cell, _)| cell.is_changed()) {
            cell.get().map_or_else(
                || view.remove(EntityId(account)),
                |state| set(account, number_of(account, state)),
            );
        }
        if let (Verdict::Applied, Op::Transfer { from, amount, .. }) = (verdict, op) {
            let left: u64 = get(from).expect("bank: the payer was missed");
            tip(view, left);
            let [added, taken] = entries(amount, left).map(|byte| {
                let mut entry = Bytes::default();
                entry.push(&[byte; AMOUNTS.width]);
                entry
            });
            AMOUNTS.insert(view, &added);
            mark_pages(view);
            AMOUNTS.remove(view, &taken);
            let higher = AMOUNTS.seek(view, Bound::Excluded(&added), false, &|_| {});
            view.respond(|out| out.extend(higher.map(|entry| entry[0])));
        }
        verdict
    }
}

impl Domain for ReachingBank {
    fn id(&self) -> DomainId {
        BANK
    }

    fn name(&self) -> &'static str {
        PLAIN.name()
    }

    fn version(&self) -> u16 {
        NEXT_VERSION
    }

    fn reads(&self, version: u16) -> bool {
        PLAIN.reads(version)
    }

    fn state_bytes_max(&self) -> usize {
        PLAIN.state_bytes_max()
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        let Some(account) = queried(event.payload()) else { return PLAIN.entities(event, entities) };
        entities.push(account);
        Ok(())
    }

    fn evaluate(&self, _: &Event<'_>, _: StreamTime, _: &mut States<'_>, _: &mut Response) -> Verdict {
        unreachable!("it reaches")
    }

    fn reason(&self, _: u16) -> Option<&'static str> {
        None
    }

    fn timers(&self) -> Option<&dyn Timers> {
        self.has_timers.then_some(&PLAIN)
    }

    fn reach(&self) -> Option<&dyn Reach> {
        Some(self)
    }
}
