//! [`Shard`] wires the components of one shard together.
//!
//! A slot goes through it in four stages, each as early as it can be, and each in short steps (X12):
//! 1. *examined*, in slot order: the Warden and the domains say what each event of the own stripe is and which entities
//!    it needs, and the Warden judges what other stripes ask (`warden/slice.rs`). Later slots are examined meanwhile.
//! 2. *turns*, in (slot, shard) order: each stripe that may touch this home gets its turn here (`home.rs`).
//! 3. *running*: a parcel runs on the records here. An own stripe that borrows runs whole or in groups, and gives back.
//! 4. *composed*: its outcomes and their digest are put together; own stripes do so in slot order (`own.rs`).
//!
//! The only shard of a replica takes no turns while it has all entities in memory and no domain reaches. It then takes
//! a few events at a time through all stages (`arbiter/alone.rs`).
//!
//! A slot is *executed* here when every stripe has given back what it had of this home (`window.rs`).
//!
//! X4, why this never comes to a standstill. Let (n, s) be the least (slot, shard) whose stripe is not composed or has
//! not given everything back.
//! 1. Every stripe of a slot below n has ended, so once the messages under way have arrived, every shard has executed
//!    n - 1 and, as n is chosen, examines n. Asks leave first, and a slice waits only for stripes before (n, s). So
//!    that stripe gets its verdicts, and sends its claims or parcels.
//! 2. A home opens turns in (slot, shard) order, and waits in that for claims only. So the turn of (n, s) opens at
//!    every home of its mask, and each sends a first grant, which waits for no entity.
//! 3. A late row waits for an earlier stripe, which has given everything back. So all rows come, and the stripe runs.
//!    If it holds its turns, all earlier ones are over, and its homes run it together (`arbiter/ground.rs`).
//! 4. Own stripes of shard s in slots below n are composed, so this one is, too.
//!
//! A shard may also wait for its disk, before it examines a slot or opens a turn (`waits.rs`). Such a wait ends
//! whatever other shards do.
//!
//! No step waits for room in a channel (X3): what is sent is queued at the sender.
//!
//! Invariants, beside those of its parts: when no slot is under way, nothing is lent and the entities are counted
//! right.

mod home;
mod messages;
mod own;
mod reads;
mod waits;
mod window;

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_domain::DomainRegistry;
use assize_domain::modules::CATALOG;
use assize_wire::annex::Detail;
use assize_wire::canary::{self, Canary};
use assize_wire::routing::Routing;
use assize_wire::version::ENGINE;
use assize_wire::{
    DomainId, EntityId, EventKey, Hash, LogicVersions, Members, ReplicaId, ShardId, Slot, StreamTime,
};

use self::home::{Home, ShardParts};
use self::own::{OwnStripes, ToExamine};
use self::waits::{Delays, Wait};
use self::window::Window;
use crate::arbiter::{Dictated, PanicGuard, Rules, Scratch};
use crate::budget::Budget;
use crate::checkpoint::Taking;
use crate::clerk::{Clerk, CopyFate, Finding};
use crate::counters::Counters;
use crate::exchange::{Exchange, Outbox};
use crate::limits::STEP_EVENTS;
use crate::parameters::Parameters;
use crate::registrar::MigratingReads;
use crate::registrar::{ReadAnswer, ReadRequest};
use crate::rehearsal::Rehearsal;
use crate::sources::Sources;
use crate::timers::TimerIndex;
use crate::warden::{KeyLifetime, RingUse, Slice, Warden};
use crate::work::Work;
use crate::{DueEvent, FailedEvents, FailedWork, Store};
use crate::{Effort, OrderedSlot, Published, StripeBytes};

/// What a shard is started with. All but `replica`, `members` and `budget` is agreed (D2).
#[derive(Clone, Debug)]
pub struct ShardConfig {
    /// Which shard this is.
    pub shard: ShardId,
    /// Which replica it runs on. No outcome depends on it.
    pub replica: ReplicaId,
    /// Whose digests count, and how many equal ones release a stripe's outcomes.
    pub members: Members,
    /// Where keys and entities belong.
    pub routing: Routing,
    /// Keys the hash of event bodies.
    pub body_seed: u64,
    /// How long a key lives, in stream time.
    pub ttl_ns: u64,
    /// Live keys at most.
    pub warden_capacity: u32,
    /// Entities at which the shard stops taking new ones (D5). Slots under way may overshoot it.
    pub entity_capacity: u32,
    /// What evaluates the first slot (R5).
    pub logic: LogicVersions,
    /// What it may hold in memory.
    pub budget: Budget,
}

