//! What keeps a damaged key out of every checkpoint that counts (W6, W7).
//!
//! A key lives for a TTL, and only the first checkpoint after it digests it. That one may not count, and a replica may
//! skip it. So each entry is hashed once, when it is decided, and the hash serves twice:
//!
//! * Some bits of it stay beside the entry. What is written must still have them.
//! * It joins a sum of all keys, which every later checkpoint carries. So replicas compare what they have decided.

use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::SAVED_KEY_BYTES;
use assize_wire::routing::hash_of_body;

use super::Warden;
use super::entry::Entry;

/// The bits of an entry's hash that stay beside it.
pub(super) type Check = u16;

/// The sum of the hashes of all decided entries from one number on, expired or not.
#[derive(Debug, Default)]
pub(super) struct KeySum {
    /// Entries below this number are in `saved` already, or do not count.
    from: u64,
    /// Where the keys of the newest checkpoint end.
    end: u64,
    /// Of the entries below `end`, and of the others.
    saved: u64,
    above: u64,
}

impl KeySum {
    /// A checkpoint begins whose keys end here. Some of them may be decided after later ones were admitted.
    pub(super) fn cut(&mut self, end: u64) {
        (self.end, self.saved, self.above) = (end, self.saved.wrapping_add(self.above), 0);
    }

    #[inline(always)]
    fn add(&mut self, number: u64, hash: u64) {
        if number >= self.end {
            self.above = self.above.wrapping_add(hash);
        } else if number >= self.from {
            self.saved = self.saved.wrapping_add(hash);
        }
    }
}

impl Warden {
    /// The entry with this number is decided, and stays as it is.
    #[inline(always)]
    pub(super) fn seal(&mut self, number: u64) {
        let hash: u64 = self.note_check(self.position(number));
        self.sum.add(number, hash);
    }

    /// The entry at this position is sound as it is now. Returns its hash.
    #[inline(always)]
    pub(super) fn note_check(&mut self, position: u32) -> u64 {
        let hash: u64 = hash_of(&Entry::from_words(self.ring[position as usize]).to_bytes());
        self.checks[position as usize] = hash as Check;
        hash
    }

    /// What the keys of the checkpoint that was begun last come to, once all of them are decided.
    pub(crate) fn saved_sum(&self) -> u64 {
        self.sum.saved
    }

    /// The keys that were admitted so far count as this sum: a checkpoint's, or 0 where the sum begins.
    pub(crate) fn sum_from_here(&mut self, sum: u64) {
        self.sum = KeySum { from: self.next, end: self.next, saved: sum, above: 0 };
    }
}

/// Whether these are the bytes of the entry that got this check.
#[inline]
pub(super) fn is_intact(bytes: &[u8; SAVED_KEY_BYTES], check: Check) -> bool {
    hash_of(bytes) as Check == check || canary::armed(Canary::KeyWrittenUnchecked)
}

/// The same in every program, because heads store the sum.
#[inline(always)]
fn hash_of(bytes: &[u8; SAVED_KEY_BYTES]) -> u64 {
    hash_of_body(bytes, 0)
}
