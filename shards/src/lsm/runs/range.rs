//! A shard's runs at one moment, and the ranges of hashes in which merges, lists, timers, take-overs and backups read
//! them.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use assize_wire::checkpoint::SumDigest;

use super::reading::RangeRead;
use super::row::{Order, Row, Tags, sum_of};
use super::run::Run;
use crate::lsm::disk::{BLOCK_BYTES, Damage, Place};

/// A shard's runs at one moment: those of history, and then the others, the oldest first. They never change, so anybody
/// may read them while their segments are kept.
#[derive(Clone, Debug)]
pub struct Snapshot {
    pub(super) runs: Arc<[Arc<Run>]>,
    /// So many are of history.
    pub(super) history: usize,
    /// Of all the others.
    pub(super) changed_tags: Tags,
    pub(crate) order: Order,
    range_pages: u32,
}

impl Snapshot {
    pub(super) fn empty(order: Order, range_pages: u32) -> Snapshot {
        Snapshot { runs: Arc::new([]), history: 0, changed_tags: Tags::default(), order, range_pages }
    }

    /// Other runs of the same shard.
    pub(crate) fn with(&self, runs: Arc<[Arc<Run>]>) -> Snapshot {
        let history = runs.partition_point(|run| run.is_history());
        assert!(!runs[history..].iter().any(|run| run.is_history()), "G24: history would hide a change");
        let mut changed_tags = Tags::default();
        runs[history..].iter().for_each(|run| changed_tags.join(run.shape.tags));
        Snapshot { runs, history, changed_tags, ..*self }
    }

    /// The same runs, for somebody who sees to their segments himself. A clone would keep them (G16).
    pub(crate) fn unpinned(&self) -> Snapshot {
        self.with(self.runs[..].into())
    }

    pub(super) fn has(&self, run: &Run) -> bool {
        self.runs.iter().any(|own| own.id == run.id)
    }

    /// Whether a run has an id with one of these top bytes.
    pub(crate) fn has_any(&self, tags: Tags) -> bool {
        self.runs.iter().any(|run| run.shape.tags.meets(tags))
    }

    /// Rows of all runs.
    pub(crate) fn rows(&self) -> u64 {
        self.runs.iter().map(|run| run.shape.rows).sum()
    }

    pub(super) fn of_history(&self) -> &[Arc<Run>] {
        &self.runs[..self.history]
    }

    /// The runs that have what the cache has changed.
    pub(super) fn of_changes(&self) -> &[Arc<Run>] {
        &self.runs[self.history..]
    }

    /// The newest runs of changes that stay within a limit together. An entity's newest row in them is its newest of
    /// all.
    pub(crate) fn newest_within(&self, limit: Amount) -> Snapshot {
        self.with(self.runs[self.runs.len() - self.count_within(limit)..].into())
    }

    /// The newest batch in the other runs of changes, if there are any.
    pub(crate) fn newest_batch_beyond(&self, limit: Amount) -> Option<u32> {
        self.of_changes().iter().nth_back(self.count_within(limit)).map(|run| run.newest_batch)
    }

    fn count_within(&self, limit: Amount) -> usize {
        let mut taken = Amount { rows: 0, bytes: 0 };
        let fits = |run: &&Arc<Run>| {
            taken = Amount { rows: taken.rows + run.shape.rows, bytes: taken.bytes + run.shape.row_bytes };
            taken.rows <= limit.rows && taken.bytes <= limit.bytes
        };
        self.of_changes().iter().rev().take_while(fits).count()
    }

    /// Whether both are of one moment.
    pub(crate) fn is(&self, other: &Snapshot) -> bool {
        Arc::ptr_eq(&self.runs, &other.runs)
    }

    /// Where the first of its records lies.
    #[must_use]
    pub fn first_place(&self) -> Option<Place> {
        self.runs.iter().map(|run| run.records[0]).min()
    }

    /// Whether its summaries know that this is not the payload of a run's record (E8).
    #[must_use]
    pub fn refutes(&self, run: u64, number: u64, payload: &[u8]) -> bool {
        self.runs.iter().any(|listed| listed.refutes(run, number, payload))
    }

    /// Ranges of a few pages each, which together have all hashes. Many runs of history make a range larger, but not
    /// beyond so many bytes.
    pub fn ranges(&self, bytes_max: u64) -> impl Iterator<Item = RangeInclusive<u64>> {
        let pages_max = bytes_max / BLOCK_BYTES as u64;
        let room = pages_max.saturating_sub(self.runs.len() as u64);
        let pages_min = u64::from(self.range_pages).min(pages_max / 2);
        self.ranges_of(self.pages_of_range().min(room).max(pages_min))
    }

    /// The same for somebody who reads the pages of a range at once, and has nothing else to do.
    pub(crate) fn wide_ranges(&self) -> impl Iterator<Item = RangeInclusive<u64>> {
        self.ranges_of(WIDE_RANGE_STEPS * u64::from(self.range_pages))
    }

