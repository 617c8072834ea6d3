//! The shell's part of a purge (U14): it orders one of every core, and deletes the files that they give up. It
//! deletes those of former cores, too (L13).

use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use assize_device::DataDirectory;
use assize_node::CoreMessage;
use assize_wal::SegmentId;
use assize_wire::{LogId, Slot};

use crate::reactor::Mailbox;

pub(crate) struct Purger {
    root: PathBuf,
    cores: Vec<Mailbox>,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    /// Through which slot all cores have purged.
    done: Option<Slot>,
    /// The cores that are still at the last order.
    working: usize,
    /// Why a file stays. Its log has forgotten it, so only the next start finds it again.
    failure: Option<String>,
}

impl Purger {
    pub(crate) fn new(root: PathBuf, cores: Vec<Mailbox>) -> Purger {
        Purger { root, cores, progress: Mutex::default() }
    }

    /// Whether the replica has purged through this slot. If not, it begins to, once an earlier purge has ended.
    pub(crate) fn order(&self, through: Slot) -> Result<bool, String> {
        let mut progress = self.progress();
        progress.failure.clone().map_or(Ok(()), Err)?;
        if progress.done < Some(through) && progress.working == 0 {
            progress.working = self.cores.len();
            for core in &self.cores {
                core.post(CoreMessage::Purge(through));
                core.wake();
            }
        }
        Ok(progress.done >= Some(through))
    }

    pub(crate) fn handle_purged(&self, discarded: &[(LogId, SegmentId)], through: Option<Slot>) {
        for (log, segment) in discarded {
            if let Err(error) = DataDirectory::discard(&self.root, *log, *segment) {
                let failure = format!(
                    "deleting segment {segment} of log {log}: {error}. Fix that, and restart the replica"
                );
                self.progress().failure = Some(failure);
            }
        }
        let mut progress = self.progress();
        progress.working -= usize::from(through.is_some());
        if progress.working == 0 {
            progress.done = progress.done.max(through);
        }
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
