//! Purges among all other faults (U14).

use assize_sim::cluster::runner::{Kind, STEPS};
use assize_sim::cluster::{ClusterWorld, scenario};
use assize_sim::seeds::{cases, each_seed};

#[test]
fn u14_a_purge_deletes_nothing_that_is_needed() {
    for kind in [Kind::SingleMemory, Kind::Memory] {
        let mut done = 0;
        for seed in 0..cases(40) {
            let mut options = kind.options(seed);
            options.faults.purge_one_in = 200;
            let world = scenario::run(&options, seed, STEPS);
            done += world.cluster.replicas.iter().map(|replica| replica.purges.done).sum::<u64>();
        }
        assert!(done > 0, "no purge has ended in {kind:?}");
    }
}

#[test]
fn u14_a_purge_ends_on_an_idle_follower_that_has_caught_up() {
    each_seed("u14_a_purge_ends", 0..10, |seed| drop(ClusterWorld::purged_after_catching_up(seed)));
}
