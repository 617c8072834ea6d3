//! Requests, operators, restores and kills. `ASSIZE_PROCESS_EVENTS=100000` is the long run, with 20 kills.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use std::sync::Barrier;

use assize_applications::payouts::Payouts;
use assize_client::NewEvent;
use assize_domain::{Domain, Notation};
use assize_typed::Typed;
use serde_json::{Value, json};

use super::receiver::{Receiver, Request};
use super::withdraw;
use crate::cluster::{Cluster, Running, events};
use crate::ctl::{ctl, ctl_json};
use crate::engine::Engine;
use crate::faces::{ask_until, post};
use crate::site::{Settings, Site, built, text};

fn site_for(receiver: &Receiver) -> Site {
    let site = Site::new(Settings { cores: vec![vec![0, 1]], ..Settings::small() });
    site.application.set(Some("payouts"));
    site.more.replace(section(receiver));
    site.format(&["--warden-capacity", "64Ki", "--entity-capacity", "16Ki"]);
    site
}

fn section(receiver: &Receiver) -> String {
    format!("[calls.payments]\nurl = \"{}/api/\"\ndomains = [\"payouts\"]\ntimeout = \"5s\"\n", receiver.url)
}

fn accept(_: &Request, _: usize) -> Option<(u16, String)> {
    Some((200, r#"{"id": "r"}"#.to_owned()))
}

fn open(account: u64) -> Value {
    json!({"open": {"account": account, "balance": 1_000_000}})
}

fn apply(engine: &Engine, event: Value) {
    let answer = post(engine, None, &json!({"domain": "payouts", "event": event})).json();
    assert_eq!(answer["status"], "applied", "{answer}");
}

fn await_hooks(engine: &Engine, account: u64, hooks: u64) -> Value {
    let path = format!("/v1/entities/payouts/account:{account}");
    let run = |state: &Value| state["paid"].as_u64().unwrap() + state["refused"].as_u64().unwrap();
    ask_until(engine, &path, |read| read.status == 200 && run(&read.json()["state"]) >= hooks).json()["state"]
        .take()
}

/// Runs the program's `ctl` beside the data directory, and returns its standard output.
fn own_ctl(site: &Site, line: &str, code: i32) -> String {
    let mut program = Command::new(built("examples/applications"));
    program.env("APPLICATION", "payouts").current_dir(site.data().with_file_name("")).arg("ctl");
    let output = program.args(line.split(' ')).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {}", text(&output));
    String::from_utf8(output.stdout).unwrap()
}

fn await_status(engine: &Engine, words: &str) {
    ask_until(engine, "/v1/status", |status| status.body.contains(words));
}

fn await_counts(engine: &Engine, open: u64, parked: u64) {
    ask_until(engine, "/v1/status", |status| {
        let status = status.json();
        let sum = |of: &str| {
            status["shards"].as_array().unwrap().iter().map(|it| it[of].as_u64().unwrap()).sum::<u64>()
        };
        [open, parked] == [sum("calls_open"), sum("calls_parked")]
    });
}

#[cfg(feature = "long")]
pub(crate) fn with_an_open_and_a_parked_call(look: impl FnOnce(&Engine)) {
    let site = site_for(&Receiver::start(|_, _| Some((307, String::new()))));
    let engine = site.start();
    apply(&engine, open(1));
    apply(&engine, withdraw(1, "p", 1));
    apply(&engine, json!({"notify": {"notice": 1, "text": "a"}}));
    look(&engine);
    engine.kill();
}

#[test]
fn i2_a_request_has_its_key_and_the_operators_headers_and_an_id_may_be_used_again() {
    let receiver = Receiver::start(accept);
    let site = site_for(&receiver);
    let [headers, key] = ["headers", "key"].map(|name| site.data().with_file_name(name));
    site.more.borrow_mut().push_str(&format!("headers_file = {headers:?}\nsigning_key_file = {key:?}\n"));
    fs::write(&key, format!("whsec_{}\n", "a".repeat(32))).unwrap();
    fs::write(&headers, "Bearer hidden\n").unwrap();
    let refused = text(&site.run("serve", &[]));
    assert!(refused.contains("line 1 of") && !refused.contains("hidden"), "{refused}");
    fs::write(&headers, "\u{feff}Authorization: Bearer hidden\r\n").unwrap();

    let engine = site.start();
    apply(&engine, open(1));
    let id = "an id of more than 15\r\nx: \"";
    for hooks in [1, 2] {
        apply(&engine, withdraw(1, id, 5));
        assert_eq!(await_hooks(&engine, 1, hooks)["balance"], 1_000_000 - 5 * hooks);
    }
    let calls = receiver.calls();
    assert_eq!(calls.len(), 2, "I1: each has a key of its own");
    let Request { line, headers, body } = &calls[0][0];
    assert_eq!((line.as_str(), body), ("POST /api/v1/payouts HTTP/1.1", &json!({"iban": id, "amount": 5})));
    assert_eq!(
        [&headers["authorization"], &headers["webhook-id"]],
        ["Bearer hidden", &headers["idempotency-key"]]
    );
    assert!(headers["webhook-signature"].starts_with("v1,") && !headers.contains_key("x"), "{headers:?}");

    apply(&engine, json!({"notify": {"notice": 1, "text": "a"}}));
    await_status(&engine, "no section [calls.shop]");
    await_counts(&engine, 1, 0);
    engine.stop();
}

#[test]
fn i4_an_operator_ends_parked_calls_and_a_failed_hook_sends_nothing_again() {
    let receiver = Receiver::start(|request, before| match (request.body["iban"].as_str()?, before) {
        ("lost", 0) => None,
        ("lost", _) => Some((402, "no funds".to_owned())),
        ("moved", 0) => Some((307, String::new())),
        _ => accept(request, before),
    });
    let site = site_for(&receiver);
    let engine = site.start();
    apply(&engine, open(1));
    apply(&engine, withdraw(1, "lost", 1));
    apply(&engine, withdraw(1, "moved", 10));
    await_status(&engine, "parked calls: 2");
    engine.kill();

    let engine = site.start();
    await_counts(&engine, 0, 2);
    let http = engine.http();
    let calls =
        |words: &[&str], code: i32| text(&ctl(&[&["calls"], words, &["--http", &http]].concat(), code));
    let listed = calls(&["list", "--parked"], 0);
    assert!(listed.contains("payout:moved to payments: parked, because it was redirected"), "{listed}");
    assert!(listed.contains("payout:lost to payments: parked, because it was refused after"), "{listed}");
    apply(&engine, json!({"freeze": {"account": 1, "frozen": true}}));
    calls(&["retry", "payouts", "payout:moved"], 0);
    await_status(&engine, "leaves it due");
    let stuck = text(&ctl(&["failed", "list", "--http", &http], 0));
    assert!(stuck.contains("payout:moved: its timer is stuck") && stuck.contains("; rejected: "), "{stuck}");
    let answer = json!({"entity": "payout:lost", "step": "answer", "answer": {"refused": {"status": 200, "text": ""}}});
    let refused = post(&engine, None, &json!({"domain": "payouts", "event": {"call": answer}}));
    assert!(refused.status == 400 && refused.body.contains("from 400 to 499"), "{}", refused.body);
    assert!(
        calls(&["retry", "payouts", "payout:moved"], assize_ctl::exit::Exit::No as i32)
            .contains("is not parked")
    );
    apply(&engine, json!({"freeze": {"account": 1, "frozen": false}}));
    calls(&["answer", "payouts", "payout:lost", r#"{"refused": {"status": 402, "text": ""}}"#], 0);
    assert_eq!(await_hooks(&engine, 1, 2)["balance"], 1_000_000 - 10);
    await_counts(&engine, 0, 0);
    assert_eq!(receiver.calls().iter().map(Vec::len).collect::<Vec<_>>(), [2, 2]);
    engine.stop();
}

#[test]
fn i9_a_restored_cluster_calls_nobody_until_it_is_resumed() {
    let receiver = Receiver::start(accept);
    let site = site_for(&receiver);
    let configured = site.more.take();
    let engine = site.start();
    apply(&engine, open(1));
    apply(&engine, withdraw(1, "p", 1));
    engine.stop();
    site.more.replace(configured);

    let restore = |backups: &str| {
        own_ctl(&site, &format!("backup take {backups} --data data"), 0);
        fs::remove_dir_all(site.data()).unwrap();
        own_ctl(&site, &format!("restore {backups} --data data --replica 0"), 0);
        site.start()
    };
    let engine = restore("first");
    await_status(&engine, "holds all calls");
    let listed = ctl_json(&["calls", "list", "payouts", "--http", &engine.http()], 0);
    assert_eq!((&listed[0]["state"]["progress"]["attempts"], receiver.calls().len()), (&json!(0), 0));
    ctl(&["calls", "resume", "--http", &engine.http()], 0);
    await_hooks(&engine, 1, 1);
    assert_eq!(receiver.calls()[0][0].headers["idempotency-key"], listed[0]["state"]["progress"]["key"]);
    engine.kill();

    let engine = site.start();
    apply(&engine, withdraw(1, "q", 1));
    await_hooks(&engine, 1, 2);
    engine.stop();
    let engine = restore("second");
    apply(&engine, withdraw(1, "r", 1));
    await_status(&engine, "holds all calls");
    assert_eq!(receiver.calls().len(), 2);
    engine.stop();
}

#[test]
fn i16_an_undo_sends_no_call_again_that_has_left() {
    let receiver = Receiver::start(accept);
    let site = site_for(&receiver);
    let engine = site.start();
    apply(&engine, open(1));
    apply(&engine, withdraw(1, "changed", 1));
    apply(&engine, withdraw(1, "same", 2));
    await_hooks(&engine, 1, 2);
    engine.stop();
    own_ctl(&site, "backup take backups --data data", 0);
    let later = own_ctl(&site, "backup events backups --after 0", 0);
    let mut lines = later.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let mut changed = lines.find(|line| line["event"]["withdraw"].is_object()).unwrap();
    let mut same = lines.find(|line| line["event"]["withdraw"].is_object()).unwrap();
    changed["event"]["withdraw"]["amount"] = 7.into();
    same["key"] = "another key".into();
    fs::write(site.data().with_file_name("corrected"), format!("{changed}\n{same}\n")).unwrap();
    fs::write(site.data().with_file_name("import"), later.lines().nth(1).unwrap()).unwrap();
    let told = own_ctl(&site, "restore backups --without import --data other --replica 0", 11);
    assert!(told.contains("DIFFERS: this call has left, and now"), "{told}");
    fs::remove_dir_all(site.data()).unwrap();
    let told = own_ctl(&site, "restore backups --corrected corrected --data data --replica 0", 11);
    assert!(
        told.contains("DIFFERS: this call has left with another body") && !told.contains("payout:same"),
        "{told}"
    );

    let engine = site.start();
    ctl(&["calls", "resume", "--http", &engine.http()], 0);
    await_counts(&engine, 0, 1);
    let listed = text(&ctl(&["calls", "list", "--http", &engine.http()], 0));
    assert!(listed.contains("payout:changed to payments: parked, because an undo"), "{listed}");
    assert_eq!((&await_hooks(&engine, 1, 1)["paid"], receiver.calls().len()), (&json!(1), 2));
    engine.stop();

    // A resent history makes its calls anew, so its steps stay out.
    let other = site_for(&Receiver::start(accept));
    let engine = other.start();
    let file = site.data().with_file_name("later");
    fs::write(&file, later).unwrap();
    let said = text(&ctl(&["submit", file.to_str().unwrap(), "--resend", "--http", &engine.http()], 0));
    assert!(said.contains("6 internal events and steps of calls are left out"), "{said}");
    assert_eq!(await_hooks(&engine, 1, 2)["paid"], 2);
    engine.stop();
}

#[test]
fn t6_calls_end_while_the_table_of_keys_is_full() {
    let receiver = Receiver::start(accept);
    let site = Site::new(Settings { cores: vec![vec![0]], ..Settings::small() });
    site.application.set(Some("payouts"));
    site.format(&["--warden-capacity", "64", "--entity-capacity", "1Ki"]);
    let engine = site.start();
    apply(&engine, open(1));
    apply(&engine, withdraw(1, "p", 1));
    let is_applied = |account: &u64| {
        post(&engine, None, &json!({"domain": "payouts", "event": open(*account)})).json()["status"]
            == "applied"
    };
    assert!((2..200).take_while(is_applied).count() < 64);
    engine.stop();
    site.more.replace(section(&receiver));
    let engine = site.start();
    assert_eq!(await_hooks(&engine, 1, 1)["paid"], 1);
    engine.stop();
}

#[test]
fn i17_a_stop_waits_for_the_request_that_is_under_way() {
    static STOPPING: Barrier = Barrier::new(2);
    let receiver = Receiver::start(|_, before| {
        // The request has come, and then the replica has heard the signal.
        if before == 0 {
            STOPPING.wait();
            STOPPING.wait();
        }
        Some((402, "no funds".to_owned()))
    });
    let site = site_for(&receiver);
    let mut engine = site.start();
    apply(&engine, open(1));
    apply(&engine, withdraw(1, "p", 1));
    STOPPING.wait();
    engine.terminate();
    engine.wait_until_said("the calls under way may end first", 1);
    STOPPING.wait();
    engine.wait();

    let engine = site.start();
    assert_eq!((&await_hooks(&engine, 1, 1)["refused"], receiver.calls()[0].len()), (&json!(1), 1));
    engine.stop();
}

#[test]
fn i5_each_hook_applies_once_through_kills_and_lost_replies() {
    const ACCOUNTS: u64 = 10;
    let calls = events(3000);
    let kills = (calls / 5000).max(2);
    let each = calls / kills / ACCOUNTS;
    let receiver = Receiver::start(|request, before| {
        accept(request, before)
            .filter(|_| before > 0 || !request.body["iban"].as_str().unwrap().ends_with('7'))
    });
    let settings = Settings { segment_bytes: "16MiB", checkpoint_bytes: "256MiB", ..Settings::small() };
    let cores: &[&[u16]] = &[&[0, 1]];
    let cluster = Cluster::placed(&settings, [(cores, false); 3], |_, _| {});
    let agreed = "--cluster c1 --routing-seed 5 --body-seed 6 --replicas 3 --warden-capacity 1Mi --entity-capacity 1Mi";
    for (replica, site) in cluster.sites.iter().enumerate() {
        site.application.set(Some("payouts"));
        site.more.replace(section(&receiver));
        cluster.format(replica, &agreed.split(' ').collect::<Vec<_>>());
    }
    let mut running = Running::start(&cluster);
    let domain = Typed::<Payouts>::of_version(1).unwrap();
    let submit = |events: Vec<Value>| {
        let payloads = events.iter().map(|event| domain.event_from_json(event).unwrap());
        let events: Vec<NewEvent> =
            payloads.map(|it| NewEvent::new(domain.id(), it.version, it.bytes)).collect();
        assert!(
            cluster.client().submit_in_any_order(&events).unwrap().iter().all(|answer| answer.took_effect())
        );
    };
    submit((0..ACCOUNTS).map(open).collect());
    for round in 0..kills {
        submit((0..each * ACCOUNTS).map(|at| withdraw(at % ACCOUNTS, &format!("{round}-{at}"), 1)).collect());
        let leader = cluster.leader();
        await_hooks(running.engine(leader), 0, round * each + 1);
        running.kill(leader);
        running.spawn_all();
        running.wait_until_serving();
    }
    await_counts(running.engine(cluster.leader()), 0, 0);
    for account in 0..ACCOUNTS {
        let state = await_hooks(running.engine(0), account, kills * each);
        assert_eq!([&state["paid"], &state["balance"]], [kills * each, 1_000_000 - kills * each]);
    }
    let heard = receiver.calls();
    let payouts: BTreeSet<String> = heard.iter().flatten().map(|request| request.body.to_string()).collect();
    assert_eq!(
        [heard.len(), payouts.len()],
        [(kills * each * ACCOUNTS) as usize; 2],
        "one key for each call"
    );
    running.settle();
}
