//! What memory holds of a run: its *summary*.
//!
//! It is stored behind the pages, in pieces (`pieces.rs`): the [`Shape`], the first hash of each page (8), the check
//! of each page (4), and the filter. From version 9 on:
//! * The [`TagBits`] (2 each) and the guide (`page_list.rs`) follow the shape. A bare run needs nothing else.
//! * A run of changes has the tags of each page (2) behind the checks.
//! * A run of history has no line of a filter. It has where each section of its fingerprints begins and the last one
//!   ends (4), each fingerprint (4), and the next byte of each hash.
//! * An atlas has only its shape, its [`Member`]s, and the bucket of each page that continues one (8).

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use assize_wire::checkpoint::ListedRun;
use zerocopy::{FromBytes, Immutable, IntoBytes};

use super::atlas::Atlas;
use super::filter::Filter;
use super::page_list::{FOLIO_PAGES_MAX, PageList};
use super::page_tags::TagBits;
use super::places::Places;
use super::prints::Prints;
use super::row::{PAGE_BYTES, Tags};
use crate::grain::Grain;
use crate::lsm::disk::{BLOCK_BYTES, Damage, Place};
use crate::pieces;

/// Rows that never change, sorted by hash.
#[derive(Debug, Default)]
pub(crate) struct Run {
    pub(super) id: u64,
    /// The newest batch of changes that it has rows of. Batches count from the start, so this is not stored.
    pub(super) newest_batch: u32,
    /// The lowest id of a run that had one of its rows since the start. It is 0 for rows from before the start.
    pub(super) oldest_id: u64,
    pub(super) shape: Shape,
    /// Of the pages of its rows.
    pub(super) page_list: PageList,
    /// Of its folios.
    pub(super) guide: PageList,
    pub(super) tag_bits: TagBits,
    /// One of these two is empty.
    pub(super) filter: Filter,
    pub(super) prints: Prints,
    /// Only an atlas has any.
    pub(crate) members: Vec<Member>,
    /// Of an atlas: the bucket of each page that is not the first of its bucket.
    pub(super) overflows: Vec<u64>,
    /// Memory lacks its page list, its filter or its fingerprints, and the checks of its pieces (G46).
    pub(super) is_bare: bool,
    /// The records of its pages, and then those of its summary.
    pub(super) records: Places,
    /// Of the pieces of its summary.
    pub(super) piece_checks: Vec<u64>,
}

#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(super) struct Shape {
    /// Of an atlas, its buckets.
    pub(super) rows: u64,
    /// Of an atlas, the bytes of its members.
    pub(super) row_bytes: u64,
    /// Its folios do not count.
    pub(super) pages: u64,
    /// Pages of each record but the last.
    pub(super) record_pages: u32,
    /// [`Shape::TAGGED`] if the summary has the tags of its pages, an [`AtlasKind`], or else 0.
    pub(super) form: u32,
    pub(super) filter_lines: u64,
    pub(super) tags: Tags,
}

/// What an atlas is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AtlasKind {
    /// Runs of history.
    Rows = 2,
    /// Tables of cold keys.
    Keys = 3,
}

/// How an atlas names a run by its id, or a table by its shape.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Member(pub(crate) [u64; 4]);

impl Member {
    pub(super) fn of_run(id: u64) -> Member {
        Member([id, 0, 0, 0])
    }
}

impl Shape {
    pub(super) const TAGGED: u32 = 1;

    /// From the first piece of a summary, if it fits such a run.
    fn of(piece: &[u8], listed: ListedRun) -> Option<Shape> {
        let (shape, _) = Shape::read_from_prefix(piece).ok()?;
        let most = u64::from(listed.records - listed.page_records) * pieces::PIECE_BYTES as u64;
        let fits_its_form = match (shape.atlas_kind(), shape.filter_lines) {
            (Some(_), lines) => {
                let overflows = shape.pages.checked_sub(shape.rows);
                lines == 0
                    && shape.row_bytes <= most
                    && (1..=u32::MAX.into()).contains(&shape.rows)
                    && overflows.is_some_and(|overflows| overflows <= most / 8)
            }
            (None, 0) => shape.form == 0 && (1..=most / 5).contains(&shape.rows) && shape.pages <= most / 12,
            (None, lines) => shape.form <= Shape::TAGGED && lines <= most / 64 && shape.pages <= most / 12,
        };
        let is_sound =
            fits_its_form && shape.record_pages > 0 && shape.page_records() == u64::from(listed.page_records);
        is_sound.then_some(shape)
    }

