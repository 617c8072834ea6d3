//! A bound that all threads share without a lock (B35). Nobody waits for it, and a semaphore would lock at each return.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// How many places are free.
#[derive(Clone, Debug)]
pub(crate) struct Quota(Arc<AtomicUsize>);

/// So many of them, until this is dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    of: Quota,
    count: usize,
}

impl Quota {
    pub(crate) fn new(count: usize) -> Quota {
        Quota(Arc::new(AtomicUsize::new(count)))
    }

    /// All of them, or none.
    pub(crate) fn take(&self, count: usize) -> Option<Permit> {
        self.0.fetch_update(Relaxed, Relaxed, |free| free.checked_sub(count)).ok()?;
        Some(Permit { of: self.clone(), count })
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.of.0.fetch_add(self.count, Relaxed);
    }
}