impl ShardConfig {
    /// Entries of its ring of keys.
    #[must_use]
    pub fn ring_entries(&self) -> u64 {
        Warden::entries_within(&self.budget, self.warden_capacity) as u64
    }
}

/// The deterministic core of one shard.
///
/// Call order: any `handle_*` or [`Shard::step`], then every `poll_*` until it returns nothing. Slots come in slot
/// order without a gap, beginning at slot 1; messages of one shard in the order in which it sent them.
pub struct Shard {
    pub(crate) rules: Rules,
    pub(crate) parameters: Parameters,
    /// What evaluates the next slot to be examined (P12, R5).
    pub(crate) logic: LogicVersions,

    /// Its keys, and the asks about them.
    pub(crate) warden: Warden,
    slice: Slice,
    pub(crate) sources: Sources,
    /// Its events that have ended as `fault`.
    pub failed: FailedEvents,
    /// Its entities. Whoever drives the shard does the disk work that this asks for.
    pub store: Store,
    /// Which of them are due.
    pub timers: TimerIndex,

    /// The slots under way, its own stripes in them, and the turns that all stripes take here.
    pub(crate) window: Window,
    own: OwnStripes,
    home: Home,
    migrating_reads: MigratingReads,
    scratch: Scratch,
    clerk: Clerk,

    /// The checkpoint's part that is being taken.
    pub(crate) taking: Option<Taking>,
    /// Whether it may write runs and tables, which no program before version 7 of the engine reads.
    may_spill: bool,
    /// Why the next slot cannot begin, until something has changed.
    waits: Option<Wait>,
    /// A fault that is still to be committed.
    rehearsal: Option<Rehearsal>,

    outbox: Outbox,
    /// The messages that [`Shard::poll_exchange`] gives out.
    for_others: VecDeque<(ShardId, Exchange)>,

    counters: Counters,
    delays: Delays,
    pub(crate) effort: Effort,
}

impl Shard {
    /// An empty shard before slot 1.
    #[must_use]
    pub fn new(config: ShardConfig, domains: Arc<DomainRegistry>, guard: Arc<dyn PanicGuard>) -> Shard {
        Shard::begin_after(config, domains, guard, Slot::ZERO)
    }

    /// The same shard, in which the events with these keys in these slots end as `fault` unevaluated (D4).
    #[must_use]
    pub fn with_declared_faults(mut self, declared: &[(Slot, EventKey)]) -> Shard {
        self.rules.declared = declared.to_vec();
        self
    }

    /// It tells `witness` of each later run.
    pub fn set_witness(&mut self, witness: Arc<dyn crate::Witness>) {
        self.rules.witness = Some(witness);
    }

    /// These outcomes take the place of running their events, until the next call. Only a restore may dictate any:
    /// all replicas must do it alike.
    pub fn dictate(&mut self, outcomes: Dictated) {
        self.rules.dictated = outcomes;
    }

    /// The same shard, which publishes this much about the entities of each event.
    #[must_use]
    pub fn with_detail(mut self, detail: Detail) -> Shard {
        self.rules.detail = detail;
        self
    }

    /// Whether its stripes ship their events where they can. No outcome depends on that (X14).
    pub fn set_shipping(&mut self, ships: bool) {
        self.rules.ships = ships;
    }

    /// From now on it has these domains. They include all that the slots under way need (Z7).
    pub fn adopt(&mut self, domains: Arc<DomainRegistry>) {
        self.store.fit_domains(&domains);
        if self.store.reaches && self.store.budget.has_disk() {
            self.warden.limit_hot_keys(&self.store.budget.grain);
        }
        if self.rules.domains.fuel_gauge().is_none() {
            self.timers.ask_again();
        }
        self.rules.domains = domains;
    }

    /// Reads entities of the catalog of modules. This must be shard 0, and need not have that domain yet.
    pub fn read_catalog(&mut self, token: u64, ids: &[EntityId]) {
        let wanted = |(index, entity): (u32, &EntityId)| crate::ReadEntity {
            index,
            domain: CATALOG.domain,
            entity: *entity,
        };
        self.home.push_read(ReadRequest { token, entities: (0..).zip(ids).map(wanted).collect() });
        self.serve_reads();
    }

