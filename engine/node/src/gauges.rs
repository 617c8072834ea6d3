//! A core in numbers, for whoever watches it: read at any time, and nothing follows from it.

use alloc::vec::Vec;

use assize_consensus::Watermarks;
use assize_shards::Counters;
use assize_wal::{Log, LogCounters};
use assize_wire::peer::Chosen;
use assize_wire::{
    Ballot, EngineVersion, LogicVersions, Members, ReplicaId, ReplicaSet, ShardId, Slot, StreamTime,
};

use crate::core::Core;
use crate::messages::ConnectionRef;

/// What a core is at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CoreGauges {
    /// It stands where the cluster does (R2), can serve (R6), and is not about to stop.
    pub ready: bool,
    /// It may be read from, ready or not: it has served, and does not know that others go on without it.
    pub readable: bool,
    /// It publishes and answers nothing (C5).
    pub quarantined: bool,
    /// It admits nothing more, and ends when all is answered.
    pub stopping: bool,
    /// Connections of clients.
    pub connections: usize,
    /// Events of clients that wait for their answers.
    pub unanswered_events: u32,
    /// Turns that clients had whose requests had to wait.
    pub turns: u64,
    /// Events that were told busy.
    pub busy_events: u64,
    /// Segments that its log of stripes was given with zeros all over.
    pub segments_zeroed: u64,
    /// The logical offset below which its log of the outcome stream is durable.
    pub outcomes_durable: u64,
    /// The highest published stream time that it knows.
    pub stream_time: StreamTime,
    /// Results found to differ that ought to be the same, of this replica or of another, since this start (C5).
    pub divergences: u64,
    /// Wall time at which its scrubber last finished a pass; 0 before the first one (G19).
    pub scrubbed_wall_ns: u64,
    /// Damaged places that its scrubber has found since this start.
    pub bad_blocks: u64,
    /// Records that it has repaired since this start (E6).
    pub repaired: u64,
    /// Records that stay damaged.
    pub damaged: u64,
    /// Of a checkpoint that it takes over: the bytes that are done, and those in all.
    pub copied: [u64; 2],
}

/// What the control core knows of the replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ControlGauges {
    /// It leads, and admits events.
    pub leads: bool,
    /// Who leads, as far as it is heard.
    pub leader: Option<ReplicaId>,
    /// The replicas that it is connected to.
    pub connected: ReplicaSet,
    /// What its newest list comes to.
    pub members: Members,
    /// Whether that list has this replica as a voter.
    pub votes: bool,
    /// That list has open wishes, or an order to change it is under way here.
    pub changes_list: bool,
    /// The highest ballot that it promised.
    pub promised: Ballot,
    /// How far it is.
    pub watermarks: Watermarks,
    /// The active checkpoint is after this slot.
    pub checkpoint: Slot,
    /// It rejoins with an empty disk, and has no vote yet (R3).
    pub rejoins: bool,
    /// A checkpoint is being taken, compared, written or taken over.
    pub checkpoint_runs: bool,
    /// Checkpoints that became active since this start.
    pub checkpoints_taken: u64,
    /// Checkpoints that came to nothing since this start.
    pub checkpoints_failed: u64,
    /// The version of the engine that is in force.
    pub engine: EngineVersion,
    /// The last chosen switch of logic, members or parameters since this start (Y18).
    pub switch: Option<Chosen>,
}

/// What a log is at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogGauges {
    /// What it has written since this start.
    pub counters: LogCounters,
    /// Bytes that are kept.
    pub bytes_used: u64,
    /// Bytes that may be, where that is bounded by the configuration.
    pub bytes_max: Option<u64>,
}

