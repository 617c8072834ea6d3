//! Rows of a checkpoint that come in the order of their hashes go straight into one run.
//!
//! A shard with runs gives its entities out in that order. Through the cache they would become many runs, each with a
//! narrow range of hashes. A filter spreads its lines over all hashes, so it would match everything in that range.
//!
//! A take-over or a restore writes those runs while it stores the rows, where it knows that they will not fit memory
//! ([`PartRuns`], G42). Otherwise the next start finds that out, and writes them (G40).

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use assize_wire::checkpoint::{ListedRun, SavedEntity, SumDigest};
use assize_wire::large::LARGE_STATE_BYTES_MAX;
use assize_wire::version::ENGINE;

use super::range::Total;
use super::row::{Order, Row};
use super::run::Run;
use super::writer::{Finishing, NewRuns, Writer};
use crate::Name;
use crate::grain::Grain;
use crate::lsm::disk::{Disk, Place, RunRecord, Ticket};

/// A row with its hash.
pub(crate) type Hashed<'a> = (u64, Row<'a>);

/// One run for each stretch of rising rows. A restore to fewer shards brings one stretch from each old shard.
#[derive(Debug)]
pub(crate) struct OrderedRuns {
    open: Option<Stretch>,
    /// They take no more rows. The oldest comes first.
    closed: VecDeque<Stretch>,
    /// So many more may begin, each with at least so many rising rows.
    stretches_left: u16,
    rising_min: usize,
    /// Of all rows that it has taken.
    pub(crate) taken: Total,
}

#[derive(Debug)]
struct Stretch {
    writer: Writer,
    /// Of its last row.
    last: Option<(u64, Name)>,
    total: Total,
}

impl OrderedRuns {
    fn new(stretches_left: u16, rising_min: usize) -> OrderedRuns {
        OrderedRuns {
            open: None,
            closed: VecDeque::new(),
            stretches_left,
            rising_min,
            taken: Total::default(),
        }
    }

    /// For rows of which nobody has said that they rise. A few may do so by chance.
    pub(super) fn of_unknown_order(grain: &Grain) -> OrderedRuns {
        OrderedRuns::new(STRETCHES_MAX, RISING_ROWS_MIN.min(grain.page_rows as usize))
    }

    /// Whether the disk has taken enough of the earlier rows, so that [`OrderedRuns::take`] may be called.
    pub(crate) fn has_room(&mut self, disk: &mut Disk) -> bool {
        self.closed.is_empty() && self.open.as_mut().is_none_or(|open| open.writer.has_room(disk))
    }

    /// Takes the first rows as far as they go on with the open stretch, and the last ones if they begin another.
    /// Returns those between, which it leaves. With these rows, at most so many are `left` of the checkpoint.
    pub(crate) fn take<'a, 'b>(
        &mut self,
        rows: &'a [Hashed<'b>],
        left: u64,
        new: &mut NewRuns,
        disk: &mut Disk,
    ) -> &'a [Hashed<'b>] {
        let rest = &rows[self.extend(rows, disk)..];
        if !rest.is_empty() {
            self.closed.extend(self.open.take());
        }
        let Some(rising) = self.rising_end(rest).filter(|_| self.stretches_left > 0) else { return rest };
        self.stretches_left -= 1;
        let writer = new.begin(expected_rows(rising).min(left), false);
        self.open = Some(Stretch { writer, last: None, total: Total::default() });
        assert_eq!(self.extend(rising, disk), rising.len(), "G40: a new stretch takes all rising rows");
        &rest[..rest.len() - rising.len()]
    }

    /// The last rows as far as they rise, if they are enough to begin a stretch.
    pub(crate) fn rising_end<'a, 'b>(&self, rows: &'a [Hashed<'b>]) -> Option<&'a [Hashed<'b>]> {
        let rising = rows.chunk_by(|one, next| key_of(one) < key_of(next)).next_back()?;
        (rising.len() >= self.rising_min).then_some(rising)
    }

    /// Gives the open stretch rows for as long as they rise, and returns how many.
    fn extend(&mut self, rows: &[Hashed<'_>], disk: &mut Disk) -> usize {
        let Some(open) = &mut self.open else { return 0 };
        let mut count: usize = 0;
        while let Some(next @ (hash, row)) = rows.get(count)
            && open.last < Some(key_of(next))
        {
            open.last = Some(key_of(next));
            open.writer.push(*hash, *row, disk);
            count += 1;
        }
        let mut total = Total::default();
        total.add_all(rows[..count].iter().map(|(_, row)| *row));
        open.total.join(total);
        self.taken.join(total);
        count
    }

    /// No more rows come. True once all are in runs.
    pub(crate) fn end(&mut self) -> bool {
        self.closed.extend(self.open.take());
        self.closed.is_empty()
    }

    /// One step of the oldest run that has all its rows. That run comes with their total.
    pub(super) fn finish(&mut self, disk: &mut Disk) -> Finishing<(Box<Run>, Total)> {
        let Some(oldest) = self.closed.front_mut() else { return Finishing::Waits };
        let total = oldest.total;
        match oldest.writer.finish(disk) {
            Finishing::Waits => Finishing::Waits,
            Finishing::Moved => Finishing::Moved,
            Finishing::Done(run) => {
                assert_eq!(run.shape.rows, total.count, "G18: rows of run {}", run.id);
                self.closed.pop_front();
                Finishing::Done((run, total))
            }
        }
    }

    pub(super) fn writers(&self) -> impl Iterator<Item = &Writer> {
        self.closed.iter().chain(&self.open).map(|stretch| &stretch.writer)
    }
}

