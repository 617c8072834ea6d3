//! An index from a hash to a `u32` position in a table that lives elsewhere.
//!
//! A bucket is one cache line: 15 slots, which a probe compares all at once. What a position's number leaves free of a
//! slot is filled with bits of the hash, so that a probe seldom looks at the table (a cache miss) in vain. There are 8
//! bytes for each position, so a bucket is about half full. One position in a hundred overflows into the next,
//! and the full bucket counts it. So taking a position out needs no tombstone, and moves nothing.
//!
//! Buckets are in the order of the hashes. A listing, a take-over and the walk for timers bring entities in that order,
//! so all of a cache may have its homes in a few buckets. A probe therefore ends after [`PROBED_MAX`] buckets, and what
//! found no slot there lies in a tree. Random hashes never get that far.
//!
//! Invariant: a bucket counts the positions that lie behind it and whose probes pass through it. It has eight counts of
//! four bits, chosen by the hash, so that few probes go on in vain. A count that has reached 15 stays there.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use zerocopy::{FromBytes, Immutable, IntoBytes};

use crate::prefetch::prefetch;

/// The index. The caller compares keys and knows the hash of each position.
pub(crate) struct Index {
    buckets: Vec<Bucket>,
    /// Hashes and positions that have passed all buckets of their probes.
    overflow: BTreeSet<(u64, u32)>,
    position_mask: u32,
    positions: u32,
    used: u32,
}

/// What one bucket says of a hash.
pub(crate) enum Glance {
    Absent,
    /// The first position whose slot matches.
    Probably(u32),
    Unknown,
}

/// The slots, and then the counts. A slot is 0 while it is empty; else it has `position + 1` in the bits of
/// `position_mask`, and bits of the hash above them.
#[derive(Clone, Copy, FromBytes, IntoBytes, Immutable)]
#[repr(C, align(64))]
pub(crate) struct Bucket(pub(crate) [u32; SLOTS + 1]);

impl Bucket {
    pub(crate) const EMPTY: Bucket = Bucket([0; SLOTS + 1]);

    /// How many positions with this hash's count have gone on to later buckets.
    #[inline]
    fn passed(&self, hash: u64) -> u32 {
        self.0[COUNT] >> count_shift(hash) & 15
    }

    fn count(&mut self, hash: u64, change: i32) {
        if self.passed(hash) < 15 {
            self.0[COUNT] = self.0[COUNT].wrapping_add_signed(change << count_shift(hash));
        }
    }

    /// A bit for each slot whose bits under `mask` are `value`.
    #[inline]
    pub(crate) fn matching(&self, mask: u32, value: u32) -> u32 {
        #[cfg(target_arch = "x86_64")]
        {
            use safe_arch::{bitand_m128i, cmp_eq_mask_i32_m128i, m128i, move_mask_i8_m128i};
            use safe_arch::{pack_i16_to_i8_m128i, pack_i32_to_i16_m128i};
            let (mask, value, (fours, _)) =
                (m128i::from([mask; 4]), m128i::from([value; 4]), self.0.as_chunks::<4>());
            let equal = |at: usize| cmp_eq_mask_i32_m128i(bitand_m128i(m128i::from(fours[at]), mask), value);
            let halves =
                [pack_i32_to_i16_m128i(equal(0), equal(1)), pack_i32_to_i16_m128i(equal(2), equal(3))];
            move_mask_i8_m128i(pack_i16_to_i8_m128i(halves[0], halves[1])) as u32 & ((1 << SLOTS) - 1)
        }
        #[cfg(not(target_arch = "x86_64"))]
        self.matching_portably(mask, value)
    }

    #[cfg(any(test, not(target_arch = "x86_64")))]
    fn matching_portably(&self, mask: u32, value: u32) -> u32 {
        (0..SLOTS).fold(0, |found, at| found | u32::from(self.0[at] & mask == value) << at)
    }
}

