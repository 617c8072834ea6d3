//! The shards of a replica share the memory for entities by need (G29).
//!
//! With partitions one shard may have nearly all entities. So each shard keeps a quarter of its budget, and gives the
//! rest to a pool. It takes from there as it fills. What it has taken it keeps until the next start, because the slab
//! of records never shrinks.

use core::sync::atomic::AtomicU64;
use core::sync::atomic::Ordering::Relaxed;

/// Records of the cache that no shard has taken. It decides only when an event runs, so any core may take at any time.
#[derive(Debug, Default)]
pub struct MemoryPool(AtomicU64);

impl MemoryPool {
    pub(super) fn give(&self, records: u32) {
        self.0.fetch_add(records.into(), Relaxed);
    }

    /// So many records, or all that are left.
    pub(super) fn take(&self, wanted: u32) -> u32 {
        let before = self
            .0
            .fetch_update(Relaxed, Relaxed, |left| (left > 0).then(|| left.saturating_sub(wanted.into())));
        before.map_or(0, |left| left.min(wanted.into()) as u32)
    }
}
