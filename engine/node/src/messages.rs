//! What cores of one replica say to each other: plain owned data; an I/O buffer never crosses.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_consensus::Offer;
use assize_shards::{Exchange, KeyLifetime, Name, ReadEntity, StripeBytes};
use assize_wal::{LogCut, Mark, Quarantine};
use assize_wire::checkpoint::PartHead;
use assize_wire::manifest::{ChosenList, Ordered};
use assize_wire::message::{Answer, Consistency, Order};
use assize_wire::peer::Generations;
use assize_wire::submitters::Submitter;
use assize_wire::transaction::Summary;
use assize_wire::{
    Ballot, CoreId, DomainId, EngineVersion, Hash, ReplicaId, ReplicaSet, ShardId, Slot, StreamTime, StripeId,
};

use crate::list_order::ListOrder;
use crate::notices::Ailment;
use crate::wanted::Wanted;

/// An answer that lacks its response, and where that is.
#[derive(Clone)]
pub struct WantedResponse(pub(crate) Box<Wanted<Unfilled>>);

/// An answer that lacks only its response, which the outcome stream has.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unfilled {
    pub(crate) connection: ConnectionRef,
    pub(crate) request: u64,
    pub(crate) answer: Answer<'static>,
    /// Of the response, as the key's entry has it and the replicas compared it; 0 where they did not.
    pub(crate) check: u64,
    /// Of the head of a duplicate transaction. It lacks the first outcomes of all members, and `check` is of those.
    pub(crate) summary: Option<Summary>,
}

/// What a read wants of one home.
#[derive(Clone)]
pub struct ReadPart {
    /// The home, owned by the receiver.
    pub(crate) home: ShardId,
    pub(crate) asker: Asker,
    pub(crate) consistency: Consistency,
    pub(crate) entities: Vec<ReadEntity>,
    /// A query, which names those entities.
    pub(crate) query: Option<Box<assize_shards::AskedQuery>>,
}

/// Who waits for a part of a read.
#[derive(Clone, Copy, Debug)]
pub struct Asker {
    pub(crate) connection: ConnectionRef,
    /// The client's number for the read.
    pub(crate) request: u64,
    /// The bytes that the part has reserved at the core of that connection (B26).
    pub(crate) reserved: usize,
}

/// What bounds the outcomes of some events, and so their number in a stripe (B24, A18).
#[derive(Clone, Copy, Debug, Default)]
pub struct Widest {
    /// None of them names more entities.
    pub(crate) entities: usize,
    /// None of those that reach has declared more bytes than so many usual states have (A9).
    pub(crate) width: usize,
    /// One of them may return a page of an index.
    pub(crate) has_scan: bool,
}

/// What some events need of the shards.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reach {
    /// The homes that they may touch (X6).
    pub(crate) homes: u64,
    /// The slices that their stripe must ask (W9).
    pub(crate) slices: u64,
    /// Each has several homes, and they were set apart for that (X17).
    pub(crate) is_cross: bool,
    /// They reach, so their homes wait for each other at each of them. Those are set apart under any load.
    pub(crate) holds_homes: bool,
}

