//! A cluster that is old and busy heals by itself (E1 to E20): slow disks, damage on all replicas, leaps of a clock.
//!
//! Each case panics when a checker finds something.

use assize_node::{Core, LogIds};
use assize_shards::limits::WINDOW_SLOTS_MAX;
use assize_shards::{Budget, Grain};
use assize_wal::follow::read_record;
use assize_wal::memory::Random;
use assize_wal::recovery::{Peers, ScannedRecord, scan_log};
use assize_wal::{Entry, Quarantine, RecordLocation};
use assize_wire::checkpoint::ListedRun;
use assize_wire::{CoreId, EngineVersion, Slot};

use super::options::ClusterOptions;
use super::world::ClusterWorld;
use crate::bank::Op;
use crate::checkers::hold;
use crate::disk::Down;
use crate::frames::event;
use crate::replica::Replica;
use crate::shape::{EPOCH_NS, Shape};

const SECOND_NS: u64 = 1_000_000_000;
const DAY_NS: i64 = 86_400_000_000_000;

/// Nearly all of its state lies on the disk, in many small records.
fn old_shape() -> Shape {
    let grain = Grain {
        page_rows: 2,
        record_pages: 2,
        range_pages: 4,
        fan_in: 3,
        full_merge_bytes: 200_000,
        group_keys: 4,
        ..Grain::USUAL
    };
    Shape {
        budget: Budget { keys: 64, entities: 8, prewarm: true, grain },
        lock: EngineVersion::NEWEST,
        segment_bytes: 64 << 10,
        checkpoint_bytes: 300 << 10,
        ttl_ns: 3_600 * SECOND_NS,
        ..Shape::smallest()
    }
}

impl ClusterWorld {
    /// Three replicas with a checkpoint.
    fn aged(shape: Shape, seed: u64) -> ClusterWorld {
        let mut options = ClusterOptions::calm(3, shape);
        (options.mix.accounts, options.mix.act_one_in, options.senders) = (60, 40, false);
        options.patience_ns = 60 * SECOND_NS;
        let mut world = ClusterWorld::format(&options, seed);
        world.run_until_acting("all have two checkpoints", 400_000, |world| {
            world.cluster.replicas.iter().all(|it| it.seen.checkpoints >= 2)
        });
        world.finish();
        world
    }

    /// Clients act while these disks end one read in so many nanoseconds, until it is so.
    fn with_slow_reads(
        &mut self,
        replicas: &[usize],
        read_ns: u64,
        what: &str,
        is_done: impl Fn(&ClusterWorld) -> bool,
    ) {
        replicas.iter().for_each(|at| self.cluster.replicas[*at].disk.slow_reads = Some([].into()));
        let until = self.cluster.now_ns + 30 * SECOND_NS;
        while !is_done(self) {
            hold!("liveness", self.cluster.now_ns < until, "{what} never comes: {}", self.state());
            self.clients.act(&mut self.cluster, &mut self.checkers);
            self.pass(read_ns);
            self.cluster.replicas.iter_mut().for_each(|replica| _ = replica.disk.let_read());
        }
        self.finish_with_quick_reads();
    }

    fn finish_with_quick_reads(&mut self) {
        for Replica { disk, .. } in &mut self.cluster.replicas {
            while disk.let_read() {}
            disk.slow_reads = None;
        }
        self.finish();
    }

    /// E1: a slow new disk takes longer for its copy than the others take from one checkpoint to the next.
    #[must_use]
    pub fn slow_disk_rejoins(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::aged(Shape { checkpoint_bytes: 60 << 10, ..old_shape() }, seed);
        world.run(3_000);
        world.finish();
        let slow = world.cluster.leader().map_or(0, |leader| (leader + 1) % 3);
        world.down(slow, Down::Power);
        world.cluster.replicas[slow].lose_disk(EPOCH_NS + world.cluster.now_ns, None);
        world.checkers.lost_disk(slow);
        world.cluster.replicas.iter_mut().for_each(|replica| replica.expected.lost_disks = true);
        let before = world.cluster.replicas[slow].seen.taken_over;
        world.start(slow);
        world.with_slow_reads(&[slow], SECOND_NS / 8, "E1: the end of the copy", |world| {
            world.cluster.replicas[slow].seen.taken_over > before
        });
        world
    }

