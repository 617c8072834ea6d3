//! The shell's part of a purge (U14): it orders one of every core, and deletes the files that they give up.

use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use assize_device::{DataDirectory, ReadOnlyDirectory};
use assize_node::{CoreMessage, LogIds};
use assize_wal::{SegmentId, SegmentReader};
use assize_wire::{CoreId, LogId, Slot};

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
            self.check_owners()?;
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
                    "deleting segment {segment} of log {log}: {error}. Mend that, and restart the replica"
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

    /// Only its core can give a log's files up.
    fn check_owners(&self) -> Result<(), String> {
        let beyond: LogId = LogIds::of(CoreId(self.cores.len() as u16)).stripes;
        let logs: Vec<LogId> =
            ReadOnlyDirectory::unlocked(&self.root).logs().map_err(|error| error.to_string())?;
        if logs.iter().any(|log| *log >= beyond && LogIds::shard_of(*log).is_none()) {
            return Err(
                "it once ran on more cores, and still has their logs: start it on that many for the purge"
                    .to_owned(),
            );
        }
        Ok(())
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