    /// The fuel that modules have spent here for slots.
    #[must_use]
    pub fn fuel_spent(&self) -> u64 {
        self.store.entities.cache.counts.fuel
    }

    /// Where an entity is if it exists.
    #[must_use]
    pub fn home_of(&self, domain: DomainId, entity: EntityId) -> ShardId {
        self.rules.domains.home_of(&self.rules.routing, domain, entity)
    }

    /// From now on it publishes the new states of the entities of each event.
    pub fn publish_changes(&mut self) {
        self.rules.detail = Detail::States;
    }

    /// An empty shard that expects the slot after `executed`.
    pub(crate) fn begin_after(
        config: ShardConfig,
        domains: Arc<DomainRegistry>,
        guard: Arc<dyn PanicGuard>,
        executed: Slot,
    ) -> Shard {
        let ShardConfig { shard, routing, .. } = config;
        assert!(shard.0 < routing.shards, "shard {shard} of {} shards", routing.shards);
        let mut store =
            Store::new(config.entity_capacity, domains.state_bytes_max(), config.body_seed, config.budget);
        store.fit_domains(&domains);
        if domains.meets_modules(&config.logic) {
            store.allow_large_states();
        }
        // Modules may not be loaded yet, so it expects that they reach.
        let limits_keys = (store.reaches || domains.meets_modules(&config.logic)) && config.budget.has_disk();
        if limits_keys {
            // A start clears the index of the whole ring.
            store.budget.keys = store.budget.keys.min(store.budget.grain.hot_keys.max(Budget::KEYS_MIN));
        }
        let mut warden =
            Warden::within(&store.budget, config.warden_capacity, config.ttl_ns, config.body_seed);
        if limits_keys {
            warden.limit_hot_keys(&store.budget.grain);
        }
        Shard {
            rules: Rules {
                shard,
                routing,
                takes_turns: routing.shards > 1,
                ships: true,
                body_seed: config.body_seed,
                domains,
                guard,
                keeps_pieces: !config.members.is_alone(),
                declared: Vec::new(),
                dictated: Dictated::default(),
                witness: None,
                detail: Detail::None,
            },
            parameters: Parameters::default(),
            logic: config.logic,
            warden,
            slice: Slice::new(routing.shards),
            sources: Sources::default(),
            failed: FailedEvents::default(),
            store,
            timers: TimerIndex::default(),
            window: Window::after(executed, config.entity_capacity.into()),
            own: OwnStripes::new(routing.shards),
            home: Home::new(shard, routing.shards, executed),
            migrating_reads: MigratingReads::default(),
            scratch: Scratch::default(),
            clerk: Clerk::new(config.replica, config.members, executed),
            taking: None,
            may_spill: false,
            waits: None,
            rehearsal: None,
            outbox: Outbox::default(),
            for_others: VecDeque::new(),
            counters: Counters::default(),
            delays: Delays::default(),
            effort: Effort::default(),
        }
    }

    /// A fault is to be committed once, at the slot that it names or the first one after it where that can be.
    pub fn rehearse(&mut self, fault: Rehearsal) {
        self.rehearsal = Some(fault);
    }

    /// A slot is chosen; `stripe` are the bytes of this shard's stripe, if the manifest has one. With `checkpoint` this
    /// shard's part of one is taken after the slot; not while another one is being taken.
    pub fn handle_chosen(&mut self, slot: Arc<OrderedSlot>, stripe: Option<StripeBytes>, checkpoint: bool) {
        self.window.push(slot, self.rules.shard, stripe, checkpoint);
        self.advance();
    }

    /// A message of another shard of this replica.
    pub fn handle_exchange(&mut self, from: ShardId, message: Exchange) {
        assert!(
            from != self.rules.shard && from.0 < self.rules.routing.shards,
            "a message from shard {from} to shard {}",
            self.rules.shard
        );
        self.take_exchange(from, message);
        self.advance();
    }

