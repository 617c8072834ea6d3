//! A **page list** tells which pages of a run may have a hash, and what each of them must come to.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::{Range, RangeInclusive};

use zerocopy::IntoBytes;

use super::row::{check_of_page, has_its_rows};
use crate::lsm::disk::{BLOCK_BYTES, Damage, HEADER_BYTES, Place};

#[derive(Debug, Default)]
pub(super) struct PageList {
    /// By page: its first hash.
    pub(super) firsts: Vec<u64>,
    pub(super) checks: Vec<u32>,
    /// By page: the bits of the kinds that it has (G43). It is empty in a run that does not tag its pages.
    pub(super) tags: Vec<u16>,
}

impl PageList {
    /// One that is still to be filled.
    pub(super) fn zeroed(pages: usize, is_tagged: bool) -> PageList {
        PageList {
            firsts: vec![0; pages],
            checks: vec![0; pages],
            tags: vec![0; if is_tagged { pages } else { 0 }],
        }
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
        from.saturating_sub(1)..from + within
    }

    /// Whether this page may have a kind with one of these bits.
    pub(super) fn has_bits(&self, page: usize, wanted: u16) -> bool {
        self.tags.get(page).is_none_or(|bits| bits & wanted != 0)
    }

    /// Whether it knows that the page with this number has these bytes.
    pub(super) fn vouches_for(&self, number: usize, page: &[u8]) -> bool {
        self.checks.get(number).is_some_and(|check| *check == check_of_page(page)) && has_its_rows(page)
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
