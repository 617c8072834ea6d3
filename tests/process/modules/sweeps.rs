//! A sweep meets each entity once, and an index has each entity.
//!
//! The module `shop` has orders with a `customer` and a `total`, partitioned by their shop. Its events `place` and
//! `cancel` an order, and `bonus` adds 5 to its total. Its sweep sends a bonus for each order.

use std::collections::BTreeMap;

use assize_test_modules::assemble;
use serde_json::{Value, json};

use super::put;
use crate::applications::resharding::reshard;
use crate::cluster::{Cluster, Running};
use crate::ctl::backup::{folder, path};
use crate::ctl::{ctl, ctl_json};
use crate::engine::Engine;
use crate::faces::{Answer, ask, ask_until, ask_with, post};
use crate::site::{Settings, Site, assize, text};

#[derive(Clone, Copy, Default)]
struct Shop {
    /// `bonus` rejects an order with this total.
    refused_total: u64,
    sweeps: bool,
    has_index: bool,
}

const ORDERS: u64 = 3000;

/// One order has this total. All others have 100.
const ODD_TOTAL: u64 = 13;

const MENDED: Shop = Shop { refused_total: 0, sweeps: true, has_index: false };
const STUCK: Shop = Shop { refused_total: ODD_TOTAL, ..MENDED };

impl Shop {
    fn file(self) -> Vec<u8> {
        let key = json!({"key": {"tuple": [{"unsigned": 16}, {"unsigned": 16}]}});
        let order = json!({"name": "order", "holds": {"id": 1}});
        let customer = json!({"name": "customer", "holds": {"id": 2}});
        let total = json!({"name": "total", "holds": {"unsigned": 64}});
        let index = json!({"name": "of_customer", "equal": [{"name": "customer"}], "order": [{"name": "total", "at": 1}]});
        let description = json!({
            "interface": 1, "name": "shop", "id": 701, "fuel": 100_000, "response": "unit", "reasons": ["refused"],
            "kinds": [
                {
                    "number": 1, "name": "order", "id": key, "partitioned": true, "fields": [customer, total],
                    "sweeps": Vec::from_iter(self.sweeps.then_some(2)),
                    "indexes": Vec::from_iter(self.has_index.then_some(index)),
                },
                {"number": 2, "name": "customer", "id": key, "partitioned": true},
            ],
            "events": [
                {"name": "place", "holds": {"struct": [order, customer, total]}},
                {"name": "cancel", "holds": {"struct": [order]}},
                {"name": "bonus", "holds": {"struct": [order]}},
            ],
        })
        .to_string();
        let text = include_str!("shop.wat")
            .replace("REFUSED_TOTAL", &self.refused_total.to_string())
            .replace("DESCRIPTION_BYTES", &description.len().to_string())
            .replace("DESCRIPTION", &description.replace('"', "\\\""));
        assemble(&text)
    }

    /// Repeats the request until it is decided.
    fn try_publish(self, leader: &Engine) -> Answer {
        loop {
            let answer = put(leader, "shop", &self.file());
            if answer.status != 202 {
                return answer;
            }
            await_swept(leader);
        }
    }

    fn publish(self, leader: &Engine) -> u64 {
        let answer = self.try_publish(leader);
        assert_eq!(answer.status, 200, "{}", answer.body);
        answer.json()["version"].as_u64().unwrap()
    }
}

fn apply(engine: &Engine, events: impl IntoIterator<Item = Value>) {
    let bodies: Vec<Value> =
        events.into_iter().map(|event| json!({"domain": "shop", "event": event})).collect();
    for answer in post(engine, None, &bodies.into()).json().as_array().unwrap() {
        assert_eq!(answer["status"], "applied", "{answer}");
    }
}

fn place(order: &str, customer: &str, total: u64) -> Value {
    json!({"place": {"order": order, "customer": customer, "total": total}})
}

fn listed(engine: &Engine, more: &[&str]) -> Vec<Value> {
    ctl_json(&[&["list", "shop", "--http", &engine.http()], more].concat(), 0)
}

/// Fills the shop. The odd order lies in the middle of the walk, which has the order of a list.
fn open_shop(leader: &Engine) {
    // These rules would apply the odd order's bonus, if a sweep's event came after `back`.
    Shop::default().publish(leader);
    for shop in 0..6 {
        apply(leader, (0..ORDERS / 6).map(|n| place(&format!("{shop}:{n}"), &format!("{shop}:1"), 100)));
    }
    let all = listed(leader, &[]);
    let odd = all[all.len() * 3 / 5]["entity"].as_str().unwrap().strip_prefix("order:").unwrap();
    apply(leader, [json!({"cancel": {"order": odd}}), place(odd, odd, ODD_TOTAL)]);
}

