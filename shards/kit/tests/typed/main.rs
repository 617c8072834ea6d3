//! Typed domains: their bytes and JSON, ids, timers, versions, the lock file, and mistakes that must not compile.

mod bank;
mod beside;
mod callers;
mod changes;
mod compact;
mod dates;
mod encoding;
mod history;
mod ids;
mod indexes;
mod labels;
mod limits;
mod mistakes;
mod notes;
mod order_book;
mod outlines;
mod partitions;
mod reach;
mod schemas;
mod series;
mod steps;
mod sweeps;
mod timers;
mod values;
mod versions;
mod ways;

use assize_domain::{Notation, Payload};
use assize_kit::Sandbox;
use assize_typed::{Logic, Typed};
use serde_json::{Value, json};

use bank::Bank;

const LONG: &str = "123e4567-e89b-12d3-a456-426614174000";

fn newest<L: Logic>() -> Typed<L> {
    Typed::of_version(*L::VERSIONS.end()).unwrap()
}

fn payload<L: Logic>(event: Value) -> Payload {
    newest::<L>().event_from_json(&event).unwrap()
}

fn submit<L: Logic>(sandbox: &mut Sandbox<L>, event: Value) -> Result<Value, &'static str> {
    sandbox.submit(&event.to_string())
}

/// A bank whose accounts have 100 each.
fn bank_with(accounts: &[&str]) -> Sandbox<Bank> {
    let mut bank = Sandbox::new();
    for account in accounts {
        submit(&mut bank, json!({"open": {"account": account}})).unwrap();
        submit(&mut bank, json!({"deposit": {"account": account, "amount": 100}})).unwrap();
    }
    bank
}
