//! A restore to another number of shards keeps every state, first answer and outcome.

use std::fs;

use serde_json::{Value, json};

use super::{apply, outcomes, state};
use crate::cluster::released::released_cluster;
use crate::cluster::{Cluster, Running};
use crate::ctl::backup::{folder, last, path};
use crate::ctl::{ctl, ctl_json};
use crate::engine::Engine;
use crate::faces::{adjust_body, ask_until};
use crate::memory::{Shop, metric, small_site};
use crate::site::{Settings, Site};

/// Restores a backup of the first of these replicas to all of them, with so many shards on two cores.
pub(crate) fn reshard(sites: &mut [Site], shards: u16) {
    let (backups, mut told, count) = (folder(), Value::Null, shards.to_string());
    ctl(&["backup", "take", path(backups.path()), "--data", path(&sites[0].data())], 0);
    for (replica, site) in sites.iter_mut().enumerate() {
        let (replica, data) = (replica.to_string(), site.data());
        fs::remove_dir_all(&data).unwrap();
        let mut restore = vec![
            "restore",
            path(backups.path()),
            "--data",
            path(&data),
            "--replica",
            &replica,
            "--shards",
            &count,
        ];
        restore.extend(told["cluster"].as_str().into_iter().flat_map(|id| ["--cluster", id]));
        told = last(ctl_json(&restore, 0));
        let cores = site.settings.cores.len();
        site.settings.cores = (0..cores as u16).map(|core| (core..shards).step_by(cores).collect()).collect();
    }
}

/// Sends each of 24 transactions alone, and returns where and how they ended.
fn orders(engine: &Engine, round: usize) -> Vec<[Value; 4]> {
    let order = |at: u64| json!({"key": format!("order-{round}-{at}"), "all": vec![adjust_body(1_000_000 + at, 1); 20]});
    let answers = (0..24).map(|at| apply(engine, &order(at)));
    answers
        .map(|mut answer| ["slot", "shard", "index", "responses"].map(|field| answer[field].take()))
        .collect()
}

#[test]
fn w12_x20_each_retry_gets_its_first_answer_on_any_number_of_shards() {
    let mut sites =
        [small_site(Settings { cores: vec![vec![0]], checkpoint_bytes: "4MiB", ..Settings::small() })];
    let engine = sites[0].start();
    let mut first = vec![orders(&engine, 0)];
    let mut shop = Shop::open(&mut engine.client(), 10_000);
    shop.age(&mut engine.client(), 160_000);
    assert!(metric(&engine, "cold_keys") > 0);
    engine.stop();
    sites[0].settings.cores.push(Vec::new());
    for shards in [8, 3] {
        reshard(&mut sites, shards);
        let engine = sites[0].start();
        shop.trade(&mut engine.client(), 4000);
        first.push(orders(&engine, first.len()));
        engine.kill();
        let engine = sites[0].start();
        shop.check(&mut engine.client());
        for (round, first) in first.iter().enumerate() {
            assert_eq!(orders(&engine, round), *first, "round {round} on {shards} shards");
        }
        engine.stop();
    }
}

#[test]
fn x20_released_data_changes_its_shards_and_a_new_disk_gets_the_outcomes_of_former_ones() {
    let mut cluster: Cluster = released_cluster("5507424");
    reshard(&mut cluster.sites, 8);
    let mut running = Running::start(&cluster);
    let first = orders(running.engine(cluster.leader()), 0);
    let before = outcomes(running.engine(cluster.leader()));
    running.settle();

    reshard(&mut cluster.sites, 3);
    let mut running = Running::start(&cluster);
    let agreed = cluster.sites[2].config().with_file_name("agreed.json");
    fs::write(&agreed, ctl(&["agreed", "--data", path(&cluster.sites[0].data()), "--json"], 0).stdout)
        .unwrap();
    assert_eq!(orders(running.engine(0), 0), first);
    running.kill(2);
    fs::remove_dir_all(cluster.sites[2].data()).unwrap();
    ctl(&["rejoin", "--config", path(&cluster.sites[2].config()), "--agreed", path(&agreed)], 0);
    running.spawn(2);
    running.wait_until_serving();
    ask_until(running.engine(2), "/readyz", |answer| answer.status == 200);
    for replica in [0, 2] {
        assert_eq!(state(running.engine(replica), "inventory/item:1:4")["quantity"], 4321);
        let after = outcomes(running.engine(replica));
        assert_eq!(
            before.iter().rev().take(24).find(|outcome| !after.contains(outcome)),
            None,
            "replica {replica}"
        );
    }
    running.settle();
}

#[test]
fn a_new_replica_takes_a_transaction_as_its_first_request() {
    for _ in 0..10 {
        let site = small_site(Settings::small());
        apply(&site.start(), &json!({"key": "first", "all": [adjust_body(1, 1)]}));
    }
}