/// The runs of one part, while they are written. It needs no running shard. Whoever has it gives it the records of
/// entities, writes what it gives out to the shard's log of runs, and says where each record lies once it was read back
/// (G18).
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
            ordered: OrderedRuns::new(stretches, 1),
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
        let left = self.rows_max.saturating_sub(self.ordered.taken.count);
        let untaken = self.ordered.take(&rows, left, &mut self.new, &mut self.disk);
        if untaken.is_empty() { Ok(()) } else { Err(NotInOrder) }
    }

    /// No more rows come. Once all are in runs, it gives the list that the part's head is to have behind it.
    pub fn end(&mut self) -> Option<&[ListedRun]> {
        self.ordered.end().then_some(&self.listed)
    }

    /// One step of a run that has all its rows. True if it did something.
    pub fn step(&mut self) -> bool {
        match self.ordered.finish(&mut self.disk) {
            Finishing::Waits => false,
            Finishing::Moved => true,
            Finishing::Done((run, _)) => {
                assert!(self.has_run(run.id), "G44: run {} has the id of another writer", run.id);
                self.listed.push(run.listed());
                self.first_place.get_or_insert(run.records[0]);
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

/// The rows in a record of entities. None if any is of the engine, has a longer state, or is no entity.
pub(crate) fn hashed_rows(
    mut payload: &[u8],
    order: Order,
    state_bytes_max: usize,
) -> Option<Vec<Hashed<'_>>> {
    let mut rows: Vec<Hashed<'_>> = Vec::new();
    while !payload.is_empty() {
        let (saved, own, after) = SavedEntity::parse(payload).ok()?;
        (saved.domain != ENGINE && saved.state.len() <= state_bytes_max).then_some(())?;
        rows.push((order.hash(&Row(own).name()), Row(own)));
        payload = after;
    }
    Some(rows)
}

fn key_of((hash, row): &Hashed<'_>) -> (u64, Name) {
    (*hash, row.name())
}

/// For how many rows the filter of a stretch is made that begins with these. Hashes are spread evenly, so their density
/// tells. It adds a quarter, because a few rows tell that only roughly.
fn expected_rows(first: &[Hashed<'_>]) -> u64 {
    // Very few rows are the beginning of a part, or of an old shard in it.
    let from = if first.len() < RISING_ROWS_MIN { 0 } else { first[0].0 };
    let covered = u128::from(first[first.len() - 1].0 - from) + 1;
    let rows = ((first.len() as u128) << u64::BITS) / covered;
    u64::try_from(rows + rows / 4).unwrap_or(u64::MAX)
}

/// So many rows rise by chance once in 10^13 times.
const RISING_ROWS_MIN: usize = 16;

/// Input that is only partly in order must not make a run of each record.
const STRETCHES_MAX: u16 = 64;
