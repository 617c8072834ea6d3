//! A replica whose disk is gone: neither a start nor a format brings it back by itself, and `format --rejoin` does.

use std::fs;

use super::replicas::{Cluster, REPLICAS, Running};
use super::steady::{Steady, check_all, events};
use crate::faces::{adjust_body, ask, ask_until, post};
use crate::rng::Rng;
use crate::site::text;

/// OldDiskRefused, VoteRegained (R3): the data directory of one is deleted under load. A start refuses; a disk that was
/// formatted as if it were the first is refused by the others, who say what to do; one that was formatted to rejoin
/// gets its vote back. Then another one dies, so that nothing goes on without it.
#[test]
fn a_replica_that_lost_its_disk_comes_back_by_an_explicit_command_only() {
    let mut rng = Rng::announced("a lost disk");
    let events = events(40_000);
    let cluster = Cluster::for_events(events);
    let mut running = Running::start(&cluster);
    let load = Steady::start(&cluster, events);
    load.wait_for(10, &mut rng);
    let lost = rng.below(REPLICAS as u64) as usize;
    let (other, third) = ((lost + 1) % REPLICAS, (lost + 2) % REPLICAS);
    let site = &cluster.sites[lost];
    let lose_disk = || fs::remove_dir_all(site.data()).expect("the data directory");
    running.kill(lost);
    lose_disk();

    let output = site.run("serve", &[]);
    let said = text(&output);
    assert!(!output.status.success() && said.contains("assize format --config"), "{said}");

    cluster.format(lost, &[]);
    running.spawn(lost);
    for replica in [lost, other, third] {
        running.engine(replica).wait_until_said("knows another disk of replica", 1);
        running.engine(replica).wait_until_said("`assize format --rejoin`", 1);
    }
    running.kill(lost);
    lose_disk();

    let output = site.run("format", &["--rejoin", "--replicas", "3", "--cluster", "c1"]);
    let said = text(&output);
    assert!(output.status.code() == Some(2) && said.contains("--routing-seed is missing"), "{said}");
    cluster.format(lost, &["--rejoin"]);
    running.spawn(lost);
    running.engine(lost).wait_until_said("rejoins with an empty disk and has no vote", 1);
    running.engine(lost).wait_until_said("has its vote again", 1);
    load.wait_for(10, &mut rng);

    running.kill(other);
    load.wait_for(20, &mut rng);
    running.spawn(other);
    running.wait_until_serving();
    // What it is stands on its disk.
    running.kill(lost);
    running.spawn(lost);
    running.engine(lost).wait_until_serving();
    let said = running.engine(lost).said();
    assert!(!said.contains("has no vote"), "it rejoins again:\n{said}");
    let report = load.finish();
    check_all(running, &report);
}

/// Replica 0 has an answered event. The other two are down, and a script has formatted empty disks for them.
fn with_two_empty_disks(cluster: &Cluster) -> Running<'_> {
    let mut running = Running::start(cluster);
    running.wait_until_connected();
    assert_eq!(post(running.engine(0), Some("k"), &adjust_body(1, 100)).status, 200);
    ask_until(running.engine(0), "/v1/entities/inventory/item:7:1?consistency=local", |it| it.status == 200);
    for replica in [1, 2] {
        running.kill(replica);
        let data = cluster.sites[replica].data();
        fs::rename(&data, data.with_extension("lost")).unwrap();
        cluster.format(replica, &[]);
    }
    running
}

/// Starts both. They miss replica 0 only after several times as long as an election would have taken them.
fn neither_answers(running: &mut Running<'_>, why: &str) {
    [1, 2].into_iter().for_each(|replica| running.spawn(replica));
    for replica in [1, 2] {
        let engine = running.engine(replica);
        engine.wait_until_said("replica 0 is not connected", 1);
        let ready = ask(engine, "GET", "/readyz");
        assert!(ready.status == 503 && ready.body.contains(why), "{}", ready.body);
        assert_eq!(ask(engine, "GET", "/v1/status").json()["ballot_round"], 0);
        assert_eq!(ask(engine, "GET", "/v1/entities/inventory/item:7:1?consistency=local").status, 503);
    }
}

/// DiskRefusalHeard, RefusedDiskSilent
#[test]
fn r8_two_empty_disks_answer_nobody_and_do_not_keep_a_right_one_out() {
    let cluster = Cluster::formatted().with_quick_elections();
    let mut running = with_two_empty_disks(&cluster);
    neither_answers(&mut running, "replica 0 knows another disk of this replica");
    (0..REPLICAS).for_each(|replica| running.kill(replica));
    neither_answers(&mut running, "its disk is new");

    // Replica 2 knows the empty disk of replica 1 by now, and refuses the right one.
    running.kill(1);
    let data = cluster.sites[1].data();
    fs::remove_dir_all(&data).and_then(|()| fs::rename(data.with_extension("lost"), &data)).unwrap();
    running.spawn_all();
    running.engine(1).wait_until_serving();
    assert_eq!(post(running.engine(1), Some("k"), &adjust_body(1, 100)).json()["duplicate"], true);
}

/// FoundersMet
#[test]
fn r9_two_empty_disks_wait_for_the_replica_that_is_down() {
    let cluster = Cluster::formatted().with_quick_elections();
    let mut running = with_two_empty_disks(&cluster);
    running.kill(0);
    neither_answers(&mut running, "its disk is new");
}
