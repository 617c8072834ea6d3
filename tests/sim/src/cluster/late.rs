//! Replicas that start without the index of their old history (G45 to G47).

use assize_shards::{Budget, Grain};
use assize_wal::Entry;
use assize_wal::memory::Random;
use assize_wire::EngineVersion;

use super::options::ClusterOptions;
use super::world::ClusterWorld;
use crate::checkers::hold;
use crate::disk::Down;
use crate::replica::Replica;
use crate::shape::Shape;

const HOUR_NS: u64 = 3_600_000_000_000;

impl ClusterOptions {
    /// Its shards soon have much history and many cold keys, and go down often.
    pub(super) fn with_late_starts(mut self, random: &mut Random) -> ClusterOptions {
        let keeps_keys = random.below(2) == 0;
        for shape in &mut self.shapes {
            shape.starts_late = true;
            if keeps_keys && !shape.changes_members {
                shape.ttl_ns = shape.ttl_ns.max(HOUR_NS);
                shape.warden_capacity = shape.warden_capacity.max(10_000);
            }
        }
        self.mix.accounts = [60, 200, 1000][random.below(3) as usize];
        if self.is_single {
            self.of_replica.down_one_in = [150, 400][random.below(2) as usize];
        }
        self
    }
}

/// The same budget where a start leaves much bare.
pub(crate) fn narrowed(budget: Budget, stripe_events: u32) -> Budget {
    let grain = Grain {
        atlas_entries: budget.grain.atlas_entries.min(8),
        history_bytes: budget.grain.history_bytes.min(200),
        full_merge_bytes: budget.grain.full_merge_bytes.max(2_000_000),
        ..budget.grain
    };
    Budget { keys: budget.keys.min(stripe_events + 8), entities: budget.entities.min(40), grain, ..budget }
}

/// A few events make its state old.
fn old_shape() -> Shape {
    let grain = Grain { atlas_entries: 8, group_keys: 4, history_bytes: 200, ..Grain::USUAL };
    Shape {
        budget: Budget { keys: 64, entities: 8, prewarm: true, grain },
        lock: EngineVersion::NEWEST,
        checkpoint_bytes: 300 << 10,
        ttl_ns: HOUR_NS,
        warden_capacity: 10_000,
        entity_capacity: 10_000,
        ..Shape::smallest()
    }
}

impl ClusterWorld {
    /// G20, G46: the stored tables decay between a start and the reading of its late index.
    #[must_use]
    pub fn tables_decay_while_bare(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::before_late_index(seed);
        world.replica().spoil_all(|entry| matches!(entry, Entry::Table { .. }));
        world.run_until_acting("the late index comes", 100_000, |world| !world.cluster.replicas[0].is_late());
        world.run(2_000);
        world.await_answers();
        world
    }

    /// G3, G46: the same of the runs. The replica ends, and no outcome follows from what it could not read.
    #[must_use]
    pub fn runs_decay_while_bare(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::before_late_index(seed);
        let replica = world.replica();
        replica.spoil_all(|entry| matches!(entry, Entry::Run { .. }));
        // The checker allows damage only after a fault that the simulator has caused.
        replica.seen.misreads += 1;
        // No client acts, so only the late index meets the damage.
        while !replica.failed {
            hold!("healing", replica.is_late(), "G46: a late index has come from damaged summaries");
            replica.pass(1_000_000);
            replica.step();
        }
        world
    }

    /// G49: a replica is rebuilt while both peers have bare runs. They take events meanwhile.
    #[must_use]
    pub fn rebuilt_beside_late_peers(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::aged(old_shape(), seed);
        (0..3).for_each(|replica| world.down(replica, Down::Process));
        world.cluster.replicas[2].rebuild();
        world.cluster.replicas[2].expected.doubt = true;
        world.cluster.replicas[..2].iter_mut().for_each(|peer| peer.withholds_late_index = true);
        (0..3).for_each(|replica| world.start(replica));
        for peer in &world.cluster.replicas[..2] {
            hold!("healing", peer.boot.late_loads.iter().any(|load| load.bare_runs() > 0), "nothing is bare");
        }
        let checkpoints = world.cluster.replicas[0].seen.checkpoints + 2;
        world.run_until_acting("the peers go on", 400_000, |world| {
            world.cluster.replicas[0].seen.checkpoints >= checkpoints
        });
        hold!("healing", world.cluster.replicas[2].seen.taken_over == 0, "G49: bare runs were sent");
        let told: u64 = world.cluster.replicas.iter().map(|peer| peer.seen.copies_waited).sum();
        hold!("healing", (1..=2).contains(&told), "G49: {told} notices say that the copy waits");
        // No further checkpoint comes, so the peers must send one that has listed bare runs.
        world.await_answers();
        world.cluster.replicas[..2].iter_mut().for_each(|peer| peer.withholds_late_index = false);
        world.wait("it is rebuilt", |world| world.cluster.replicas[2].is_ready());
        world.finish();
        world
    }

    /// A single replica that serves with bare runs and bare tables.
    fn before_late_index(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::serving(old_shape(), seed);
        world.clients.mix.accounts = 100_000;
        for _ in 0..100 {
            world.run(3_000);
            world.await_answers();
            world.crash();
            world.serve();
            if world.replica().has_bare_runs_and_tables() {
                return world;
            }
        }
        panic!("[healing] G46: no start leaves runs and tables bare");
    }
}

impl Replica {
    fn is_late(&self) -> bool {
        self.cores.iter().flat_map(|core| core.shard_gauges()).any(|shard| shard.storage.is_late)
    }

    fn has_bare_runs_and_tables(&self) -> bool {
        self.boot.late_loads.iter().any(|load| load.bare_runs() > 0 && load.bare_tables() > 0)
    }

    /// Too many bits turn over for a guess (E8).
    fn spoil_all(&mut self, is_chosen: fn(&Entry) -> bool) {
        for record in self.old_records(true).iter().filter(|record| is_chosen(&record.header.entry)) {
            (128..160).for_each(|byte| self.disk.spoil(record.location, byte));
        }
    }
}
