//! What Federation tells, and what it is asked to do outside.

use alloc::vec::Vec;

use assize_wal::BlockBuffer;
use assize_wire::peer::{CheckpointRecord, ControlMessage, Generation, Lane, PeerPorts, ShardMessage};
use assize_wire::{LogicVersion, ReplicaId, ShardId, Speaks};

use crate::notices::{Loss, RefusedPeer};

/// What happened between this replica and its peers, in the order in which it did.
#[derive(Debug)]
pub(crate) enum FederationEvent {
    /// A lane to a peer can be used. Nothing sent before it arrives.
    Connected {
        /// The peer, which has proved the secret.
        peer: ReplicaId,
        /// The lane.
        lane: Lane,
        /// Its disk, the last one that was met (R3).
        generation: Generation,
        /// What it shares with others when it fails (C1).
        failure_domain: u64,
        /// The versions of the domains' logic that its program has (R5).
        logic: Vec<LogicVersion>,
        /// The versions of the engine that it speaks (V1).
        speaks: Speaks,
        /// Where others than its peers reach it.
        ports: PeerPorts,
    },
    /// A connected lane is gone, with whatever was on its way; it is made again without being asked.
    Disconnected {
        /// The peer.
        peer: ReplicaId,
        /// The lane.
        lane: Lane,
        /// Why.
        why: Loss,
    },
    /// A connected peer's control core says this. The messages of a lane come in the order in which they were sent.
    Control { peer: ReplicaId, message: ControlMessage },
    /// The same shard of a connected peer says this.
    Shard { peer: ReplicaId, shard: ShardId, message: ShardMessage<BlockBuffer> },
    /// A peer says that it knows another disk of this replica (R8). It has proved nothing.
    DiskRefused(ReplicaId),
    /// A connection was refused, for the operator. The same reason is told once in a while only.
    Refused(RefusedPeer),
}

/// A record of a peer's checkpoint, as the payload of one to be logged.
pub(crate) type PartReceived = CheckpointRecord<BlockBuffer>;

/// What became of a message to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub(crate) enum Sent {
    /// It will be sent, in order, unless the connection is lost.
    Queued,
    /// There is no connection. It is dropped.
    NotConnected,
    /// The peer does not take what waits for it. The message is dropped: it is asked for, or said again.
    Full,
}

/// A connection to be made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dial {
    /// To which replica.
    pub peer: ReplicaId,
    /// For what.
    pub lane: Lane,
    /// To the peer's base port plus this.
    pub core_offset: u16,
}
