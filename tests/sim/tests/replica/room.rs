//! Full windows, in which events wait for their place, and full logs, which are `busy`. No event is without an end.

use assize_wal::SegmentReader;
use assize_wal::memory::Random;
use assize_wire::outcome::Status;
use assize_wire::{EventKey, LogId, ShardId, Slot};

use assize_sim::bank::Op;
use assize_sim::cluster::ClusterWorld;
use assize_sim::frames::event;
use assize_sim::replica::Replica;
use assize_sim::seeds::each_seed;
use assize_sim::shape::{EPOCH_NS, Shape, TTL_NS};

/// SealedAtPace, WindowKept, PlacelessWait, PlacelessAdmitted: what finds the window full has its place later.
#[test]
fn b15_a_full_window_makes_nobody_busy() {
    let shape = Shape { window: 1, stripe_events: 2, ..Shape::smallest() };
    let mut world = ClusterWorld::serving(shape, 4);
    world.clients.rude = false;
    world.connect(0);
    let deadline = EPOCH_NS + TTL_NS / 2;
    let op = Op::Deposit { account: 1, amount: 1, extra: 0 };
    let events: Vec<_> = (0..10).map(|key| event(key, deadline, &op)).collect();
    world.submit(&events);
    world.finish();
    assert_eq!(world.clients.busy, 0);
    let applied = world.history().events.iter().flat_map(|event| &event.answers);
    assert_eq!(applied.filter(|answer| answer.status == Status::Applied).count(), 10);
    world.check_disk();
}

/// RoomPromised, LogFullIsBusy, BusyWhenStuck: logs fill in the middle of a window, the outcome stream's with long
/// responses. What is admitted is answered, the replica says busy, stops in good order and starts again.
#[test]
fn full_logs_are_busy_and_lose_nothing() {
    each_seed("full_logs_are_busy", 0..40, |seed| {
        let mut random = Random(seed);
        let shape = Shape { segments_max: 7 + random.below(3), ..Shape::random(&mut random) };
        fill(shape, seed, 30, |_| true);
    });
}

/// The Docket's log fills with the accept records of other cores' stripes: the other cores are busy with it.
#[test]
fn a_full_docket_log_makes_every_core_busy() {
    each_seed("a_full_docket_log", 0..8, |seed| {
        let shape = Shape {
            cores: 2,
            control_apart: seed % 2 == 1,
            shards: 2,
            window: 3,
            segments_max: 5,
            ..Shape::random(&mut Random(seed))
        };
        let of_core_1 = |shard: ShardId| shard.0 == 1;
        fill(shape, seed, 30, of_core_1);
    });
}

/// RoomPromised: outcomes are several times as large as their events, so the outcome stream's log fills first.
#[test]
fn the_outcome_stream_fills_before_the_log_and_is_busy() {
    each_seed("the_outcome_stream_fills", 0..5, |seed| {
        let shape = Shape {
            window: 3,
            stripe_bytes: 40_000,
            stripe_events: 200,
            credit_events: 2000,
            segments_max: 4,
            ..Shape::smallest()
        };
        fill(shape, seed, 1200, |_| true);
    });
}

/// RoomPromised, SegmentPrepared: a start with a lower `log.bytes_max` than its logs take. What it replays has its
/// place in the outcome stream, and events are taken again.
#[test]
fn logs_that_are_larger_than_allowed_now_are_used() {
    each_seed("logs_larger_than_allowed", 0..8, |seed| {
        let shape = Shape { segment_bytes: 64 << 10, stripe_events: 8, ..Shape::random(&mut Random(seed)) };
        let mut world = ClusterWorld::serving(shape, seed);
        world.clients.rude = false;
        let mut key = 0;
        let mut submit = |world: &mut ClusterWorld, events: u128| {
            world.connect(0);
            let deadline = EPOCH_NS + world.replica().now().monotonic_ns + TTL_NS / 2;
            let op = Op::Deposit { account: key % 5, amount: 1, extra: 240 };
            let events: Vec<_> = (key..key + events).map(|key| event(key, deadline, &op)).collect();
            key += events.len() as u128;
            let from = world.submit(&events)[0];
            world.await_answers();
            let answers = world.history().events[from..].iter().flat_map(|event| &event.answers);
            answers.filter(|answer| answer.status == Status::Applied).count()
        };
        for _ in 0..400 {
            submit(&mut world, 20);
        }
        world.crash();
        world.replica().shape.segments_max = 1;
        world.serve();
        let mut budget = 2000;
        while submit(&mut world, 20) == 0 {
            budget -= 1;
            assert!(budget > 0, "nothing is admitted any more");
            world.replica().pass(10_000_000);
        }
        world.check_disk();
    });
}

