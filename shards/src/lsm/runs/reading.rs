//! Reads the entities of a range of hashes, as some runs have them.

use alloc::vec::Vec;
use core::ops::{Range, RangeInclusive};

use super::page_list::PageList;
use super::range::Snapshot;
use super::row::{Order, Row, Tags};
use crate::lsm::disk::{BLOCK_BYTES, Damage, Disk, DiskRead, Place, Ticket};

/// A range that is being read.
#[derive(Debug)]
pub struct RangeRead {
    snapshot: Snapshot,
    hashes: RangeInclusive<u64>,
    /// It may skip the pages that have no id with one of these top bytes.
    tags: Option<Tags>,
    spans: Vec<Span>,
    /// So many of them were asked for, and so many have come.
    asked: usize,
    filled: usize,
    /// Those of bare runs that have come (G49).
    folios: Vec<PageList>,
}

/// Pages of one record.
#[derive(Debug)]
struct Span {
    run: usize,
    listed_in: ListedIn,
    page: usize,
    place: Place,
    /// It stays empty for folios.
    blocks: Vec<u8>,
}

/// Which page list has the pages of a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ListedIn {
    PageList,
    Guide,
    /// By its place in the range's list.
    Folio(usize),
}

impl RangeRead {
    pub(super) fn new(snapshot: Snapshot, hashes: RangeInclusive<u64>, tags: Option<Tags>) -> RangeRead {
        let mut range =
            RangeRead { snapshot, hashes, tags, spans: Vec::new(), asked: 0, filled: 0, folios: Vec::new() };
        for run in 0..range.snapshot.runs.len() {
            range.add_spans(
                run,
                if range.snapshot.runs[run].is_bare { ListedIn::Guide } else { ListedIn::PageList },
            );
        }
        range
    }

    fn page_list(&self, run: usize, listed_in: ListedIn) -> &PageList {
        match listed_in {
            ListedIn::PageList => &self.snapshot.runs[run].page_list,
            ListedIn::Guide => &self.snapshot.runs[run].guide,
            ListedIn::Folio(folio) => &self.folios[folio],
        }
    }

    fn add_spans(&mut self, run: usize, listed_in: ListedIn) {
        let mut spans = core::mem::take(&mut self.spans);
        let of = &self.snapshot.runs[run];
        let page_list = self.page_list(run, listed_in);
        let wanted = self.tags.map(|tags| of.tag_bits.of(tags));
        let is_chosen = |page: &usize| wanted.is_none_or(|wanted| page_list.has_bits(*page, wanted));
        let Range { mut start, end } = page_list.pages_of(&self.hashes);
        while let Some(page) = (start..end).find(is_chosen) {
            let chosen = (page..end).take(of.shape.record_pages as usize).take_while(is_chosen).count();
            let place = of.place_of(&(page..page + chosen));
            spans.push(Span { run, listed_in, page, place, blocks: Vec::new() });
            start = page + place.bytes as usize / BLOCK_BYTES;
        }
        self.spans = spans;
    }

    /// About how many pages it will read.
    pub(super) fn expected_pages(&self) -> u64 {
        let weight = |span: &Span| if span.listed_in == ListedIn::Guide { PAGES_FOR_A_FOLIO } else { 1 };
        self.spans.iter().map(|span| weight(span) * u64::from(span.place.bytes) / BLOCK_BYTES as u64).sum()
    }

    /// The next blocks that it needs, with their number. After a folio has come, it may need more.
    pub fn poll_wanted(&mut self) -> Option<(usize, Place)> {
        let place = self.spans.get(self.asked)?.place;
        self.asked += 1;
        Some((self.asked - 1, place))
    }

    /// Where the blocks with this number lie.
    #[must_use]
    pub fn place(&self, number: usize) -> Place {
        self.spans[number].place
    }

    /// The blocks with this number have come.
    ///
    /// # Errors
    /// [`Damage`] when they are not what was written.
    pub fn fill(&mut self, number: usize, blocks: Vec<u8>) -> Result<(), Damage> {
        let Span { run, listed_in, page, place, .. } = self.spans[number];
        self.page_list(run, listed_in).check(page, place, &blocks)?;
        self.filled += 1;
        if listed_in != ListedIn::Guide {
            self.spans[number].blocks = blocks;
            return Ok(());
        }
        for (folio, block) in (page..).zip(blocks.chunks_exact(BLOCK_BYTES)) {
            self.folios.push(self.snapshot.runs[run].folio(folio, block));
            self.add_spans(run, ListedIn::Folio(self.folios.len() - 1));
        }
        Ok(())
    }

    /// Whether all have come.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.filled == self.spans.len()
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
        assert!(self.is_whole(), "{} reads of a range have not come", self.spans.len() - self.filled);
        let mut spans: Vec<&Span> = self.spans.iter().collect();
        spans.sort_by_key(|span| (span.run, span.page));
        let mut rows: Vec<(u64, Row<'_>)> = Vec::new();
        for block in spans.into_iter().flat_map(|span| span.blocks.chunks_exact(BLOCK_BYTES)) {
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
        let mut reading = Reading { range, tickets: Vec::new(), repeated: None };
        reading.ask(disk);
        reading
    }

    fn ask(&mut self, disk: &mut Disk) {
        while let Some((number, place)) = self.range.poll_wanted() {
            self.tickets.push((number, disk.read(place, false)));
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
        self.ask(disk);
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

/// A range that skips pages expects to read so many for a folio that has one of its kinds.
const PAGES_FOR_A_FOLIO: u64 = 8;
