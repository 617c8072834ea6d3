//! What two replicas say to each other once each has proved itself: on the control lane the Dockets' messages and
//! what checkpoints came to, on a shard's lane stripes and copies.

use alloc::vec::Vec;

use super::checkpoint::{CheckpointRecord, CheckpointTold};
use super::frame::{Said, write_message_frame};
use super::{
    Datum, DocketMessage, Fitness, Generations, Meeting, PeerFrame, PeerKind, PeerMessageError, RecordCopy,
    ShardNews, archive,
};
use crate::limits::{PEER_PART_BYTES_MAX, STRIPE_BYTES_MAX};
use crate::manifest::ChosenList;
use crate::{EngineVersion, Hash, Slot};

/// One message between replicas. A stripe's bytes stay where they were received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerMessage<'a> {
    /// On the control lane.
    Control(ControlMessage),
    /// On the lane of a shard.
    Shard(ShardMessage<&'a [u8]>),
}

/// What the control cores of two replicas say to each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ControlMessage {
    /// Between Dockets.
    Docket {
        /// The sender's wall clock as it sent this, in nanoseconds since the Unix epoch (P13).
        clock_ns: u64,
        /// What the sender knew of the disks of all replicas (R3).
        generations: Generations,
        /// The message.
        message: DocketMessage,
    },
    /// What became of the checkpoint after `slot` here (C7).
    Checkpoint(CheckpointTold),
    /// Tell me that of this slot.
    CheckpointWanted(Slot),
    /// My logs have no room for what is accepted; a checkpoint would make some.
    ShortOfRoom,
    /// Our number, as my disk has it.
    Meeting(Meeting),
    /// The newest list that I know (M5).
    List(ChosenList),
    /// I lead, and want to change the list: how do you stand?
    FitnessWanted,
    /// The answer.
    Fitness(Fitness),
}

/// What the same shard of two replicas says. `B` holds the bytes of a stripe or a record: borrowed on the wire, and
/// owned once they are received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardMessage<B> {
    /// A sealed stripe. What is wrong inside it is found by those who evaluate it (D4).
    Stripe {
        /// Its bytes, at most [`STRIPE_BYTES_MAX`].
        bytes: B,
    },
    /// Send me the stripe of this hash.
    StripeWanted(Hash),
    /// I do not have the stripe of this hash; ask another.
    StripeMissing(Hash),
    /// For each slot the digest of the outcomes of this shard's stripe, at most
    /// [`PEER_COPIES_MAX`](crate::limits::PEER_COPIES_MAX).
    Copies(Vec<(Slot, Hash)>),
    /// Send me your digests of these slots.
    CopiesWanted {
        /// The first slot.
        from: Slot,
        /// The last.
        through: Slot,
    },
    /// Digests of this shard's slots below this one are not kept here any more, so they cannot be sent.
    CopiesGone {
        /// The first slot whose digest may be asked for.
        below: Slot,
    },
    /// The sender's outcomes of this shard's stripe in a slot are not those that others agree on (C6).
    EventDigests {
        /// The slot.
        slot: Slot,
        /// For each event of the stripe the digest of its outcome and of what it changed, at most
        /// [`STRIPE_EVENTS_MAX`](crate::limits::STRIPE_EVENTS_MAX).
        digests: Vec<Hash>,
    },
    /// The first event of a stripe that differs, as the sender evaluated it.
    EventDiffers {
        /// The slot.
        slot: Slot,
        /// The event's index in the stripe.
        index: u32,
        /// Its outcome, and what it changed, at most
        /// [`LARGE_PIECE_BYTES_MAX`](crate::large::LARGE_PIECE_BYTES_MAX) bytes.
        piece: Vec<u8>,
    },
    /// Send me this record of your part of your active checkpoint.
    PartWanted {
        /// The checkpoint's slot.
        slot: Slot,
        /// Counts the part's records, from 0.
        index: u64,
    },
    /// The record that was asked for.
    Part(CheckpointRecord<B>),
    /// Send me your record that has this.
    RecordWanted(Datum),
    /// The answer.
    Record(RecordCopy<B>),
    /// How the sender gets on.
    News(ShardNews),
}

impl ControlMessage {
    fn kind(&self) -> PeerKind {
        match self {
            ControlMessage::Docket { .. } => PeerKind::Docket,
            ControlMessage::Checkpoint(_) => PeerKind::Checkpoint,
            ControlMessage::CheckpointWanted(_) => PeerKind::CheckpointWanted,
            ControlMessage::ShortOfRoom => PeerKind::ShortOfRoom,
            ControlMessage::Meeting(_) => PeerKind::Meeting,
            ControlMessage::List(_) => PeerKind::List,
            ControlMessage::FitnessWanted | ControlMessage::Fitness(_) => PeerKind::Fitness,
        }
    }
}

