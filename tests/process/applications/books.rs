//! The ledger as callers meet it: a declined transfer is `rejected` wherever a status is read, and long chains fit.

use std::fs;
use std::process::Output;

use serde_json::{Value, json};

use super::reach::{ledger, query, single};
use super::{apply, outcomes, state};
use crate::ctl::backup::{folder, path};
use crate::engine::Engine;
use crate::faces::{ask_until, post};
use crate::site::{Settings, Site, built, run_in, text};

fn open(account: &str, currency: &str, limit: &str) -> Value {
    ledger(json!({"open": {"account": account, "currency": currency, "limit": limit}}))
}

fn transfer(id: &str, debit: &str, credit: &str, amount: u64) -> Value {
    ledger(json!({"transfer": {"transfer": id, "debit": debit, "credit": credit, "amount": amount}}))
}

fn balance(engine: &Engine, account: &str) -> Value {
    state(engine, &format!("ledger/account:{account}"))["balance"].take()
}

#[test]
fn a16_a_declined_leg_ends_its_transaction_and_readers_get_its_note() {
    let site = single();
    let engine = site.start();
    let wallet = |account, currency| open(account, currency, "debits_within_credits");
    apply(&engine, &json!([open("cash", "EUR", "none"), wallet("euros", "EUR")]));
    apply(&engine, &json!([open("1:cash", "USD", "none"), wallet("1:dollars", "USD")]));
    let legs = [transfer("1:in", "1:cash", "1:dollars", 110), transfer("out", "euros", "cash", 100)];
    let exchange = json!({"key": "exchange", "all": legs});
    let failed = json!({"failed": {"transfer": "out", "reason": "exceeds_limit"}});
    let first = post(&engine, None, &exchange).json();
    assert_eq!(
        json!([first["status"], first["failed"], first["reason_name"]]),
        json!(["rejected", 1, "exceeds_limit"])
    );
    assert_eq!(first["response"], failed);

    engine.kill();
    let engine = site.start();
    apply(&engine, &transfer("salary", "cash", "euros", 500));
    let again = post(&engine, None, &exchange).json();
    assert_eq!(
        json!([again["status"], again["duplicate"], again["response"]]),
        json!(["rejected", true, failed])
    );
    assert_eq!(
        post(&engine, None, &json!({"key": "late", "all": legs})).json()["reason_name"],
        "failed_before"
    );
    assert_eq!([balance(&engine, "euros"), balance(&engine, "1:dollars")], [500, 0]);
    let log = outcomes(&engine);
    let rejected = log.iter().filter(|line| line["status"] == "rejected");
    let notes: Vec<&Value> = rejected.filter_map(|line| line["changes"].as_array()).flatten().collect();
    assert_eq!(Vec::from_iter(notes.iter().map(|note| &note["state"]["state"])), ["declined"]);
}

/// Runs `submit` on a table with this text.
fn import(engine: &Engine, table: &str, options: &[&str]) -> (Output, String) {
    let folder = folder();
    let file = folder.path().join("table.csv");
    let rejects = folder.path().join("rejects.csv");
    fs::write(&file, table).unwrap();
    let mut command = run_in(None, &built("examples/applications"));
    command.args(["ctl", "submit", path(&file), "--http", &engine.http(), "--rejects", path(&rejects)]);
    let ended = command.env("XDG_STATE_HOME", folder.path()).args(options).output().unwrap();
    (ended, fs::read_to_string(rejects).unwrap_or_default())
}

#[test]
fn a16_an_import_reports_each_transfer_that_fails_and_a_mended_one_can_be_sent_again() {
    let site = single();
    let engine = site.start();
    let each = ["--each-row", "ledger/transfer"];
    let payments = "transfer,debit,credit,amount\n21,1,2,40\n22,1,2,15\n";
    let (ended, rejects) = import(&engine, payments, &each);
    assert_eq!(
        (ended.status.code(), rejects.matches("debit_not_found").count()),
        (Some(11), 2),
        "{}",
        text(&ended)
    );

    let accounts =
        "account,currency,limit\n1,EUR,none\n2,EUR,none\n3,USD,debits_within_credits\n4,USD,none\n";
    assert!(import(&engine, accounts, &["--each-row", "ledger/open"]).0.status.success());
    assert!(import(&engine, payments, &each).0.status.success());
    assert_eq!(balance(&engine, "2"), 55);

    let exchange = "Deal,transfer,debit,credit,amount\nX1,11,2,1,100\nX1,12,3,4,108\n";
    let (ended, rejects) = import(&engine, exchange, &[&each[..], &["--all-by", "Deal"]].concat());
    assert_eq!((ended.status.code(), rejects.matches(",X1,").count()), (Some(11), 2), "{}", text(&ended));
    assert_eq!(balance(&engine, "2"), 55);
}