/// One message. Between two cores they arrive in the order they were sent.
#[derive(Clone)]
pub enum CoreMessage {
    /// Something about modules.
    Module(crate::ModuleMessage),
    /// Control core to all: more is known of the disks of replicas (R3).
    Generations(Generations),
    /// Control core to all: the replica goes by a newer list (M4).
    List(ChosenList),
    /// Usher to Usher: events whose key another core's shard owns.
    Forward {
        /// Who submitted them.
        by: Submitter,
        /// The shard, owned by the receiver.
        shard: ShardId,
        /// Who is to be answered.
        connection: ConnectionRef,
        /// The client's request.
        request: u64,
        /// That request's number among those of the sender.
        serial: u64,
        /// For each event its index in the request.
        indexes: Vec<u32>,
        /// What they need of other shards.
        reach: Reach,
        /// Their order.
        order: Order,
        /// What the largest of their outcomes may take.
        widest: Widest,
        /// The events, one after the other, validated.
        events: Vec<u8>,
    },
    /// A duplicate's first response lies in the receiver's outcome stream (W12).
    WantResponse(WantedResponse),
    /// Whole frames for a client of the receiver.
    Frames {
        /// Who is to be sent them.
        connection: ConnectionRef,
        /// How many events they answer.
        answered: u32,
        /// The frames.
        bytes: Vec<u8>,
    },
    /// Docket to shards: a chosen slot, in slot order. While replaying it brings the receiver's stripes.
    Chosen {
        /// The slot.
        ordered: Arc<Ordered>,
        /// Stripes of the receiver's shards that recovery read.
        stripes: Vec<(ShardId, StripeBytes)>,
        /// Digests that were published before the restart, to be compared (C4).
        digests: Vec<(ShardId, Hash)>,
        /// The receiver takes its part of a checkpoint after this slot.
        checkpoint: bool,
        /// This replica has accepted through here (L5).
        mark: Mark,
    },
    /// From the control core: this replica is quarantined.
    Quarantined(Quarantine),
    /// Docket to shard: a manifest names this stripe, which is not stored here; `from` may have it.
    WantStripe {
        /// The stripe, of one of the receiver's shards.
        id: StripeId,
        /// Its size.
        bytes: u32,
        /// Whom to ask first; this replica itself where nobody in particular.
        from: ReplicaId,
    },
    /// From the control core: every core has the space for its part of this checkpoint, or nobody is to write anything
    /// more of it.
    CheckpointSpace {
        /// The checkpoint's slot.
        slot: Slot,
        /// Whether there is space.
        has: bool,
        /// The log above this slot is kept when it is active.
        log_from: Slot,
    },
    /// From the control core: the next flagged slot waits for the checkpoint after this one (E18).
    CheckpointAwaited(Slot),
    /// From the control core: a checkpoint is active; what it makes superfluous may go.
    CheckpointActive(ActiveCheckpoint),
    /// From the control core: this peer's checkpoint is to be taken over.
    TakeOver {
        /// Whose.
        from: ReplicaId,
        /// Its slot.
        slot: Slot,
        /// The slot's stream time.
        time: StreamTime,
        /// What counts of that which has come before.
        resumes: Resumption,
    },
    /// To the control core.
    Control(ToControl),
    /// Shard to shard.
    Exchange {
        /// Who says it.
        from: ShardId,
        /// To whom.
        to: ShardId,
        /// Claim, grant or return.
        message: Exchange,
    },
    /// To the home of entities that a stripe will probably claim (G11). It may ignore that.
    Warm {
        /// The home, owned by the receiver.
        home: ShardId,
        /// The entities.
        names: Vec<Name>,
    },
    /// A client's read, to the home of some of its entities.
    Read(ReadPart),
    /// Back to the core that took the read: that part has ended.
    ReadEnded {
        /// Who asked.
        asker: Asker,
        /// Whole frames for that client.
        frames: Vec<u8>,
    },
    /// To all: a connection is gone that has reads inside (B28).
    ReaderGone(ConnectionRef),
    /// From the Docket: so it is.
    ReadAllowed {
        /// The asker's number.
        watch: u64,
    },
    /// From the Docket: whether its log has room for the slots of more stripes. While it has not, nothing is admitted.
    DocketOpen(bool),
    /// From the Docket: this replica leads under this ballot; admission may open.
    Lead(Ballot),
    /// From the Docket: this replica does not lead any more.
    Unlead {
        /// Stripes that slots held here still name.
        named: Arc<Vec<StripeId>>,
    },
    /// From the Docket: a leader is known, and what it calls chosen is executed here (R2).
    Ready,
    /// From the control core: why the replica cannot serve now, or that it can again (R6).
    Ailing(Option<Ailment>),
    /// From the core of shard 0 to one without shards: how long keys lived at the checkpoint of this start (V12).
    LifetimeAtStart(KeyLifetime),
    /// From the Docket: who leads.
    Leader(Option<ReplicaId>),
    /// From the control core: the clock that clients are told is so many nanoseconds ahead of this replica's own.
    ClockAhead(i64),
    /// From the control core: a majority has the time to which the wall clock has leapt (E10).
    LeapConfirmed,
    /// From the control core: the rate of clients is halved so often (E5).
    Throttle(u32),
    /// From the Docket: the slots that named these stripes are void (P4).
    Voided(Arc<Vec<StripeId>>),
    /// From the Docket: stripes that were sealed under lower ballots and that no chosen slot names may go (P8).
    Release {
        /// The ballot.
        below: Ballot,
    },
    /// From the shell: one step of a walk over entities. Answered by [`Output::Scanned`](crate::Output::Scanned).
    Scan {
        /// The shell's number for it.
        ask: u64,
        /// A shard of the receiver.
        shard: ShardId,
        /// Whose entities.
        domain: DomainId,
        /// Where the walk stands.
        from: u32,
    },
    /// From the shell. Answered by [`Output::FailedWork`](crate::Output::FailedWork).
    FailedWork {
        /// The shell's number for it.
        ask: u64,
        /// A shard of the receiver.
        shard: ShardId,
        /// The id of the one failed event that is wanted.
        only: Option<u64>,
    },
    /// From the shell: outcomes after this stream time stay, also beyond the TTL (K22).
    HoldOutcomes(StreamTime),
    /// From the shell: purge through this slot, which is published here (U14).
    Purge(Slot),
    /// Another thread could not read this record (E6).
    Suspect(assize_wal::RecordLocation),
    /// From the shell: the latencies of what was accepted so far are of no interest.
    Measure,
    /// From the shell: admit nothing more, finish what is under way.
    Stop,
    /// From the Docket: every core has drained.
    Halt,
}

