//! A shop whose tables of entities fill up: it hears of it, switches the logic, or raises the capacity.

use serde_json::{Value, json};

use super::{ctl, ctl_document, ctl_json};
use crate::cluster::{Cluster, Running};
use crate::engine::Engine;
use crate::faces::{ask, ask_until, post};
use crate::site::{Settings, Site};

fn of_reservation(kind: &str, number: u64) -> Value {
    let mut members =
        json!({"item": format!("item:1:{}", number % 2), "reservation": format!("reservation:{number}")});
    if kind == "reserve" {
        members["quantity"] = 5.into();
    }
    json!({"domain": "inventory", "event": {kind: members}})
}

fn delivery(sku: u64) -> Value {
    json!({"domain": "inventory", "event": {"adjust": {"item": format!("item:1:{sku}"), "delta": 1_000_000, "reason": 0}}})
}

fn apply(engine: &Engine, events: impl Iterator<Item = Value>) {
    for piece in events.collect::<Vec<Value>>().chunks(2000) {
        let answers = post(engine, None, &piece.into()).json();
        assert_eq!(
            answers.as_array().expect("a list").iter().find(|answer| answer["status"] != "applied"),
            None
        );
    }
}

fn sales(numbers: std::ops::Range<u64>) -> impl Iterator<Item = Value> {
    numbers.flat_map(|number| ["reserve", "confirm"].map(|kind| of_reservation(kind, number)))
}

fn entities(status: &Value) -> u64 {
    status["shards"].as_array().expect("shards").iter().filter_map(|shard| shard["entities"].as_u64()).sum()
}

#[test]
fn settled_reservations_go_away_after_the_switch_and_open_ones_are_listed() {
    let cluster = Cluster::for_events(0);
    let mut running = Running::start(&cluster);
    let open = (0..2400).map(|number| of_reservation("reserve", number));
    apply(running.engine(0), (0..2).map(delivery).chain(open).chain(sales(10_000..21_000)));
    ask_until(running.engine(0), "/v1/status", |status| status.body.contains("80 % of its room for 4096"));
    let listed = |engine: &Engine| {
        let list = ctl_json(&["list", "inventory", "--of", "item:1:1", "--http", &engine.http()], 0);
        let number = |found: &Value| found["entity"].as_str()?.strip_prefix("reservation:")?.parse().ok();
        let mut numbers: Vec<u64> = list.iter().map(|found| number(found).expect("a reservation")).collect();
        numbers.sort_unstable();
        numbers
    };
    assert!(listed(running.engine(1)).into_iter().eq((1..2400).step_by(2)));
    let next = ask(running.engine(0), "GET", "/v1/entities/inventory").json()["next"].clone();
    let page = format!("/v1/entities/inventory?from={}", next.as_str().expect("more pages"));
    assert_eq!([0, 1].map(|replica| ask(running.engine(replica), "GET", &page).status), [200, 200], "U1");

    let mut part = of_reservation("confirm", 1);
    part["event"]["confirm"]["quantity"] = 2.into();
    assert!(post(running.engine(0), None, &part).body.contains("inventory = 2"));
    for replica in 0..3 {
        cluster.sites[replica].more.replace("[logic]\ninventory = 2\n".to_owned());
        running.restart(replica);
    }
    ask_until(running.engine(2), "/v1/status", |status| entities(&status.json()) == 2402);
    apply(running.engine(0), sales(30_000..50_000).chain([part]));
    assert!(listed(running.engine(2)).into_iter().eq((3..2400).step_by(2)));
    let item = ctl_document(&["get", "inventory", "item:1:1", "--http", &running.engine(0).http()], 0);
    assert_eq!(item["state"]["available"], 1_000_000 - 5 * (5500 + 10_000 + 1199) - 2);
    running.settle();
}

#[test]
fn a_restore_raises_the_capacities_and_keeps_every_answer() {
    let (site, larger) = (Site::new(Settings::small()), Site::new(Settings::small()));
    site.format(&["--entity-capacity", "16", "--warden-capacity", "30"]);
    let engine = site.start();
    let deliver = |engine: &Engine, sku: u64| post(engine, Some(&sku.to_string()), &delivery(sku)).json();
    let before: Vec<Value> = (0..30).map(|sku| deliver(&engine, sku)).collect();
    assert_eq!((&before[0]["status"], &before[29]["status"]), (&json!("applied"), &json!("rejected")));
    ask_until(&engine, "/v1/status", |status| status.body.contains("100 % of its room"));
    engine.stop();

    let paths = [site.data(), site.data().with_file_name("backups"), larger.data()];
    let [data, backups, restored] = paths.each_ref().map(|path| path.to_str().expect("a path in letters"));
    ctl(&["backup", "take", backups, "--data", data], 0);
    let restore = ["restore", backups, "--data", restored, "--replica", "0", "--warden-capacity", "1K"];
    ctl(&[&restore[..], &["--entity-capacity", "8"]].concat(), 2);
    ctl(&[&restore[..], &["--entity-capacity", "1K"]].concat(), 0);
    let engine = larger.start();
    (30..60).for_each(|sku| assert_eq!(deliver(&engine, sku)["status"], "applied"));
    for (sku, first) in (0..).zip(&before) {
        let again = deliver(&engine, sku);
        assert_eq!((&again["slot"], &again["status"]), (&first["slot"], &first["status"]));
    }
    engine.stop();
}