fn await_stuck(leader: &Engine, version: u64) {
    ask_until(leader, "/v1/status", |status| {
        let sweep = &status.json()["sweeps"][0];
        sweep["version"] == version && sweep["stuck"].is_string()
    });
}

fn await_swept(leader: &Engine) {
    ask_until(leader, "/v1/status", |status| status.json()["sweeps"][0].is_null());
}

/// What `publish --try` says.
fn tried_on_backup(site: &Site, shop: Shop) -> String {
    let (backups, file) = (folder(), tempfile::NamedTempFile::new().unwrap());
    ctl(&["backup", "take", path(backups.path()), "--data", path(&site.data())], 0);
    std::fs::write(&file, shop.file()).unwrap();
    text(&assize().arg("publish").arg(file.path()).args(["--try", path(backups.path())]).output().unwrap())
}

/// The next publish waits for the sweep's end.
fn assert_one_bonus_each(leader: &Engine, refused_total: u64) {
    Shop { refused_total, ..MENDED }.publish(leader);
    let mut totals: BTreeMap<u64, u64> = BTreeMap::new();
    for order in listed(leader, &[]) {
        *totals.entry(order["state"]["total"].as_u64().unwrap()).or_default() += 1;
    }
    assert_eq!(totals, BTreeMap::from([(ODD_TOTAL + 5, 1), (105, ORDERS - 1)]));
}

#[test]
fn a21_a_sweep_meets_each_entity_once_under_each_leader_and_in_the_module_that_mends_it() {
    let cluster = Cluster::formatted();
    let mut running = Running::start(&cluster);
    let first = cluster.leader();
    open_shop(running.engine(first));
    let version = STUCK.publish(running.engine(first));
    await_stuck(running.engine(first), version);
    running.kill(first);
    let second = running.engine(cluster.leader());
    await_stuck(second, version);
    MENDED.publish(second);
    assert_one_bonus_each(second, 1);
}

#[test]
fn a21_a_sweep_meets_each_entity_once_after_going_back_and_across_restores_to_other_shards() {
    let mut sites = [Site::formatted(Settings { cores: vec![vec![0, 1]], ..Settings::small() })];
    let engine = sites[0].start();
    open_shop(&engine);
    let version = STUCK.publish(&engine);
    await_stuck(&engine, version);
    let body = json!({"from": version}).to_string();
    let back =
        ask_with(&engine, "POST", "/v1/domains/shop/back", "content-type: application/json\r\n", &body);
    assert_eq!(back.status, 200, "{}", back.body);
    let tried = tried_on_backup(&sites[0], MENDED);
    assert!(tried.contains("would go on where it stopped") && !tried.contains("would change"), "{tried}");
    let version = STUCK.publish(&engine);
    await_stuck(&engine, version);
    engine.stop();

    reshard(&mut sites, 5);
    let engine = sites[0].start();
    await_stuck(&engine, version);
    MENDED.publish(&engine);
    ask_until(&engine, "/v1/status", |_| listed(&engine, &[]).iter().all(|it| it["state"]["total"] != 100));
    engine.stop();

    reshard(&mut sites, 3);
    assert_one_bonus_each(&sites[0].start(), 1);
}

#[test]
fn a34_an_index_that_an_entity_does_not_fit_is_refused_and_changes_nothing() {
    let site = Site::formatted(Settings { cores: vec![vec![0, 1]], ..Settings::small() });
    let engine = site.start();
    let indexed = Shop { has_index: true, ..Shop::default() };
    Shop::default().publish(&engine);
    apply(&engine, [place("1:1", "1:7", 10), place("2:1", "1:7", 20)]);
    let refused = indexed.try_publish(&engine);
    assert_eq!(refused.status, 409, "{}", refused.body);
    assert!(refused.body.contains("order:2:1 does not fit the index `of_customer`"), "{}", refused.body);
    assert_eq!(ask(&engine, "GET", "/v1/domains/shop").json()["versions"], json!([1]));

    apply(&engine, [place("2:2", "1:7", 30)]);
    assert_eq!(Shop { refused_total: 1, ..Shop::default() }.publish(&engine), 2);
    apply(&engine, ["2:1", "2:2"].map(|order| json!({"cancel": {"order": order}})));
    apply(&engine, [place("1:2", "1:7", 20)]);
    indexed.publish(&engine);
    assert_eq!(listed(&engine, &["--index", "of_customer", "--equal", "1:7"]).len(), 2);
}
