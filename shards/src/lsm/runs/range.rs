//! A shard's runs at one moment, and the ranges of hashes in which merges, lists, timers, take-overs and backups read
//! them.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use assize_wire::checkpoint::SumDigest;

use super::reading::RangeRead;
use super::row::{Order, Row, Tags, sum_of};
use super::run::{AtlasKind, Run};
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
    /// Of the bare runs (G46).
    pub(super) bare_tags: Tags,
    pub(super) atlases: Arc<[Arc<Run>]>,
    pub(crate) order: Order,
    pub(super) range_pages: u32,
}

impl Snapshot {
    /// Other runs of the same shard.
    pub(crate) fn with(&self, runs: Arc<[Arc<Run>]>) -> Snapshot {
        let history = runs.partition_point(|run| run.is_history());
        let mut changed_tags = Tags::default();
        runs[history..].iter().for_each(|run| changed_tags.join(run.shape.tags));
        let mut bare_tags = Tags::default();
        runs.iter().filter(|run| run.is_bare).for_each(|run| bare_tags.join(run.shape.tags));
        Snapshot { runs, history, changed_tags, bare_tags, atlases: Arc::clone(&self.atlases), ..*self }
    }

    /// The same where each bare run is replaced by the one of these that has its id.
    #[must_use]
    pub fn completed_by(&self, whole: &Snapshot) -> Snapshot {
        let whole = &whole.runs;
        let complete = |run: &Arc<Run>| match run.is_bare {
            true => {
                whole.iter().find(|other| other.id == run.id).expect("G46: each bare run was read").clone()
            }
            false => Arc::clone(run),
        };
        self.with(self.runs.iter().map(complete).collect())
    }

    /// How many of its runs are bare (G46).
    #[must_use]
    pub fn bare_runs(&self) -> usize {
        self.runs.iter().filter(|run| run.is_bare).count()
    }

    pub(crate) fn atlases_of(&self, kind: AtlasKind) -> impl Iterator<Item = &Arc<Run>> {
        self.atlases.iter().filter(move |atlas| atlas.atlas_kind() == Some(kind))
    }

    /// The runs, and then the atlases.
    pub(crate) fn stored(&self) -> impl Iterator<Item = &Arc<Run>> {
        self.runs.iter().chain(self.atlases.iter())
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
        self.stored().map(|run| run.records.of(0)).min()
    }

    /// Whether its summaries know that this is not the payload of a run's record (E8).
    #[must_use]
    pub fn refutes(&self, run: u64, number: u64, payload: &[u8]) -> bool {
        self.stored().any(|listed| listed.refutes(run, number, payload))
    }

    /// Ranges of a few pages each, which together have all hashes. Many runs of history make a range larger, but not
    /// beyond so many bytes. Only page lists can promise that, so no run may be bare.
    pub fn ranges(&self, bytes_max: u64) -> impl Iterator<Item = RangeInclusive<u64>> {
        assert_eq!(self.bare_runs(), 0, "G49: ranges of bare runs have no bound");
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

    /// Each run has its share of so many pages in it, and at most two more. A bare run has about its share, because
    /// hashes are spread evenly.
    fn range_of(&self, from: u64, pages: u64) -> RangeInclusive<u64> {
        let all: u64 = self.runs.iter().map(|run| run.shape.pages).sum::<u64>().max(1);
        let ends = self.runs.iter().filter_map(|run| {
            if run.is_bare {
                return from.checked_add((u64::MAX / all).checked_mul(pages)?);
            }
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
        // One entry of a guide stands for many pages, so a step can pass over far more of them.
        let steps = if tagged.bare_runs() > 0 { TAGGED_RANGE_STEPS.pow(2) } else { TAGGED_RANGE_STEPS };
        let mut pages = wanted_pages;
        loop {
            let range = RangeRead::new(tagged.clone(), tagged.range_of(from, pages), Some(tags));
            if 2 * range.expected_pages() >= wanted_pages || pages >= steps * wanted_pages {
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
