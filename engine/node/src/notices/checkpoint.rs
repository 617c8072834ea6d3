//! How a checkpoint ended.

use alloc::string::String;

use assize_wire::{ReplicaId, Slot};

/// How a checkpoint ended, for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckpointEnd {
    /// Its slot.
    pub slot: Slot,
    /// Entities and keys of all shards; or why the one before it stays active.
    pub result: Result<(u64, u64), CheckpointFailure>,
}

/// Why a checkpoint came to nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckpointFailure {
    /// A part of it failed here.
    #[error("{0}")]
    Part(String),
    /// What a peer sent of it is not what was reported (C7).
    #[error(
        "what replica {from} sent of it is not what was reported: {reason}. Its memory or this machine's is not \
         to be trusted"
    )]
    SentWrong {
        /// The peer that sent the last of it.
        from: ReplicaId,
        /// What showed it.
        reason: String,
    },
    /// It was whole, and too few replicas had reported the same when the next one began (C7).
    #[error(
        "{reports} replicas had reported their digests of it when the next one began, too few for it to count"
    )]
    Unreported {
        /// How many had reported any.
        reports: usize,
    },
}
