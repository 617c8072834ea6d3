//! Fingerprints. A run of history has those of its rows in place of a filter (G24).
//!
//! A fingerprint is the top 43 bits of a hash. The first 11 choose a *section*, so that the others fit one word.
//!
//! A run also has the next byte of each hash. A false match stops a held turn for a read, and without that byte one
//! new row in 30,000 would have one among 300 million.

use alloc::vec;
use alloc::vec::Vec;

use crate::prefetch::prefetch;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Print {
    pub(super) section: usize,
    pub(super) bits: u32,
}

impl Print {
    #[inline]
    pub(super) fn of(hash: u64) -> Print {
        Print { section: (hash >> (64 - SECTION_BITS)) as usize, bits: (hash >> (32 - SECTION_BITS)) as u32 }
    }

    /// Its place among so many that are spread evenly over its section.
    #[inline]
    pub(super) fn place_among(self, count: usize) -> usize {
        ((u64::from(self.bits) * count as u64) >> 32) as usize
    }
}

/// Those of one run, in order.
#[derive(Debug, Default)]
pub(super) struct Prints {
    /// Where each section begins in `bits`, and where the last one ends.
    pub(super) starts: Vec<u32>,
    pub(super) bits: Vec<u32>,
    pub(super) next_bytes: Vec<u8>,
}

impl Prints {
    pub(super) fn for_rows(rows: usize) -> Prints {
        Prints {
            starts: Vec::with_capacity(SECTIONS + 1),
            bits: Vec::with_capacity(rows),
            next_bytes: Vec::with_capacity(rows),
        }
    }

    /// Room for the stored ones of so many rows.
    pub(super) fn zeroed(rows: usize) -> Prints {
        Prints { starts: vec![0; SECTIONS + 1], bits: vec![0; rows], next_bytes: vec![0; rows] }
    }

    /// Whether stored ones can be searched.
    pub(super) fn is_sound(&self) -> bool {
        self.starts.is_sorted() && self.starts.last().is_none_or(|end| *end as usize == self.bits.len())
    }

    /// Adds that of a hash that is not below any before it.
    #[inline]
    pub(super) fn push(&mut self, hash: u64) {
        let print = Print::of(hash);
        self.begin_through(print.section);
        self.bits.push(print.bits);
        self.next_bytes.push(next_byte_of(hash));
    }

    pub(super) fn finish(&mut self) {
        self.begin_through(SECTIONS);
    }

    #[inline]
    fn begin_through(&mut self, section: usize) {
        if self.starts.len() <= section {
            self.starts
                .resize(section + 1, u32::try_from(self.bits.len()).expect("a run of history is small"));
        }
    }

    #[inline]
    pub(super) fn of_section(&self, section: usize) -> &[u32] {
        &self.bits[self.starts[section] as usize..self.starts[section + 1] as usize]
    }

    /// A search misses the cache twice, here and in [`Prints::prefetch_bits`].
    #[inline]
    pub(super) fn prefetch_start(&self, print: Print) {
        prefetch(&self.starts[print.section]);
    }

    #[inline]
    pub(super) fn prefetch_bits(&self, print: Print) {
        let all = self.of_section(print.section);
        all.get(print.place_among(all.len())).into_iter().for_each(prefetch);
    }

    /// Hashes are spread evenly, so the search begins near its end.
    pub(super) fn has(&self, hash: u64) -> bool {
        let print = Print::of(hash);
        let all = self.of_section(print.section);
        let next_bytes = &self.next_bytes[self.starts[print.section] as usize..];
        let below = &all[..print.place_among(all.len())];
        let from = below.iter().rposition(|bits| *bits < print.bits).map_or(0, |lower| lower + 1);
        let mut near = (from..all.len()).take_while(|at| all[*at] <= print.bits);
        near.any(|at| all[at] == print.bits && next_bytes[at] == next_byte_of(hash))
    }
}

#[inline]
fn next_byte_of(hash: u64) -> u8 {
    (hash >> (32 - SECTION_BITS - u8::BITS)) as u8
}

const SECTION_BITS: u32 = 11;
pub(super) const SECTIONS: usize = 1 << SECTION_BITS;

#[cfg(test)]
mod tests {
    use assize_wire::routing::hash_of_body;

    use super::*;

    #[test]
    fn g24_a_run_tells_hashes_apart_by_their_top_51_bits() {
        let hash = |next_byte: u64| 0x1234_5678_9ac0_0000 | next_byte << 13;
        let mut prints = Prints::for_rows(0);
        (0..256).step_by(3).for_each(|next_byte| prints.push(hash(next_byte)));
        prints.finish();
        assert!((0..256).all(|next_byte| prints.has(hash(next_byte) + 0x1fff) == (next_byte % 3 == 0)));
    }

    #[test]
    fn g24_a_run_has_the_fingerprints_of_its_rows_and_no_others() {
        for (rows, mask) in [(0, u64::MAX), (3, u64::MAX), (50_000, u64::MAX), (300, u64::MAX >> 12)] {
            let hash = |number: u32| hash_of_body(&number.to_le_bytes(), 1) & mask;
            let mut hashes: Vec<u64> = (0..rows).map(hash).collect();
            hashes.sort_unstable();
            let mut prints = Prints::for_rows(hashes.len());
            hashes.iter().for_each(|hash| prints.push(*hash));
            prints.finish();
            assert!(prints.is_sound());
            for number in 0..rows + 1000 {
                assert_eq!(prints.has(hash(number)), number < rows, "{number} of {rows}");
            }
        }
    }
}
