//! R6: a replica that cannot serve says so, and one that can says that.

use assize_sim::cluster::ClusterWorld;
use assize_sim::cluster::health::Affliction;
use assize_sim::disk::Down;
use assize_sim::seeds::each_seed;
use assize_sim::shape::{EPOCH_NS, Shape};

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

/// FollowerServesWhenNear
#[test]
fn r2_a_follower_that_starts_under_load_is_ready_only_once_it_is_near() {
    each_seed("r2_a_follower_that_starts", 0..4, |seed| _ = ClusterWorld::slow_follower_starts(seed));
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

/// DiskRefusalHeard, RefusedDiskSilent
#[test]
fn r8_two_empty_disks_elect_nobody_beside_the_one_with_the_data() {
    each_seed("r8_two_empty_disks", 0..6, |seed| {
        let mut world = serving(seed);
        world.cluster.replicas.iter_mut().for_each(|replica| replica.expected.lost_disks = true);
        let emptied = [1, 2].map(|further| (seed as usize + further) % 3);
        emptied.into_iter().for_each(|at| world.down(at, Down::Power));
        for at in emptied {
            world.cluster.replicas[at].format_anew(EPOCH_NS + world.cluster.now_ns);
            world.checkers.lost_disk(at);
            world.start(at);
            let until = world.cluster.now_ns + 3_000_000_000;
            world.run_until("time passes", 1_000_000, |world| world.cluster.now_ns >= until);
        }
        for at in emptied {
            let replica = &mut world.cluster.replicas[at];
            assert_eq!(replica.superblock().promised, assize_wire::Ballot::NONE, "replica {at} has voted");
            assert!(replica.seen.not_ready > 0, "replica {at} does not say why it waits");
        }
    });
}
