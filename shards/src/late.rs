//! A shard's **late index**: what a start has left *bare*, and other threads read while the shard runs (G46).

use alloc::vec::Vec;

use crate::checkpoint::StoredRun;
use crate::job::Job;
use crate::lsm::disk::Place;
use crate::lsm::runs::{NewFilter, Snapshot};
use crate::warden::StoredTable;

/// The whole summaries and tables in place of the bare ones.
pub struct LateIndex {
    /// The runs of the checkpoint. None of them is bare.
    pub runs: Snapshot,
    pub(crate) filter: NewFilter,
    /// The tables that could be read, or be made anew.
    pub tables: Vec<StoredTable>,
    /// A record that a missing table would have needed. That does no harm once the table has expired.
    pub unreadable: Option<Place>,
}

impl LateIndex {
    /// From the `runs` of a start, and the `whole` summaries of its bare ones. `run_all` runs each of the jobs that it
    /// is given, in any order or at once.
    pub fn new(runs: &Snapshot, whole: Vec<StoredRun>, run_all: impl FnOnce(Vec<Job<'_>>)) -> LateIndex {
        let runs = runs.completed_by(&runs.with(whole.into_iter().map(|run| run.0.into()).collect()));
        let filter = NewFilter::make(&runs, run_all);
        LateIndex { runs, filter, tables: Vec::new(), unreadable: None }
    }
}
