//! Reservations, and the three ways in which they end.

use assize_kit::{Value, json};

use crate::helpers::*;

scenarios! {
    each_end_of_a_reservation_adds_a_line,
    a_reservation_that_has_ended_says_how,
    a_post_is_found_by_its_own_reference,
    posts_and_voids_are_undone_with_their_transaction,
}

fn reserve(id: &str, amount: u64) -> Value {
    with(spend(id, amount), "pending", 60)
}

fn post(id: &str, amount: u64) -> Value {
    json!({"post": {"transfer": id, "amount": amount}})
}

fn void(id: &str) -> Value {
    json!({"void": {"transfer": id}})
}

/// Reserves 30 three times. One is posted in part, one is voided, and one expires.
fn end_three(desk: &mut Desk) {
    fund_wallet(desk);
    for id in ["posted", "voided", "expired"] {
        send(desk, reserve(id, 30)).unwrap();
    }
    assert_eq!(send(desk, reserve("declined", 30)), Err("exceeds_limit"));
    assert_eq!(send(desk, post("posted", 31)), Err("exceeds_pending"));
    assert_eq!(send(desk, json!({"expire": {"timeout": "expired"}})), Err("internal"));
    send(desk, post("posted", 25)).unwrap();
    send(desk, void("voided")).unwrap();
    desk.pass_seconds(60);
}

fn each_end_of_a_reservation_adds_a_line(desk: &mut Desk) {
    end_three(desk);
    let lines = [
        "transfer credit 100: 100, 0 pending",
        "reservation debit 30: 100, 30 pending",
        "reservation debit 30: 100, 60 pending",
        "reservation debit 30: 100, 90 pending",
        "post debit 25: 75, 60 pending",
        "void debit 30: 75, 30 pending",
        "expiry debit 30: 75, 0 pending",
    ];
    assert_eq!(statement(desk, "wallet"), lines);
    let transfer = desk.get("transfer:posted");
    assert_eq!([&transfer["amount"], &transfer["posted"]], [30, 25]);
}

fn a_reservation_that_has_ended_says_how(desk: &mut Desk) {
    end_three(desk);
    assert_eq!(send(desk, post("posted", 24)), Err("posted_otherwise"));
    assert_eq!(send(desk, with(post("posted", 25), "reference", "second capture")), Err("posted_otherwise"));
    for (id, reason) in [
        ("posted", "already_posted"),
        ("voided", "already_voided"),
        ("expired", "expired"),
        ("declined", "failed_before"),
        ("funding", "not_pending"),
        ("unknown", "not_found"),
    ] {
        assert_eq!(send(desk, post(id, 25)), Err(reason));
        assert_eq!(send(desk, void(id)), Err(reason));
    }
}

fn a_post_is_found_by_its_own_reference(desk: &mut Desk) {
    fund_wallet(desk);
    send(desk, with(reserve("hotel", 30), "reference", "booking 7")).unwrap();
    send(desk, with(post("hotel", 25), "reference", "capture 1")).unwrap();
    for reference in ["booking 7", "capture 1"] {
        assert_eq!(desk.scan("reference", &["0", reference])[0]["id"], "hotel");
    }
    assert_eq!(desk.scan("statement", &["wallet"])[2]["reference"], "capture 1");
}

fn posts_and_voids_are_undone_with_their_transaction(desk: &mut Desk) {
    fund_wallet(desk);
    send(desk, reserve("old", 90)).unwrap();
    let chain = |last| [void("old"), reserve("new", 95), post("new", 80), last];
    assert_eq!(send_all(desk, &chain(spend("fee", 21))), Err((3, "exceeds_limit")));
    assert_eq!(desk.get("transfer:old")["state"], "pending");
    assert_eq!(statement(desk, "wallet").len(), 2);

    send_all(desk, &chain(spend("lower fee", 20))).unwrap();
    assert_eq!(balance(desk, "wallet"), 0);
}
