//! One core's thread: what it is given, and what it builds once it is pinned.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use assize_consensus::DocketConfig;
use assize_device::dax::Mapping;
use assize_device::{DataDirectory, DeviceOptions, DirectDevice};
use assize_domain::DomainRegistry;
use assize_gate::crew::{self, Worker};
use assize_metrics::Board;
use assize_node::FederationConfig;
use assize_node::boot::{ReadError, docket_start, start_shard};
use assize_node::{
    ControlStart, CoordinatorStart, Core, CoreConfig, CoreMessage, CoreStart, Greeting, Layout, LeaseUse,
    UsherLimits,
};
use assize_shards::{Grain, Rehearsal, Shard};
use assize_wal::journal::Journaled;
use assize_wal::recovery::Recovered;
use assize_wal::{LogConfig, LogIdentity, Superblock};
use assize_wire::{CoreId, LogId, ShardId, Slot};
use crossbeam_channel::{Receiver, Sender};

use super::guard::CatchUnwind;
use super::loaders::Threads;
use super::logic::{Logic, logic_start};
use super::pinning::{on_near_cpus, pin};
use crate::config::{Agreed, Config, Idle};
use crate::doing::{Cores, Doing};
use crate::reactor::{self, DISK_TAG, Failure, FreshPages, IdlePolicy, Network};
use crate::reactor::{Mailbox, Notice, Parker, ReactorParts};

/// What a core's thread is given.
pub(super) struct CoreThread {
    /// The CPUs of all cores of the replica, by number.
    pub(super) cpus_of_cores: Vec<u32>,
    /// The data directory.
    pub(super) data: PathBuf,
    /// How its files are written.
    pub(super) device: DeviceOptions,
    /// In front of its log of stripes.
    pub(super) journal: Option<Journaled<Mapping>>,
    /// Messages for it.
    pub(super) inbox: Receiver<CoreMessage>,
    /// Where it sleeps.
    pub(super) parker: Parker,
    /// The mailboxes of all cores, by number.
    pub(super) peers: Vec<Mailbox>,
    /// Where its connections come from.
    pub(super) network: Network,
    /// What the process is told.
    pub(super) notices: Sender<Notice>,
    /// Where it writes what it is at.
    pub(super) board: Arc<Board>,
    /// What keeps outcomes beyond the TTL.
    pub(super) hold: Arc<crate::hold::Hold>,
    /// Where published outcomes go for readers.
    pub(super) tap: assize_http::Tap,
}

impl CoreThread {
    /// Starts it.
    pub(super) fn start(self, plan: CorePlan) -> io::Result<Worker> {
        let CoreThread {
            cpus_of_cores,
            data,
            device,
            journal,
            inbox,
            parker,
            peers,
            notices,
            board,
            hold,
            tap,
            network,
        } = self;
        let id = plan.id;
        let cores = &plan.config.cores;
        let cpu = cores.pin.then(|| cpus_of_cores[usize::from(id.0)]);
        let spin = match cores.idle {
            Idle::Park => Duration::ZERO,
            Idle::Spin => Duration::from_micros(cores.spin_us.into()),
        };
        let waker = peers[usize::from(id.0)].waker();
        let thread = std::thread::Builder::new().name(format!("core-{id}"));
        // Machine code of modules runs on this stack. Only the pages that it uses take memory.
        let thread =
            if assize_module::HAS_COMPILER { thread.stack_size(assize_module::STACK_BYTES) } else { thread };
        crew::spawn_as(thread, move || {
            let pinned = cpu.and_then(pin);
            let spare_cpus = pinned.as_ref().and_then(|pinned| pinned.spare_cpus(&cpus_of_cores));
            let _stack = crate::last_event::SignalStack::widen();
            let doing = plan.show_doing(&peers);
            let others = peers.len() as u32 - 1;
            let device = DirectDevice::new(&data, DISK_TAG, DeviceOptions { others, ..device }, waker)
                .with_journal(journal);
            let scrub_every_ns: u64 = plan.config.log.scrub_every_ns;
            // A journal gathers for the disk by itself.
            let interval_ns: u64 =
                plan.config.log.journal_directory().map_or(plan.config.log.commit_interval, |_| 0);
            let guard = assize_node::LeapGuard {
                leap_ns: plan.agreed.clock_skew_ns_max,
                hold_ns: plan.config.time.leap_hold,
            };
            let held = plan
                .domains
                .iter()
                .filter(|domain| plan.config.time.hold_timers.iter().any(|name| name == domain.name()));
            let held: Vec<_> = held.map(|domain| domain.id()).collect();
            let panic_guard = CatchUnwind { doing, board: Arc::clone(&board) };
            let mut core = match on_near_cpus(pinned, || plan.build(panic_guard)) {
                Ok(core) => core,
                Err(error) => return drop(notices.send(Notice::Failed(id, Failure::Read(error)))),
            };
            core.scrub_every(scrub_every_ns);
            core.guard_clock(guard);
            core.commit_every(interval_ns);
            core.hold_timers(&held);
            let idle = IdlePolicy { spin };
            reactor::run(ReactorParts {
                core,
                id,
                device,
                inbox,
                parker,
                peers,
                network,
                notices,
                idle,
                board,
                hold,
                tap,
                fresh_pages: spare_cpus.and_then(FreshPages::start),
            });
        })
    }
}

