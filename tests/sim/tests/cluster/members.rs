//! Changes of the members, in cases that are set up step by step.

use assize_sim::cluster::ClusterWorld;
use assize_sim::seeds::each_seed;

fn ends_well(mut world: ClusterWorld) {
    world.finish();
    world.count();
    world.stop_all();
}

#[test]
fn m14_a_replica_that_was_alone_tells_no_old_state_when_it_is_cut_off() {
    each_seed("m14", 0..3, |seed| ends_well(ClusterWorld::deposed_after_growing(seed)));
}

#[test]
fn m9_a_disk_that_joins_in_place_of_a_promoted_one_has_no_vote() {
    each_seed("m9", 0..3, |seed| ends_well(ClusterWorld::joined_twice(seed)));
}

#[test]
fn m6_a_new_voter_does_not_lead_without_the_slot_of_its_list() {
    each_seed("m6", 0..3, |seed| ends_well(ClusterWorld::told_of_its_vote_alone(seed)));
}

#[test]
fn m20_a_cluster_that_answers_slowly_takes_an_order() {
    each_seed("m20", 0..3, |seed| ends_well(ClusterWorld::ordered_while_slow(seed)));
}

#[test]
fn v12_w2_a_core_that_has_lost_its_shards_keeps_the_outcomes_of_live_keys() {
    each_seed("v12_w2", 0..2, |seed| ends_well(ClusterWorld::moved_after_a_shorter_ttl(seed)));
}
