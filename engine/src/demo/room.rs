//! Ends the demo's load before it fills the replicas, as it would on a small disk or a very fast host.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use assize_tools::load::LoadPlan;

/// Runs the plan, and stops it in good order after `events_max` events. Also returns whether it came to that.
pub(super) fn within<T>(events_max: u64, mut plan: LoadPlan, run: impl FnOnce(&LoadPlan) -> T) -> (T, bool) {
    // The quota only counts here. It does so once a request, so the load's threads hardly meet at it.
    let left = Arc::clone(plan.quota.insert(Arc::new(AtomicU64::new(u64::MAX))));
    let stop = Arc::clone(plan.stop.get_or_insert_default());
    let (running, ended) = mpsc::channel::<()>();
    let watch = thread::spawn(move || {
        while ended.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
            if u64::MAX - left.load(Ordering::Relaxed) > events_max {
                return !stop.swap(true, Ordering::Relaxed);
            }
        }
        false
    });
    let ran = run(&plan);
    drop(running);
    (ran, watch.join().is_ok_and(|filled| filled))
}

/// The capacities have a tenth to spare, which is about a second of the load.
const LOOK_EVERY: Duration = Duration::from_millis(50);
