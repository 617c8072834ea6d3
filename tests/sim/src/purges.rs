//! Purges (U14): the order, and the shell that deletes files. The next start misses one that was needed.

use assize_node::CoreMessage;
use assize_wal::SegmentId;
use assize_wire::{LogId, Slot};

use crate::replica::Replica;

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
