//! Events that end as `fault` are kept, and an operator reruns or drops them.

use std::process::Command;
use std::time::{Duration, Instant};

use assize_client::NewEvent;
use assize_test_modules::{DOMAIN, DOOMED, Tally};
use assize_test_support::wait::wait_until;
use assize_wire::DomainId;
use assize_wire::failed::FAILED_EVENTS_MAX;
use assize_wire::outcome::Status;
use serde_json::{Value, json};

use super::tools::{beside, run};
use super::{event, publish, submit};
use crate::ctl::{ctl, ctl_json};
use crate::engine::{DEADLINE, Engine};
use crate::faces::{ask, ask_until, ask_with, post, read_answer, send};
use crate::site::{Settings, Site, text};

const JSON: &str = "content-type: application/json\r\n";

/// `add` loops, and soon runs out of fuel.
fn broken() -> Tally {
    let mut tally = Tally::times(0);
    tally.description["fuel"] = 2000.into();
    tally
}

fn encoded(kind: u8, counter: u64, amount: u64) -> NewEvent {
    let id = 1 << 120 | u128::from(counter);
    NewEvent::new(DomainId(DOMAIN), 1, [&[kind][..], &id.to_le_bytes(), &amount.to_le_bytes()].concat())
}

fn total(engine: &Engine, counter: u64) -> Value {
    ask(engine, "GET", &format!("/v1/entities/tally/counter:{counter}")).json()["state"]["total"].clone()
}

fn failed(engine: &Engine, words: &str, code: i32) -> Vec<Value> {
    let line = format!("failed {words} --http {}", engine.http());
    ctl_json(&line.split(' ').collect::<Vec<_>>(), code)
}

fn kept(engine: &Engine) -> Vec<Value> {
    let lines = failed(engine, "list", 0).into_iter();
    lines.map(|mut line| line["event"].take()).filter(Value::is_object).collect()
}

fn order(engine: &Engine, verb: &str, body: &Value) -> Value {
    let path = format!("/v1/failed/{verb}");
    ask_with(engine, "POST", &path, JSON, &body.to_string()).json()
}

/// Until the log has so many events without a domain. Only causes are such events here, from this slot on.
fn await_causes(engine: &Engine, from: &Value, causes: usize) {
    ask_until(engine, &format!("/v1/outcomes?from={from}&follow=false"), |lines| {
        // The other lines are the lengths of chunks.
        let lines = lines.body.lines().filter(|line| line.starts_with('{'));
        let lines = lines.map(|line| serde_json::from_str::<Value>(line).unwrap());
        let is_cause =
            |it: &Value| it["domain"].is_null() && it["transaction"].is_null() && it["number"].is_null();
        lines.filter(is_cause).count() >= causes
    });
}