#[test]
fn a15_a_chain_of_a_thousand_legs_is_all_or_none_and_a_longer_one_names_its_limit() {
    let site = Site::new(Settings {
        cores: vec![vec![0, 1]],
        segment_bytes: "16MiB",
        checkpoint_bytes: "64MiB",
        ..Settings::small()
    });
    site.application.set(Some("ledger"));
    site.more.replace("[outcomes]\nchanges = true\n".to_owned());
    site.format(&[]);
    let engine = site.start();
    apply(&engine, &json!([open("cash", "EUR", "none"), open("wallet", "EUR", "debits_within_credits")]));
    // Each four legs bring the wallet 7.
    let leg = |number: u64| {
        let mut reserve = transfer(&number.to_string(), "cash", "wallet", 10);
        reserve["event"]["transfer"]["pending"] = 600.into();
        match number % 4 {
            0 | 1 => reserve,
            2 => ledger(json!({"post": {"transfer": (number - 2).to_string(), "amount": 7}})),
            _ => ledger(json!({"void": {"transfer": (number - 2).to_string()}})),
        }
    };
    let chain = |legs: u64, last: Value| json!({"all": Vec::from_iter((0..legs).map(leg).chain([last]))});
    let short = post(&engine, None, &chain(1000, transfer("all and one", "wallet", "cash", 1751))).json();
    assert_eq!(
        json!([short["status"], short["failed"], balance(&engine, "wallet")]),
        json!(["rejected", 1000, 0])
    );
    apply(&engine, &chain(1000, transfer("nearly all", "wallet", "cash", 1749)));
    let figures =
        query(&engine, ledger(json!({"statement": {"account": "wallet"}}))).json()["response"]["statement"]
            .take();
    assert_eq!([&figures["lines"], &figures["closing"]["balance"]], [1001, 1]);
    ask_until(&engine, "/v1/outcomes?from=oldest&follow=false", |all| {
        all.body.matches(r#""kind":"post","#).count() >= 250
    });
    let kept = |line: &&Value| {
        line["status"] == "applied" && line["changes"].as_array().is_some_and(|all| all.len() >= 6)
    };
    assert_eq!(outcomes(&engine).iter().filter(kept).count(), 1001, "readers get all changes");

    let long = post(&engine, None, &chain(1127, leg(0)));
    let words =
        "may take 2721040 bytes, and the limit is 2720768: an event counts with its whole `#[reach(kib";
    assert!(
        long.status == 422 && long.body.contains(words) && !long.body.contains("cannot read"),
        "{}",
        long.body
    );
    assert_eq!(post(&engine, None, &chain(1126, leg(0))).json()["reason_name"], "exists");
}

#[test]
fn the_longest_chain_of_the_first_template_fits_a_cluster_with_the_default_limits() {
    let site = single();
    let engine = site.start();
    let id = |number: u64| format!("00000000-0000-0000-0000-{number:012}");
    apply(&engine, &json!([open(&id(1), "EUR", "none"), open(&id(2), "EUR", "none")]));
    let leg = |number| json!({"transfer": id(number), "debit": id(1), "credit": id(2), "amount": 1, "pending": 600});
    assert_eq!(
        apply(&engine, &ledger(json!({"chain": Vec::from_iter((0..12).map(leg))})))["response"],
        "done"
    );
    assert_eq!(state(&engine, &format!("ledger/transfer:{}", id(11)))["state"], "pending");
}

#[test]
fn a12_a_reservation_expires_at_a_full_table() {
    let site = Site::new(Settings::small());
    site.application.set(Some("ledger"));
    site.format(&["--entity-capacity", "64"]);
    let engine = site.start();
    apply(&engine, &json!([open("cash", "EUR", "none"), open("wallet", "EUR", "none")]));
    let mut reserve = transfer("hotel", "wallet", "cash", 30);
    reserve["event"]["transfer"]["pending"] = 3.into();
    // One slot may pass the capacity. Eight slots later the table counts as full.
    let filling = (0..100).map(|number| transfer(&number.to_string(), "cash", "wallet", 1));
    apply(&engine, &json!({"all": Vec::from_iter(filling.chain([reserve]))}));
    let is_refused = |number: u64| {
        post(&engine, None, &open(&number.to_string(), "EUR", "none")).json()["reason_name"] == "no_room"
    };
    assert!((0..20).any(is_refused));
    ask_until(&engine, "/v1/entities/ledger/account:wallet", |it| {
        it.json()["state"]["debits"]["pending"] == 0
    });

    let found = ask_until(&engine, "/v1/entities/ledger?prefix=account:wal", |it| it.status == 200).json();
    assert_eq!(found["entities"][0]["state"]["id"], "wallet", "a prefix finds a long id by its text");
}

#[test]
fn a_row_that_is_lost_stands_out_among_the_repeats_of_an_overlapping_export() {
    let site = single();
    let engine = site.start();
    apply(&engine, &json!([open("giro", "EUR", "none"), open("world", "EUR", "none")]));
    let options = "--each-row ledger/transfer --set transfer=rowid(giro) --set debit=world --set credit=giro \
        --set amount={Amount} --set at={Date} --time-zone UTC --order-by Date";
    let options: Vec<&str> = options.split_whitespace().collect();
    assert!(import(&engine, "Date,Amount\n2018-01-01,1\n2018-01-03,2\n", &options).0.status.success());
    let later = "Date,Amount\n2018-01-01,1\n2018-01-02,4\n2018-01-03,2\n2018-01-04,8\n";
    let (ended, rejects) = import(&engine, later, &options);
    assert!(
        text(&ended).contains("2 not sent") && text(&ended).contains("stopped at line 3"),
        "{}",
        text(&ended)
    );
    assert_eq!(
        (ended.status.code(), rejects.lines().count(), balance(&engine, "giro")),
        (Some(11), 3, json!(3))
    );
    let (ended, _) = import(&engine, later, &[&options[..], &["--keep-going"]].concat());
    for line in
        ["2 rejected, the first on line 2: exists", "1 rejected, the first on line 3: date_out_of_order"]
    {
        assert!(text(&ended).contains(line), "{}", text(&ended));
    }
    let (ended, _) = import(
        &engine,
        "Date,Amount\n2018-01-05,x\n2018-01-06,16\n",
        &[&options[..], &["--skip-bad"]].concat(),
    );
    assert_eq!((ended.status.code(), balance(&engine, "giro")), (Some(2), json!(11)), "{}", text(&ended));
}

#[test]
fn u39_a_dated_import_stops_at_a_rejection_and_books_each_payment_with_its_fee() {
    let site = single();
    let engine = site.start();
    apply(&engine, &json!(["giro", "fees", "ann"].map(|name| open(name, "EUR", "none"))));
    let options = "--each-row ledger/chain --time-zone UTC --order-by Date --scale Gross=100 --scale Fee=100 \
        --set 0.transfer={Id} --set 0.debit={From} --set 0.credit=giro --set 0.amount={Gross} --set 0.at={Date} \
        --set 1.transfer={Id}/fee --set 1.debit=fees --set 1.credit=giro --set 1.amount={Fee} --set 1.at={Date} \
        --swap 0.amount=0.debit,0.credit --swap 1.amount=1.debit,1.credit";
    let options: Vec<&str> = options.split_whitespace().collect();
    let table = "Date,Id,From,Currency,Gross,Fee\n2018-03-02,P1,ann,EUR,84.00,-4.25\n2018-03-05,P2,bo,EUR,200.00,-6.10\n\
        2018-03-09,P3,ann,EUR,-50.00,\n";
    let (ended, _) = import(&engine, table, &options);
    assert_eq!((ended.status.code(), balance(&engine, "giro")), (Some(11), json!(7975)), "{}", text(&ended));
    apply(&engine, &json!([open("bo", "EUR", "none")]));
    let (ended, _) = import(&engine, table, &options);
    assert_eq!([balance(&engine, "giro"), balance(&engine, "fees")], [22365, 1035], "{}", text(&ended));
    let (ended, _) = import(&engine, &table.replace("EUR", "USD").replace('P', "Q"), &options);
    assert!(text(&ended).contains("other_currency") && balance(&engine, "giro") == 22365, "{}", text(&ended));
}

#[test]
fn z35_an_id_of_the_ledger_keeps_its_characters() {
    let site = single();
    let engine = site.start();
    let uuid = "9e107d9d-372b-b682-6bd8-1d3542a419d6";
    let mut names = [uuid.to_owned(), uuid.replace('-', ""), uuid.to_uppercase()];
    apply(&engine, &names.iter().map(|name| open(name, "EUR", "none")).collect());
    let listed = crate::ctl::ctl_json(&["list", "ledger", "--kind", "account", "--http", &engine.http()], 0);
    let mut listed: Vec<&str> = listed.iter().map(|it| it["state"]["id"].as_str().unwrap()).collect();
    listed.sort_unstable();
    names.sort_unstable();
    assert_eq!(listed, names);
}

#[test]
fn submit_does_not_say_of_an_invalid_event_that_it_may_have_taken_effect() {
    let site = single();
    let engine = site.start();
    let event = ledger(json!({"chain": []})).to_string();
    let said =
        text(&crate::site::assizectl().args(["submit", &event, "--http", &engine.http()]).output().unwrap());
    assert!(said.contains("Invalid event") && !said.contains("may have taken effect"), "{said}");
}
