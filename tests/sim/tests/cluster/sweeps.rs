//! Sweeps, indexes and transactions of a module. The checkers `sweeps` and `indexes` judge each run.

use assize_sim::cluster::ClusterWorld;
use assize_sim::cluster::runner::{Kind, Summary};
use assize_sim::cluster::sweep_cases::Mishap;
use assize_sim::seeds::{each_seed, until_enough};

/// A13, A21, A22, A29, O10, Z11.
#[test]
fn a21_a_sweep_meets_each_entity_once_whatever_goes_wrong() {
    let run = |met: Summary, seed| met.and(Kind::Sweeps.pass(seed));
    until_enough(0..20, run, |met, share| {
        met.sweeps * share > 20
            && met.fills > 0
            && met.sweep_events_rejected > 0
            && met.module_transactions > 0
            && met.downs > 0
    });
}

#[test]
fn a21_a_sweep_goes_on_behind_its_last_event_after_a_kill_or_a_new_leader() {
    each_seed("a21_a_sweep_goes_on", 0..10, |seed| {
        for mishap in [Mishap::Kill, Mishap::HandOver, Mishap::PowerCut] {
            drop(ClusterWorld::amid_a_sweep(seed, mishap));
        }
    });
}

#[test]
fn z11_a_publish_in_the_middle_of_a_sweep_repeats_no_event() {
    each_seed("z11_a_publish_in_the_middle", 0..10, |seed| {
        drop(ClusterWorld::amid_a_sweep(seed, Mishap::Repeat));
        drop(ClusterWorld::beside_a_stuck_sweep(seed, Mishap::Back));
    });
}

#[test]
fn a21_a_checkpoint_keeps_the_place_of_a_sweep() {
    each_seed("a21_a_checkpoint_keeps", 0..10, |seed| {
        drop(ClusterWorld::beside_a_stuck_sweep(seed, Mishap::Checkpoint));
    });
}

#[test]
fn a22_a_stuck_sweep_waits_until_a_client_or_a_module_mends_it() {
    each_seed("a22_a_stuck_sweep_waits", 0..10, |seed| {
        for mishap in [Mishap::Kill, Mishap::Mend] {
            drop(ClusterWorld::beside_a_stuck_sweep(seed, mishap));
        }
    });
}

#[test]
fn a13_an_index_is_whole_after_a_fill_that_was_interrupted() {
    each_seed("a13_an_index_is_whole", 0..10, |seed| {
        for mishap in [Mishap::Kill, Mishap::PowerCut] {
            drop(ClusterWorld::amid_a_fill(seed, mishap));
        }
    });
}
