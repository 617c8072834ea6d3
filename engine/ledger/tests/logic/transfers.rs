//! Transfers: refusals, retries, chains, balancing and reversals.

use assize_kit::{Value, json};
use ledger::CHAIN_LEGS;

use crate::helpers::*;

scenarios! {
    a_declined_transfer_is_rejected_and_uses_up_its_id,
    a_mistake_can_be_mended_under_the_same_id,
    a_retry_differs_from_a_reused_id,
    a_declined_leg_undoes_its_transaction_and_only_its_own_id_stays_used,
    a_failed_chain_moves_nothing_and_names_its_leg,
    a_balancing_transfer_moves_what_is_there,
    a_transfer_is_reversed_once,
    sums_never_overflow,
    the_longest_texts_fit_every_event,
}

fn a_declined_transfer_is_rejected_and_uses_up_its_id(desk: &mut Desk) {
    fund_wallet(desk);
    assert_eq!(send(desk, spend("rent", 101)), Err("exceeds_limit"));
    assert_eq!(desk.last_response(), json!({"failed": {"transfer": "rent", "reason": "exceeds_limit"}}));
    assert_eq!(desk.get("transfer:rent")["state"], "declined");
    // A late copy does not pay, although the money is there now.
    send(desk, transfer("salary", "cash", "wallet", 1000)).unwrap();
    assert_eq!(send(desk, spend("rent", 101)), Err("failed_before"));
    assert_eq!(statement(desk, "wallet").len(), 2);

    send(desk, open("till", "EUR", "credits_within_debits")).unwrap();
    assert_eq!(send(desk, transfer("out", "cash", "till", 1)), Err("credit_exceeds_limit"));
}

fn a_mistake_can_be_mended_under_the_same_id(desk: &mut Desk) {
    fund_wallet(desk);
    send(desk, open("dollars", "USD", "none")).unwrap();
    for (debit, credit, reason) in [
        ("wallet", "wallet", "same_account"),
        ("nobody", "cash", "debit_not_found"),
        ("wallet", "nobody", "credit_not_found"),
        ("wallet", "dollars", "other_currency"),
    ] {
        assert_eq!(send(desk, transfer("gift", debit, credit, 500)), Err(reason));
    }
    assert_eq!(send(desk, with(spend("gift", 500), "currency", "USD")), Err("other_currency"));
    assert_eq!(send(desk, with(spend("gift", 5), "currency", "EUR")).unwrap(), "done");
}

fn a_retry_differs_from_a_reused_id(desk: &mut Desk) {
    fund_wallet(desk);
    send(desk, spend("all", 100)).unwrap();
    // The wallet is empty now, and the retry still hears that its transfer was booked.
    assert_eq!(send(desk, spend("all", 100)), Err("exists"));
    for other in [
        spend("all", 99),
        transfer("all", "cash", "wallet", 100),
        with(spend("all", 100), "pending", 0),
        with(spend("all", 100), "balancing", "debit"),
        with(spend("all", 100), "at", "2020-01-01T00:00:00Z"),
        with(spend("all", 100), "reference", "INV-1"),
        with(spend("all", 100), "user_data", "x"),
    ] {
        assert_eq!(send(desk, other), Err("exists_with_other_fields"));
    }
    // This is no retry: nothing of it stays booked.
    assert_eq!(send_all(desk, &[spend("twice", 0), spend("twice", 0)]), Err((1, "repeated_id")));
}

fn a_declined_leg_undoes_its_transaction_and_only_its_own_id_stays_used(desk: &mut Desk) {
    fund_wallet(desk);
    send(desk, open("dollar cash", "USD", "none")).unwrap();
    send(desk, open("dollar wallet", "USD", "debits_within_credits")).unwrap();
    let get_dollars = transfer("dollars", "dollar cash", "dollar wallet", 110);
    assert_eq!(send_all(desk, &[get_dollars.clone(), spend("euros", 101)]), Err((1, "exceeds_limit")));
    assert_eq!([balance(desk, "wallet"), balance(desk, "dollar wallet")], [100, 0]);

    assert_eq!(send_all(desk, &[get_dollars.clone(), spend("euros", 100)]), Err((1, "failed_before")));
    send_all(desk, &[get_dollars, spend("fewer euros", 100)]).unwrap();
    assert_eq!([balance(desk, "wallet"), balance(desk, "dollar wallet")], [0, 110]);
}

fn a_failed_chain_moves_nothing_and_names_its_leg(desk: &mut Desk) {
    fund_wallet(desk);
    let chain =
        |id, amount| json!({"chain": [spend("first", 60)["transfer"], spend(id, amount)["transfer"]]});
    assert_eq!(send(desk, chain("second", 41)), Err("exceeds_limit"));
    assert_eq!(desk.last_response()["failed"]["transfer"], "second");
    assert_eq!(balance(desk, "wallet"), 100);
    assert_eq!(send(desk, chain("second", 40)), Err("failed_before"));
    assert_eq!(send(desk, chain("first", 60)), Err("repeated_id"));
    assert_eq!(send(desk, chain("third", 40)).unwrap(), "done");
    assert_eq!(send(desk, chain("third", 40)), Err("exists"));
    assert_eq!(send(desk, chain("fourth", 0)), Err("partly_booked"));
    assert_eq!(balance(desk, "wallet"), 0);
}