    /// Reads entities whose home is this shard. A lent one is read when it is back.
    pub fn handle_read(&mut self, read: ReadRequest) {
        // A read may be older than the module that has placed its kind. No such entity existed then.
        for wanted in read.entities.iter().filter(|_| self.rules.domains.fuel_gauge().is_none()) {
            let home = self.home_of(wanted.domain, wanted.entity);
            assert!(home == self.rules.shard, "a read of entity {}, at home in shard {home}", wanted.entity);
        }
        self.migrating_reads.note(&read, &self.rules.domains);
        self.home.push_read(read);
        self.serve_reads();
    }

    /// Runs a query, which names the entities of `read`. Its answer is the one state of a read.
    pub fn handle_query(&mut self, read: &ReadRequest, query: crate::AskedQuery, now: StreamTime) {
        self.home.push_query(read, query, now);
    }

    /// Drops the queries that have not ended and whose token is named. Returns their tokens: they get no answer.
    pub fn drop_queries(&mut self, is_dropped: impl Fn(u64) -> bool) -> Vec<u64> {
        let dropped = self.home.drop_queries(is_dropped, &mut self.store.entities);
        // The next turn may have waited for one of them.
        self.advance();
        dropped
    }

    #[inline]
    fn serve_reads(&mut self) {
        if self.home.has_reads() && !self.store.is_starting() {
            self.home.serve_reads(self.is_running_alone(), &mut self.store.entities);
        }
    }

    /// Asks for the next entities of a domain; a walk begins at 0. The entities of domain 0 are the ordered sources.
    pub fn handle_scan(&mut self, ask: u64, domain: DomainId, from: u32) {
        if domain == ENGINE {
            self.store.answer_scan(ask, self.sources.states().map(|(id, state)| (id, Some(state))).collect());
        } else {
            self.store.handle_scan(ask, domain, from, &self.logic);
        }
    }

    /// Its failed events and its stuck timers, or only the failed event with this id.
    #[must_use]
    pub fn failed_work(&self, only: Option<u64>) -> FailedWork {
        let (events, causes) = self.failed.find(only);
        let ttl_ns = self.key_lifetime().ttl_ns << u32::from(canary::armed(Canary::RerunOutlastsKey));
        let deadline = StreamTime(self.window.executed_time.0.saturating_add(ttl_ns));
        let stuck_timers =
            if only.is_none() { self.timers.stuck(&self.store, &self.rules) } else { Vec::new() };
        FailedWork { slot: self.executed(), deadline, events, causes, stuck_timers }
    }

    /// Brings the index of timers up to date for so many records. True if more wait.
    pub fn index_timers(&mut self, records: u32) -> bool {
        self.timers.update(records, &self.logic, &mut self.store, &self.rules)
    }

    /// The events of at most so many entities that are due. `elsewhere`: the last ones failed by no fault of theirs.
    pub fn fire_timers(&mut self, now: (StreamTime, u64), most: usize, elsewhere: bool) -> Vec<DueEvent> {
        self.timers.fire(now, most, elsewhere, &mut self.store, &self.rules)
    }

    /// What the next step would do, once [`Shard::poll_exchange`] has nothing more.
    #[must_use]
    pub fn due(&self) -> Option<Work> {
        let entities = &self.store.entities;
        let query =
            self.home.query_due(self.is_running_alone(), entities).filter(|_| !self.store.is_starting());
        if self.window.is_empty() {
            return query;
        }
        let examination = match self.to_examine() {
            Some(ToExamine::OwnStripe) => Some(Work::Examine),
            Some(ToExamine::Ask(_)) => Some(Work::Judge),
            Some(ToExamine::Nothing) | None => None,
        };
        [examination, self.home.due(entities), self.own_due()].into_iter().fold(query, Work::most_urgent)
    }

    /// Whether a slot is chosen that can be examined now, or once the disk has done its part.
    #[must_use]
    pub fn examines(&self) -> bool {
        self.window.may_examine()
    }

