//! What replicas say in version 8: all that version 7 says, and what `repair.rs` has.

use rkyv::rancor::Failure;
use rkyv::{Archive, Serialize};

use super::{Datum, PeerMessage, PeerMessageError, RecordCopy, ShardMessage, ShardNews, v7};
use crate::Slot;

/// One message.
#[derive(Archive, Serialize)]
pub(super) enum Message<'a> {
    AsBefore(v7::Message<'a>),
    RecordWanted(Place),
    Record { of: Place, is_guess: bool },
    Working,
    StripeEvents(u32),
    Sent { done: u64, total: u64 },
}

/// A [`Datum`].
#[derive(Archive, Serialize)]
pub(super) enum Place {
    Key(u64),
    Outcomes(u64),
}

impl<'a> Message<'a> {
    pub(super) fn of(message: &'a PeerMessage<'_>, parts: &'a v7::Parts) -> Message<'a> {
        let place = |datum| match datum {
            Datum::Key(number) => Place::Key(number),
            Datum::Outcomes(slot) => Place::Outcomes(slot.0),
        };
        match *message {
            PeerMessage::Shard(ShardMessage::RecordWanted(of)) => Message::RecordWanted(place(of)),
            PeerMessage::Shard(ShardMessage::Record(RecordCopy { of, is_guess, .. })) => {
                Message::Record { of: place(of), is_guess }
            }
            PeerMessage::Shard(ShardMessage::News(news)) => match news {
                ShardNews::Working => Message::Working,
                ShardNews::StripeEvents(events) => Message::StripeEvents(events),
                ShardNews::Sent { done, total } => Message::Sent { done, total },
            },
            _ => Message::AsBefore(v7::Message::of(message, parts)),
        }
    }
}

impl ArchivedMessage<'_> {
    /// As [`v7::ArchivedMessage::read`].
    pub(super) fn read<'t>(&self, tail: &'t [u8]) -> Result<PeerMessage<'t>, PeerMessageError> {
        let datum = |place: &ArchivedPlace| match *place {
            ArchivedPlace::Key(number) => Datum::Key(number.into()),
            ArchivedPlace::Outcomes(slot) => Datum::Outcomes(Slot(slot.into())),
        };
        Ok(PeerMessage::Shard(match self {
            ArchivedMessage::AsBefore(said) => return said.read(tail),
            ArchivedMessage::RecordWanted(of) => ShardMessage::RecordWanted(datum(of)),
            ArchivedMessage::Record { of, is_guess } => {
                ShardMessage::Record(RecordCopy { of: datum(of), is_guess: *is_guess, bytes: tail })
            }
            ArchivedMessage::Working => ShardMessage::News(ShardNews::Working),
            ArchivedMessage::StripeEvents(events) => {
                ShardMessage::News(ShardNews::StripeEvents(events.into()))
            }
            ArchivedMessage::Sent { done, total } => {
                ShardMessage::News(ShardNews::Sent { done: done.into(), total: total.into() })
            }
        }))
    }
}

/// As [`v7::access`].
pub(super) fn access(archive: &[u8]) -> Option<&ArchivedMessage<'_>> {
    rkyv::api::low::access::<ArchivedMessage<'_>, Failure>(archive).ok()
}