#[test]
fn i13_a_rerun_takes_effect_once_and_a_retry_still_hears_the_fault() {
    let site = Site::formatted(Settings { cores: vec![vec![0], vec![1]], ..Settings::small() });
    let engine = site.start();
    publish(&engine, &broken());
    let alone = event("add", 1, 1);
    assert_eq!(post(&engine, Some("alone"), &alone).status, 500);
    let whole = json!({"all": [event("count", 1, 0), event("add", 1, 10), event("add", 2, 10)]});
    assert_eq!(post(&engine, Some("whole"), &whole).status, 500);
    let numbered = engine.client().source("till").unwrap().send(&[encoded(0, 1, 100)]).unwrap();
    assert_eq!(numbered[0].status, Status::Fault);
    submit(&engine, "add", 1, 1000);
    submit(&engine, "add", 1, 0);
    engine.kill();

    let engine = site.start();
    let first = kept(&engine);
    assert_eq!((&first[0]["events"], &first[1]["events"]), (&json!([alone]), &whole["all"]));
    assert_eq!((&first[1]["failed"], &first[2]["number"], first.len()), (&json!(1), &json!(1), 5));
    assert!(first.iter().all(|it| it["cause"].as_str().unwrap().contains("fuel")), "I12: {first:?}");
    let status = ask_until(&engine, "/v1/status", |status| status.body.contains("assizectl failed list"));
    assert_eq!(status.json()["alarms"][0]["advisory"], true);

    let id = |event: &Value| event["id"].as_str().unwrap().to_owned();
    let unconfirmed = text(&ctl(&["failed", "rerun", &id(&first[0]), "--http", &engine.http()], 11));
    assert!(
        unconfirmed.contains("may have sent it anew") && unconfirmed.contains(r#""amount":1"#),
        "{unconfirmed}"
    );
    assert_eq!(order(&engine, "rerun", &json!({"ids": [id(&first[0])]}))["status"], 400);
    assert_eq!(failed(&engine, &format!("rerun {} --confirm", id(&first[0])), 11)[0]["status"], "failed");
    let again = kept(&engine).remove(0);
    assert_eq!((&again["reruns"], &again["key"]), (&json!(1), &first[0]["key"]));
    assert_eq!(failed(&engine, &format!("drop {} --confirm", id(&first[3])), 0)[0]["status"], "dropped");

    publish(&engine, &Tally::times(1));
    assert_eq!((total(&engine, 1), kept(&engine).len()), (Value::Null, 4), "I14: nothing runs by itself");
    let orders = json!({"ids": [id(&first[0]), id(&again), id(&first[3])], "confirmed": true});
    let at_once = [(); 4].map(|()| send(&engine, "POST", "/v1/failed/rerun", JSON, &orders.to_string()));
    assert_eq!(at_once.map(|mut stream| read_answer(&mut stream).status), [200; 4]);
    assert_eq!(total(&engine, 1), 1);
    let ends: Vec<Value> =
        failed(&engine, "rerun --all --confirm", 11).iter().map(|it| it["status"].clone()).collect();
    assert_eq!(ends, ["applied", "applied", "rejected"]);
    assert_eq!([total(&engine, 1), total(&engine, 2)], [111, 10]);
    assert_eq!(order(&engine, "rerun", &orders)[1]["status"], "gone");
    assert_eq!(post(&engine, Some("alone"), &alone).status, 500);
    assert_eq!((kept(&engine).len(), total(&engine, 1)), (0, json!(111)));
    ask_until(&engine, "/v1/status", |status| status.json()["alarms"][0]["ended_at_ms"].is_u64());
    engine.stop();
}

#[test]
fn i10_failed_events_and_their_causes_outlast_a_restore_on_other_shards() {
    let mut site = Site::formatted(Settings { cores: vec![vec![0, 1]], ..Settings::small() });
    let engine = site.start();
    let slot = publish(&engine, &broken())["slot"].as_u64().unwrap() + 1;
    // It is stored in several pieces.
    post(&engine, None, &json!({"all": vec![event("add", 9, 1); 200]}));
    (1..8).for_each(|counter| drop(submit(&engine, "add", counter, 1)));
    await_causes(&engine, &json!(slot), 8);
    let before = kept(&engine);
    engine.stop();

    let backups = beside(&site, "backups");
    run(&format!("backup take {backups} --data {}", site.data().display()));
    std::fs::remove_dir_all(site.data()).unwrap();
    run(&format!("restore {backups} --replica 0 --shards 3 --data {}", site.data().display()));
    site.settings.cores = vec![vec![0, 1, 2]];
    let engine = site.start();
    assert_eq!((kept(&engine), before.len()), (before, 8));
    publish(&engine, &Tally::times(1));
    failed(&engine, "rerun --domain tally --confirm", 0);
    assert_eq!((total(&engine, 9), total(&engine, 7), kept(&engine).len()), (json!(200), json!(1), 0));
    engine.stop();
}

#[cfg(feature = "long")]
#[test]
fn i11_a_shard_keeps_its_oldest_failed_events_and_says_that_it_is_full() {
    let site = Site::new(Settings { cores: vec![vec![0]], ..Settings::small() });
    site.format(&["--warden-capacity", "64Ki", "--entity-capacity", "16Ki"]);
    let engine = site.start();
    publish(&engine, &Tally { drops: false, ..Tally::times(1) });
    let drops: Vec<NewEvent> =
        (0..FAILED_EVENTS_MAX as u64 + 3).map(|counter| encoded(1, counter, 0)).collect();
    engine.client().submit(&drops).unwrap();
    let counters =
        kept(&engine).into_iter().map(|it| it["events"][0]["event"]["drop"]["counter"].as_u64().unwrap());
    assert!(counters.eq(0..FAILED_EVENTS_MAX as u64));
    ask_until(&engine, "/v1/status", |status| status.body.contains("no room for more failed events"));
    ask_until(&engine, "/metrics", |metrics| {
        let value = |name: &str| metrics.body.lines().find(|line| line.starts_with(name))?.rsplit(' ').next();
        [value("assize_shard_failed_events{"), value("assize_shard_failed_events_not_kept")]
            == [Some("10000"), Some("3")]
    });
    assert_eq!(failed(&engine, "drop --all --confirm", 0).len(), FAILED_EVENTS_MAX);
    engine.client().submit(&drops[..1]).unwrap();
    assert_eq!(kept(&engine).len(), 1);
    engine.kill();
}

#[test]
fn i10_the_events_of_timers_and_sweeps_are_not_kept_and_a_stuck_timer_is_listed() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let mut tally = Tally { drops: false, ..Tally::times(1).indexed() };
    tally.description["kinds"][0]["timer"] = true.into();
    publish(&engine, &tally);
    submit(&engine, "add", 1, DOOMED);
    submit(&engine, "add", 2, 11);
    tally.description["kinds"][0]["sweeps"] = json!([2]);
    publish(&engine, &tally);
    ask_until(&engine, "/v1/status", |status| status.json()["sweeps"][0]["stuck"].is_string());
    ask_until(&engine, "/v1/failed", |page| page.json()["stuck_timers"][0].is_object());
    let listed = failed(&engine, "list tally", 0);
    assert_eq!((&listed[0]["stuck_timer"]["entity"], listed.len()), (&json!("counter:1"), 1));
    assert!(listed[0]["stuck_timer"]["cause"].as_str().unwrap().starts_with("fault: "), "{listed:?}");
    engine.kill();
}