    /// R2: a follower starts with a slow disk, and the others go on while it executes what it has missed.
    #[must_use]
    pub fn slow_follower_starts(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::aged(old_shape(), seed);
        let slow: usize = world.cluster.leader().map_or(0, |leader| (leader + 1) % 3);
        world.down(slow, Down::Process);
        world.keep_down();
        world.run(2_000);
        world.restart_again();
        world.start(slow);
        world.cluster.replicas[slow].disk.slow_reads = Some([].into());
        let began: u64 = world.cluster.now_ns;
        // How many slots were chosen before each twentieth of a second.
        let mut chosen: Vec<u64> = Vec::new();
        while !world.cluster.replicas[slow].is_ready() {
            let passed_ns: u64 = world.cluster.now_ns - began;
            hold!("liveness", passed_ns < 200 * SECOND_NS, "R2: it is never ready: {}", world.state());
            if passed_ns >= chosen.len() as u64 * SECOND_NS / 20 {
                chosen.push(world.checkers.log().len() as u64);
                if passed_ns < 10 * SECOND_NS {
                    world.clients.act(&mut world.cluster, &mut world.checkers);
                }
            }
            world.pass(SECOND_NS / 500);
            world.cluster.replicas[slow].disk.let_read();
        }
        let a_second_ago: u64 = chosen[chosen.len().saturating_sub(20)];
        let published: u64 = world.cluster.replicas[slow].watermarks().published.0;
        hold!(
            "readiness",
            published + WINDOW_SLOTS_MAX >= a_second_ago,
            "R2: it is ready at slot {published}, and {a_second_ago} were chosen a second ago"
        );
        world.finish_with_quick_reads();
        world
    }

    /// E15: each stripe waits for its reads for several election timeouts.
    #[must_use]
    pub fn all_disks_are_slow(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::aged(old_shape(), seed);
        let (ballots, until) = (world.checkers.ballots(), world.cluster.now_ns + 3 * SECOND_NS);
        let slow: Vec<usize> =
            (0..3).filter(|at| seed.is_multiple_of(2) || world.cluster.leader() != Some(*at)).collect();
        world.with_slow_reads(&slow, SECOND_NS / 40, "the time", |world| world.cluster.now_ns >= until);
        hold!("healing", world.checkers.ballots() == ballots, "E15: a healthy leader was deposed");
        world
    }

    /// E6 to E8: bits turn over in every kind of record on all replicas at once, under load. Replica 0 also has damaged
    /// headers, and loses whole blocks of keys and outcomes.
    #[must_use]
    pub fn damaged_everywhere(seed: u64) -> ClusterWorld {
        let shape = Shape { shards: 1 + seed as u16 % 2, scrub_every_ns: Some(SECOND_NS / 4), ..old_shape() };
        let (mut world, mut random) = (ClusterWorld::aged(shape, seed), Random(seed));
        for (at, replica) in world.cluster.replicas.iter_mut().enumerate() {
            for ScannedRecord { header, location, .. } in replica.old_records(false) {
                let has_copies = matches!(header.entry, Entry::Keys { .. } | Entry::Outcomes { .. });
                // A header needs the contents of its segment.
                let is_spared = at == 0 && matches!(header.entry, Entry::Contents { .. });
                match random.below(8) {
                    _ if is_spared => {}
                    0 if at == 0 && has_copies => {
                        (0..4096).for_each(|byte| replica.disk.spoil(location, byte))
                    }
                    1 if at == 0 => replica.disk.spoil(location, random.below(128)),
                    2 | 3 => replica
                        .disk
                        .spoil(location, 128 + random.below(u64::from(header.payload_bytes) + 1) % 3968),
                    _ => {}
                }
            }
            replica.disk.spoiled.dedup();
        }
        world.run(2_000);
        world.finish();
        for round in 0.. {
            let Some(record) = world.cluster.replicas.iter_mut().find_map(Replica::still_damaged) else {
                break;
            };
            hold!("healing", round < 60, "E6: the record at {record} stays damaged");
            world.pass(SECOND_NS / 4);
        }
        world.restart_all();
        world
    }

