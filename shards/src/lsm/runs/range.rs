//! The entities of a range of hashes, as some runs have them. Merges, lists, timers, take-overs and backups all read
//! so.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::{Range, RangeInclusive};

use assize_wire::checkpoint::SumDigest;

use super::row::{Order, Row, Tags, sum_of};
use super::run::{AtlasKind, Run};
use crate::lsm::disk::{BLOCK_BYTES, Damage, Disk, DiskRead, Place, Ticket};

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
    pub(super) fn with(&self, runs: Arc<[Arc<Run>]>) -> Snapshot {
        let history = runs.partition_point(|run| run.is_history());
        let mut changed_tags = Tags::default();
        runs[history..].iter().for_each(|run| changed_tags.join(run.shape.tags));
        let mut bare_tags = Tags::default();
        runs.iter().filter(|run| run.is_bare).for_each(|run| bare_tags.join(run.shape.tags));
        Snapshot { runs, history, changed_tags, bare_tags, atlases: Arc::clone(&self.atlases), ..*self }
    }

    /// The same where each bare run is replaced by the one of these that has its id.
    pub(crate) fn completed_by(&self, whole: &[Arc<Run>]) -> Snapshot {
        let complete = |run: &Arc<Run>| match run.is_bare {
            true => {
                whole.iter().find(|other| other.id == run.id).expect("G46: each bare run was read").clone()
            }
            false => Arc::clone(run),
        };
        self.with(self.runs.iter().map(complete).collect())
    }

    #[cfg(test)]
    pub(crate) fn bare_runs(&self) -> usize {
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
        self.stored().map(|run| run.records[0]).min()
    }

    /// Whether its summaries know that this is not the payload of a run's record (E8).
    #[must_use]
    pub fn refutes(&self, run: u64, number: u64, payload: &[u8]) -> bool {
        self.stored().any(|listed| listed.refutes(run, number, payload))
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
            let share = (pages * run.shape.pages / all) as usize;
            run.firsts.get(run.firsts.partition_point(|first| *first <= from) + share)
        });
        from..=ends.min().map_or(u64::MAX, |end| end - 1)
    }

    /// What is to be read for a range.
    #[must_use]
    pub fn read(&self, hashes: RangeInclusive<u64>) -> RangeRead {
        let mut spans: Vec<Span> = Vec::new();
        for (run, of) in self.runs.iter().enumerate() {
            self.add_spans(run, of.pages_of(&hashes), &mut spans);
        }
        RangeRead { missing: spans.len(), spans, hashes, snapshot: self.clone() }
    }

    /// The same for a range that begins at this hash, and for the ids with one of these top bytes (G43). Of other
    /// entities it may lack the newest rows. The fewer pages have such ids, the wider the range is.
    pub(crate) fn read_tagged(&self, from: u64, tags: Tags) -> RangeRead {
        let tagged = self.with(self.runs.iter().filter(|run| run.shape.tags.meets(tags)).cloned().collect());
        let wanted_pages = tagged.pages_of_range();
        let mut pages = wanted_pages;
        loop {
            let hashes = tagged.range_of(from, pages);
            let spans = tagged.spans_with(&hashes, tags);
            let read_pages: usize = spans.iter().map(|span| span.place.bytes as usize / BLOCK_BYTES).sum();
            if 2 * read_pages as u64 >= wanted_pages || pages >= TAGGED_RANGE_STEPS * wanted_pages {
                return RangeRead { missing: spans.len(), spans, hashes, snapshot: tagged };
            }
            pages *= 4;
        }
    }

    fn spans_with(&self, hashes: &RangeInclusive<u64>, tags: Tags) -> Vec<Span> {
        let mut spans: Vec<Span> = Vec::new();
        for (run, of) in self.runs.iter().enumerate() {
            let is_chosen = of.page_tags.chooser(tags);
            let Range { mut start, end } = of.pages_of(hashes);
            while let Some(first) = (start..end).find(|page| is_chosen(*page)) {
                start = (first..end).find(|page| !is_chosen(*page)).unwrap_or(end);
                self.add_spans(run, first..start, &mut spans);
            }
        }
        spans
    }

    fn add_spans(&self, run: usize, mut pages: Range<usize>, spans: &mut Vec<Span>) {
        while !pages.is_empty() {
            let place: Place = self.runs[run].place_of(&pages);
            spans.push(Span { run, page: pages.start, place, blocks: Vec::new() });
            pages.start += place.bytes as usize / BLOCK_BYTES;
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
            for (number, place) in range.places().enumerate().collect::<Vec<_>>() {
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

/// A range that is being read.
#[derive(Debug)]
pub struct RangeRead {
    snapshot: Snapshot,
    hashes: RangeInclusive<u64>,
    spans: Vec<Span>,
    missing: usize,
}

/// Pages of one record.
#[derive(Debug)]
struct Span {
    run: usize,
    page: usize,
    place: Place,
    blocks: Vec<u8>,
}

impl RangeRead {
    /// The blocks that it needs.
    pub fn places(&self) -> impl Iterator<Item = Place> {
        self.spans.iter().map(|span| span.place)
    }

    /// The blocks of the place with this number have come.
    ///
    /// # Errors
    /// [`Damage`] when they are not what was written.
    pub fn fill(&mut self, number: usize, blocks: Vec<u8>) -> Result<(), Damage> {
        let span: &mut Span = &mut self.spans[number];
        self.snapshot.runs[span.run].check(span.page, span.place, &blocks)?;
        span.blocks = blocks;
        self.missing -= 1;
        Ok(())
    }

    /// Whether all have come.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.missing == 0
    }

    /// Where the next range begins, unless this is the last one.
    pub(crate) fn next_hash(&self) -> Option<u64> {
        self.hashes.end().checked_add(1)
    }

    /// The entities that exist in it, as a checkpoint holds them.
    #[must_use]
    pub fn entities(&self) -> Vec<u8> {
        let mut encoded: Vec<u8> = Vec::new();
        let rows = self.rows().into_iter().filter(|(_, row)| row.state().is_present());
        rows.for_each(|(_, row)| encoded.extend_from_slice(row.0));
        encoded
    }

    /// The newest row of each entity with its hash, in order. Tombstones are among them.
    pub(crate) fn rows(&self) -> Vec<(u64, Row<'_>)> {
        assert!(self.is_whole(), "{} reads of a range have not come", self.missing);
        let mut rows: Vec<(u64, Row<'_>)> = Vec::new();
        for block in self.spans.iter().flat_map(|span| span.blocks.chunks_exact(BLOCK_BYTES)) {
            let hashed = Row::all_of_block(block).map(|row| (self.snapshot.order.hash(&row.name()), row));
            rows.extend(hashed.filter(|(hash, _)| self.hashes.contains(hash)));
        }
        Order::newest(&mut rows);
        rows
    }
}

/// A range that the shard reads itself.
#[derive(Debug)]
pub(crate) struct Reading {
    pub(crate) range: RangeRead,
    tickets: Vec<(usize, Ticket)>,
    /// The last span that was asked for a second time.
    repeated: Option<usize>,
}

impl Reading {
    pub(crate) fn begin(range: RangeRead, disk: &mut Disk) -> Reading {
        Reading {
            tickets: range.places().map(|place| disk.read(place, false)).enumerate().collect(),
            range,
            repeated: None,
        }
    }

    /// Takes in what has come. True once all has.
    pub(crate) fn poll(&mut self, disk: &mut Disk) -> bool {
        while let Some((number, ticket)) = self.tickets.last().copied()
            && let Some(blocks) = disk.take(ticket)
        {
            self.tickets.pop();
            match self.range.fill(number, blocks) {
                Err(Damage::Disk(place)) if self.repeated.replace(number) != Some(number) => {
                    disk.read_again(DiskRead { ticket, place, is_record: false, is_suspect: true });
                    self.tickets.push((number, ticket));
                }
                filled => _ = disk.unless_damaged(filled),
            }
        }
        self.range.is_whole()
    }

    pub(crate) fn give_up(&self, disk: &mut Disk) {
        self.tickets.iter().for_each(|(_, ticket)| disk.forget(*ticket));
    }
}

/// A walk over all hashes, which reads one range ahead.
#[derive(Debug)]
pub(crate) struct Walk {
    next: Option<u64>,
    reading: Vec<Reading>,
}

impl Walk {
    pub(crate) fn new() -> Walk {
        Walk { next: Some(0), reading: Vec::new() }
    }

    /// The next range, once it is read. A range has the runs that there were when it was asked for.
    pub(crate) fn poll(&mut self, of: &Snapshot, disk: &mut Disk) -> Option<RangeRead> {
        self.read_ahead(of, disk);
        self.reading.first_mut()?.poll(disk).then_some(())?;
        let range: RangeRead = self.reading.remove(0).range;
        self.read_ahead(of, disk);
        Some(range)
    }

    pub(crate) fn is_over(&self) -> bool {
        self.next.is_none() && self.reading.is_empty()
    }

    pub(crate) fn give_up(&self, disk: &mut Disk) {
        self.reading.iter().for_each(|reading| reading.give_up(disk));
    }

    fn read_ahead(&mut self, of: &Snapshot, disk: &mut Disk) {
        while let Some(from) = self.next.filter(|_| self.reading.len() < 2) {
            let hashes: RangeInclusive<u64> = of.range_from(from);
            self.next = hashes.end().checked_add(1);
            self.reading.push(Reading::begin(of.read(hashes), disk));
        }
    }
}
