//! Rows that were taken from the cache, in batches that are to become runs (G13). One batch is open. The sealed ones
//! are written in the order of their numbers, so a later row of an entity lies in a newer run.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use super::row::{Order, Row};
use super::run::Run;
use super::writer::{Finishing, NewRuns, Writer};
use crate::Name;
use crate::lsm::disk::Disk;
use crate::state::State;

#[derive(Debug)]
pub(crate) struct Changes {
    order: Order,
    /// Rows at which a batch is full.
    pub(crate) batch_rows: u32,
    open: Batch,
    sealed: VecDeque<Batch>,
    /// Of the first of `sealed`.
    pub(super) writer: Option<Writer>,
    /// Batches that have become runs.
    landed: u32,
}

/// Its rows are kept by the first bits of their hashes, so that each step sorts a few of them.
#[derive(Debug, Default)]
struct Batch {
    /// The last one has the lowest hashes.
    buckets: Vec<Vec<u8>>,
    rows: u32,
    bytes: u64,
}

impl Changes {
    pub(super) fn new(order: Order) -> Changes {
        Changes {
            order,
            batch_rows: 1,
            open: Batch::default(),
            sealed: VecDeque::new(),
            writer: None,
            landed: 0,
        }
    }

    /// Adds a row to the open batch. Returns the number of that batch, counted from 1.
    pub(crate) fn take(&mut self, name: &Name, state: State<'_>) -> u32 {
        self.open.push(self.order.hash(name), name, state, self.batch_rows);
        let number = self.landed + self.sealed.len() as u32 + 1;
        if self.open.rows >= self.batch_rows {
            self.seal();
        }
        number
    }

    /// The open batch takes no more rows.
    pub(crate) fn seal(&mut self) {
        if self.open.rows > 0 {
            self.sealed.push_back(core::mem::take(&mut self.open));
        }
    }

    /// Batches that wait for the disk.
    pub(crate) fn sealed(&self) -> usize {
        self.sealed.len()
    }

    /// The batches through this number have become runs (G12).
    pub(crate) fn landed(&self) -> u32 {
        self.landed
    }

    pub(crate) fn unwritten_rows(&self) -> u32 {
        self.batches().map(|batch| batch.rows).sum()
    }

    pub(crate) fn unwritten_bytes(&self) -> u64 {
        self.batches().map(|batch| batch.bytes).sum()
    }

    /// One step of the oldest batch.
    pub(super) fn write(&mut self, new: &mut NewRuns, disk: &mut Disk) -> Finishing {
        let Some(batch) = self.sealed.front_mut() else { return Finishing::Waits };
        let writer = self.writer.get_or_insert_with(|| new.begin(batch.rows.into(), false));
        if !writer.has_room(disk) {
            return Finishing::Waits;
        }
        if batch.write_some(self.order, writer, disk) {
            return Finishing::Moved;
        }
        let run = match writer.finish(disk) {
            Finishing::Done(run) => *run,
            unfinished => return unfinished,
        };
        // Of several rows of one entity only the last is written.
        let rows = run.shape.rows;
        assert!((1..=batch.rows.into()).contains(&rows), "G13: {} rows have become {rows}", batch.rows);
        self.writer = None;
        self.sealed.pop_front();
        self.landed += 1;
        Finishing::Done(Box::new(Run { newest_batch: self.landed, ..run }))
    }

    pub(super) fn check_invariants(&self) {
        assert!(self.writer.is_none() || !self.sealed.is_empty(), "a run is written of no batch");
        assert!(self.sealed.iter().all(|batch| batch.rows > 0), "an empty batch is sealed");
    }

    fn batches(&self) -> impl Iterator<Item = &Batch> {
        self.sealed.iter().chain([&self.open])
    }
}

impl Batch {
    /// Adds a row to a batch of about `rows_max`.
    fn push(&mut self, hash: u64, name: &Name, state: State<'_>, rows_max: u32) {
        if self.buckets.is_empty() {
            self.buckets = vec![Vec::new(); rows_max.div_ceil(BUCKET_ROWS).min(BUCKETS_MAX) as usize];
        }
        let at = (((!hash >> 32) * self.buckets.len() as u64) >> 32) as usize;
        let before = self.buckets[at].len();
        Row::encode(name, state, &mut self.buckets[at]);
        self.rows += 1;
        self.bytes += (self.buckets[at].len() - before) as u64;
    }

    /// Gives the writer the next rows. False when there are no more.
    fn write_some(&mut self, order: Order, writer: &mut Writer, disk: &mut Disk) -> bool {
        let mut written = 0;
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
