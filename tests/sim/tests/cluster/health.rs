//! R6: a replica that cannot serve says so, and one that can says that.

use assize_sim::cluster::ClusterWorld;
use assize_sim::cluster::health::Affliction;
use assize_sim::disk::Down;
use assize_sim::seeds::each_seed;
use assize_sim::shape::Shape;

use crate::liveness::serving_of;

fn serving(seed: u64) -> ClusterWorld {
    let mut world = serving_of(Shape { shards: 2, cores: 2, first_core: 0, ..Shape::smallest() }, seed);
    world.finish();
    world
}

#[test]
fn r6_a_leader_or_follower_that_cannot_serve_says_so_until_it_has_caught_up() {
    each_seed("r6_a_leader_or_follower", 0..20, |seed| {
        let mut world = serving(seed);
        let affliction = Affliction::ALL[seed as usize % 5];
        let (follows, under_load) = (seed / 5 % 2 == 1, seed / 10 % 2 == 1);
        // A disk that nobody uses cannot be seen to hang.
        let under_load = under_load || affliction == Affliction::HangingDisk;
        world.run_until("somebody leads", 100_000, |world| world.cluster.leader().is_some());
        let victim = (world.cluster.leader().unwrap()
            + usize::from(follows || affliction == Affliction::DeafToLeader))
            % 3;
        world.afflict(victim, affliction, under_load);
        // Whoever is deaf to one replica is well again when another one leads.
        let said = world.cluster.replicas[victim].seen.not_ready > 0;
        assert!(
            said || affliction == Affliction::DeafToLeader && under_load,
            "{affliction:?}: it never said a word"
        );
    });
}

#[test]
fn r6_an_ordinary_election_changes_nothing() {
    each_seed("r6_an_ordinary_election", 0..4, |seed| {
        let mut world = serving(seed);
        world.run_until("somebody leads", 100_000, |world| world.cluster.leader().is_some());
        world.down(world.cluster.leader().unwrap(), Down::Power);
        world.run(2000);
        world.pass(2 * world.cluster.replicas[0].shape.election.patience_ns());
        assert!(world.cluster.replicas.iter().all(|replica| replica.seen.not_ready == 0));
    });
}
