//! A bit for each record. A walk over the few records that have theirs set touches no others.

use alloc::vec;
use alloc::vec::Vec;

/// The bits behind its end are clear.
#[derive(Debug, Default)]
pub(super) struct Bits(Vec<u64>);

impl Bits {
    /// Those of the first so many records are set.
    pub(super) fn below(end: u32) -> Bits {
        let mut words = vec![u64::MAX; end as usize / 64];
        words.push((1 << (end % 64)) - 1);
        Bits(words)
    }

    #[inline]
    pub(super) fn has(&self, at: u32) -> bool {
        self.word(at / 64) >> (at % 64) & 1 == 1
    }

    #[inline]
    pub(super) fn set(&mut self, at: u32) {
        let word = at as usize / 64;
        if word >= self.0.len() {
            self.0.resize(word + 1, 0);
        }
        self.0[word] |= 1 << (at % 64);
    }

    #[inline]
    pub(super) fn clear(&mut self, at: u32) {
        if let Some(word) = self.0.get_mut(at as usize / 64) {
            *word &= !(1 << (at % 64));
        }
    }

    /// The first record in a range whose bit is set.
    #[inline]
    pub(super) fn first_in(&self, from: u32, end: u32) -> Option<u32> {
        let mut at = from;
        while at < end {
            let rest = self.word(at / 64) >> (at % 64);
            if rest != 0 {
                return Some(at + rest.trailing_zeros()).filter(|found| *found < end);
            }
            at = (at / 64 + 1) * 64;
        }
        None
    }

    #[inline]
    fn word(&self, number: u32) -> u64 {
        self.0.get(number as usize).copied().unwrap_or(0)
    }
}
