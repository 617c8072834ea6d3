//! What memory holds of a run: its *summary*.
//!
//! It is stored behind the pages, in pieces (`pieces.rs`): the [`Shape`], the first hash of each page (8), the check
//! of each page (4), and the filter. A run of history has no line of a filter. It has where each section of its
//! fingerprints begins and the last one ends (4), each fingerprint (4), and the next byte of each hash.
//! From version 9 on, another run ends with the [`PageTags`]: the bit of each top byte (2), and those of each page (2).
//! An atlas has neither a filter nor fingerprints, and ends with its [`Member`]s.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::{Range, RangeInclusive};

use assize_wire::checkpoint::ListedRun;
use zerocopy::{FromBytes, Immutable, IntoBytes};

use super::filter::Filter;
use super::page_tags::PageTags;
use super::prints::Prints;
use super::row::{Tags, check_of_page, has_its_rows};
use crate::grain::Grain;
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
    /// Only an atlas has any.
    pub(crate) members: Vec<Member>,
    /// Memory lacks its filter or its fingerprints, and the checks of its pieces (G46).
    pub(super) is_bare: bool,
    /// The records of its pages, and then those of its summary.
    pub(super) records: Vec<Place>,
    /// Of the pieces of its summary.
    pub(super) piece_checks: Vec<u64>,
}

#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(super) struct Shape {
    pub(super) rows: u64,
    /// Of an atlas, the bytes of its members.
    pub(super) row_bytes: u64,
    pub(super) pages: u64,
    /// Pages of each record but the last.
    pub(super) record_pages: u32,
    /// [`Shape::TAGGED`] if the summary ends with the tags of its pages, an [`AtlasKind`], or else 0.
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
            (Some(_), lines) => lines == 0 && shape.row_bytes <= most,
            (None, 0) => shape.form == 0 && (1..=most / 5).contains(&shape.rows),
            (None, lines) => shape.form <= Shape::TAGGED && lines <= most / 64,
        };
        let is_sound = fits_its_form
            && shape.pages <= most / 12
            && shape.record_pages > 0
            && shape.page_records() == u64::from(listed.page_records);
        is_sound.then_some(shape)
    }

    fn atlas_kind(&self) -> Option<AtlasKind> {
        [AtlasKind::Rows, AtlasKind::Keys].into_iter().find(|kind| *kind as u32 == self.form)
    }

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
        let has_buckets =
            run.atlas_kind().is_none() || run.firsts.iter().all(|bucket| *bucket < run.shape.pages);
        let is_whole = run.pieces() == summary.len() && run.prints.is_sound() && has_buckets;
        let first = summary[0];
        Ok(is_whole.then_some(Run { records, ..run }).ok_or(Damage::Disk(first)))
    }

    /// The same without its filter and its fingerprints, which are nearly all of a summary. An atlas comes whole.
    ///
    /// # Errors
    /// As [`Run::restore`].
    pub(crate) fn restore_bare<E>(
        listed: ListedRun,
        records: Vec<Place>,
        mut read: impl FnMut(Place) -> Result<Vec<u8>, E>,
    ) -> Result<Result<Run, Damage>, E> {
        let summary: &[Place] = &records[listed.page_records as usize..];
        let damage = Damage::Disk(summary[0]);
        let first_piece = read(summary[0])?;
        let Some(shape) = Shape::of(&first_piece, listed) else { return Ok(Err(damage)) };
        let mut run = Run { id: listed.id, shape, is_bare: true, ..Run::default() };
        if run.atlas_kind().is_some() {
            return Run::restore(listed, records, read);
        }
        run.make_room_for_pages();
        let mut read_piece = |number: usize| match number {
            0 => Ok(Some(first_piece.clone())),
            _ => summary.get(number).map(|place| read(*place)).transpose(),
        };
        let Run { firsts, checks, page_tags, .. } = &mut run;
        let filter_bytes = shape.filter_lines as usize * 64;
        let mut at = size_of::<Shape>();
        for (skipped, array) in [
            (0, firsts.as_mut_bytes()),
            (0, checks.as_mut_bytes()),
            (filter_bytes, page_tags.bits.as_mut_bytes()),
            (0, page_tags.pages.as_mut_bytes()),
        ] {
            if !pieces::read_array(array, at + skipped, &mut read_piece)? {
                return Ok(Err(damage));
            }
            at += skipped + array.len();
        }
        Ok(Ok(Run { records, ..run }))
    }

    fn take_shape(&mut self, piece: &[u8], listed: ListedRun) -> bool {
        let Some(shape) = Shape::of(piece, listed) else { return false };
        self.shape = shape;
        self.make_room_for_pages();
        self.filter = Filter::of_lines(shape.filter_lines as usize);
        self.filter.finish();
        if self.atlas_kind().is_some() {
            self.members = vec![Member::default(); shape.row_bytes as usize / size_of::<Member>()];
        } else if self.is_history() {
            self.prints = Prints::zeroed(shape.rows as usize);
        }
        true
    }

    fn make_room_for_pages(&mut self) {
        let pages = self.shape.pages as usize;
        self.firsts = vec![0; pages];
        self.checks = vec![0; pages];
        if self.shape.form == Shape::TAGGED {
            self.page_tags = PageTags::zeroed(pages);
        }
    }

    fn scatter(&mut self, number: usize, piece: &[u8]) -> bool {
        let Run { shape, firsts, checks, filter, prints, page_tags, members, .. } = self;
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
            members.as_mut_bytes(),
        ];
        pieces::scatter(arrays, number, piece)
    }

    fn arrays(&self) -> [&[u8]; 10] {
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
            self.members.as_bytes(),
        ]
    }

    /// Of a run that is finished.
    pub(super) fn is_history(&self) -> bool {
        self.shape.filter_lines == 0 && self.shape.form == 0
    }

    /// None unless it is an atlas.
    pub(crate) fn atlas_kind(&self) -> Option<AtlasKind> {
        self.shape.atlas_kind()
    }

    /// Whether a start may leave it bare without an atlas. Each look-up then reads one of its pages (G46).
    pub(super) fn is_large(&self, grain: &Grain) -> bool {
        self.shape.form == Shape::TAGGED && self.shape.rows >= grain.atlas_entries.div_ceil(4)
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