/// What the control core is told.
#[derive(Clone)]
pub enum ToControl {
    /// Something about modules.
    Module(crate::ModuleNews),
    /// The sweeper has filled the indexes of this version (A13).
    Filled(assize_wire::LogicVersion),
    /// A sealed stripe.
    Offer(Offer),
    /// A stripe is durable in its own log.
    StripeStored(StripeId),
    /// These stripes are kept no longer.
    StripesLost(Vec<StripeId>),
    /// What the sender found puts this replica into quarantine (C5).
    Doubt(Quarantine),
    /// This core has taken its part of a checkpoint.
    Checkpoint(CheckpointReport),
    /// Whether this core has the space for its part of a checkpoint.
    CheckpointSpace(SpaceFound),
    /// The peer does not have that checkpoint any more.
    PartGone {
        /// Whose.
        from: ReplicaId,
        /// Its slot.
        slot: Slot,
    },
    /// This core refuses events, or stripes, because its logs have no room.
    ShortOfRoom {
        /// Whether that is because the device has no space.
        disk_full: bool,
    },
    /// A shard has so many changes in its cache that it asks for a checkpoint (G21).
    CheckpointWanted,
    /// Slots wait for a disk that gets on: this replica's own, or that of a peer whose copies they need (E15).
    Working {
        /// Which of the two.
        is_own: bool,
    },
    /// Too few peers still have the digests that a shard waits for (E20).
    CopiesGone,
    /// Timers wait, and only a slot moves stream time that is ahead of the clocks (E11).
    TimeWanted,
    /// A shard published its stripe of this slot.
    Published {
        /// The slot.
        slot: Slot,
        /// The shard.
        shard: ShardId,
    },
    /// Tell this core once `slot` is published by the whole replica and, unless the read is local, a
    /// majority has confirmed since now that it leads.
    WatchRead {
        /// The slot.
        slot: Slot,
        /// Who asks.
        core: CoreId,
        /// The asker's number for it.
        watch: u64,
        /// Under which it was asked and read; none if it is local.
        ballot: Option<Ballot>,
    },
    /// From the boot thread: the next slot that recovery found.
    Replay(ReplayedSlot),
    /// From the shell: an operator wants another replica to lead. Answered by
    /// [`Output::HandOver`](crate::Output::HandOver).
    HandOver {
        /// The shell's number for it.
        ask: u64,
        /// Which replica; any that could if none is named.
        to: Option<ReplicaId>,
    },
    /// From the shell: an operator wants this version of the engine. Answered by
    /// [`Output::Switch`](crate::Output::Switch), unless another order comes in between.
    Switch {
        /// The shell's number for it.
        ask: u64,
        /// The version.
        to: EngineVersion,
    },
    /// From the shell: an operator wants other members or parameters. Answered by
    /// [`Output::ListOrdered`](crate::Output::ListOrdered).
    Order {
        /// The shell's number for it.
        ask: u64,
        /// What is wanted.
        order: Arc<ListOrder>,
    },
    /// The peers that every shard of a core reaches.
    Lanes {
        /// The core.
        core: CoreId,
        /// The peers.
        reached: ReplicaSet,
    },
    /// What a core finds wrong with its disk or its lanes now (R6).
    Health {
        /// The core.
        core: CoreId,
        /// None once that is over.
        ailment: Option<Ailment>,
    },
    /// From the shell: whether new callers and peers refuse this replica's certificate (S27).
    BadCertificate(bool),
    /// This core has nothing under way any more.
    Drained(CoreId),
}

