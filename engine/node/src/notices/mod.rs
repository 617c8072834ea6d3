//! What a core tells people. A [`Notice`] has its own text, level and code, so no shell lists the kinds.
//!
//! To add one: a variant here, its code and level in `codes.rs`, its words in `text.rs`, and a row with what to do in
//! `engine/operating/`. Nothing here imports another part of the core.

mod ailment;
mod checkpoint;
mod codes;
mod divergence;
mod list;
mod orders;
mod peer;
mod rejoin;
mod text;

use alloc::string::String;
use alloc::vec::Vec;

use assize_consensus::Alarm;
use assize_wal::RecordLocation;
use assize_wire::{Ballot, CoreId, Hash, LogId, ReplicaId, ShardId, Slot};

pub use ailment::Ailment;
pub use checkpoint::{CheckpointEnd, CheckpointFailure};
pub use codes::{Condition, Level, LogFields};
pub use divergence::DivergenceReport;
pub use list::{ListEnd, ListRefused, ListWaits};
pub use orders::{HandOverEnd, SwitchEnd};
pub use peer::{Loss, PeerNotice, RefusedPeer};
pub use rejoin::RejoinNotice;

/// Something that an operator reads.
#[derive(Debug)]
pub enum Notice {
    /// The Docket met something that no working cluster does, for the operator.
    Alarm(Alarm),
    /// No peer's log reaches back to what this replica lacks: it needs a checkpoint of theirs.
    CheckpointNeeded {
        /// Who said so.
        from: ReplicaId,
        /// What is chosen there.
        chosen: Slot,
    },
    /// No majority of clocks agrees, so nothing is ordered (P13): the clocks that are known; told again now and then
    /// while that lasts.
    ClocksApart(Vec<ClockAhead>),
    /// Stream time has been ahead of the clocks for a while, since all of them were; told again now and then while that
    /// lasts.
    StreamTimeAhead {
        /// By how much, in nanoseconds.
        ahead_ns: u64,
    },
    /// A peer says that its disk was set back to an older copy (N11).
    PeerSetBack(ReplicaId),
    /// That peer is back with another disk.
    PeerReplaced(ReplicaId),
    /// A majority of clocks agrees again, after [`Notice::ClocksApart`].
    ClocksTogether,
    /// The clocks have caught up, after [`Notice::StreamTimeAhead`].
    StreamTimeRight,
    /// A peer computed something else than what was published.
    PeerDiverged {
        /// The slot.
        slot: Slot,
        /// The shard.
        shard: ShardId,
        /// Who.
        replica: ReplicaId,
        /// The digest published.
        published: Hash,
        /// The digest it sent.
        found: Hash,
    },
    /// A stripe has run here and too few replicas agree with it, for a while now; with the digests seen.
    CopiesMissing {
        /// The slot.
        slot: Slot,
        /// The shard.
        shard: ShardId,
        /// Who says what, this replica included.
        seen: Vec<(ReplicaId, Hash)>,
    },
    /// The stripe of a [`Notice::CopiesMissing`] is published.
    CopiesArrived {
        /// The slot.
        slot: Slot,
        /// The shard.
        shard: ShardId,
    },
    /// The device has no space for another segment of this log; told again now and then while that lasts.
    DiskFull {
        /// The core that writes it.
        core: CoreId,
        /// The log.
        log: LogId,
    },
    /// The logs of this core get their segments again.
    DiskHasSpace(CoreId),
    /// A timer does not come to its end (T5); told again now and then while that lasts.
    TimerStuck(assize_shards::TimerTrouble),
    /// Keys or entities are damaged, so the replica goes into quarantine (G19).
    StateDamaged {
        /// Whose.
        shard: ShardId,
        /// What is wrong.
        damage: assize_shards::disk::Damage,
    },
    /// A shard refused new keys, since as many as it may hold are live; told again now and then while that lasts.
    KeysFull {
        /// The shard.
        shard: ShardId,
        /// How many it may hold.
        capacity: u64,
        /// For how long each is live, in nanoseconds.
        ttl_ns: u64,
    },
    /// A stripe has run here, and too few replicas still keep the digest it was published under (C4): it cannot be
    /// published here any more. This replica must be rebuilt.
    CopiesGone {
        /// The slot.
        slot: Slot,
        /// The shard.
        shard: ShardId,
    },
    /// A record that was durable cannot be read back: it is repaired from the peers, but the disk wants looking at.
    RecordDecayed {
        /// The log.
        log: LogId,
        /// What stands there, and where.
        fault: String,
    },
    /// The wall clock has leapt, and the replica goes on by the time that it had (E10).
    ClockLeapt {
        /// By how much, in nanoseconds.
        ahead_ns: i64,
    },
    /// That is over.
    ClockSteady,
    /// The rate of clients is halved so often for a peer that cannot catch up otherwise (E5).
    Throttled(u32),
    /// A damaged record is whole again (E6).
    BlockRepaired {
        /// Where it lies.
        location: RecordLocation,
        /// What that log holds, in a word.
        holds: &'static str,
    },
    /// This core has no damaged record any more.
    BlocksWhole(CoreId),
    /// A record is damaged, and no copy of it was found (G19).
    BadBlock {
        /// Whose log it is in.
        core: CoreId,
        /// Where it begins.
        location: RecordLocation,
        /// What that log holds, in a word.
        holds: &'static str,
        /// What it held.
        fault: String,
        /// Whether other replicas have the same data.
        has_peers: bool,
    },
    /// The control core: every peer has said what it shares with others when it fails, and with one failure domain
    /// lost, or even without, too few are left to publish anything (C1).
    FailureDomains {
        /// How many there are.
        distinct: u8,
        /// How many must agree.
        copies: u8,
        /// Replicas that are not alone in theirs.
        sharing: Vec<ReplicaId>,
    },
    /// Where a replica that is outside differs first (C6).
    DivergenceReport(DivergenceReport),
    /// The control core: this replica has an empty disk in place of one that was lost (R3), and is so far.
    Rejoin(RejoinNotice),
    /// The control core: this replica's checkpoint is whole and waits for reports of others (C7).
    CheckpointReported {
        /// Its slot.
        slot: Slot,
        /// Its digest.
        digest: Hash,
    },
    /// The control core: a peer has another state than this replica and others agree on (C7).
    PeerStateDiverged {
        /// After this slot.
        slot: Slot,
        /// Who.
        replica: ReplicaId,
        /// The digest of the checkpoint that counts.
        agreed: Hash,
        /// The one that it reported.
        found: Hash,
    },
    /// The control core: what this replica lacks is gone from its peers' logs, and it takes over a checkpoint of one.
    TakingOver {
        /// Whose.
        from: ReplicaId,
        /// Its slot.
        slot: Slot,
    },
    /// The control core: this peer does not give a record of the checkpoint that is taken over (E17).
    CopyRefused(ReplicaId),
    /// The control core: another replica leads, or none that is heard; under this ballot.
    LeaderChanged {
        /// Who.
        leader: Option<ReplicaId>,
        /// The ballot.
        ballot: Ballot,
    },
    /// The control core: nothing has moved under this leader for too long, and it gives up leading (P9).
    LeaderStalled,
    /// The control core: this replica served, and cannot now (R6).
    NotReady(Ailment),
    /// The control core: it can again.
    ReadyAgain,
}

/// A replica's clock, as another one sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockAhead {
    /// Whose.
    pub replica: ReplicaId,
    /// How far it is ahead of the clock of who says it, in nanoseconds.
    pub ahead_ns: i64,
}
