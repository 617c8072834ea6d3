//! Inventory 4 and telemetry 3, and what readers learn of their events.

use serde_json::{Value, json};

use super::{Shop, says};
use crate::faces::{ask, ask_until, post};

const ITEM: &str = "sku:1:POT";

fn of_hold(kind: &str, name: &str, mut members: Value) -> Value {
    (members["item"], members["reservation"]) = (ITEM.into(), format!("hold:{name}").into());
    json!({kind: members})
}

#[test]
fn u1_a_cursor_keeps_its_filter() {
    let shop = Shop::open();
    for (item, holds) in [(ITEM, 0..30), ("sku:1:PAN", 30..60)] {
        shop.send("inventory", json!({"count": {"item": item, "quantity": 100}}));
        let reserve =
            |n| json!({"reserve": {"item": item, "reservation": format!("hold:h{n}"), "quantity": 1}});
        post(
            &shop.engine,
            None,
            &holds.map(|n| json!({"domain": "inventory", "event": reserve(n)})).collect(),
        );
    }
    let (mut query, mut found) = (format!("of={ITEM}&limit=7"), Vec::new());
    loop {
        let page = ask(&shop.engine, "GET", &format!("/v1/entities/inventory?{query}")).json();
        found.extend(page["entities"].as_array().unwrap().iter().map(|hold| hold["state"]["item"].clone()));
        let Some(next) = page["next"].as_str() else { break };
        query = format!("from={next}");
    }
    assert_eq!(found, [ITEM; 30]);
    assert_eq!(ask(&shop.engine, "GET", &format!("/v1/entities/inventory?{query}&of=sku:1:PAN")).status, 400);
}

#[test]
fn u2_an_outcome_names_its_kind_and_its_timer() {
    let shop = Shop::open();
    for event in [
        json!({"count": {"item": ITEM, "quantity": 9}}),
        of_hold("reserve", "a", json!({"quantity": 1})),
        of_hold("confirm", "a", json!({})),
        json!({"create": {"item": "sku:1:PAN"}}),
        of_hold("release", "a", json!({})),
        of_hold("reserve", "b", json!({"quantity": 1, "expires_in_s": 1})),
    ] {
        shop.send("inventory", event);
    }
    let path = format!("/v1/outcomes?from=oldest&follow=false&entity=inventory/{ITEM}");
    let stream = ask_until(&shop.engine, &path, |stream| stream.body.contains("\"expire\"")).body;
    let outcomes = stream.lines().filter_map(|line| line.parse::<Value>().ok()).filter(Value::is_object);
    let told: Vec<_> = outcomes.map(|outcome| (outcome["kind"].clone(), outcome["timer"] == true)).collect();
    assert_eq!(
        told,
        ["count", "reserve", "confirm", "release", "reserve", "expire"]
            .map(|kind| (json!(kind), kind == "expire"))
    );
    says(&shop.ctl("tail --from oldest --no-follow", 0), &["confirm", "timer"]);
}

#[test]
fn u4_u5_a_true_count_is_recorded_and_an_empty_item_goes() {
    let shop = Shop::open();
    let send = |event| shop.send("inventory", event);
    let (count, remove) = (
        |quantity| send(json!({"count": {"item": ITEM, "quantity": quantity}})),
        || send(json!({"remove": {"item": ITEM}})),
    );
    count(10);
    send(of_hold("reserve", "a", json!({"quantity": 6})));
    assert_eq!(count(3)["response"], json!({"previous": 10, "quantity": 3, "shortfall": 3}));
    assert_eq!(send(json!({"adjust": {"item": ITEM, "delta": -1, "reason": 0}}))["reason"], 1);
    assert_eq!(send(of_hold("confirm", "a", json!({})))["reason"], 1);
    assert_eq!(
        send(of_hold("confirm", "a", json!({"quantity": 2})))["response"],
        json!({"quantity": 1, "reserved": 0})
    );
    assert_eq!(remove()["reason"], 15);
    send(json!({"set_limits": {"item": ITEM, "floor": 1, "ceiling": null}}));
    assert_eq!(count(0)["response"]["shortfall"], 1);
    assert_eq!(remove()["status"], "applied");
    assert_eq!(shop.stock(["POT"]), json!([null]));
}

#[test]
fn u6_u7_u8_a_named_sensor_takes_a_table_of_old_readings_and_falls_silent() {
    let (shop, sensor) = (Shop::open(), "sensor:hall:co2");
    let settings = json!({"sensor": sensor, "window_ns": 3_600_000_000_000_u64,
        "silence_ns": 50_000_000, "raise_at": 9000, "clear_at": 8000});
    assert_eq!(shop.send("telemetry", json!({"configure": settings}))["status"], "applied");
    shop.write(
        "table",
        "Time,CO2\n2024-05-01 08:00,500.5\n2024-05-01 08:30,510\n2024-05-01 09:00,633.333333333333\n",
    );
    let load = format!(
        "submit table --each-row telemetry/report --set sensor={sensor} --set at={{Time}} --set reading={{CO2}} --scale CO2=10"
    );
    says(&shop.ctl(&load, 2), &["--round CO2"]);
    shop.ctl(&(load + " --round CO2"), 0);
    let read = ask_until(&shop.engine, &format!("/v1/entities/telemetry/{sensor}"), |read| {
        read.json()["state"]["silent"] == true
    });
    let windows = read.json()["state"]["windows"].take();
    assert_eq!([&windows["last"]["sum"], &windows["current"]["sum"]], [10_105, 6333]);
    says(&shop.ctl("list telemetry", 0), &[sensor]);

    let issue = json!({"sensor": sensor, "command": "command:air", "instruction": 7, "time_to_live_ns": 600_000_000_000_u64});
    shop.send("telemetry", json!({"issue": issue}));
    assert_eq!(shop.state("telemetry/command:air")["sensor"], sensor);
    assert_eq!(shop.state(&format!("telemetry/{sensor}"))["commands_open"], 1);

    let lines = [sensor, "sensor:hall:none"]
        .map(|sensor| json!({"sensor": sensor, "at": "2024-05-02 00:00", "reading": 1}));
    shop.write("events", json!({"domain": "telemetry", "event": {"report": {"lines": lines}}}).to_string());
    says(&shop.ctl("submit events", 11), &["refused"]);
}

#[test]
fn u30_a_row_with_a_wrong_year_is_named_and_silences_no_alarm() {
    let shop = Shop::open();
    let settings = json!({"sensor": "sensor:c:t", "window_ns": 60_000_000_000_u64,
        "silence_ns": null, "raise_at": 90, "clear_at": 80});
    assert_eq!(shop.send("telemetry", json!({"configure": settings}))["status"], "applied");
    shop.write("table", "at,reading\n2024-03-02 08:00,4\n2499-01-01 00:00,4\n2024-03-02 08:01,95\n");
    let load = "submit table --each-row telemetry/report --set sensor=sensor:c:t --set at={at} --set reading={reading}";
    says(&shop.ctl(load, 11), &["5 minutes ahead", "2 applied"]);
    assert_eq!(shop.state("telemetry/sensor:c:t")["alarm"]["raised"], true);
}
