//! How a checkpoint ended.

use alloc::string::String;
use core::fmt;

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
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CheckpointFailure {
    /// A part of it failed here.
    Part(String),
    /// What a peer sent of it is not what was reported (C7).
    SentWrong {
        /// The peer that sent the last of it.
        from: ReplicaId,
        /// What showed it.
        reason: String,
    },
    /// It was whole, and too few replicas had reported the same when the next one began (C7).
    Unreported {
        /// How many had reported any.
        reports: usize,
    },
}

impl fmt::Display for CheckpointFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CheckpointFailure::Part(reason) => f.write_str(reason),
            CheckpointFailure::SentWrong { from, reason } => write!(
                f,
                "what replica {from} sent of it is not what was reported: {reason}. Its memory or this machine's is not to \
                 be trusted"
            ),
            CheckpointFailure::Unreported { reports } => write!(
                f,
                "{reports} replicas had reported their digests of it when the next one began, too few for it to count"
            ),
        }
    }
}