    /// E9: two replicas lose blocks of all their runs, of which no peer has a copy.
    #[must_use]
    pub fn runs_lost_on_two(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::aged(old_shape(), seed);
        world.pass(SECOND_NS);
        world.lose_runs_of_two();
        world.await_both_rebuilt();
        world
    }

    /// E18: the same after replica 2 has taken longer for each checkpoint than the others from one to the next.
    #[must_use]
    pub fn runs_lost_beside_a_slow_replica(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::aged(Shape { checkpoint_bytes: 60 << 10, ..old_shape() }, seed);
        let checkpoints = world.cluster.replicas[0].seen.checkpoints + 3;
        world.with_slow_reads(&[2], SECOND_NS / 400, "more checkpoints", |world| {
            world.cluster.replicas[0].seen.checkpoints >= checkpoints
        });
        world.pass(SECOND_NS);
        let [first, _, slow] = [0, 1, 2].map(|at| world.cluster.replicas[at].checkpoint_slot());
        hold!("healing", slow == first, "E18: it has the checkpoint after slot {slow}, and not {first}");
        world.lose_runs_of_two();
        world.await_both_rebuilt();
        world
    }

    /// E19: the same while replica 2 is down, and has missed a checkpoint.
    #[must_use]
    pub fn runs_lost_beside_an_absent_replica(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::with_a_missed_checkpoint(seed);
        world.lose_runs_of_two();
        world.await_a_quarantine();
        world.start(2);
        world.await_both_rebuilt();
        world
    }

    /// E19, E21: the same where the starts of both have met the damage.
    #[must_use]
    pub fn starts_damaged_beside_an_absent_replica(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::with_a_missed_checkpoint(seed);
        (0..2).for_each(|at| world.down(at, Down::Power));
        world.lose_runs_of_two();
        for at in 0..2 {
            // As the engine does when it cannot read a run's summary (E14).
            world.cluster.replicas[at].mark(Quarantine::UNREADABLE);
            world.start(at);
        }
        world.pass(SECOND_NS);
        world.start(2);
        world.await_both_rebuilt();
        world
    }

    /// E21: both others restart while replica 2 is down. It needs no take-over.
    #[must_use]
    pub fn both_restart_beside_an_absent_replica(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::with_a_missed_checkpoint(seed);
        (0..2).for_each(|at| world.bounce(at));
        let before = world.cluster.replicas[2].seen.taken_over;
        world.start(2);
        world.finish();
        let is_copied = world.cluster.replicas[2].seen.taken_over > before;
        hold!("healing", !is_copied, "E21: it has copied a checkpoint, though its peers had the log");
        world
    }

    /// E22: the same while the disks of both end no read. Replica 2 asks for its slots again and again.
    #[must_use]
    pub fn slots_wanted_from_slow_disks(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::with_a_missed_checkpoint(seed);
        (0..2).for_each(|at| world.bounce(at));
        world.finish_without(Some(2));
        (0..2).for_each(|at| world.cluster.replicas[at].disk.slow_reads = Some([].into()));
        world.start(2);
        world.pass(3 * SECOND_NS);
        let waiting = |world: &ClusterWorld| -> usize {
            world.cluster.replicas.iter().flat_map(|replica| &replica.disk.slow_reads).flatten().count()
        };
        let before = waiting(&world);
        world.pass(3 * SECOND_NS);
        let after = waiting(&world);
        hold!("healing", before > 0 && after == before, "E22: {before} reads waited, and then {after}");
        world.finish_with_quick_reads();
        world
    }

    /// Replica 2 is down, and the others have taken a checkpoint since.
    fn with_a_missed_checkpoint(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::aged(old_shape(), seed);
        world.down(2, Down::Power);
        let missed = world.cluster.replicas[0].watermarks().formed;
        world.run_until_acting("another checkpoint", 400_000, |world| {
            let is_newer = |core: &Core| core.control_gauges().is_some_and(|it| it.checkpoint > missed);
            world.cluster.replicas[..2].iter().all(|replica| replica.cores.iter().any(is_newer))
        });
        world
    }