/// Submits small events with long responses until hardly any is admitted.
fn fill(shape: Shape, seed: u64, batch: usize, wanted: impl Fn(ShardId) -> bool) {
    let mut world = ClusterWorld::serving(shape, seed);
    world.clients.rude = false;
    let mut key = 0;
    let (mut applied, mut idle) = (0, 0);
    while idle < 10 {
        let core = world.clients.random.below(shape.cores() as u64) as usize;
        world.connect(core);
        let mut events = Vec::new();
        while events.len() < batch {
            key += 1;
            if wanted(world.replica().routing().shard_of_key(EventKey(key))) {
                let deadline = EPOCH_NS + world.replica().now().monotonic_ns + TTL_NS / 2;
                events.push(event(key, deadline, &Op::Deposit { account: key % 5, amount: 1, extra: 240 }));
            }
        }
        let from = world.submit(&events)[0];
        world.await_answers();
        let answers = world.history().events[from..].iter().flat_map(|event| &event.answers);
        let now = answers.filter(|answer| answer.status == Status::Applied).count();
        idle = if now < batch / 2 { idle + 1 } else { 0 };
        applied += now;
        assert!(applied < 200_000, "the logs never fill");
    }
    assert!(applied > 50, "{applied} events filled the logs");
    world.check_disk();
    world.crash();
    world.serve();
    world.read(&[1, 2]);
    world.await_answers();
    world.replica().stop();
    world.replica().run_until("it halts", Replica::is_halted);
    world.check_disk();
}

/// IdleLeavesMark (L5): a log that falls idle holds the mark of what was accepted, also when its last write was slow.
#[test]
fn an_idle_log_holds_the_mark_of_the_last_slot() {
    for slow_ns in [0, 6_000_000] {
        let mut world = ClusterWorld::serving(Shape::smallest(), 6);
        world.clients.rude = false;
        world.connect(0);
        let op = Op::Deposit { account: 1, amount: 1, extra: 0 };
        world.submit(&[event(1, EPOCH_NS + TTL_NS / 2, &op)]);
        while world.replica().disk.under_way() == 0 {
            world.step();
        }
        world.replica().pass(slow_ns);
        world.finish();
        for _ in 0..2 {
            world.replica().pass(20_000_000);
            world.replica().settle();
        }
        assert_eq!(world.replica().highest_mark(LogId(0)), Slot(1), "after a write of {slow_ns} ns");
    }
}

/// SpaceForAllOrNone, SpaceFoundAgain: a log is full, and its disk has no space for a checkpoint. A quarter of what one
/// takes is freed at a time, which is enough in the end.
#[test]
fn l6_space_that_comes_in_pieces_is_enough_for_a_checkpoint() {
    each_seed("space_in_pieces", 0..2, |seed| {
        let (mut world, mut load) = full(seed);
        let before = segments(&mut world);
        world.replica().set_segments_left(None);
        load.until_checkpoint(&mut world, 60);
        let takes: usize =
            segments(&mut world).iter().zip(before).skip(2).map(|(now, then)| now - then).sum();
        let (mut world, mut load) = full(seed);
        for piece in 1.. {
            world.replica().set_segments_left(Some(takes.div_ceil(4) as u64));
            if load.until_checkpoint(&mut world, 30) {
                break;
            }
            assert!(piece < 10, "{piece} quarters of {takes} segments do not do: {:?}", segments(&mut world));
        }
        assert!(load.submit(&mut world) > 0, "it takes no events");
        world.check_disk();
    });
}

/// SlotForTheFlagAlone: the same disk has no space for ten minutes. Whatever was tried meanwhile has left the log room
/// for the slot of the checkpoint that fits.
#[test]
fn l6_a_full_log_gets_room_once_the_disk_has_space_again() {
    each_seed("space_again", 0..2, |seed| {
        let (mut world, mut load) = full(seed);
        let failed = world.replica().seen.checkpoints_failed;
        assert!(!load.until_checkpoint(&mut world, 600), "there is no space for one");
        let failed = world.replica().seen.checkpoints_failed - failed;
        assert!(failed <= 2, "{failed} checkpoints were begun that did not fit");
        if seed % 2 == 0 {
            world.crash();
            world.serve();
        }
        world.replica().set_segments_left(None);
        assert!(load.until_checkpoint(&mut world, 60), "it takes no checkpoint");
        assert!(load.submit(&mut world) > 0, "it takes no events");
        world.check_disk();
    });
}

