//! What replicas say to each other of checkpoints: what became of one (C7), and its records, for a replica whose own
//! log does not reach to where the others' begin (L6).

use crate::{Ballot, Hash, Slot, StreamTime};

/// What a replica says of a checkpoint (C7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckpointTold {
    /// The flagged slot.
    pub slot: Slot,
    /// Computed from the bytes at rest ([`crate::checkpoint::digest_of`]); never [`Hash::ZERO`]. None if the sender
    /// took no checkpoint after this slot, could not finish it, or does not know any more.
    pub digest: Option<Hash>,
    /// The sender's active checkpoint, if it has one. What is at or below its slot is gone from its log.
    pub active: Option<CheckpointOffer>,
}

/// A checkpoint that counts: `copies` replicas have reported its digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckpointOffer {
    /// It holds the state after this slot; not 0.
    pub slot: Slot,
    /// The slot's stream time.
    pub time: StreamTime,
    /// The hash of the slot's manifest.
    pub manifest: Hash,
    /// Over its heads, the time and the manifest's hash.
    pub digest: Hash,
    /// Not below the ballot under which the slot was chosen: what the sender has promised (P7).
    pub ballot: Ballot,
}

/// A record of a shard's part of a checkpoint, on its way to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckpointRecord<B> {
    /// The checkpoint's slot.
    pub slot: Slot,
    /// Counts the part's records, from 0.
    pub index: u64,
    /// What it holds.
    pub item: PartItem,
    /// The record's payload, at most [`PEER_PART_BYTES_MAX`](crate::limits::PEER_PART_BYTES_MAX); empty with
    /// [`PartItem::Gone`].
    pub bytes: B,
}

/// What a record of a part holds. They come in this order, the head last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartItem {
    /// Nothing: the sender does not have this checkpoint any more.
    Gone,
    /// A chunk of the outcome stream (W2).
    Outcomes {
        /// The first slot in it.
        first: Slot,
        /// The last one.
        last: Slot,
        /// Stream time of the last one.
        time: StreamTime,
    },
    /// Keys of the Warden.
    Keys {
        /// Number of the first.
        first: u64,
        /// Number of the one after the last.
        next: u64,
    },
    /// From version 9: a copy of the head. It says that the entities come from runs: first those of the engine, and
    /// then the others in the order of their hashes (G42).
    Runs,
    /// Entities.
    Entities {
        /// Counts the records of entities, from 0.
        number: u64,
    },
    /// The head: the part is complete.
    Head {
        /// How many records of entities there are.
        records: u64,
    },
}
