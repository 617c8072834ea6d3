//! A cluster switches to another version of its domain's logic (P12, R5), and of the engine (V1 to V8, V14, V15).

use assize_node::agreed::lock_of;
use assize_sim::bank::{NEXT_VERSION, VERSION};
use assize_sim::cluster::ClusterWorld;
use assize_sim::cluster::options::ClusterOptions;
use assize_sim::disk::Down;
use assize_sim::seeds::each_seed;
use assize_sim::shape::Shape;
use assize_wire::{EngineVersion, Speaks};

/// The program of 0.4.0.
const RELEASE_BEFORE: Speaks = Speaks { lowest: EngineVersion::V6, highest: EngineVersion::V9 };

/// SwitchOrdered, SwitchChosen: one after the other replicas get the next program, and nothing is switched before the
/// last of them has it. The checkers compare every outcome with the model, which switches at the same slot.
#[test]
fn r5_a_rolling_upgrade_switches_once_all_have_it() {
    each_seed("r5_a_rolling_upgrade", 0..8, |seed| {
        let mut world = started(seed);
        for at in 0..3 {
            world.run(200);
            assert_eq!(world.checkers.model.logic, VERSION, "not all have it");
            upgrade(&mut world, at);
        }
        world.run_until_acting("it is switched", 20_000, |world| world.checkers.model.logic == NEXT_VERSION);
        goes_on(world);
    });
}

/// LackingStops: who was away when it was ordered and lacks it stops there, and goes on with a program that has it.
#[test]
fn r5_who_was_away_and_lacks_it_stops_at_that_slot() {
    each_seed("r5_who_was_away", 0..8, |seed| {
        let mut world = started(seed);
        world.keep_down();
        let away = 2;
        for at in [0, 1] {
            let formed = world.cluster.replicas[at].watermarks().formed;
            upgrade(&mut world, at);
            // The kill may have torn a write. Until that slot is chosen, an election needs all three (L5).
            world.run_until_acting("it is past its last write", 20_000, |world| {
                world.cluster.replicas[at].watermarks().published > formed
            });
            world.run(200);
        }
        assert_eq!(world.checkers.model.logic, VERSION, "one that can be reached lacks it");
        world.down(away, Down::Process);
        world.run_until_acting("it is switched", 20_000, |world| world.checkers.model.logic == NEXT_VERSION);
        let switched = world.checkers.log().len() as u64;
        world.start(away);
        world.run_until_acting("it stops", 20_000, |world| {
            world.cluster.replicas[away].seen.logic_missing == 1
        });
        assert!(world.cluster.replicas[away].watermarks().published.0 <= switched);
        world.restart_again();
        world.finish();
        assert_eq!(world.cluster.replicas[away].seen.logic_missing, 1);
    });
}

/// V3, V6: one after the other replicas get a program with the next version of the engine, and may go back; it is in
/// force once an operator has ordered it of a leader whose voters all have it. Outcomes are digested otherwise from
/// then on.
#[test]
fn v6_the_engine_goes_to_its_next_version_by_order() {
    each_seed("v6_the_engine", 0..8, |seed| {
        let mut world = started(seed);
        for speaks in [Speaks::TRIAL, Speaks::THIS, Speaks::TRIAL] {
            for at in 0..3 {
                install(&mut world, at, speaks);
                world.run(200);
            }
            assert_eq!(world.checkers.model.engine, EngineVersion::V9.0, "nobody has ordered it");
        }
        order(&mut world);
        await_engine(&mut world, EngineVersion::TRIAL);
        goes_on(world);
    });
}

/// V6: an order that one replica's program cannot follow changes nothing.
#[test]
fn v6_nothing_is_switched_to_that_a_voter_lacks() {
    each_seed("v6_nothing_is_switched", 0..8, |seed| {
        let mut world = started(seed);
        for at in [0, 1] {
            install(&mut world, at, Speaks::TRIAL);
        }
        order(&mut world);
        world.run(2000);
        assert_eq!(world.checkers.model.engine, EngineVersion::V9.0);
        world.finish();
    });
}

/// V4, V6, V15: under version 9 the replicas of 0.4.0 get this program one by one, and go back. Only the order locks
/// that release out.
#[test]
fn v15_a_cluster_under_version_9_rolls_to_version_10() {
    each_seed("v15_a_cluster_under_version_9", 0..4, |seed| {
        let mut world = started_with(Shape { shards: 2, speaks: RELEASE_BEFORE, ..Shape::smallest() }, seed);
        for speaks in [Speaks::THIS, RELEASE_BEFORE, Speaks::THIS] {
            for at in 0..3 {
                install(&mut world, at, speaks);
                await_events(&mut world);
                assert_eq!(lock(&mut world, at), EngineVersion::V9);
            }
        }
        world.finish();
        world.run_until_acting("somebody leads", 20_000, |world| world.cluster.leader().is_some());
        let leader = world.cluster.leader().expect("somebody leads");
        world.cluster.replicas[leader].order_version(EngineVersion::V10);
        await_engine(&mut world, EngineVersion::V10);
        assert_eq!(lock(&mut world, leader), EngineVersion::V10);
        goes_on(world);
    });
}

