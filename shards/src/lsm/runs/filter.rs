//! A blocked Bloom filter: all bits of a hash lie in one cache line.

use alloc::vec::Vec;

use zerocopy::{FromBytes, Immutable, IntoBytes};

use crate::prefetch::prefetch;

/// Tells most hashes that a run does not have. It errs for about one in 10,000.
#[derive(Debug, Default)]
pub(super) struct Filter {
    /// Hashes are added in order, so the lines are made as they are reached.
    pub(super) lines: Vec<Line>,
    count: usize,
}

#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C, align(64))]
pub(super) struct Line([u64; 8]);

impl Line {
    /// The bits of a hash: one in each word.
    #[inline]
    pub(super) fn of(hash: u64) -> Line {
        let spread: u64 = hash.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Line(core::array::from_fn(|word| BITS[(spread >> (58 - 6 * word) & 63) as usize]))
    }

    #[inline]
    pub(super) fn add(&mut self, bits: &Line) {
        self.0.iter_mut().zip(bits.0).for_each(|(word, bit)| *word |= bit);
    }

    #[inline]
    pub(super) fn has(&self, bits: &Line) -> bool {
        self.0.iter().zip(bits.0).fold(0, |missing, (word, bit)| missing | bit & !word) == 0
    }
}

impl Filter {
    pub(super) fn for_rows(rows: u64) -> Filter {
        Filter::of_lines((rows * ROW_BITS).div_ceil(512).max(1) as usize)
    }

    pub(super) fn of_lines(count: usize) -> Filter {
        Filter { lines: Vec::with_capacity(count), count }
    }

    pub(super) fn add(&mut self, hash: u64) {
        let at: usize = self.line_of(hash);
        if at >= self.lines.len() {
            self.lines.resize(at + 1, Line::default());
        }
        self.lines[at].add(&Line::of(hash));
    }

    /// Makes the lines that no hash has reached.
    pub(super) fn finish(&mut self) {
        self.lines.resize(self.count, Line::default());
    }

    #[inline]
    pub(super) fn prefetch(&self, hash: u64) {
        prefetch(&self.lines[self.line_of(hash)].0[0]);
    }

    #[inline]
    pub(super) fn may_have(&self, hash: u64) -> bool {
        self.lines[self.line_of(hash)].has(&Line::of(hash))
    }

    #[inline]
    fn line_of(&self, hash: u64) -> usize {
        (((hash >> 32) * self.count as u64) >> 32) as usize
    }
}

/// A load from here is quicker than a shift by a variable, in a program that runs on any x86-64.
static BITS: [u64; 64] = {
    let mut bits = [0; 64];
    let mut at = 0;
    while at < bits.len() {
        bits[at] = 1 << at;
        at += 1;
    }
    bits
};

/// A false match stops a held turn for a read. A stored run says how many lines it has, so this may change.
const ROW_BITS: u64 = 24;

#[cfg(test)]
mod tests {
    use assize_wire::routing::hash_of_body;

    use super::*;

    #[test]
    fn g10_a_filter_has_all_its_hashes_and_few_others() {
        let hash = |number: u32| hash_of_body(&number.to_le_bytes(), 1);
        let mut filter = Filter::for_rows(20_000);
        (0..20_000).for_each(|number| filter.add(hash(number)));
        filter.finish();
        let has = |number: &u32| filter.may_have(hash(*number));
        assert_eq!((0..20_000).filter(has).count(), 20_000);
        assert!((20_000..120_000).filter(has).count() < 30);
    }
}
