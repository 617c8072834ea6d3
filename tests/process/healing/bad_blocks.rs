//! Damaged records of outcomes, keys and entities, on replicas that run and on those that start.

use super::{KEYS, MORE, OUTCOMES, PARTS, RUNS, await_logic, deliver, records, single, spoil};
use crate::cluster::{Cluster, Running};
use crate::ctl::backup::{folder, path};
use crate::ctl::ctl;
use crate::faces::ask_until;
use crate::memory::Shop;
use crate::site::{Settings, text};

const AGREED: [&str; 9] =
    ["--cluster", "c1", "--routing-seed", "5", "--body-seed", "6", "--replicas", "3", "--rejoin"];

fn cluster(checkpoint_bytes: &'static str) -> Cluster {
    let cores: [(&[&[u16]], bool); 3] = [(&[&[0]], false); 3];
    let cluster = Cluster::placed(&Settings { checkpoint_bytes, ..Settings::small() }, cores, |_, _| {});
    for site in &cluster.sites {
        site.more.replace(MORE.to_owned());
        site.format(&AGREED[..8]);
    }
    cluster
}

/// Each replica has a checkpoint, and the delivery in its first outcomes.
fn aged(cluster: &Cluster) -> (Running<'_>, Shop) {
    let mut running = Running::start(cluster);
    await_logic(running.engine(0));
    assert_eq!(deliver(running.engine(0)).status, 200);
    let mut shop = Shop::open(&mut cluster.client(), 10_000);
    shop.age(&mut cluster.client(), 70_000);
    (0..3).for_each(|at| running.engine(at).wait_until_said("a checkpoint is active", 1));
    (running, shop)
}

#[test]
fn e7_a_retry_that_meets_damaged_outcomes_is_answered_from_a_peer() {
    let cluster = cluster("4MiB");
    let (mut running, _) = aged(&cluster);
    let (first, leader) = (deliver(running.engine(0)).json(), cluster.leader());
    for data in [leader, (leader + 1) % 3].map(|at| cluster.sites[at].data()) {
        spoil(&data, records(&data, OUTCOMES)[0], 0xff);
    }
    assert_eq!(deliver(running.engine(leader)).json()["response_bytes"], first["response_bytes"]);
    running.engine(leader).wait_until_said("block-repaired", 1);
    // A reader has the other one repaired.
    ask_until(running.engine((leader + 1) % 3), "/v1/outcomes?from=0&limit=1&follow=false", |it| {
        it.body.contains("85123A")
    });
    running.settle();
}

#[test]
fn e3_two_damaged_peers_fill_a_new_disk() {
    let cluster = cluster("4MiB");
    let (mut running, shop) = aged(&cluster);
    running.kill(2);
    for (at, nth) in [(0, 0), (1, 5)] {
        let data = cluster.sites[at].data();
        spoil(&data, records(&data, KEYS)[nth], 0xff);
    }
    std::fs::remove_dir_all(cluster.sites[2].data()).unwrap();
    cluster.sites[2].format(&AGREED);
    running.spawn(2);
    running.engine(2).wait_until_said("has its vote again", 1);
    running.kill(0);
    shop.check(&mut cluster.client());
}

#[test]
fn e8_a_start_reads_past_one_wrong_bit_in_every_record() {
    let (mut site, mut engine) = single(Settings { checkpoint_bytes: "4MiB", ..Settings::small() }, "");
    let mut shop = Shop::open(&mut engine.client(), 10_000);
    shop.age(&mut engine.client(), 70_000);
    engine.wait_until_said("a checkpoint is active", 1);
    engine.stop();
    let all = [OUTCOMES, PARTS, KEYS, RUNS].map(|log| records(&site.data(), log)).concat();
    (site.settings.log, site.settings.checkpoint_bytes) = ("scrub_every = \"1s\"", "256MiB");
    // The cuts of this start show that the last records were durable, too (E23).
    site.start().stop();
    all.iter().for_each(|record| spoil(&site.data(), *record, 1));
    let mut engine = site.start();
    shop.check(&mut engine.client());
    engine.wait_until_said("block-repaired", all.len());
    engine.stop();
    ctl(&["wal", "verify", "--data", path(&site.data())], 0);
}

#[test]
fn a_backup_that_meets_a_bad_block_names_its_checksum() {
    let (site, mut engine) = single(Settings::small(), "");
    Shop::open(&mut engine.client(), 10_000).age(&mut engine.client(), 70_000);
    engine.wait_until_said("a checkpoint is active", 1);
    engine.stop();
    spoil(&site.data(), records(&site.data(), RUNS)[0], 0xff);
    let backup = folder();
    let said = text(&ctl(&["backup", "take", path(backup.path()), "--data", path(&site.data())], 4));
    assert!(said.contains("a record whose checksum is"), "{said}");
}

#[test]
fn e14_a_start_that_needs_a_lost_block_keeps_its_disk_until_a_peer_has_the_state() {
    let cluster = cluster("4MiB");
    let (running, mut shop) = aged(&cluster);
    running.settle();
    let heads = [0, 1, 2].map(|at| records(&cluster.sites[at].data(), PARTS));
    let turn = |at: usize| heads[at].iter().for_each(|head| spoil(&cluster.sites[at].data(), *head, 0xff));
    (0..3).for_each(turn);
    let mut running = Running { cluster: &cluster, engines: vec![None, None, None] };
    running.spawn_all();
    (0..3).for_each(|at| running.engine(at).wait_until_said("the disk stays as it is", 1));
    running.wait_until_connected();
    // An operator rebuilds one in haste. Only --force would drop its state.
    running.kill(1);
    let rebuild = cluster.sites[1].run("rebuild", &[]);
    assert!(rebuild.status.success() && text(&rebuild).contains("by itself"), "{}", text(&rebuild));
    running.spawn(1);
    running.engine(1).wait_until_said("the disk stays as it is", 1);
    running.kill(2);
    let forced = cluster.sites[2].run("rebuild", &["--force"]);
    assert!(forced.status.success() && text(&forced).contains("from its next start"), "{}", text(&forced));
    running.spawn(2);
    // The cause goes away on one of them.
    running.kill(0);
    turn(0);
    running.spawn(0);
    running.wait_until_serving();
    shop.trade(&mut cluster.client(), 100);
    shop.check(&mut cluster.client());
    running.settle();
}

#[test]
fn e14_replicas_without_a_checkpoint_replay_their_logs() {
    let cluster = cluster("256MiB");
    let running = Running::start(&cluster);
    let shop = Shop::open(&mut cluster.client(), 1_000);
    running.settle();
    // A start notes how far each log is durable.
    Running::start(&cluster).settle();
    cluster.sites.iter().for_each(|site| spoil(&site.data(), records(&site.data(), OUTCOMES)[0], 0xff));
    let mut running = Running::start(&cluster);
    running.engine(0).wait_until_said("start-damaged", 1);
    assert!(!running.engine(0).said().contains("does not start"), "{}", running.engine(0).said());
    shop.check(&mut cluster.client());
    running.settle();
}
