//! Replicas that start without the index of their old history. `age_factor` makes a few thousand transfers old.

use assize_test_support::wait::wait_until;

use super::history::{listed, succeeds, transfers};
use super::reach::{cluster, own_ctl};
use crate::cluster::Running;
use crate::ctl::backup::path;
use crate::engine::{DEADLINE, Engine};
use crate::faces::{ask_until, ask_with};
use crate::memory::metric;

/// Restarts it after a checkpoint, until that one lists an atlas or a large run. A purge brings both about.
fn make_old(running: &mut Running<'_>, replica: usize) {
    let is_old = |_| {
        let engine = running.engine(replica);
        let checkpoints = || engine.said().matches("a checkpoint is active").count();
        let before = checkpoints();
        let purge = || {
            ask_with(engine, "POST", "/v1/purge", "content-type: application/json\r\n", r#"{"slot": 1}"#);
            (checkpoints() > before).then_some(())
        };
        wait_until(DEADLINE, purge).expect("a checkpoint comes");
        running.kill(replica);
        running.spawn(replica);
        running.wait_until_serving();
        running.engine(replica).said().contains("reading the index of old history")
    };
    assert!((0..10).any(is_old), "no start of replica {replica} is late");
}

fn await_late_index(engine: &Engine) {
    ask_until(engine, "/readyz", |answer| answer.status == 200 && metric(engine, "index_late") == 0);
    let has_said = || engine.said().contains("the index of old history is read").then_some(());
    assert!(wait_until(DEADLINE, has_said).is_some(), "{}", engine.said());
}

#[test]
fn g46_g49_an_old_cluster_starts_with_late_indexes_keeps_its_books_and_rebuilds_a_replica() {
    let cluster = cluster("ledger");
    for site in &cluster.sites {
        site.age_factor.set(100_000);
    }
    let mut running = Running::start(&cluster);
    succeeds(transfers(&cluster.sites, 0, 6000));
    for replica in [0, 2] {
        make_old(&mut running, replica);
    }
    for replica in 0..3 {
        running.kill(replica);
    }
    assert!(cluster.sites[1].run("rebuild", &[]).status.success());
    for replica in 0..3 {
        running.spawn(replica);
    }
    running.wait_until_serving();
    succeeds(transfers(&cluster.sites, 6000, 2000));
    for replica in [0, 2] {
        await_late_index(running.engine(replica));
    }
    assert_eq!(listed(running.engine(0), "transfer"), 8000);
    running.settle();
    own_ctl(&["checkpoint", "verify", "--data", path(&cluster.sites[0].data())]);
}
