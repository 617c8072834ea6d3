//! What a core wants done outside.

use alloc::boxed::Box;
use alloc::vec::Vec;

use assize_shards::StateDigest;
use assize_wal::{Operation, Quarantine, SegmentId};
use assize_wire::manifest::ChosenList;
use assize_wire::message::Refused;
use assize_wire::{CoreId, DomainId, EntityId, Hash, LogId, LogicVersion, ShardId, Slot};

use crate::messages::CoreMessage;
use crate::notices::{CheckpointEnd, HandOverEnd, ListEnd, ListWaits, Notice, PeerNotice, SwitchEnd};
use crate::stages::StripeStages;

/// Work for the shell. What people only read is a [`Notice`].
pub enum Output {
    /// Something for the log, and perhaps for the alarms.
    Notice(Notice),
    /// The control core: this replica takes over a peer's checkpoint, so it cannot keep its own outcomes for a reader.
    GiveUpOutcomes,
    /// A purge gets on (U14), or the logs of former cores shrink (L13).
    Purged {
        /// The shell deletes the files of these segments.
        discarded: Vec<(LogId, SegmentId)>,
        /// With that, this core has purged through this slot.
        through: Option<Slot>,
    },
    /// A step of a walk over entities, with the number under which the shell asked.
    Scanned(u64, assize_shards::Scanned),
    /// What a shard has for an operator, likewise.
    FailedWork(u64, Box<assize_shards::FailedWork>),
    /// This replica leads, and these calls should go out. Each comes again while no step has moved it on.
    CallsDue(Vec<DueCall>),
    /// Something for the loader or the publisher of modules.
    Module(crate::ModuleOutput),
    /// An effect on a device.
    Disk(Operation),
    /// A message to another core.
    Message {
        /// To whom.
        to: CoreId,
        /// What.
        message: CoreMessage,
    },
    /// A stripe's times, for the histograms.
    Stages(StripeStages),
    /// The stages told so far are to be forgotten.
    Measure,
    /// A client was refused and its connection is closed, for the operator.
    Refused(Refused),
    /// A client lacks a right and its connection is closed, for the audit log.
    Denied(crate::access::Denied),
    /// The control core: replayed slots are published through this one; more may be given.
    Replayed(Slot),
    /// Clients may connect from now on. They are served, or told who leads.
    Listen,
    /// This core serves: as leader, or as a follower that stands where the cluster does.
    Serving,
    /// Whether the clocks of a majority contradict this replica's now (P13).
    ClockContradicted(bool),
    /// The log has no room for outcomes that are published: the replica must stop.
    OutcomesFull {
        /// The log.
        log: LogId,
        /// The shard.
        shard: ShardId,
        /// The first slot that is not stored.
        slot: Slot,
    },
    /// The control core: this replica is quarantined, since just now or from its start (C5). It publishes nothing and
    /// answers nobody; it must be rebuilt.
    Quarantined(Quarantine),
    /// The control core: the replica must be started again.
    StartAgain(StartAgain),
    /// The control core: what became of handing leadership over. Told once for each
    /// [`ToControl::HandOver`](crate::ToControl::HandOver), unless the replica ends before.
    HandOver {
        /// Who asked; none where this replica began it, for want of space.
        ask: Option<u64>,
        /// What became of it.
        end: HandOverEnd,
    },
    /// The control core: what became of an order to switch to another version of the engine.
    Switch {
        /// Who asked.
        ask: u64,
        /// What became of it.
        end: SwitchEnd,
    },
    /// The control core: the replica goes by a newer list.
    List(ChosenList),
    /// The control core: what became of an order to change the list.
    ListOrdered {
        /// Who asked.
        ask: u64,
        /// What became of it.
        end: ListEnd,
    },
    /// The control core: why the members' wishes wait, while this replica leads and they do.
    ListWaits(Option<ListWaits>),
    /// The control core: the superblock has a list that has dropped this replica. It must stop (M18).
    Removed,
    /// The control core: this slot switches a domain to logic that this replica's program does not have (R5). The cores
    /// were told no slot above it, and the replica must stop; a program that has it goes on from there.
    LogicMissing {
        /// The slot that orders it.
        slot: Slot,
        /// What is missing.
        logic: LogicVersion,
    },
    /// The control core: a checkpoint is active, or failed.
    Checkpoint(CheckpointEnd),
    /// In a cluster of one, a replayed stripe has another digest than the one published before the restart (C4): this
    /// replica's arithmetic or its disk is wrong. It must stop and publish nothing.
    Diverged {
        /// The slot.
        slot: Slot,
        /// The shard.
        shard: ShardId,
        /// The digest published.
        expected: Hash,
        /// The digest computed now.
        found: Hash,
    },
    /// A single replica needs keys or entities that are damaged (G19). It must stop.
    Damaged {
        /// Whose.
        shard: ShardId,
        /// What is wrong.
        damage: assize_shards::disk::Damage,
    },
    /// What happened to a connection to another replica, for the operator.
    Peer(PeerNotice),
    /// Everything that was admitted is answered and durable: the core may end once its sockets are flushed.
    Halted {
        /// What its shards' entities come to.
        digests: Vec<StateDigest>,
    },
}

/// A call to the outside.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DueCall {
    /// Its domain.
    pub domain: DomainId,
    /// Its entity.
    pub entity: EntityId,
}

/// Why a replica must be started again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartAgain {
    /// To begin from a peer's checkpoint after this slot, which is active here.
    From(Slot),
    /// What came of a peer's checkpoint is wrong: it is to be rebuilt (R3).
    Rebuild,
    /// To take the checkpoint after this slot as it replays. It has skipped that one, and damaged peers need it (E26).
    ToTake(Slot),
}
