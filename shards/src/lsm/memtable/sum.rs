//! A running sum of entities (G17) that hashes its rows many at a time.

use alloc::vec::Vec;

use assize_wire::checkpoint::SumDigest;

use crate::Name;
use crate::lsm::runs::{Row, sum_of};
use crate::state::State;

#[derive(Debug, Default)]
pub(crate) struct RunningSum {
    hashed: SumDigest,
    /// Rows that count, and rows that count no more. Neither are in `hashed` yet.
    added: Vec<u8>,
    removed: Vec<u8>,
}

impl RunningSum {
    pub(crate) fn value(&self) -> SumDigest {
        let mut sum = self.hashed;
        sum.join(sum_of(Row::all_in(&self.added)));
        sum.remove(sum_of(Row::all_in(&self.removed)));
        sum
    }

    pub(crate) fn join(&mut self, other: SumDigest) {
        self.hashed.join(other);
    }

    /// An absent entity is in no sum.
    pub(super) fn add(&mut self, name: &Name, state: State<'_>) {
        if state.is_present() {
            Row::encode(name, state, &mut self.added);
            self.hash_when_full();
        }
    }

    pub(super) fn remove(&mut self, name: &Name, state: State<'_>) {
        if state.is_present() {
            Row::encode(name, state, &mut self.removed);
            self.hash_when_full();
        }
    }

    fn hash_when_full(&mut self) {
        if self.added.len() + self.removed.len() >= UNHASHED_BYTES_MAX {
            self.hashed = self.value();
            self.added.clear();
            self.removed.clear();
        }
    }
}

/// Enough to fill the lanes with rows of several lengths.
const UNHASHED_BYTES_MAX: usize = 64 << 10;
