//! How a checkpoint becomes the active one: the superblock names it, and only then does anybody rely on it (L6).

use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_wal::Quarantine;
use assize_wal::superblock::CheckpointRef;
use assize_wire::peer::CheckpointOffer;
use assize_wire::{Ballot, EngineVersion, Hash, ReplicaId, Slot};

use super::{Coordinator, Gathering, Stage};
use crate::control::superblock::Change;
use crate::messages::{ActiveCheckpoint, PartFailure};
use crate::notices::{CheckpointEnd, CheckpointFailure};

/// What follows once the superblock names a checkpoint.
pub(crate) enum Activated {
    /// This replica took it, and goes on.
    Own(ActiveCheckpoint, CheckpointEnd),
    /// A peer took it after this slot, and this replica starts again from it.
    TakenOver(Slot),
}

impl Coordinator {
    /// Whether a checkpoint is being taken, compared, written or taken over.
    pub(crate) fn is_under_way(&self) -> bool {
        !matches!(self.stage, Stage::None)
    }

    /// What the superblock is to say next.
    pub(crate) fn poll_change(&mut self) -> Option<Change> {
        self.changes.pop_front()
    }

    /// Whether this start is over.
    pub(crate) fn starts_over(&self) -> bool {
        self.start_over
    }

    /// A peer's checkpoint could not be taken over. Where that is for want of space, it is tried again. Where what came
    /// is wrong, it is in the logs, and nothing but its incarnation tells it from what is right:
    ///
    /// 1. Replica 2 sends keys with a wrong bit. They are written, and the digest of their part shows it.
    /// 2. Replica 1 sends the same keys as they are. They are written, too, in the same incarnation.
    /// 3. A start finds two records of the same keys.
    ///
    /// So this start is over. From the next one on this replica is one to be rebuilt (R3): not even its own older keys
    /// may count before those of a whole checkpoint, which are the newest then.
    pub(super) fn not_taken_over(&mut self, slot: Slot, from: ReplicaId, failed: PartFailure, now_ns: u64) {
        let PartFailure { reason, sent_wrong, .. } = failed;
        let failure = if sent_wrong {
            CheckpointFailure::SentWrong { from, reason }
        } else {
            CheckpointFailure::Part(format!("its state transfer failed: {reason}"))
        };
        self.ends.push_back(CheckpointEnd { slot, result: Err(failure) });
        if sent_wrong {
            self.changes.push_back(Change::Quarantine(Quarantine::REBUILD));
            (self.ended, self.start_over) = (true, true);
        } else {
            self.offers.put_off(now_ns);
        }
    }

    /// `taken_over` from a peer that had promised this ballot.
    pub(super) fn activate(&mut self, gathering: Gathering, digest: Hash, taken_over: Option<Ballot>) {
        let Gathering { slot, time, ballot, manifest, heads, mut cuts, log_from, .. } = gathering;
        // Every core reports a cut for the logs of former cores, and the lowest one counts (L13).
        cuts.sort_by_key(|cut| (cut.log, cut.first_segment));
        cuts.dedup_by_key(|cut| cut.log);
        let at = CheckpointRef { slot, time, ballot, manifest, digest };
        let engine = heads.first().map_or(EngineVersion::FIRST, |head| head.logic.engine());
        let active = ActiveCheckpoint { slot, heads: Arc::new(heads), cuts: Arc::new(cuts), log_from };
        self.changes.push_back(Change::Checkpoint {
            at,
            cuts: Arc::clone(&active.cuts),
            engine,
            taken_over,
            marks: Vec::new(),
        });
        self.stage = Stage::Activating { at, active, taken_over: taken_over.is_some() };
    }

    /// The checkpoint of a peer that is on its way here.
    pub(crate) fn taking_over(&self) -> Option<CheckpointOffer> {
        match self.stage {
            Stage::Fetching { offer, .. } => Some(offer),
            _ => None,
        }
    }

    /// No peer's checkpoint is to take the place of what is here (N13).
    pub(crate) fn give_up_rebuilding(&mut self) {
        (self.rebuilds, self.take_over) = (false, None);
    }

    /// The superblock names the checkpoint, durably.
    pub(crate) fn handle_activated(&mut self) -> Activated {
        let Stage::Activating { at, active, taken_over } = core::mem::replace(&mut self.stage, Stage::None)
        else {
            panic!("the superblock names a checkpoint that nobody activated");
        };
        if taken_over {
            (self.ended, self.start_over) = (true, true);
            return Activated::TakenOver(active.slot);
        }
        let entities = active.heads.iter().map(|head| head.entities).sum();
        self.entities = entities;
        let keys = active.heads.iter().map(|head| head.keys_next - head.keys_from).sum();
        let end = CheckpointEnd { slot: active.slot, result: Ok((entities, keys)) };
        self.active = Some(at);
        self.space.handle_active(active.log_from);
        // What is below it is gone from this log from now on.
        self.tell(None, active.slot);
        Activated::Own(active, end)
    }
}
