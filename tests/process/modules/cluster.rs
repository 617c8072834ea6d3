//! Publishes, faults, indexes, sweeps and going back, in whole programs.

use std::sync::atomic::{AtomicBool, Ordering};

use assize_client::NewEvent;
use assize_test_modules::{DOMAIN, DOOMED, Tally};
use assize_wire::DomainId;
use assize_wire::outcome::Status;
use serde_json::{Value, json};

use super::{back, event, new_key, publish, put, submit};
use crate::cluster::{Cluster, Running};
use crate::engine::Engine;
use crate::faces::{ask, ask_until, post};
use crate::site::{Settings, Site, assize};

fn total(engine: &Engine, counter: u64) -> Value {
    ask(engine, "GET", &format!("/v1/entities/tally/counter:{counter}")).json()["state"]["total"].clone()
}

/// `add` of 1, for the client library.
fn add(counter: u64) -> NewEvent {
    let id = 1 << 120 | u128::from(counter);
    NewEvent::new(DomainId(DOMAIN), 1, [&[0][..], &id.to_le_bytes(), &1_u64.to_le_bytes()].concat())
}

#[test]
fn z12_rules_change_go_back_and_outlast_a_kill() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    for (version, factor) in (1..).zip([1, 10, 100, 1000]) {
        assert_eq!(publish(&engine, &Tally::times(factor))["version"], version);
        submit(&engine, "add", 7, 1);
    }
    assert_eq!(publish(&engine, &Tally::times(1000))["slot"], Value::Null, "it is in force already");
    assert_eq!(back(&engine, 4).json()["version"], 5);
    assert_eq!(back(&engine, 4).status, 409, "a retry does not go back twice");
    submit(&engine, "add", 7, 2);
    engine.kill();

    let engine = site.start();
    assert_eq!(total(&engine, 7), 1311);
    assert_eq!(back(&engine, 5).json()["version"], 6);
    submit(&engine, "add", 7, 3);
    assert_eq!(total(&engine, 7), 1341);
    assert!(back(&engine, 6).json()["detail"].as_str().unwrap().contains("no earlier module"));
    engine.stop();
}

#[test]
fn z5_a_refused_module_leaves_nothing_in_the_log() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let first = publish(&engine, &Tally::times(1));
    let mut narrower = Tally::times(2);
    narrower.description["kinds"][0]["fields"][0]["holds"] = json!({"unsigned": 32});
    let mut bundled = Tally::times(2);
    bundled.description["name"] = json!("inventory");
    for (name, file, status, cause) in [
        ("tally", b"fn main() {}".to_vec(), 422, ".wasm"),
        ("other", Tally::times(2).file(), 422, "the rules of `tally`"),
        ("tally", narrower.file(), 409, "`counter.total` was u64, and is u32"),
        ("inventory", bundled.file(), 409, "no module can take the place"),
    ] {
        let answer = put(&engine, name, &file);
        assert!(
            answer.status == status && answer.json()["detail"].as_str().unwrap().contains(cause),
            "{}",
            answer.json()
        );
    }
    let next = engine.client().submit(&[add(1)]).unwrap().remove(0);
    assert_eq!(
        next.position.slot.0,
        first["slot"].as_u64().unwrap() + 2,
        "only the event that confirms the first lies between"
    );
    engine.stop();
}

#[test]
fn z6_no_client_submits_to_the_catalog() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    publish(&engine, &Tally::times(1));
    let seal = 2 << 120 | u128::from(DOMAIN) << 80 | 1 << 64;
    let removal = NewEvent::new(DomainId(255), 1, [&[2][..], &seal.to_le_bytes(), &[1]].concat());
    assert_eq!(engine.client().submit(&[removal]).unwrap()[0].status, Status::Invalid);
    engine.stop();
}

