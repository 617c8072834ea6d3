//! Starts that read the contents of old segments (G20), and the scrubber that reads the rest (G19).

use assize_sim::cluster::ClusterWorld;
use assize_sim::left::{recover_at_start, recover_logs};
use assize_sim::replica::Replica;
use assize_sim::seeds::{all_seeds, each_seed};
use assize_sim::shape::Shape;
use assize_wal::SegmentReader;
use assize_wal::memory::Random;
use assize_wal::recovery::Recovered;
use assize_wal::superblock::find;
use assize_wire::EngineVersion;

/// V4: no contents under version 6. Under 7 the old segments get theirs, too.
#[test]
fn g20_under_version_7_a_start_skips_old_segments_and_finds_the_same() {
    let mut skipped: u64 = 0;
    each_seed("g20_under_version_7", 0..10, |seed| {
        let mut random = Random(seed ^ 0xc0de);
        let shape = Shape { segment_bytes: 64 << 10, checkpoint_bytes: 100 << 10, ..Shape::smallest() };
        let mut world = ClusterWorld::serving(Shape { shards: 2, cores: 1 + seed as u16 % 2, ..shape }, seed);
        world.run(2_000);
        assert_eq!(restart(&mut world), 0, "an older program must be able to read all of it");
        world.replica().order_version(EngineVersion::V7);
        for _ in 0..4 {
            world.run(300 + random.below(1_000));
            skipped += restart(&mut world);
        }
        world.finish();
        world.check_disk();
    });
    assert!(skipped > 20 || !all_seeds(), "{skipped} segments were skipped");
}

/// The simulator fails a run in which the scrubber reports anything else.
#[test]
fn g19_the_scrubber_finds_what_a_start_skips_and_the_replica_goes_on() {
    let shape = Shape { segment_bytes: 64 << 10, checkpoint_bytes: 100 << 10, ..Shape::smallest() };
    let mut world = ClusterWorld::serving(Shape { ttl_ns: 1_000_000_000_000, ..shape }, 1);
    world.replica().order_version(EngineVersion::V7);
    let oldest = |world: &ClusterWorld| {
        world.cluster.replicas[0].left_after_crash(0).checkpoint.outcomes.iter().next().unwrap()
    };
    for round in 0.. {
        assert!(round < 50, "no segment gets contents");
        world.run(1_000);
        world.finish();
        if restart(&mut world) > 3 {
            break;
        }
    }
    let location = oldest(&world).location;
    world.crash();
    let replica: &mut Replica = world.replica();
    replica.disk.spoil(location, 200);
    replica.shape.scrub_every_ns = Some(1_000_000_000);
    replica.start().unwrap();
    replica.run_until("two passes find it", |replica| replica.gauges().bad_blocks == 2);
    assert_eq!((replica.seen.bad_blocks, replica.gauges().damaged), (1, 1));
    assert!(replica.is_serving());
}

/// Returns how many segments the start skips.
fn restart(world: &mut ClusterWorld) -> u64 {
    world.crash();
    let mut device = world.replica().disk.device.clone();
    let superblock = find([0, 1].map(|copy| device.read_superblock(copy).unwrap())).unwrap().superblock;
    let whole: Recovered = recover_logs(&mut device, &superblock, 1).unwrap();
    let skimmed: Recovered = recover_at_start(&mut device, &superblock, 1).unwrap();
    let told =
        |found: &Recovered| format!("{:?}", (&found.checkpoint, &found.keys, &found.accepted, found.mark));
    assert_eq!((told(&skimmed), skimmed.cuts(&[])), (told(&whole), whole.cuts(&[])));
    assert!(skimmed.outcomes.iter().eq(whole.outcomes.iter()));
    world.serve();
    skimmed.logs.iter().map(|log| log.segments_skipped).sum()
}