    /// E18: the same after the disk of replica 2 has hung through several checkpoints. It restarts by itself (E26).
    /// True if its checkpoint was older than that of replica 0 by then.
    #[must_use]
    pub fn runs_lost_beside_a_replica_that_has_skipped(seed: u64) -> bool {
        let mut world = ClusterWorld::aged(old_shape(), seed);
        let checkpoints = world.cluster.replicas[0].seen.checkpoints + 3;
        let disk = &mut world.cluster.replicas[2].disk;
        disk.habits.slow_log = Some(LogIds::of(CoreId(0)).parts);
        disk.stuck_log = disk.habits.slow_log;
        world.run_until_acting("more checkpoints", 400_000, |world| {
            world.cluster.replicas[0].seen.checkpoints >= checkpoints
        });
        world.finish_without(Some(2));
        // If it has fallen far behind, it copies a checkpoint, which the hung log must take.
        world.wait("replica 2 has published all, or copies", |world| {
            world.has_finished(2) || world.cluster.replicas[2].seen.taking_over > 0
        });
        world.lose_runs_of_two();
        world.await_a_quarantine();
        world.cluster.replicas[2].disk.stuck_log = None;
        world.pass(SECOND_NS);
        let [first, _, whole] = [0, 1, 2].map(|at| world.cluster.replicas[at].checkpoint_slot());
        world.await_both_rebuilt();
        whole < first
    }

    /// E26: the same after the disk of replica 2 was full during a checkpoint. No client sends anything until it heals.
    #[must_use]
    pub fn runs_lost_beside_a_disk_that_was_full(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::aged(old_shape(), seed);
        world.cluster.replicas[2].set_segments_left(Some(0));
        world.run_until_acting("it lacks a checkpoint", 400_000, |world| {
            let checkpoint = |at: usize| {
                let gauges = world.cluster.replicas[at].cores.iter().find_map(Core::control_gauges);
                gauges.map_or(Slot::ZERO, |gauges| gauges.checkpoint)
            };
            world.cluster.replicas[2].seen.checkpoints_failed > 0
                && checkpoint(0).min(checkpoint(1)) > checkpoint(2)
        });
        (0..2).for_each(|at| world.down(at, Down::Power));
        world.lose_runs_of_two();
        world.cluster.replicas[2].set_segments_left(None);
        for at in 0..2 {
            world.cluster.replicas[at].mark(Quarantine::UNREADABLE);
            world.start(at);
        }
        world.pass(30 * SECOND_NS);
        let are_rebuilt = world.cluster.replicas[..2].iter().all(|replica| replica.seen.taken_over > 0);
        hold!("healing", are_rebuilt, "E26: they wait for an operator: {}", world.state());
        world.await_both_rebuilt();
        world
    }

    fn await_a_quarantine(&mut self) {
        self.run_until_acting("the damage is met", 400_000, |world| {
            world.cluster.replicas.iter().any(|replica| replica.quarantined.is_some())
        });
        self.pass(SECOND_NS);
    }

    fn lose_runs_of_two(&mut self) {
        for replica in &mut self.cluster.replicas[..2] {
            // A merge may have replaced all runs of the checkpoint, and then nobody would read those.
            for record in replica
                .old_records(true)
                .iter()
                .filter(|record| matches!(record.header.entry, Entry::Run { .. }))
            {
                (128..160).for_each(|byte| replica.disk.spoil(record.location, byte));
            }
            (replica.expected.doubt, replica.seen.taken_over) = (true, 0);
        }
    }

    fn await_both_rebuilt(&mut self) {
        self.run_until_acting("both are whole again", 400_000, |world| {
            world.cluster.replicas[..2].iter().all(|replica| replica.seen.taken_over > 0)
        });
        // One that is slower than the load serves only when that ends (R2).
        self.wait("both serve", |world| world.cluster.replicas[..2].iter().all(Replica::is_serving));
        self.finish();
        self.restart_all();
    }