    /// One step of what is due, with about as much work as so many events take from their bytes to their digest (X12).
    /// Says how much of that it did; 0 only if nothing was due.
    pub fn step(&mut self, events: u32) -> u32 {
        self.send_rows();
        let Some(work) = self.due() else { return 0 };
        if !self.own.composer.has_begun() {
            self.rules.keeps_pieces = self.clerk.has_peers();
        }
        let is_prepared = match work {
            Work::Examine => self.own.examining.is_some() || self.prepare_stripe(),
            Work::Judge => self.slice.judging().is_some() || self.prepare_ask(),
            _ => true,
        };
        if !is_prepared {
            self.advance();
            return if self.waits.is_some() { 1 } else { events };
        }
        // How many of its things each kind of step gets through in the time of a whole event.
        let pace = match work {
            Work::Examine if !self.rules.takes_turns => 1,
            Work::Examine | Work::Compose => 2,
            Work::Run | Work::Judge | Work::Query | Work::LateQuery => 4,
            Work::Turn | Work::Divide => 8,
        };
        let fuel = self.rules.fuel();
        let done = self.take_step(work, events.saturating_mul(pace)).max(fuel.as_work() as u32);
        if fuel.spent() > 0 && !work.is_query() {
            self.store.count_fuel(fuel.spent());
        }
        self.send_rows();
        self.advance();
        done.div_ceil(pace).max(1)
    }

    /// Does so many things of the work that is due, counts them as effort, and says how many they were.
    fn take_step(&mut self, work: Work, count: u32) -> u32 {
        let (done, effort) = match work {
            Work::Examine if self.rules.takes_turns => {
                (self.step_examining(count), &mut self.effort.examined)
            }
            Work::Examine => (self.step_alone(count), &mut self.effort.alone),
            Work::Judge => (self.step_judging(count), &mut self.effort.judged),
            Work::Turn => (self.step_turn(count), &mut self.effort.joined),
            Work::Run => match self.home.ready_visit(&self.store.entities) {
                Some(visit) => (self.step_visit(visit, count), &mut self.effort.hosted),
                None => (self.step_borrowed(count), &mut self.effort.ran),
            },
            Work::Divide => (self.step_dividing(count), &mut self.effort.divided),
            Work::Compose => (self.step_composing(count), &mut self.effort.composed),
            Work::Query | Work::LateQuery => (self.step_query(), &mut self.effort.hosted),
        };
        *effort += u64::from(done);
        done
    }

    /// Finds the rows of so many names of the turn that is being opened.
    fn step_turn(&mut self, names: u32) -> u32 {
        let done = self.home.join(names as usize, &mut self.store.entities);
        self.home.end_opening(&self.store.entities, &mut self.outbox, &mut self.counters);
        done as u32
    }

    /// Runs this visit of the home for about the work of so many plain events.
    fn step_visit(&mut self, visit: usize, work: u32) -> u32 {
        if canary::armed(Canary::ParcelByLaterLogic) {
            self.home.replace_versions(visit, self.logic);
        }
        let parts = ShardParts {
            rules: &self.rules,
            window: &mut self.window,
            entities: &mut self.store.entities,
            scratch: &mut self.scratch,
            outbox: &mut self.outbox,
            counters: &mut self.counters,
        };
        let done = self.home.run_visit(visit, work as usize, parts);
        self.send_outbox();
        done as u32
    }

    fn step_query(&mut self) -> u32 {
        self.home.run_query(&self.rules, &self.logic, &mut self.store.entities) as u32
    }

    /// Takes every step that is due.
    pub fn run(&mut self) {
        while self.step(STEP_EVENTS) > 0 {}
    }

    /// The replica goes by a newer list (M13). No outcome depends on that.
    pub fn handle_members(&mut self, members: Members) {
        self.clerk.handle_members(members);
    }

    /// What a replica, this one or another, shares with others when it fails (C1).
    pub fn handle_failure_domain(&mut self, replica: ReplicaId, domain: u64) {
        self.clerk.handle_failure_domain(replica, domain);
    }

    /// Another replica's digest of this shard's stripe in `slot`.
    pub fn handle_copy(&mut self, from: ReplicaId, slot: Slot, digest: assize_wire::Hash) -> CopyFate {
        self.clerk.handle_copy(from, slot, digest)
    }

    /// Another replica's digest of a slot that this shard has published under another one.
    pub fn handle_outside(&mut self, from: ReplicaId, slot: Slot, agreed: Hash, found: Hash) {
        self.clerk.handle_outside(from, slot, agreed, found);
    }

    /// The next message to another shard. What the inputs since the last call set free is put together here, so that it
    /// goes in as few messages as possible.
    pub fn poll_exchange(&mut self) -> Option<(ShardId, Exchange)> {
        if self.for_others.is_empty() {
            self.send_rows();
        }
        self.for_others.pop_front()
    }

