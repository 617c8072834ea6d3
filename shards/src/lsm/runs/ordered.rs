//! Rows of a checkpoint that come in the order of their hashes go straight into one run (G40).
//!
//! A shard with runs gives its entities out in that order. Through the cache they would become many runs, each with a
//! narrow range of hashes. A filter spreads its lines over all hashes, so it would match everything in that range.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use assize_wire::checkpoint::SavedEntity;
use assize_wire::version::ENGINE;

use super::range::Total;
use super::row::{Order, Row};
use super::writer::{Finishing, Writer};
use crate::Name;
use crate::grain::Grain;
use crate::lsm::disk::Disk;

/// A row with its hash.
pub(crate) type Hashed<'a> = (u64, Row<'a>);

/// One run for each stretch of rising rows. A restore to fewer shards brings one stretch from each old shard.
#[derive(Debug, Default)]
pub(super) struct OrderedRuns {
    open: Option<Stretch>,
    /// They take no more rows. The oldest comes first.
    closed: VecDeque<Stretch>,
    begun: usize,
    /// Of all rows that it has taken.
    pub(super) taken: Total,
}

#[derive(Debug)]
struct Stretch {
    writer: Writer,
    /// Of its last row.
    last: Option<(u64, Name)>,
    total: Total,
}

impl OrderedRuns {
    /// Whether the disk has taken enough of the earlier rows.
    pub(super) fn has_room(&mut self, disk: &mut Disk) -> bool {
        self.closed.is_empty() && self.open.as_mut().is_none_or(|open| open.writer.has_room(disk))
    }

    /// Takes the first rows as far as they go on with the open stretch, and the last ones if they begin another.
    /// Returns those between, which it leaves. `begin` makes the writer for so many rows, or for all that are to come.
    pub(super) fn take<'a, 'b>(
        &mut self,
        rows: &'a [Hashed<'b>],
        grain: &Grain,
        begin: impl FnOnce(Option<u64>) -> Writer,
        disk: &mut Disk,
    ) -> &'a [Hashed<'b>] {
        let rest = &rows[self.extend(rows, disk)..];
        if !rest.is_empty() {
            self.close();
        }
        let Some(rising) = rising_end(rest, grain).filter(|_| self.begun < STRETCHES_MAX) else {
            return rest;
        };
        self.begin(begin(rows_of_stretch(rising)));
        &rest[..rest.len() - self.extend(rising, disk)]
    }

    /// Another stretch begins.
    pub(super) fn begin(&mut self, writer: Writer) {
        self.close();
        self.open = Some(Stretch { writer, last: None, total: Total::default() });
        self.begun += 1;
    }

    /// Gives the open stretch rows for as long as they rise, and returns how many.
    pub(super) fn extend(&mut self, rows: &[Hashed<'_>], disk: &mut Disk) -> usize {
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

    /// The open stretch has ended.
    pub(super) fn close(&mut self) {
        self.closed.extend(self.open.take());
    }

    /// One step of the oldest run that has all its rows, and the total of those.
    pub(super) fn finish(&mut self, disk: &mut Disk) -> Option<(Finishing, Total)> {
        let oldest: &mut Stretch = self.closed.front_mut()?;
        let (step, total) = (oldest.writer.finish(disk), oldest.total);
        if matches!(step, Finishing::Done(_)) {
            self.closed.pop_front();
        }
        Some((step, total))
    }

    pub(super) fn writers(&self) -> impl Iterator<Item = &Writer> {
        self.closed.iter().chain(&self.open).map(|stretch| &stretch.writer)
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

/// The last rows as far as they rise, unless they are so few that this may be chance.
pub(crate) fn rising_end<'a, 'b>(rows: &'a [Hashed<'b>], grain: &Grain) -> Option<&'a [Hashed<'b>]> {
    let rising = rows.chunk_by(|one, next| key_of(one) < key_of(next)).next_back()?;
    (rising.len() >= grain.page_rows.min(RISING_ROWS_MIN) as usize).then_some(rising)
}

fn key_of((hash, row): &Hashed<'_>) -> (u64, Name) {
    (*hash, row.name())
}

/// How many rows a stretch has, about, that begins with these. None if they are too few to tell.
fn rows_of_stretch(rising: &[Hashed<'_>]) -> Option<u64> {
    let span: u64 = rising.get(TELLING_ROWS..)?.last()?.0 - rising[0].0;
    Some((u64::MAX / span.max(1)).saturating_add(1).saturating_mul(rising.len() as u64))
}

/// So many rows rise by chance once in 10^13 times.
const RISING_ROWS_MIN: u32 = 16;

/// So many rows tell their density to within a tenth, as a rule.
const TELLING_ROWS: usize = 256;

/// Input that is only partly in order must not make a run of each record.
const STRETCHES_MAX: usize = 64;
