//! A reader for the archive follows the logs of each replica, while leaders come and go (Y1).

use assize_node::ReplayedSlot;
use assize_node::archive::{ChosenReader, LogTip, encode_slot, parse_slot};
use assize_sim::cluster::ClusterWorld;
use assize_sim::cluster::options::ClusterOptions;
use assize_sim::disk::Down;
use assize_sim::replica::Replica;
use assize_sim::seeds::each_seed;
use assize_sim::shape::Shape;
use assize_wal::memory::{MemoryDevice, Random};
use assize_wal::{Block, DeviceError, SegmentId, SegmentReader};
use assize_wire::LogId;

#[test]
fn y1_a_reader_finds_only_chosen_slots_and_misses_none() {
    each_seed("y1_a_reader", 0..20, |seed| {
        let shape = Shape { shards: 1 + seed as u16 % 2, ..Shape::smallest() };
        let mut world = ClusterWorld::format(&ClusterOptions::calm(3, shape), seed);
        let mut random = Random(seed);
        let mut followers = [Follower::new(), Follower::new(), Follower::new()];
        for round in 1..=120 {
            world.run(random.below(100));
            if let Some(leader) = world.cluster.leader().filter(|_| round % 20 == 0) {
                world.down(leader, Down::Power);
                world.run(random.below(1_000));
                world.start(leader);
            }
            for (follower, replica) in followers.iter_mut().zip(&mut world.cluster.replicas) {
                follower.read(replica, 1 + random.below(8) as usize);
            }
        }
        world.finish();
        // The last chunk of outcomes waits for up to a second before it is written.
        world.pass(2_000_000_000);

        let log = world.checkers.log();
        let last = log.iter().rfind(|slot| !slot.stripes.is_empty()).expect("events were chosen");
        for (follower, replica) in followers.iter_mut().zip(&mut world.cluster.replicas) {
            while follower.read(replica, 8) {}
            assert!(follower.tip.slot >= last.ordered.manifest.slot, "it ends at {:?}", follower.tip);
            assert!(!follower.found.is_empty());
            for found in &follower.found {
                let slot = found.ordered.manifest.slot;
                let chosen = log.iter().find(|chosen| chosen.ordered.manifest.slot == slot);
                assert_eq!(chosen.map(|chosen| chosen.ordered.hash), Some(found.ordered.hash), "slot {slot}");
            }
        }
    });
}

/// What `backup follow` does with one replica.
struct Follower {
    reader: ChosenReader,
    tip: LogTip,
    /// As a restore would parse them.
    found: Vec<ReplayedSlot>,
}

impl Follower {
    fn new() -> Follower {
        Follower { reader: ChosenReader::default(), tip: LogTip::START, found: Vec::new() }
    }

    /// True if its tip has moved.
    fn read(&mut self, replica: &mut Replica, slots_max: usize) -> bool {
        let superblock = replica.superblock();
        let disk = &mut Files(&mut replica.disk.device);
        let slots = self.reader.read(disk, &superblock, self.tip, (usize::MAX, slots_max)).unwrap();
        self.reader.check_invariants();
        assert!(!self.reader.has_forked() && slots.len() <= slots_max);

        let before = self.tip;
        for slot in &slots {
            let manifest = &slot.ordered.manifest;
            assert_eq!(manifest.slot, self.tip.slot.next());
            self.tip = LogTip { slot: manifest.slot, hash: slot.ordered.hash, time: manifest.time };
            let mut bytes = Vec::new();
            encode_slot(slot, &mut bytes);
            self.found.push(parse_slot(&mut &bytes[..]).expect("its stripes are those of its manifest"));
        }
        // The log below a checkpoint may be gone, and then a base takes its place (Y3).
        if let Some(at) = superblock.checkpoint.filter(|at| slots.is_empty() && at.slot > self.tip.slot) {
            self.tip = LogTip { slot: at.slot, hash: at.manifest, time: at.time };
        }
        self.tip != before
    }
}

/// A device that says of a missing segment what a file system says.
struct Files<'a>(&'a mut MemoryDevice);

impl SegmentReader for Files<'_> {
    fn logs(&mut self) -> Result<Vec<LogId>, DeviceError> {
        self.0.logs()
    }

    fn segments(&mut self, log: LogId) -> Result<Vec<(SegmentId, u64)>, DeviceError> {
        self.0.segments(log)
    }

    fn read(
        &mut self,
        log: LogId,
        segment: SegmentId,
        offset: u64,
        into: &mut [Block],
    ) -> Result<(), DeviceError> {
        const NOT_FOUND: i32 = 2;
        let read = self.0.read(log, segment, offset, into);
        read.map_err(|error| DeviceError::Io { code: NOT_FOUND, place: error.to_string() })
    }

    fn flush(&mut self, _: LogId) -> Result<(), DeviceError> {
        unreachable!("a reader changes nothing")
    }

    fn read_superblock(&mut self, copy: u8) -> Result<Option<Vec<Block>>, DeviceError> {
        self.0.read_superblock(copy)
    }
}
