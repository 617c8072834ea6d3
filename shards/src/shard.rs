//! [`Shard`] wires the components of one shard together.
//!
//! A slot goes through it in four stages, each as early as it can be, and each in short steps (X12):
//! 1. *examined*, in slot order: the Warden and the domains say what each event of the own stripe is and which entities
//!    it needs, and the Warden judges what other stripes ask (`warden/slice.rs`). Later slots are examined meanwhile.
//! 2. *turns*, in (slot, shard) order: each stripe that may touch this home gets a row for each entity that it claims.
//! 3. *running*: a parcel runs on its rows here. An own stripe that borrows runs whole or in groups, and gives back.
//! 4. *composed*: its outcomes and their digest are put together; own stripes do so in slot order.
//!
//! The only shard of a replica lends nothing. It takes a few events at a time through all stages (`own.rs`).
//!
//! A slot is finished here when every stripe has given back what it had of this home. A slot is not examined before
//! the one [`WINDOW_SLOTS_MAX`] below it is finished, which bounds everything and fixes its room for new entities (D5).
//!
//! X4, why this never comes to a standstill. Let (n, s) be the least (slot, shard) whose stripe is not composed or has
//! not given everything back.
//! 1. Every stripe of a slot below n is finished, so once the messages under way have arrived, every shard has executed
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
//! Invariants:
//! * `executed <= turned <= examined <= chosen`, each at most [`WINDOW_SLOTS_MAX`] above `executed`, but for `chosen`;
//! * own stripes wait in slot order; an entity has at most one holder (see the Registrar).

mod lend;
mod own;
mod reads;
mod waits;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use assize_domain::{DomainRegistry, Entities as EntityList};
use assize_wire::annex::Detail;
use assize_wire::canary::{self, Canary};
use assize_wire::routing::Routing;
use assize_wire::version::ENGINE;
use assize_wire::{
    DomainId, EngineVersion, EntityId, EventKey, Hash, LogicVersions, Members, ReplicaId, ShardId, Slot,
    StreamTime,
};

use crate::arbiter::{Arbiter, Composer, Dictated, Held, PanicGuard, Parcel, Plan, Queries, Rules, Sheet};
use crate::budget::Budget;
use crate::checkpoint::Taking;
use crate::clerk::{Clerk, CopyFate, Finding};
use crate::endings::{DomainEndings, Endings};
use crate::exchange::{Buffers, Exchange};
use crate::limits::{STEP_EVENTS, WINDOW_SLOTS_MAX};
use crate::parameters::Parameters;
use crate::registrar::{ReadAnswer, ReadRequest, TurnId, Turns};
use crate::rehearsal::Rehearsal;
use crate::sources::Sources;
use crate::timers::TimerIndex;
use crate::warden::{KeyLifetime, Slice, Warden};
use crate::{DueEvent, Store};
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

/// What a shard has and has done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Keys in the Warden that are live as of the last stripe.
    pub live_keys: u64,
    /// Entities that exist.
    pub entities: u64,
    /// Events that ran through here.
    pub events: u64,
    /// How they ended.
    pub endings: Endings,
    /// What their domains decided.
    pub domains: DomainEndings,
    /// Stripes that ran here.
    pub stripes: u64,
    /// Of those, stripes that were divided into groups while they waited.
    pub stripes_divided: u64,
    /// Those that shipped their events, that borrowed their entities, and that asked about their keys.
    pub stripes_shipped: u64,
    /// See `stripes_shipped`.
    pub stripes_borrowing: u64,
    /// See `stripes_shipped`.
    pub stripes_asking: u64,
    /// Events that ran here in parcels.
    pub events_hosted: u64,
    /// Entities borrowed from other shards.
    pub entities_borrowed: u64,
    /// Entities lent to other shards.
    pub entities_lent: u64,
}

/// What a step of a shard does, the most urgent first (X12).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    /// It runs a parcel, or events on borrowed entities, for which later stripes may wait.
    Run,
    /// It runs a query, for which the next turn waits.
    Query,
    /// It answers a claim.
    Turn,
    /// It answers an ask.
    Judge,
    /// It puts outcomes and digest together.
    Compose,
    /// It examines events. The only shard of a replica also runs and composes them.
    Examine,
    /// It runs a query after many others.
    LateQuery,
    /// It divides a stripe that waits into groups. That costs time, so it comes last.
    Divide,
}

