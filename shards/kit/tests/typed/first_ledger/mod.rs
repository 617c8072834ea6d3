//! A program that was made from the ledger of 0.3.0. `rules.rs` has that template, and as version 2 the mend that the
//! upgrade page shows. `ledger.lock` is the one that 0.3.0 wrote.

#[allow(unused_attributes, unreachable_pub, reason = "it was the root of a crate")]
mod rules;

use assize_kit::{Sandbox, check_lock_with};
use serde_json::{Value, json};

use crate::submit;
use rules::Ledger;

fn id(number: u8) -> String {
    format!("{number:032}")
}

fn leg(transfer: u8, debit: u8, credit: u8, amount: u32) -> Value {
    json!({"transfer": id(transfer), "debit": id(debit), "credit": id(credit), "amount": amount})
}

/// Account 2 is an empty wallet.
fn open(books: &mut Sandbox<Ledger>) {
    for (account, limit) in [(1, "none"), (2, "debits_within_credits")] {
        submit(books, json!({"open": {"account": id(account), "currency": "EUR", "limit": limit}})).unwrap();
    }
}

fn each_event(books: &mut Sandbox<Ledger>) {
    open(books);
    for number in 10..13 {
        let mut reservation = leg(number, 1, 2, 5);
        reservation["pending"] = 1.into();
        submit(books, json!({"transfer": reservation})).unwrap();
    }
    submit(books, json!({"post": {"transfer": id(10)}})).unwrap();
    submit(books, json!({"void": {"transfer": id(11)}})).unwrap();
    submit(books, json!({"chain": [leg(13, 1, 2, 5)]})).unwrap();
    submit(books, json!({"balance": {"account": id(1)}})).unwrap();
    books.pass_seconds(1);
}

#[test]
fn a_program_from_the_first_template_keeps_its_outcomes() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ledger.lock");
    std::fs::write(&path, include_str!("ledger.lock")).unwrap();
    check_lock_with::<Ledger>(&path, None, &[each_event]).unwrap();
}

#[test]
fn the_mend_of_the_upgrade_page_makes_a_failed_transfer_end_its_transaction() {
    let exchange = [leg(20, 2, 1, 500), leg(21, 1, 2, 70)].map(|leg| json!({"transfer": leg}).to_string());
    let wallet =
        |books: &Sandbox<Ledger>| books.get(&format!("account:{}", id(2)))["credits"]["posted"].clone();
    let mut books = Sandbox::<Ledger>::new();
    books.switch_to(1);
    open(&mut books);
    assert!(books.submit_all(&exchange).is_ok() && wallet(&books) == 70, "version 1 has the fault");

    let mut books = Sandbox::<Ledger>::new();
    open(&mut books);
    assert_eq!(books.submit_all(&exchange), Err((0, "exceeds_limit")));
    assert_eq!(books.submit_all(&exchange), Err((0, "failed_before")));
    assert_eq!(wallet(&books), 0);
    assert_eq!(submit(&mut books, json!({"transfer": leg(22, 1, 3, 5)})), Err("not_found"));
    submit(&mut books, json!({"transfer": leg(22, 1, 2, 5)})).unwrap();

    let page = include_str!("../../../../../engine/docs/operating/first-ledger.md");
    let added: Vec<&str> = page.lines().filter_map(|line| line.strip_prefix('+')).collect();
    assert!(added.len() > 5);
    for line in added {
        assert!(include_str!("rules.rs").lines().any(|own| own == line), "the rules lack `{line}`");
    }
}
