//! A table of cold keys (G6). It has 5 bytes for a key: some bits of its hash, and its *group*, which is its number
//! but for the last bits. So a look-up reads one cache line, and the disk only for a key that is very likely there.
//!
//! A table takes the keys of one stretch of numbers, and goes when the last of them has expired. It is stored in pieces
//! (`pieces.rs`): the [`Shape`], the first and the last time of each group, and the buckets.

use alloc::vec::Vec;
use core::ops::Range;

use assize_wire::StreamTime;
use zerocopy::{FromBytes, Immutable, IntoBytes};

use crate::index::Bucket;
use crate::pieces;
use crate::prefetch::{fetch_all, prefetch};

#[derive(Default)]
pub(super) struct Table {
    pub(super) shape: Shape,
    /// By group.
    times: Vec<[u64; 2]>,
    /// A slot is 0, or has a group in its low bits. The last word has a bit for each hash that went on to the next
    /// bucket.
    buckets: Vec<Bucket>,
    /// Of the pieces that it was sealed with. None while it takes keys.
    pub(super) piece_checks: Vec<u64>,
}

#[derive(Clone, Copy, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(super) struct Shape {
    pub(super) first: u64,
    pub(super) next: u64,
    /// It takes the numbers below `first + keys`.
    pub(super) keys: u64,
    group_keys: u64,
}

impl Table {
    /// For so many keys. Its memory is still to be cleared.
    pub(super) fn new(keys: u64, group_keys: u32) -> Table {
        let mut table = Table {
            shape: Shape { keys, group_keys: group_keys.into(), ..Shape::default() },
            ..Table::default()
        };
        table.buckets.reserve_exact(table.bucket_count());
        table
    }

    /// Clears the memory of so many more keys: all at once would stop the core. True once all is cleared.
    pub(super) fn clear(&mut self, keys: u64) -> bool {
        let count: usize = self.bucket_count().min(self.buckets.len() + keys.div_ceil(BUCKET_KEYS) as usize);
        self.buckets.resize(count, Bucket::EMPTY);
        count == self.bucket_count()
    }

    /// Whether it takes the key with this number.
    pub(super) fn takes(&self, number: u64) -> bool {
        self.piece_checks.is_empty() && number < self.shape.first + self.shape.keys
    }

    #[inline]
    pub(super) fn prefetch(&self, hash: u64) {
        prefetch(&self.buckets[self.home(hash)].0[0]);
    }

    /// Brings the buckets of these hashes into the cache. Their misses overlap.
    pub(super) fn fetch(&self, hashes: &[u64]) {
        fetch_all(hashes.iter().map(|hash| self.buckets[self.home(*hash)].0[0]));
    }

    /// Adds a key whose number is above all here. Those that are skipped have expired.
    #[inline]
    pub(super) fn insert(&mut self, hash: u64, number: u64, time: StreamTime) {
        let group = ((number - self.shape.first) >> self.shape.group_keys.trailing_zeros()) as usize;
        if group >= self.times.len() {
            self.times.resize(group + 1, [time.0; 2]);
        }
        (self.times[group][1], self.shape.next) = (time.0, number + 1);
        let (mut at, value) = (self.home(hash), self.tag(hash) | group as u32);
        loop {
            let bucket: &mut Bucket = &mut self.buckets[at];
            let empty: u32 = bucket.matching(u32::MAX, 0);
            if empty != 0 {
                bucket.0[empty.trailing_zeros() as usize & 15] = value;
                return;
            }
            bucket.0[15] |= 1 << (hash & 31);
            at = (at + 1) % self.buckets.len();
        }
    }

    /// Tells `found` the numbers among which a key with this hash may be.
    #[inline]
    pub(super) fn find(&self, hash: u64, mut found: impl FnMut(Range<u64>)) {
        let (home, tag, mask) = (self.home(hash), self.tag(hash), self.group_mask());
        let mut at: usize = home;
        loop {
            let bucket: &Bucket = &self.buckets[at];
            let mut matching: u32 = bucket.matching(!mask, tag);
            while matching != 0 {
                found(self.numbers_of((bucket.0[matching.trailing_zeros() as usize & 15] & mask) as usize));
                matching &= matching - 1;
            }
            if bucket.0[15] >> (hash & 31) & 1 == 0 {
                return;
            }
            at = (at + 1) % self.buckets.len();
            if at == home {
                return;
            }
        }
    }

    /// The first group whose last key has not expired: its numbers, and whether its first key has.
    pub(super) fn first_live(&self, is_expired: impl Fn(StreamTime) -> bool) -> Option<(Range<u64>, bool)> {
        let group: usize = self.times.partition_point(|[_, last]| is_expired(StreamTime(*last)));
        Some((self.numbers_of(group), is_expired(StreamTime(self.times.get(group)?[0]))))
    }

