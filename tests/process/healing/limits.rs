//! Memory stays bounded, and the operator is told or asked.

use std::time::{Duration, Instant};

use assize_client::{Client, NewEvent, Options};
use assize_domain::Notation;
use assize_inventory::{INVENTORY, InventoryDomain};
use assize_wire::EventKey;
use serde_json::json;

use super::{deliver, delivery, single};
use crate::cluster::{Cluster, Running};
use crate::ctl::ctl;
use crate::engine::{DEADLINE, Engine};
use crate::faces::{ask, ask_until, post};
use crate::load::{adjust, item_of};
use crate::memory::{metric, peak_kib};
use crate::site::{Settings, Site, assize_load, text};

const CHANGES: &str = "[outcomes]\nchanges = true\n";

/// By how many MiB the resident memory rises meanwhile.
pub(crate) fn rise(engine: &Engine, work: impl FnOnce()) -> u64 {
    std::fs::write(format!("/proc/{}/clear_refs", engine.id()), "5").unwrap();
    let before = peak_kib(engine);
    work();
    peak_kib(engine).saturating_sub(before) >> 10
}

#[test]
fn e13_old_retries_and_large_reads_stay_within_the_budget() {
    let (_site, engine) =
        single(Settings { segment_bytes: "16MiB", checkpoint_bytes: "256MiB", ..Settings::small() }, CHANGES);
    let (mut client, payload) =
        (engine.client(), InventoryDomain.event_from_json(&delivery()["event"]).unwrap());
    let long = |key| NewEvent {
        key: Some(EventKey(key)),
        ..NewEvent::new(INVENTORY, payload.version, payload.bytes.clone())
    };
    for key in 1..=100 {
        client
            .submit_in_any_order(
                &(0..5_000).map(|item| adjust(item % 2_000, 1)).chain([long(key)]).collect::<Vec<_>>(),
            )
            .unwrap();
    }
    let retry = || {
        assert!(
            client
                .submit_in_any_order(&(1..=100).map(long).collect::<Vec<_>>())
                .unwrap()
                .iter()
                .all(|it| it.took_effect())
        )
    };
    let mib = rise(&engine, retry);
    assert!(mib < 32, "the retries took {mib} MiB");
    client.submit_in_any_order(&(0..12_000).map(|item| adjust(item, 1)).collect::<Vec<_>>()).unwrap();
    let absent: Vec<_> = (20_000..120_000).map(item_of).collect();
    assert!(client.read(INVENTORY, &absent).unwrap().iter().all(Option::is_none));
    assert!(metric(&engine, "cached_entities") < 20_000);
}

#[test]
fn e16_a_replica_that_takes_nothing_says_so() {
    let (_site, engine) = single(
        Settings { log: "outcome_bytes_max = \"16MiB\"", ..Settings::with_checkpoints(vec![vec![0]]) },
        "",
    );
    let options = Options { call_timeout: Duration::from_secs(2), ..Options::default() };
    let (mut client, until) =
        (Client::connect(&[engine.address()], options).unwrap(), Instant::now() + 4 * DEADLINE);
    let events: Vec<NewEvent> = (0..4_000).map(|item| adjust(item % 50, 1)).collect();
    while !ask(&engine, "GET", "/readyz").body.contains("no event gets through") {
        let _refused = client.submit_in_any_order(&events);
        assert!(Instant::now() < until, "it stays ready:\n{}", engine.said());
    }
    ctl(&["status", "--http", &engine.http()], 11);
}

#[test]
fn t7_held_timers_wait_until_they_are_let_go() {
    let (site, engine) = single(Settings::small(), "[time]\nhold_timers = [\"inventory\"]\n");
    deliver(&engine);
    let hold = json!({"reserve": {"item": "sku:leeds:85123A", "reservation": "hold:a", "quantity": 2, "expires_in_s": 1}});
    let time = |event: &_| {
        assert_eq!(post(&engine, None, event).status, 200);
        ask(&engine, "GET", "/v1/status").json()["stream_time_ns"].as_u64().unwrap()
    };
    let made = time(&json!({"domain": "inventory", "event": hold}));
    while time(&delivery()) < made + 2_000_000_000 {}
    assert_eq!(ask(&engine, "GET", "/v1/entities/inventory/hold:a").status, 200);
    engine.stop();
    site.more.replace(super::MORE.to_owned());
    ask_until(&site.start(), "/v1/entities/inventory/hold:a", |read| read.status == 404);
}

#[test]
fn a_follower_has_all_changes_under_a_leader_without_the_setting() {
    let cores: [(&[&[u16]], bool); 3] = [(&[&[0]], false); 3];
    let cluster = Cluster::placed(
        &Settings { segment_bytes: "16MiB", checkpoint_bytes: "256MiB", ..Settings::small() },
        cores,
        |_, _| {},
    );
    for (site, changes) in cluster.sites.iter().zip([false, true, true]) {
        site.more.replace(format!(
            "[outcomes]\nchanges = {changes}\n[limits]\nstripe_events = 8190\nstripe_bytes = \"2MiB\"\n"
        ));
        site.format(&[
            "--cluster",
            "c1",
            "--routing-seed",
            "5",
            "--body-seed",
            "6",
            "--replicas",
            "3",
            "--copies",
            "3",
        ]);
    }
    let mut running = Running::start(&cluster);
    let all = [0, 1, 2].map(|at| running.engine(at).http()).join(",");
    ctl(&["transfer-leadership", "--to", "0", "--http", &all], 0);
    let options = "--mix lines --batch 8190 --connections 2 --seconds 0.1 --accounts 100".split(' ');
    let load = assize_load().arg(cluster.addresses().join(",")).args(options).output().unwrap();
    assert!(load.status.success(), "{}", text(&load));
    let lines = ask_until(running.engine(1), "/v1/outcomes?from=0&limit=8000&follow=false", |it| {
        it.body.lines().count() >= 8000
    })
    .body;
    assert_eq!(
        lines.lines().find(|line| line.contains("\"applied\"") && !line.contains("\"changes\"")),
        None
    );

    assert!(
        !running.engine(0).said().contains("in one failure domain"),
        "three copies need no failure domains"
    );
    let said = text(&ctl(&["members", "set", "--copies", "1", "--warden-ttl", "1h", "--http", &all], 11));
    assert!(said.contains("can give a wrong answer") && said.contains("is applied again"), "{said}");
}

#[test]
fn format_refuses_a_ttl_below_the_skew() {
    let refused = Site::new(Settings::small()).run("format", &["--warden-ttl", "1s", "--clock-skew", "2s"]);
    assert!(
        refused.status.code() == Some(2) && text(&refused).contains("below --clock-skew"),
        "{}",
        text(&refused)
    );
}
