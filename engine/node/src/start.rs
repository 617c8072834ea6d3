//! What a core begins with: its configuration, and what recovery left for it.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_consensus::{Docket, DocketConfig, DocketStart};
use assize_domain::DomainRegistry;
use assize_shards::{PanicGuard, Rehearsal, Shard};
use assize_wal::{Mark, Quarantine};
use assize_wire::canary::{self, Canary};
use assize_wire::peer::Chosen;
use assize_wire::routing::Routing;
use assize_wire::{Ballot, CoreId, LogicVersions, Members, ShardId, Slot};

use crate::admission::Usher;
use crate::boot::CoreStart;
use crate::checkpoint::Checkpoints;
use crate::clients::Clients;
use crate::control::{
    Clocks, Control, ControlParts, Coordinator, CoordinatorStart, Election, ElectionTimes, Leadership, Lease,
    LeaseUse, Loading, Logic, LogicStart, Meetings, Replay, SuperblockWriter,
};
use crate::core::Core;
use crate::execution::Execution;
use crate::federation::{Federation, FederationConfig};
use crate::health::{Health, Watch};
use crate::layout::Layout;
use crate::lifetimes::Lifetimes;
use crate::limits::UsherLimits;
use crate::messages::CoreMessage;
use crate::outbox::Outbox;
use crate::output::Output;
use crate::sizing::{Sizes, Sizing};
use crate::standing::{Greeting, Now, Standing};
use crate::storage::{OutcomeStream, Storage, run_id_floor};

/// What a core is made of.
pub struct CoreConfig {
    /// This core.
    pub id: CoreId,
    /// Which core owns which shard.
    pub layout: Arc<Layout>,
    /// The agreed routing.
    pub routing: Routing,
    /// The domains.
    pub domains: Arc<DomainRegistry>,
    /// Catches their panics.
    pub guard: Arc<dyn PanicGuard>,
    /// Bounds of the Usher.
    pub limits: UsherLimits,
    /// What clients are told.
    pub greeting: Greeting,
    /// The shards that the layout gives this core, ascending.
    pub shards: Vec<Shard>,
    /// What recovery left for it.
    pub start: CoreStart,
    /// On the control core: what the Docket and the checkpoints start with.
    pub control: Option<ControlStart>,
    /// Of its connections to other replicas.
    pub federation: FederationConfig,
    /// So many keys are written together, ahead of the next checkpoint; [`crate::KEYS_TOGETHER`], or fewer for a test.
    pub keys_together: u64,
    /// How much its shards do in one step, in events (X12).
    pub step_events: u32,
    /// For so long something may be wrong before the replica is not ready (R6): [`ElectionTimes::patience_ns`].
    pub patience_ns: u64,
    /// As the superblock has it (C5).
    pub quarantine: Option<Quarantine>,
    /// A fault that is to be committed.
    pub rehearsal: Option<Rehearsal>,
    /// What evaluates the first slot above the checkpoint (R5).
    pub logic: LogicVersions,
}

/// What the control core starts with, beside what every core does.
pub struct ControlStart {
    /// Of the Docket.
    pub docket: DocketConfig,
    /// What recovery found of its log.
    pub start: DocketStart,
    /// Of checkpoints.
    pub coordinator: CoordinatorStart,
    /// Elections.
    pub times: ElectionTimes,
    /// How long a start waits for all peers before it votes, in nanoseconds (N10): [`crate::PEERS_WAIT_NS`].
    pub peers_wait_ns: u64,
    /// Makes the timeouts of replicas, and of one replica's starts, differ.
    pub seed: u64,
    /// How far the wall clocks of a majority may be apart, in nanoseconds (P13). Agreed.
    pub clock_skew_ns: u64,
    /// Of leases (P11).
    pub leases: LeaseUse,
    /// Of the domains' logic (R5).
    pub logic: LogicStart,
    /// The memory of this host in bytes, or 0 if that is not known (V10).
    pub memory: u64,
}

