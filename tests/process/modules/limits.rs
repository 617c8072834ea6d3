//! No module and no publish ends a replica or holds it, and each refusal names its cause.

use std::net::TcpStream;

use assize_client::NewEvent;
use assize_test_modules::{DOMAIN, Tally};
use assize_test_support::wait::wait_until;
use assize_wire::DomainId;
use serde_json::json;

use super::{event, new_key, publish, put, send, submit};
use crate::cluster::namespaces::{SmallDisk, in_namespaces};
use crate::engine::{DEADLINE, Engine};
use crate::faces::{ask, ask_until, ask_with, post};
use crate::site::{Settings, Site, assize, text};

/// A loop without end whose fuel lasts for many seconds in the interpreter.
fn slow_loop() -> String {
    format!("(loop (drop (i64.reinterpret_f64 (f64.load (i32.const 64)) {})) (br 0))", "f64.sqrt ".repeat(58))
}

fn slow_tally() -> Tally {
    let mut tally = Tally { custom: format!("{} i64.const 0", slow_loop()), ..Tally::times(1) };
    tally.description["fuel"] = json!(10_000_000);
    tally
}

fn site_with(runtime: &str) -> Site {
    let site = Site::formatted(Settings::small());
    site.more
        .replace(format!("modules.interpret = {}\nhttp.request_timeout = '120s'", runtime == "interpreter"));
    site
}

fn runtimes() -> impl Iterator<Item = &'static str> {
    ["interpreter"].into_iter().chain(assize_module::HAS_COMPILER.then_some("compiler"))
}

fn await_runtime(engine: &Engine, runtime: &str) {
    ask_until(engine, "/v1/domains/tally", |domain| domain.json()["module"]["runtime"] == runtime);
}

/// One that takes about so many entities.
fn tally_of(entities: usize, factor: u64) -> Tally {
    Tally { items: format!("(data {:?})", "a".repeat(128 * entities)), ..Tally::times(factor) }
}

fn version(engine: &Engine) -> u64 {
    ask(engine, "GET", "/v1/domains/tally").json()["versions"]
        .as_array()
        .unwrap()
        .last()
        .unwrap()
        .as_u64()
        .unwrap()
}

#[test]
fn z26_a_slow_query_ends_by_its_fuel() {
    for runtime in runtimes() {
        let site = site_with(runtime);
        let engine = site.start();
        let mut tally = slow_tally();
        tally.description["fuel"] = json!(5_000_000);
        tally.description["events"][6]["reach"] = json!(0);
        publish(&engine, &tally);
        await_runtime(&engine, runtime);
        let mut query = event("custom", 1, 1);
        // On a busy host it outlasts the patience of the server's own client, which this way does not use.
        query["consistency"] = json!("local");
        let query = query.to_string();
        let answer = ask_with(&engine, "POST", "/v1/queries", "content-type: application/json\r\n", &query);
        assert!(answer.status == 422 && answer.body.contains("fault"), "{}", answer.body);
        assert_eq!(submit(&engine, "add", 1, 1)["status"], "applied");
        let lines = ask(&engine, "GET", "/v1/domains/tally/logs").body;
        assert!(lines.contains("used up their fuel"), "{lines}");
        assert!(!engine.said().contains("hangs"), "{}", engine.said());
        engine.stop();
    }
}

#[test]
fn z26_slow_events_are_named_and_the_replica_stays_healthy() {
    let site = site_with("interpreter");
    let mut engine = site.start();
    publish(&engine, &slow_tally());
    let mut client = engine.client();
    let payload = [&[6][..], &(1_u128 << 120).to_le_bytes(), &[0; 8]].concat();
    let slow = NewEvent::new(DomainId(DOMAIN), 1, payload);
    std::thread::spawn(move || client.submit(&[slow]));
    engine.wait_until_said("while it evaluates an event (domain ", 1);
    let said = engine.said();
    assert!(said.contains("(domain tally, variant custom, slot "), "{said}");
    assert!(said.contains("--back --domain tally") && !said.contains("[faults]"), "{said}");
    assert_eq!(ask(&engine, "GET", "/healthz").status, 200);
    ask_until(&engine, "/v1/status", |status| status.json()["alarms"].to_string().contains("--back"));
    engine.kill();
}

#[test]
fn z23_a_module_that_is_too_much_for_the_compiler_stays_interpreted() {
    const LOCALS: usize = 4000;
    let each = |code: &str| String::from_iter((0..LOCALS).map(|local| code.replace('#', &local.to_string())));
    let items = format!(
        "(func (param i32) (result i32) (local {}) (block {} {}) i32.const 0 {})",
        "i32 ".repeat(LOCALS),
        "(br_if 0 (local.get 0))".repeat(40_000),
        each("(local.set # (i32.load (i32.const #)))"),
        each("(i32.add (local.get #))"),
    );
    for runtime in runtimes() {
        let site = Site::new(Settings::small());
        site.more.replace(format!("modules.interpret = {}", runtime == "interpreter"));
        site.format(&["--warden-capacity", "16Ki", "--entity-capacity", "16Ki"]);
        let engine = site.start();
        let peak_mib = || {
            let status = std::fs::read_to_string(format!("/proc/{}/status", engine.id())).unwrap();
            let kib = status.split_once("VmHWM:").unwrap().1.split_whitespace().next().unwrap();
            kib.parse::<u64>().unwrap() >> 10
        };
        let before = peak_mib();
        publish(&engine, &Tally { items: items.clone(), ..Tally::times(1) });
        let has_ended = || {
            assert!(peak_mib() < before + 256, "the replica has grown from {before} MiB");
            (runtime == "interpreter" || engine.said().contains("a module stays interpreted")).then_some(())
        };
        wait_until(10 * DEADLINE, has_ended).expect("the compiler gives up");
        assert_eq!(submit(&engine, "add", 1, 1)["status"], "applied");
        await_runtime(&engine, "interpreter");
        publish(&engine, &Tally::times(2));
        await_runtime(&engine, runtime);
        engine.stop();
    }
}

