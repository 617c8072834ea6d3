//! Types that change under a replica that runs. The module is `meters`.

use std::fs;
use std::net::Ipv4Addr;
use std::sync::Arc;

use assize_client::NewEvent;
use assize_domain::{DomainRegistry, LogicVersions};
use assize_node::access::{Caller, EventName, Right};
use assize_test_modules::meters::{Amount, Meters, Number};
use assize_wire::outcome::Status;
use assize_wire::{DomainId, EntityId};
use serde_json::{Value, json};

use super::tools::{beside, run};
use super::{new_key, put};
use crate::ctl::ctl_json;
use crate::engine::Engine;
use crate::faces::{Answer, ask, ask_until, post};
use crate::site::{Settings, Site, assize, text};

/// Repeats the request until it is decided.
fn try_publish(engine: &Engine, meters: &Meters) -> Answer {
    loop {
        let answer = put(engine, "meters", &meters.file());
        if answer.status != 202 {
            return answer;
        }
        await_walk(engine);
    }
}

#[track_caller]
pub(super) fn publish(engine: &Engine, meters: &Meters) {
    let answer = try_publish(engine, meters);
    assert_eq!(answer.status, 200, "{}", answer.body);
}

/// Returns when its walk has ended, too. Only then a module without its function is taken.
pub(super) fn finish(engine: &Engine, meters: &Meters) {
    publish(engine, meters);
    publish(engine, &Meters { former: None, ..meters.clone() });
}

pub(super) fn await_walk(engine: &Engine) {
    ask_until(engine, "/v1/status", |status| status.json()["sweeps"][0].is_null());
}

fn send(engine: &Engine, key: &str, event: Value) -> Value {
    post(engine, Some(key), &json!({"domain": "meters", "event": event})).json()
}

fn add(engine: &Engine, meter: u64, amount: u64) -> Value {
    send(engine, &new_key(), json!({"add": {"meter": meter, "amount": amount}}))
}

fn state(engine: &Engine, name: &str) -> Value {
    ask(engine, "GET", &format!("/v1/entities/meters/{name}")).json()["state"].clone()
}

pub(super) fn listed(engine: &Engine, options: &[&str]) -> Vec<Value> {
    let all = ctl_json(&[&["list", "meters", "--http", &engine.http()], options].concat(), 0);
    all.into_iter().map(|entity| entity["state"].clone()).collect()
}

/// With the first version, in which each meter has its number as its total.
fn started(first: &Meters, meters: u64) -> (Site, Engine) {
    let site = Site::formatted(Settings { cores: vec![vec![0, 1]], ..Settings::small() });
    let engine = site.start();
    publish(&engine, first);
    let event = |meter| json!({"domain": "meters", "event": {"add": {"meter": meter, "amount": meter}}});
    assert!(
        post(&engine, None, &(1..=meters).map(event).collect())
            .json()
            .as_array()
            .unwrap()
            .iter()
            .all(|it| it["status"] == "applied")
    );
    (site, engine)
}

fn in_cents(first: Meters, fails_at: u64) -> Meters {
    let mut new = first.migrated(vec![Number::of("cents", 8, 0), Number::of("tier", 1, 7)], 0, 100);
    new.former.as_mut().unwrap().fails_at = fails_at;
    new
}

#[test]
fn z39_old_clients_go_on_after_renames_and_retries_keep_their_answers() {
    let mut meters = Meters::first();
    let (_site, engine) = started(&meters, 2);
    let old = json!({"add": {"meter": 1, "amount": 4}});
    let dropped = send(&engine, "dropped", json!({"drop": {"meter": 2}}));
    send(&engine, "added", old.clone());
    meters.kind.change("gauge");
    meters.event.change("raise");
    meters.state.fields[0].name.change("sum");
    meters.state.fields[1].is_retired = true;
    meters.is_drop_retired = true;
    meters.response_bytes = Some(16);
    meters.amounts[0].factor = 10;
    meters.amounts.push(Amount { name: "tenths".into(), bytes: 8, factor: 1 });
    publish(&engine, &meters);

    let retry = send(&engine, "added", old.clone());
    assert_eq!((&retry["duplicate"], &retry["response"]), (&json!(true), &json!(5)));
    assert_eq!(send(&engine, "dropped", json!({"drop": {"meter": 2}}))["slot"], dropped["slot"]);
    assert_eq!(send(&engine, &new_key(), json!({"drop": {"meter": 1}}))["reason_name"], "retired");
    assert_eq!(send(&engine, &new_key(), old)["response"], 45);
    assert_eq!(send(&engine, &new_key(), json!({"raise": {"meter": 1, "tenths": 1}}))["response"], 46);
    let expected = json!({"id": 1, "sum": 46, "total": 46, "note": ""});
    assert_eq!([state(&engine, "meter:1"), state(&engine, "gauge:1")], [expected.clone(), expected.clone()]);
    for options in [["--kind", "meter"], ["--prefix", "meter:1"]] {
        assert_eq!(listed(&engine, &options), std::slice::from_ref(&expected));
    }
    let mistake = send(&engine, &new_key(), json!({"add": {"meter": 1, "amount": "x"}}));
    assert!(mistake["detail"].as_str().unwrap().contains(".amount: "), "{mistake}");

    let domain = ask(&engine, "GET", "/v1/domains/meters").json();
    assert_eq!(domain["schema"]["event"]["anyOf"].as_array().unwrap().len(), 2, "`raise` and `inspect`");
    let mut domains = DomainRegistry::new();
    domains.adopt(
        assize_module::described(domain["description"].to_string().as_bytes(), 2).unwrap(),
        &LogicVersions::NONE,
    );
    let domains = Arc::new(domains);
    let right = Right::SubmitEvent(EventName::of("meters.add").unwrap());
    let caller = Caller { may: vec![right], ..Caller::trusted(Ipv4Addr::LOCALHOST.into()) };
    assert_eq!(
        [0, 1].map(|event| caller.check_event(DomainId(702), 1, &[event], &domains).is_ok()),
        [true, false]
    );

    let bytes = [&[0][..], &(1_u128 << 120 | 1).to_le_bytes(), &1_u64.to_le_bytes()].concat();
    let statuses = [1, 2, 3].map(|layout| {
        engine.client().submit(&[NewEvent::new(DomainId(702), layout, bytes.clone())]).unwrap()[0].status
    });
    assert_eq!(statuses, [Status::Invalid, Status::Applied, Status::Invalid]);
}

