//! A payment provider. It pays each key once, loses requests and responses, and may refuse the repeat of a call that it
//! has paid. Its records are the truth that the accounts are held against (I1, I3, I5).

use std::collections::{BTreeMap, BTreeSet};

use assize_domain::calls::{Heard, Request};
use assize_wal::memory::Random;

use super::model::ModelPayouts;
use crate::checkers::hold;

#[derive(Default)]
pub(crate) struct Receiver {
    /// Each call has a body of its own.
    keys: BTreeMap<String, u128>,
    paid: BTreeSet<u128>,
}

impl Receiver {
    /// A calm one loses nothing.
    pub(crate) fn take(&mut self, request: &Request, is_calm: bool, random: &mut Random) -> Heard<'static> {
        let key = *self.keys.entry(request.body.clone()).or_insert(request.key);
        hold!("calls", key == request.key, "I1: {} comes under two keys", request.body);
        let status = |status| Heard::Response { status, body: br#"{"id": "r"}"# };
        let (pays, heard) = match random.below(if is_calm { 4 } else { 10 }) {
            0..2 => (true, status(200)),
            2..4 => (false, status(402)),
            4..6 => (true, Heard::Silence),
            6 => (random.below(2) == 0, status(500)),
            7 => (false, Heard::Silence),
            8 => (false, status(429)),
            _ => (false, Heard::Unsent),
        };
        self.paid.extend(pays.then_some(key));
        heard
    }

    pub(crate) fn has_paid(&self, key: u128) -> bool {
        self.paid.contains(&key)
    }

    pub(crate) fn payments(&self) -> u64 {
        self.paid.len() as u64
    }

    /// Each payout is of 1, and each account was opened with `opened`.
    pub(crate) fn check(&self, model: &ModelPayouts, opened: u64) {
        let accounts = model.of_kind("account");
        let sum = |field: &str| accounts.iter().map(|it| it[field].as_u64().expect("a number")).sum::<u64>();
        let (open, payments) = (model.of_kind("payout").len() as u64, self.payments());
        let hooks = sum("paid");
        hold!(
            "calls",
            hooks <= payments && payments <= hooks + open,
            "I3, I5: {payments} payments, {hooks} hooks that say so, and {open} open calls"
        );
        let debited = opened * accounts.len() as u64;
        hold!("calls", debited == sum("balance") + hooks + open, "I5: the accounts are {accounts:?}");
    }
}
