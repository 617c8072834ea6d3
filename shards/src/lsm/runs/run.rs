//! What memory holds of a run: its *summary*.
//!
//! It is stored behind the pages, in pieces (`pieces.rs`): the [`Shape`], the first hash of each page (8), the check
//! of each page (4), and the filter. A run of history has no line of a filter. It has where each section of its
//! fingerprints begins and the last one ends (4), each fingerprint (4), and the next byte of each hash.
//! From version 9 on, another run ends with the [`PageTags`]: the bit of each top byte (2), and those of each page (2).

use alloc::vec;
use alloc::vec::Vec;
use core::ops::{Range, RangeInclusive};

use assize_wire::checkpoint::ListedRun;
use zerocopy::{FromBytes, Immutable, IntoBytes};

use super::filter::Filter;
use super::page_tags::PageTags;
use super::prints::Prints;
use super::row::{Tags, check_of_page, has_its_rows};
use crate::lsm::disk::{BLOCK_BYTES, Damage, HEADER_BYTES, Place};
use crate::pieces;

/// Rows that never change, sorted by hash.
#[derive(Debug, Default)]
pub(crate) struct Run {
    pub(super) id: u64,
    /// The newest batch of changes that it has rows of. Batches count from the start, so this is not stored.
    pub(super) newest_batch: u32,
    pub(super) shape: Shape,
    pub(super) firsts: Vec<u64>,
    pub(super) checks: Vec<u32>,
    /// One of these two is empty.
    pub(super) filter: Filter,
    pub(super) prints: Prints,
    pub(super) page_tags: PageTags,
    /// The records of its pages, and then those of its summary.
    pub(super) records: Vec<Place>,
    /// Of the pieces of its summary.
    pub(super) piece_checks: Vec<u64>,
}

#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(super) struct Shape {
    pub(super) rows: u64,
    pub(super) row_bytes: u64,
    pub(super) pages: u64,
    /// Pages of each record but the last.
    pub(super) record_pages: u32,
    /// 1 if the summary ends with the tags of its pages, or else 0.
    pub(super) has_page_tags: u32,
    pub(super) filter_lines: u64,
    pub(super) tags: Tags,
}

impl Shape {
    fn page_records(&self) -> u64 {
        self.pages.div_ceil(self.record_pages.into())
    }
}

impl Run {
    /// A run of a checkpoint. `read` gives the payload of one of its `records`.
    ///
    /// # Errors
    /// What `read` says; and inside, damage where the summary is not that of such a run.
    pub(crate) fn restore<E>(
        listed: ListedRun,
        records: Vec<Place>,
        mut read: impl FnMut(Place) -> Result<Vec<u8>, E>,
    ) -> Result<Result<Run, Damage>, E> {
        let summary: &[Place] = &records[listed.page_records as usize..];
        let mut run = Run { id: listed.id, ..Run::default() };
        for (number, place) in summary.iter().enumerate() {
            let piece: Vec<u8> = read(*place)?;
            if (number == 0 && !run.take_shape(&piece, listed)) || !run.scatter(number, &piece) {
                return Ok(Err(Damage::Disk(*place)));
            }
            run.piece_checks.push(pieces::check_of(&piece));
        }
        let (is_whole, first) = (run.pieces() == summary.len() && run.prints.is_sound(), summary[0]);
        Ok(is_whole.then_some(Run { records, ..run }).ok_or(Damage::Disk(first)))
    }

    fn take_shape(&mut self, piece: &[u8], listed: ListedRun) -> bool {
        let Ok((shape, _)) = Shape::read_from_prefix(piece) else { return false };
        let most = u64::from(listed.records - listed.page_records) * pieces::PIECE_BYTES as u64;
        let is_sound: bool = shape.filter_lines <= most / 64
            && (shape.filter_lines > 0 || (1..=most / 5).contains(&shape.rows))
            && shape.pages <= most / 12
            && shape.record_pages > 0
            && shape.has_page_tags <= 1
            && shape.page_records() == u64::from(listed.page_records);
        if is_sound {
            (self.firsts, self.checks) = (vec![0; shape.pages as usize], vec![0; shape.pages as usize]);
            self.filter = Filter::of_lines(shape.filter_lines as usize);
            self.filter.finish();
            if shape.filter_lines == 0 {
                self.prints = Prints::zeroed(shape.rows as usize);
            }
            if shape.has_page_tags == 1 {
                self.page_tags = PageTags::zeroed(shape.pages as usize);
            }
        }
        is_sound
    }

