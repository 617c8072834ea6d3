//! A cluster of one replica that keeps its own time. It reaches what a cluster's pace does not: capacities of one,
//! keys that live for a millisecond, a crash in each replay. A test may also drive it by hand.

use assize_wal::memory::Random;
use assize_wire::EngineVersion;

use super::options::{ClusterOptions, REPLICAS_MAX};
use super::runner::Kind;
use super::world::ClusterWorld;
use crate::disk::Down;
use crate::options::{Faults, Options};
use crate::replica::Replica;
use crate::shape::Shape;

/// What a seed draws, if runs of this kind have a single replica.
pub(super) fn options(seed: u64, kind: Kind) -> Option<ClusterOptions> {
    let mut random = Random(seed ^ 0x0b71_0250);
    let mut options = Options::draw(&mut random);
    match kind {
        Kind::SingleSwarm => {}
        Kind::SingleLoad | Kind::SingleStop => options.faults = Faults::NONE,
        Kind::SingleCrash => options.faults = Faults::crashes(&mut random),
        Kind::SingleMemory => {
            if random.below(3) == 0 {
                options.faults = Faults { down_one_in: 700, ..Faults::crashes(&mut random) };
            }
            // A slot that needs the disk to make room waits while that is full, and here it would stay full.
            (options.faults.segments_left, options.shape.segments_max) = (None, 1000);
            options.shape.draws_budget = true;
            options.shape.lock = if random.below(8) == 0 { EngineVersion::V9 } else { EngineVersion::NEWEST };
            options.mix = options.mix.beyond_memory(&mut random);
            options.faults.misread_one_in = if seed % 8 == 6 { 6 } else { 0 };
        }
        _ => return None,
    }
    let mut options = ClusterOptions::single(&options);
    options.faults.stop_one_in = if kind == Kind::SingleStop { 1000 } else { 0 };
    Some(options)
}

impl ClusterOptions {
    fn single(of: &Options) -> ClusterOptions {
        let mut options = ClusterOptions {
            is_single: true,
            schedules: [of.schedule; REPLICAS_MAX],
            disks: [of.disk; REPLICAS_MAX],
            clock: of.clock,
            of_replica: of.faults,
            mix: of.mix,
            clients: 4,
            senders: false,
            identities: false,
            // Nobody else could answer, so a client never gives up. A lost answer then shows.
            patience_ns: u64::MAX / 2,
            ..ClusterOptions::calm(1, of.shape)
        };
        options.faults.power_percent = of.faults.power_percent;
        options
    }
}

impl ClusterWorld {
    /// A single replica that serves. It goes down and starts only when the test says so.
    #[must_use]
    pub fn serving(shape: Shape, seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::format(&ClusterOptions::single(&Options::calm(shape)), seed);
        world.clients.mix.accounts = 1 + world.clients.random.below(20);
        world.keep_down();
        world.serve();
        // Until its segments are prepared it may say busy.
        world.replica().settle();
        world
    }

    /// The single replica.
    pub fn replica(&mut self) -> &mut Replica {
        &mut self.cluster.replicas[0]
    }

    /// It starts, and comes to serve.
    pub fn serve(&mut self) {
        self.start(0);
        self.wait("it serves", |world| world.replica().is_serving());
    }

    /// Its power fails.
    pub fn crash(&mut self) {
        self.observe(0);
        self.clients.take(&mut self.cluster, &mut self.checkers);
        self.down(0, Down::Power);
        self.clients.take(&mut self.cluster, &mut self.checkers);
    }

    /// The first client connects anew, to this core.
    pub fn connect(&mut self, core: usize) {
        self.clients.connect(0, core, &mut self.cluster);
    }

    /// It submits these events in one request. Returns their places in the history.
    pub fn submit(&mut self, events: &[Vec<u8>]) -> Vec<usize> {
        assert!(self.clients.is_connected(0, &mut self.cluster), "nobody listens");
        let from = self.history().events.len();
        self.clients.submit(0, events.to_vec(), &mut self.cluster, &mut self.checkers);
        (from..from + events.len()).collect()
    }

    /// It reads these accounts.
    pub fn read(&mut self, accounts: &[u128]) {
        self.clients.read_all(accounts, &mut self.cluster, &mut self.checkers);
    }

    /// Until all that is under way has an answer, which may be `busy`.
    pub fn await_answers(&mut self) {
        self.wait("every request is answered", |world| !world.clients.has_unanswered());
    }

    /// The disk that a crash would leave now holds the log, and the log is what was checked all along.
    ///
    /// # Panics
    /// When it is not.
    pub fn check_disk(&mut self) {
        self.observe(0);
        let replica = &self.cluster.replicas[0];
        let left = replica.left_after_crash(replica.steps());
        let (recorded, below) = (replica.disk.recorder.slots(), left.checkpoint.slot.0 as usize);
        let found = below + left.log.len();
        assert!(found >= recorded.len(), "[durability] {found} slots of {}", recorded.len());
        self.checkers.left(&left.checkpoint, &replica.disk.recorder);
        for (left, recorded) in left.log.iter().zip(&recorded[below.min(recorded.len())..]) {
            let slot = recorded.ordered.manifest.slot;
            assert!(left.ordered.hash == recorded.ordered.hash, "[durability] slot {slot} is another");
            assert!(left.stripes == recorded.stripes, "[durability] the stripes of slot {slot} are others");
        }
    }

    /// It goes down by chance while it serves, and perhaps again while it replays.
    pub(super) fn perhaps_crash_single(&mut self) {
        let (habits, serves, step) = (self.replica().faults, self.replica().is_serving(), self.cluster.steps);
        let is_due =
            self.faults.crashes_again_at == Some(step) || serves && self.faults.comes(habits.down_one_in);
        if is_due && self.replica().is_up() {
            self.bounce(0);
            let random = &mut self.faults.random;
            self.faults.crashes_again_at =
                (random.below(100) < habits.in_replay_percent).then(|| step + 1 + random.below(120));
        }
    }

    /// It must answer even with full logs. Then its operator gives it larger ones, so that every event can end.
    pub(super) fn calm_single(&mut self) {
        self.replica().faults.misread_one_in = 0;
        self.await_answers();
        if std::mem::replace(&mut self.replica().shape.segments_max, 1000) < 1000 && self.replica().is_up() {
            self.bounce(0);
        }
    }
}