fn a_balancing_transfer_moves_what_is_there(desk: &mut Desk) {
    fund_wallet(desk);
    send(desk, open("loan", "EUR", "none")).unwrap();
    send(desk, transfer("lent", "loan", "cash", 30)).unwrap();
    send(desk, with(spend("reserved", 20), "pending", 0)).unwrap();
    let repay = with(transfer("repay", "wallet", "loan", 1000), "balancing", "both");
    assert_eq!(send(desk, repay.clone()).unwrap()["moved"]["amount"], 30);
    assert_eq!(send(desk, repay), Err("exists"));
    let nothing_owed = with(transfer("again", "wallet", "loan", 1000), "balancing", "credit");
    assert_eq!(send(desk, nothing_owed).unwrap()["moved"]["amount"], 0);
    // What is reserved stays in the wallet.
    assert_eq!(send(desk, with(spend("rest", 1000), "balancing", "debit")).unwrap()["moved"]["amount"], 50);
    assert_eq!(balance(desk, "wallet"), 20);
    let legs = [transfer("in", "cash", "wallet", 7), with(spend("out", 1000), "balancing", "debit")];
    let chain = json!({"chain": legs.map(|leg| leg["transfer"].clone())});
    assert_eq!(send(desk, chain).unwrap()["moved_each"]["amounts"], json!([7, 7]));
}

fn a_transfer_is_reversed_once(desk: &mut Desk) {
    fund_wallet(desk);
    let reverse = |id: &str, of: &str| json!({"reverse": {"transfer": id, "of": of}});
    send(desk, with(spend("sale", 40), "pending", 0)).unwrap();
    assert_eq!(send(desk, reverse("refund", "sale")), Err("not_posted"));
    send(desk, json!({"post": {"transfer": "sale", "amount": 30}})).unwrap();
    assert_eq!(send(desk, with(reverse("refund", "sale"), "amount", 31)), Err("exceeds_posted"));
    assert_eq!(send(desk, with(reverse("refund", "sale"), "amount", 0)), Err("nothing_to_reverse"));
    // The wallet has spent a part of its funding, so it cannot give that back.
    assert_eq!(send(desk, reverse("recall", "funding")), Err("exceeds_limit"));

    send(desk, reverse("refund", "sale")).unwrap();
    assert_eq!(send(desk, reverse("refund", "sale")), Err("exists"));
    assert_eq!(send(desk, reverse("second refund", "sale")), Err("already_reversed"));
    assert_eq!(send(desk, reverse("recall", "funding")), Err("failed_before"));
    assert_eq!(desk.get("transfer:sale")["reversed_by"], "refund");
    assert_eq!(desk.get("transfer:refund")["reverses"], "sale");
    assert_eq!(statement(desk, "wallet")[3], "reversal credit 30: 100, 0 pending");
}

fn sums_never_overflow(desk: &mut Desk) {
    for account in ["a", "b", "c", "d"] {
        send(desk, open(account, "ETH", "none")).unwrap();
    }
    send(desk, with(transfer("most", "a", "b", 0), "amount", u128::MAX.to_string())).unwrap();
    assert_eq!(balance(desk, "b"), Value::Null);
    assert_eq!(send(desk, with(transfer("account", "a", "b", 1), "pending", 0)), Err("overflow"));
    assert_eq!(send(desk, transfer("currency", "c", "d", 1)), Err("overflow"));
}

/// If you add fields and this fails with `too_much`, raise `kib` in `src/lib.rs`.
fn the_longest_texts_fit_every_event(desk: &mut Desk) {
    let name = |number: usize| format!("{number:044}");
    let longest = |event| with(with(event, "reference", "r".repeat(64)), "user_data", "u".repeat(64));
    for number in 0..2 * CHAIN_LEGS {
        send(desk, longest(open(&name(number), "CURRENCY", "none"))).unwrap();
    }
    let leg = |id: usize, debit: usize| {
        let plain = transfer(&name(id), &name(debit), &name(debit + 1), 0);
        longest(with(with(plain, "pending", 60), "balancing", "both"))
    };
    send(desk, with(transfer("funding", &name(1), &name(0), 1), "currency", "CURRENCY")).unwrap();
    send(desk, with(leg(99, 0), "amount", 1)).unwrap();
    send(desk, json!({"post": {"transfer": name(99), "reference": "p".repeat(64)}})).unwrap();
    send(desk, longest(json!({"reverse": {"transfer": name(98), "of": name(99)}}))).unwrap();
    let legs: Vec<Value> = (0..CHAIN_LEGS).map(|id| leg(id, 2 * id)["transfer"].take()).collect();
    send(desk, json!({"chain": legs})).unwrap();
    desk.pass_seconds(60);
}
