//! A deliberate fault that no test arms shows nothing.

use assize_wire::canary::Canary;

use crate::{report, tree};

#[test]
fn every_canary_has_a_row_in_a_test() {
    let tests = tree::files(".rs").into_iter().filter(|source| source.path.ends_with("/tests/canaries.rs"));
    let tests: String = tests.map(|source| source.text).collect();
    let unarmed = Canary::ALL.iter().filter(|canary| !tests.contains(&format!("Canary::{canary:?},")));
    report(unarmed.map(|canary| format!("{canary:?}: no tests/canaries.rs has a row for it")).collect());
}
