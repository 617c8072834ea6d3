//! A purge (U14): the core ends up with no file that holds an event, an outcome or a replaced state of a slot up to the
//! ordered one. It only hastens what the engine does anyway, so it keeps nothing over a restart.

use alloc::vec::Vec;

use assize_shards::Shard;
use assize_wal::{Log, SegmentId};
use assize_wire::{LogId, Slot};

use crate::outbox::Outbox;
use crate::standing::Standing;
use crate::storage::{Promised, Storage};
use crate::{Output, ToControl};

/// A purge under way.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Purge {
    through: Slot,
    stage: Stage,
    /// When it next looks, in monotonic nanoseconds.
    pub(crate) due: u64,
    /// When it may next ask for a checkpoint, and the pause after that.
    ask_at: u64,
    pause_ns: u64,
}

/// In their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// It waits for a later checkpoint. From then on only merges write old bytes again.
    Settling,
    /// That checkpoint is active.
    Settled,
    /// A full merge drops the old rows.
    Merging,
    /// Each log goes on behind its fence.
    Leaving,
    /// A second merge moves the runs there, outcomes expire, and checkpoints give up the files before the fence.
    Releasing,
}

impl Purge {
    pub(crate) fn through(through: Slot) -> Purge {
        Purge { through, stage: Stage::Settling, due: 0, ask_at: 0, pause_ns: PAUSE_NS }
    }

    pub(crate) fn handle_active(&mut self, checkpoint: Slot) {
        if self.stage == Stage::Settling && checkpoint > self.through {
            self.stage = Stage::Settled;
        }
    }

    fn enter(&mut self, stage: Stage, ask_at: u64) {
        (self.stage, self.ask_at, self.pause_ns) = (stage, ask_at, PAUSE_NS);
    }

    /// One step, when it is due. None once it has ended.
    pub(crate) fn step<T: Copy>(
        mut self,
        (storage, promised): (&mut Storage<T>, Promised),
        shards: &mut [Shard],
        at: &Standing,
        out: &mut Outbox,
    ) -> Option<Purge> {
        let now: u64 = at.now.monotonic_ns;
        if at.stopping || at.quarantine.is_some() {
            return None;
        }
        let mut discarded: Vec<(LogId, SegmentId)> = Vec::new();
        for log in purged_logs(storage) {
            let id: LogId = log.identity().log;
            discarded.extend(core::iter::from_fn(|| log.poll_discarded()).map(|segment| (id, segment)));
        }
        let is_done: bool = self.stage == Stage::Releasing
            && storage.former.hold_only_keys()
            && purged_logs(storage).all(|log| log.begins_behind_fence());
        if is_done || !discarded.is_empty() {
            out.tell(Output::Purged { discarded, through: is_done.then_some(self.through) });
        }
        let is_merging: bool = shards.iter().any(|shard| shard.store.is_purging());
        match self.stage {
            _ if is_merging || is_done => {}
            Stage::Settled => {
                shards.iter_mut().for_each(|shard| shard.store.purge());
                self.stage = Stage::Merging;
            }
            Stage::Merging => {
                purged_logs(storage).for_each(Log::raise_fence);
                self.enter(Stage::Leaving, now + PAUSE_NS);
            }
            Stage::Leaving if have_left_old_files(storage, promised) => {
                shards.iter_mut().for_each(|shard| shard.store.purge());
                self.enter(Stage::Releasing, now + at.ttl_ns());
            }
            // A log at its limit needs a checkpoint before it can leave a segment.
            Stage::Settling | Stage::Leaving | Stage::Releasing if now >= self.ask_at => {
                (self.ask_at, self.pause_ns) = (now + self.pause_ns, (2 * self.pause_ns).min(PAUSE_NS_MAX));
                out.send_control(at, ToControl::CheckpointWanted);
            }
            Stage::Settling | Stage::Leaving | Stage::Releasing => {}
        }
        (!is_done).then_some(Purge { due: now + LOOK_NS.min(at.ttl_ns() / 8), ..self })
    }
}

/// The log of keys holds only hashes.
fn purged_logs<T: Copy>(storage: &mut Storage<T>) -> impl Iterator<Item = &mut Log> {
    let keys: LogId = storage.keys.identity().log;
    storage.logs_mut().filter(move |log| log.identity().log != keys)
}

/// Takes each log one segment towards its fence. True once all are behind theirs.
fn have_left_old_files<T: Copy>(storage: &mut Storage<T>, promised: Promised) -> bool {
    let before: Vec<(LogId, SegmentId)> =
        purged_logs(storage).filter_map(|log| Some((log.identity().log, log.before_fence()?))).collect();
    for (log, segment) in before.iter().copied() {
        if log == storage.log.identity().log {
            storage.leave_stripes(segment, promised);
        } else {
            storage.leave(log, segment);
        }
    }
    before.is_empty()
}

const LOOK_NS: u64 = 50_000_000;
/// Between two requests for a checkpoint: at first, and at most.
const PAUSE_NS: u64 = 1_000_000_000;
const PAUSE_NS_MAX: u64 = 600_000_000_000;
