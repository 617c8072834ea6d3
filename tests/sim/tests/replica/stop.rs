//! A stop: nothing more is admitted, what was admitted is answered and durable, and every core halts.

use assize_wal::memory::Random;

use assize_sim::cluster::ClusterWorld;
use assize_sim::replica::Replica;
use assize_sim::seeds::each_seed;
use assize_sim::shape::Shape;

/// CoreStops, StopAdmitsNothing, CoreDrained, ReplicaHalted: on every seed, with events forwarded between cores
/// when it comes.
#[test]
fn a_stop_drains_and_halts() {
    each_seed("a_stop_drains", 0..200, |seed| {
        let mut random = Random(seed);
        let mut world = ClusterWorld::serving(Shape::random(&mut random), seed);
        world.clients.rude = random.below(2) == 0;
        world.run(random.below(500));
        world.replica().stop();
        for round in 0.. {
            assert!(round < 100_000, "it does not halt: {:?}", world.replica().halted);
            if world.replica().is_halted() {
                break;
            }
            world.step();
        }
        // Nobody is left without an answer whose request the cores took in.
        world.replica().finish_disk();
        assert_eq!(world.replica().unanswered_at_halt(), 0, "events were taken and not answered");
        world.check_disk();
        world.crash();
        world.check_disk();
        world.serve();
        world.finish();
        world.check_disk();
    });
}

/// A stop while slots are replayed ends it, also where the ring or the cache is full. The next start serves.
#[test]
fn a_stop_during_replay_halts() {
    each_seed("a_stop_during_replay", 0..60, |seed| {
        let mut random = Random(seed);
        let shape = Shape { draws_budget: seed % 2 == 0, ..Shape::random(&mut random) };
        let mut world = ClusterWorld::serving(shape, seed);
        world.run(1000);
        world.crash();
        world.replica().start().unwrap();
        (0..random.below(40)).for_each(|_| world.step());
        world.replica().stop();
        world.replica().run_until("it halts", Replica::is_halted);
        world.crash();
        world.serve();
        world.finish();
        world.check_disk();
    });
}