/// Abandons the cores that still run when it is dropped, so that no core outlives its replica or a start that failed.
pub(super) struct Leash(pub(super) Vec<Mailbox>);

impl Drop for Leash {
    fn drop(&mut self) {
        self.0.iter().for_each(Mailbox::abandon);
    }
}

/// What a core's thread builds once it is pinned, so that its memory is near it.
pub(super) struct CorePlan {
    pub(super) id: CoreId,
    pub(super) owned: Vec<ShardId>,
    pub(super) config: Config,
    pub(super) agreed: Agreed,
    pub(super) layout: Arc<Layout>,
    pub(super) domains: Arc<DomainRegistry>,
    /// What the shards of all cores share of `[memory] entities`.
    pub(super) memory: Arc<assize_shards::MemoryPool>,
    pub(super) greeting: Greeting,
    /// What recovery found, and where it is read from.
    pub(super) recovered: Arc<Recovered>,
    pub(super) directory: DataDirectory,
    /// As this start made it durable.
    pub(super) superblock: Superblock,
    pub(super) federation: FederationConfig,
    /// For how long the start waits for all voters.
    pub(super) peers_wait_ns: u64,
    /// A fault that is to be committed.
    pub(super) rehearsal: Option<Rehearsal>,
    /// What evaluates.
    pub(super) logic: Logic,
}

impl CorePlan {
    /// Lets an abort on this thread name what a domain is doing. Returns where this core notes that.
    fn show_doing(&self, peers: &[Mailbox]) -> Arc<Doing> {
        let doing = peers[usize::from(self.id.0)].doing();
        let checkpoint =
            self.recovered.checkpoint.as_ref().map_or(Slot::ZERO, |checkpoint| checkpoint.at.slot);
        // A replay may hang before it has evaluated again all that was published.
        for shard in &self.owned {
            doing.note_evaluated(
                *shard,
                self.recovered.outcomes.last(*shard).unwrap_or(checkpoint).max(checkpoint),
            );
        }
        doing.resume(&self.superblock.declared);
        let cores = Cores {
            doing: peers.iter().map(Mailbox::doing).collect(),
            domains: Arc::clone(&self.domains),
            shards: self.agreed.shard_count,
            ring: crew::ring(),
        };
        crate::last_event::note_core(cores, self.id);
        doing
    }

