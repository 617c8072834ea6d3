//! What a replica is made of: its cores, shards and bounds, and the cores themselves as a start builds them.

use std::sync::Arc;

use assize_consensus::DocketConfig;
use assize_domain::DomainRegistry;
use assize_node::boot::{docket_start, newest_engine, restore_shard};
use assize_node::{
    ControlStart, CoordinatorStart, Core, CoreConfig, CoreStart, ElectionTimes, Greeting, Layout, LeaseUse,
    LogicStart, Program, UsherLimits,
};
use assize_node::{FederationConfig, Secret};
use assize_shards::{Budget, PanicGuard, Rehearsal, ShardConfig};
use assize_wal::memory::{MemoryDevice, Random};
use assize_wal::recovery::Recovered;
use assize_wal::{LogConfig, LogIdentity, Superblock};
use assize_wire::peer::{PeerIdentity, PeerPorts};
use assize_wire::routing::Routing;
use assize_wire::version::ENGINE;
use assize_wire::{
    Ballot, ClusterId, CoreId, EngineVersion, Hash, LogId, LogicVersion, LogicVersions, Members, ReplicaId,
    ShardId, Speaks,
};

use crate::bank::{BANK, Bank, NEXT_VERSION, VERSION};
use crate::disk::Honesty;
use crate::seeds::silently;

/// The cluster.
pub const CLUSTER: ClusterId = ClusterId(77);
/// Seeds the checksums of the records of replica 0; the others' follow.
const RECORD_KEY: u128 = 3;
/// Keys the hashes of bodies.
pub(crate) const BODY_SEED: u64 = 11;
/// How long a key is live where nothing else is said, longer than any run takes.
pub const TTL_NS: u64 = 2_000_000_000;
/// Wall time at the start, in nanoseconds.
pub const EPOCH_NS: u64 = 1_000_000_000_000;

/// What a replica is made of.
#[derive(Clone, Copy, Debug)]
pub struct Shape {
    /// Which replica it is.
    pub replica: ReplicaId,
    /// Whether an operator changes the members of its cluster.
    pub changes_members: bool,
    /// The version of the engine that `format` locks its disk for.
    pub lock: EngineVersion,
    /// Replicas that its cluster begins with.
    pub replicas: u8,
    /// Equal digests that publishing needs.
    pub copies: u8,
    /// When it wants to lead, and how often a leader is heard.
    pub election: ElectionTimes,
    /// How far the clocks of a majority may be apart (P13).
    pub clock_skew_ns: u64,
    /// What it makes of leases, and how far the rates of clocks may be off (P11).
    pub leases: LeaseUse,
    /// Whether a new disk waits for all founders, as with `[cluster]` (R9).
    pub bootstraps: bool,
    /// What its nonces and timeouts are drawn from.
    pub entropy: u64,
    /// Cores with shards.
    pub cores: u16,
    /// The core of shard 0, the others in turn. The Docket is on core 0, or apart.
    pub first_core: u16,
    /// Whether the Docket has a core of its own.
    pub control_apart: bool,
    /// Shards.
    pub shards: u16,
    /// Slots that may be unpublished, and unpublished stripes of a shard.
    pub window: usize,
    /// A stripe's bytes are below this.
    pub stripe_bytes: usize,
    /// Events of a stripe.
    pub stripe_events: u32,
    /// Events that a client may have under way.
    pub credit_events: u32,
    /// Connections of a core.
    pub connections_max: usize,
    /// Bytes of a segment.
    pub segment_bytes: u64,
    /// Segments of each log.
    pub segments_max: u64,
    /// Segments that its logs keep prepared, where a test wants fewer than a leader needs.
    pub segments_ahead: Option<u64>,
    /// Log bytes after which a checkpoint is taken.
    pub checkpoint_bytes: u64,
    /// Keys that are written together, ahead of a checkpoint.
    pub keys_together: u64,
    /// Events of one step of the shards.
    pub step_events: u32,
    /// Writes of a log that may be under way.
    pub writes_in_flight: usize,
    /// How long a key is live.
    pub ttl_ns: u64,
    /// Live keys of a shard.
    pub warden_capacity: u32,
    /// Entities at which a shard takes no new ones.
    pub entity_capacity: u32,
    /// What its shards hold in memory at this start.
    pub budget: Budget,
    /// Whether each start draws that anew (G1).
    pub draws_budget: bool,
    /// Whether those budgets cut hashes to four bits, unless each disk draws that.
    pub cuts_hashes: Option<bool>,
    /// Whether those budgets are all so small that most keys turn cold, and history has many runs.
    pub has_history: bool,
    /// What the disk makes of its promises.
    pub honesty: Honesty,
    /// What it shares with others when it fails; nothing unless this says so (C1).
    pub failure_domain: Option<u64>,
    /// A fault that it commits.
    pub rehearsal: Option<Rehearsal>,
    /// Its program has the next version of the bank's logic, too, and its operator wants it (R5).
    pub has_next_logic: bool,
    /// The bounds of its clients' reads.
    pub reads: assize_node::ReadLimits,
    /// The period of its scrubber, if that runs (G19).
    pub scrub_every_ns: Option<u64>,
    /// For how long a leap of the wall clock is held back.
    pub leap_hold_ns: u64,
    /// Whether its bank has timers.
    pub has_timers: bool,
    /// Whether the bank's next version reaches.
    pub reaches: bool,
    /// Whether its program has the domain with calls, and tells the causes of faults.
    pub has_calls: bool,
    /// The versions of the engine that its program has (V1).
    pub speaks: Speaks,
}

