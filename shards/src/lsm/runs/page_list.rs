//! A **page list** tells which pages of a run may have a hash, and what each of them must come to.
//!
//! From version 9 on, a run has its page list a second time, in *folios*: pages that follow those of its rows. The
//! page list of the folios is the run's *guide*. Of a bare run memory has only that, and a reader fetches the folios
//! that it needs (G49). A folio has 0 as the bytes of its rows (2), and then its part of each array.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::{Range, RangeInclusive};

use zerocopy::IntoBytes;

use super::row::{check_of_page, has_its_rows};
use crate::lsm::disk::{BLOCK_BYTES, Damage, HEADER_BYTES, Place};

/// Of some pages that follow each other in a run.
#[derive(Clone, Debug, Default)]
pub(super) struct PageList {
    /// The number of the first one.
    pub(super) first_page: usize,
    /// By page: its first hash.
    pub(super) firsts: Vec<u64>,
    pub(super) checks: Vec<u32>,
    /// By page: the bits of the kinds that it has (G43). It is empty in a run that does not tag its pages.
    pub(super) tags: Vec<u16>,
}

impl PageList {
    /// One that is still to be filled.
    pub(super) fn zeroed(pages: Range<usize>, is_tagged: bool) -> PageList {
        PageList {
            first_page: pages.start,
            firsts: vec![0; pages.len()],
            checks: vec![0; pages.len()],
            tags: vec![0; if is_tagged { pages.len() } else { 0 }],
        }
    }

    /// The folio of these pages, from a block that has passed its check.
    pub(super) fn of_folio(pages: Range<usize>, is_tagged: bool, block: &[u8]) -> PageList {
        let mut folio = PageList::zeroed(pages, is_tagged);
        let mut rest = &block[HEADER_BYTES + 2..];
        for array in folio.arrays_mut() {
            array.copy_from_slice(rest.split_off(..array.len()).expect("a folio fits its page"));
        }
        folio
    }

    /// A page list of some of its pages.
    pub(super) fn part(&self, pages: Range<usize>) -> PageList {
        let within = pages.start - self.first_page..pages.end - self.first_page;
        PageList {
            first_page: pages.start,
            firsts: self.firsts[within.clone()].to_vec(),
            checks: self.checks[within.clone()].to_vec(),
            tags: self.tags.get(within).unwrap_or_default().to_vec(),
        }
    }

    /// It is a guide, and the next folio has this check.
    pub(super) fn add_folio(&mut self, folio: &PageList, check: u32) {
        self.firsts.push(folio.firsts[0]);
        self.checks.push(check);
        self.tags.extend(folio.tags.iter().copied().reduce(|all, bits| all | bits));
    }

    pub(super) fn arrays(&self) -> [&[u8]; 3] {
        [self.firsts.as_bytes(), self.checks.as_bytes(), self.tags.as_bytes()]
    }

    pub(super) fn arrays_mut(&mut self) -> [&mut [u8]; 3] {
        [self.firsts.as_mut_bytes(), self.checks.as_mut_bytes(), self.tags.as_mut_bytes()]
    }

    pub(super) fn shrink_to_fit(&mut self) {
        self.firsts.shrink_to_fit();
        self.checks.shrink_to_fit();
        self.tags.shrink_to_fit();
    }

    /// The pages that may hold these hashes. Rows of one hash may begin on the page before the first that it names.
    pub(super) fn pages_of(&self, hashes: &RangeInclusive<u64>) -> Range<usize> {
        let from = self.firsts.partition_point(|first| first < hashes.start());
        let within = self.firsts[from..].iter().take_while(|first| *first <= hashes.end()).count();
        self.first_page + from.saturating_sub(1)..self.first_page + from + within
    }

    /// Whether this page may have a kind with one of these bits.
    pub(super) fn has_bits(&self, page: usize, wanted: u16) -> bool {
        self.tags.get(page - self.first_page).is_none_or(|bits| bits & wanted != 0)
    }

    /// Whether it knows that the page with this number has these bytes.
    pub(super) fn vouches_for(&self, number: usize, page: &[u8]) -> bool {
        let check = number.checked_sub(self.first_page).and_then(|at| self.checks.get(at));
        check.is_some_and(|check| *check == check_of_page(page)) && has_its_rows(page)
    }

    /// Checks the blocks that were read at `place`, whose first is this page.
    pub(super) fn check(&self, first: usize, place: Place, blocks: &[u8]) -> Result<(), Damage> {
        let is_whole = blocks.len() == place.bytes as usize
            && (first..)
                .zip(blocks.chunks_exact(BLOCK_BYTES))
                .all(|(number, block)| self.vouches_for(number, &block[HEADER_BYTES..]));
        is_whole.then_some(()).ok_or(Damage::Disk(place))
    }
}

/// A folio has no more pages than this.
pub(super) const FOLIO_PAGES_MAX: usize = 256;

const _: () = assert!(2 + FOLIO_PAGES_MAX * (8 + 4 + 2) <= super::row::PAGE_BYTES, "a folio fits its page");
