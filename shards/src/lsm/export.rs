//! The entities of a checkpoint where they lie in runs (G13). The walk takes the rows of what has changed, and the part
//! is complete when those are in runs, too.

use alloc::vec::Vec;

use super::Store;
use crate::limits::CHECKPOINT_STEP_ENTITIES;
use crate::lsm::runs::{Row, Total, Walk};

/// A step waits for the disk.
pub(crate) struct Waits;

/// All entities on their way out of the runs, for a checkpoint that is to stand elsewhere.
#[derive(Debug)]
pub(crate) struct Export {
    walk: Walk,
    /// Of the range that was read last: its entities, and how many bytes of them are given out.
    encoded: Vec<u8>,
    given: usize,
    /// Of all that were given out.
    pub(crate) total: Total,
}

impl Export {
    pub(crate) fn new() -> Export {
        Export { walk: Walk::new(), encoded: Vec::new(), given: 0, total: Total::default() }
    }
}

impl Store {
    /// One step. Says how many entities it has appended, or nothing when the part has all.
    pub(crate) fn step_rows(
        &mut self,
        is_given_up: bool,
        export: Option<&mut Export>,
        bytes_max: usize,
        out: &mut Vec<u8>,
    ) -> Option<Result<u64, Waits>> {
        if self.entities.runs.changes.sealed() >= 2 && !is_given_up {
            return Some(Err(Waits));
        }
        if self.entities.save_next(CHECKPOINT_STEP_ENTITIES, out).is_some() {
            return Some(Ok(0));
        }
        self.entities.runs.changes.seal();
        if is_given_up {
            return None;
        }
        if self.entities.runs.changes.sealed() > 0 || !self.entities.runs.history.has_written_checkpoint() {
            return Some(Err(Waits));
        }
        let Export { walk, encoded, given, total } = export?;
        if *given == encoded.len() {
            (!walk.is_over()).then_some(())?;
            let Some(range) = walk.poll(self.entities.runs.now(), &mut self.disk) else {
                return Some(Err(Waits));
            };
            (*encoded, *given) = (range.entities(), 0);
        }
        let (from, before) = (*given, total.count);
        for row in Row::all_in(&encoded[from..]) {
            if *given - from + row.0.len() > bytes_max {
                break;
            }
            *given += row.0.len();
        }
        total.add_all(Row::all_in(&encoded[from..*given]));
        out.extend_from_slice(&encoded[from..*given]);
        Some(Ok(total.count - before))
    }
}