/// What replicas agree on and evaluation can see (D2).
#[derive(Clone, Copy, Debug)]
pub struct Agreed {
    /// Whether the bank's next version reaches.
    pub reaches: bool,
    /// Which shard owns what.
    pub routing: Routing,
    /// How long a key is live.
    pub ttl_ns: u64,
    /// Live keys of a shard.
    pub warden_capacity: u32,
    /// Entities at which a shard takes no new ones.
    pub entity_capacity: u32,
    /// The version of the engine under which the first slot runs.
    pub engine: EngineVersion,
    /// Events may be admitted under an older version of the engine through this ballot, or under any (V14).
    pub last_older_ballot: Option<Ballot>,
}

impl Shape {
    /// One drawn from the seed, with capacities that are never reached.
    pub fn random(random: &mut Random) -> Shape {
        let shards = 1 + random.below(8) as u16;
        Shape {
            replica: ReplicaId(0),
            changes_members: false,
            lock: Speaks::THIS.lowest,
            replicas: 1,
            copies: 1,
            election: ElectionTimes::DEFAULT,
            clock_skew_ns: 500_000_000,
            leases: LeaseUse { reads: true, clock_rate_error_ppm: 500 },
            bootstraps: false,
            entropy: 0,
            cores: 1 + random.below(u64::from(shards.min(4))) as u16,
            first_core: 0,
            control_apart: random.below(4) == 0,
            shards,
            window: 1 + random.below(3) as usize,
            stripe_bytes: 4300 + random.below(4000) as usize,
            stripe_events: 1 + random.below(20) as u32,
            credit_events: 64,
            connections_max: 64,
            segment_bytes: 256 << 10,
            segments_max: 1000,
            segments_ahead: None,
            checkpoint_bytes: u64::MAX,
            keys_together: 5,
            step_events: 8,
            writes_in_flight: 4,
            ttl_ns: TTL_NS,
            warden_capacity: 10_000,
            entity_capacity: 1000,
            budget: crate::memory::WHOLE,
            draws_budget: false,
            cuts_hashes: None,
            has_history: false,
            honesty: Honesty::Honest,
            failure_domain: None,
            rehearsal: None,
            has_next_logic: false,
            reads: assize_node::ReadLimits::default(),
            scrub_every_ns: None,
            leap_hold_ns: 0,
            has_timers: false,
            has_calls: false,
            reaches: false,
            speaks: Speaks::THIS,
        }
    }