/// What a shard is at.
#[derive(Clone, Copy, Debug)]
pub struct ShardGauges<'a> {
    /// Which.
    pub shard: ShardId,
    /// The last slot that it executed.
    pub executed: Slot,
    /// The last slot such that all of its outcomes at and below it that were published here are durable in the outcome
    /// stream. It may move back where nothing waits any more: what it said holds nevertheless.
    pub outcomes_written: Slot,
    /// The last slot in which it published outcomes. Later slots had no events for it.
    pub outcomes_last: Slot,
    /// What it has counted since this start.
    pub counters: &'a Counters,
    /// Its domains, and which versions of their logic are in force there.
    pub logic: LogicVersions,
    /// Live keys at most.
    pub keys_capacity: u64,
    /// Entities at which it takes no new ones.
    pub entities_capacity: u64,
    /// Stripes that were released because enough replicas had computed the same (C3).
    pub copies_matched: u64,
    /// Stripes that have run and wait for equal copies.
    pub outcomes_held: u64,
    /// Entities that have a timer.
    pub timers: u64,
    /// For how long the first of them has been due.
    pub timers_overdue_ns: u64,
    /// The calls among them.
    pub calls: assize_shards::CallCounts,
    /// Its events that have ended as `fault`.
    pub failed: &'a assize_shards::FailedEvents,
    /// What it has on its disk.
    pub storage: assize_shards::StorageCounts,
    /// Bytes of its log of runs.
    pub run_bytes: u64,
}

impl Core {
    /// The work that this core has done, and that of each of its shards.
    pub fn effort(&self) -> (crate::Effort, impl Iterator<Item = assize_shards::Effort>) {
        (self.out.tally.effort, self.execution.shards.iter().map(assize_shards::Shard::effort))
    }

    /// How far the ring of keys of each of its shards is used.
    pub fn ring_uses(&self) -> impl ExactSizeIterator<Item = assize_shards::RingUse> {
        self.execution.shards.iter().map(assize_shards::Shard::ring_use)
    }

    /// What this core is at.
    #[must_use]
    pub fn gauges(&self) -> CoreGauges {
        let quarantined = self.standing.quarantine.is_some();
        let is_starting: bool = self.execution.shards.iter().any(|shard| shard.store.is_starting());
        let serves = self.standing.told_serving && !quarantined && !self.standing.stopping && !is_starting;
        CoreGauges {
            ready: serves
                && !self.execution.shards.iter().any(|shard| shard.timers.is_starting())
                && self.standing.ailment.is_none(),
            readable: serves && !self.standing.is_stale(),
            quarantined,
            stopping: self.standing.stopping,
            connections: self.clients.len(),
            unanswered_events: self.clients.unanswered(),
            turns: self.clients.turns(),
            busy_events: self.admission.told_busy,
            segments_zeroed: self.storage.log.counters().preparations.zeros,
            outcomes_durable: self.storage.outcomes.log.durable_through(),
            stream_time: self.standing.stream_time,
            divergences: self.out.tally.divergences,
            scrubbed_wall_ns: self.storage.scrubber.finished_wall_ns,
            bad_blocks: self.storage.scrubber.bad_blocks,
            repaired: self.repair.repaired,
            damaged: self.repair.damaged(),
            copied: self.checkpoints.progress(),
        }
    }

    /// On the control core: what it knows of the replica.
    #[must_use]
    pub fn control_gauges(&self) -> Option<ControlGauges> {
        let control = self.control.as_ref()?;
        Some(ControlGauges {
            leads: self.standing.ballot != Ballot::NONE,
            leader: control.docket.leader(),
            connected: control.docket.connected(),
            members: *control.docket.members(),
            changes_list: control.changes_list(),
            votes: control.docket.members().voters.has(self.standing.greeting.replica),
            promised: control.docket.promised(),
            watermarks: control.docket.watermarks(),
            checkpoint: control.coordinator.active_slot(),
            rejoins: control.told.rejoin.is_some(),
            checkpoint_runs: control.coordinator.is_under_way(),
            checkpoints_taken: self.out.tally.checkpoints_taken,
            checkpoints_failed: self.out.tally.checkpoints_failed,
            engine: self.admission.logic.engine(),
            switch: control.told.switch,
        })
    }

    /// What its logs are at, in the order of [`crate::LogIds::all`].
    #[must_use]
    pub fn log_gauges(&self) -> [LogGauges; 4] {
        let gauges = |log: &Log| LogGauges {
            counters: log.counters(),
            bytes_used: log.bytes_used(),
            bytes_max: log.bytes_max(),
        };
        self.storage.logs().map(gauges)
    }