    /// The next stripe to be released, in slot order (C3).
    pub fn poll_published(&mut self) -> Option<Published> {
        self.clerk.poll_published()
    }

    /// The next copy for the same shard of every peer: the digest of a stripe that has run here.
    pub fn poll_copy(&mut self) -> Option<(Slot, assize_wire::Hash)> {
        self.clerk.poll_copy()
    }

    /// The digests of this shard's stripes: see the Clerk's methods of the same names.
    #[must_use]
    pub fn clerk(&self) -> &Clerk {
        &self.clerk
    }

    /// The next thing that copies showed about this replica or another.
    pub fn poll_finding(&mut self) -> Option<Finding> {
        self.clerk.poll_finding()
    }

    /// The next read that is answered.
    pub fn poll_read(&mut self) -> Option<ReadAnswer> {
        let mut answer = self.home.poll_answer()?;
        self.migrating_reads.migrate(&mut answer, &self.rules.domains);
        Some(answer)
    }

    /// The highest slot through which every stripe has run, as far as this home is concerned, and given back its loans.
    #[must_use]
    pub fn executed(&self) -> Slot {
        self.window.executed()
    }

    /// Which shard it is.
    #[must_use]
    pub fn id(&self) -> ShardId {
        self.rules.shard
    }

    /// The versions of its domains' logic that are in force after the last slot that came.
    #[must_use]
    pub fn logic(&self) -> LogicVersions {
        self.logic
    }

    /// What the shard has and has done.
    #[must_use]
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// The work that it has done.
    #[must_use]
    pub fn effort(&self) -> Effort {
        self.effort
    }

    /// Raises the entity capacity, from the next slot on.
    pub(crate) fn raise_entity_capacity(&mut self, capacity: u64) {
        self.window.raise_entity_capacity(capacity);
    }

    /// Raises the capacities for a checkpoint that founds another cluster. Only a restore may: all replicas must do it
    /// at one slot.
    pub fn raise_capacities(&mut self, keys: u32, entities: u32) {
        self.raise_entity_capacity(entities.into());
        if let Some(listed) = &mut self.parameters.entity_capacity {
            *listed = entities.max(*listed);
            self.warden.raise_capacity(keys);
        }
    }

    /// How long keys live after the last slot that was examined.
    #[must_use]
    pub fn key_lifetime(&self) -> KeyLifetime {
        self.warden.lifetime()
    }

    /// Stands after a later slot, as if those between had been empty.
    ///
    /// # Panics
    /// When slots are under way, or the distance is no whole number of windows: room is kept by slot (D5).
    pub fn skip_to(&mut self, slot: Slot) {
        self.window.skip_to(slot);
        self.home.pass_to(slot);
    }

    /// Live keys and entities at which it stops taking new ones.
    #[must_use]
    pub fn capacities(&self) -> (u64, u64) {
        (self.warden.capacity(), self.window.entity_capacity)
    }

    /// How many new keys it takes at least, beyond those of the stripes that it has examined.
    #[must_use]
    pub fn keys_free(&self) -> u64 {
        self.warden.capacity().saturating_sub(self.warden.live_keys())
    }

    /// How far its ring of keys is used.
    #[must_use]
    pub fn ring_use(&self) -> RingUse {
        self.warden.ring_use()
    }

    /// Panics when a promise at the head of this file, or of a component, is broken.
    pub fn check_invariants(&self) {
        let entities = &self.store.entities;
        if self.window.is_empty() && self.store.intake.is_none() {
            assert_eq!(
                entities.present(),
                self.window.entities_executed,
                "entities after slot {}",
                self.executed()
            );
            assert!(
                self.home.has_lent_nothing() && !self.home.has_held_turn(),
                "no slot is under way, and a turn is"
            );
            let is_tidy = entities.cache.is_on || u64::from(entities.records()) == entities.present();
            assert!(is_tidy, "no slot is under way, and an absent entity has a record");
        }
        assert!(
            entities.runs.new.engine <= self.logic.engine(),
            "G45: a program of this version could not read its runs"
        );
        self.window.check_invariants();
        self.own.check_invariants(&self.rules);
        self.home.check_invariants(entities);
        self.scratch.check_invariants();
        self.warden.check_invariants();
        self.slice.check_invariants(&self.warden);
        self.store.check_invariants();
        self.timers.check_invariants();
        self.clerk.check_invariants();
    }

