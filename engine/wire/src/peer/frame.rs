//! The frames between replicas: a 32-byte header with a checksum over the whole frame, then a payload.
//!
//! They look like the client protocol's ([`crate::frame`]) under a magic of their own, so that a client at the wrong
//! port, or a replica at a client's, is told so by the first four bytes.

use alloc::vec::Vec;

use zerocopy::little_endian::{U16, U32};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::message::tail_bytes_max;
use crate::frame::{checksum, write_checksum};
use crate::limits::{ALIGN_BYTES, PEER_HANDSHAKE_BYTES_MAX, PEER_PAYLOAD_BYTES_MAX, padded};
use crate::{EngineVersion, Speaks};

/// What a frame between replicas carries. The numbers are part of the protocol and never change; those that are missing
/// are for kinds to come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u16)]
pub enum PeerKind {
    /// Dialer: who it is and which lane it wants.
    Hello = 1,
    /// Acceptor: who it is, with the proof that it has the secret.
    Welcome = 2,
    /// Dialer: the proof that it has the secret.
    Proof = 3,
    /// Either: why the connection is closed.
    Refused = 4,
    /// Acceptor: which core owns the lane.
    Redirect = 5,
    /// Either: the sender is there, and has nothing to say.
    Alive = 6,
    /// Control lane: a message of the Docket.
    Docket = 16,
    /// Control lane: what a checkpoint came to.
    Checkpoint = 17,
    /// Control lane: tell me what this checkpoint came to.
    CheckpointWanted = 18,
    /// Control lane: the sender's logs have no room, which only a checkpoint makes.
    ShortOfRoom = 19,
    /// Control lane: the number by which a disk shows that it was set back.
    Meeting = 20,
    /// Control lane: the newest list of members.
    List = 21,
    /// Control lane: how a member stands, or the question for that.
    Fitness = 22,
    /// Shard lane: a sealed stripe.
    Stripe = 32,
    /// Shard lane: send me this stripe.
    StripeWanted = 33,
    /// Shard lane: the stripe that was asked for is not here.
    StripeMissing = 34,
    /// Shard lane: digests of outcomes.
    Copies = 35,
    /// Shard lane: send me your digests of these slots.
    CopiesWanted = 36,
    /// Shard lane: digests of slots below this one are not kept here any more.
    CopiesGone = 37,
    /// Shard lane: the digest of each event of the sender's stripe, which is outside of those that agree.
    EventDigests = 38,
    /// Shard lane: the first event of a stripe that differs, as the sender evaluated it.
    EventDiffers = 39,
    /// Shard lane: send me this record of your part of a checkpoint.
    PartWanted = 40,
    /// Shard lane: a record of a part.
    Part = 41,
    /// Shard lane: send me your record that has this key, or these outcomes.
    RecordWanted = 42,
    /// Shard lane: that record.
    Record = 43,
    /// Shard lane: how the sender gets on.
    News = 44,
}

impl PeerKind {
    /// All of them.
    pub const ALL: [PeerKind; 26] = [
        PeerKind::Hello,
        PeerKind::Welcome,
        PeerKind::Proof,
        PeerKind::Refused,
        PeerKind::Redirect,
        PeerKind::Alive,
        PeerKind::Docket,
        PeerKind::Checkpoint,
        PeerKind::CheckpointWanted,
        PeerKind::ShortOfRoom,
        PeerKind::Meeting,
        PeerKind::List,
        PeerKind::Fitness,
        PeerKind::Stripe,
        PeerKind::StripeWanted,
        PeerKind::StripeMissing,
        PeerKind::Copies,
        PeerKind::CopiesWanted,
        PeerKind::CopiesGone,
        PeerKind::EventDigests,
        PeerKind::EventDiffers,
        PeerKind::PartWanted,
        PeerKind::Part,
        PeerKind::RecordWanted,
        PeerKind::Record,
        PeerKind::News,
    ];