#[test]
fn b38_the_alarm_of_a_full_disk_ends_only_when_its_logs_get_their_segments() {
    each_seed("b38_the_alarm", 0..2, |seed| {
        let shape = Shape { segment_bytes: 64 << 10, ttl_ns: LONG_TTL_NS, ..Shape::smallest() };
        let shape =
            Shape { warden_capacity: 200_000, entity_capacity: 200_000, credit_events: 2000, ..shape };
        let shape = Shape { budget: assize_shards::Budget::ALL, checkpoint_bytes: u64::MAX, ..shape };
        let (mut world, mut load) = (ClusterWorld::serving(shape, seed), Load(0));
        world.clients.rude = false;
        world.replica().set_segments_left(Some(0));
        while load.submit(&mut world) > 0 {}
        load.until_checkpoint(&mut world, 30);
        let seen = world.replica().seen;
        assert!(seen.disks_full > 0 && seen.disks_freed == 0, "{seen:?}");
        world.replica().set_segments_left(Some(1));
        load.until_checkpoint(&mut world, 30);
        assert_eq!(world.replica().seen.disks_freed, 0, "one segment is not enough for both logs");
        world.replica().set_segments_left(None);
        load.until_checkpoint(&mut world, 30);
        assert!(load.submit(&mut world) > 0, "it takes no events");
        world.replica().pass(6_000_000_000);
        assert_eq!(world.replica().seen.disks_freed, 1);
    });
}

/// Events of new accounts, under new keys.
struct Load(u128);

impl Load {
    /// How many of 600 are applied.
    fn submit(&mut self, world: &mut ClusterWorld) -> usize {
        world.connect(0);
        let deadline = EPOCH_NS + world.replica().now().monotonic_ns + LONG_TTL_NS / 2;
        let deposit = |key| event(key, deadline, &Op::Deposit { account: key, amount: 1, extra: 0 });
        let events: Vec<_> = (self.0..self.0 + 600).map(deposit).collect();
        self.0 += 600;
        let from = world.submit(&events)[0];
        world.await_answers();
        let answers = world.history().events[from..].iter().flat_map(|event| &event.answers);
        answers.filter(|answer| answer.status == Status::Applied).count()
    }

    /// Whether a checkpoint becomes active within so many seconds.
    fn until_checkpoint(&mut self, world: &mut ClusterWorld, seconds: u64) -> bool {
        let active = world.replica().seen.checkpoints;
        (0..seconds / 6).any(|_| {
            world.replica().pass(6_000_000_000);
            world.replica().settle();
            self.submit(world);
            world.replica().seen.checkpoints > active
        })
    }
}

const LONG_TTL_NS: u64 = 3_600_000_000_000;

/// A replica whose log is full, and whose disk is, too.
fn full(seed: u64) -> (ClusterWorld, Load) {
    let shape = Shape {
        window: 3,
        stripe_bytes: 40_000,
        stripe_events: 200,
        credit_events: 2000,
        segments_max: 20,
        checkpoint_bytes: u64::MAX,
        warden_capacity: 200_000,
        // A start that must make room in its ring waits for the disk.
        budget: assize_shards::Budget::ALL,
        entity_capacity: 200_000,
        ttl_ns: LONG_TTL_NS,
        ..Shape::smallest()
    };
    let (mut world, mut load) = (ClusterWorld::serving(shape, seed), Load(0));
    world.clients.rude = false;
    while segments(&mut world)[0] < shape.segments_max as usize {
        load.submit(&mut world);
    }
    world.replica().set_segments_left(Some(0));
    let mut idle = 0;
    while idle < 10 {
        idle = if load.submit(&mut world) == 0 { idle + 1 } else { 0 };
    }
    (world, load)
}

/// Of stripes, outcomes, parts and keys.
fn segments(world: &mut ClusterWorld) -> [usize; 4] {
    let device = &mut world.replica().disk.device;
    [0, 1, 2, 3].map(|log| device.segments(LogId(log)).map_or(0, |segments| segments.len()))
}
