//! When the leader slows its clients down for a peer that cannot catch up otherwise (E5).
//!
//! A peer's first take-over costs clients nothing. If it needs another one, the log has outrun it, and each further one
//! halves their rate. Only a peer that gets on can do that, and only for a while.

use alloc::collections::BTreeMap;

use assize_wire::peer::CheckpointTold;
use assize_wire::{ReplicaId, Slot};

#[derive(Default)]
pub(super) struct Throttle {
    peers: BTreeMap<ReplicaId, Chase>,
    told: u32,
}

#[derive(Default)]
struct Chase {
    /// The newest checkpoint that it has spoken of.
    known: Slot,
    /// Take-overs since it last kept up, and when the last one ended.
    take_overs: u32,
    last_ns: u64,
    /// Until then it counts. It has twice as long as its last round took.
    until_ns: u64,
}

impl Throttle {
    /// A peer speaks of its checkpoints. It reports each of its own before that is active.
    pub(super) fn handle_told(&mut self, peer: ReplicaId, told: &CheckpointTold, now_ns: u64) {
        let active = told.active.map_or(Slot::ZERO, |active| active.slot);
        let chase = self.peers.entry(peer).or_insert(Chase { known: active, ..Chase::default() });
        if active > chase.known {
            chase.until_ns = now_ns + (2 * (now_ns - chase.last_ns)).clamp(LASTS_NS[0], LASTS_NS[1]);
            (chase.take_overs, chase.last_ns) = (chase.take_overs + 1, now_ns);
        }
        chase.known = active.max(told.digest.map_or(Slot::ZERO, |_| told.slot));
    }

    /// How often the rate is to be halved, when that changes. `is_done`: a peer has caught up, or is of no concern.
    pub(super) fn poll(&mut self, is_done: impl Fn(ReplicaId) -> bool, now_ns: u64) -> Option<u32> {
        let mut halvings = 0;
        for (peer, chase) in self.peers.iter_mut().filter(|(_, chase)| chase.take_overs > 0) {
            if is_done(*peer) {
                chase.take_overs = 0;
            } else if now_ns < chase.until_ns {
                halvings = halvings.max(chase.take_overs - 1).min(HALVINGS_MAX);
            }
        }
        (core::mem::replace(&mut self.told, halvings) != halvings).then_some(halvings)
    }
}

const HALVINGS_MAX: u32 = 6;
const LASTS_NS: [u64; 2] = [30_000_000_000, 3_600_000_000_000];

#[cfg(test)]
mod tests {
    use assize_wire::peer::CheckpointOffer;
    use assize_wire::{Ballot, Hash, StreamTime};

    use super::*;

    #[test]
    fn e5_each_take_over_after_the_first_halves_the_rate_until_the_peer_has_caught_up() {
        let mut throttle = Throttle::default();
        let mut tell = |slot, active, now_ns| {
            let (manifest, digest) = (Hash::ZERO, Hash::ZERO);
            let active = Some(CheckpointOffer {
                slot: Slot(active),
                time: StreamTime(0),
                manifest,
                digest,
                ballot: Ballot::NONE,
            });
            throttle.handle_told(
                ReplicaId(1),
                &CheckpointTold { slot: Slot(slot), digest: Some(digest), active },
                now_ns,
            );
            throttle.poll(|_| slot == 99, now_ns)
        };
        assert_eq!(
            [tell(1, 1, 0), tell(2, 1, 1), tell(2, 2, 2), tell(3, 2, 3), tell(3, 3, 4)],
            [None; 5],
            "it takes its own"
        );
        assert_eq!(
            [tell(10, 10, 5), tell(20, 20, 6), tell(20, 20, 7), tell(30, 30, 8)],
            [None, Some(1), None, Some(2)]
        );
        let later = 2 * LASTS_NS[0];
        assert_eq!(
            [tell(30, 30, later), tell(40, 40, later)],
            [Some(0), Some(3)],
            "one that stands still holds nobody back"
        );
        assert_eq!([tell(99, 40, later), tell(120, 120, later)], [Some(0), None]);
    }
}
