//! Opening and closing accounts, sets of books, and the totals.

use assize_kit::json;

use crate::helpers::*;

scenarios! {
    a_retry_of_open_differs_from_another_account_under_the_same_id,
    a_closed_account_takes_nothing_until_it_is_reopened,
    sets_of_books_share_nothing,
    the_balances_of_each_currency_sum_to_zero,
    accounts_and_transfers_are_found_by_their_reference,
}

fn a_retry_of_open_differs_from_another_account_under_the_same_id(desk: &mut Desk) {
    assert_eq!(send(desk, open("4100.00", "EUR", "none")).unwrap(), "done");
    assert_eq!(send(desk, open("4100.00", "EUR", "none")), Err("exists"));
    assert_eq!(send(desk, open("4100.00", "USD", "none")), Err("exists_with_other_fields"));
    // A name keeps its characters.
    assert_eq!(send(desk, open("4100", "EUR", "none")).unwrap(), "done");
    send(desk, open("123e4567-e89b-12d3-a456-426614174000", "EUR", "none")).unwrap();
    assert_eq!(send(desk, open("123E4567E89B12D3A456426614174000", "EUR", "none")).unwrap(), "done");
}

fn a_closed_account_takes_nothing_until_it_is_reopened(desk: &mut Desk) {
    fund_wallet(desk);
    send(desk, with(spend("reserved", 30), "pending", 0)).unwrap();
    let close = json!({"close": {"account": "wallet"}});
    let sweep = with(spend("sweep", u64::MAX), "balancing", "debit");
    assert_eq!(
        send_all(desk, &[sweep.clone(), with(close.clone(), "if_empty", true)]),
        Err((1, "not_empty"))
    );
    send_all(desk, &[sweep, close.clone()]).unwrap();
    assert_eq!(send(desk, close), Err("already_closed"));
    assert_eq!(send(desk, transfer("in", "cash", "wallet", 1)), Err("credit_closed"));
    assert_eq!(send(desk, json!({"post": {"transfer": "reserved"}})), Err("debit_closed"));
    send(desk, json!({"void": {"transfer": "reserved"}})).unwrap();
    assert_eq!(balance(desk, "wallet"), 30);

    let reopen = json!({"reopen": {"account": "wallet"}});
    send(desk, reopen.clone()).unwrap();
    assert_eq!(send(desk, reopen), Err("not_closed"));
    send(desk, spend("out", 30)).unwrap();
    assert_eq!(send(desk, transfer("in", "cash", "wallet", 1)), Err("failed_before"));
    send(desk, json!({"close": {"account": "wallet", "if_empty": true}})).unwrap();
}

fn sets_of_books_share_nothing(desk: &mut Desk) {
    fund_wallet(desk);
    send(desk, open("7:cash", "EUR", "none")).unwrap();
    send(desk, open("7:wallet", "EUR", "none")).unwrap();
    send(desk, transfer("7:funding", "7:cash", "7:wallet", 5)).unwrap();
    assert_eq!(send(desk, transfer("across", "cash", "7:wallet", 5)), Err("other_books"));
    assert_eq!([balance(desk, "0:wallet"), balance(desk, "7:wallet")], [100, 5]);
    assert_eq!(statement(desk, "7:wallet"), ["transfer credit 5: 5, 0 pending"]);
    assert_eq!(desk.get("totals:7:EUR")["credit_balances"], 5);
}

fn the_balances_of_each_currency_sum_to_zero(desk: &mut Desk) {
    fund_wallet(desk);
    send(desk, open("shop", "EUR", "none")).unwrap();
    send(desk, open("dollars", "USD", "none")).unwrap();
    send(desk, transfer("sale", "wallet", "shop", 25)).unwrap();
    send(desk, spend("back", 15)).unwrap();
    send(desk, with(spend("reserved", 10), "pending", 0)).unwrap();
    let euros = json!({
        "id": "EUR", "accounts": 3,
        "debit_balances": 85, "credit_balances": 85, "pending_debits": 10, "pending_credits": 10,
    });
    let totals = desk.scan("currencies", &["0"]);
    assert_eq!(totals[0], euros);
    assert_eq!(totals[1]["id"], "USD");
    let names: Vec<_> =
        desk.scan("accounts", &["0", "EUR"]).iter().map(|account| account["id"].clone()).collect();
    assert_eq!(names, ["cash", "shop", "wallet"]);
}

fn accounts_and_transfers_are_found_by_their_reference(desk: &mut Desk) {
    fund_wallet(desk);
    let account = with(with(open("shop", "EUR", "none"), "reference", "DE02 1203"), "user_data", "tier 2");
    send(desk, account).unwrap();
    assert_eq!(desk.scan("account_reference", &["0", "DE02 1203"])[0]["user_data"], "tier 2");

    assert_eq!(send(desk, with(spend("first try", 500), "reference", "INV-1")), Err("exceeds_limit"));
    desk.pass_seconds(1);
    send(desk, with(spend("second try", 50), "reference", "INV-1")).unwrap();
    send(desk, with(spend("other", 1), "reference", "INV-2")).unwrap();
    let states: Vec<_> =
        desk.scan("reference", &["0", "INV-1"]).iter().map(|it| it["state"].clone()).collect();
    assert_eq!(states, ["declined", "posted"]);
}