    pub(super) fn bytes(&self) -> u64 {
        (size_of_val(&self.buckets[..]) + size_of_val(&self.times[..])) as u64
    }

    pub(super) fn pieces(&self) -> usize {
        pieces::count(&self.arrays())
    }

    pub(super) fn piece(&self, number: usize) -> Vec<u8> {
        pieces::gather(&self.arrays(), number)
    }

    /// Whether some of its pieces were not given out to be written.
    pub(super) fn is_unwritten(&self) -> bool {
        self.piece_checks.len() < self.pieces()
    }

    fn take_shape(&mut self, piece: &[u8], pieces: usize) -> bool {
        let Ok((shape, _)) = Shape::read_from_prefix(piece) else { return false };
        let is_sound: bool = shape.group_keys.is_power_of_two()
            // So the end of every group is a number, too.
            && shape.first.max(shape.group_keys) <= u64::MAX / 4
            && shape.keys <= (pieces * pieces::PIECE_BYTES / 4) as u64
            && shape.next.checked_sub(shape.first).is_some_and(|keys| (1..=shape.keys).contains(&keys));
        if is_sound {
            self.shape = shape;
            self.times.resize((shape.next - shape.first).div_ceil(shape.group_keys) as usize, [0; 2]);
        }
        is_sound
    }

    /// Takes up the next piece of a stored table of so many pieces. False if it is none.
    pub(super) fn restore(&mut self, piece: &[u8], pieces: usize) -> bool {
        if self.piece_checks.is_empty() {
            if !self.take_shape(piece, pieces) {
                return false;
            }
            self.buckets.reserve_exact(self.bucket_count());
            self.clear(self.shape.keys + BUCKET_KEYS);
        }
        let Table { shape, times, buckets, piece_checks, .. } = self;
        let arrays = &mut [shape.as_mut_bytes(), times.as_mut_bytes(), buckets.as_mut_bytes()];
        piece_checks.push(pieces::check_of(piece));
        pieces::scatter(arrays, piece_checks.len() - 1, piece)
            && self.pieces() == pieces
            && (self.piece_checks.len() < pieces || self.has_all_groups())
    }

    /// Whether each slot names a group that the table has. Otherwise a look-up would ask for keys of no record.
    fn has_all_groups(&self) -> bool {
        let mask: u32 = self.group_mask();
        let last_of = |bucket: &Bucket| bucket.0[..15].iter().fold(0, |last, slot| last.max(slot & mask));
        self.buckets.iter().all(|bucket| (last_of(bucket) as usize) < self.times.len())
    }

    fn arrays(&self) -> [&[u8]; 3] {
        [self.shape.as_bytes(), self.times.as_bytes(), self.buckets.as_bytes()]
    }

    fn numbers_of(&self, group: usize) -> Range<u64> {
        let first: u64 = self.shape.first + group as u64 * self.shape.group_keys;
        first..self.shape.next.min(first + self.shape.group_keys)
    }

    pub(super) fn bucket_count(&self) -> usize {
        self.shape.keys.div_ceil(BUCKET_KEYS) as usize
    }

    /// Low bits of a hash that it does not keep.
    pub(super) fn group_bits(&self) -> u32 {
        self.group_mask().count_ones()
    }

    /// The slots of a bucket, and a range that has the upper halves of their hashes, modulo 2^32. A key may have passed
    /// full buckets on its way here.
    pub(super) fn bucket(&self, at: usize) -> (Range<u64>, &[u32]) {
        let (before, behind) = self.buckets.split_at(at);
        let passed: usize =
            before.iter().rev().chain(behind.iter().rev()).take_while(|bucket| bucket.0[15] != 0).count();
        let count: usize = self.buckets.len();
        let top = |bucket: usize| ((bucket as u64) << 32) / count as u64;
        (top(count + at - passed)..top(count + at + 1), &self.buckets[at].0[..15])
    }

    #[inline]
    fn group_mask(&self) -> u32 {
        (((self.shape.keys - 1) >> self.shape.group_keys.trailing_zeros()) as u32 + 1).next_power_of_two() - 1
    }

    /// Never 0, so that no empty slot has it.
    #[inline]
    fn tag(&self, hash: u64) -> u32 {
        (hash as u32 & !self.group_mask()).max(self.group_mask() + 1)
    }

    #[inline]
    fn home(&self, hash: u64) -> usize {
        (((hash >> 32) * self.buckets.len() as u64) >> 32) as usize
    }
}

/// Of the 15 slots of a bucket, so many are used on average in a full table.
const BUCKET_KEYS: u64 = 13;
