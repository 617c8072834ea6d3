//! The ledger's history: on replicas with different memory, through kills, a take-over and a restore.

use std::fs;
use std::process::Child;

use serde_json::{Value, json};

use super::reach::{cluster, own_ctl};
use crate::cluster::Running;
use crate::ctl::backup::{folder, path};
use crate::engine::Engine;
use crate::faces::{ask, ask_until, post};
use crate::memory::metric;
use crate::site::{Settings, Site, built, run_in, text};

/// Sends the transfers with these numbers. The program then compares all statements with their count.
fn transfers(sites: &[Site], after: u32, count: u32) -> Child {
    let to = Vec::from_iter(sites.iter().map(Site::address)).join(",");
    let words = format!(
        "drive transfers --to {to} --size 20 --books 2 --terminals 500 --after {after} --count {count}"
    );
    run_in(None, &built("examples/applications")).args(words.split(' ')).spawn().unwrap()
}

fn succeeds(mut load: Child) {
    assert!(load.wait().unwrap().success());
}

fn listed(engine: &Engine, kind: &str) -> usize {
    crate::ctl::ctl_json(&["list", "ledger", "--kind", kind, "--http", &engine.http()], 0).len()
}

#[test]
fn g24_history_stays_whole_past_a_kill_a_take_over_and_a_restore_to_other_shards() {
    // Replica 1 has all entities in memory, so each checkpoint compares history with records.
    let mut cluster = cluster("ledger");
    let mut running = Running::start(&cluster);
    succeeds(transfers(&cluster.sites, 0, 4000));
    assert!(metric(running.engine(0), "history_rows_total") > 4000);
    assert_eq!(metric(running.engine(1), "history_rows_total"), 0);
    assert_eq!(listed(running.engine(0), "transfer"), 4000);

    let load = transfers(&cluster.sites, 4000, 2000);
    running.kill(0);
    running.spawn(0);
    succeeds(load);
    running.kill(2);
    assert!(cluster.sites[2].run("rebuild", &[]).status.success());
    running.spawn(2);
    running.wait_until_serving();
    succeeds(transfers(&cluster.sites, 6000, 1500));
    running.settle();

    let (backup, mut told) = (folder(), Value::Null);
    own_ctl(&["backup", "take", path(backup.path()), "--data", path(&cluster.sites[0].data())]);
    own_ctl(&["checkpoint", "verify", "--data", path(&cluster.sites[0].data())]);
    for (replica, site) in ["0", "1", "2"].into_iter().zip(&mut cluster.sites) {
        let data = site.data();
        fs::remove_dir_all(&data).unwrap();
        let mut restore = vec!["restore", path(backup.path()), "--data", path(&data), "--replica", replica];
        restore.extend(
            ["--shards", "3"]
                .into_iter()
                .chain(told["cluster"].as_str().into_iter().flat_map(|id| ["--cluster", id])),
        );
        told = own_ctl(&restore);
        site.settings.cores[0].push(2);
    }
    let mut running = Running::start(&cluster);
    succeeds(transfers(&cluster.sites, 7500, 500));
    assert_eq!(listed(running.engine(0), "line"), 16_000);
    let capacity = &ask(running.engine(0), "GET", "/v1/status").json()["shards"][0]["entities_capacity"];
    assert_eq!(capacity, assize_shards::limits::ENTITY_CAPACITY_MAX, "G30: it has no limit to divide");
}