/// OlderClusterRefused (V15): under version 8 one replica gets this program, and goes back.
#[test]
fn v15_beside_older_programs_under_version_8_this_one_changes_nothing() {
    each_seed("v15_beside_older_programs", 0..3, |seed| {
        let shape = Shape { shards: 2, lock: EngineVersion::V8, speaks: RELEASE_BEFORE, ..Shape::smallest() };
        let mut world = started_with(shape, seed);
        let at = seed as usize % 3;
        world.finish();
        install(&mut world, at, Speaks::THIS);
        world.run_until_acting("it refuses", 20_000, |world| {
            world.cluster.replicas[at].seen.older_refused > 0
        });
        world.run_until_acting("an older program leads", 20_000, |world| world.cluster.leader().is_some());
        world.run(2000);
        assert_ne!(world.cluster.leader(), Some(at));
        assert_eq!([0, 1, 2].map(|at| lock(&mut world, at)), [EngineVersion::V8; 3]);
        install(&mut world, at, RELEASE_BEFORE);
        world.finish();
        assert_eq!(world.checkers.model.engine, EngineVersion::V8.0);
    });
}

/// SwitchAwaitsOlderPeer (V15): the operator goes on to the second replica. 0.3.0 has no version in common with this.
#[test]
fn v15_a_majority_with_this_program_waits_while_an_older_one_runs() {
    each_seed("v15_a_majority_with_this_program", 0..6, |seed| {
        let highest = if seed < 3 { EngineVersion::V9 } else { EngineVersion::V8 };
        let speaks = Speaks { highest, ..RELEASE_BEFORE };
        let shape = Shape { shards: 2, lock: EngineVersion::V8, speaks, ..Shape::smallest() };
        let mut world = started_with(shape, seed);
        let [first, second, last] = [0, 1, 2].map(|step| (seed as usize + step) % 3);
        world.finish();
        for at in [first, second] {
            install(&mut world, at, Speaks::THIS);
            let until = world.cluster.now_ns + 5_000_000_000;
            world.run_until("time passes", 1_000_000, |world| world.cluster.now_ns >= until);
        }
        assert_eq!([0, 1, 2].map(|at| lock(&mut world, at)), [EngineVersion::V8; 3]);
        assert_eq!(world.checkers.model.engine, EngineVersion::V8.0);
        install(&mut world, last, Speaks::THIS);
        await_engine(&mut world, EngineVersion::V9);
        goes_on(world);
    });
}

/// LowestOrdered (V14): two replicas switch without the third. That one returns when the log has moved on.
#[test]
fn v14_a_replica_with_older_data_returns_after_the_switch() {
    each_seed("v14_a_replica_with_older_data", 0..8, |seed| {
        let version = EngineVersion(5 + seed as u16 % 4);
        // With checkpoints the others give up the slots that it lacks.
        let checkpoint_bytes = if seed < 4 { 60 << 10 } else { u64::MAX };
        let shape = Shape { checkpoint_bytes, segment_bytes: 64 << 10, ..Shape::smallest() };
        let mut options = ClusterOptions::calm(3, shape.with_older_program(version));
        options.senders = false;
        let mut world = ClusterWorld::format(&options, seed);
        await_events(&mut world);
        world.finish();
        world.stop_once();
        world.keep_down();
        (0..2).for_each(|at| world.start(at));
        await_engine(&mut world, EngineVersion::V9);
        (0..5).for_each(|_| await_events(&mut world));
        assert_eq!(lock(&mut world, 2), version);
        world.restart_again();
        world.finish();
        assert_eq!(lock(&mut world, 2), EngineVersion::V9);
    });
}

fn lock(world: &mut ClusterWorld, at: usize) -> EngineVersion {
    lock_of(&world.cluster.replicas[at].superblock().parameters)
}

fn await_engine(world: &mut ClusterWorld, version: EngineVersion) {
    world.run_until_acting("it is switched", 20_000, |world| world.checkers.model.engine == version.0);
}

fn await_events(world: &mut ClusterWorld) {
    let events = world.checkers.model.ended.len();
    world.run_until_acting("events are evaluated", 50_000, |world| {
        world.checkers.model.ended.len() > events + 20
    });
}

/// Events are evaluated by what it was switched to, and no replica lacked that.
fn goes_on(mut world: ClusterWorld) {
    await_events(&mut world);
    world.finish();
    assert!(world.cluster.replicas.iter().all(|replica| replica.seen.logic_missing == 0));
}

/// Three replicas with the first program, which answer.
fn started(seed: u64) -> ClusterWorld {
    started_with(Shape { shards: 2, ..Shape::smallest() }, seed)
}

fn started_with(shape: Shape, seed: u64) -> ClusterWorld {
    let mut world = ClusterWorld::format(&ClusterOptions::calm(3, shape), seed);
    (0..3).for_each(|at| world.start(at));
    world.run_until_acting("events are answered", 20_000, |world| world.checkers.model.ended.len() > 10);
    world
}

fn upgrade(world: &mut ClusterWorld, at: usize) {
    world.down(at, Down::Process);
    world.cluster.replicas[at].shape.has_next_logic = true;
    world.start(at);
}

fn install(world: &mut ClusterWorld, at: usize, speaks: Speaks) {
    world.down(at, Down::Process);
    world.cluster.replicas[at].shape.speaks = speaks;
    world.start(at);
}

/// Of the leader, as soon as there is one.
fn order(world: &mut ClusterWorld) {
    world.run_until_acting("somebody leads", 20_000, |world| world.cluster.leader().is_some());
    let leader = world.cluster.leader().expect("somebody leads");
    world.cluster.replicas[leader].order_trial();
}
