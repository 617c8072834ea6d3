//! What memory holds of a run: its *summary*.
//!
//! It is stored behind the pages, in pieces (`pieces.rs`), and begins with the [`Shape`].
//! * A run of changes goes on with its [`TagBits`] (2 each), the first hash of each page (8), the check of each page
//!   (4), the tags of each page (2), and the filter.
//! * A run of history has the first hashes and the checks, too. Then come where each section of its fingerprints
//!   begins and the last one ends (4), each fingerprint (4), and the next byte of each hash.

use alloc::vec::Vec;
use core::ops::Range;

use assize_wire::checkpoint::ListedRun;
use zerocopy::{FromBytes, IntoBytes};

use super::filter::Filter;
use super::page_list::PageList;
use super::page_tags::TagBits;
use super::prints::Prints;
use super::row::PAGE_BYTES;
use super::shape::Shape;
use super::version9;
use crate::lsm::disk::{BLOCK_BYTES, Damage, Place};
use crate::pieces;

/// Rows that never change, sorted by hash.
#[derive(Debug, Default)]
pub(crate) struct Run {
    pub(super) id: u64,
    /// The newest batch of changes that it has rows of. Batches count from the start, so this is not stored.
    pub(super) newest_batch: u32,
    pub(super) shape: Shape,
    pub(super) tag_bits: TagBits,
    /// Of the pages that only a run of version 9 has (`version9.rs`).
    pub(super) extra_pages: PageList,
    /// Of the pages of its rows.
    pub(super) page_list: PageList,
    /// One of these two is empty.
    pub(super) filter: Filter,
    pub(super) prints: Prints,
    /// The records of its pages, and then those of its summary.
    pub(super) records: Vec<Place>,
    /// Of the pieces of its summary.
    pub(super) piece_checks: Vec<u64>,
}

impl Run {
    /// A run of a checkpoint, or none if that entry has no rows. `read` gives the payload of one of its `records`.
    ///
    /// # Errors
    /// What `read` says; and inside, damage where the summary is not that of such a run.
    pub(crate) fn restore<E>(
        listed: ListedRun,
        records: Vec<Place>,
        mut read: impl FnMut(Place) -> Result<Vec<u8>, E>,
    ) -> Result<Result<Option<Run>, Damage>, E> {
        assert_eq!(records.len(), listed.records as usize, "records of run {}", listed.id);
        let summary = &records[listed.page_records as usize..];
        let mut run = Run::default();
        for (number, place) in summary.iter().copied().enumerate() {
            let piece = read(place)?;
            if number == 0 {
                match Shape::read_from_prefix(&piece) {
                    Ok((shape, _)) if version9::has_no_rows(&shape) => return Ok(Ok(None)),
                    Ok((shape, _)) if shape.fits(listed) => run = Run::zeroed(listed.id, shape),
                    _ => return Ok(Err(Damage::Disk(place))),
                }
            }
            if !run.scatter(number, &piece) {
                return Ok(Err(Damage::Disk(place)));
            }
            run.piece_checks.push(pieces::check_of(&piece));
        }
        if run.pieces() != summary.len() || !run.prints.is_sound() {
            return Ok(Err(Damage::Disk(summary[0])));
        }
        Ok(Ok(Some(Run { records, ..run })))
    }

    /// One whose arrays are still to be filled.
    fn zeroed(id: u64, shape: Shape) -> Run {
        let mut filter = Filter::of_lines(shape.filter_lines as usize);
        filter.finish();
        Run {
            id,
            shape,
            tag_bits: if shape.is_tagged() { TagBits::zeroed() } else { TagBits::default() },
            extra_pages: PageList::zeroed(shape.extra_pages(), shape.is_tagged()),
            page_list: PageList::zeroed(shape.pages as usize, shape.is_tagged()),
            filter,
            prints: if shape.is_history() { Prints::zeroed(shape.rows as usize) } else { Prints::default() },
            ..Run::default()
        }
    }

    fn scatter(&mut self, number: usize, piece: &[u8]) -> bool {
        let Run { shape, tag_bits, extra_pages, page_list, filter, prints, .. } = self;
        let mut arrays = Vec::from([shape.as_mut_bytes(), tag_bits.0.as_mut_bytes()]);
        arrays.extend(extra_pages.arrays_mut());
        arrays.extend(page_list.arrays_mut());
        arrays.extend([
            filter.lines.as_mut_bytes(),
            prints.starts.as_mut_bytes(),
            prints.bits.as_mut_bytes(),
            prints.next_bytes.as_mut_bytes(),
        ]);
        pieces::scatter(&mut arrays, number, piece)
    }