    fn ranges_of(&self, pages: u64) -> impl Iterator<Item = RangeInclusive<u64>> {
        let first: RangeInclusive<u64> = self.range_of(0, pages);
        core::iter::successors(Some(first), move |before| {
            Some(self.range_of(before.end().checked_add(1)?, pages))
        })
    }

    /// A range that begins at this hash.
    pub(crate) fn range_from(&self, from: u64) -> RangeInclusive<u64> {
        self.range_of(from, self.pages_of_range())
    }

    /// Each range reads a page of each run. So with many runs a small one would read little else.
    fn pages_of_range(&self) -> u64 {
        u64::from(self.range_pages).max(2 * self.history as u64)
    }

    /// Each run has its share of so many pages in it, and at most two more.
    fn range_of(&self, from: u64, pages: u64) -> RangeInclusive<u64> {
        let all: u64 = self.runs.iter().map(|run| run.shape.pages).sum::<u64>().max(1);
        let ends = self.runs.iter().filter_map(|run| {
            let firsts = &run.page_list.firsts;
            let share = (pages * run.shape.pages / all) as usize;
            firsts.get(firsts.partition_point(|first| *first <= from) + share).copied()
        });
        from..=ends.min().map_or(u64::MAX, |end| end - 1)
    }

    /// What is to be read for a range.
    #[must_use]
    pub fn read(&self, hashes: RangeInclusive<u64>) -> RangeRead {
        RangeRead::new(self.clone(), hashes, None)
    }

    /// The same for a range that begins at this hash, and for the ids with one of these top bytes (G43). Of other
    /// entities it may lack the newest rows. The fewer pages have such ids, the wider the range is.
    pub(crate) fn read_tagged(&self, from: u64, tags: Tags) -> RangeRead {
        let tagged = self.with(self.runs.iter().filter(|run| run.shape.tags.meets(tags)).cloned().collect());
        let wanted_pages = tagged.pages_of_range();
        let mut pages = wanted_pages;
        loop {
            let range = RangeRead::new(tagged.clone(), tagged.range_of(from, pages), Some(tags));
            if 2 * range.pages() >= wanted_pages || pages >= TAGGED_RANGE_STEPS * wanted_pages {
                return range;
            }
            pages *= 4;
        }
    }

    /// Whether its rows rise as those of every other replica do. They do, unless a test has cut the hashes.
    #[must_use]
    pub fn has_agreed_order(&self) -> bool {
        self.order.mask == u64::MAX
    }

    /// Reads all entities, and tells `take` those of each range as a checkpoint holds them. `read` gives blocks.
    ///
    /// # Errors
    /// [`Damage`] when a page is not what its summary says.
    pub fn read_all(
        &self,
        read: impl FnMut(Place) -> Option<Vec<u8>>,
        mut take: impl FnMut(&[u8]),
    ) -> Result<(), Damage> {
        self.read_ranges(read, |range| take(&range.entities()))
    }

    /// The same for the newest row of each entity. Tombstones are among them.
    pub(crate) fn read_rows(
        &self,
        read: impl FnMut(Place) -> Option<Vec<u8>>,
        mut take: impl FnMut(Row<'_>),
    ) -> Result<(), Damage> {
        self.read_ranges(read, |range| range.rows().into_iter().for_each(|(_, row)| take(row)))
    }

    fn read_ranges(
        &self,
        mut read: impl FnMut(Place) -> Option<Vec<u8>>,
        mut take: impl FnMut(&RangeRead),
    ) -> Result<(), Damage> {
        for hashes in self.wide_ranges() {
            let mut range: RangeRead = self.read(hashes);
            while let Some((number, place)) = range.poll_wanted() {
                range.fill(number, read(place).ok_or(Damage::Disk(place))?)?;
            }
            take(&range);
        }
        Ok(())
    }
}

/// A wide range has the pages of so many steps of a merge: 8 MiB.
const WIDE_RANGE_STEPS: u64 = 32;

/// A range that skips pages covers those of so many steps of a merge at most.
const TAGGED_RANGE_STEPS: u64 = 64;

/// So many rows, of so many bytes together.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Amount {
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
}

/// How many entities there are, and the sum of their hashes (G18).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Total {
    pub(crate) count: u64,
    pub(crate) sum: SumDigest,
}

impl Total {
    pub(crate) fn add(&mut self, row: Row<'_>) {
        self.count += 1;
        self.sum.add(row.0);
    }

    pub(crate) fn join(&mut self, other: Total) {
        self.count += other.count;
        self.sum.join(other.sum);
    }

    /// Many rows cost less together.
    pub(crate) fn add_all<'a>(&mut self, rows: impl Iterator<Item = Row<'a>>) {
        let sum = sum_of(rows.inspect(|_| self.count += 1));
        self.sum.join(sum);
    }
}