    /// Whether it is part of the greeting, or of what is understood before it is over: these have one layout forever.
    #[must_use]
    pub fn is_greeting(self) -> bool {
        matches!(
            self,
            PeerKind::Hello
                | PeerKind::Welcome
                | PeerKind::Proof
                | PeerKind::Refused
                | PeerKind::Redirect
                | PeerKind::Alive
        )
    }

    /// The longest payload that is accepted. Whoever has not proved the secret makes nobody allocate more than a page.
    #[must_use]
    pub fn payload_bytes_max(self) -> usize {
        match self {
            PeerKind::Docket
            | PeerKind::List
            | PeerKind::Stripe
            | PeerKind::Copies
            | PeerKind::EventDigests
            | PeerKind::Part
            | PeerKind::Record
            | PeerKind::EventDiffers => PEER_PAYLOAD_BYTES_MAX,
            _ => PEER_HANDSHAKE_BYTES_MAX,
        }
    }
}

/// One whole frame, read in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerFrame<'a> {
    /// What its message is said in.
    pub version: EngineVersion,
    /// What it carries.
    pub kind: PeerKind,
    /// The fields of a greeting, or the archive of a message.
    pub payload: &'a [u8],
    /// What goes as it is: a stripe, or a record of a checkpoint.
    pub tail: &'a [u8],
}

/// What the front of a byte stream holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerParsed<'a> {
    /// A whole frame of `bytes` bytes, header included.
    Whole {
        /// The frame.
        frame: PeerFrame<'a>,
        /// Bytes to take off the stream.
        bytes: usize,
    },
    /// A frame's beginning: this many bytes in all are needed before it can be read.
    Needs(usize),
}

impl<'a> PeerFrame<'a> {
    /// Reads the frame at the front of `bytes`. `payload_bytes_max` bounds what the caller is ready to wait for, beside
    /// the bound of the frame's kind; `version` is what messages are said in here.
    ///
    /// # Errors
    /// [`PeerFrameError`]; the stream has no known frame boundary after it, so the connection must be closed.
    pub fn parse(
        bytes: &'a [u8],
        payload_bytes_max: usize,
        version: EngineVersion,
    ) -> Result<PeerParsed<'a>, PeerFrameError> {
        let Some((header, rest)) = PeerHeader::read(bytes, payload_bytes_max, version)? else {
            return Ok(PeerParsed::Needs(PEER_FRAME_HEADER_BYTES));
        };
        let Lengths { payload, padded, tail, whole } = header.lengths;
        if rest.len() < whole {
            return Ok(PeerParsed::Needs(PEER_FRAME_HEADER_BYTES + whole));
        }
        header.check(checksum(&bytes[..PEER_FRAME_HEADER_BYTES + whole]))?;
        let (payload, tail) = (&rest[..payload], &rest[padded..padded + tail]);
        let frame = PeerFrame { version: header.version, kind: header.kind, payload, tail };
        Ok(PeerParsed::Whole { frame, bytes: PEER_FRAME_HEADER_BYTES + whole })
    }
}

/// The beginning of a frame whose tail is received where it is to stay.
#[derive(Clone, Debug)]
pub struct PeerFrameHead {
    header: Header,
    payload: Vec<u8>,
    /// Over everything before the tail.
    sum: u32,
}

impl PeerFrameHead {
    /// Reads everything before the tail of the frame at the front of `bytes`, if it is there and there is a tail.
    /// `version` as in [`PeerFrame::parse`], which has had nothing against these bytes.
    #[must_use]
    pub fn parse(bytes: &[u8], version: EngineVersion) -> Option<PeerFrameHead> {
        let (header, rest) = PeerHeader::read(bytes, usize::MAX, version).ok()??;
        let Lengths { payload, padded, tail, .. } = header.lengths;
        if tail == 0 || rest.len() < padded {
            return None;
        }
        let sum = checksum(&bytes[..PEER_FRAME_HEADER_BYTES + padded]);
        Some(PeerFrameHead { header, payload: rest[..payload].to_vec(), sum })
    }