/// A slot that recovery found, with the bytes of its stripes.
#[derive(Clone)]
pub struct ReplayedSlot {
    /// The slot.
    pub ordered: Ordered,
    /// The bytes of each stripe it names.
    pub stripes: Vec<(ShardId, StripeBytes)>,
    /// For each of its stripes that was published before the restart, the digest in the outcome stream.
    pub digests: Vec<(ShardId, Hash)>,
}

/// A connection of one core. Never names two connections: a reused place has another generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ConnectionId {
    /// Its place in the core's table.
    pub index: u32,
    /// How often the place was used before.
    pub generation: u32,
}

/// A connection, seen from any core.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ConnectionRef {
    /// The core whose socket it is.
    pub core: CoreId,
    /// The connection there.
    pub connection: ConnectionId,
}

/// What a core has to say of a checkpoint.
#[derive(Clone, Debug)]
pub struct CheckpointReport {
    /// The checkpoint's slot.
    pub slot: Slot,
    /// Who reports.
    pub core: CoreId,
    /// Whether it came from a peer. One that this replica began to take itself after the same slot may be reported
    /// although it was given up for that.
    pub of_peer: bool,
    /// The heads of its shards' parts, all durable and read back, and what a start may expect of its logs once the
    /// checkpoint is active; or why its part failed.
    pub part: Result<(Vec<PartHead>, Vec<LogCut>), PartFailure>,
}

/// Why a core's part of a checkpoint came to nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartFailure {
    /// For the operator.
    pub reason: String,
    /// It came from a peer, and is not what it was to be.
    pub sent_wrong: bool,
    /// There was no space for it. What was written of the keys counts for the next one.
    pub no_space: bool,
}

/// Whether a core has the space for its part of a checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpaceFound {
    /// The checkpoint's slot; none if the last one did not fit, and the next one would.
    pub slot: Option<Slot>,
    /// Whether there is.
    pub has: bool,
    /// More than half of its log is free.
    pub roomy: bool,
}

/// A checkpoint that is active: the superblock names it.
#[derive(Clone, Debug)]
pub struct ActiveCheckpoint {
    /// Its slot.
    pub slot: Slot,
    /// Every shard's head, by shard.
    pub heads: Arc<Vec<PartHead>>,
    /// What the superblock says of the logs.
    pub cuts: Arc<Vec<LogCut>>,
    /// The log above this slot is kept: the checkpoint's, or a lower one while a peer is away.
    pub log_from: Slot,
}

/// Where a take-over goes on (E3, E17).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resumption {
    /// It begins, perhaps in place of another one.
    Anew,
    /// The sender may have cut its entities otherwise, so only the parts that are whole keep theirs.
    AfterWholeParts,
    /// The same sender is asked again for the record that it has not given.
    AtRefusal,
}
