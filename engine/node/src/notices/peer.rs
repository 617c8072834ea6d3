//! What happens to the connections between replicas.

use assize_wire::peer::{Lane, PeerPorts, PeerRefused};
use assize_wire::{ReplicaId, ShardId};

/// What an operator is told of connections between replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerNotice {
    /// A lane to a peer can be used.
    Connected {
        /// The peer.
        peer: ReplicaId,
        /// The lane.
        lane: Lane,
        /// Where others than its peers reach it.
        ports: PeerPorts,
    },
    /// A lane to a peer is lost; it is made again without being asked.
    Disconnected {
        /// The peer.
        peer: ReplicaId,
        /// The lane.
        lane: Lane,
        /// Why.
        why: Loss,
    },
    /// A connection was refused.
    Refused(RefusedPeer),
    /// A peer sent bytes as an event that it evaluated, of a shard, which are none. They were dropped.
    BadEvent {
        /// The peer.
        peer: ReplicaId,
        /// The shard.
        shard: ShardId,
    },
    /// A peer sent bytes as a stripe of a shard which are none. They were dropped.
    BadStripe {
        /// The peer.
        peer: ReplicaId,
        /// The shard.
        shard: ShardId,
    },
}

/// A connection between replicas that was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefusedPeer {
    /// Which replica the other says it is, or is meant to be, if that much is known. It has proved nothing.
    pub peer: Option<ReplicaId>,
    /// The lane, if it is known.
    pub lane: Option<Lane>,
    /// Whether the other refused this replica, and not this replica the other.
    pub by_peer: bool,
    /// Why. Of the other's making if it refused.
    pub refused: PeerRefused,
}

/// Why a connected lane was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// The connection was closed, or broke.
    Closed,
    /// Nothing came for too long.
    Silent,
    /// The peer has made a newer connection.
    Replaced,
    /// The list has dropped the peer.
    Dropped,
    /// One side refused what the other sent.
    Refused,
}
