//! T4: a timer whose event has no effect pauses. Only a new ballot, or a change of its account, ends the pause early.

use std::collections::HashMap;

use assize_wire::Ballot;
use assize_wire::stripe::Stripe;

use super::hold;
use crate::bank::Op;
use crate::left::LoggedSlot;
use crate::model::Model;

/// By account: the firings since its balance or the ballot last changed.
#[derive(Default)]
pub(super) struct Timers(HashMap<u128, Firings>);

#[derive(Clone, Copy)]
struct Firings {
    /// The ballot, and how often the account had changed.
    cause: (Ballot, usize),
    /// True time and stream time at the first. Either of them ends a pause.
    since: [u64; 2],
    count: u64,
}

impl Timers {
    /// The model has run this slot, at this true time.
    pub(super) fn slot(&mut self, slot: &LoggedSlot, model: &Model, now_ns: u64) {
        let now = [now_ns, slot.ordered.manifest.time.0];
        for stripe in slot.stripes.iter().map(|(_, bytes)| Stripe::parse(bytes).unwrap()) {
            for event in stripe.events() {
                let Some(Op::Mature { account }) = Op::decode(event.unwrap().payload()) else { continue };
                let first = Firings {
                    cause: (stripe.head.ballot, model.changed.get(&account).map_or(0, Vec::len)),
                    since: now,
                    count: 0,
                };
                let Firings { cause, since, count } =
                    self.0.get(&account).copied().filter(|known| known.cause == first.cause).unwrap_or(first);
                let passed_ns = (now[0] - since[0]) + (now[1] - since[1]);
                hold!(
                    "timers",
                    count < UNDER_WAY + passed_ns / PAUSE_NS,
                    "T4: account {account} was fired {count} times in {passed_ns} ns"
                );
                self.0.insert(account, Firings { cause, since, count: count + 1 });
            }
        }
    }
}

const PAUSE_NS: u64 = 250_000_000;

/// The firing that changed the account, one for the state before, one for the new state, and one that was chosen late.
const UNDER_WAY: u64 = 4;
