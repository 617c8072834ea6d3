//! A Bloom filter in front of the full tables of cold keys, so that a new key costs one miss of the cache for all of
//! them (G23). It is made from the tables alone, and is never stored.
//!
//! A table knows a key's bucket, which gives the top bits of its hash roughly, and some of its low bits. So the top
//! bits choose a *region* of the filter, and the low bits a word in it. A key that may lie in two regions is added to
//! both.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use super::table::Table;
use crate::prefetch::prefetch;

#[derive(Default)]
pub(super) struct Filter {
    words: Vec<u64>,
    /// Low bits of a hash that some table does not keep.
    shift: u32,
    /// Keys that it still takes. Expired ones stay, until it is made anew.
    room: u64,
    /// It has the tables that end below this number, and so many buckets of the next one. Only their ends ascend: a
    /// start may take up stored tables that overlap.
    below: u64,
    buckets: usize,
}

impl Filter {
    /// How many of the first tables it stands for.
    pub(super) fn covered(&self, tables: &VecDeque<Table>) -> usize {
        tables.partition_point(|table| table.shape.next < self.below).min(tables.len().saturating_sub(1))
    }

    /// Takes in so many more buckets of the full tables.
    pub(super) fn grow(&mut self, tables: &VecDeque<Table>, buckets: usize, bytes_max: u64) {
        let full = || tables.iter().take(tables.len().saturating_sub(1));
        let Some(table) = full().nth(self.covered(tables)).filter(|_| full().len() > 1) else { return };
        // The table that it was taking in has expired.
        if table.shape.next != self.below {
            (self.below, self.buckets) = (table.shape.next, 0);
        }
        if self.buckets == 0 && (table.shape.keys > self.room || table.group_bits() > self.shift) {
            let keys: u64 = full().map(|table| table.shape.keys).sum();
            let room: u64 = (keys + keys / 2).min(bytes_max);
            *self = Filter::default();
            if room >= keys + keys / 4 {
                let words: Vec<u64> = vec![0; (room as usize).div_ceil(8).next_multiple_of(REGION_WORDS)];
                *self = Filter {
                    words,
                    room,
                    shift: tables.iter().map(Table::group_bits).max().unwrap_or(0),
                    ..Filter::default()
                };
            }
            return;
        }
        let (from, end) = (self.buckets, table.bucket_count().min(self.buckets + buckets));
        self.room -= if from == 0 { table.shape.keys } else { 0 };
        let regions = (self.words.len() / REGION_WORDS) as u64;
        for bucket in from..end {
            let (tops, slots) = table.bucket(bucket);
            for region in (tops.start * regions) >> 32..=(tops.end * regions) >> 32 {
                let words: &mut [u64] =
                    &mut self.words[(region % regions) as usize * REGION_WORDS..][..REGION_WORDS];
                for (word, bits) in
                    slots.iter().filter(|slot| **slot != 0).map(|slot| bits_of(*slot, self.shift))
                {
                    words[word] |= bits;
                }
            }
        }
        (self.below, self.buckets) =
            if end == table.bucket_count() { (self.below + 1, 0) } else { (self.below, end) };
    }

    #[inline]
    pub(super) fn prefetch(&self, hash: u64) {
        prefetch(self.place(hash).0);
    }

    /// False if none of its tables has the key.
    #[inline]
    pub(super) fn may_have(&self, hash: u64) -> bool {
        let (word, bits) = self.place(hash);
        word & bits == bits
    }

    #[inline]
    fn place(&self, hash: u64) -> (&u64, u64) {
        let region = (((hash >> 32) * (self.words.len() / REGION_WORDS) as u64) >> 32) as usize;
        let (word, bits) = bits_of(hash as u32, self.shift);
        (&self.words[region * REGION_WORDS + word], bits)
    }
}

/// A word of a region, and four bits of it. A table stores 1 in place of 0.
#[inline]
fn bits_of(low: u32, shift: u32) -> (usize, u64) {
    let mixed: u64 = u64::from((low >> shift).max(1)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let bit = |at: u32| 1 << (mixed >> at & 63);
    ((mixed >> 56) as usize, bit(50) | bit(44) | bit(38) | bit(32))
}

const REGION_WORDS: usize = 256;

#[cfg(test)]
mod tests {
    use assize_wire::StreamTime;

    use super::*;

    fn hash(number: u64) -> u64 {
        super::super::cold::Cold::new(7, crate::Grain::USUAL).hash(assize_wire::EventKey(number.into()))
    }

    fn table_of(numbers: core::ops::Range<u64>) -> Table {
        let mut table = Table::new(numbers.end - numbers.start, 16);
        table.clear(table.shape.keys);
        table.shape.first = numbers.start;
        numbers.for_each(|number| table.insert(hash(number), number, StreamTime(0)));
        table
    }

    #[test]
    fn g23_it_has_the_keys_of_tables_that_overlap() {
        let tables = VecDeque::from([0..20, 0..40, 30..60, 10..90, 90..100].map(table_of));
        let mut filter = Filter::default();
        (0..20).for_each(|_| filter.grow(&tables, 100, u64::MAX));
        assert_eq!(
            (filter.covered(&tables), (0..90).find(|number| !filter.may_have(hash(*number)))),
            (4, None)
        );
    }

    #[test]
    fn g23_it_has_each_key_of_its_tables_and_few_others_while_tables_come_and_go() {
        let (mut tables, mut filter, mut next) = (VecDeque::new(), Filter::default(), 0);
        for keys in [13, 200, 1, 5_000, 40_000, 5_000, 40_000, 40_000, 40_000, 40_000, 40_000, 40_000] {
            tables.push_back(table_of(next..next + keys));
            next += keys;
            tables.drain(..tables.len().saturating_sub(5));
            (0..40).for_each(|_| filter.grow(&tables, 100, u64::MAX));
            let mut numbers = tables
                .iter()
                .take(filter.covered(&tables))
                .flat_map(|table| table.shape.first..table.shape.next);
            assert_eq!(numbers.find(|number| !filter.may_have(hash(*number))), None);
        }
        (0..200).for_each(|_| filter.grow(&tables, 100, u64::MAX));
        let wrong = (next..next + 10_000).filter(|number| filter.may_have(hash(*number))).count();
        assert!(filter.covered(&tables) == 4 && wrong < 500, "{wrong} of 10,000 pass");
    }
}