/// By bits of the hash that neither the bucket nor the tag depend on.
#[inline]
fn count_shift(hash: u64) -> u32 {
    (hash as u32 & 7) * 4
}

const SLOTS: usize = 15;
const COUNT: usize = SLOTS;

/// Buckets that a probe looks at.
const PROBED_MAX: usize = 8;

/// Positions that an index takes at most: a slot has a bit of the hash at least.
pub(crate) const POSITIONS_MAX: u32 = i32::MAX as u32 - 1;

/// The memory of an index, cleared step by step. The kernel gives out a page when it is first written, and the first
/// few keys reach all pages of an index: left to them, that took longer than an election timeout.
pub(crate) struct Clearing {
    buckets: Vec<Bucket>,
    positions: u32,
}

impl Clearing {
    /// For positions `0 .. positions`.
    pub(crate) fn new(positions: u32) -> Clearing {
        assert!(positions <= POSITIONS_MAX, "an index of {positions} positions");
        let positions = positions.max(4);
        // Hidden from the compiler, which would ask for untouched zeros instead of writing them.
        Clearing {
            buckets: core::hint::black_box(Vec::with_capacity(buckets_for(positions as usize))),
            positions,
        }
    }

    /// Clears an even share of the rest, where so many steps follow this one.
    pub(crate) fn step(&mut self, following: u32) {
        let rest = buckets_for(self.positions as usize) - self.buckets.len();
        self.buckets
            .resize(self.buckets.len() + rest.div_ceil(following as usize + 1), Bucket([0; SLOTS + 1]));
    }

    /// Clears the rest.
    pub(crate) fn finish(mut self) -> Index {
        self.step(0);
        let Clearing { buckets, positions } = self;
        let position_mask: u32 = u32::MAX >> positions.leading_zeros();
        Index { buckets, overflow: BTreeSet::new(), position_mask, positions, used: 0 }
    }
}

const fn buckets_for(positions: usize) -> usize {
    positions.div_ceil(8)
}

impl Index {
    /// For positions `0 .. positions`.
    pub(crate) fn new(positions: u32) -> Index {
        Clearing::new(positions).finish()
    }

    /// Bytes that an index of so many positions takes.
    #[cfg(test)]
    pub(crate) const fn bytes_for(positions: usize) -> usize {
        buckets_for(positions) * size_of::<Bucket>()
    }

    pub(crate) fn positions(&self) -> u32 {
        self.positions
    }

    pub(crate) fn used(&self) -> u32 {
        self.used
    }

    /// Asks for the bucket where a probe for `hash` begins, without waiting.
    #[inline]
    pub(crate) fn prefetch(&self, hash: u64) {
        prefetch(&self.buckets[self.home(hash)].0[0]);
    }

    /// The position that is probably the one looked for; else any number. It takes no branch on what it reads: a wrong
    /// prediction would keep the misses of the next look-ups from beginning.
    #[inline]
    pub(crate) fn guess(&self, hash: u64) -> u32 {
        let bucket = &self.buckets[self.home(hash)];
        let first = (bucket.matching(!self.position_mask, self.tag(hash)) | 1 << COUNT).trailing_zeros();
        (bucket.0[first as usize] & self.position_mask).wrapping_sub(1)
    }

    /// What the first bucket of a probe says.
    #[inline(always)]
    pub(crate) fn glance(&self, hash: u64) -> Glance {
        let bucket = &self.buckets[self.home(hash)];
        match bucket.matching(!self.position_mask, self.tag(hash)) {
            0 if bucket.passed(hash) == 0 => Glance::Absent,
            0 => Glance::Unknown,
            slots => {
                Glance::Probably((bucket.0[slots.trailing_zeros() as usize & SLOTS] & self.position_mask) - 1)
            }
        }
    }

