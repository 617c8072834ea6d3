//! The cases of `cluster/healing.rs`, each with several seeds.

use assize_sim::cluster::ClusterWorld;
use assize_sim::seeds::{all_seeds, each_counted_seed, each_seed};

#[test]
fn e1_e4_a_copy_ends_though_checkpoints_follow_each_other() {
    each_seed("e1_e4_a_copy", 0..10, |seed| drop(ClusterWorld::slow_disk_rejoins(seed)));
}

#[test]
fn e6_e7_e8_damage_on_all_replicas_heals_under_load() {
    each_seed("e6_e7_e8", 0..30, |seed| drop(ClusterWorld::damaged_everywhere(seed)));
}

#[test]
fn e9_one_whole_replica_mends_two_without_an_operator() {
    each_seed("e9_one_whole", 0..10, |seed| drop(ClusterWorld::runs_lost_on_two(seed)));
}

#[test]
fn e10_a_passing_leap_neither_fires_nor_parks_a_timer() {
    each_seed("e10_a_passing", 0..10, |seed| drop(ClusterWorld::clock_leaps(seed)));
}

#[test]
fn e12_g40_a_replica_knows_the_timers_that_it_has_taken_over() {
    each_seed("e12_g40", 0..10, |seed| {
        drop(ClusterWorld::timers_taken_over(seed, assize_wire::EngineVersion::V8))
    });
}

#[test]
fn e12_g42_a_replica_takes_rows_over_as_runs_and_knows_their_timers() {
    each_seed("e12_g42", 0..10, |seed| {
        drop(ClusterWorld::timers_taken_over(seed, assize_wire::EngineVersion::V9))
    });
}

#[test]
fn e12_t6_timers_need_neither_the_cache_nor_a_key() {
    each_seed("e12_t6_timers", 0..20, |seed| drop(ClusterWorld::timers_beyond_memory(seed)));
}

#[test]
fn e15_slow_reads_depose_nobody() {
    each_seed("e15_slow", 0..10, |seed| drop(ClusterWorld::all_disks_are_slow(seed)));
}

#[test]
fn e11_timers_fire_on_an_idle_replica_whose_stream_time_is_ahead() {
    each_seed("e11_timers", 0..5, |seed| drop(ClusterWorld::idle_ahead_of_the_clock(seed)));
}

#[test]
fn e17_asking_a_damaged_peer_again_stores_nothing_twice() {
    let mut refused = 0;
    each_counted_seed("e17_asking", 0..10, |seed| {
        refused += ClusterWorld::only_a_damaged_peer_offers(seed).cluster.replicas[0].seen.copies_refused;
    });
    assert!(refused >= 5 || !all_seeds(), "only {refused} seeds have met a refusal");
}

#[test]
fn e18_a_slow_replica_takes_the_newest_checkpoint_and_mends_two() {
    each_seed("e18_a_slow", 0..10, |seed| drop(ClusterWorld::runs_lost_beside_a_slow_replica(seed)));
}

#[test]
fn e19_a_replica_that_was_away_catches_up_with_two_damaged_ones_and_mends_them() {
    each_seed("e19_a_replica_that_was", 0..10, |seed| {
        drop(ClusterWorld::runs_lost_beside_an_absent_replica(seed))
    });
}

#[test]
fn e19_e21_a_replica_that_was_away_mends_two_whose_starts_have_met_damage() {
    each_seed("e19_e21_a_replica", 0..10, |seed| {
        drop(ClusterWorld::starts_damaged_beside_an_absent_replica(seed))
    });
}

#[test]
fn e21_peers_that_have_restarted_still_give_the_slots_below_their_checkpoint() {
    each_seed("e21_peers_that_have", 0..10, |seed| {
        drop(ClusterWorld::both_restart_beside_an_absent_replica(seed))
    });
}

#[test]
fn e22_a_peer_that_asks_again_for_its_slots_causes_no_more_reads() {
    each_seed("e22_a_peer_that", 0..4, |seed| drop(ClusterWorld::slots_wanted_from_slow_disks(seed)));
}

#[test]
fn e26_a_replica_that_has_skipped_checkpoints_mends_two_without_an_operator() {
    let mut skipped = 0;
    each_counted_seed("e26_a_replica_that", 0..10, |seed| {
        skipped += u32::from(ClusterWorld::runs_lost_beside_a_replica_that_has_skipped(seed));
    });
    assert!(skipped >= 5 || !all_seeds(), "only {skipped} seeds have skipped a checkpoint");
}

#[test]
fn e26_a_replica_whose_disk_was_full_mends_two_on_an_idle_cluster() {
    each_seed("e26_a_replica_whose", 0..8, |seed| {
        drop(ClusterWorld::runs_lost_beside_a_disk_that_was_full(seed))
    });
}