    fn scatter(&mut self, number: usize, piece: &[u8]) -> bool {
        let Run { shape, firsts, checks, filter, prints, page_tags, .. } = self;
        let arrays = &mut [
            shape.as_mut_bytes(),
            firsts.as_mut_bytes(),
            checks.as_mut_bytes(),
            filter.lines.as_mut_bytes(),
            prints.starts.as_mut_bytes(),
            prints.bits.as_mut_bytes(),
            prints.next_bytes.as_mut_bytes(),
            page_tags.bits.as_mut_bytes(),
            page_tags.pages.as_mut_bytes(),
        ];
        pieces::scatter(arrays, number, piece)
    }

    fn arrays(&self) -> [&[u8]; 9] {
        [
            self.shape.as_bytes(),
            self.firsts.as_bytes(),
            self.checks.as_bytes(),
            self.filter.lines.as_bytes(),
            self.prints.starts.as_bytes(),
            self.prints.bits.as_bytes(),
            self.prints.next_bytes.as_bytes(),
            self.page_tags.bits.as_bytes(),
            self.page_tags.pages.as_bytes(),
        ]
    }

    /// Of a run that is finished.
    pub(super) fn is_history(&self) -> bool {
        self.shape.filter_lines == 0
    }

    /// False if it has no row with this hash.
    #[inline]
    pub(super) fn may_have(&self, hash: u64) -> bool {
        if self.is_history() { self.prints.has(hash) } else { self.filter.may_have(hash) }
    }

    pub(crate) fn pieces(&self) -> usize {
        pieces::count(&self.arrays())
    }

    pub(super) fn piece(&self, number: usize) -> Vec<u8> {
        pieces::gather(&self.arrays(), number)
    }

    /// Whether a piece of the summary is as it was written (G19).
    pub(crate) fn is_intact(&self, number: usize) -> bool {
        pieces::check_of(&self.piece(number)) == self.piece_checks[number]
    }

    /// Whether this is the run `id`, and its record of this number has another payload.
    pub(super) fn refutes(&self, id: u64, number: u64, payload: &[u8]) -> bool {
        self.id == id
            && match number.checked_sub(self.shape.page_records()) {
                Some(piece) => self.piece_checks.get(piece as usize) != Some(&pieces::check_of(payload)),
                None => {
                    let mut pages = payload
                        .chunks(BLOCK_BYTES)
                        .zip(&self.checks[number as usize * self.shape.record_pages as usize..]);
                    pages.any(|(block, check)| {
                        block.get(..BLOCK_BYTES - HEADER_BYTES).map(check_of_page) != Some(*check)
                    })
                }
            }
    }

    pub(super) fn summary_bytes(&self) -> u64 {
        (self.arrays().iter().map(|array| array.len()).sum::<usize>() + size_of_val(&self.records[..])) as u64
    }

    pub(super) fn listed(&self) -> ListedRun {
        let page_records = self.shape.page_records() as u32;
        ListedRun { id: self.id, page_records, records: self.records.len() as u32 }
    }

    /// The pages that may hold these hashes. Rows of one hash may begin on the page before the first that it names.
    pub(super) fn pages_of(&self, hashes: &RangeInclusive<u64>) -> Range<usize> {
        let from: usize = self.firsts.partition_point(|first| first < hashes.start());
        let within: usize = self.firsts[from..].iter().take_while(|first| *first <= hashes.end()).count();
        from.saturating_sub(1)..from + within
    }

    /// Where the first of these pages lie: as many as are in one record.
    pub(super) fn place_of(&self, pages: &Range<usize>) -> Place {
        let together = self.shape.record_pages as usize;
        let (record, within) = (self.records[pages.start / together], pages.start % together);
        let bytes = (pages.len().min(together - within) * BLOCK_BYTES) as u32;
        Place { log: record.log, offset: record.offset + (within * BLOCK_BYTES) as u64, bytes }
    }

    /// Checks the blocks that were read at `place`, whose first is this page.
    pub(super) fn check(&self, page: usize, place: Place, blocks: &[u8]) -> Result<(), Damage> {
        let mut pages =
            blocks.chunks_exact(BLOCK_BYTES).map(|block| &block[HEADER_BYTES..]).zip(&self.checks[page..]);
        let is_whole: bool = blocks.len() == place.bytes as usize
            && pages.all(|(page, check)| check_of_page(page) == *check && has_its_rows(page));
        is_whole.then_some(()).ok_or(Damage::Disk(place))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn g19_every_flipped_bit_of_a_summary_is_found() {
        let mut run =
            Run { firsts: vec![1, 9], checks: vec![7, 8], filter: Filter::for_rows(5), ..Run::default() };
        run.filter.add(9);
        run.filter.finish();
        let whole: Vec<u8> = run.piece(0);
        run.piece_checks.push(pieces::check_of(&whole));
        assert!(run.pieces() == 1 && run.is_intact(0));
        for bit in 0..8 * whole.len() {
            let mut flipped: Vec<u8> = whole.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(run.scatter(0, &flipped) && !run.is_intact(0), "bit {bit}");
        }
    }
}
