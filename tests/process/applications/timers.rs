//! Holds that expire. `ASSIZE_PROCESS_EVENTS=100000` is the long run, and `--nocapture` shows how late they were.

use std::collections::BTreeMap;

use assize_client::NewEvent;
use assize_domain::Notation;
use assize_inventory::{INVENTORY, InventoryDomain};
use serde_json::json;

use super::{apply, cluster, count, inventory, outcomes, start, state};
use crate::cluster::{Running, events};
use crate::ctl::ctl_json;
use crate::engine::Engine;
use crate::faces::{ask, ask_until, post};
use crate::site::{Settings, Site};

const ITEMS: u64 = 100;

fn reserve(item: u64, hold: &str, seconds: u32) -> serde_json::Value {
    json!({"reserve": {"item": format!("sku:1:{item}A"), "reservation": hold, "quantity": 1, "expires_in_s": seconds}})
}

fn reserve_all(running: &Running<'_>, name: &str, holds: u64, seconds: u32) {
    let event = |at: u64| {
        let payload = InventoryDomain
            .event_from_json(&reserve(at % ITEMS, &format!("hold:{name}{at}"), seconds))
            .unwrap();
        NewEvent::new(INVENTORY, payload.version, payload.bytes)
    };
    let events: Vec<NewEvent> = (0..holds).map(event).collect();
    assert!(
        running
            .cluster
            .client()
            .submit_in_any_order(&events)
            .unwrap()
            .iter()
            .all(|answer| answer.took_effect())
    );
}

/// Until this replica has published the release of all but the one hold that stays.
fn wait_until_released(engine: &Engine) {
    for item in 0..ITEMS {
        let path = format!("/v1/entities/inventory/sku:1:{item}A");
        let is_free = |read: &crate::faces::Answer| {
            read.status == 200 && read.json()["state"]["reserved"] == u64::from(item == 0)
        };
        ask_until(engine, &path, is_free);
        ask_until(engine, &format!("{path}?consistency=local"), is_free);
    }
}

/// T2, T3
#[test]
fn t3_each_hold_is_released_once_and_never_early_whoever_leads() {
    let holds = events(3000);
    let cluster = cluster(4, (2 * holds).max(4096));
    let mut running = start(&cluster);
    apply(running.engine(0), &(0..ITEMS).map(|item| count(&format!("sku:1:{item}A"), holds)).collect());
    apply(running.engine(0), &inventory(reserve(0, "hold:stays", 3600)));
    let early = inventory(json!({"expire": {"item": "sku:1:0A", "reservation": "hold:stays"}}));
    assert_eq!(post(running.engine(0), None, &early).json()["reason"], 14);

    reserve_all(&running, "calm", holds, 2);
    wait_until_released(running.engine(0));

    // The leader dies when it has begun to fire.
    reserve_all(&running, "killed", holds, 2);
    let leader = cluster.leader();
    ask_until(running.engine(leader), "/v1/entities/inventory/hold:killed0", |read| read.status == 404);
    running.kill(leader);
    wait_until_released(running.engine((leader + 1) % 3));
    running.spawn_all();
    running.wait_until_serving();

    // T1: the index is built again from what the disks have.
    reserve_all(&running, "restarted", holds, 2);
    (0..3).for_each(|replica| running.kill(replica));
    running.spawn_all();
    running.wait_until_serving();
    let engine = running.engine(0);
    wait_until_released(engine);

    let (mut due, mut latest) = (BTreeMap::new(), BTreeMap::new());
    for line in outcomes(engine).iter().filter(|line| line["status"] == "applied") {
        let (hold, now) = (&line["changes"][1], line["time_ns"].as_u64().unwrap());
        let Some(name) = hold["entity"].as_str().filter(|name| *name != "hold:stays") else { continue };
        if hold["state"].is_null() {
            let late = now.checked_sub(due.remove(name).expect("released twice")).expect("released early");
            let round = latest.entry(name.trim_end_matches(char::is_numeric).to_owned()).or_insert((
                0,
                0,
                u64::MAX,
                0,
            ));
            *round = (round.0 + 1, round.1.max(late), round.2.min(now - late), round.3.max(now - late));
        } else {
            due.insert(name.to_owned(), now + 2_000_000_000);
        }
    }
    assert_eq!(latest.values().map(|round| round.0).collect::<Vec<_>>(), [holds; 3]);
    for (round, (_, late, first, last)) in latest {
        println!(
            "{round}: {holds} were due within {} ms, and none was more than {} ms late",
            (last - first) / 1_000_000,
            late / 1_000_000
        );
    }
    assert!(state(engine, "inventory/hold:stays")["expires"].is_string());
    let left = ctl_json(&["list", "inventory", "--kind", "reservation", "--http", &engine.http()], 0);
    assert_eq!(left.iter().map(|hold| &hold["entity"]).collect::<Vec<_>>(), ["hold:stays"]);
    assert!(ask(engine, "GET", "/v1/entities/inventory?kind=hold").body.contains("item, reservation"));
    running.settle();
}

/// T4
#[test]
fn t5_a_broken_timer_raises_an_alarm_and_the_others_go_on() {
    for (panics, words) in [(true, "the rules fail"), (false, "leaves it due")] {
        let site = Site::new(Settings::small());
        site.more_domains.set(true);
        site.format(&["--warden-capacity", "4Ki", "--entity-capacity", "4Ki"]);
        let engine = site.start();
        apply(&engine, &json!({"domain": "post", "event": {"remind": {"reminder": 1, "panics": panics}}}));
        ask_until(&engine, "/v1/status", |status| status.json()["alarms"].to_string().contains(words));
        let alarms = ask(&engine, "GET", "/v1/status").json()["alarms"].to_string();
        assert!(
            alarms.contains("a timer of post ") && alarms.contains("The entity is reminder:1"),
            "{alarms}"
        );
        assert!(!engine.said().contains("reminder:1"), "S33: the log names no entity");
        // It has paused between its tries, or there would be thousands.
        assert!(outcomes(&engine).len() < 20);
        let hold = json!({"reserve": {"hold": "h", "account": "a", "amount": 0, "seconds": 0}});
        apply(
            &engine,
            &[json!({"open": {"account": "a"}}), hold]
                .map(|it| json!({"domain": "bank", "event": it}))
                .into(),
        );
        ask_until(&engine, "/v1/entities/bank/hold:h", |read| read.status == 404);
        engine.kill();
    }
}