#[test]
fn z27_a_transaction_without_fuel_names_the_limit_and_the_figure() {
    for runtime in runtimes() {
        let site = site_with(runtime);
        let mut engine = site.start();
        for (tally, faults) in [(Tally::times(1), 1), (Tally::times(1).indexed(), 2)] {
            publish(&engine, &tally);
            await_runtime(&engine, runtime);
            let words = "the transaction has used 10800048 fuel up to this event, and the limit is 10000000";
            let key = new_key();
            for _first_and_retry in 0..2 {
                let answer = post(&engine, Some(&key), &json!({"all": vec![event("spin", 1, 900_000); 13]}));
                let is_named = answer.body.contains("all[11]") && answer.body.contains(words);
                assert!(answer.status == 500 && is_named, "{}", answer.body);
            }
            engine.wait_until_said(words, faults);
            assert_eq!(ask(&engine, "GET", "/v1/domains/tally/logs").body.matches(words).count(), faults);
        }
        engine.stop();
    }
}

#[test]
fn z28_a_module_that_does_not_fit_is_refused_before_anything_is_stored() {
    let site = Site::new(Settings::small());
    site.format(&["--warden-capacity", "16Ki", "--entity-capacity", "1000"]);
    let engine = site.start();
    publish(&engine, &tally_of(600, 1));
    let answer = put(&engine, "tally", &tally_of(600, 2).file());
    let names_figures = answer.body.contains("needs 6") && answer.body.contains("of its 1000");
    assert!(answer.status == 409 && names_figures, "{}", answer.body);
    assert_eq!(publish(&engine, &tally_of(200, 3))["version"], 2);
    for counter in 0..12 {
        assert_eq!(submit(&engine, "add", counter, 1)["status"], "applied");
    }
    engine.stop();
}

#[test]
fn z29_a_publish_on_a_full_disk_is_refused_and_does_not_come_into_force_later() {
    let test = "modules::limits::z29_a_publish_on_a_full_disk_is_refused_and_does_not_come_into_force_later";
    in_namespaces(test, || {
        let site = Site::new(Settings::small());
        let disk = SmallDisk::mount(&site.data(), 256 << 20);
        site.more.replace(crate::memory::LEAST.to_owned());
        site.format(&[]);
        let engine = site.start();
        let mut in_force = publish(&engine, &Tally::times(1))["version"].as_u64().unwrap();
        disk.fill();
        // The space that the logs have prepared may take a few.
        let mut answers = (2..20).map(|factor| put(&engine, "tally", &tally_of(14_000, factor).file()));
        let refusal = answers.find(|answer| {
            in_force += u64::from(answer.status == 200);
            answer.status != 200
        });
        let refusal = refusal.expect("the disk takes no more");
        assert!(refusal.status == 409 && refusal.body.contains("the disk has no space"), "{}", refusal.body);
        disk.relieve();
        wait_until(DEADLINE, || (submit(&engine, "add", 1, 1)["status"] == "applied").then_some(())).unwrap();
        assert_eq!(version(&engine), in_force);
        publish(&engine, &Tally::times(100));
        assert_eq!(super::back(&engine, version(&engine)).status, 200);
        assert_eq!(
            submit(&engine, "add", 2, 1)["response"],
            in_force,
            "the factor of each version is its number"
        );
    });
}

#[test]
fn z29_a_publish_whose_caller_has_gone_orders_no_switch() {
    let site = site_with("interpreter");
    let engine = site.start();
    publish(&engine, &Tally::times(1));
    // The leader calls this export when it checks the file, until its fuel is used up.
    let items = r#"(func (export "overflow") (param i32 i64) (result i64) (loop (br 0)) i64.const 0)"#.into();
    let caller: TcpStream = send(&engine, "tally", &Tally { items, ..Tally::times(2) }.file());
    assert_eq!(version(&engine), 1);
    drop(caller);
    assert_eq!(publish(&engine, &Tally::times(3))["version"], 2);
    engine.stop();
}

#[test]
fn z30_a_second_back_needs_the_version_that_it_leaves() {
    let site = site_with("interpreter");
    let engine = site.start();
    for factor in 1..=3 {
        publish(&engine, &Tally::times(factor));
    }
    let back = |engine: &Engine, more: &[&str]| {
        let arguments = ["publish", "--back", "--domain", "tally", "--http", &engine.http()];
        assize().args(arguments).args(more).output().unwrap()
    };
    assert!(back(&engine, &[]).status.success());
    engine.stop();
    let engine = site.start();
    let again = back(&engine, &[]);
    assert!(again.status.code() == Some(1) && text(&again).contains("--from 4"), "{}", text(&again));
    assert_eq!(submit(&engine, "add", 1, 1)["response"], 2);
    assert!(back(&engine, &["--from", "4"]).status.success());
    assert_eq!(submit(&engine, "add", 2, 1)["response"], 1);
    publish(&engine, &Tally::times(5));
    assert!(back(&engine, &[]).status.success());
    engine.stop();
}