    fn atlas_kind(&self) -> Option<AtlasKind> {
        [AtlasKind::Rows, AtlasKind::Keys].into_iter().find(|kind| *kind as u32 == self.form)
    }

    fn is_history(&self) -> bool {
        self.filter_lines == 0 && self.form == 0
    }

    pub(super) fn is_tagged(&self) -> bool {
        self.form == Shape::TAGGED
    }

    /// The numbers of the pages that are folios.
    pub(super) fn folios(&self) -> Range<usize> {
        let pages = self.pages as usize;
        let has_folios = self.is_tagged() || self.is_history();
        pages..pages + if has_folios { pages.div_ceil(self.folio_pages()) } else { 0 }
    }

    /// The pages that this folio is about.
    pub(super) fn pages_of_folio(&self, folio: usize) -> Range<usize> {
        let first = (folio - self.pages as usize) * self.folio_pages();
        first..(first + self.folio_pages()).min(self.pages as usize)
    }

    /// Tests have small records, and so get many folios.
    fn folio_pages(&self) -> usize {
        (4 * self.record_pages as usize).min(FOLIO_PAGES_MAX)
    }

    fn page_records(&self) -> u64 {
        (self.folios().end as u64).div_ceil(self.record_pages.into())
    }
}

impl Run {
    /// A run of a checkpoint. `read` gives the payload of one of its `records`.
    ///
    /// # Errors
    /// What `read` says; and inside, damage where the summary is not that of such a run.
    pub(crate) fn restore<E>(
        listed: ListedRun,
        records: Places,
        mut read: impl FnMut(Place) -> Result<Vec<u8>, E>,
    ) -> Result<Result<Run, Damage>, E> {
        let summary = listed.page_records as usize..records.count();
        let mut run = Run { id: listed.id, ..Run::default() };
        for (number, place) in summary.clone().map(|record| records.of(record)).enumerate() {
            let piece: Vec<u8> = read(place)?;
            if (number == 0 && !run.take_shape(&piece, listed)) || !run.scatter(number, &piece) {
                return Ok(Err(Damage::Disk(place)));
            }
            run.piece_checks.push(pieces::check_of(&piece));
        }
        let is_whole = run.pieces() == summary.len() && run.prints.is_sound() && run.overflows.is_sorted();
        let first = records.of(summary.start);
        Ok(is_whole.then_some(Run { records, ..run }).ok_or(Damage::Disk(first)))
    }

    /// The same with only its guide, which is a tiny part of a summary. An atlas comes whole.
    ///
    /// # Errors
    /// As [`Run::restore`].
    pub(crate) fn restore_bare<E>(
        listed: ListedRun,
        records: Places,
        mut read: impl FnMut(Place) -> Result<Vec<u8>, E>,
    ) -> Result<Result<Run, Damage>, E> {
        let first = records.of(listed.page_records as usize);
        let mut start = read(first)?;
        let Some(shape) = Shape::of(&start, listed) else { return Ok(Err(Damage::Disk(first))) };
        if shape.atlas_kind().is_some() {
            return Run::restore(listed, records, read);
        }
        let mut run = Run { id: listed.id, is_bare: true, ..Run::default() };
        run.make_room_for_guide(shape);
        let bytes: usize = run.arrays().iter().map(|array| array.len()).sum();
        for piece in 1..bytes.div_ceil(pieces::PIECE_BYTES) {
            let place = records.get(listed.page_records as usize + piece);
            start.extend(place.map(&mut read).transpose()?.unwrap_or_default());
        }
        start.truncate(bytes);
        let mut pieces = start.chunks(pieces::PIECE_BYTES).enumerate();
        let is_whole = start.len() == bytes && pieces.all(|(number, piece)| run.scatter(number, piece));
        Ok(is_whole.then_some(Run { records, ..run }).ok_or(Damage::Disk(first)))
    }

    fn take_shape(&mut self, piece: &[u8], listed: ListedRun) -> bool {
        let Some(shape) = Shape::of(piece, listed) else { return false };
        self.make_room_for_guide(shape);
        self.filter = Filter::of_lines(shape.filter_lines as usize);
        self.filter.finish();
        if self.atlas_kind().is_some() {
            self.members = vec![Member::default(); shape.row_bytes as usize / size_of::<Member>()];
            self.overflows = vec![0; (shape.pages - shape.rows) as usize];
        } else {
            self.page_list = PageList::zeroed(0..shape.pages as usize, shape.is_tagged());
        }
        if self.is_history() {
            self.prints = Prints::zeroed(shape.rows as usize);
        }
        true
    }

