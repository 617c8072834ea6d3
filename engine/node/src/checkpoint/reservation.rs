//! Space for a checkpoint. Nothing of one is written before every core has the space for all of its part, so that one
//! that does not fit leaves nothing behind:
//!
//! 1. The shards of a core are at the slot. The core has its logs prepare what the part will take, and tells the
//!    control core whether it got that.
//! 2. Once all have told, the control core lets all of them write, or none.
//! 3. After a checkpoint that did not fit each core goes on asking. What the device gave stays with its logs, so space
//!    that comes in pieces is enough in the end. When all have what they need, the next checkpoint is taken.
//!
//! Without this a disk that is full for a while was full for good: each attempt left a piece of a checkpoint behind,
//! and the accept record of its slot in the log.

use assize_shards::{PartSize, Shard};
use assize_wal::{BlockBuffer, Log, LogSpace};
use assize_wire::Slot;

use super::pace::LogUse;
use super::part::payload_bytes_max;
use super::{Checkpoints, Taking};
use crate::limits::{RECORD_OVERHEAD_BYTES, SHORT_OF_ROOM_NS};
use crate::messages::{PartFailure, SpaceFound, ToControl};
use crate::outbox::Outbox;
use crate::standing::Standing;
use crate::storage::Storage;

/// How far a core is with the space for the checkpoint that is being taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Space {
    /// It looks for it.
    Sought,
    /// The control core knows what came of that.
    Told,
    /// Every core has it.
    Given,
}

impl Checkpoints {
    /// Looks for the space of the checkpoint that is being taken, or for that of the next one if the last did not fit.
    pub(super) fn seek_space<T: Copy>(
        &mut self,
        shards: &[Shard],
        storage: &mut Storage<T>,
        at: &Standing,
        out: &mut Outbox,
    ) {
        let now = at.now.monotonic_ns;
        let slot = match &self.taking {
            Some(taking) if taking.space == Space::Sought => Some(taking.slot),
            Some(_) => return,
            None => match self.space_again {
                Some(due) if now >= due => {
                    self.space_again = Some(now + SHORT_OF_ROOM_NS);
                    storage.parts.retry_space();
                    storage.keys.retry_space();
                    storage.shelves.iter_mut().for_each(|shelf| shelf.log.retry_space());
                    None
                }
                Some(_) => None,
                None => return,
            },
        };
        let failed = self.taking.as_ref().is_some_and(|taking| taking.failed.is_some());
        let is_there = slot.is_none() || shards.iter().all(Shard::has_reached_checkpoint);
        let has = match (failed, is_there) {
            (true, _) => false,
            (false, false) => return,
            (false, true) => match space_for(shards, storage) {
                LogSpace::Unprepared => return,
                space => space == LogSpace::Prepared,
            },
        };
        match (&mut self.taking, has) {
            (Some(taking), _) => taking.space = Space::Told,
            (None, true) => self.space_again = None,
            (None, false) => return,
        }
        let LogUse { used, free } = LogUse::of(&storage.log);
        let roomy = free > used && !storage.log.has_no_space();
        out.send_control(at, ToControl::CheckpointSpace(SpaceFound { slot, has, roomy }));
    }

    /// Every core has the space for its part after this slot, or none is to write anything more of it. The log above
    /// `log_from` is kept.
    pub(crate) fn handle_space(&mut self, slot: Slot, has: bool, log_from: Slot, now: u64) {
        self.space_again = (!has).then_some(now + SHORT_OF_ROOM_NS);
        if !has {
            self.called_off = Some(slot);
        }
        let taking = self.taking.as_mut().filter(|taking| taking.slot == slot && taking.incoming.is_none());
        // A core that could take none reports that at once.
        let Some(taking) = taking else { return };
        (taking.space, taking.log_from) = (Space::Given, log_from);
        if !has {
            taking.call_off();
        }
    }
}

impl Taking {
    /// It fails, and waits for no word about space: the other cores may never tell of theirs.
    pub(super) fn call_off(&mut self) {
        let reason = "there is no space for all of it, here or at too many peers".into();
        self.failed.get_or_insert(PartFailure { reason, sent_wrong: false, no_space: true });
        self.space = Space::Given;
    }
}

/// Whether the logs have what the parts of these shards would take now.
fn space_for<T: Copy>(shards: &[Shard], storage: &mut Storage<T>) -> LogSpace {
    let Storage { parts, keys, shelves, .. } = storage;
    let payload_bytes = payload_bytes_max(parts);
    let sizes = shards.iter().map(|shard| shard.part_size(payload_bytes));
    let add = |a: (u64, u64), b: (u64, u64)| (a.0 + b.0, a.1 + b.1);
    let all = sizes.fold(PartSize::default(), |all, part| PartSize {
        entities: add(all.entities, part.entities),
        keys: add(all.keys, part.keys),
    });
    let seek = |log: &mut Log, (bytes, records): (u64, u64)| {
        let record_bytes_max = BlockBuffer::record_bytes(payload_bytes);
        log.demand_in_all(records, bytes + records * RECORD_OVERHEAD_BYTES, record_bytes_max)
    };
    let with_runs = shelves.iter_mut().zip(shards).filter(|(_, shard)| shard.store.has_runs());
    let of_runs = with_runs.map(|(shelf, shard)| shelf.space_for(shard.store.unwritten_row_bytes()));
    let worse = |worst: LogSpace, space: LogSpace| {
        if worst == LogSpace::None || space == LogSpace::Prepared { worst } else { space }
    };
    [seek(parts, all.entities), seek(keys, all.keys)]
        .into_iter()
        .chain(of_runs)
        .fold(LogSpace::Prepared, worse)
}
