//! Replicas that start without the index of their old history. `age_factor` makes a few thousand transfers old.

use super::history::{listed, succeeds, transfers};
use super::reach::{cluster, own_ctl};
use crate::cluster::Running;
use crate::ctl::backup::path;
use crate::engine::Engine;
use crate::faces::ask_until;
use crate::memory::metric;

fn await_late_index(engine: &Engine) {
    ask_until(engine, "/readyz", |answer| answer.status == 200 && metric(engine, "index_late") == 0);
    assert!(engine.said().contains("the index of old history is read"), "{}", engine.said());
}

#[test]
fn g46_g49_an_old_cluster_starts_with_late_indexes_keeps_its_books_and_rebuilds_a_replica() {
    let cluster = cluster("ledger");
    for site in &cluster.sites {
        site.age_factor.set(100_000);
    }
    let mut running = Running::start(&cluster);
    succeeds(transfers(&cluster.sites, 0, 6000));
    for replica in 0..3 {
        running.kill(replica);
    }
    assert!(cluster.sites[1].run("rebuild", &[]).status.success());
    for replica in 0..3 {
        running.spawn(replica);
    }
    running.wait_until_serving();
    // The first half has been applied before, and must not be applied again.
    succeeds(transfers(&cluster.sites, 4000, 4000));
    for replica in [0, 2] {
        await_late_index(running.engine(replica));
    }
    assert_eq!(listed(running.engine(0), "transfer"), 8000);
    running.settle();
    own_ctl(&["checkpoint", "verify", "--data", path(&cluster.sites[0].data())]);
}