impl<B> ShardMessage<B> {
    fn kind(&self) -> PeerKind {
        match self {
            ShardMessage::Stripe { .. } => PeerKind::Stripe,
            ShardMessage::StripeWanted(_) => PeerKind::StripeWanted,
            ShardMessage::StripeMissing(_) => PeerKind::StripeMissing,
            ShardMessage::Copies(_) => PeerKind::Copies,
            ShardMessage::CopiesWanted { .. } => PeerKind::CopiesWanted,
            ShardMessage::CopiesGone { .. } => PeerKind::CopiesGone,
            ShardMessage::EventDigests { .. } => PeerKind::EventDigests,
            ShardMessage::EventDiffers { .. } => PeerKind::EventDiffers,
            ShardMessage::PartWanted { .. } => PeerKind::PartWanted,
            ShardMessage::Part(_) => PeerKind::Part,
            ShardMessage::RecordWanted(_) => PeerKind::RecordWanted,
            ShardMessage::Record(_) => PeerKind::Record,
            ShardMessage::News(_) => PeerKind::News,
        }
    }

    /// The same message with its bytes, if it has any, held in another way.
    pub fn map_bytes<C>(self, hold: impl FnOnce(B) -> C) -> ShardMessage<C> {
        match self {
            Self::Stripe { bytes } => ShardMessage::Stripe { bytes: hold(bytes) },
            Self::Part(CheckpointRecord { slot, index, item, bytes }) => {
                ShardMessage::Part(CheckpointRecord { slot, index, item, bytes: hold(bytes) })
            }
            Self::Record(RecordCopy { of, is_guess, bytes }) => {
                ShardMessage::Record(RecordCopy { of, is_guess, bytes: hold(bytes) })
            }
            Self::RecordWanted(datum) => ShardMessage::RecordWanted(datum),
            Self::News(news) => ShardMessage::News(news),
            Self::StripeWanted(hash) => ShardMessage::StripeWanted(hash),
            Self::StripeMissing(hash) => ShardMessage::StripeMissing(hash),
            Self::Copies(copies) => ShardMessage::Copies(copies),
            Self::CopiesWanted { from, through } => ShardMessage::CopiesWanted { from, through },
            Self::CopiesGone { below } => ShardMessage::CopiesGone { below },
            Self::EventDigests { slot, digests } => ShardMessage::EventDigests { slot, digests },
            Self::EventDiffers { slot, index, piece } => ShardMessage::EventDiffers { slot, index, piece },
            Self::PartWanted { slot, index } => ShardMessage::PartWanted { slot, index },
        }
    }
}

impl<'a> PeerMessage<'a> {
    /// The kind of its frame.
    #[must_use]
    pub fn kind(&self) -> PeerKind {
        match self {
            PeerMessage::Control(message) => message.kind(),
            PeerMessage::Shard(message) => message.kind(),
        }
    }

    /// The bytes that go as they are, behind everything else.
    #[must_use]
    pub fn tail(&self) -> &'a [u8] {
        match self {
            PeerMessage::Shard(ShardMessage::Stripe { bytes })
            | PeerMessage::Shard(ShardMessage::Record(RecordCopy { bytes, .. }))
            | PeerMessage::Shard(ShardMessage::Part(CheckpointRecord { bytes, .. })) => bytes,
            _ => &[],
        }
    }

    /// Appends its frame, as `version` says it.
    ///
    /// # Panics
    /// When it is over a bound of its kind: the caller's own broken promise.
    pub fn encode(&self, version: EngineVersion, out: &mut Vec<u8>) {
        let (kind, tail) = (self.kind(), self.tail());
        let most = tail_bytes_max(kind);
        assert!(tail.len() <= most, "{} bytes of a {kind:?}; it has {most} at most", tail.len());
        write_message_frame(out, Said { version, kind, tail }, |out| archive::write(self, version, out));
    }

    /// Reads what a frame carries.
    ///
    /// # Errors
    /// [`PeerMessageError`]
    pub fn parse(frame: &PeerFrame<'a>) -> Result<PeerMessage<'a>, PeerMessageError> {
        let PeerFrame { version, kind, payload, tail } = *frame;
        if kind.is_greeting() {
            return Err(PeerMessageError::NotAMessage { kind });
        }
        let read = |bytes: &[u8]| {
            archive::read(bytes, version, tail).ok_or(PeerMessageError::NotAnArchive { kind })?
        };
        // Receive buffers and frames begin at multiples of 16, as archives must. One that does not is moved there.
        let message = match payload.as_ptr().align_offset(ARCHIVE_ALIGN) {
            0 => read(payload),
            _ => {
                let mut aligned = rkyv::util::AlignedVec::<ARCHIVE_ALIGN>::with_capacity(payload.len());
                aligned.extend_from_slice(payload);
                read(&aligned)
            }
        }?;
        if message.kind() != kind {
            return Err(PeerMessageError::NotAMessage { kind: message.kind() });
        }
        Ok(message)
    }
}

/// The longest tail of a frame of this kind.
pub(super) fn tail_bytes_max(kind: PeerKind) -> usize {
    match kind {
        PeerKind::Stripe => STRIPE_BYTES_MAX,
        PeerKind::Part | PeerKind::Record => PEER_PART_BYTES_MAX,
        _ => 0,
    }
}

/// Archives begin at multiples of this.
const ARCHIVE_ALIGN: usize = 16;