    /// Looks for the position for which `is_it` holds.
    #[inline]
    pub(crate) fn find(&self, hash: u64, mut is_it: impl FnMut(u32) -> bool) -> Option<u32> {
        let (mut at, tag) = (self.home(hash), self.tag(hash));
        for _ in 0..self.probed_max() {
            let bucket = &self.buckets[at];
            let mut matching = bucket.matching(!self.position_mask, tag);
            while matching != 0 {
                let position =
                    (bucket.0[matching.trailing_zeros() as usize & SLOTS] & self.position_mask) - 1;
                if is_it(position) {
                    return Some(position);
                }
                matching &= matching - 1;
            }
            if bucket.passed(hash) == 0 {
                return None;
            }
            at = self.after(at);
        }
        self.overflowed(hash, hash).find(|position| is_it(*position))
    }

    /// Adds to `found` every position whose hash lies between these two, and some others.
    pub(crate) fn positions_about(&self, low: u64, high: u64, found: &mut Vec<u32>) {
        found.extend(self.overflowed(low, high));
        let (mut at, homes) = (self.home(low), self.home(high) - self.home(low) + 1);
        for passed in 1..=self.buckets.len().min(homes + PROBED_MAX - 1) {
            let bucket: &Bucket = &self.buckets[at];
            let used = bucket.0[..SLOTS].iter().filter(|slot| **slot != 0);
            found.extend(used.map(|slot| (slot & self.position_mask) - 1));
            if passed >= homes && bucket.0[COUNT] == 0 {
                return;
            }
            at = self.after(at);
        }
    }

    /// Adds a position that it does not have.
    #[inline]
    pub(crate) fn insert(&mut self, hash: u64, position: u32) {
        assert!(self.used < self.positions && position < self.positions, "position {position} does not fit");
        self.used += 1;
        let (mut at, value) = (self.home(hash), self.tag(hash) | (position + 1));
        for _ in 0..self.probed_max() {
            let bucket = &mut self.buckets[at];
            let empty = bucket.matching(u32::MAX, 0);
            if empty != 0 {
                bucket.0[empty.trailing_zeros() as usize & SLOTS] = value;
                return;
            }
            bucket.count(hash, 1);
            at = self.after(at);
        }
        self.overflow.insert((hash, position));
    }

    /// Takes a position out, and says whether it was there under this hash.
    #[inline]
    pub(crate) fn remove(&mut self, hash: u64, position: u32) -> bool {
        let (home, value) = (self.home(hash), self.tag(hash) | (position + 1));
        let (mut at, mut passed): (usize, usize) = (home, 0);
        loop {
            let bucket = &mut self.buckets[at];
            let matching = bucket.matching(u32::MAX, value);
            if matching != 0 {
                bucket.0[matching.trailing_zeros() as usize & SLOTS] = 0;
                break;
            }
            if bucket.passed(hash) == 0 {
                return false;
            }
            (at, passed) = (self.after(at), passed + 1);
            if passed == self.probed_max() {
                if !self.overflow.remove(&(hash, position)) {
                    return false;
                }
                break;
            }
        }
        self.used -= 1;
        at = home;
        for _ in 0..passed {
            self.buckets[at].count(hash, -1);
            at = self.after(at);
        }
        true
    }

    #[inline]
    fn probed_max(&self) -> usize {
        self.buckets.len().min(PROBED_MAX)
    }

    #[cold]
    fn overflowed(&self, low: u64, high: u64) -> impl Iterator<Item = u32> {
        self.overflow.range((low, 0)..=(high, u32::MAX)).map(|(_, position)| *position)
    }

