//! The logs of cores that an earlier start had (L13). The swarms change the cores, too, among all their faults.

use assize_sim::cluster::ClusterWorld;
use assize_sim::seeds::each_seed;
use assize_sim::shape::Shape;
use assize_wal::SegmentReader;
use assize_wire::LogId;

#[test]
fn l13_logs_of_former_cores_go_and_the_cores_come_back() {
    each_seed("l13_logs_of_former_cores", 0..10, |seed| {
        let shape = Shape {
            cores: 3,
            shards: 3,
            control_apart: seed % 2 == 0,
            segment_bytes: 64 << 10,
            segments_max: 1000,
            checkpoint_bytes: 40 << 10,
            ttl_ns: 2_000_000_000,
            ..Shape::smallest()
        };
        let mut world = ClusterWorld::serving(shape, seed);
        let began_ns = world.cluster.now_ns;
        world.run(1500);
        assert!(world.replica().seen.checkpoints > 0, "no keys lie in the logs");
        world.crash();
        let fewer = Shape { cores: 1 + seed as u16 / 2 % 2, control_apart: false, ..shape };
        world.replica().shape = fewer;
        world.serve();
        assert!(former_segments(&mut world) > 0);

        let mut rounds = 0;
        while former_segments(&mut world) > 0 {
            rounds += 1;
            assert!(rounds < 40, "{} segments stay", former_segments(&mut world));
            let steps = 100 + world.clients.random.below(900);
            world.run(steps);
            world.crash();
            world.check_disk();
            world.serve();
            // The first checkpoints still need the keys and the outcomes.
            world.replica().pass(shape.ttl_ns / 4);
        }
        assert!(world.cluster.now_ns >= began_ns + shape.ttl_ns, "they went before their TTL");

        for _ in 0..2 {
            world.crash();
            world.replica().shape = shape;
            world.serve();
            world.run(500);
        }
        world.finish();
        world.check_disk();
    });
}

fn former_segments(world: &mut ClusterWorld) -> usize {
    let replica = world.replica();
    let logs = 4 * replica.shape.cores() as u16..16;
    logs.map(|log| replica.disk.device.segments(LogId(log)).map_or(0, |segments| segments.len())).sum()
}
