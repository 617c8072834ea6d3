//! An **atlas** lies on the disk, and tells which of its *members* may have a hash (G45). Its members are runs of
//! history, or tables of cold keys. So a look-up takes one read for all of them while memory lacks their fingerprints.
//!
//! It is stored as a run without rows. The top 32 bits of a hash choose a *bucket*, and each bucket has one page or
//! more. In place of a page's first hash, the summary has its bucket. A page has 0 as the bytes of its rows (2), the
//! number of its entries (2), and the entries. An entry is a word (4) and the number of a member (1).

use alloc::vec::Vec;
use core::ops::{Range, RangeInclusive};

use zerocopy::little_endian::U32;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::row::PAGE_BYTES;
use super::run::{Member, Run};
use crate::lsm::disk::{Damage, HEADER_BYTES, Place};

/// A member may have a hash of this bucket.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, Immutable, KnownLayout, Unaligned)]
#[repr(C)]
pub(super) struct Entry {
    /// The low bits of a run's fingerprint, or a slot of a table.
    pub(super) word: U32,
    pub(super) member: u8,
}

/// Reads an atlas.
#[derive(Clone, Copy)]
pub(crate) struct Atlas<'a>(pub(crate) &'a Run);

impl<'a> Atlas<'a> {
    /// The pages of this hash's bucket.
    pub(crate) fn pages_of(self, hash: u64) -> Range<usize> {
        let buckets = &self.0.firsts;
        let count = buckets.last().map_or(0, |last| last + 1);
        let bucket = ((hash >> 32) * count) >> 32;
        buckets.partition_point(|other| *other < bucket)..buckets.partition_point(|other| *other <= bucket)
    }

    pub(crate) fn place_of(self, page: usize) -> Place {
        self.0.place_of(&(page..page + 1))
    }

    /// Tells `take` each entry of a page that was read as this block.
    pub(crate) fn read(
        self,
        page: usize,
        block: &[u8],
        mut take: impl FnMut(&'a Member, u32),
    ) -> Result<(), Damage> {
        let place = self.place_of(page);
        self.0.check(page, place, block)?;
        for Entry { word, member } in entries_of(block).ok_or(Damage::Disk(place))? {
            take(self.0.members.get(usize::from(*member)).ok_or(Damage::Disk(place))?, word.get());
        }
        Ok(())
    }
}

fn entries_of(block: &[u8]) -> Option<&[Entry]> {
    let (count, entries) = block.get(HEADER_BYTES + 2..)?.split_first_chunk()?;
    Some(<[Entry]>::ref_from_prefix_with_elems(entries, u16::from_le_bytes(*count).into()).ok()?.0)
}

/// What follows the bytes of rows on a page with these entries.
pub(super) fn encode(entries: &[Entry]) -> Vec<u8> {
    assert!(entries.len() <= PAGE_ENTRIES_MAX, "a page of {} entries", entries.len());
    [&(entries.len() as u16).to_le_bytes(), entries.as_bytes()].concat()
}

/// The top 32 bits of the hashes that belong to one of so many buckets.
pub(super) fn tops_of(bucket: u64, buckets: u64) -> RangeInclusive<u32> {
    let first_of = |bucket: u64| (bucket << 32).div_ceil(buckets);
    first_of(bucket) as u32..=(first_of(bucket + 1) - 1) as u32
}

pub(super) const PAGE_ENTRIES_MAX: usize = (PAGE_BYTES - 4) / size_of::<Entry>();

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn g45_each_hash_is_sought_in_the_bucket_that_was_filled_for_it() {
        for buckets in [1, 2, 3, 7, 1000, 99_991] {
            let atlas = Run { firsts: (0..buckets).collect(), ..Run::default() };
            let mut next = 0;
            for bucket in 0..buckets {
                let tops = tops_of(bucket, buckets);
                assert_eq!(u64::from(*tops.start()), next);
                next = u64::from(*tops.end()) + 1;
                for hash in [u64::from(*tops.start()) << 32, (next << 32).wrapping_sub(1)] {
                    assert_eq!(Atlas(&atlas).pages_of(hash), bucket as usize..bucket as usize + 1);
                }
            }
            assert_eq!(next, 1 << 32);
        }
    }
}