#[test]
fn z11_a_new_index_is_whole_before_its_code_runs_and_a_sweep_runs_once() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    publish(&engine, &Tally::times(1));
    for (counter, amount) in (1..).zip([30, 11, 20, DOOMED]) {
        submit(&engine, "add", counter, amount);
    }
    let totals = |page: Value| -> Value {
        page["entities"].as_array().unwrap().iter().map(|entity| entity["state"]["total"].clone()).collect()
    };
    let path = "/v1/entities/tally?index=by_total";
    let mut tally = Tally::times(1).indexed();
    assert_eq!(put(&engine, "tally", &tally.file()).status, 202);
    let early = ask(&engine, "GET", path).body;
    assert!(early.contains("this index is not in force yet"), "{early}");
    assert_eq!(publish(&engine, &tally)["version"], 3);
    assert_eq!(totals(ask(&engine, "GET", path).json()), json!([11, 20, 30, DOOMED]));

    tally.description["kinds"][0]["sweeps"] = json!([2]);
    tally.description["kinds"][0]["timer"] = json!(true);
    publish(&engine, &tally);
    publish(&engine, &Tally { factor: 5, ..tally.clone() });
    ask_until(&engine, path, |page| totals(page.json()) == json!([20, 30]));
    submit(&engine, "add", 3, 3);
    for factor in [6, 7] {
        assert_eq!(put(&engine, "tally", &Tally { factor, ..tally.clone() }.file()).status, 200);
    }
    assert_eq!(totals(ask(&engine, "GET", path).json()), json!([30, 35]));
    engine.stop();
}

#[test]
fn z11_a_stuck_sweep_lets_only_its_mend_pass_and_outlasts_going_back() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    publish(&engine, &Tally::times(1).indexed());
    submit(&engine, "add", 1, 11);
    submit(&engine, "add", 2, 20);
    let mut sweeping = Tally::times(1).indexed();
    sweeping.description["kinds"][0]["sweeps"] = json!([2]);
    let await_stuck = |version: u64| {
        ask_until(&engine, "/v1/status", |status| {
            let sweep = &status.json()["sweeps"][0];
            sweep["version"] == version && sweep["stuck"].is_string()
        })
    };
    for version in [2, 3] {
        publish(&engine, &Tally { factor: version, drops: false, ..sweeping.clone() });
        await_stuck(version);
    }
    assert_eq!(put(&engine, "tally", &Tally::times(4).indexed().file()).status, 409, "it lacks the sweep");
    assert_eq!(back(&engine, 3).json()["version"], 4);
    await_stuck(4);
    publish(&engine, &sweeping);
    ask_until(&engine, "/v1/entities/tally/counter:1", |counter| counter.status == 404);
    assert_eq!(total(&engine, 2), 20);
    engine.stop();
}

#[test]
fn z15_a_publish_warns_when_history_cannot_grow_with_the_disk() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut tally = Tally::times(1);
    let is_warned = |tally: &Tally| {
        std::fs::write(&file, tally.file()).unwrap();
        let ended =
            assize().arg("publish").arg(file.path()).args(["--http", &engine.http()]).output().unwrap();
        assert!(ended.status.success(), "{ended:?}");
        String::from_utf8_lossy(&ended.stderr).contains("--entity-capacity unlimited")
    };
    assert!(!is_warned(&tally));
    let mut entry = tally.description["kinds"][0].clone();
    entry["number"] = json!(2);
    entry["name"] = json!("entry");
    entry["history"] = json!(true);
    tally.description["kinds"].as_array_mut().unwrap().push(entry);
    assert!(is_warned(&tally));
    engine.stop();
}

#[test]
fn z2_a_transaction_has_ten_million_in_all() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    for (tally, before) in [(Tally::times(1), 0), (Tally::times(1).indexed(), 1)] {
        publish(&engine, &tally);
        for (spins, status) in [(11, json!("applied")), (12, json!(500))] {
            let members = [vec![event("add", 1, 1)], vec![event("spin", 1, 900_000); spins]].concat();
            let answer = post(&engine, Some(&new_key()), &json!({"all": members})).json();
            assert_eq!(answer["status"], status, "{answer}");
        }
        assert_eq!(total(&engine, 1), before + 1);
    }
    engine.stop();
}

#[test]
fn z9_while_every_event_loops_the_leader_stays_and_goes_back() {
    let cluster = Cluster::formatted();
    // That is the slowest case, and each module begins so.
    for site in &cluster.sites {
        site.more.borrow_mut().push_str("[modules]\ninterpret = true\n");
    }
    let mut running = Running::start(&cluster);
    let leader = running.engine(cluster.leader());
    publish(leader, &Tally::times(1));
    publish(leader, &Tally::times(0));
    let mut client = cluster.client();
    let flood = std::thread::spawn(move || client.submit(&(0..4000).map(add).collect::<Vec<_>>()).unwrap());
    leader.wait_until_said("domain-fault", 1);
    let answer = back(leader, 2).json();
    assert_eq!(answer["version"], 3, "{answer}");
    let answers = flood.join().unwrap();
    assert!(!leader.said().contains("described/"), "a fault names a file of the engine");
    let count = |status| answers.iter().filter(|answer| answer.status == status).count();
    assert!((1..2000).contains(&count(Status::Fault)), "{} events were let in", count(Status::Fault));
    assert_eq!(count(Status::Fault) + count(Status::Applied), 4000);
    running.settle();
}

