//! How many clusters share the machine. All their rings must fit the 8 MiB of locked memory that a login has.

use std::sync::{Condvar, Mutex};

/// One of the few places for a cluster.
pub(crate) struct ClusterPlace(());

impl ClusterPlace {
    pub(crate) fn take() -> ClusterPlace {
        let (taken, freed) = &TAKEN;
        *freed.wait_while(taken.lock().unwrap(), |taken| *taken == PLACES).unwrap() += 1;
        ClusterPlace(())
    }
}

impl Drop for ClusterPlace {
    fn drop(&mut self) {
        *TAKEN.0.lock().unwrap() -= 1;
        TAKEN.1.notify_all();
    }
}

const PLACES: usize = 5;

static TAKEN: (Mutex<usize>, Condvar) = (Mutex::new(0), Condvar::new());
