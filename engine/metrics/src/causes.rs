//! The causes of faults, on their way from the core where an event has run to the one that keeps it (I12).

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// By slot and key. A core takes the lock only for a fault.
#[derive(Debug, Default)]
pub struct Causes(Mutex<BTreeMap<(u64, u128), String>>);

impl Causes {
    /// Nobody takes that of a query outside the log, so the oldest ones go.
    pub fn add(&self, slot: u64, key: u128, text: String) {
        let mut causes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        causes.entry((slot, key)).or_insert(text);
        if causes.len() > CAUSES_MAX {
            causes.pop_first();
        }
    }

    /// Removes one.
    pub fn take(&self, slot: u64, key: u128) -> Option<String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&(slot, key))
    }
}

/// The events of two whole stripes.
const CAUSES_MAX: usize = 1 << 14;