#[test]
fn z41_a_failed_event_stays_kept_while_its_layout_is_retired() {
    let first = Meters { indexes: vec![("by_amount".into(), 0)], ..Meters::first() };
    let (_site, engine) = started(&first, 1);
    assert_eq!(put(&engine, "meters", &in_cents(first.clone(), 1000).file()).status, 202);
    assert_eq!(add(&engine, 1, 999)["status"], 500);
    let mut meters = first;
    meters.amounts.push(Amount { name: "cents".into(), bytes: 8, factor: 1 });
    publish(&engine, &meters);
    publish(&engine, &Meters { has_event_functions: false, ..meters.clone() });
    let rerun = |code| ctl_json(&["failed", "rerun", "--all", "--confirm", "--http", &engine.http()], code);
    assert_eq!(rerun(11)[0]["status"], "kept");
    publish(&engine, &meters);
    assert_eq!(rerun(0)[0]["status"], "applied");
}

#[test]
fn z46_a_migration_that_fails_for_an_entity_is_refused_and_a_dry_run_shows_each_failure() {
    let (site, engine) = started(&Meters::first(), 40);
    add(&engine, 3, 10);
    let failing = in_cents(Meters::first(), 13);
    let refused = try_publish(&engine, &failing);
    assert!(
        refused.status == 409 && refused.body.contains("the migration of `meter` from layout 1 has failed"),
        "{}",
        refused.body
    );
    assert_eq!(state(&engine, "meter:13")["total"], 13);

    let (backups, file) = (beside(&site, "backups"), beside(&site, "new.wasm"));
    run(&format!("backup take {backups} --data {}", site.data().display()));
    let tried = |meters: &Meters| {
        fs::write(&file, meters.file()).unwrap();
        text(&assize().args(["publish", &file, "--try", &backups]).output().unwrap())
    };
    let said = tried(&failing);
    for words in
        ["meter:3", "meter:13", "fails for 2 of 40 entities", "\"cents\":", "`--back` will not be possible"]
    {
        assert!(said.contains(words), "no {words} in {said}");
    }
    let said = tried(&Meters::first().migrated(vec![Number::of("total", 16, 0)], 0, 1));
    assert!(said.contains("succeeds for all 40 entities") && said.contains("0 of 41 events"), "{said}");

    publish(&engine, &in_cents(Meters::first(), 0));
    assert_eq!(state(&engine, "meter:13"), json!({"id": 13, "cents": 1300, "tier": 7, "note": ""}));
    // The fields, and the mark of their layout.
    let read = engine.client().read(DomainId(702), &[EntityId(1 << 120 | 2)]).unwrap();
    assert_eq!(read, [Some([&200_u64.to_le_bytes()[..], &[7, 0, 2]].concat())]);
}

#[test]
fn z42_a_migration_that_fails_behind_the_switch_loses_nothing_and_a_mended_one_is_taken() {
    let mut meters = Meters::first();
    let (_site, engine) = started(&meters, 300);
    // Only a function that takes over a walk gets past the leader's search. The walk may end before that.
    loop {
        meters = meters.clone().migrated(meters.state.fields.clone(), 0, 1);
        publish(&engine, &meters);
        let mut failing = meters.clone();
        failing.former.as_mut().unwrap().fails_at = 13;
        publish(&engine, &failing);
        if state(&engine, "meter:13")["total"].is_null() {
            break;
        }
    }
    let old = json!({"total": 13, "tier": 7, "note": ""});
    assert_eq!(
        state(&engine, "meter:13"),
        json!({"id": 13, "$layout": meters.state.number - 1, "$state": old})
    );
    assert_eq!((&add(&engine, 13, 1)["status"], &add(&engine, 14, 1)["response"]), (&json!(500), &json!(15)));
    ask_until(&engine, "/v1/status", |status| {
        status.json()["sweeps"][0]["stuck"].as_str().is_some_and(|why| why.contains("meter:13"))
    });
    let refused = put(&engine, "meters", &Meters { former: None, ..meters.clone() }.file());
    assert!(refused.status == 409 && refused.body.contains("keep the function"), "{}", refused.body);
    finish(&engine, &meters);
    assert_eq!(add(&engine, 13, 1)["response"], 14);
}

