//! The rules hold, every replica computes the same, and no locked version has changed.
//!
//! Each scenario is a function that gets an empty sandbox. A new one goes into the list of its file.

mod accounts;
mod helpers;
mod history;
mod pending;
mod transfers;

use assize_kit::Scenario;
use ledger::Ledger;

#[test]
fn replicas_agree_and_locked_versions_stay() {
    let all: Vec<Scenario<Ledger>> =
        [accounts::SCENARIOS, transfers::SCENARIOS, pending::SCENARIOS, history::SCENARIOS].concat();
    assize_kit::check_with::<Ledger>(&all);
}