#[test]
fn g42_g44_a_restored_ledger_starts_from_runs_knows_its_timers_and_reads_nothing_for_new_transfers() {
    let mut site = Site::new(Settings::small());
    site.application.set(Some("ledger"));
    site.more.replace("[memory]\nentities = \"16MiB\"\n".to_owned());
    site.format(&["--entity-capacity", "auto"]);
    let send = |engine: &Engine, after: u32, count: u32| {
        let words =
            format!("drive transfers --to {} --size 20 --after {after} --count {count}", engine.address());
        succeeds(run_in(None, &built("examples/applications")).args(words.split(' ')).spawn().unwrap());
    };
    let engine = site.start();
    for event in [
        json!({"open": {"account": "cash", "currency": "EUR", "limit": "none"}}),
        json!({"open": {"account": "wallet", "currency": "EUR", "limit": "none"}}),
        json!({"transfer": {"transfer": "hotel", "debit": "wallet", "credit": "cash", "amount": 3, "pending": 9000}}),
    ] {
        assert_eq!(
            post(&engine, None, &json!({"domain": "ledger", "event": event})).json()["status"],
            "applied"
        );
    }
    let mut sent = 60_000;
    send(&engine, 0, sent);
    engine.stop();

    // One of two shards has no entities.
    for shards in [1, 2, 1] {
        let (backup, data) = (folder(), site.data());
        own_ctl(&["backup", "take", path(backup.path()), "--data", path(&data)]);
        fs::remove_dir_all(&data).unwrap();
        let count = shards.to_string();
        let restore = [
            "ctl",
            "restore",
            path(backup.path()),
            "--data",
            path(&data),
            "--replica",
            "0",
            "--shards",
            &count,
            // G44: the replay then writes and merges runs beside those of the restore before.
            "--memory",
            "1MiB",
        ];
        let restored = run_in(None, &built("examples/applications")).args(restore).output().unwrap();
        assert!(restored.status.success(), "{}", text(&restored));
        assert!(
            shards == 1 || text(&restored).contains("each holds any number of entities"),
            "{}",
            text(&restored)
        );
        assert_eq!(fs::read_dir(data.join("log-00002")).unwrap().count(), 1, "the parts have rows");

        site.settings.cores[0] = (0..shards).collect();
        let engine = site.start();
        let skips = |line: &str| line.contains("log read log=100") && !line.contains("segments_skipped=0");
        assert!(engine.said().lines().any(skips), "G20: {}", engine.said());
        ask_until(&engine, "/readyz", |answer| answer.status == 200);
        assert_eq!(metric(&engine, "timers"), 1);
        send(&engine, sent, 20_000);
        sent += 20_000;
        let reads = metric(&engine, "page_reads_total");
        assert!(reads < 200, "{reads} reads for 20,000 new transfers");
        assert_eq!(listed(&engine, "account"), 22);
        engine.stop();
    }
}

#[test]
fn g29_g30_one_set_of_books_gets_the_memory_and_the_room_of_eight_shards() {
    let site = Site::new(Settings { cores: vec![(0..8).collect()], ..Settings::small() });
    site.application.set(Some("ledger"));
    site.more.replace("[memory]\nentities = \"16MiB\"\n".to_owned());
    site.format(&["--entity-capacity", "auto"]);
    let engine = site.start();
    assert!(engine.said().contains("any number of entities"), "{}", engine.said());
    let to = format!("drive transfers --to {} --size 20 --count 3000", engine.address());
    succeeds(run_in(None, &built("examples/applications")).args(to.split(' ')).spawn().unwrap());
    // An eighth of that memory holds 4,096 of these entities at most.
    ask_until(&engine, "/v1/status", |status| status.json()["shards"][0]["entities"].as_u64() > Some(9000));
    assert_eq!(metric(&engine, "history_rows_total") + metric(&engine, "runs"), 0);
    engine.stop();
}

#[test]
fn g28_a_shard_whose_domains_reach_turns_to_runs_however_much_memory_it_has() {
    let site = Site::new(Settings::small());
    site.application.set(Some("ledger"));
    site.more.replace("[memory]\nentities = \"1GiB\"\n".to_owned());
    site.format(&[]);
    let engine = site.start();
    // They make 69,000 entities.
    let to = format!("drive transfers --to {} --size 20 --count 23000", engine.address());
    succeeds(run_in(None, &built("examples/applications")).args(to.split(' ')).spawn().unwrap());
    ask_until(&engine, "/metrics", |_| metric(&engine, "history_rows_total") > 0);
    engine.stop();
}
