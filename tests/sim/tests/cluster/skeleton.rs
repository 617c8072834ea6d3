//! Three fresh replicas find each other by themselves, elect a leader and answer.

use assize_sim::cluster::ClusterWorld;
use assize_sim::cluster::options::ClusterOptions;
use assize_sim::replica::Replica;
use assize_sim::shape::Shape;
use assize_wire::outcome::Status;

/// LeaderAdmits.
#[test]
fn the_first_request_is_answered() {
    let options = ClusterOptions::calm(3, Shape::smallest());
    let mut world = ClusterWorld::format(&options, 1);
    (0..3).for_each(|at| world.start(at));
    world.run_until("somebody leads", 100_000, |world| world.cluster.leader().is_some());
    while world.history().events.iter().all(|event| event.answers.is_empty()) {
        world.run(10);
        assert!(world.cluster.steps < 200_000, "no answer");
    }
    world.finish();
    world.count();
    world.stop_all();
    assert!(world.statuses().contains_key(&(Status::Applied as u8)), "{:?}", world.statuses());
    // Two lanes to each of two peers, from either end.
    let connected: u64 = world.cluster.replicas.iter().map(|replica| replica.seen.connected).sum();
    assert!(connected >= 12, "{connected} lanes were connected");
}

/// A follower's stripe waits for its accept record, which comes right behind it: one write and one flush for both.
#[test]
fn a_follower_writes_once_for_each_slot() {
    // Not always: the record comes late where the leader's window is full.
    let (writes, slots) =
        (1..=8).flat_map(writes_of_followers).fold((0, 0), |sum, of| (sum.0 + of.0, sum.1 + of.1));
    assert!(writes * 10 <= slots * 13, "followers wrote {writes} times for {slots} slots");
}

/// Of each follower: its writes and its slots, while the leader chooses a hundred.
fn writes_of_followers(seed: u64) -> Vec<(u64, u64)> {
    // With the engine's steps no core stops for long between a stripe and its accept record.
    let options = ClusterOptions::calm(3, Shape { step_events: 512, ..Shape::smallest() });
    let mut world = ClusterWorld::format(&options, seed);
    (0..3).for_each(|at| world.start(at));
    world.run_until("somebody leads", 100_000, |world| world.cluster.leader().is_some());
    let leader = world.cluster.leader().expect("it was seen just now");
    let counted = |world: &ClusterWorld| -> Vec<(u64, u64)> {
        world.cluster.replicas.iter().map(Replica::writes_and_slots).collect()
    };
    let before = counted(&world);
    while counted(&world)[leader].1 < before[leader].1 + 100 {
        world.run(10);
        assert!(world.cluster.steps < 500_000, "no hundred slots");
    }
    let all = before.iter().zip(counted(&world)).enumerate().filter(|(at, _)| *at != leader);
    all.map(|(_, (before, after))| (after.0 - before.0, after.1 - before.1)).collect()
}
