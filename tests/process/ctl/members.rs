//! `assizectl members` and `join` as an operator meets them, and what is left after a lost majority.

use assize_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::{ctl, ctl_document};
use crate::engine::DEADLINE;
use crate::faces::ask_until;
use crate::machines::Machines;
use crate::site::{Settings, Site, text};

fn adjust(http: &str, item: u64, code: i32) -> Value {
    let event = json!({"domain": "inventory", "event": {"adjust": {"item": format!("item:1:{item}"), "delta": 5, "reason": 0}}});
    ctl_document(&["submit", &event.to_string(), "--http", http], code)
}

fn quantity(http: &str, item: u64, consistency: &str) -> Value {
    let get = ["get", "inventory", &format!("item:1:{item}"), "--consistency", consistency, "--http", http];
    ctl_document(&get, 0)["state"]["quantity"].clone()
}

/// V10, V12: also a single replica, which needs neither a secret nor a port for peers for it.
#[test]
fn v10_a_full_table_names_the_command_that_makes_room_without_a_stop() {
    let site = Site::new(Settings::small());
    site.format(&["--warden-capacity", "1Ki", "--entity-capacity", "2"]);
    let mut engine = site.start();
    let http = engine.http();
    // A table counts as full eight slots late (D5).
    (0..10).for_each(|nth| drop(adjust(&http, nth % 2, 0)));
    adjust(&http, 2, 11);
    engine.wait_until_said("`assizectl members set --entity-capacity`", 1);
    let set =
        |options: &[&str], code| text(&ctl(&[&["members", "set", "--http", &http], options].concat(), code));
    assert!(set(&["--entity-capacity", "1"], 11).contains("can only rise"));
    assert!(set(&["--warden-ttl", "1ms", "--confirm"], 11).contains("warden-ttl"));
    assert!(set(&["--copies", "3"], 11).contains("nothing could be published"));
    assert!(set(&[], 2).contains("--entity-capacity"));
    for _ in 0..2 {
        let said = set(
            &["--entity-capacity", "100", "--warden-capacity", "2Ki", "--warden-ttl", "1h", "--confirm"],
            0,
        );
        assert!(
            said.contains("membership version 1:")
                && said.contains("100 entities, and 2048 keys that live for 1h"),
            "{said}"
        );
    }
    (0..8).for_each(|_| drop(adjust(&http, 0, 0)));
    adjust(&http, 2, 0);
    let said = text(&ctl(&["members", "add", "127.0.0.1:9", "--learner", "--http", &http], 11));
    assert!(said.contains("federation.secret_file") && said.contains("assize secret"), "M15: {said}");
    engine.kill();
    let engine = site.start();
    let status =
        ask_until(&engine, "/v1/status", |answer| answer.json()["shards"][0]["keys_capacity"] == 2048).json();
    assert_eq!(
        (&status["shards"][0]["entities_capacity"], &status["keys_live_ms"]),
        (&json!(100), &json!(3_600_000))
    );
    assert_eq!(quantity(&engine.http(), 2, "linearizable"), 5);
}

#[test]
fn what_cannot_be_done_safely_is_refused_with_the_way_forward() {
    let mut machines =
        Machines::found(&["--warden-capacity", "1Ki", "--entity-capacity", "1Ki"], &[], |_| {});
    let refused = |machines: &Machines<'_>, order: &[&str], code, words: &str| {
        let said = machines.members(order, code);
        assert!(said.contains(words), "{order:?}: {said}");
    };
    let address = machines.set_up();
    let early = machines.join_command(1).output().unwrap();
    assert!(early.status.code() == Some(11) && text(&early).contains("members add"), "{}", text(&early));
    refused(&machines, &["remove", "0"], 11, "add the new voters first");
    refused(&machines, &["remove", "7"], 11, "there is no member 7");
    refused(&machines, &["add", "0.0.0.0:7500"], 2, "expected HOST:PORT");
    refused(&machines, &["add", "192.0.2.1:7500"], 11, "listen.federation");
    refused(&machines, &["add", &address], 0, "a cluster has 1, 3 or 5 voters");
    refused(&machines, &["move", "0", &address], 11, "is the address of member 1");
    let other = machines.set_up();
    machines.members(&["add", &other], 0);
    machines.join(1);
    let waits =
        |list: &Value| list["waits"].as_str().is_some_and(|why| why.contains("member 2 is not connected"));
    assert_eq!(machines.list_until(waits)["members"][1]["role"], "learner");
    let again = machines.join_command(1).output().unwrap();
    assert!(again.status.success() && text(&again).contains("nothing was changed"), "{}", text(&again));
    machines.members(&["remove", "1", "2", "--confirm"], 0);
    machines.expect_removed(1);
    machines.wait_for_voters(&[0]);
    adjust(&machines.http(0), 1, 0);
}