    /// Bytes of it.
    #[must_use]
    pub fn bytes(&self) -> usize {
        PEER_FRAME_HEADER_BYTES + self.header.lengths.padded
    }

    /// Bytes of the tail, without and with its padding.
    #[must_use]
    pub fn tail_bytes(&self) -> (usize, usize) {
        let Lengths { padded, tail, whole, .. } = self.header.lengths;
        (tail, whole - padded)
    }

    /// The frame, but for its tail; `tail` is that with its padding.
    ///
    /// # Errors
    /// [`PeerFrameError::BadChecksum`]
    pub fn finish(&self, tail: &[u8]) -> Result<PeerFrame<'_>, PeerFrameError> {
        self.header.check(crc32c::crc32c_append(self.sum, tail))?;
        let Header { version, kind, .. } = self.header;
        Ok(PeerFrame { version, kind, payload: &self.payload, tail: &[] })
    }
}

/// Appends a frame of a greeting to `out`; `payload` appends what it carries, which is padded with zeros to a multiple
/// of 16.
///
/// # Panics
/// When the payload is longer than its kind's may be: the caller's own broken promise.
pub fn write_peer_frame(out: &mut Vec<u8>, kind: PeerKind, payload: impl FnOnce(&mut Vec<u8>)) {
    assert!(kind.is_greeting(), "a {kind:?} is a message");
    write_frame(out, EngineVersion::OF_GREETINGS, kind, &[], payload);
}

/// What a message's frame is told of it.
pub(super) struct Said<'a> {
    pub(super) version: EngineVersion,
    pub(super) kind: PeerKind,
    pub(super) tail: &'a [u8],
}

/// Appends the frame of a message, whose archive `payload` appends.
pub(super) fn write_message_frame(out: &mut Vec<u8>, said: Said<'_>, payload: impl FnOnce(&mut Vec<u8>)) {
    write_frame(out, said.version, said.kind, said.tail, payload);
}

fn write_frame(
    out: &mut Vec<u8>,
    version: EngineVersion,
    kind: PeerKind,
    tail: &[u8],
    payload: impl FnOnce(&mut Vec<u8>),
) {
    let start = out.len();
    let body = start + PEER_FRAME_HEADER_BYTES;
    out.resize(body, 0);
    payload(out);
    let archive_bytes = if kind.is_greeting() { 0 } else { out.len() - body };
    out.resize(body + padded(out.len() - body), 0);
    out.extend_from_slice(tail);
    let whole = padded(out.len() - body);
    assert!(whole <= kind.payload_bytes_max(), "a {kind:?} of {whole} payload bytes");
    out.resize(body + whole, 0);
    let header = PeerHeader {
        magic: U32::new(MAGIC),
        version: U16::new(version.0),
        kind: U16::new(kind as u16),
        payload_bytes: U32::new(whole as u32),
        checksum: U32::new(0),
        archive_bytes: U32::new(archive_bytes as u32),
        tail_bytes: U32::new(tail.len() as u32),
        reserved: [0; 8],
    };
    out[start..body].copy_from_slice(header.as_bytes());
    write_checksum(&mut out[start..]);
}

/// Why a byte stream is not one of frames between replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerFrameError {
    /// It does not begin as a frame does.
    #[error(
        "this is not the protocol between Assize replicas: a frame begins with 'ASZP'; clients connect to the \
         port of listen.client"
    )]
    BadMagic,
    /// A protocol version that is not spoken here.
    #[error(
        "the program at the other end speaks version {found}, this one {}: run the newer program on both machines",
        Speaks::THIS
    )]
    BadVersion {
        /// The version found.
        found: u16,
    },
    /// A payload that is too long for what it carries, or no multiple of 16.
    #[error("a {kind:?} of {bytes} bytes; accepted here are multiples of 16 up to {most}")]
    BadLength {
        /// What it carries.
        kind: PeerKind,
        /// The length named.
        bytes: usize,
        /// The most that is accepted here.
        most: usize,
    },
    /// No such frame.
    #[error("frame kind {found} is unknown here")]
    UnknownKind {
        /// The kind found.
        found: u16,
    },
    /// The bytes are not those that were sent.
    #[error("the frame's checksum is {found:08x}, its header says {named:08x}")]
    BadChecksum {
        /// The checksum that the header names.
        named: u32,
        /// That of the bytes.
        found: u32,
    },
    /// Reserved bytes of the header are in use.
    #[error("reserved bytes of a frame's header are not zero")]
    Reserved,
}

