//! Another shard sorts and sums the rows of a batch of history, so that a busy home only fills the pages (G37).
//!
//! A sealed batch never changes, so both read the same memory. The run is the same whoever has sorted its rows.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Range;

use assize_wire::checkpoint::SumDigest;

use super::history_batch::HistoryBatch;
use super::row::{Order, Row, sum_of};

/// Some sections of a sealed batch, on their way to the shard that sorts them.
#[derive(Clone)]
pub struct Unsorted {
    pub(super) batch: Arc<HistoryBatch>,
    pub(super) sections: Range<usize>,
    pub(super) order: Order,
}

/// Their rows on the way back.
#[derive(Clone)]
pub struct Sorted {
    pub(super) sections: Range<usize>,
    /// The rows one after the other, and the hash of each.
    bytes: Vec<u8>,
    hashes: Vec<u64>,
    /// What they add to the sum of entities.
    pub(super) sum: SumDigest,
}

impl Unsorted {
    /// It lets go of the batch, so the home can use that memory again.
    pub(crate) fn sort(self) -> Sorted {
        let rows = self.batch.sorted_rows(self.sections.clone(), self.order);
        let mut bytes = Vec::with_capacity(rows.iter().map(|(_, row)| row.0.len()).sum());
        rows.iter().for_each(|(_, row)| bytes.extend_from_slice(row.0));
        Sorted {
            sections: self.sections,
            bytes,
            hashes: rows.iter().map(|(hash, _)| *hash).collect(),
            sum: sum_of(rows.into_iter().map(|(_, row)| row)),
        }
    }
}

impl Sorted {
    pub(super) fn count(&self) -> u64 {
        self.hashes.len() as u64
    }

    /// With their hashes, in order.
    pub(super) fn rows(&self) -> impl Iterator<Item = (u64, Row<'_>)> {
        self.hashes.iter().copied().zip(Row::all_in(&self.bytes))
    }
}

impl fmt::Debug for Unsorted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the sections {:?} of a batch of history", self.sections)
    }
}

impl fmt::Debug for Sorted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the {} sorted rows of the sections {:?}", self.hashes.len(), self.sections)
    }
}
