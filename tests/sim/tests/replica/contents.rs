//! Starts that read the contents of old segments (G20), and the scrubber that reads the rest (G19).

use assize_sim::cluster::ClusterWorld;
use assize_sim::left::{recover_at_start, recover_logs};
use assize_sim::replica::Replica;
use assize_sim::seeds::{all_seeds, each_counted_seed};
use assize_sim::shape::Shape;
use assize_wal::memory::Random;
use assize_wal::recovery::Recovered;
use assize_wal::superblock::find;
use assize_wal::{RecordLocation, SegmentReader};
use assize_wire::EngineVersion;

/// V4: no contents under version 6. After the switch the old segments get theirs, too.
#[test]
fn g20_a_start_skips_old_segments_and_finds_the_same() {
    let mut skipped: u64 = 0;
    each_counted_seed("g20_a_start_skips", 0..10, |seed| {
        let mut random = Random(seed ^ 0xc0de);
        let shape = Shape { segment_bytes: 64 << 10, checkpoint_bytes: 100 << 10, ..Shape::smallest() };
        // Clients keep requests whole, which version 6 could not do across shards.
        let shape = Shape { control_apart: seed % 2 == 1, ..shape };
        let mut world = ClusterWorld::serving(shape.with_older_program(EngineVersion::V6), seed);
        world.run(2_000);
        assert_eq!(restart(&mut world), 0, "an older program must be able to read all of it");
        world.crash();
        world.stop_once();
        world.serve();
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
    let mut world = with_skipped_segments();
    let location = outcomes_of(&world)[0];
    world.crash();
    let replica: &mut Replica = world.replica();
    // Two bits are beyond a guess.
    replica.disk.spoil(location, 200);
    replica.disk.spoil(location, 201);
    replica.shape.scrub_every_ns = Some(1_000_000_000);
    replica.start().unwrap();
    replica.run_until("two passes find it", |replica| replica.gauges().bad_blocks == 2);
    assert_eq!((replica.seen.bad_blocks, replica.gauges().damaged), (1, 1));
    assert!(replica.is_serving());
}

/// A disk may return wrong bytes for a while, and then the right ones again.
#[test]
fn e6_damaged_records_are_tried_every_ten_seconds_and_the_alarm_ends_with_the_last() {
    const SECOND_NS: u64 = 1_000_000_000;
    let mut world = with_skipped_segments();
    let records = outcomes_of(&world);
    world.crash();
    let replica: &mut Replica = world.replica();
    // Two bits are beyond a guess. The second call turns them back.
    let turn_bits = |replica: &mut Replica, record: usize| {
        replica.disk.spoil(records[record], 200);
        replica.disk.spoil(records[record], 201);
    };
    turn_bits(replica, 0);
    turn_bits(replica, 1);
    replica.shape.scrub_every_ns = Some(1_000 * SECOND_NS);
    replica.start().unwrap();
    replica.run_until("the first pass finds one", |replica| replica.gauges().damaged > 0);

    let found_ns = replica.now().monotonic_ns;
    let damaged_after = |replica: &mut Replica, seconds: u64| {
        while replica.now().monotonic_ns < found_ns + seconds * SECOND_NS {
            replica.pass(SECOND_NS / 10);
            replica.settle();
        }
        replica.gauges().damaged
    };
    assert_eq!(damaged_after(replica, 13), 2);
    turn_bits(replica, 0);
    assert_eq!(damaged_after(replica, 18), 2);
    assert_eq!(damaged_after(replica, 23), 1);
    assert_eq!(replica.seen.blocks_whole, 0);
    turn_bits(replica, 1);
    assert_eq!(damaged_after(replica, 33), 0);
    assert_eq!(replica.seen.blocks_whole, 1);
    assert_eq!(replica.seen.bad_blocks, 2, "each is told once");
    assert_eq!(replica.seen.repaired, 0);
}

/// A replica whose start skips its oldest segments.
fn with_skipped_segments() -> ClusterWorld {
    let shape = Shape { segment_bytes: 64 << 10, checkpoint_bytes: 100 << 10, ..Shape::smallest() };
    let mut world = ClusterWorld::serving(Shape { ttl_ns: 1_000_000_000_000, ..shape }, 1);
    for round in 0.. {
        assert!(round < 50, "no segment gets contents");
        world.run(1_000);
        world.finish();
        if restart(&mut world) > 3 {
            break;
        }
    }
    world
}

/// Its records of outcomes, the oldest first.
fn outcomes_of(world: &ClusterWorld) -> Vec<RecordLocation> {
    let left = world.cluster.replicas[0].left_after_crash(0);
    left.checkpoint.outcomes.iter().map(|chunk| chunk.location).collect()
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