    fn make_room_for_guide(&mut self, shape: Shape) {
        self.shape = shape;
        self.guide = PageList::zeroed(shape.folios(), shape.is_tagged());
        if shape.is_tagged() {
            self.tag_bits = TagBits::zeroed();
        }
    }

    fn scatter(&mut self, number: usize, piece: &[u8]) -> bool {
        let Run { shape, tag_bits, guide, page_list, filter, prints, members, overflows, .. } = self;
        let mut arrays = Vec::from([shape.as_mut_bytes(), tag_bits.0.as_mut_bytes()]);
        arrays.extend(guide.arrays_mut());
        arrays.extend(page_list.arrays_mut());
        arrays.extend([
            filter.lines.as_mut_bytes(),
            prints.starts.as_mut_bytes(),
            prints.bits.as_mut_bytes(),
            prints.next_bytes.as_mut_bytes(),
            members.as_mut_bytes(),
            overflows.as_mut_bytes(),
        ]);
        pieces::scatter(&mut arrays, number, piece)
    }

    fn arrays(&self) -> Vec<&[u8]> {
        let mut arrays = Vec::from([self.shape.as_bytes(), self.tag_bits.0.as_bytes()]);
        arrays.extend(self.guide.arrays());
        arrays.extend(self.page_list.arrays());
        arrays.extend([
            self.filter.lines.as_bytes(),
            self.prints.starts.as_bytes(),
            self.prints.bits.as_bytes(),
            self.prints.next_bytes.as_bytes(),
            self.members.as_bytes(),
            self.overflows.as_bytes(),
        ]);
        arrays
    }

    /// Of a run that is finished.
    pub(super) fn is_history(&self) -> bool {
        self.shape.is_history()
    }

    /// None unless it is an atlas.
    pub(crate) fn atlas_kind(&self) -> Option<AtlasKind> {
        self.shape.atlas_kind()
    }

    /// Whether a start may leave it bare without an atlas. Each look-up then reads a folio and a page of it (G46).
    pub(super) fn is_large(&self, grain: &Grain) -> bool {
        self.shape.is_tagged() && self.shape.rows >= grain.large_rows()
    }

    /// Whether its filter or its fingerprints are in memory, and have this hash.
    #[inline]
    pub(super) fn matches(&self, hash: u64) -> bool {
        !self.is_bare && if self.is_history() { self.prints.has(hash) } else { self.filter.may_have(hash) }
    }

    pub(crate) fn pieces(&self) -> usize {
        pieces::count(&self.arrays())
    }

    /// So many of those have a check.
    pub(crate) fn checked_pieces(&self) -> usize {
        self.piece_checks.len()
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
        let is_known = |(number, block): (usize, &[u8])| match block.get(..PAGE_BYTES) {
            Some(page) if self.atlas_kind().is_some() => Atlas(self).vouches_for(number, page),
            Some(page) => self.page_list.vouches_for(number, page) || self.guide.vouches_for(number, page),
            None => false,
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
        (self.arrays().iter().map(|array| array.len()).sum::<usize>() + self.records.bytes()) as u64
    }

    pub(super) fn listed(&self) -> ListedRun {
        let page_records = self.shape.page_records() as u32;
        ListedRun { id: self.id, page_records, records: self.records.count() as u32 }
    }

    /// Where the first of these pages lie: as many as are in one record.
    pub(super) fn place_of(&self, pages: &Range<usize>) -> Place {
        let together = self.shape.record_pages as usize;
        let (record, within) = (self.records.of(pages.start / together), pages.start % together);
        let bytes = (pages.len().min(together - within) * BLOCK_BYTES) as u32;
        Place { log: record.log, offset: record.offset + (within * BLOCK_BYTES) as u64, bytes }
    }

    /// The folio with this number, whose block has passed its check.
    pub(super) fn folio(&self, page: usize, block: &[u8]) -> PageList {
        PageList::of_folio(self.shape.pages_of_folio(page), self.shape.is_tagged(), block)
    }
}

#[cfg(test)]
mod tests {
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