impl Core {
    /// A core as it stands after recovery: nothing of what recovery found is executed above the checkpoint.
    #[must_use]
    pub fn new(config: CoreConfig) -> Core {
        let CoreConfig { id, layout, routing, domains, guard, limits, greeting, mut shards, .. } = config;
        let CoreConfig { start, mut federation, control, quarantine, rehearsal, logic, .. } = config;
        let speaks = &mut federation.identity.speaks;
        speaks.lowest = speaks.lowest.max(logic.engine());
        let list = federation.list.clone();
        let first = Members::first(greeting.replicas, greeting.copies);
        let members = list.as_ref().map_or(first, |list| list.summary());
        assert_eq!(control.is_some(), id == layout.control, "only the control core runs the Docket");
        let ids = shards.iter().map(Shard::id);
        assert!(ids.eq(layout.owned_by(id)), "core {id} has other shards than the layout gives it");
        let CoreStart { logs, index, stored, retention, former, checkpoints, tip, stripes, accepts, mark } =
            start;
        let segment_bytes = logs.outcomes.identity().segment_bytes;
        let sizing = Sizing {
            configured: limits,
            segment_bytes,
            runs_docket: control.is_some(),
            own_shards: shards.len(),
        };
        let Sizes { limits, room, bound } = sizing.for_domains(&domains, &layout);
        let step_events = layout.step_events(config.step_events);
        let outcomes = OutcomeStream::new(logs.outcomes, index, stored, greeting.warden_ttl_ns);
        let log_from = accepts.keys().next().map_or(tip.slot, |first| Slot(first.0 - 1));
        let accepts = if control.is_some() { accepts } else { BTreeMap::new() };
        let logs = (logs.stripes, logs.parts, logs.keys, logs.runs);
        let mut storage = Storage::new(logs, outcomes, stripes, retention, room, accepts);
        storage.former = former;
        let own = (greeting.replica, federation.identity.failure_domain);
        for shard in &mut shards {
            shard.handle_failure_domain(own.0, own.1);
            shard.store.number_runs_above(run_id_floor(storage.log.incarnation()));
            shard.handle_members(if canary::armed(Canary::OldVotersCompare) { first } else { members });
        }
        let mut control =
            control.map(|start| start.build(&members, own.1, &domains, logic, mark, quarantine.is_some()));
        control.iter_mut().for_each(|control| control.handle_kept_log(log_from));
        let mut out = Outbox::new(id);
        let lifetimes: Lifetimes = share_lifetime(&shards, &layout, &mut out);
        storage.former.release(&[], &mut out);
        if control.is_some() {
            tell_of_exclusion(quarantine, members.has_dropped(greeting.replica), &mut out);
        }
        // With peers a client can always be told who leads.
        let listening = !members.is_alone();
        if listening {
            out.tell(Output::Listen);
        }
        let standing = Standing {
            id,
            layout: Arc::clone(&layout),
            routing,
            client_ports: [(greeting.replica, federation.identity.ports.client)].into_iter().collect(),
            greeting,
            list,
            members,
            lifetimes,
            now: Now::default(),
            watch: Watch::new(config.patience_ns),
            ailment: None,
            stream_time: tip.time,
            clock_ahead_ns: 0,
            leap_ns: 0,
            outcomes_held_after: assize_wire::StreamTime(u64::MAX),
            chosen: tip.slot,
            chosen_time: tip.time,
            engine: logic.engine(),
            ballot: Ballot::NONE,
            leader: None,
            listening,
            told_serving: false,
            stopping: false,
            undecided_until: 0,
            drained: false,
            quarantine,
        };
        Core {
            health: Health::new(&standing),
            clients: Clients::new(&limits, Arc::clone(&domains)),
            admission: Usher::new(id, layout, routing, domains, guard, logic, (limits, bound)),
            checkpoints: Checkpoints::new(checkpoints, &mut shards, config.keys_together, &storage.keys),
            execution: Execution::new(shards, tip.slot, rehearsal, &limits, step_events),
            firing: crate::timers::Firing::default(),
            clock: Default::default(),
            repair: Default::default(),
            purge: None,
            modules: crate::modules::Modules::new(sizing),
            storage,
            federation: Federation::new(federation),
            control,
            out,
            standing,
        }
    }
}

/// A core without shards may have outcomes from a start when it had some, and keeps them while their keys live (W2).
/// The superblock's list cannot tell it for how long, since keys may still have an older TTL (V12).
fn share_lifetime(shards: &[Shard], layout: &Layout, out: &mut Outbox) -> Lifetimes {
    let mut lifetimes = Lifetimes::default();
    if let Some(shard) = shards.first() {
        lifetimes.handle_start(shard.key_lifetime());
    }
    if let Some(shard) = shards.iter().find(|shard| shard.id() == ShardId(0)) {
        for core in layout.cores().filter(|core| layout.owned_by(*core).is_empty()) {
            out.send(core, CoreMessage::LifetimeAtStart(shard.key_lifetime()));
        }
    }
    lifetimes
}

/// What keeps a replica out of its cluster from the start.
fn tell_of_exclusion(quarantine: Option<Quarantine>, is_removed: bool, out: &mut Outbox) {
    if let Some(quarantine) = quarantine {
        out.tell(Output::Quarantined(quarantine));
    }
    if is_removed {
        out.tell(Output::Removed);
    }
}

impl ControlStart {
    /// `members` are those of the superblock's list, and `logic` is in force at the checkpoint.
    fn build(
        self,
        members: &Members,
        domain: u64,
        domains: &Arc<DomainRegistry>,
        logic: LogicVersions,
        mark: Mark,
        quarantined: bool,
    ) -> Control {
        let ControlStart { docket, start, coordinator, times, seed, clock_skew_ns, leases, .. } = self;
        let accepted = || start.accepted.iter().map(|(ordered, _)| &ordered.manifest);
        Control::new(ControlParts {
            memory: self.memory,
            loading: Loading::new(Arc::clone(domains), logic),
            meetings: Meetings::new(&coordinator.superblock, members, self.peers_wait_ns),
            tip: Chosen { slot: start.tip.slot, hash: start.tip.hash },
            coordinator: Coordinator::new(&coordinator, members, domain),
            superblock: SuperblockWriter::new(coordinator.superblock),
            leadership: Leadership::new(
                Election::new(times, seed, members.is_sole_voter(docket.replica)),
                Lease::new(leases, docket.lease_ns, members),
            ),
            clocks: Clocks::new(docket.replica, members.voters, clock_skew_ns),
            logic: Logic::new(self.logic, (docket.replica, members.all, start.lock), logic, accepted()),
            replay: Replay::through(accepted().next_back().map_or(Slot::ZERO, |last| last.slot)),
            failure_domain: (docket.replica, domain),
            docket: Docket::new(docket, start),
            mark,
            quarantined,
        })
    }
}
