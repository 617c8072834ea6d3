//! An **atlas** lies on the disk, and tells which of its *members* may have a hash (G45). Its members are runs of
//! history, or tables of cold keys. So a look-up takes one read for all of them while memory lacks their fingerprints.
//!
//! It is stored as a run without rows. The top 32 bits of a hash choose a *bucket*, and each bucket has one page or
//! more. A page has 0 as the bytes of its rows (2), its check (4), the number of its entries (2), and the entries. An
//! entry is a word (4) and the number of a member (1). Memory knows only the pages that continue a bucket.

use alloc::vec::Vec;
use core::ops::{Range, RangeInclusive};

use assize_wire::routing::hash_of_body;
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
        let bucket = ((hash >> 32) * self.0.shape.rows) >> 32;
        let first_page = |bucket: u64| bucket as usize + self.0.overflows.partition_point(|of| *of < bucket);
        first_page(bucket)..first_page(bucket + 1)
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
        let bytes = block.get(HEADER_BYTES..).filter(|bytes| self.vouches_for(page, bytes));
        for Entry { word, member } in bytes.and_then(entries_of).ok_or(Damage::Disk(place))? {
            take(self.0.members.get(usize::from(*member)).ok_or(Damage::Disk(place))?, word.get());
        }
        Ok(())
    }

    /// Whether its page with this number has these bytes.
    pub(super) fn vouches_for(self, number: usize, page: &[u8]) -> bool {
        page.len() == PAGE_BYTES
            && page[..2] == [0; 2]
            && page[2..CHECKED_FROM] == self.check_of(number, page)
    }

    /// Its page with this number and these entries.
    pub(super) fn encode(self, number: usize, entries: &[Entry]) -> Vec<u8> {
        assert!(entries.len() <= PAGE_ENTRIES_MAX, "a page of {} entries", entries.len());
        let mut page =
            [&[0; CHECKED_FROM][..], &(entries.len() as u16).to_le_bytes(), entries.as_bytes()].concat();
        page.resize(PAGE_BYTES, 0);
        let check = self.check_of(number, &page);
        page[2..CHECKED_FROM].copy_from_slice(&check);
        page
    }

    /// A page of another atlas or place never passes for this one.
    fn check_of(self, number: usize, page: &[u8]) -> [u8; 4] {
        let seed = hash_of_body([self.0.id, number as u64].as_bytes(), 0);
        (hash_of_body(&page[CHECKED_FROM..], seed) as u32).to_le_bytes()
    }
}

fn entries_of(page: &[u8]) -> Option<&[Entry]> {
    let (count, entries) = page[CHECKED_FROM..].split_first_chunk()?;
    Some(<[Entry]>::ref_from_prefix_with_elems(entries, u16::from_le_bytes(*count).into()).ok()?.0)
}

/// The top 32 bits of the hashes that belong to one of so many buckets.
pub(super) fn tops_of(bucket: u64, buckets: u64) -> RangeInclusive<u32> {
    let first_of = |bucket: u64| (bucket << 32).div_ceil(buckets);
    first_of(bucket) as u32..=(first_of(bucket + 1) - 1) as u32
}

/// A page's check is about its bytes from here on.
const CHECKED_FROM: usize = 6;

pub(super) const PAGE_ENTRIES_MAX: usize = (PAGE_BYTES - CHECKED_FROM - 2) / size_of::<Entry>();

#[cfg(test)]
mod tests {
    use super::super::run::Shape;
    use super::*;

    #[test]
    fn g45_each_hash_is_sought_in_the_bucket_that_was_filled_for_it() {
        for buckets in [1, 2, 3, 7, 1000, 99_991] {
            let shape = Shape { rows: buckets, ..Shape::default() };
            let atlas = Run { shape, overflows: Vec::from([1, 1]), ..Run::default() };
            let mut next = 0;
            for bucket in 0..buckets {
                let tops = tops_of(bucket, buckets);
                assert_eq!(u64::from(*tops.start()), next);
                next = u64::from(*tops.end()) + 1;
                for hash in [u64::from(*tops.start()) << 32, (next << 32).wrapping_sub(1)] {
                    let expected = match bucket as usize {
                        0 => 0..1,
                        1 => 1..4,
                        later => later + 2..later + 3,
                    };
                    assert_eq!(Atlas(&atlas).pages_of(hash), expected);
                }
            }
            assert_eq!(next, 1 << 32);
        }
    }

    #[test]
    fn g3_a_page_of_an_atlas_passes_only_unchanged_and_in_its_own_place() {
        let [atlas, other] = [7, 8].map(|id| Run { id, ..Run::default() });
        let page = Atlas(&atlas).encode(5, &[Entry { word: 9.into(), member: 1 }]);
        assert!(Atlas(&atlas).vouches_for(5, &page));
        assert!(!Atlas(&atlas).vouches_for(6, &page) && !Atlas(&other).vouches_for(5, &page));
        for byte in 0..PAGE_BYTES {
            let mut flipped = page.clone();
            flipped[byte] ^= 1 << (byte % 8);
            assert!(!Atlas(&atlas).vouches_for(5, &flipped), "byte {byte}");
        }
    }
}
