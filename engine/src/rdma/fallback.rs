//! Which peers get TCP for a while, for all cores of a replica. An operator reads one line when RDMA to a peer begins
//! to work and one when it fails, however many links and attempts there are (Q8).

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use assize_wire::ReplicaId;

/// After a failure no link offers RDMA to that peer for so long. Failures in a row double it.
const PAUSE: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, Default)]
struct Known {
    /// What the last line said.
    works: Option<bool>,
    /// When the last pause began, and its length.
    pause: Option<(Instant, Duration)>,
}

impl Known {
    fn fail(&mut self, now: Instant) {
        self.pause = match self.pause {
            // Another link tells of the same failure.
            Some((began, length)) if now < began + length => self.pause,
            Some((began, length)) if now < began + length + PAUSE => {
                Some((now, (2 * length).min(16 * PAUSE)))
            }
            _ => Some((now, PAUSE)),
        };
    }
}

/// What is known of RDMA to each peer.
#[derive(Debug, Default)]
pub(crate) struct Pauses(Mutex<BTreeMap<ReplicaId, Known>>);

impl Pauses {
    pub(crate) fn is_paused(&self, peer: ReplicaId) -> bool {
        matches!(self.peers().get(&peer), Some(Known { pause: Some((began, length)), .. }) if began.elapsed() < *length)
    }

    pub(crate) fn note_moved(&self, peer: ReplicaId) {
        if !self.is_paused(peer) && self.peers().entry(peer).or_default().works.replace(true) != Some(true) {
            tracing::info!(peer = peer.0, "links to a replica move to RDMA");
        }
    }

    pub(crate) fn note_failure(&self, peer: ReplicaId, why: &str) {
        self.peers().entry(peer).or_default().fail(Instant::now());
        if self.peers().entry(peer).or_default().works.replace(false) != Some(false) {
            tracing::warn!(code = %"rdma-failed",
                peer = peer.0,
                why,
                "RDMA to a replica failed: TCP takes over, and RDMA is tried again in a minute or more"
            );
        }
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<ReplicaId, Known>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn q8_failures_in_a_row_double_the_pause() {
        let (mut known, start) = (Known::default(), Instant::now());
        let pauses = [0, 1, 62, 184, 9_000].map(|second| {
            known.fail(start + Duration::from_secs(second));
            known.pause.unwrap().1.as_secs()
        });
        assert_eq!(pauses, [60, 60, 120, 240, 60]);
    }
}
