//! Which peers get TCP for a while, for all cores of a replica. An operator reads one line when RDMA to a peer begins
//! to work and one when it fails, however many links and attempts there are (Q8).

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use assize_wire::ReplicaId;

/// After a failure no link offers RDMA to that peer for so long.
const PAUSE: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug)]
enum Known {
    Works,
    FailedAt(Instant),
}

/// What is known of RDMA to each peer.
#[derive(Debug, Default)]
pub(crate) struct Pauses(Mutex<BTreeMap<ReplicaId, Known>>);

impl Pauses {
    pub(crate) fn is_paused(&self, peer: ReplicaId) -> bool {
        matches!(self.peers().get(&peer), Some(Known::FailedAt(at)) if at.elapsed() < PAUSE)
    }

    pub(crate) fn note_moved(&self, peer: ReplicaId) {
        if !self.is_paused(peer) && !matches!(self.peers().insert(peer, Known::Works), Some(Known::Works)) {
            tracing::info!(peer = peer.0, "links to a replica move to RDMA");
        }
    }

    pub(crate) fn note_failure(&self, peer: ReplicaId, why: &str) {
        if !matches!(self.peers().insert(peer, Known::FailedAt(Instant::now())), Some(Known::FailedAt(_))) {
            tracing::warn!(code = %"rdma-failed",
                peer = peer.0,
                why,
                "RDMA to a replica failed: TCP takes over, and RDMA is tried each minute"
            );
        }
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<ReplicaId, Known>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