#[test]
fn z19_only_the_run_that_counts_prints_its_lines() {
    const COUNTERS: u64 = 12_000;
    let site = crate::memory::small_site(Settings::small());
    let engine = site.start();
    let mut tally = Tally::times(1).indexed();
    tally.items = r#"(import "assize" "log" (func $log (param i32 i32 i32 i32) (result i32)))
        (data (i32.const 60000) "here\n\1b[2J")"#
        .into();
    // While the counter comes from the disk, a run sees none and prints an empty line.
    tally.custom = "(drop (call $log (i32.const 60000)
        (i32.add (call $get (i32.const 1) (i32.const 1025) (i32.const 61000) (i32.const 0)) (i32.const 1))
        (i32.const 0) (i32.const 0))) i64.const 0"
        .into();
    publish(&engine, &tally);
    engine.client().submit(&(0..COUNTERS).map(add).collect::<Vec<_>>()).unwrap();
    let mut expected = String::new();
    for counter in (0..COUNTERS).step_by(400) {
        let answer = submit(&engine, "custom", counter, 1);
        expected += &format!("slot {}  {}  here  [2J\n", answer["slot"], answer["key"].as_str().unwrap());
    }
    submit(&engine, "spin", 0, 0);
    let logs = assize().args(["logs", "tally", "--no-follow", "--http", &engine.http()]).output().unwrap();
    let printed = String::from_utf8(logs.stdout).unwrap();
    let last = printed.strip_prefix(&expected).unwrap_or_else(|| panic!("{printed}\nand not\n{expected}"));
    assert!(last.contains("fault: the rules have used up their fuel") && last.lines().count() == 1, "{last}");
    let other =
        assize().args(["logs", "inventory", "--no-follow", "--http", &engine.http()]).output().unwrap();
    assert!(String::from_utf8(other.stderr).unwrap().contains("inventory is compiled into the replicas"));
    engine.stop();
}

/// `ASSIZE_PUBLISHES=100` makes a long run of it.
#[test]
fn z4_both_runtimes_take_publishes_under_load_and_kills() {
    let publishes: u64 = std::env::var("ASSIZE_PUBLISHES").map_or(8, |count| count.parse().unwrap());
    let cluster = Cluster::for_events(4_000_000);
    cluster.sites[1].more.borrow_mut().push_str("[modules]\ninterpret = true\n");
    // A module that reaches needs more room for its changes, so the stripes of all replicas shrink meanwhile.
    cluster.sites[2].more.borrow_mut().push_str("[outcomes]\nchanges = true\n");
    let mut running = Running::start(&cluster);
    let mut switches =
        vec![publish(running.engine(cluster.leader()), &Tally::times(1))["slot"].as_u64().unwrap()];
    static IS_OVER: AtomicBool = AtomicBool::new(false);
    static PAUSE: std::sync::Mutex<()> = std::sync::Mutex::new(());
    let mut client = cluster.client();
    let load = std::thread::spawn(move || {
        let mut slots = Vec::new();
        while !IS_OVER.load(Ordering::Relaxed) {
            drop(PAUSE.lock());
            let answers = client.submit(&(0..20).map(add).collect::<Vec<_>>()).unwrap();
            slots.push(answers[0].position.slot.0);
        }
        slots
    });
    for factor in 2..=publishes {
        let leader = cluster.leader();
        let victim = (leader + factor as usize / 3) % 3;
        let kills = factor % 3 == 0 || factor == 2;
        if kills {
            running.kill(victim);
        }
        let mut tally = Tally::times(factor);
        tally.description["events"][0]["reach"] = json!((factor > publishes / 2).then_some(8));
        switches.push(publish(running.engine(cluster.leader()), &tally)["slot"].as_u64().unwrap());
        if kills {
            // Each start replays all load so far. With load during every start, a long run's log would keep doubling.
            let _paused = (factor > 8).then(|| PAUSE.lock());
            running.spawn(victim);
            running.engine(victim).wait_until_serving();
        }
    }
    IS_OVER.store(true, Ordering::Relaxed);
    let factor_at = |slot: u64| switches.iter().filter(|switch| **switch < slot).count();
    let expected: usize = load.join().unwrap().into_iter().map(factor_at).sum();
    assert_eq!(total(running.engine(cluster.leader()), 0), expected);
    running.settle();
}
