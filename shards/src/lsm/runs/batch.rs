//! Rows that were taken from the cache and are to become a run (G13). They are kept by the first bits of their hashes,
//! so that each step sorts a few of them.

use alloc::vec;
use alloc::vec::Vec;

use super::row::{Order, Row};
use super::writer::Writer;
use crate::Name;
use crate::lsm::disk::Disk;
use crate::state::State;

#[derive(Debug, Default)]
pub(super) struct Batch {
    /// The last one has the lowest hashes.
    buckets: Vec<Vec<u8>>,
    pub(super) rows: u32,
    pub(super) bytes: u64,
}

impl Batch {
    /// Adds a row to a batch of about `rows_max`.
    pub(super) fn push(&mut self, hash: u64, name: &Name, state: State<'_>, rows_max: u32) {
        if self.buckets.is_empty() {
            self.buckets = vec![Vec::new(); rows_max.div_ceil(BUCKET_ROWS).min(BUCKETS_MAX) as usize];
        }
        let at = (((!hash >> 32) * self.buckets.len() as u64) >> 32) as usize;
        let before: usize = self.buckets[at].len();
        Row::encode(name, state, &mut self.buckets[at]);
        (self.rows, self.bytes) = (self.rows + 1, self.bytes + (self.buckets[at].len() - before) as u64);
    }

    /// Gives the writer the next rows. False when there are no more.
    pub(super) fn write_some(&mut self, order: Order, writer: &mut Writer, disk: &mut Disk) -> bool {
        let mut written: usize = 0;
        while written < BUCKET_ROWS as usize / 2
            && let Some(bucket) = self.buckets.pop()
        {
            let mut rows: Vec<(u64, Row<'_>)> =
                Row::all_in(&bucket).map(|row| (order.hash(&row.name()), row)).collect();
            Order::newest(&mut rows);
            rows.iter().for_each(|(hash, row)| writer.push(*hash, *row, disk));
            written += rows.len();
        }
        written > 0
    }
}

const BUCKET_ROWS: u32 = 2048;
const BUCKETS_MAX: u32 = 1 << 14;