    fn arrays(&self) -> Vec<&[u8]> {
        let mut arrays = Vec::from([self.shape.as_bytes(), self.tag_bits.0.as_bytes()]);
        arrays.extend(self.extra_pages.arrays());
        arrays.extend(self.page_list.arrays());
        arrays.extend([
            self.filter.lines.as_bytes(),
            self.prints.starts.as_bytes(),
            self.prints.bits.as_bytes(),
            self.prints.next_bytes.as_bytes(),
        ]);
        arrays
    }

    /// Of a run that is finished.
    #[inline]
    pub(super) fn is_history(&self) -> bool {
        self.shape.is_history()
    }

    /// Whether its filter or its fingerprints have this hash.
    #[inline]
    pub(super) fn matches(&self, hash: u64) -> bool {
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

    /// Whether this is the run `id`, and memory does not know this payload as that of its record with this number.
    pub(super) fn refutes(&self, id: u64, number: u64, payload: &[u8]) -> bool {
        // Nobody reads the pages behind those of the rows.
        let is_known = |(number, block): (usize, &[u8])| {
            number as u64 >= self.shape.pages
                || block.get(..PAGE_BYTES).is_some_and(|page| self.page_list.vouches_for(number, page))
        };
        self.id == id
            && match number.checked_sub(self.shape.page_records()) {
                Some(piece) => self.piece_checks.get(piece as usize) != Some(&pieces::check_of(payload)),
                None => {
                    let first = number as usize * self.shape.record_pages as usize;
                    !(first..).zip(payload.chunks(BLOCK_BYTES)).all(is_known)
                }
            }
    }

    pub(crate) fn summary_bytes(&self) -> u64 {
        (self.arrays().iter().map(|array| array.len()).sum::<usize>() + size_of_val(&self.records[..])) as u64
    }

    pub(super) fn listed(&self) -> ListedRun {
        let page_records = self.shape.page_records() as u32;
        ListedRun { id: self.id, page_records, records: self.records.len() as u32 }
    }

    /// Where the first of these pages lie: as many as are in one record.
    pub(super) fn place_of(&self, pages: &Range<usize>) -> Place {
        let together = self.shape.record_pages as usize;
        assert!(!pages.is_empty() && pages.end as u64 <= self.shape.pages, "run {} lacks {pages:?}", self.id);
        let record = self.records[pages.start / together];
        let within = pages.start % together;
        let bytes = (pages.len().min(together - within) * BLOCK_BYTES) as u32;
        Place { log: record.log, offset: record.offset + (within * BLOCK_BYTES) as u64, bytes }
    }

    /// Panics unless its summary is complete, and it knows where each of its records lies.
    pub(super) fn assert_whole(&self) {
        let Run { id, shape, page_list, .. } = self;
        assert_eq!(page_list.firsts.len() as u64, shape.pages, "pages of run {id}");
        assert_eq!(page_list.checks.len() as u64, shape.pages, "checks of run {id}");
        assert_eq!(self.extra_pages.firsts.len(), shape.extra_pages(), "extra pages of run {id}");
        assert_eq!(self.piece_checks.len(), self.pieces(), "pieces of run {id}");
        assert_eq!(
            self.records.len() as u64,
            shape.page_records() + self.pieces() as u64,
            "records of run {id}"
        );
        assert!(
            !self.is_history() || self.prints.bits.len() as u64 == shape.rows,
            "G24: fingerprints of run {id}"
        );
    }

    /// The same, and more that takes longer.
    pub(super) fn check_invariants(&self) {
        self.assert_whole();
        assert!(self.page_list.firsts.is_sorted(), "the pages of run {} are out of order", self.id);
        assert!(self.records.is_sorted(), "G16: the first record of run {} is not its oldest", self.id);
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    #[test]
    fn g19_every_flipped_bit_of_a_summary_is_found() {
        let page_list = PageList { firsts: vec![1, 9], checks: vec![7, 8], ..PageList::default() };
        let mut run = Run { page_list, filter: Filter::for_rows(5), ..Run::default() };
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
