//! The list of a shard's runs. Each change makes a new [`Snapshot`], so a reader of an earlier one is not disturbed.
//!
//! Invariants:
//! * no two runs have one id (G44);
//! * the runs of history come first, and the others follow from the oldest to the newest (G24).

use alloc::sync::{Arc, Weak};
use alloc::vec::Vec;

use super::range::Snapshot;
use super::run::Run;
use crate::lsm::disk::Place;

#[derive(Debug)]
pub(super) struct RunList {
    now: Snapshot,
    /// Whoever still reads one of these keeps its segments (G16).
    earlier: Vec<Earlier>,
}

#[derive(Debug)]
struct Earlier {
    runs: Weak<[Arc<Run>]>,
    first_place: Option<Place>,
}

impl RunList {
    pub(super) fn new(now: Snapshot) -> RunList {
        RunList { now, earlier: Vec::new() }
    }

    #[inline(always)]
    pub(super) fn now(&self) -> &Snapshot {
        &self.now
    }

    /// Adds a run. Unless it is of history, it is newer than all others.
    pub(super) fn push(&mut self, run: Run) {
        let at = if run.is_history() { self.now.history } else { self.now.runs.len() };
        self.insert(self.now.runs.to_vec(), at, run);
    }

    /// The run of a merge takes the place of its inputs.
    pub(super) fn replace(&mut self, inputs: &Snapshot, merged: Run) {
        assert!(inputs.runs.iter().all(|input| self.now.has(input)), "G15: an input of a merge is gone");
        assert!(merged.shape.rows <= inputs.rows(), "G15: run {} has more rows than its inputs", merged.id);
        let first_input = self.now.of_changes().iter().position(|run| inputs.has(run));
        let others: Vec<Arc<Run>> = self.now.runs.iter().filter(|run| !inputs.has(run)).cloned().collect();
        let at = others.partition_point(|run| run.is_history()) + first_input.unwrap_or(0);
        let newest_batch = inputs.runs.last().map_or(0, |run| run.newest_batch);
        self.insert(others, at, Run { newest_batch, ..merged });
    }

    /// Where the first record lies of a run that is listed, or that somebody still reads.
    pub(super) fn first_place(&self) -> Option<Place> {
        let in_use = self.earlier.iter().filter(|earlier| earlier.runs.strong_count() > 0);
        in_use.filter_map(|earlier| earlier.first_place).chain(self.now.first_place()).min()
    }

    pub(super) fn check_invariants(&self) {
        for (at, run) in self.now.runs.iter().enumerate() {
            assert!(
                self.now.runs[..at].iter().all(|other| other.id != run.id),
                "G44: run {} is listed twice",
                run.id
            );
            assert_eq!(run.is_history(), at < self.now.history, "G24: history hides a change");
            run.check_invariants();
        }
    }

    fn insert(&mut self, mut others: Vec<Arc<Run>>, at: usize, run: Run) {
        assert!(!self.now.has(&run), "G44: two runs have the id {}", run.id);
        run.assert_whole();
        others.insert(at, Arc::new(run));
        let new = self.now.with(others.into());
        let old = core::mem::replace(&mut self.now, new);
        self.earlier.retain(|earlier| earlier.runs.strong_count() > 0);
        self.earlier.push(Earlier { runs: Arc::downgrade(&old.runs), first_place: old.first_place() });
    }
}
