//! The layout of the messages between replicas: plain types, written and read in place as rkyv archives.
//!
//! Versions 9 and 10 have the same layout. It is released, so neither these types nor their order may change; the test
//! `v2_the_messages_of_version_9_are_frozen` has their bytes. A message has up to four tags, one in each of the enums
//! from [`Message`] to [`Replication`].
//!
//! Manifests are the bytes that are stored and hashed, so a slot's hash depends on no version (V7). A stripe, or a
//! record of a checkpoint, is not in here: it is the frame's tail.

mod read;
mod write;

use rkyv::with::InlineAsBox;
use rkyv::{Archive, Serialize};

use crate::limits::REPLICAS_MAX;

pub(super) use read::read;
pub(super) use write::write;

/// One message.
#[derive(Archive, Serialize)]
enum Message<'a> {
    Other(Repair<'a>),
    PartFromRuns { slot: u64, index: u64 },
}

/// The messages of repairs, and news.
#[derive(Archive, Serialize)]
enum Repair<'a> {
    Other(Membership<'a>),
    RecordWanted(Place),
    Record { of: Place, is_guess: bool },
    Working,
    StripeEvents(u32),
    Sent { done: u64, total: u64 },
}

/// The messages about the list of members.
#[derive(Archive, Serialize)]
enum Membership<'a> {
    Other {
        said: Replication<'a>,
        /// Of a Docket's message: the disks of the ids from [`REPLICAS_MAX`] on.
        #[rkyv(with = InlineAsBox)]
        disks: &'a [Disk],
    },
    List {
        #[rkyv(with = InlineAsBox)]
        manifest: &'a [u8],
    },
    FitnessWanted,
    Fitness {
        list: u32,
        /// 0 if it is fit.
        unfit: u8,
        guards: bool,
        reaches: [u64; 4],
        published: u64,
        clock_ns: u64,
        memory: u64,
    },
}

/// The messages of agreement, stripes, copies and checkpoints.
#[derive(Archive, Serialize)]
enum Replication<'a> {
    Docket {
        clock_ns: u64,
        generations: [u64; REPLICAS_MAX],
        said: Docket<'a>,
    },
    Checkpoint {
        slot: u64,
        digest: Option<[u8; 32]>,
        active: Option<Offer>,
    },
    CheckpointWanted {
        slot: u64,
    },
    ShortOfRoom,
    /// The tail is the stripe.
    Stripe,
    StripeWanted {
        hash: [u8; 32],
    },
    StripeMissing {
        hash: [u8; 32],
    },
    Copies {
        #[rkyv(with = InlineAsBox)]
        copies: &'a [At],
    },
    CopiesWanted {
        from: u64,
        through: u64,
    },
    CopiesGone {
        below: u64,
    },
    EventDigests {
        slot: u64,
        #[rkyv(with = InlineAsBox)]
        digests: &'a [[u8; 32]],
    },
    EventDiffers {
        slot: u64,
        index: u32,
        #[rkyv(with = InlineAsBox)]
        piece: &'a [u8],
    },
    PartWanted {
        slot: u64,
        index: u64,
    },
    /// The tail is the record.
    Part {
        slot: u64,
        index: u64,
        item: Item,
    },
    Meeting {
        number: u32,
        wanted: u32,
        ready: bool,
        set_back: bool,
        may_have_voted: bool,
    },
}

/// What a Docket says.
#[derive(Archive, Serialize)]
enum Docket<'a> {
    PreVote {
        ballot: u64,
        chosen: u64,
    },
    PreVoteAnswer {
        ballot: u64,
        granted: bool,
        promised: u64,
        chosen: At,
    },
    Prepare {
        ballot: u64,
        from: u64,
        released: u64,
    },
    Promise {
        ballot: u64,
        chosen: At,
        #[rkyv(with = InlineAsBox)]
        entries: &'a [Entry],
        /// Those of the entries, one after the other.
        #[rkyv(with = InlineAsBox)]
        manifests: &'a [u8],
    },
    Accept {
        ballot: u64,
        fresh: bool,
        chosen: At,
        #[rkyv(with = InlineAsBox)]
        manifest: &'a [u8],
    },
    Accepted {
        ballot: u64,
        slot: u64,
    },
    Refused {
        ballot: u64,
        promised: u64,
    },
    Heartbeat {
        ballot: u64,
        sequence: u64,
        chosen: At,
        formed: u64,
    },
    HeartbeatAnswer {
        ballot: u64,
        sequence: u64,
        accepted: u64,
        lease_ns: u64,
        could_lead: bool,
    },
    Fetch {
        from: u64,
    },
    Fetched {
        ballot: u64,
        chosen: At,
        /// The length of each manifest.
        #[rkyv(with = InlineAsBox)]
        lengths: &'a [u32],
        #[rkyv(with = InlineAsBox)]
        manifests: &'a [u8],
    },
    Handover {
        ballot: u64,
    },
    Rejoin {
        generation: u64,
    },
    Told {
        generation: u64,
        promised: u64,
        accepted: u64,
        chosen: At,
    },
    Voteless {
        ballot: u64,
    },
}

/// A slot, and a hash: of its manifest, or of its outcomes.
#[derive(Clone, Copy, Archive, Serialize)]
struct At {
    slot: u64,
    hash: [u8; 32],
}

/// What a replica has at a slot, in its promise. A manifest is given by its length.
#[derive(Archive, Serialize)]
enum Entry {
    Accepted { ballot: u64, manifest_bytes: u32 },
    Chosen { manifest_bytes: u32 },
    Damaged { slot: u64, hash: Option<[u8; 32]> },
    Doubtful { slot: u64, through: u64, ballot: u64 },
}

/// A checkpoint that counts.
#[derive(Archive, Serialize)]
struct Offer {
    slot: u64,
    time: u64,
    manifest: [u8; 32],
    digest: [u8; 32],
    ballot: u64,
}

/// What a record of a checkpoint holds.
#[derive(Archive, Serialize)]
enum Item {
    Gone,
    Outcomes { first: u64, last: u64, time: u64 },
    Keys { first: u64, next: u64 },
    Entities { number: u64 },
    Head { records: u64 },
}

/// The last disk that was met of a replica.
#[derive(Archive, Serialize)]
struct Disk {
    replica: u8,
    generation: u64,
}

/// A [`Datum`](super::Datum).
#[derive(Archive, Serialize)]
enum Place {
    Key(u64),
    Outcomes(u64),
}

/// A message of the version that only tests have. A program without that version can read none.
#[derive(Archive, Serialize)]
struct Trial<'a> {
    said: Message<'a>,
    /// [`TRIAL_MARK`].
    mark: u64,
}

const TRIAL_MARK: u64 = u64::from_le_bytes(*b"and more");
