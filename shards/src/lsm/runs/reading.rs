//! Reads the entities of a range of hashes, as some runs have them.

use alloc::vec::Vec;
use core::ops::{Range, RangeInclusive};

use super::range::Snapshot;
use super::row::{Order, Row, Tags};
use crate::lsm::disk::{BLOCK_BYTES, Damage, Disk, DiskRead, Place, Ticket};

/// A range that is being read.
#[derive(Debug)]
pub struct RangeRead {
    snapshot: Snapshot,
    hashes: RangeInclusive<u64>,
    /// By run, and then by page. So an entity's newest row comes last.
    spans: Vec<Span>,
    /// So many of them were asked for, and so many have come.
    asked: usize,
    filled: usize,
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
    /// With `tags`, it may skip the pages that have no id with one of those top bytes.
    pub(super) fn new(snapshot: Snapshot, hashes: RangeInclusive<u64>, tags: Option<Tags>) -> RangeRead {
        assert!(!hashes.is_empty(), "the range {hashes:?} has no hash");
        let mut spans = Vec::new();
        for (at, run) in snapshot.runs.iter().enumerate() {
            let wanted = tags.map(|tags| run.tag_bits.of(tags));
            let is_chosen = |page: &usize| wanted.is_none_or(|wanted| run.page_list.has_bits(*page, wanted));
            let Range { mut start, end } = run.page_list.pages_of(&hashes);
            while let Some(page) = (start..end).find(is_chosen) {
                let chosen = (page..end).take(run.shape.record_pages as usize).take_while(is_chosen).count();
                let place = run.place_of(&(page..page + chosen));
                spans.push(Span { run: at, page, place, blocks: Vec::new() });
                start = page + place.bytes as usize / BLOCK_BYTES;
            }
        }
        RangeRead { snapshot, hashes, spans, asked: 0, filled: 0 }
    }

    /// How many pages it reads.
    pub(super) fn pages(&self) -> u64 {
        self.spans.iter().map(|span| u64::from(span.place.bytes) / BLOCK_BYTES as u64).sum()
    }

    /// The next blocks that it needs, with their number.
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
        let span = &mut self.spans[number];
        assert!(number < self.asked && span.blocks.is_empty(), "blocks {number} of a range come unasked");
        self.snapshot.runs[span.run].page_list.check(span.page, span.place, &blocks)?;
        span.blocks = blocks;
        self.filled += 1;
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
    pub(crate) fn begin(mut range: RangeRead, disk: &mut Disk) -> Reading {
        let wanted = core::iter::from_fn(|| range.poll_wanted());
        let tickets = wanted.map(|(number, place)| (number, disk.read(place, false))).collect();
        Reading { range, tickets, repeated: None }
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