    /// E17: replica 0 is rebuilt while replica 2 is down. Replica 1 has a bad block in the middle of its runs.
    #[must_use]
    pub fn only_a_damaged_peer_offers(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::aged(old_shape(), seed);
        world.pass(SECOND_NS);
        [0, 2].into_iter().for_each(|at| world.down(at, Down::Power));
        let sender = &mut world.cluster.replicas[1];
        for record in sender.old_records(true) {
            if matches!(record.header.entry, Entry::Run { number: 3.., .. }) {
                (128..160).for_each(|byte| sender.disk.spoil(record.location, byte));
            }
        }
        sender.expected.doubt = true;
        let rebuilt = &mut world.cluster.replicas[0];
        rebuilt.rebuild();
        (rebuilt.expected.doubt, rebuilt.seen.taken_over) = (true, 0);
        world.start(0);
        world.pass(5 * SECOND_NS);
        // A merge may meet the damage first. Then that replica offers nothing any more.
        let is_offered = world.cluster.replicas[1].quarantined.is_none();
        let rebuilt = &mut world.cluster.replicas[0];
        hold!(
            "healing",
            rebuilt.seen.copies_refused == 1 || !is_offered,
            "E17: the operator is not told once"
        );
        let records_before = rebuilt.old_records(true).len();
        world.pass(10 * SECOND_NS);
        let stored = world.cluster.replicas[0].old_records(true).len() - records_before;
        hold!("healing", stored == 0, "E17: asking again has stored {stored} records");
        world.start(2);
        world.run_until_acting("it is rebuilt", 400_000, |world| {
            world.cluster.replicas[0].seen.taken_over > 0 && world.cluster.replicas[0].is_serving()
        });
        world
    }

    fn restart_all(&mut self) {
        (0..3).for_each(|at| self.bounce(at));
        self.run(1_000);
        self.finish();
        self.count();
    }

    /// So many accounts of a single replica that are due after 1.99 s.
    fn with_timers(shape: Shape, accounts: u128, seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::serving(Shape { has_timers: true, ..shape }, seed);
        for account in 1..=accounts {
            world.submit(&[event(
                account,
                EPOCH_NS + shape.ttl_ns / 2,
                &Op::Deposit { account, amount: 199, extra: 0 },
            )]);
            world.await_answers();
        }
        world
    }

    /// E10: the clock of a single replica is two days ahead or behind, while its timers become due.
    #[must_use]
    pub fn clock_leaps(seed: u64) -> ClusterWorld {
        let mut world =
            ClusterWorld::with_timers(Shape { leap_hold_ns: 60 * SECOND_NS, ..old_shape() }, 4, seed);
        world.replica().wall_offset_ns = [2, -2][seed as usize % 2] * DAY_NS;
        world.pass(3 * SECOND_NS);
        hold!(
            "healing",
            world.replica().timers() == 0 && world.replica().seen.leaps == 1,
            "E10: timers are parked, or nobody is told"
        );
        world.replica().wall_offset_ns = 0;
        world.run(500);
        world.finish();
        world
    }

    /// E11: a single replica has believed a wrong clock. Its timers fire though no client sends anything.
    #[must_use]
    pub fn idle_ahead_of_the_clock(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::with_timers(old_shape(), 0, seed);
        world.checkers.clocks_are_ahead(SECOND_NS);
        for (account, ahead_s) in [(1, 1), (2, 0)] {
            world.replica().wall_offset_ns = ahead_s * SECOND_NS as i64;
            world.submit(&[event(
                account,
                EPOCH_NS + 1_800 * SECOND_NS,
                &Op::Deposit { account, amount: 199, extra: 0 },
            )]);
            world.await_answers();
        }
        // They are due at 1.99 s. Stream time is there after 1.13 s, long before the clock.
        world.pass(SECOND_NS * 9 / 10 - world.cluster.now_ns);
        hold!("healing", world.replica().timers() == 2, "E11: timers fire early");
        world.pass(SECOND_NS * 8 / 10);
        hold!("healing", world.replica().timers() == 0, "E11: timers stand still");
        world
    }