    /// One core, one shard.
    pub fn smallest() -> Shape {
        let mut shape = Shape::random(&mut Random(0));
        (shape.cores, shape.shards, shape.control_apart, shape.window) = (1, 1, false, 2);
        (shape.stripe_bytes, shape.stripe_events) = (8000, 16);
        shape
    }

    /// The same with a program that has only this older version of the engine. It writes older data.
    #[must_use]
    pub fn with_older_program(self, version: EngineVersion) -> Shape {
        Shape { lock: version, speaks: Speaks { lowest: version, highest: version }, ..self }
    }

    /// Whether its program admits events under a version that this one only replays.
    pub(crate) fn has_older_program(&self) -> bool {
        self.speaks.lowest < Speaks::THIS.lowest
    }

    /// Another core map: what a replica may be configured to at any start.
    pub fn remap(&mut self, random: &mut Random) {
        self.cores = 1 + random.below(u64::from(self.shards.min(4))) as u16;
        self.control_apart = random.below(4) == 0;
        self.first_core = random.below(u64::from(self.cores)) as u16;
    }

    /// What replicas agree on.
    pub fn agreed(&self) -> Agreed {
        let Shape { ttl_ns, warden_capacity, entity_capacity, .. } = *self;
        // Its first slot is not one that switches to it. Clusters have that.
        let engine = if self.is_alone() { self.lock } else { EngineVersion::FIRST };
        Agreed {
            engine,
            last_older_ballot: (!self.has_older_program()).then_some(Ballot::NONE),
            reaches: self.reaches,
            routing: self.routing(),
            ttl_ns,
            warden_capacity,
            entity_capacity,
        }
    }

    /// Whether it never has a peer.
    pub fn is_alone(&self) -> bool {
        self.replicas == 1 && !self.changes_members
    }

    /// Those of list 0.
    pub fn first_members(&self) -> Members {
        Members::first(self.replicas, self.copies)
    }

    /// Which shard owns what.
    pub fn routing(&self) -> Routing {
        Routing { seed: 5, shards: self.shards }
    }

    /// Cores, the Docket's own included.
    pub fn cores(&self) -> usize {
        usize::from(self.cores) + usize::from(self.control_apart)
    }

    /// Which core owns which shard: in turn.
    pub fn layout(&self) -> Layout {
        let mut cores = vec![Vec::new(); self.cores()];
        for shard in 0..self.shards {
            cores[usize::from((self.first_core + shard) % self.cores)].push(ShardId(shard));
        }
        let control = if self.control_apart { self.cores } else { 0 };
        Layout::new(&cores, CoreId(control))
    }

    /// Seeds the checksums of its records.
    pub fn record_key(&self) -> u128 {
        RECORD_KEY + u128::from(self.replica.0)
    }

    /// What the records of a log carry.
    pub fn identity(&self, log: LogId) -> LogIdentity {
        LogIdentity {
            cluster: CLUSTER,
            record_key: self.record_key(),
            replica: self.replica,
            log,
            segment_bytes: self.segment_bytes,
        }
    }

    /// Segments kept prepared: as many as let every shard have a window under way, whatever the others do. With fewer
    /// the Usher may be busy for ever.
    pub(crate) fn prepare_ahead(&self) -> u64 {
        let window = self.window as u64;
        let of_core = u64::from(self.shards.div_ceil(self.cores));
        let accepts = 3 * window * u64::from(self.shards) * 8192;
        let stripes = 2 * window * of_core * (self.stripe_bytes as u64 + 8192);
        // A segment's rest that the next record does not fit is lost.
        let outcomes = self.segment_bytes / 8 + u64::from(self.stripe_events) * 304;
        let lost = (self.stripe_bytes as u64).max(outcomes) + 8192;
        (accepts + stripes + (512 << 10)).div_ceil(self.segment_bytes - lost) + 1
    }
}

struct Guard {
    /// Each replica words the cause of a fault in its own way.
    cause: Option<String>,
}

impl Guard {
    fn of(shape: &Shape) -> Arc<Guard> {
        Arc::new(Guard { cause: shape.has_calls.then(|| format!("as replica {} has seen", shape.replica)) })
    }
}

