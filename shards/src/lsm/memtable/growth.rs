//! The index of entities grows with them, a little with each new record.
//!
//! An index for the whole capacity spreads few entities over many megabytes, so that every look-up misses the cache. An
//! index that doubles in one go stops the core for as long as that takes. So it doubles in two stages:
//! 1. While the last eighth of the index fills, the next one's memory is cleared.
//! 2. When the index is full, the next one takes its place, and each new record brings some old ones over. Until then
//!    those are found in the old index, which no longer changes.

use super::entities::{Entities, FLAGS, IN_USE};
use crate::index::{Clearing, Index, POSITIONS_MAX};

/// What there is beside the index while it grows.
#[derive(Default)]
pub(super) struct Growth {
    next: Option<Clearing>,
    /// The index before, and the first record that was not brought over. It still names records that were given up.
    pub(super) old: Option<(Index, u32)>,
}

/// The positions of the first index: doubling it leads to the capacity, or just beyond.
pub(super) fn first_positions(capacity: u32) -> u32 {
    let mut positions = capacity;
    while positions > FIRST_POSITIONS_MAX {
        positions = positions.div_ceil(2);
    }
    positions
}

impl Entities {
    /// One step, before a record is used for the first time. The index has a position for that record afterwards.
    pub(super) fn grow(&mut self) {
        let positions = self.index.positions();
        let left = positions - self.fresh;
        if left <= positions / 8 {
            let next = &mut self.growth.next;
            let clearing = next.get_or_insert_with(|| Clearing::new((positions * 2).min(POSITIONS_MAX)));
            clearing.step(left);
            if let Some(cleared) = next.take_if(|_| left == 0) {
                assert!(
                    self.growth.old.is_none(),
                    "an index of {positions} is full before it has all records"
                );
                self.growth.old = Some((core::mem::replace(&mut self.index, cleared.finish()), 0));
            }
        }
        self.bring_over(BROUGHT_OVER);
    }

    /// A slot has ended. Few records may come, and each look-up in vain asks both indexes until the old one is gone.
    pub(crate) fn grow_between_slots(&mut self) {
        self.bring_over(BROUGHT_OVER_FOR_A_SLOT);
    }

    #[inline]
    fn bring_over(&mut self, records: u32) {
        let Some((old, first)) = self.growth.old.take() else { return };
        let end = old.positions().min(first + records);
        // A record that was used again since is in the new index already.
        for at in first..end {
            let hash = self.hash(self.name(at));
            if self.record(at)[FLAGS] & IN_USE != 0 && self.index.find(hash, |found| found == at).is_none() {
                self.index.insert(hash, at);
            }
        }
        (end..old.positions().min(end + BROUGHT_OVER))
            .for_each(|at| self.index.prefetch(self.hash(self.name(at))));
        self.growth.old = (end < old.positions()).then_some((old, end));
    }
}

/// An index of this many positions takes 256 KiB.
const FIRST_POSITIONS_MAX: u32 = 1 << 15;

/// Old records that each new one brings over.
const BROUGHT_OVER: u32 = 4;
const BROUGHT_OVER_FOR_A_SLOT: u32 = 256;
