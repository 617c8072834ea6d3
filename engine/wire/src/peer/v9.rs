//! What replicas say in version 9: all that version 8 says, and that a part comes from runs.

use rkyv::rancor::Failure;
use rkyv::{Archive, Serialize};

use super::{CheckpointRecord, PartItem, PeerMessage, PeerMessageError, ShardMessage, v7, v8};
use crate::Slot;

/// One message.
#[derive(Archive, Serialize)]
pub(super) enum Message<'a> {
    AsBefore(v8::Message<'a>),
    PartFromRuns { slot: u64, index: u64 },
}

impl<'a> Message<'a> {
    pub(super) fn of(message: &'a PeerMessage<'_>, parts: &'a v7::Parts) -> Message<'a> {
        match *message {
            PeerMessage::Shard(ShardMessage::Part(CheckpointRecord {
                slot,
                index,
                item: PartItem::Runs,
                ..
            })) => Message::PartFromRuns { slot: slot.0, index },
            _ => Message::AsBefore(v8::Message::of(message, parts)),
        }
    }
}

impl ArchivedMessage<'_> {
    /// As [`v7::ArchivedMessage::read`].
    pub(super) fn read<'t>(&self, tail: &'t [u8]) -> Result<PeerMessage<'t>, PeerMessageError> {
        match self {
            ArchivedMessage::AsBefore(said) => said.read(tail),
            ArchivedMessage::PartFromRuns { slot, index } => {
                Ok(PeerMessage::Shard(ShardMessage::Part(CheckpointRecord {
                    slot: Slot(slot.into()),
                    index: index.into(),
                    item: PartItem::Runs,
                    bytes: tail,
                })))
            }
        }
    }
}

/// As [`v7::access`].
pub(super) fn access(archive: &[u8]) -> Option<&ArchivedMessage<'_>> {
    rkyv::api::low::access::<ArchivedMessage<'_>, Failure>(archive).ok()
}
