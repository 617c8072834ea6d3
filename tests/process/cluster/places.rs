//! How many clusters share the machine. With too many, replicas wait so long for a CPU that their peers take them for
//! gone, and one that starts again never catches up with the load.

use std::sync::{Condvar, Mutex};

/// One of the few places for a cluster.
pub(crate) struct ClusterPlace {
    share: usize,
}

impl ClusterPlace {
    /// For a cluster that gets few events.
    pub(crate) fn take() -> ClusterPlace {
        ClusterPlace::of(1)
    }

    /// For a cluster under a steady load, which keeps two slow CPUs busy. Those have room for one such cluster.
    pub(crate) fn for_load() -> ClusterPlace {
        ClusterPlace::of(2)
    }

    fn of(share: usize) -> ClusterPlace {
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        let (room, (taken, freed)) = (cpus.max(2) + 1, &TAKEN);
        *freed.wait_while(taken.lock().unwrap(), |taken| *taken + share > room).unwrap() += share;
        ClusterPlace { share }
    }
}

impl Drop for ClusterPlace {
    fn drop(&mut self) {
        *TAKEN.0.lock().unwrap() -= self.share;
        TAKEN.1.notify_all();
    }
}

static TAKEN: (Mutex<usize>, Condvar) = (Mutex::new(0), Condvar::new());