impl PanicGuard for Guard {
    fn run(&self, body: &mut dyn FnMut()) -> bool {
        silently(body).is_some()
    }

    fn take_cause(&self, _: assize_wire::Slot, _: assize_wire::EventKey) -> Option<String> {
        self.cause.clone()
    }
}

/// How its logs are tuned.
fn log_tuning(shape: &Shape) -> LogConfig {
    LogConfig {
        writes_in_flight: shape.writes_in_flight,
        prepare_ahead: shape.segments_ahead.unwrap_or_else(|| shape.prepare_ahead()),
        segments_max: shape.segments_max,
        reserve_bytes: shape.segment_bytes / 4,
        ..LogConfig::default()
    }
}

/// The domains of a replica's program, and what is in force in the first slot and in the first above its checkpoint.
pub(crate) fn program_of(
    shape: &Shape,
    recovered: &Recovered,
) -> (Arc<DomainRegistry>, LogicVersions, LogicVersions) {
    let mut first: LogicVersions = [bank_logic(VERSION)].into_iter().collect();
    first.set(LogicVersion { domain: ENGINE, version: shape.agreed().engine.0 });
    let mut domains = DomainRegistry::new();
    if shape.has_calls {
        domains.register(crate::calls::payouts()).unwrap();
        domains.versions().for_each(|version| first.set(version));
    }
    let part = recovered.checkpoint.as_ref().and_then(|checkpoint| checkpoint.parts.first());
    let logic = part.map_or(first, |part| part.head.logic);
    let mut register = |bank: Bank| match shape.has_timers {
        has_timers if shape.reaches && bank.0 == NEXT_VERSION => {
            domains.register(crate::reaching_bank::ReachingBank { has_timers }).unwrap()
        }
        true => domains.register(crate::timed_bank::TimedBank(bank)).unwrap(),
        false => domains.register(bank).unwrap(),
    };
    register(Bank(VERSION));
    // An operator whose program a checkpoint does not suit is told so, and starts another one.
    if shape.has_next_logic || logic.get(BANK) != first.get(BANK) {
        register(Bank(NEXT_VERSION));
    }
    domains.speak(shape.speaks);
    (Arc::new(domains), first, logic)
}

fn shard_config(shape: &Shape, shard: ShardId, logic: LogicVersions) -> ShardConfig {
    ShardConfig {
        shard,
        replica: shape.replica,
        members: shape.first_members(),
        routing: shape.routing(),
        body_seed: BODY_SEED,
        ttl_ns: shape.ttl_ns,
        warden_capacity: shape.warden_capacity,
        entity_capacity: shape.entity_capacity,
        logic,
        budget: shape.budget,
    }
}

