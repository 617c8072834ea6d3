//! The rules hold, every replica computes the same, and no locked version has changed.

use assize_kit::Sandbox;
use assize_typed::Uuid;
use ledger::Ledger;

const CASH: Uuid = Uuid(1);
const WALLET: Uuid = Uuid(2);

#[test]
fn replicas_agree_and_locked_versions_stay() {
    assize_kit::check_with::<Ledger>(&[
        pending_transfers_end_once,
        a_failed_chain_moves_nothing_and_is_remembered,
    ]);
}

/// The wallet has 100.
fn open(books: &mut Sandbox<Ledger>) {
    for (account, limit) in [(CASH, "none"), (WALLET, "debits_within_credits")] {
        books
            .submit(&format!(
                r#"{{"open": {{"account": "{account}", "currency": "EUR", "limit": "{limit}"}}}}"#
            ))
            .unwrap();
    }
    assert_eq!(books.submit(&transfer(leg(99, CASH, WALLET, 100, "null"))).unwrap(), "done");
}

fn leg(id: u128, debit: Uuid, credit: Uuid, amount: u32, pending: &str) -> String {
    format!(
        r#"{{"transfer": "{id:032x}", "debit": "{debit}", "credit": "{credit}", "amount": {amount}, "pending": {pending}}}"#
    )
}

fn transfer(leg: String) -> String {
    format!(r#"{{"transfer": {leg}}}"#)
}

fn pending_transfers_end_once(books: &mut Sandbox<Ledger>) {
    open(books);
    for id in 1..=3 {
        assert_eq!(books.submit(&transfer(leg(id, WALLET, CASH, 30, "60"))).unwrap(), "done");
    }
    assert_eq!(
        books.submit(&transfer(leg(4, WALLET, CASH, 30, "60"))).unwrap()["failed"]["reason"],
        "exceeds_limit"
    );
    let post = |id: u128, amount| format!(r#"{{"post": {{"transfer": "{id:032x}", "amount": {amount}}}}}"#);
    assert_eq!(books.submit(&post(1, 31)), Err("exceeds_pending"));
    books.submit(&post(1, 25)).unwrap();
    assert_eq!(books.submit(&post(1, 25)), Err("not_pending"));
    books.submit(&format!(r#"{{"void": {{"transfer": "{}"}}}}"#, Uuid(2))).unwrap();
    books.pass_seconds(60);
    assert_eq!(books.submit(&post(3, 30)), Err("expired"));

    let statement = books.scan("statement", &[&WALLET.to_string()]);
    assert_eq!(
        Vec::from_iter(statement.iter().map(|line| &line["state"])),
        ["posted", "posted", "voided", "expired"]
    );
    assert_eq!(books.get(&format!("account:{WALLET}"))["debits"].to_string(), r#"{"pending":0,"posted":25}"#);
}

fn a_failed_chain_moves_nothing_and_is_remembered(books: &mut Sandbox<Ledger>) {
    open(books);
    let pay = |id, amount| leg(id, WALLET, CASH, amount, "null");
    let chain = |id, amount| format!(r#"{{"chain": [{}, {}]}}"#, pay(1, 60), pay(id, amount));
    let balance = format!(r#"{{"balance": {{"account": "{WALLET}"}}}}"#);
    assert_eq!(books.submit(&chain(2, 41)).unwrap()["failed"]["transfer"], Uuid(2).to_string());
    assert_eq!(books.submit(&balance).unwrap()["balance"]["debits"], 0);
    assert_eq!(books.submit(&chain(2, 40)), Err("failed_before"));
    assert_eq!(books.submit(&chain(3, 40)).unwrap(), "done");
    assert_eq!(books.submit(&chain(3, 40)), Err("exists"));
    assert_eq!(books.submit(&balance).unwrap()["balance"]["debits"], 100);
}
