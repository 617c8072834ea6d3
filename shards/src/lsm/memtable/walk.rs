//! The records of a range of hashes, for a walk that goes over the cache and the runs together.

use alloc::vec::Vec;
use core::ops::RangeInclusive;

use super::entities::{Entities, FLAGS, IN_USE};

impl Entities {
    /// The range that begins with these upper 32 bits of a hash, and has about so many `entities`.
    pub(crate) fn range_from(&self, from: u32, entities: u32) -> RangeInclusive<u64> {
        // An index that has emptied still takes its time.
        let all: u64 =
            (u64::from(self.records()) + self.runs.now().rows() + self.runs.history.unwritten_count())
                .max(u64::from(self.index.positions()) / 64);
        let width: u64 = ((u64::from(entities) << 32) / all.max(1)).max(1);
        let last: u64 = (u64::from(from) + width - 1).min(u32::MAX.into());
        u64::from(from) << 32..=last << 32 | u64::from(u32::MAX)
    }

    /// Every record in use whose hash lies there, once.
    pub(crate) fn records_in(&self, hashes: &RangeInclusive<u64>) -> Vec<u32> {
        let mut found: Vec<u32> = Vec::new();
        for index in [&self.index].into_iter().chain(self.growth.old.as_ref().map(|(old, _)| old)) {
            index.positions_about(*hashes.start(), *hashes.end(), &mut found);
        }
        found.sort_unstable();
        found.dedup();
        found.retain(|at| {
            self.record(*at)[FLAGS] & IN_USE != 0 && hashes.contains(&self.hash(self.name(*at)))
        });
        found
    }
}