    /// Panics when the promise at the head of this file is broken. `hash_of` gives the hash of a position.
    #[cfg(test)]
    fn check_invariants(&self, hash_of: impl Fn(u32) -> u64) {
        let (mut used, mut counts) = (0, alloc::vec![[0; 8]; self.buckets.len()]);
        for (at, bucket) in self.buckets.iter().enumerate() {
            for value in bucket.0[..SLOTS].iter().filter(|value| **value != 0) {
                used += 1;
                let hash = hash_of((value & self.position_mask) - 1);
                let mut passed = self.home(hash);
                while passed != at {
                    counts[passed][hash as usize & 7] += 1;
                    passed = self.after(passed);
                }
            }
        }
        for (hash, _) in &self.overflow {
            for step in 0..self.probed_max() {
                counts[(self.home(*hash) + step) % self.buckets.len()][*hash as usize & 7] += 1;
            }
        }
        assert_eq!(used + self.overflow.len() as u32, self.used);
        for (bucket, counts) in self.buckets.iter().zip(counts) {
            assert!((0..).zip(counts).all(|(hash, count)| [count, 15].contains(&bucket.passed(hash))));
        }
    }

    /// Never 0, so that no empty slot has it.
    #[inline]
    fn tag(&self, hash: u64) -> u32 {
        (hash as u32 & !self.position_mask).max(self.position_mask + 1)
    }

    /// Lemire's reduction of the upper half, so that the number of buckets need not be a power of two.
    #[inline]
    fn home(&self, hash: u64) -> usize {
        (((hash >> 32) * self.buckets.len() as u64) >> 32) as usize
    }

    #[inline]
    fn after(&self, bucket: usize) -> usize {
        if bucket + 1 == self.buckets.len() { 0 } else { bucket + 1 }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Few bits in use, so that many positions share a home, and the ends of the table meet.
    fn hash_of(position: u32, crowd: u64) -> u64 {
        let spread = u64::from(position).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        !(spread % crowd).wrapping_mul(u64::MAX / crowd) ^ u64::from(position & 3) << 30
    }

    /// A cache of 2,000 records, through which 100,000 entities pass in the order of their hashes.
    #[test]
    fn g10_hashes_in_their_order_make_no_long_probe() {
        let (records, entities) = (2000, 100_000);
        let hash = |entity: u32| u64::from(entity) * (u64::MAX / u64::from(entities)) + u64::from(entity & 7);
        let (mut index, mut held) = (Index::new(records), alloc::vec![0; records as usize]);
        for entity in 0..entities {
            let position = entity % records;
            if entity >= records {
                assert!(index.remove(hash(entity - records), position));
            }
            index.insert(hash(entity), position);
            held[position as usize] = entity;
        }
        index.check_invariants(|position| hash(held[position as usize]));
        for entity in entities - 2 * records..entities {
            let found = index.find(hash(entity), |position| held[position as usize] == entity);
            assert_eq!(found, (entity >= entities - records).then_some(entity % records));
            let mut looked_at = Vec::new();
            index.positions_about(hash(entity), hash(entity), &mut looked_at);
            assert!(found.is_none_or(|position| looked_at.contains(&position)));
            assert!(looked_at.len() <= 121, "{} positions lie on the way to one", looked_at.len());
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(200))]
        #[test]
        fn it_finds_what_was_filled_and_not_removed(
            crowd in 1u64..6,
            steps in proptest::collection::vec(0u32..80, 0..300),
        ) {
            let mut index = Index::new(80);
            let mut model = BTreeSet::new();
            for position in steps {
                let hash = hash_of(position, crowd);
                assert_eq!(index.remove(hash, position), model.contains(&position));
                if !model.remove(&position) {
                    model.insert(position);
                    index.insert(hash, position);
                }
                index.check_invariants(|position| hash_of(position, crowd));
                for position in 0..80 {
                    let found = index.find(hash_of(position, crowd), |found| found == position);
                    assert_eq!(found, model.get(&position).copied());
                }
            }
        }

        #[test]
        fn vector_instructions_match_what_plain_code_does(
            slots in proptest::array::uniform16(prop_oneof![0u32..4, u32::MAX - 3..]),
            mask in prop_oneof![Just(u32::MAX), Just(!1)],
            like in 0usize..16,
        ) {
            let (bucket, value) = (Bucket(slots), slots[like] & mask);
            assert_eq!(bucket.matching(mask, value), bucket.matching_portably(mask, value));
        }
    }
}