    /// Gives `take` what each shard has published since the last call (L10). Call it after every turn. While it is not
    /// `wanted`, the core keeps nothing for it.
    pub fn poll_fresh(&mut self, wanted: bool, mut take: impl FnMut(crate::Fresh)) {
        if !wanted || self.standing.quarantine.is_some() {
            return self.storage.outcomes.forget_fresh();
        }
        for (seat, shard) in self.execution.shards.iter().enumerate() {
            let published = self.execution.published_through(seat);
            self.storage.outcomes.take_fresh(shard.id(), published).into_iter().for_each(&mut take);
        }
    }

    /// What each of its shards is at.
    pub fn shard_gauges(&self) -> impl Iterator<Item = ShardGauges<'_>> {
        self.execution.shards.iter().enumerate().map(|(seat, shard)| {
            let (keys_capacity, entities_capacity) = shard.capacities();
            let (id, executed) = (shard.id(), shard.executed());
            let published = self.execution.published_through(seat);
            let (timers, first_due) = shard.timers.summary();
            ShardGauges {
                storage: shard.storage_counts(),
                run_bytes: self.storage.shelves[seat].log.bytes_used(),
                timers,
                calls: shard.timers.calls(),
                failed: &shard.failed,
                timers_overdue_ns: first_due
                    .map_or(0, |due| self.standing.time_to_come().0.saturating_sub(due.0)),
                shard: id,
                executed,
                outcomes_written: self.storage.outcomes.written(id, published),
                outcomes_last: self.storage.outcomes.through(id),
                counters: shard.counters(),
                logic: shard.logic(),
                keys_capacity,
                entities_capacity,
                copies_matched: shard.clerk().copies_matched(),
                outcomes_held: shard.clerk().held(),
            }
        })
    }

    /// On the control core: how far the replica is.
    #[must_use]
    pub fn watermarks(&self) -> Option<Watermarks> {
        self.control.as_ref().map(|control| control.docket.watermarks())
    }

    /// The ballot under which this core admits events, or [`Ballot::NONE`].
    #[must_use]
    pub fn leads(&self) -> Ballot {
        self.standing.ballot
    }

    /// Events that were taken from clients, who are still connected, and are not answered.
    #[must_use]
    pub fn unanswered_events(&self) -> u32 {
        self.clients.unanswered()
    }
}

/// Events that clients wait for, counted from both sides: at the connection that took them, and where they are kept
/// until they are answered. For whoever checks that no answer is lost: what only the connection knows of is never
/// told.
impl Core {
    /// For each connection of this core whose client listens, how many events it waits for.
    #[must_use]
    pub fn awaited(&self) -> Vec<(ConnectionRef, u32)> {
        let all = self.clients.awaited();
        all.map(|(connection, events)| (ConnectionRef { core: self.standing.id, connection }, events))
            .collect()
    }

    /// Events that this core took from its clients and that are not answered, whoever still waits.
    #[must_use]
    pub fn inside(&self) -> u32 {
        self.clients.inside()
    }

    /// What reads and queries take of this core, counted one by one.
    #[must_use]
    pub fn read_load(&self) -> ReadLoad {
        ReadLoad {
            reserved: self.clients.reserved(),
            kept: self.execution.reads_kept().collect(),
            unsent: self.clients.count_unsent(),
        }
    }

    /// The work that it has done in its shards, each by itself.
    pub fn shard_efforts(&self) -> impl Iterator<Item = assize_shards::Effort> {
        self.execution.shards.iter().map(|shard| shard.effort())
    }

    /// Whom this core answers, or refuses, how many events, in pieces; connections that are gone are among them.
    /// None while it has anything to say to a core, which may be just that.
    #[must_use]
    pub fn owed(&self) -> Option<Vec<(ConnectionRef, u32)>> {
        let says = !self.out.is_empty() || self.admission.has_messages();
        let runs = self.admission.seats.iter().flat_map(|seat| seat.owed());
        let unfilled = self
            .storage
            .outcomes
            .sought()
            .map(|wanted| (wanted.then.connection, 1 + u32::from(wanted.members)));
        (!says).then(|| runs.chain(unfilled).collect())
    }
}

/// What reads and queries take of a core, in bytes.
#[derive(Clone, Debug)]
pub struct ReadLoad {
    /// What those of its own clients have reserved.
    pub reserved: usize,
    /// The parts that its shards were given and that have not ended: whose each is, and what it has reserved.
    pub kept: Vec<(ConnectionRef, usize)>,
    /// The answers that wait to be sent to its clients.
    pub unsent: usize,
}
