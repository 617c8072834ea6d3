//! What two replicas say to each other once each has proved itself: on the control lane the Dockets' messages and
//! what checkpoints came to, on a shard's lane stripes and copies.

use alloc::vec::Vec;
use core::mem::MaybeUninit;

use rkyv::rancor::{Panic, Strategy};
use rkyv::ser::Serializer;
use rkyv::ser::allocator::SubAllocator;

use super::checkpoint::{CheckpointRecord, CheckpointTold};
use super::frame::{Said, write_message_frame};
use super::{DocketMessage, Generations, Meeting, PeerFrame, PeerKind, PeerMessageError, trial, v6};
use crate::limits::{PEER_PART_BYTES_MAX, PEER_SLOTS_MAX, STRIPE_BYTES_MAX};
use crate::{EngineVersion, Hash, Slot};

/// One message between replicas. A stripe's bytes stay where they were received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerMessage<'a> {
    /// Control lane: between Dockets.
    Docket {
        /// The sender's wall clock as it sent this, in nanoseconds since the Unix epoch (P13).
        clock_ns: u64,
        /// What the sender knew of the disks of all replicas (R3).
        generations: Generations,
        /// The message.
        message: DocketMessage,
    },
    /// Control lane: what became of the checkpoint after `slot` here (C7).
    Checkpoint(CheckpointTold),
    /// Control lane: tell me that of this slot.
    CheckpointWanted(Slot),
    /// Control lane: my logs have no room for what is accepted; a checkpoint would make some.
    ShortOfRoom,
    /// Control lane: our number, as my disk has it.
    Meeting(Meeting),
    /// Shard lane: a sealed stripe. What is wrong inside it is found by those who evaluate it (D4).
    Stripe {
        /// Its bytes, at most [`STRIPE_BYTES_MAX`].
        bytes: &'a [u8],
    },
    /// Shard lane: send me the stripe of this hash.
    StripeWanted(Hash),
    /// Shard lane: I do not have the stripe of this hash; ask another.
    StripeMissing(Hash),
    /// Shard lane: for each slot the digest of the outcomes of this shard's stripe, at most
    /// [`PEER_COPIES_MAX`](crate::limits::PEER_COPIES_MAX).
    Copies(Vec<(Slot, Hash)>),
    /// Shard lane: send me your digests of these slots.
    CopiesWanted {
        /// The first slot.
        from: Slot,
        /// The last.
        through: Slot,
    },
    /// Shard lane: digests of this shard's slots below this one are not kept here any more, so they cannot be sent.
    CopiesGone {
        /// The first slot whose digest may be asked for.
        below: Slot,
    },
    /// Shard lane: the sender's outcomes of this shard's stripe in a slot are not those that others agree on (C6).
    EventDigests {
        /// The slot.
        slot: Slot,
        /// For each event of the stripe the digest of its outcome and of what it changed, at most
        /// [`STRIPE_EVENTS_MAX`](crate::limits::STRIPE_EVENTS_MAX).
        digests: Vec<Hash>,
    },
    /// Shard lane: the first event of a stripe that differs, as the sender evaluated it.
    EventDiffers {
        /// The slot.
        slot: Slot,
        /// The event's index in the stripe.
        index: u32,
        /// Its outcome, and what it changed, at most
        /// [`EVENT_PIECE_BYTES_MAX`](crate::limits::EVENT_PIECE_BYTES_MAX) bytes.
        piece: Vec<u8>,
    },
    /// Shard lane: send me this record of your part of your active checkpoint.
    PartWanted {
        /// The checkpoint's slot.
        slot: Slot,
        /// Counts the part's records, from 0.
        index: u64,
    },
    /// Shard lane: the record that was asked for.
    Part(CheckpointRecord<'a>),
}

impl<'a> PeerMessage<'a> {
    /// The kind of its frame.
    #[must_use]
    pub fn kind(&self) -> PeerKind {
        match self {
            PeerMessage::Docket { .. } => PeerKind::Docket,
            PeerMessage::Checkpoint(_) => PeerKind::Checkpoint,
            PeerMessage::CheckpointWanted(_) => PeerKind::CheckpointWanted,
            PeerMessage::ShortOfRoom => PeerKind::ShortOfRoom,
            PeerMessage::Meeting(_) => PeerKind::Meeting,
            PeerMessage::Stripe { .. } => PeerKind::Stripe,
            PeerMessage::StripeWanted(_) => PeerKind::StripeWanted,
            PeerMessage::StripeMissing(_) => PeerKind::StripeMissing,
            PeerMessage::Copies(_) => PeerKind::Copies,
            PeerMessage::CopiesWanted { .. } => PeerKind::CopiesWanted,
            PeerMessage::CopiesGone { .. } => PeerKind::CopiesGone,
            PeerMessage::EventDigests { .. } => PeerKind::EventDigests,
            PeerMessage::EventDiffers { .. } => PeerKind::EventDiffers,
            PeerMessage::PartWanted { .. } => PeerKind::PartWanted,
            PeerMessage::Part(_) => PeerKind::Part,
        }
    }

    /// The bytes that go as they are, behind everything else.
    #[must_use]
    pub fn tail(&self) -> &'a [u8] {
        match self {
            PeerMessage::Stripe { bytes } | PeerMessage::Part(CheckpointRecord { bytes, .. }) => bytes,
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
        let parts = v6::Parts::of(self);
        let message = v6::Message::of(self, &parts);
        write_message_frame(out, Said { version, kind, tail }, |out| match version < EngineVersion::TRIAL {
            true => archive(&message, out),
            false => archive(&trial::Message::of(message), out),
        });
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
        let read = |archive: &[u8]| {
            let message = match version < EngineVersion::TRIAL {
                true => v6::access(archive),
                false => trial::access(archive),
            };
            message.ok_or(PeerMessageError::NotAnArchive { kind })?.read(tail)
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

/// Appends a value as the archive that a frame carries.
fn archive<'s, T>(value: &T, out: &mut Vec<u8>)
where
    T: for<'w> rkyv::Serialize<Strategy<Archiver<'w>, Panic>>,
{
    // For which variant each entry of a list is: a few bytes each.
    let mut scratch = [MaybeUninit::uninit(); SCRATCH_BYTES];
    let mut serializer = Serializer::new(out, SubAllocator::new(&mut scratch), ());
    let _ = rkyv::api::serialize_using::<_, Panic>(value, &mut serializer);
}

type Archiver<'w> = Serializer<&'w mut Vec<u8>, SubAllocator<'w>, ()>;

/// The longest tail of a frame of this kind.
pub(super) fn tail_bytes_max(kind: PeerKind) -> usize {
    match kind {
        PeerKind::Stripe => STRIPE_BYTES_MAX,
        PeerKind::Part => PEER_PART_BYTES_MAX,
        _ => 0,
    }
}

const SCRATCH_BYTES: usize = 8 * PEER_SLOTS_MAX;

/// Archives begin at multiples of this.
const ARCHIVE_ALIGN: usize = 16;
