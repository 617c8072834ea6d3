//! A stored answer that is damaged in memory while too few replicas are there to outvote it (W6).

use assize_shards::Rehearsal;
use assize_wal::QuarantineKind;
use assize_wire::{EngineVersion, Slot};

use super::options::ClusterOptions;
use super::world::ClusterWorld;
use crate::checkers::hold;
use crate::disk::Down;
use crate::replica::Replica;
use crate::shape::Shape;

impl ClusterWorld {
    /// Replica 0 loses a bit of an answer while replica 2 is down, and nobody submits that key again. A checkpoint that
    /// counted now would give the answer to replica 2, and the two would outvote replica 1.
    ///
    /// With an even seed the cluster runs version 6, and the superblock must stay readable for its programs.
    ///
    /// # Panics
    /// When a checker finds something.
    #[must_use]
    pub fn damaged_beside_one_peer(seed: u64) -> ClusterWorld {
        let (checkpoint_bytes, segment_bytes, ttl_ns) = (600 << 10, 64 << 10, 3_600_000_000_000);
        let is_upgraded: bool = seed % 2 == 1;
        let lock: EngineVersion = if is_upgraded { EngineVersion::V7 } else { EngineVersion::V6 };
        let shape = Shape { checkpoint_bytes, segment_bytes, ttl_ns, lock, ..Shape::smallest() };
        let mut options = ClusterOptions::calm(3, shape);
        (options.mix.read_percent, options.mix.duplicate_percent) = (0, 0);
        options.shapes[0].rehearsal = Some(Rehearsal::FlipResponse(Slot(20)));
        let mut world = ClusterWorld::format(&options, seed);
        (0..2 + usize::from(is_upgraded)).for_each(|at| world.start(at));
        world.keep_down();
        world.run_until("somebody leads", 100_000, |world| world.cluster.leader().is_some());
        if is_upgraded {
            world.run_until_acting("some slots are chosen", 100_000, |world| world.checkers.log().len() > 10);
            world.down(2, Down::Power);
        }
        world.run_until_acting("it is found out, or a checkpoint counts", 400_000, |world| {
            let faulty: &Replica = &world.cluster.replicas[0];
            faulty.quarantined.is_some() || faulty.seen.checkpoints > 0
        });
        let found: Option<QuarantineKind> = world.cluster.replicas[0].quarantined.map(|found| found.kind);
        hold!("compared", found.is_some(), "W6: a checkpoint counts that has a damaged answer");
        let readable: QuarantineKind =
            if is_upgraded { QuarantineKind::Damage } else { QuarantineKind::State };
        hold!("versions", found == Some(readable), "the superblock says {found:?}, and not {readable:?}");
        world.start(2);
        world.run(2000);
        world.finish();
        world
    }
}
