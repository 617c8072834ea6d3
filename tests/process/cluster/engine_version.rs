//! A running cluster goes to the next version of the engine, back, and there for good, as an operator does it (V1 to
//! V8).

use std::time::Instant;

use super::replicas::{Cluster, REPLICAS, Running};
use super::steady::{Steady, check_all, events};
use crate::ctl::{ctl, ctl_document};
use crate::engine::DEADLINE;
use crate::rng::Rng;
use crate::site::{assizectl, program_with_trial_version, text};

/// EngineOrdered, EngineLacking (V4, V6). How long nobody was answered is printed: `engine/docs/README.md`
/// has the command.
#[test]
fn v6_a_cluster_goes_to_the_next_version_and_back_under_load() {
    let mut rng = Rng::announced("engine version");
    let events = events(10_000);
    // They may have to be built, which is not to be waited for under load.
    drop(assizectl());
    program_with_trial_version();
    let cluster = Cluster::for_events(events);
    let mut running = Running::start(&cluster);
    let load = Steady::start(&cluster, events);
    for has_trial in [true, false, true] {
        for replica in 0..REPLICAS {
            load.wait_for(5, &mut rng);
            cluster.sites[replica].trial_version.set(has_trial);
            running.restart(replica);
            let all = http(&mut running);
            if has_trial && replica + 1 < REPLICAS {
                let said = ctl(&["upgrade", "--http", &all], 11).stderr;
                let said = String::from_utf8(said).expect("text");
                assert!(said.contains("without a program that has the version"), "{said}");
                let status = status_of_all(&all);
                assert!(status.contains("version 10 in force"), "{status}");
                assert!(status.contains("in the way of version 11: replica"), "{status}");
            }
        }
    }
    let all = http(&mut running);
    status_of_all(&all);
    for _ in 0..2 {
        assert_eq!(ctl_document(&["upgrade", "--http", &all], 0)["in_force"], 11);
    }
    let report = load.finish();
    println!("nobody was answered for {:.0} ms at most", report.run.longest_gap_ms);

    let old = (cluster.leader() + 1) % REPLICAS;
    running.engines[old].take().expect("it runs").stop();
    cluster.sites[old].trial_version.set(false);
    running.spawn(old);
    let (status, said) = running.engines[old].take().expect("it was started").wait();
    assert!(
        !status.success() && said.contains("the cluster has switched to version 11 of the engine"),
        "{said}"
    );
    cluster.sites[old].trial_version.set(true);
    running.spawn(old);
    running.wait_until_serving();
    check_all(running, &report);
}

/// Once each has reached every other one again.
fn status_of_all(http: &str) -> String {
    let until = Instant::now() + DEADLINE;
    loop {
        let output = assizectl().args(["status", "--http", http]).output().expect("running assizectl");
        if output.status.success() {
            return String::from_utf8(output.stdout).expect("text");
        }
        assert!(Instant::now() < until, "{}", text(&output));
        assize_test_support::wait::pause();
    }
}

fn http(running: &mut Running<'_>) -> String {
    (0..REPLICAS).map(|replica| running.engine(replica).http()).collect::<Vec<String>>().join(",")
}