    /// E12, G40, G42: a rebuilt replica takes ten times as many timers over as its cache has records. From version 9
    /// on, it has them in runs before it starts again.
    #[must_use]
    pub fn timers_taken_over(seed: u64, lock: EngineVersion) -> ClusterWorld {
        let shape = Shape { has_timers: true, checkpoint_bytes: 60 << 10, lock, ..old_shape() };
        // A replica that returns after the switch from older data may be sent such a checkpoint.
        let shape = if lock.announces_runs() { shape } else { shape.with_older_program(lock) };
        let mut options = ClusterOptions::calm(3, shape);
        options.senders = false;
        let mut world = ClusterWorld::format(&options, seed);
        world.run_until("all serve", 400_000, |world| {
            world.cluster.leader().is_some() && world.cluster.replicas.iter().all(Replica::is_serving)
        });
        let leader = world.cluster.leader().expect("one leads");
        // The first of them may only tell the client who leads.
        for account in 1..=81 {
            let deposit = Op::Deposit { account, amount: 199, extra: 0 };
            world.submit(&[event(account, EPOCH_NS + shape.ttl_ns / 2, &deposit)]);
            world.await_answers();
        }
        let rebuilt = (leader + 1) % 3;
        world.down(rebuilt, Down::Process);
        world.cluster.replicas[rebuilt].rebuild();
        world.cluster.replicas[rebuilt].expected.doubt = true;
        world.start(rebuilt);
        world.wait("it has a copy", |world| world.cluster.replicas[rebuilt].seen.taken_over > 0);
        let has_runs = world.cluster.replicas[rebuilt].starts_from_runs();
        hold!("healing", has_runs == lock.announces_runs(), "G42: under {lock:?}, runs: {has_runs}");
        world.wait("it is rebuilt", |world| world.cluster.replicas[rebuilt].is_ready());
        let [known, all] = [rebuilt, leader].map(|at| world.cluster.replicas[at].timers());
        hold!("healing", known == all && all > 40, "G40: it knows {known} of {all} timers");
        world.finish();
        world
    }

    /// E12, T6: ten times as many timers as the cache has records, through a restart and at a full table of keys.
    #[must_use]
    pub fn timers_beyond_memory(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::with_timers(Shape { warden_capacity: 80, ..old_shape() }, 80, seed);
        for _ in 0..2 {
            world.wait("it is ready", |world| world.replica().is_ready());
            let cached: u64 = world.replica().cores[0].shard_gauges().map(|shard| shard.storage.cached).sum();
            let timers = world.replica().timers();
            hold!(
                "healing",
                timers == 80 && cached <= 16,
                "E12: {timers} timers are known, and {cached} records are cached"
            );
            world.crash();
            world.serve();
        }
        world.finish();
        world.pass(SECOND_NS / 10);
        hold!("healing", world.replica().timers() == 0, "E12: timers are counted that have fired");
        world
    }
}

impl Replica {
    /// Those of its first core.
    #[must_use]
    pub fn gauges(&self) -> assize_node::CoreGauges {
        self.cores[0].gauges()
    }

    fn checkpoint_slot(&mut self) -> Slot {
        self.superblock().checkpoint.map_or(Slot::ZERO, |checkpoint| checkpoint.slot)
    }

    fn timers(&self) -> u64 {
        self.cores.iter().flat_map(|core| core.shard_gauges()).map(|shard| shard.timers).sum()
    }

    /// What lies below the checkpoint in the logs of outcomes, keys and entities.
    pub(super) fn old_records(&mut self, and_newer: bool) -> Vec<ScannedRecord> {
        let (superblock, mut records) = (self.superblock(), Vec::new());
        for cut in superblock.cuts.iter().filter(|cut| !LogIds::are_stripes(cut.log)) {
            let scan =
                scan_log(&mut self.disk.device, &superblock, cut.log, Peers::None).expect("memory reads");
            records.extend(
                scan.records.into_iter().filter(|record| and_newer || record.header.offset < cut.offset),
            );
        }
        records
    }

    /// Whether a part of its active checkpoint lists runs.
    fn starts_from_runs(&mut self) -> bool {
        let active = self.superblock().checkpoint.map(|checkpoint| checkpoint.slot);
        self.old_records(false).iter().any(|record| {
            matches!(record.header.entry, Entry::Part { slot, .. } if Some(slot) == active)
                && ListedRun::behind_head(&record.payload).is_ok_and(|(_, runs)| !runs.is_empty())
        })
    }

    fn still_damaged(&mut self) -> Option<RecordLocation> {
        let superblock = self.superblock();
        let mut kept = self
            .disk
            .spoiled
            .iter()
            .filter(|it| superblock.cut(it.log).is_some_and(|cut| cut.first_segment <= it.segment));
        kept.find(|it| read_record(&mut self.disk.device, self.shape.identity(it.log), **it).is_err())
            .copied()
    }
}