/// The deterministic core of one shard.
///
/// Call order: any `handle_*` or [`Shard::step`], then every `poll_*` until it returns nothing. Slots come in slot
/// order without a gap, beginning at slot 1; messages of one shard in the order in which it sent them.
pub struct Shard {
    pub(crate) rules: Rules,
    pub(crate) warden: Warden,
    slice: Slice,
    /// Events of all slots since this start, and by slice up to which such count their keys surely fit (W13).
    events_chosen: u64,
    room_for_keys: Vec<u64>,
    pub(crate) sources: Sources,
    /// Its entities. Whoever drives the shard does the disk work that this asks for.
    pub store: Store,
    /// Which of them are due.
    pub timers: TimerIndex,
    pub(crate) turns: Turns,
    arbiter: Arbiter,
    composer: Composer,
    clerk: Clerk,
    pub(crate) entity_capacity: u64,
    pub(crate) parameters: Parameters,
    /// What evaluates the next slot to be examined (P12, R5).
    pub(crate) logic: LogicVersions,

    /// Slots above `executed`, by slot.
    slots: VecDeque<SlotWork>,
    executed: Slot,
    /// Slots of `slots` that are examined, and those whose turns are all opened.
    examined: usize,
    turned: usize,
    /// The slot of the last turn: what a read may show.
    last_turn: Slot,
    /// The own stripe that is being examined.
    examining: Option<Plan>,
    /// Own stripes that are examined and not composed, by slot.
    own: VecDeque<Plan>,
    /// The turn that is being opened.
    opening: Option<lend::Opening>,
    reads: reads::Reads,
    held: Held,
    queries: Queries,
    /// Claims of each shard that came before their turn, by slot.
    claims: Vec<VecDeque<lend::Demand>>,
    /// Parcels whose turns are open, the oldest first, and whose they are.
    parcels: Vec<(TurnId, ShardId, Box<Parcel>)>,
    /// Entities after slot `executed`, and room by slot modulo the window, fixed when the slot below it finished (D5).
    pub(crate) entities_executed: u64,
    pub(crate) room: [bool; WINDOW_SLOTS_MAX as usize],

    /// The checkpoint's part that is being taken.
    pub(crate) taking: Option<Taking>,

    /// Whether it may write runs and tables, which no program before version 7 of the engine reads.
    may_spill: bool,
    /// Why the next slot cannot begin, until something has changed.
    waits: Option<waits::Wait>,
    /// Slots that had to wait for room, and the last of them.
    slots_held: u64,
    held_slot: u64,

    /// A fault that is still to be committed.
    rehearsal: Option<Rehearsal>,

    outbox: VecDeque<(ShardId, Exchange)>,
    counters: Counters,
    pub(crate) effort: Effort,
    /// Of spent plans and messages, to be used again.
    sheets: Vec<Sheet>,
    buffers: Buffers,
    scratch: EntityList,
    dispatched: Vec<(ShardId, Exchange)>,
}

