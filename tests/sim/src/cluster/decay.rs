//! A stored answer that is damaged in memory while too few replicas are there to outvote it (W6).

use assize_shards::Rehearsal;
use assize_wire::Slot;

use super::options::ClusterOptions;
use super::world::ClusterWorld;
use crate::checkers::hold;
use crate::disk::Down;
use crate::replica::Replica;
use crate::shape::Shape;

impl ClusterWorld {
    /// Replica 0 loses a bit of an answer while replica 2 is down. A checkpoint that counted now would give the answer
    /// to replica 2, and the two would outvote replica 1.
    ///
    /// # Panics
    /// When a checker finds something.
    #[must_use]
    pub fn damaged_beside_one_peer(seed: u64) -> ClusterWorld {
        let (checkpoint_bytes, segment_bytes, ttl_ns) = (600 << 10, 64 << 10, 3_600_000_000_000);
        let shape = Shape { checkpoint_bytes, segment_bytes, ttl_ns, ..Shape::smallest() };
        let mut options = ClusterOptions::calm(3, shape);
        (options.mix.read_percent, options.mix.duplicate_percent) = (0, 0);
        options.shapes[0].rehearsal = Some(Rehearsal::FlipResponse(Slot(20)));
        let mut world = ClusterWorld::format(&options, seed);
        (0..3).for_each(|at| world.start(at));
        world.keep_down();
        world.run_until("somebody leads", 100_000, |world| world.cluster.leader().is_some());
        world.run_until_acting("some slots are chosen", 100_000, |world| world.checkers.log().len() > 10);
        world.down(2, Down::Power);
        // A client that lost its connection may retry the key. Then nothing is published until replica 2 is back.
        world.run_until_acting("it is found out, or a checkpoint counts", 400_000, |world| {
            let Replica { quarantined, seen, .. } = &world.cluster.replicas[0];
            quarantined.is_some() || seen.copies_missing > 0 || seen.checkpoints > 0
        });
        let counted: u64 = world.cluster.replicas[0].seen.checkpoints;
        hold!("compared", counted == 0, "W6: a checkpoint counts that has a damaged answer");
        world.start(2);
        world.run(2000);
        world.finish();
        world
    }
}
