//! What the cores of a replica are made of.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_consensus::DocketConfig;
use assize_domain::{
    Domain, DomainId, DomainRegistry, Entities, Event, InvalidEvent, Placement, Response, States, StreamTime,
    Verdict,
};
use assize_inventory::InventoryDomain;

use assize_node::boot::{begin_incarnation, docket_start, restore_shard};
use assize_node::{
    ControlStart, CoordinatorStart, Core, CoreConfig, CoreStart, ElectionTimes, FederationConfig, Greeting,
    Layout, LeaseUse, LogicStart, Program, UsherLimits,
};
use assize_shards::{PanicGuard, ShardConfig};
use assize_telemetry::TelemetryDomain;
use assize_wal::memory::MemoryDevice;
use assize_wal::recovery::{Peers, Recovered, recover};
use assize_wal::{LogConfig, LogIdentity, Superblock};
use assize_wire::routing::Routing;
use assize_wire::version::ENGINE;
use assize_wire::{ClusterId, CoreId, EngineVersion, LogId, LogicVersion, LogicVersions, ReplicaId, ShardId};

use super::{Shape, TTL_NS};

pub(super) fn routing(shape: Shape) -> Routing {
    Routing { seed: 5, shards: shape.shards }
}

/// The cores of a replica on an empty disk.
pub(super) fn cores(shape: Shape) -> Vec<Core> {
    let mut superblock = Superblock::first(CLUSTER, ReplicaId(0), 0, SEGMENT_BYTES);
    let recovered = recover(&mut MemoryDevice::new(0), &superblock, &mut |_| None, Peers::None);
    let recovered = recovered.expect("an empty disk has lost nothing");
    let ids = (0..shape.cores).map(CoreId);
    begin_incarnation(&mut superblock, &recovered, ids.clone());
    ids.map(|id| core(shape, routing(shape), id, &recovered, &superblock)).collect()
}

fn core(shape: Shape, routing: Routing, id: CoreId, recovered: &Recovered, superblock: &Superblock) -> Core {
    let mut domains = DomainRegistry::new();
    match (shape.domain_ns, shape.partitions) {
        (0, 0) => domains.register(InventoryDomain),
        (more, partitions) => domains.register(Varied(Duration::from_nanos(more), partitions > 0)),
    }
    .expect("the first one");
    if !shape.inventory_alone {
        domains.register(TelemetryDomain).expect("another one");
    }
    let domains = Arc::new(domains);
    let mut owned = vec![Vec::new(); shape.cores.into()];
    (0..shape.shards).for_each(|shard| owned[usize::from(shard % shape.cores)].push(ShardId(shard)));
    let layout = Arc::new(Layout::new(&owned, CoreId(0)));
    let identity = LogIdentity {
        cluster: CLUSTER,
        record_key: 0,
        replica: ReplicaId(0),
        log: LogId(0),
        segment_bytes: SEGMENT_BYTES,
    };
    let shard = |shard: ShardId| {
        let config = ShardConfig {
            budget: assize_shards::Budget::ALL,
            shard,
            replica: ReplicaId(0),
            members: assize_wire::Members::first(1, 1),
            routing,
            body_seed: 11,
            ttl_ns: TTL_NS,
            warden_capacity: shape.keys,
            entity_capacity: (shape.items as u32).next_power_of_two(),
            logic: in_force(&domains),
        };
        let (mut device, domains) = (MemoryDevice::new(0), Arc::clone(&domains));
        restore_shard(&mut device, identity, None, config, domains, Arc::new(Guard)).expect("an empty shard")
    };
    let tuning = LogConfig { segments_max: 1 << 20, ..LogConfig::default() };
    Core::new(CoreConfig {
        id,
        routing,
        limits: UsherLimits {
            inside_events_min: assize_node::INSIDE_EVENTS_MIN,
            stripe_bytes: 2 << 20,
            stripe_events: shape.stripe_events,
            window: 8,
            credit_events: 32_760,
            connections_max: 4,
            event_payload_bytes_max: 1024,
            agreed_stripe_bytes: 2 << 20,
            agreed_stripe_events: 8190,
            event_entities_max: 16,
            annex_bytes: 0,
        },
        greeting: Greeting {
            cluster: CLUSTER,
            replica: ReplicaId(0),
            warden_ttl_ns: TTL_NS,
            replicas: 1,
            copies: 1,
            durable: true,
            ports: vec![7400; shape.shards.into()],
        },
        shards: owned[usize::from(id.0)].iter().copied().map(shard).collect(),
        start: CoreStart::new(id, &layout, identity, tuning, recovered),
        control: (layout.control == id).then(|| ControlStart {
            peers_wait_ns: assize_node::PEERS_WAIT_NS,
            docket: DocketConfig {
                replica: ReplicaId(0),
                first: assize_wire::Members::first(1, 1),
                shards: shape.shards,
                window: 8,
                lease_ns: 0,
            },
            start: docket_start(recovered, superblock).expect("an empty log"),
            times: ElectionTimes::DEFAULT,
            seed: 1,
            memory: 0,
            clock_skew_ns: 500_000_000,
            leases: LeaseUse { reads: true, clock_rate_error_ppm: 500 },
            logic: LogicStart { program: Program::of(&domains), wanted: domains.newest() },
            coordinator: CoordinatorStart {
                superblock: superblock.clone(),
                checkpoint_bytes: u64::MAX,
                put_off_bytes_max: u64::MAX,
                cores: shape.cores.into(),
            },
        }),
        logic: in_force(&domains),
        domains,
        guard: Arc::new(Guard),
        federation: FederationConfig::alone(id, Arc::clone(&layout), CLUSTER),
        patience_ns: ElectionTimes::DEFAULT.patience_ns(),
        keys_together: assize_node::KEYS_TOGETHER,
        step_events: assize_shards::limits::STEP_EVENTS,
        quarantine: None,
        rehearsal: None,
        layout,
    })
}

/// The inventory, with logic that takes this much longer, and perhaps with partitions.
struct Varied(Duration, bool);

impl Domain for Varied {
    fn placement(&self, _: u8) -> Placement {
        if self.1 { Placement::Number { shift: 32 } } else { Placement::Hashed }
    }

    fn id(&self) -> DomainId {
        InventoryDomain.id()
    }

    fn name(&self) -> &'static str {
        InventoryDomain.name()
    }

    fn version(&self) -> u16 {
        InventoryDomain.version()
    }

    fn state_bytes_max(&self) -> usize {
        InventoryDomain.state_bytes_max()
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        InventoryDomain.entities(event, entities)
    }

    fn evaluate(
        &self,
        event: &Event<'_>,
        now: StreamTime,
        states: &mut States<'_>,
        out: &mut Response,
    ) -> Verdict {
        if !self.0.is_zero() {
            let begun = Instant::now();
            while begun.elapsed() < self.0 {}
        }
        InventoryDomain.evaluate(event, now, states, out)
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        InventoryDomain.reason(reason)
    }
}

struct Guard;

impl PanicGuard for Guard {
    fn run(&self, body: &mut dyn FnMut()) -> bool {
        catch_unwind(AssertUnwindSafe(body)).is_ok()
    }
}

const CLUSTER: ClusterId = ClusterId(77);
const SEGMENT_BYTES: u64 = 64 << 20;

/// The newest of everything, so that the first slot is not one that switches to it.
fn in_force(domains: &DomainRegistry) -> LogicVersions {
    let mut logic = domains.newest();
    logic.set(LogicVersion { domain: ENGINE, version: EngineVersion::NEWEST.0 });
    logic
}
