//! The table of keys grows without a pause (V11).
//!
//! Copying the keys into a larger ring would stop every replica at the same slot, for seconds. So none is copied: the
//! old table stays as it is until its keys have expired, and new keys go to a new one. Even clearing a large index
//! takes too long for one step. So a small table serves while that is done, a part with each stripe.

use alloc::vec;
use alloc::vec::Vec;

use assize_wire::EventKey;
use assize_wire::limits::STRIPE_EVENTS_MAX;

use super::Warden;
use super::entry::{ENTRY_WORDS, Entry};
use crate::index::{Clearing, Index};
use crate::limits::WINDOW_SLOTS_MAX;

/// What there is beside the table while it grows.
#[derive(Default)]
pub(super) struct Growth {
    /// The index of the next table, and how many more stripes may come before it is needed.
    next: Option<(Clearing, u32)>,
    /// The oldest first. Their entries are numbered below those of the present table.
    pub(super) older: Vec<Older>,
}

/// A table that takes no more keys. Its fields are those of the [`Warden`].
pub(super) struct Older {
    ring: Vec<[u64; ENTRY_WORDS]>,
    index: Index,
    first: u64,
    next: u64,
    lap: u64,
    /// Stripes that began after its last key had expired.
    unused_for: u64,
}

impl Older {
    fn position(&self, number: u64) -> usize {
        ((number + self.ring.len() as u64 - self.lap) % self.ring.len() as u64) as usize
    }

    fn find(&self, hash: u64, key: EventKey) -> Option<u64> {
        let position = self.index.find(hash, |at| Entry::from_words(self.ring[at as usize]).key() == key)?;
        let number = self.lap + u64::from(position);
        Some(if number < self.next { number } else { number - self.ring.len() as u64 })
    }
}

impl Growth {
    /// The number of the key's newest entry in the older tables.
    #[cold]
    pub(super) fn find(&self, hash: u64, key: EventKey) -> Option<u64> {
        self.older.iter().rev().find_map(|older| older.find(hash, key))
    }

    /// The entry with this number, if an older table has it.
    #[cold]
    pub(super) fn entry(&self, number: u64) -> Option<Entry> {
        let older = self.older.iter().find(|older| (older.first..older.next).contains(&number))?;
        Some(Entry::from_words(older.ring[older.position(number)]))
    }

    /// The same, to be changed.
    #[cold]
    pub(super) fn words(&mut self, number: u64) -> Option<&mut [u64; ENTRY_WORDS]> {
        let older = self.older.iter_mut().find(|older| (older.first..older.next).contains(&number))?;
        let position = older.position(number);
        Some(&mut older.ring[position])
    }
}

impl Warden {
    /// From the next stripe on so many keys may be live. A lower number changes nothing (V10).
    pub fn raise_capacity(&mut self, capacity: u32) {
        if u64::from(capacity) <= self.capacity {
            return;
        }
        self.capacity = capacity.into();
        let entries = Warden::entries(capacity) as u32;
        if entries <= INTERIM_ENTRIES {
            self.growth.next = None;
            self.go_on_with(Index::new(entries));
        } else {
            self.growth.next = Some((Clearing::new(entries), INTERIM_STRIPES));
            self.go_on_with(Index::new(INTERIM_ENTRIES));
        }
    }

    /// The same before the keys of a checkpoint are taken up, which come all at once.
    pub(crate) fn restore_capacity(&mut self, capacity: u32) {
        self.raise_capacity(capacity);
        if let Some((clearing, _)) = self.growth.next.take() {
            self.go_on_with(clearing.finish());
        }
    }

    /// Before each stripe.
    pub(super) fn step_growth(&mut self) {
        if let Some((clearing, _)) = self.growth.next.take_if(|(_, stripes)| *stripes == 0) {
            self.go_on_with(clearing.finish());
        }
        if let Some((clearing, stripes)) = &mut self.growth.next {
            clearing.step(*stripes);
            *stripes -= 1;
        }
        let (live, is_saving) = (self.live, self.saving.is_some());
        self.growth.older.retain_mut(|older| {
            older.unused_for += u64::from(older.next <= live);
            // Stripes that were checked and have not run may still refer to its entries, and so may a checkpoint.
            older.unused_for <= WINDOW_SLOTS_MAX || is_saving
        });
    }

    fn go_on_with(&mut self, index: Index) {
        let ring = core::mem::replace(&mut self.ring, vec![[0; ENTRY_WORDS]; index.positions() as usize]);
        let (index, first, next) = (core::mem::replace(&mut self.index, index), self.first, self.next);
        if first < next {
            self.growth.older.push(Older { ring, index, first, next, lap: self.lap, unused_for: 0 });
        }
        (self.first, self.lap) = (next, next);
    }
}

/// So many stripes come while the large index is cleared. The small table holds all their keys.
const INTERIM_STRIPES: u32 = 32;
const INTERIM_ENTRIES: u32 = INTERIM_STRIPES * STRIPE_EVENTS_MAX as u32;
