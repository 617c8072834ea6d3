//! Fingerprints. A run of history has those of its rows in place of a filter (G24).
//!
//! A fingerprint is the top 43 bits of a hash. The first 11 choose a *section*, so that the others fit one word.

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
}

impl Prints {
    pub(super) fn for_rows(rows: usize) -> Prints {
        Prints { starts: Vec::with_capacity(SECTIONS + 1), bits: Vec::with_capacity(rows) }
    }

    /// Room for the stored ones of so many rows.
    pub(super) fn zeroed(rows: usize) -> Prints {
        Prints { starts: vec![0; SECTIONS + 1], bits: vec![0; rows] }
    }

    /// Whether stored ones can be searched.
    pub(super) fn is_sound(&self) -> bool {
        self.starts.is_sorted() && self.starts.last().is_none_or(|end| *end as usize == self.bits.len())
    }

    /// Adds one that is not below any before it.
    #[inline]
    pub(super) fn push(&mut self, print: Print) {
        self.begin_through(print.section);
        self.bits.push(print.bits);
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
    pub(super) fn has(&self, print: Print) -> bool {
        let all = self.of_section(print.section);
        let (below, above) = all.split_at(print.place_among(all.len()));
        above.iter().find(|bits| **bits >= print.bits) == Some(&print.bits)
            || below.iter().rfind(|bits| **bits <= print.bits) == Some(&print.bits)
    }
}

const SECTION_BITS: u32 = 11;
pub(super) const SECTIONS: usize = 1 << SECTION_BITS;

#[cfg(test)]
mod tests {
    use assize_wire::routing::hash_of_body;

    use super::*;

    #[test]
    fn g24_a_run_has_the_fingerprints_of_its_rows_and_no_others() {
        for (rows, mask) in [(0, u64::MAX), (3, u64::MAX), (50_000, u64::MAX), (300, u64::MAX >> 12)] {
            let hash = |number: u32| hash_of_body(&number.to_le_bytes(), 1) & mask;
            let mut hashes: Vec<u64> = (0..rows).map(hash).collect();
            hashes.sort_unstable();
            let mut prints = Prints::for_rows(hashes.len());
            hashes.iter().for_each(|hash| prints.push(Print::of(*hash)));
            prints.finish();
            assert!(prints.is_sound());
            for number in 0..rows + 1000 {
                assert_eq!(prints.has(Print::of(hash(number))), number < rows, "{number} of {rows}");
            }
        }
    }
}
