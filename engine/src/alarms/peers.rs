//! What an operator reads of the connections between replicas: a line when all of a peer's stand, and when they no
//! longer do; each lane by itself is for developers.

use std::collections::BTreeMap;

use assize_node::{PeerNotice, RefusedPeer};
use assize_wire::{Members, ReplicaId};

use crate::config::Agreed;

/// Counts the lanes that stand, by peer.
pub(crate) struct PeerLog {
    connected: BTreeMap<ReplicaId, usize>,
    lanes: usize,
}

impl PeerLog {
    pub(crate) fn new(agreed: &Agreed) -> PeerLog {
        // A lane for each shard, and the Docket's.
        PeerLog { connected: BTreeMap::new(), lanes: usize::from(agreed.shard_count) + 1 }
    }

    pub(crate) fn log(&mut self, notice: &PeerNotice, members: &Members) {
        match notice {
            PeerNotice::Connected { peer, lane, .. } => {
                tracing::debug!(peer = peer.0, %lane, "a lane is connected");
                let connected = self.connected.entry(*peer).or_default();
                *connected += 1;
                if *connected == self.lanes {
                    tracing::info!(peer = peer.0, lanes = self.lanes, "connected to a replica");
                }
            }
            PeerNotice::Disconnected { peer, lane, why } => {
                tracing::debug!(peer = peer.0, %lane, ?why, "a lane is lost");
                let connected = self.connected.entry(*peer).or_default();
                if *connected == self.lanes && members.all.has(*peer) {
                    tracing::warn!(
                        code = %"peer-lost", peer = peer.0,
                        ?why,
                        "the connection to a replica is lost: it is made again"
                    );
                }
                *connected -= 1;
            }
            PeerNotice::BadEvent { peer, shard } => {
                tracing::error!(
                    code = %"peer-bad-bytes", peer = peer.0,
                    shard = shard.0,
                    "a replica sent bytes that are not a valid evaluated event"
                );
            }
            PeerNotice::BadStripe { peer, shard } => {
                tracing::error!(
                    code = %"peer-bad-bytes", peer = peer.0,
                    shard = shard.0,
                    "a replica sent bytes that are not a valid batch"
                );
            }
            PeerNotice::Refused(RefusedPeer { peer, lane, by_peer, refused }) => {
                let (peer, lane) = (peer.map(|peer| peer.0), lane.map(|lane| lane.to_string()));
                let (code, text) = (refused.code, &refused.text);
                if *by_peer {
                    tracing::warn!(peer, lane, ?code, text, "a replica refuses to be connected");
                } else {
                    tracing::warn!(peer, lane, ?code, text, "a connection between replicas was refused");
                }
            }
        }
    }
}