/// The steps of `engine/docs/operating/lost-majority.md`.
#[test]
fn a_learner_serves_and_its_backup_is_a_way_out_of_a_lost_majority() {
    let mut machines =
        Machines::found(&["--warden-capacity", "1Ki", "--entity-capacity", "1Ki"], &[], |_| {});
    adjust(&machines.http(0), 1, 0);
    let (one, two, learner) = (machines.set_up(), machines.set_up(), machines.set_up());
    machines.members(&["add", &one, &two], 0);
    machines.members(&["add", &learner, "--learner"], 0);
    (1..4).for_each(|id| machines.join(id));
    machines.members(&["set", "--entity-capacity", "2Ki", "--warden-ttl", "2h", "--confirm", "--watch"], 0);
    let (at, engine) = (machines.http(3), &machines.engines[&3]);
    assert!(wait_until(DEADLINE, || engine.said().contains("\nserving ").then_some(())).is_some());
    let slot = adjust(&at, 1, 0)["slot"].clone();
    let status = ask_until(engine, "/v1/status", |answer| {
        answer.json()["slots"]["published"].as_u64() >= slot.as_u64()
    });
    assert_eq!((&status.json()["role"], quantity(&at, 1, "local")), (&json!("learner"), json!(10)));
    assert_eq!(super::ctl_json(&["tail", "--from", "oldest", "--limit", "2", "--http", &at], 0).len(), 2);
    let metrics = ask_until(engine, "/metrics", |answer| answer.body.contains("assize_is_learner 1")).body;
    assert!(metrics.contains("assize_replicas 3") && metrics.contains("assize_learners 1"), "{metrics}");
    assert!(text(&ctl(&["transfer-leadership", "--to", "3", "--http", &at], 11)).contains("learner"));

    machines.engines.clear();
    let backups = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let backups = backups.path().to_str().unwrap();
    let data = machines.sites[3].data();
    let taken =
        super::ctl_json(&["backup", "take", backups, "--data", data.to_str().unwrap()], 0).pop().unwrap();
    assert!(taken["slot"].as_u64() >= slot.as_u64() && taken["ballot"].is_string(), "{taken}");
    let heir = Site::new(Settings { cores: vec![vec![0, 1]], ..Settings::small() });
    let data = heir.data();
    let restore = ["restore", backups, "--data", data.to_str().unwrap(), "--replica", "0", "--replicas", "1"];
    super::ctl_json(&[&restore[..], &["--warden-capacity", "4Ki"]].concat(), 0);
    let engine = heir.start();
    adjust(&engine.http(), 1, 0);
    assert_eq!(quantity(&engine.http(), 1, "linearizable"), 15);
    let list =
        ctl_document(&["members", "set", "--warden-ttl", "3h", "--confirm", "--http", &engine.http()], 0);
    assert_eq!(
        (&list["list"], &list["entity_capacity"], &list["warden_capacity"]),
        (&json!(1), &json!(2048), &json!(4096))
    );
    assert_eq!(list["members"].as_array().unwrap().len(), 1, "no old member comes back: {list}");
}

#[test]
fn each_order_waits_for_its_own_step_and_a_wrong_port_is_named() {
    let mut machines =
        Machines::found(&["--warden-capacity", "1Ki", "--entity-capacity", "1Ki"], &[], |_| {});
    let (one, two, wrong) = (machines.set_up(), machines.set_up(), machines.set_up());
    let said = machines.members(&["add", &one, &two], 0);
    assert!(!said.contains("nobody leads"), "{said}");
    machines.members(&["add", &wrong, "--learner"], 0);
    // The wishes of the two voters wait all the while.
    machines.members(&["remove", "3"], 0);
    let said = machines.members(&["move", "0", &wrong], 0)
        + &text(&ctl(&["status", "--http", &machines.http(0)], 11));
    assert_eq!(said.matches("but it listens on port").count(), 2, "{said}");
}
