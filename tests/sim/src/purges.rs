//! Purges (U14): the order, and the shell that deletes files. The next start misses one that was needed.

use assize_node::CoreMessage;
use assize_wal::SegmentId;
use assize_wire::{LogId, Slot};

use crate::bank::Op;
use crate::checkers::hold;
use crate::cluster::ClusterWorld;
use crate::cluster::options::ClusterOptions;
use crate::disk::Down;
use crate::frames::event;
use crate::replica::Replica;
use crate::shape::{EPOCH_NS, Shape};

/// The purges of one replica.
#[derive(Debug, Default)]
pub struct Purges {
    /// The cores that are at one.
    pub(crate) working: usize,
    /// How many have ended.
    pub done: u64,
}

impl Replica {
    /// An operator purges what is published, unless a purge is under way.
    pub(crate) fn purge(&mut self) {
        if self.is_serving() && self.purges.working == 0 {
            let (shell, through): (usize, Slot) = (self.cores.len(), self.watermarks().published);
            self.purges.working = self.cores.len();
            (0..shell).for_each(|core| self.channels[shell][core].push_back(CoreMessage::Purge(through)));
        }
    }

    pub(crate) fn told_purged(&mut self, discarded: &[(LogId, SegmentId)], through: Option<Slot>) {
        discarded.iter().for_each(|(log, segment)| self.disk.device.discard(*log, *segment));
        self.purges.working -= usize::from(through.is_some());
        self.purges.done += u64::from(self.purges.working == 0);
    }
}

impl ClusterWorld {
    /// A follower runs a window of full stripes at once as it catches up. No event follows, and it is told to purge.
    #[must_use]
    pub fn purged_after_catching_up(seed: u64) -> ClusterWorld {
        let shape = Shape {
            window: 16,
            stripe_bytes: 64 << 10,
            stripe_events: 400,
            credit_events: 1024,
            segment_bytes: 1 << 20,
            segments_ahead: Some(2),
            ttl_ns: 5_000_000_000,
            ..Shape::smallest()
        };
        let mut options = ClusterOptions::calm(3, shape);
        options.senders = false;
        let mut world = ClusterWorld::format(&options, seed);
        world.run_until("all serve", 400_000, |world| {
            world.cluster.leader().is_some() && world.cluster.replicas.iter().all(Replica::is_serving)
        });
        let deposit =
            |key| event(key, EPOCH_NS + shape.ttl_ns / 2, &Op::Deposit { account: 1, amount: 7, extra: 0 });
        // This one tells the client who leads.
        world.submit(&[deposit(1)]);
        world.await_answers();
        let follower = world.cluster.leader().map_or(0, |leader| (leader + 1) % 3);
        world.down(follower, Down::Process);
        for batch in 1..=20 {
            world.submit(&Vec::from_iter((0..400).map(|number| deposit(1000 * batch + number))));
            world.await_answers();
        }
        world.start(follower);
        world.finish();
        world.cluster.replicas[follower].purge();
        for _ in 0..60 {
            world.pass(shape.ttl_ns / 10);
        }
        hold!("purge", world.cluster.replicas[follower].purges.done > 0, "U14: the purge never ends");
        world
    }
}
