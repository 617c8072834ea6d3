//! What the cores report of a checkpoint.

use alloc::vec::Vec;

use assize_wal::LogCut;
use assize_wire::checkpoint::{PartHead, digest_of};
use assize_wire::{Ballot, Hash, Slot, StreamTime};

use crate::messages::PartFailure;

/// What cores have reported of the checkpoint that is under way.
pub(super) struct Gathering {
    pub(super) slot: Slot,
    pub(super) time: StreamTime,
    pub(super) ballot: Ballot,
    pub(super) manifest: Hash,
    pub(super) heads: Vec<PartHead>,
    pub(super) cuts: Vec<LogCut>,
    pub(super) reported: usize,
    pub(super) failed: Option<PartFailure>,
    /// Cores that said whether they have the space for it.
    pub(super) told_space: usize,
    /// Whether all of those have, and whether more than half of each one's log is free.
    pub(super) has_space: bool,
    pub(super) roomy: bool,
    /// The log above this slot is kept once it is active.
    pub(super) log_from: Slot,
}

impl Gathering {
    pub(super) fn new(slot: Slot, time: StreamTime, manifest: Hash, ballot: Ballot) -> Gathering {
        let (heads, cuts) = (Vec::new(), Vec::new());
        Gathering {
            slot,
            time,
            ballot,
            manifest,
            heads,
            cuts,
            reported: 0,
            failed: None,
            told_space: 0,
            has_space: true,
            roomy: true,
            log_from: slot,
        }
    }

    pub(super) fn digest(&self) -> Hash {
        digest_of(self.time, self.manifest, &self.heads)
    }
}