#[test]
fn i15_a_purge_drops_failed_events_also_after_more_than_a_ttl_of_rest() {
    const NAME: &str = "erase-me@example.org";
    let site = Site::new(Settings::small());
    site.more_domains.set(true);
    site.format(&["--warden-capacity", "1Ki", "--entity-capacity", "1Ki", "--warden-ttl", "1s"]);
    let engine = site.start();
    let scan = json!({"scan": {"parcels": [1], "times": 200}});
    let events = [json!({"label": {"parcel": 1, "address": NAME}}), scan.clone(), scan];
    post(&engine, None, &json!({"all": events.map(|event| json!({"domain": "post", "event": event}))}));
    await_causes(&engine, &json!(0), 1);
    let rested = Instant::now() + Duration::from_millis(1100);
    assert!(kept(&engine)[0]["cause"].as_str().unwrap().contains("at most 255 scans"));
    let has_name = || Command::new("grep").args(["-rqF", NAME]).arg(site.data()).status().unwrap().success();
    assert!(has_name());
    wait_until(DEADLINE, || (Instant::now() > rested).then_some(()))
        .expect("the last slot is older than a TTL");
    let said = text(&ctl(&["purge", "--http", &engine.http()], 0));
    assert!(said.contains("failed events that were dropped: 1"), "{said}");
    assert_eq!((kept(&engine).len(), has_name()), (0, false));
    engine.stop();
}
