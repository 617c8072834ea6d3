//! The transfers that `make` has sent to the template `ledger`, and those that a test adds.
//!
//! Transfer `n` goes from `cash` to one of three shops. Each has two lines, and each fiftieth has a reference.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{Model, apply, by_name, number, submit};
use crate::ctl::ctl_json;
use crate::engine::Engine;

pub(super) struct Ledger {
    /// The number of the last transfer. The first has 1.
    last: u64,
}

impl Ledger {
    pub(super) fn stored() -> Ledger {
        Ledger { last: 3150 }
    }

    /// An account's lines are in their order, and each has the sum up to it.
    fn check_statement(&self, engine: &Engine, account: &str, side: &str, has: impl Fn(&u64) -> bool) {
        let lines = list(engine, &["--index", "statement", "--equal", account]);
        let transfers: Vec<u64> = (1..=self.last).filter(has).collect();
        assert_eq!(lines.len(), transfers.len(), "the lines of {account}");
        let mut sum = 0;
        for (line, n) in lines.iter().zip(transfers) {
            sum += amount(n);
            assert_eq!(line["state"]["transfer"], format!("t{n}"), "{line}");
            assert_eq!(number(&line["state"][side]), sum, "{line}");
        }
        let found = ctl_json(&["get", "ledger", &format!("account:{account}"), "--http", &engine.http()], 0);
        assert_eq!(number(&found[0]["state"][side]["posted"]), sum, "{account}");
    }
}

impl Model for Ledger {
    const ENTITY: &str = "ledger/account:cash";

    fn check(&self, engine: &Engine) {
        let name = |n: u64| format!("t{n}");
        let mut amounts: BTreeMap<String, u64> = (1..=self.last).map(|n| (name(n), amount(n))).collect();
        amounts.extend(["soon", "never"].map(|reservation| (reservation.to_owned(), 5)));
        assert_eq!(by_name(&list(engine, &["--kind", "transfer"]), "/state/id", "amount"), amounts);

        self.check_statement(engine, "cash", "debits", |_| true);
        self.check_statement(engine, "shop 1", "credits", |n| n % 3 == 1);

        let referred = list(engine, &["--index", "reference", "--equal", "0", "--equal", "INV-0"]);
        let hundredths = (100..=self.last).step_by(100).map(|n| (name(n), amount(n)));
        assert_eq!(by_name(&referred, "/state/id", "amount"), hundredths.collect());

        // A look-up that missed an old transfer would book it again.
        for answer in submit(engine, (1..=self.last).step_by(150).map(transfer).collect()) {
            assert_eq!(answer["reason_name"], "exists", "{answer}");
        }
    }

    fn write_more(&mut self, engine: &Engine) {
        apply(engine, (self.last + 1..=self.last + 50).map(transfer).collect());
        self.last += 50;
    }
}

fn amount(n: u64) -> u64 {
    1 + n % 97
}

fn transfer(n: u64) -> Value {
    let shop = format!("shop {}", n % 3);
    let mut leg = json!({"transfer": format!("t{n}"), "debit": "cash", "credit": shop, "amount": amount(n)});
    if n.is_multiple_of(50) {
        leg["reference"] = format!("INV-{}", n / 50 % 2).into();
    }
    json!({"domain": "ledger", "event": {"transfer": leg}})
}

fn list(engine: &Engine, options: &[&str]) -> Vec<Value> {
    ctl_json(&[&["list", "ledger", "--http", &engine.http()], options].concat(), 0)
}