    fn build(self, guard: CatchUnwind) -> Result<Core, ReadError> {
        let CorePlan { id, owned, config, agreed, layout, domains, greeting, federation, rehearsal, .. } =
            self;
        let Logic { in_force: logic, wanted, .. } = self.logic;
        let recovered = self.recovered;
        let mut loaders = Threads::new(self.directory);
        let identity = log_identity(&self.superblock);
        let quarantine = self.superblock.quarantine;
        let routing = agreed.routing();
        let guard: Arc<dyn assize_shards::PanicGuard> = Arc::new(guard);
        let (detail, times) = (config.detail(), config.federation.election_times());
        let mut budget =
            config.memory.budget(&agreed.under(self.superblock.list.as_deref()), domains.state_bytes_max());
        budget.grain.record_pages = Grain::record_pages_max(identity.segment_bytes);
        let mut shards: Vec<Shard> = Vec::new();
        for shard in &owned {
            let config = agreed.shard_config(*shard, config.replica_id(), logic, budget);
            let checkpoint = recovered.checkpoint.as_ref();
            let shard = start_shard(
                &mut loaders,
                identity,
                checkpoint,
                config,
                Arc::clone(&domains),
                Arc::clone(&guard),
            )?;
            shards.push(shard.with_declared_faults(&recovered.declared).with_detail(detail));
        }
        shards.iter_mut().for_each(|shard| shard.set_shipping(config.cores.ship));
        if routing.shards > 1 && domains.have_partitions() {
            shards.iter_mut().for_each(|shard| shard.store.join_pool(Arc::clone(&self.memory)));
        } else if routing.shards > 1 {
            shards.iter_mut().for_each(|shard| shard.store.offer_pool(Arc::clone(&self.memory)));
        }
        let control = (layout.control == id).then(|| {
            Ok::<_, ReadError>(ControlStart {
                peers_wait_ns: self.peers_wait_ns,
                docket: DocketConfig {
                    replica: config.replica_id(),
                    first: agreed.members(None),
                    shards: agreed.shard_count,
                    window: config.limits.window,
                    lease_ns: times.lease_ns(),
                },
                start: docket_start(&recovered, &self.superblock)?,
                times,
                memory: assize_setup::memory().unwrap_or_default(),
                // Differs between replicas by their number, and between starts.
                seed: self.superblock.incarnation.0 << 8 | u64::from(config.replica),
                clock_skew_ns: agreed.clock_skew_ns_max,
                leases: LeaseUse {
                    reads: config.federation.leases,
                    clock_rate_error_ppm: agreed.clock_rate_error_ppm_max,
                },
                logic: logic_start(&recovered, &domains, wanted),
                coordinator: CoordinatorStart {
                    superblock: self.superblock,
                    checkpoint_bytes: config.log.checkpoint_bytes,
                    put_off_bytes_max: config.log.bytes_max / 4 * 3,
                    cores: layout.cores().count(),
                },
            })
        });
        let control = control.transpose()?;
        let mut start = CoreStart::new(id, &layout, identity, log_tuning(&config), &recovered);
        start.limit_outcomes(config.log.outcome_bytes_max() / config.log.segment_bytes);
        let limits = UsherLimits {
            inside_events_min: assize_node::INSIDE_EVENTS_MIN,
            event_payload_bytes_max: agreed.event_payload_bytes_max as usize,
            agreed_stripe_bytes: agreed.stripe_bytes_max,
            agreed_stripe_events: agreed.stripe_events_max,
            event_entities_max: agreed.event_entities_max as usize,
            ..config.usher_limits()
        };
        Ok(Core::new(CoreConfig {
            id,
            layout,
            routing,
            domains,
            guard,
            limits,
            greeting,
            shards,
            start,
            control,
            federation,
            patience_ns: times.patience_ns(),
            keys_together: assize_node::KEYS_TOGETHER,
            step_events: assize_shards::limits::STEP_EVENTS,
            quarantine,
            rehearsal,
            logic,
        }))
    }
}

/// How the configuration tunes a log.
fn log_tuning(config: &Config) -> LogConfig {
    LogConfig {
        writes_in_flight: config.log.writes_in_flight as usize,
        prepare_ahead: u64::from(config.log.segments_ahead),
        segments_max: config.log.bytes_max / config.log.segment_bytes,
        reserve_bytes: config.log.reserve_bytes(),
        ..LogConfig::default()
    }
}

/// Of any log of the replica, but for its number.
pub(super) fn log_identity(superblock: &Superblock) -> LogIdentity {
    let Superblock { cluster, record_key, replica, segment_bytes, .. } = *superblock;
    LogIdentity { cluster, record_key, replica, log: LogId(0), segment_bytes }
}