    /// Serves reads, dispatches stripes, begins turns and executes slots, as far as that is possible without a step.
    pub(crate) fn advance(&mut self) {
        let mut has_moved = true;
        while has_moved {
            self.serve_reads();
            has_moved = self.end_examining_when_due();
            has_moved |= self.settle_ask();
            has_moved |= self.dispatch_next();
            has_moved |= self.begin_next_turn();
            has_moved |= self.finish_next();
        }
        self.turn_to_runs_when_due();
        self.count();
    }

    /// Whether a stripe that takes no turn has run in part.
    fn is_running_alone(&self) -> bool {
        !self.rules.takes_turns && self.own.examining.is_some()
    }

    /// Whether a slot is chosen that is not executed.
    pub(crate) fn has_slots_under_way(&self) -> bool {
        !self.window.is_empty()
    }

    pub(crate) fn count(&mut self) {
        self.counters.events = self.counters.endings.sum();
        self.counters.live_keys = self.warden.live_keys();
        self.counters.entities = self.store.entities.present();
    }

    /// True if the next slot had nothing left to be examined, and is so now.
    fn end_examining_when_due(&mut self) -> bool {
        let is_due = self.to_examine() == Some(ToExamine::Nothing) && self.may_begin();
        if is_due {
            self.end_examining();
        }
        is_due
    }

    /// The next slot is examined: its own stripe and all that ask here. Its control events count from here on.
    fn end_examining(&mut self) {
        let work = self.window.examining();
        let manifest = &work.ordered.manifest;
        let had_sum = self.logic.engine().sums_keys();
        for version in manifest.switches() {
            self.logic.set(version);
        }
        self.store.scans.examined = manifest.slot;
        // W7: older heads have no sum, so replicas that started from different ones begin theirs together.
        if !had_sum && self.logic.engine().sums_keys() {
            self.warden.sum_from_here(0);
        }
        if let Some(list) = manifest.list() {
            self.parameters.handle_list(list, manifest.time, &mut self.warden);
        }
        let slot = manifest.slot;
        let time = manifest.time;
        let takes_checkpoint = work.checkpoint;
        let is_flagged = manifest.checkpoint;
        self.window.note_examined();
        if takes_checkpoint {
            self.checkpoint_examined(slot, time);
        }
        if is_flagged || takes_checkpoint {
            self.flagged_examined();
        }
    }

    /// Goes on to the next turn at this home, in the order of the manifests (X1). False if it has to wait.
    fn begin_next_turn(&mut self) -> bool {
        let Some(work) = self.window.turning() else { return false };
        let slot = work.slot();
        let next = work
            .ordered
            .manifest
            .stripes
            .get(work.next_stripe)
            .map(|stripe| (stripe.id.shard, stripe.home_mask));
        if !self.home.lets_turn_begin(next.is_none(), &self.store.entities) {
            return false;
        }
        // Under load one held turn follows another, and only between two may the records become a cache.
        if self.rules.takes_turns {
            self.turn_to_runs_when_due();
        }
        let Some((claimant, mask)) = next.filter(|_| self.rules.takes_turns) else {
            let is_turned = self.window.note_turned();
            if is_turned {
                self.checkpoint_turned(slot);
            }
            return is_turned;
        };
        let has_turn = mask >> self.rules.shard.0 & 1 == 1;
        if has_turn && !self.home.begin_turn_of(slot, claimant, &mut self.window, &mut self.outbox) {
            return false;
        }
        self.window.work_of(slot).next_stripe += 1;
        true
    }

    /// Executes the lowest slot under way, if everything of this home is back from it. True if it did.
    fn finish_next(&mut self) -> bool {
        if !self.window.finish_next() {
            return false;
        }
        self.checkpoint_finished(self.executed());
        self.store.entities.look_again();
        self.store.entities.grow_between_slots();
        let is_committed = match self.rehearsal.filter(|fault| self.executed() >= fault.slot()) {
            Some(Rehearsal::FlipBit(_)) => self.store.entities.flip_bit(),
            Some(Rehearsal::FlipResponse(_)) => self.warden.flip_response(),
            _ => false,
        };
        if is_committed {
            self.rehearsal = None;
        }
        true
    }
}
