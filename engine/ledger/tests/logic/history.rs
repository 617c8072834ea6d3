//! The past: balances at any time, periods, and imported history. A sandbox begins at 2027-01-15T08:00:00Z.

use assize_kit::{Value, json};

use crate::helpers::*;

scenarios! {
    a_period_that_has_ended_keeps_its_figures,
    imported_history_keeps_its_dates_and_its_order,
}

fn period(desk: &mut Desk, after: Option<&str>, until: Option<&str>) -> Value {
    send(desk, json!({"statement": {"account": "wallet", "after": after, "until": until}})).unwrap()["statement"].take()
}

fn balance_at(desk: &mut Desk, at: &str) -> Value {
    send(desk, json!({"balance": {"account": "wallet", "at": at}})).unwrap()["balance"].take()
}

fn a_period_that_has_ended_keeps_its_figures(desk: &mut Desk) {
    const END: &str = "2027-01-15T08:00:30Z";
    fund_wallet(desk);
    send(desk, with(spend("hotel", 30), "pending", 0)).unwrap();
    let ended = period(desk, None, Some(END));
    desk.pass_seconds(60);
    send(desk, json!({"post": {"transfer": "hotel", "amount": 25}})).unwrap();

    assert_eq!(period(desk, None, Some(END)), ended);
    let then = json!({
        "debits": 0, "credits": 100, "pending_debits": 30, "pending_credits": 0, "balance": 100,
        "lines": 2, "last": "hotel",
    });
    assert_eq!(balance_at(desk, END), then);
    let next = period(desk, Some(END), None);
    assert_eq!(next["opening"], ended["closing"]);
    assert_eq!(
        [&next["lines"], &next["debits"], &next["credits"], &next["closing"]["balance"]],
        [1, 25, 0, 75]
    );
    assert_eq!(balance_at(desk, "2027-01-01T00:00:00Z")["balance"], 0);
    assert_eq!(send(desk, json!({"balance": {"account": "nobody"}})), Err("not_found"));
    let backwards =
        json!({"statement": {"account": "wallet", "after": END, "until": "2027-01-01T00:00:00Z"}});
    assert_eq!(send(desk, backwards), Err("empty_period"));
}

fn imported_history_keeps_its_dates_and_its_order(desk: &mut Desk) {
    let on = |event, day: &str| with(event, "at", format!("{day}T00:00:00Z"));
    send(desk, open("cash", "EUR", "none")).unwrap();
    send(desk, on(open("wallet", "EUR", "none"), "2018-01-01")).unwrap();
    assert_eq!(send(desk, on(spend("early", 1), "2017-12-31")), Err("date_out_of_order"));
    send(desk, on(transfer("salary", "cash", "wallet", 100), "2018-01-31")).unwrap();
    send(desk, on(with(spend("hotel", 30), "pending", 0), "2018-01-31")).unwrap();
    send(desk, on(json!({"post": {"transfer": "hotel"}}), "2018-02-02")).unwrap();
    assert_eq!(balance_at(desk, "2018-02-01T00:00:00Z")["balance"], 100);
    assert_eq!(balance_at(desk, "2018-02-02T00:00:00Z")["balance"], 70);

    // None of these uses up the id.
    assert_eq!(send(desk, on(spend("fee", 1), "2018-02-01")), Err("date_out_of_order"));
    assert_eq!(send(desk, on(spend("fee", 1), "2099-01-01")), Err("date_in_future"));
    assert_eq!(send(desk, on(with(spend("fee", 1), "pending", 60), "2018-03-01")), Err("dated_timeout"));
    let lock = |through: &str| json!({"lock": {"books": 0, "through": through}});
    send(desk, lock("2018-12-31T23:59:59Z")).unwrap();
    assert_eq!(send(desk, on(spend("fee", 1), "2018-03-01")), Err("period_locked"));
    assert_eq!(send(desk, lock("2018-06-30T23:59:59Z")), Err("period_locked"));
    assert_eq!(send(desk, lock("2099-01-01T00:00:00Z")), Err("date_in_future"));
    send(desk, spend("fee", 1)).unwrap();
    desk.pass_seconds(86_400);
    assert_eq!(send(desk, on(spend("backdated", 1), "2027-01-16")), Err("account_is_live"));
}
