//! All replicas are stopped and started, one after the other, as for an upgrade: no call fails. And whoever leads has
//! the first answer for every key.

use super::replicas::{Cluster, REPLICAS, Running};
use super::steady::{Steady, check_all, events};
use crate::load::check_journal;
use crate::rng::Rng;

#[test]
fn a_rolling_restart_fails_no_call_and_each_that_leads_has_every_answer() {
    let mut rng = Rng::announced("rolling restart");
    let events = events(10_000);
    let cluster = Cluster::for_events(events);
    let mut running = Running::start(&cluster);
    let load = Steady::start(&cluster, events);
    for _ in 0..2 {
        for replica in 0..REPLICAS {
            load.wait_for(10, &mut rng);
            running.restart(replica);
        }
    }
    // That no call failed is among what every load is held against.
    let report = load.finish();
    assert!(report.run.leader_changes >= 2, "the leader was restarted twice");
    let mut has_led = [false; REPLICAS];
    for _ in 0..KILLS_MAX {
        let leader = cluster.leader();
        if !std::mem::replace(&mut has_led[leader], true) {
            check_journal(&mut cluster.client(), &report.journal);
        }
        if !has_led.contains(&false) {
            break;
        }
        // Not in good order, which would always name the same heir.
        running.kill(leader);
        running.spawn(leader);
        running.wait_until_serving();
    }
    assert_eq!(has_led, [true; REPLICAS], "P9: one of them is never elected");
    check_all(running, &report);
}

/// As often as not the one of two that has not led is elected.
const KILLS_MAX: u32 = 40;
