//! The rows of a part become runs while a take-over or a restore stores them (G42). The start that follows then reads
//! only their summaries, as any other start does.
//!
//! It needs no running shard. Whoever has it gives it the records of entities, writes what it gives out to the shard's
//! log of runs, and says where each record lies once it was read back (G18).

use alloc::vec::Vec;
use core::ops::RangeInclusive;

use assize_wire::checkpoint::{ListedRun, SumDigest};
use assize_wire::large::LARGE_STATE_BYTES_MAX;

use super::ordered::{Hashed, OrderedRuns, hashed_rows};
use super::row::Order;
use super::writer::{Finishing, NewRuns};
use crate::lsm::disk::{Disk, Place, RunRecord, Ticket};

/// The runs of one part, while they are written.
#[derive(Debug)]
pub struct PartRuns {
    order: Order,
    new: NewRuns,
    /// Those that its runs may have, one for each stretch of rising rows.
    ids: RangeInclusive<u64>,
    /// The part has no more rows than this.
    rows_max: u64,
    ordered: OrderedRuns,
    disk: Disk,
    /// The runs that are whole, and where the first of their records lies.
    listed: Vec<ListedRun>,
    first_place: Option<Place>,
}

/// A record has something else than the next rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotInOrder;

impl PartRuns {
    pub(crate) fn new(order: Order, new: NewRuns, rows_max: u64, stretches: u16) -> PartRuns {
        PartRuns {
            order,
            new,
            ids: new.last_id + 1..=new.last_id + u64::from(stretches),
            rows_max,
            ordered: OrderedRuns::default(),
            disk: Disk::default(),
            listed: Vec::new(),
            first_place: None,
        }
    }

    /// Whether the disk has taken enough of the earlier rows, so that [`PartRuns::take`] may be called.
    pub fn has_room(&mut self) -> bool {
        self.ordered.has_room(&mut self.disk)
    }

    /// Takes a record of entities. Its rows go on with the last stretch, or begin the next one.
    ///
    /// # Errors
    /// [`NotInOrder`]: the runs are of no use then.
    pub fn take(&mut self, entities: &[u8]) -> Result<(), NotInOrder> {
        let rows = hashed_rows(entities, self.order, LARGE_STATE_BYTES_MAX).ok_or(NotInOrder)?;
        let mut taken = self.ordered.extend(&rows, &mut self.disk);
        if taken == 0 && !rows.is_empty() && self.new.last_id < *self.ids.end() {
            let left = self.rows_max.saturating_sub(self.ordered.taken.count);
            self.ordered.begin(self.new.begin(expected_rows(&rows).min(left), false));
            taken = self.ordered.extend(&rows, &mut self.disk);
        }
        if taken == rows.len() { Ok(()) } else { Err(NotInOrder) }
    }

    /// No more rows come. Once all are in runs, it gives the list that the part's head is to have behind it.
    pub fn end(&mut self) -> Option<&[ListedRun]> {
        self.ordered.close();
        self.ordered.writers().next().is_none().then_some(&self.listed)
    }

    /// One step of a run that has all its rows. True if it did something.
    pub fn step(&mut self) -> bool {
        match self.ordered.finish(&mut self.disk) {
            None | Some((Finishing::Waits, _)) => false,
            Some((Finishing::Moved, _)) => true,
            Some((Finishing::Done(run), _)) => {
                self.listed.push(run.listed());
                self.first_place.get_or_insert(run.records.of(0));
                true
            }
        }
    }

    /// Whether it has a record for the log of runs.
    #[must_use]
    pub fn has_record(&self) -> bool {
        !self.disk.writes[0].is_empty()
    }

    /// The next such record.
    pub fn poll_record(&mut self) -> Option<RunRecord> {
        self.disk.writes[0].pop_front()
    }

    /// Whether this run is its own. The log may still bring records of a part that was given up.
    #[must_use]
    pub fn has_run(&self, id: u64) -> bool {
        self.ids.contains(&id)
    }

    /// A record of its own is durable, and was read back.
    pub fn handle_written(&mut self, ticket: Ticket, place: Place) {
        self.disk.handle_written(ticket, place);
    }

    /// How many rows it has taken.
    #[must_use]
    pub fn rows(&self) -> u64 {
        self.ordered.taken.count
    }

    /// The sum of their hashes.
    #[must_use]
    pub fn sum(&self) -> SumDigest {
        self.ordered.taken.sum
    }

    /// Where the first record of its whole runs lies.
    #[must_use]
    pub fn first_place(&self) -> Option<Place> {
        self.first_place
    }
}

/// For how many rows the filter of a stretch is made that begins with these. Hashes are spread evenly, so the last one
/// tells their density. It adds a quarter, because a few rows tell that only roughly.
fn expected_rows(first: &[Hashed<'_>]) -> u64 {
    let covered = first.last().map_or(0, |(hash, _)| u128::from(*hash)) + 1;
    let rows = ((first.len() as u128) << u64::BITS) / covered;
    u64::try_from(rows + rows / 4).unwrap_or(u64::MAX)
}