/// A core as a start builds it.
pub fn build_core(
    shape: &Shape,
    core: usize,
    recovered: &Recovered,
    superblock: &Superblock,
    device: &mut MemoryDevice,
) -> Core {
    let (domains, first, logic) = program_of(shape, recovered);
    let layout = Arc::new(shape.layout());
    let id = CoreId(core as u16);
    let owned: Vec<ShardId> = layout.owned_by(id);
    let mut shard = |shard: &ShardId| {
        // As in the engine, a shard learns here that its states may be wider than its records.
        let config = shard_config(shape, *shard, if domains.meets_modules(&logic) { logic } else { first });
        let (domains, guard) = (Arc::clone(&domains), Guard::of(shape));
        let checkpoint = recovered.checkpoint.as_ref();
        restore_shard(device, shape.identity(LogId(0)), checkpoint, config, domains, guard).unwrap()
    };
    let docket = DocketConfig {
        replica: shape.replica,
        first: shape.first_members(),
        shards: shape.shards,
        window: shape.window as u32,
        lease_ns: shape.election.lease_ns(),
    };
    Core::new(CoreConfig {
        id,
        routing: shape.routing(),
        limits: UsherLimits {
            // Few, so that clients wait for turns all the time.
            inside_events_min: 1,
            stripe_bytes: shape.stripe_bytes,
            stripe_events: shape.stripe_events,
            window: shape.window,
            credit_events: shape.credit_events,
            connections_max: shape.connections_max,
            event_payload_bytes_max: 4096,
            agreed_stripe_bytes: AGREED_STRIPE_BYTES,
            agreed_stripe_events: 8190,
            event_entities_max: 16,
            annex_bytes: 0,
        },
        greeting: Greeting {
            cluster: CLUSTER,
            replica: shape.replica,
            warden_ttl_ns: shape.ttl_ns,
            replicas: shape.replicas,
            copies: shape.copies,
            durable: true,
            ports: (0..shape.shards).collect(),
        },
        shards: owned.iter().map(&mut shard).collect(),
        start: CoreStart::new(id, &layout, shape.identity(LogId(0)), log_tuning(shape), recovered),
        control: (layout.control == id).then(|| ControlStart {
            docket,
            start: docket_start(recovered, superblock).unwrap(),
            times: shape.election,
            memory: 0,
            // Short, so that runs spend their steps on elections and not on waiting.
            peers_wait_ns: if shape.bootstraps
                && assize_node::bootstrap::is_founding(superblock, shape.replicas)
            {
                u64::MAX
            } else {
                shape.election.timeout_ns / 2
            },
            seed: drawn(shape, superblock).next_u64(),
            clock_skew_ns: shape.clock_skew_ns,
            leases: shape.leases,
            logic: LogicStart { program: Program::of(&domains), wanted: domains.newest() },
            coordinator: CoordinatorStart {
                superblock: superblock.clone(),
                checkpoint_bytes: shape.checkpoint_bytes,
                put_off_bytes_max: shape.segment_bytes * shape.segments_max / 4 * 3,
                cores: shape.cores(),
            },
        }),
        federation: federation(shape, id, &layout, superblock, &domains, newest_engine(recovered, logic)),
        domains,
        guard: Guard::of(shape),
        logic,
        keys_together: shape.keys_together,
        step_events: shape.step_events,
        patience_ns: shape.election.patience_ns(),
        quarantine: superblock.quarantine,
        rehearsal: shape.rehearsal,
        layout,
    })
}

/// A version of the bank's logic.
fn bank_logic(version: u16) -> LogicVersion {
    LogicVersion { domain: BANK, version }
}

/// What a start draws its timeouts and nonces from.
fn drawn(shape: &Shape, superblock: &Superblock) -> Random {
    let own = u64::from(shape.replica.0) << 32 | superblock.incarnation.0;
    Random(shape.entropy ^ own.wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

fn federation(
    shape: &Shape,
    core: CoreId,
    layout: &Arc<Layout>,
    superblock: &Superblock,
    domains: &DomainRegistry,
    logged: EngineVersion,
) -> FederationConfig {
    if shape.is_alone() {
        return FederationConfig::alone(core, Arc::clone(layout), CLUSTER);
    }
    let identity = PeerIdentity {
        cluster: CLUSTER,
        replica: shape.replica,
        replicas: shape.replicas,
        shards: shape.shards,
        agreed: Hash::ZERO,
        generation: superblock.generation(),
        failure_domain: shape.failure_domain.unwrap_or(shape.replica.0.into()),
        ports: PeerPorts { client: shape.changes_members.into(), http: 0 },
        domains: "bank".to_owned(),
        speaks: shape.speaks,
        later: Default::default(),
        logic: domains.versions().collect(),
    };
    let mut random = drawn(shape, superblock);
    let mut entropy = [0; 32];
    entropy.as_chunks_mut::<8>().0.iter_mut().for_each(|part| *part = random.next_u64().to_le_bytes());
    FederationConfig {
        core,
        layout: Arc::clone(layout),
        identity,
        logged,
        incarnation: superblock.incarnation,
        generations: superblock.generations,
        list: superblock.list.clone(),
        secret: Secret([9; 32]),
        entropy,
    }
}

/// The smallest segments of a run hold two of them. Transactions of up to 52 events fit.
pub(crate) const AGREED_STRIPE_BYTES: u64 = 32 << 10;