/// One slot under way.
struct SlotWork {
    ordered: Arc<OrderedSlot>,
    stripe: Option<StripeBytes>,
    /// A checkpoint is taken after it.
    checkpoint: bool,
    /// The manifest's stripe whose turn is looked at next.
    next_stripe: usize,
    /// Whom the own stripe asks, and the shards whose stripes the Warden still has to judge.
    slices: u64,
    unjudged: u64,
    /// Its events among those of all slots since this start.
    events: core::ops::Range<u64>,
    /// It has waited for room and for the expiry of cold keys.
    has_begun: bool,
    /// Turns and asks that are open, and one more until the own stripe is composed.
    turns_open: u32,
    /// By how much this slot changed the number of entities.
    entities_change: i64,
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
        let (state_bytes_max, reaches) = (domains.state_bytes_max(), domains.reaches().next().is_some());
        Shard {
            rules: Rules {
                shard,
                routing,
                lends: routing.shards > 1,
                ships: true,
                body_seed: config.body_seed,
                domains,
                guard,
                keeps_pieces: !config.members.is_alone(),
                declared: Vec::new(),
                dictated: Dictated::default(),
                detail: Detail::None,
            },
            warden: Warden::within(&config.budget, config.warden_capacity, config.ttl_ns, config.body_seed),
            store: Store::new(config.entity_capacity, state_bytes_max, config.body_seed, config.budget)
                .with_large_states(reaches),
            sources: Sources::default(),
            timers: TimerIndex::default(),
            turns: Turns::default(),
            composer: Composer::default(),
            arbiter: Arbiter::new(),
            clerk: Clerk::new(config.replica, config.members, executed),
            entity_capacity: config.entity_capacity.into(),
            parameters: Parameters::default(),
            logic: config.logic,
            slots: VecDeque::new(),
            executed,
            examined: 0,
            turned: 0,
            last_turn: executed,
            examining: None,
            own: VecDeque::new(),
            opening: None,
            reads: reads::Reads::default(),
            held: Held::default(),
            queries: Queries::default(),
            claims: vec![VecDeque::new(); routing.shards.into()],
            entities_executed: 0,
            room: [config.entity_capacity > 0; WINDOW_SLOTS_MAX as usize],
            taking: None,
            may_spill: false,
            waits: None,
            slots_held: 0,
            held_slot: 0,
            rehearsal: None,
            outbox: VecDeque::new(),
            counters: Counters::default(),
            effort: Effort::default(),
            sheets: Vec::new(),
            buffers: Buffers::default(),
            scratch: EntityList::new(),
            dispatched: Vec::new(),
            parcels: Vec::new(),
            slice: Slice::new(routing.shards),
            events_chosen: 0,
            room_for_keys: vec![0; routing.shards.into()],
        }
    }

    /// A fault is to be committed once, at the slot that it names or the first one after it where that can be.
    pub fn rehearse(&mut self, fault: Rehearsal) {
        self.rehearsal = Some(fault);
    }

    /// A slot is chosen; `stripe` are the bytes of this shard's stripe, if the manifest has one. With `checkpoint` this
    /// shard's part of one is taken after the slot; not while another one is being taken.
    pub fn handle_chosen(&mut self, slot: Arc<OrderedSlot>, stripe: Option<StripeBytes>, checkpoint: bool) {
        let expected = Slot(self.executed.0 + self.slots.len() as u64 + 1);
        let manifest = &slot.manifest;
        assert!(manifest.slot == expected, "slot {} is chosen after {expected}", manifest.slot);
        assert!(
            manifest.stripe_of(self.rules.shard).is_some() == stripe.is_some(),
            "slot {expected} and its stripe of shard {} do not go together",
            self.rules.shard
        );
        let (own, before, mut slices, mut unjudged) = (self.rules.shard, self.events_chosen, 0, 0);
        for stripe in &manifest.stripes {
            slices = if stripe.id.shard == own { stripe.slices } else { slices };
            unjudged |=
                u64::from(stripe.id.shard == own || stripe.slices >> own.0 & 1 == 1) << stripe.id.shard.0;
            self.events_chosen += u64::from(stripe.events);
        }
        self.slots.push_back(SlotWork {
            slices,
            unjudged,
            events: before..self.events_chosen,
            has_begun: false,
            ordered: slot,
            turns_open: stripe.is_some().into(),
            stripe,
            checkpoint,
            next_stripe: 0,
            entities_change: 0,
        });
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
        for wanted in &read.entities {
            let home = self.home_of(wanted.domain, wanted.entity);
            assert!(home == self.rules.shard, "a read of entity {}, at home in shard {home}", wanted.entity);
        }
        self.reads.new.push_back(read);
        self.serve_reads();
    }

    /// Runs the query with these bytes, which names the entities of `read`. Its answer is the one state of a read.
    pub fn handle_query(&mut self, read: &ReadRequest, event: Vec<u8>, now: StreamTime) {
        self.queries.push(read, event, now);
    }

    #[inline]
    fn serve_reads(&mut self) {
        if !self.reads.is_empty() && !self.store.is_starting() {
            let is_between: bool = self.is_between_turns();
            self.reads.serve(is_between.then_some(self.last_turn), &mut self.turns, &mut self.store.entities);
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
        // Beyond their allowance, queries come after all else.
        let query: Option<Work> = self.is_query_due().then_some(if self.queries.allowance > 0 {
            Work::Query
        } else {
            Work::LateQuery
        });
        if self.slots.is_empty() {
            return query;
        }
        let composes = self.own.front().is_some_and(|plan| {
            plan.sheet.has_run().is_some() && (plan.sheet.asks.slices != 0 || self.slice.is_own_next())
        });
        let examined: Option<own::Examined> = self.next_examined();
        let has_room: bool = !(canary::armed(Canary::WaitsForRoomInVain) && self.store.entities.is_full());
        let others = [
            (has_room && self.opening.as_ref().is_some_and(|opening| !opening.is_joined()), Work::Turn),
            (composes, Work::Compose),
            (self.ready_parcel().is_some() || self.is_held_turn_due(), Work::Run),
            (matches!(examined, Some(own::Examined::Ask(_))), Work::Judge),
            (examined == Some(own::Examined::Own), Work::Examine),
        ];
        let others = others.into_iter().filter_map(|(is_due, work)| is_due.then_some(work));
        self.own.iter().filter_map(|plan| plan.sheet.due()).chain(others).chain(query).min()
    }

    /// Whether a slot is chosen that can be examined now, or once the disk has done its part.
    #[must_use]
    pub fn examines(&self) -> bool {
        self.examined < self.slots.len() && (self.examined as u64) < WINDOW_SLOTS_MAX
    }

    /// One step of what is due, with about as much work as so many events take from their bytes to their digest (X12).
    /// Says how much of that it did; 0 only if nothing was due.
    pub fn step(&mut self, events: u32) -> u32 {
        self.post();
        let Some(work) = self.due() else { return 0 };
        if !self.composer.has_begun() {
            self.rules.keeps_pieces = self.clerk.has_peers();
        }
        if work == Work::Examine && self.examining.is_none() && !self.prepare_stripe()
            || work == Work::Judge && self.slice.judging().is_none() && !self.prepare_ask()
        {
            self.advance();
            return if self.waits.is_some() { 1 } else { events };
        }
        // How many of its things each kind of step gets through in the time of a whole event.
        let pace = match work {
            Work::Examine if self.is_alone() => 1,
            Work::Examine | Work::Compose => 2,
            Work::Run | Work::Judge | Work::Query | Work::LateQuery => 4,
            Work::Turn | Work::Divide => 8,
        };
        let count = events.saturating_mul(pace);
        let (done, counted) = match work {
            Work::Judge => (self.step_judging(count), &mut self.effort.judged),
            Work::Query | Work::LateQuery => (self.step_query(), &mut self.effort.hosted),
            Work::Run if self.is_held_turn_due() => (self.step_held(count), &mut self.effort.hosted),
            Work::Run if self.ready_parcel().is_some() => (self.step_parcel(count), &mut self.effort.hosted),
            Work::Run => (self.step_own(work, count), &mut self.effort.ran),
            Work::Turn => (self.step_turn(count), &mut self.effort.joined),
            Work::Compose => (self.step_composing(count), &mut self.effort.composed),
            Work::Examine if self.is_alone() => (self.step_alone(count), &mut self.effort.alone),
            Work::Examine => (self.step_examining(count), &mut self.effort.examined),
            Work::Divide => (self.step_own(work, count), &mut self.effort.divided),
        };
        *counted += u64::from(done);
        self.post();
        self.advance();
        done.div_ceil(pace).max(1)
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
        if self.outbox.is_empty() {
            self.post();
        }
        self.outbox.pop_front()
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
        self.turns.poll_answer().or_else(|| self.queries.answers.pop_front())
    }

    /// The highest slot through which every stripe has run, as far as this home is concerned, and given back its loans.
    #[must_use]
    pub fn executed(&self) -> Slot {
        self.executed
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
        if capacity > self.entity_capacity {
            self.entity_capacity = capacity;
            self.room.fill(self.entities_executed < capacity);
        }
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
        assert!(
            self.slots.is_empty() && (slot.0 - self.executed.0).is_multiple_of(WINDOW_SLOTS_MAX),
            "skipping to {slot}"
        );
        (self.executed, self.last_turn) = (slot, slot);
    }

    /// Live keys and entities at which it stops taking new ones.
    #[must_use]
    pub fn capacities(&self) -> (u64, u64) {
        (self.warden.capacity(), self.entity_capacity)
    }

    /// How many new keys it takes at least, beyond those of the stripes that it has examined.
    #[must_use]
    pub fn keys_free(&self) -> u64 {
        self.warden.capacity().saturating_sub(self.warden.live_keys())
    }

    /// Panics when a promise at the head of this file, or of a component, is broken.
    pub fn check_invariants(&self) {
        let (turned, examined, chosen) = (self.turned, self.examined, self.slots.len());
        assert!(turned <= examined && examined <= chosen, "{turned} <= {examined} <= {chosen}");
        assert!(examined as u64 <= WINDOW_SLOTS_MAX, "{examined} slots are examined and not finished");
        let slots = self.own.iter().map(|own| own.slot());
        assert!(slots.is_sorted(), "own stripes wait out of order");
        if self.slots.is_empty() && self.store.intake.is_none() {
            assert!(
                self.entities_executed == self.store.entities.present(),
                "{} entities after slot {}, {} counted",
                self.store.entities.present(),
                self.executed,
                self.entities_executed
            );
            let is_tidy: bool = self.store.entities.cache.is_on
                || self.store.entities.records() as u64 == self.store.entities.present();
            assert!(
                self.turns.under_way() == 0 && is_tidy,
                "nothing is under way, and {} turns are open",
                self.turns.under_way()
            );
        }
        self.own.iter().chain(&self.examining).for_each(Plan::check_invariants);
        self.held.check_invariants(self.rules.shard);
        self.warden.check_invariants();
        self.slice.check_invariants(&self.warden);
        self.store.check_invariants();
        self.timers.check_invariants();
        self.turns.check_invariants(&self.store.entities);
        self.clerk.check_invariants();
    }

    /// Does whatever takes no time.
    pub(crate) fn advance(&mut self) {
        loop {
            self.serve_reads();
            let is_examined: bool = self.next_examined() == Some(own::Examined::Nothing) && self.may_begin();
            if is_examined {
                self.end_examining();
            }
            if !(is_examined
                | self.settle_ask()
                | self.dispatch_next()
                | self.begin_next_turn()
                | self.finish_next())
            {
                break;
            }
        }
        self.turn_to_runs_when_due();
        self.count();
    }

    fn is_alone(&self) -> bool {
        !self.rules.lends
    }

    /// Whether a slot is chosen that is not executed.
    pub(crate) fn has_slots_under_way(&self) -> bool {
        !self.slots.is_empty()
    }

    pub(crate) fn count(&mut self) {
        self.counters.events = self.counters.endings.sum();
        self.counters.live_keys = self.warden.live_keys();
        self.counters.entities = self.store.entities.present();
    }

    /// The next slot is examined: its own stripe and all that ask here.
    fn end_examining(&mut self) {
        let SlotWork { ordered, checkpoint, .. } = &self.slots[self.examined];
        let (manifest, checkpoint) = (&ordered.manifest, *checkpoint);
        let (slot, time, flagged) = (manifest.slot, manifest.time, manifest.checkpoint);
        let had_sum: bool = self.logic.engine() >= EngineVersion::V7;
        manifest.switches().for_each(|version| self.logic.set(version));
        self.store.scans.examined = slot;
        // W7: older heads have no sum, so replicas that started from different ones begin theirs together.
        if !had_sum && self.logic.engine() >= EngineVersion::V7 {
            self.warden.sum_from_here(0);
        }
        if let Some(list) = manifest.list().cloned() {
            self.parameters.handle_list(&list, time, &mut self.warden);
        }
        self.examined += 1;
        if checkpoint {
            self.checkpoint_examined(slot, time);
        }
        if flagged || checkpoint {
            self.flagged_examined();
        }
    }

    /// The lowest slot under way, if everything of this home is back from it.
    fn finish_next(&mut self) -> bool {
        if self.turned == 0 || self.slots[0].turns_open > 0 {
            return false;
        }
        let work = self.slots.pop_front().expect("a slot is under way");
        self.turned -= 1;
        self.examined -= 1;
        self.executed = work.ordered.manifest.slot;
        self.entities_executed = self
            .entities_executed
            .checked_add_signed(work.entities_change)
            .expect("a slot removes no more entities than there are");
        if let Some(list) = work.ordered.manifest.list() {
            self.entity_capacity = self.entity_capacity.max(list.parameters.entity_capacity.into());
        }
        // D5: whatever runs in between, the slot a window above sees exactly this count.
        self.room[(self.executed.0 % WINDOW_SLOTS_MAX) as usize] =
            self.entities_executed < self.entity_capacity;
        self.checkpoint_finished(self.executed);
        self.store.entities.look_again();
        let committed = match self.rehearsal.filter(|fault| self.executed >= fault.slot()) {
            Some(Rehearsal::FlipBit(_)) => self.store.entities.flip_bit(),
            Some(Rehearsal::FlipResponse(_)) => self.warden.flip_response(),
            _ => false,
        };
        if committed {
            self.rehearsal = None;
        }
        true
    }

    fn work_of(&mut self, slot: Slot) -> &mut SlotWork {
        &mut self.slots[(slot.0 - self.executed.0 - 1) as usize]
    }

    /// Whether this home has room for new entities in a slot under way.
    fn room_in(&self, slot: Slot) -> bool {
        assert!(
            slot > self.executed && slot.0 <= self.executed.0 + WINDOW_SLOTS_MAX,
            "slot {slot} is not under way after {}",
            self.executed
        );
        if canary::armed(Canary::RoomFromNow) {
            return self.store.entities.present() < self.entity_capacity;
        }
        self.room[(slot.0 % WINDOW_SLOTS_MAX) as usize]
    }
}