#[test]
fn z44_a_function_that_takes_over_keeps_the_indexed_values() {
    let mut meters = Meters { indexes: vec![("by_total".into(), 0)], ..Meters::first() };
    let (_site, engine) = started(&meters, 300);
    // The walk may end first, and then no entity is left for that function.
    let refused = loop {
        meters = meters.clone().migrated(meters.state.fields.clone(), 0, 1);
        publish(&engine, &meters);
        let mut other = meters.clone();
        other.former.as_mut().unwrap().factor = 2;
        let answer = try_publish(&engine, &other);
        if answer.status != 200 {
            break answer.body;
        }
        finish(&engine, &other);
        assert_eq!(listed(&engine, &["--index", "by_total"])[299]["total"], 300);
    };
    assert!(refused.contains("changes a field of the index `by_total`"), "{refused}");
}

#[test]
fn z44_an_index_that_a_migration_changes_is_whole_at_the_switch_or_emptied_again() {
    let first = Meters { indexes: vec![("by_amount".into(), 0)], ..Meters::first() };
    let (site, engine) = started(&first, 200);
    let pages = |engine: &Engine| {
        let shards = ask(engine, "GET", "/v1/status").json()["shards"].clone();
        shards[1]["entities"].as_u64().unwrap()
    };
    let amounts = |name: &str| {
        Vec::from_iter(listed(&engine, &["--index", "by_amount"]).iter().map(|it| it[name].as_u64().unwrap()))
    };
    let before = pages(&engine);
    assert_eq!(put(&engine, "meters", &in_cents(first.clone(), 1000).file()).status, 202);
    assert_eq!(add(&engine, 1, 999)["status"], 500, "the index would lack it");
    assert_eq!(add(&engine, 1, 200)["response"], 201);
    assert_eq!(amounts("total"), Vec::from_iter(2..=201));
    publish(&engine, &first);
    assert!(pages(&engine).abs_diff(before) < 5, "{before}");

    let new = in_cents(first, 0);
    publish(&engine, &new);
    assert_eq!(amounts("cents"), Vec::from_iter((2..=201).map(|total| 100 * total)));
    let without = Meters { indexes: Vec::new(), ..new };
    publish(&engine, &without);
    publish(&engine, &without);
    let description = ask(&engine, "GET", "/v1/domains/meters").json()["description"].clone();
    assert!(description["kinds"][0]["emptying"].is_null(), "{description}");
    engine.stop();
    // A restore fails if any page belongs to no entity.
    crate::applications::resharding::reshard(&mut [site], 1);
}

#[test]
fn z43_an_index_is_dropped_and_a_project_checks_its_types_without_a_cluster() {
    let (site, engine) = started(&Meters::first(), 1);
    let project = beside(&site, "project");
    fs::create_dir_all(format!("{project}/src")).unwrap();
    fs::write(format!("{project}/src/rules.ts"), "const app = domain(\"meters\", {").unwrap();
    let run = |meters: &Meters, arguments: &[&str], code: i32| {
        fs::write(format!("{project}/new.wasm"), meters.file()).unwrap();
        let output = assize().args(arguments).arg("new.wasm").current_dir(&project).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{}", text(&output));
        text(&output)
    };
    assert!(
        run(&Meters::first(), &["publish", "--check"], 2).contains("published-types.json cannot be read")
    );
    let indexed = Meters { indexes: vec![("by_total".into(), 0)], ..Meters::first() };
    run(&indexed, &["publish", "--http", &engine.http()], 0);
    let said = run(&Meters::first(), &["publish", "--http", &engine.http()], 0);
    assert!(said.contains("is dropped") && said.contains("version 5 of meters is in force"), "{said}");
    engine.stop();

    assert!(run(&Meters::first(), &["publish", "--check"], 0).contains("are the published ones"));
    let mut new = in_cents(Meters::first(), 0);
    assert!(run(&new, &["publish", "--check"], 0).contains("Each `meter` migrates from layout 1 to 2"));
    new.response_bytes = Some(2);
    let source = run(&new, &["generate", "typescript"], 0);
    assert!(
        source.contains("readonly cents: bigint") && source.contains("TypedEvent<number | null, number>"),
        "{source}"
    );
    new.former = None;
    assert!(run(&new, &["publish", "--check"], 1).contains("has no function from that"));
}
