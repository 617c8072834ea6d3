//! Several events under one key take effect all or none.

use std::time::Duration;

use assize_client::NewEvent;
use assize_inventory::INVENTORY;
use assize_wire::EventKey;
use assize_wire::outcome::Status;
use serde_json::{Value, json};

use super::{adjust, apply, cluster, count, outcomes, start, state};
use crate::faces::{ask_until, post};
use crate::load;
use crate::site::{Settings, Site};

#[test]
fn o12_a_failure_in_any_place_changes_nothing_and_is_named() {
    let site = Site::new(Settings { cores: vec![vec![0, 2], vec![1]], ..Settings::small() });
    site.more.replace(super::SETTINGS.to_owned());
    site.format(&["--warden-capacity", "4Ki", "--entity-capacity", "64"]);
    let engine = site.start();
    ask_until(&engine, "/v1/status", |status| status.json()["domains"][0]["version"] == 3);
    let items = ["sku:1:a", "sku:1:b", "sku:1:c"];
    apply(&engine, &json!({"all": items.map(|item| count(item, 10))}));
    // A home decides eight slots ahead whether it has room (D5), so items are created until each has refused some.
    for round in 0..20 {
        post(&engine, None, &(0..50).map(|at| count(&format!("item:9:{}", round * 50 + at), 1)).collect());
    }
    let unreadable = json!({"domain": "inventory", "version": 1, "payload": "AAAA"});
    let failures =
        [(adjust("sku:1:a", -11), 200, 1), (count("sku:1:new", 1), 200, 65284), (unreadable, 422, 258)];
    for (failure, code, reason) in failures {
        for place in [0, 2, 3] {
            let mut all = items.map(|item| adjust(item, -1)).to_vec();
            all.insert(place, failure.clone());
            let answer = post(&engine, None, &json!([{"all": all}])).json()[0].take();
            assert_eq!((&answer["failed"], &answer["reason"]), (&json!(place), &json!(reason)), "{answer}");
            assert_eq!(post(&engine, None, &json!({"all": all})).status, code);
        }
    }
    assert_eq!(
        items.map(|item| state(&engine, &format!("inventory/{item}"))["quantity"].take()),
        [10, 10, 10]
    );

    // O10, O11: a later event sees an earlier one, and the key stands for all of them.
    let order =
        |last: i64| json!({"all": [adjust("sku:1:a", 5), adjust("sku:1:b", -1), adjust("sku:1:a", last)]});
    let first = post(&engine, Some("order"), &order(-15)).json();
    assert_eq!(first["responses"], json!([{"quantity": 15}, {"quantity": 9}, {"quantity": 0}]), "{first}");
    let again = post(&engine, Some("order"), &order(-15)).json();
    assert_eq!((&again["duplicate"], &again["responses"]), (&json!(true), &first["responses"]), "{again}");
    assert_eq!(post(&engine, Some("order"), &order(-14)).json()["title"], "Key in use");

    // O9
    for (all, code) in [(vec![adjust("sku:1:c", 1); 2049], 413), (Vec::new(), 400), (vec![order(1)], 400)] {
        let refused = post(&engine, None, &json!({"all": all}));
        assert_eq!(refused.status, code, "{}", refused.body);
    }
    assert_eq!(state(&engine, "inventory/sku:1:c")["quantity"], 10);
    engine.stop();
}

/// O14, O16, O17
#[test]
fn o9_the_largest_on_sixteen_shards_survives_a_killed_leader() {
    let cluster = cluster(16, 4096);
    let mut running = start(&cluster);
    let mut client = cluster.client();
    let events: Vec<NewEvent> = (0..2048).map(|item| load::adjust(item, item as i64 + 1)).collect();
    let deadline = assize_wire::StreamTime(client.stream_time().0 + 3_000_000_000_000);
    let order = |key| NewEvent::all(&events).unwrap().with_key(EventKey(key)).with_deadline(deadline);
    let first = client.transact(&order(1)).unwrap();
    assert_eq!((first.status, first.members().count()), (Status::Applied, 2048));

    // These are under way when the leader dies.
    let leader = cluster.leader();
    for key in 2..=6 {
        client.enqueue(&order(key)).unwrap();
    }
    while client.unanswered() == 5 {
        client.poll(Duration::from_millis(1)).unwrap();
    }
    running.kill(leader);
    let mut other = cluster.client();
    for key in 2..=6 {
        assert!(other.transact(&order(key)).unwrap().took_effect());
    }
    let again = other.transact(&order(1)).unwrap();
    assert_eq!((again.status, again.position), (Status::Duplicate, first.position));
    assert!(again.members().map(|it| it.response).eq(first.members().map(|it| it.response)));
    let ids: Vec<_> = (0..2048).map(load::item_of).collect();
    for (item, state) in (1..).zip(other.read(INVENTORY, &ids).unwrap()) {
        assert_eq!(assize_inventory::ItemState::parse(&state.unwrap()).unwrap().quantity, 6 * item);
    }

    running.spawn_all();
    running.wait_until_serving();
    let engine = running.engine(leader);
    ask_until(engine, "/v1/status", |status| {
        status.json()["slots"]["published"].as_u64() >= Some(first.position.slot.0)
    });
    let lines: Vec<Value> = outcomes(engine).into_iter().take(2049).collect();
    assert_eq!(lines[0]["transaction"], json!({"of": 2048}));
    for (event, line) in lines[1..].iter().enumerate() {
        assert_eq!(
            (&line["transaction"], &line["key"]),
            (&json!({"event": event, "of": 2048}), &lines[0]["key"])
        );
        assert_eq!(line["changes"][0]["state"]["quantity"], event + 1, "{line}");
    }
    running.settle();
}

#[test]
fn o9_one_above_the_credit_is_taken_from_an_idle_connection() {
    let site = Site::formatted(Settings { credit_events: 512, ..Settings::small() });
    let engine = site.start();
    let order = NewEvent::all(&vec![load::adjust(1, 1); 1000]).unwrap();
    let answers =
        engine.client().submit(&[load::adjust(1, 1), order.clone(), order, load::adjust(1, 1)]).unwrap();
    assert_eq!(answers[3].response, 2002_u64.to_le_bytes());
    engine.stop();
}