/// A header that was read.
#[derive(Clone, Copy, Debug)]
struct Header {
    version: EngineVersion,
    kind: PeerKind,
    lengths: Lengths,
    checksum: u32,
}

/// Of what follows a header.
#[derive(Clone, Copy, Debug)]
struct Lengths {
    /// The fields, or the archive.
    payload: usize,
    /// The same with its padding.
    padded: usize,
    tail: usize,
    /// All of it.
    whole: usize,
}

impl Header {
    fn check(&self, found: u32) -> Result<(), PeerFrameError> {
        if self.checksum == found {
            Ok(())
        } else {
            Err(PeerFrameError::BadChecksum { named: self.checksum, found })
        }
    }
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
struct PeerHeader {
    magic: U32,
    version: U16,
    kind: U16,
    payload_bytes: U32,
    checksum: U32,
    archive_bytes: U32,
    tail_bytes: U32,
    reserved: [u8; 8],
}

impl PeerHeader {
    /// The header at the front, if it is there, and what follows it.
    fn read(
        bytes: &[u8],
        payload_bytes_max: usize,
        spoken: EngineVersion,
    ) -> Result<Option<(Header, &[u8])>, PeerFrameError> {
        let Ok((header, rest)) = PeerHeader::ref_from_prefix(bytes) else {
            // A stream that cannot become a frame is refused by its first bytes, not when 32 of them have come.
            let known = bytes.len().min(4);
            if bytes[..known] != MAGIC.to_le_bytes()[..known] {
                return Err(PeerFrameError::BadMagic);
            }
            return Ok(None);
        };
        if header.magic.get() != MAGIC {
            return Err(PeerFrameError::BadMagic);
        }
        let (version, number) = (EngineVersion(header.version.get()), header.kind.get());
        let kind = PeerKind::ALL.into_iter().find(|kind| *kind as u16 == number);
        let expected = match kind {
            Some(kind) if !kind.is_greeting() => spoken,
            _ => EngineVersion::OF_GREETINGS,
        };
        if version != expected {
            return Err(PeerFrameError::BadVersion { found: version.0 });
        }
        let kind = kind.ok_or(PeerFrameError::UnknownKind { found: number })?;
        let whole = header.payload_bytes.get() as usize;
        let most = payload_bytes_max.min(kind.payload_bytes_max());
        let bad = PeerFrameError::BadLength { kind, bytes: whole, most };
        if whole > most || !whole.is_multiple_of(ALIGN_BYTES) {
            return Err(bad);
        }
        let (archive, tail) = (header.archive_bytes.get() as usize, header.tail_bytes.get() as usize);
        let payload = if kind.is_greeting() { whole } else { archive };
        let sums_up = archive <= whole && tail <= whole && padded(payload) + padded(tail) == whole;
        if !sums_up || tail > tail_bytes_max(kind) || (kind.is_greeting() && archive != 0) {
            return Err(bad);
        }
        if header.reserved != [0; 8] {
            return Err(PeerFrameError::Reserved);
        }
        let lengths = Lengths { payload, padded: padded(payload), tail, whole };
        Ok(Some((Header { version, kind, lengths, checksum: header.checksum.get() }, rest)))
    }
}

/// Bytes of a frame before its payload.
pub const PEER_FRAME_HEADER_BYTES: usize = size_of::<PeerHeader>();

const MAGIC: u32 = u32::from_le_bytes(*b"ASZP");

const _: () = assert!(PEER_FRAME_HEADER_BYTES == 32);
