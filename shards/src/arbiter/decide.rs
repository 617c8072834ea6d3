//! Decides what becomes of one event, from its bytes, the manifest and the Warden alone (W1 to W3, X6, D4).
//!
//! The first of these checks that applies gives the answer:
//! 1. The key is another shard's.
//! 2. The key is live. A duplicate gets its first outcome even where its domain has changed since.
//! 3. The domain cannot read the event, or names an entity outside the stripe's mask.
//! 4. The deadline has passed.
//! 5. The Warden is full.
//!
//! The usual event runs under a new key. So a function here returns the entry of that key, and any other decision as
//! its error.

use assize_domain::{EngineReason, Entities as EntityList, Event, WIDE_EVENT_ENTITIES_MAX};
use assize_wire::canary::{self, Canary};
use assize_wire::failed::Order;
use assize_wire::outcome::Status;
use assize_wire::routing::{body_hash, hash_of_body};
use assize_wire::source::carried;
use assize_wire::submitters::Submitter;
use assize_wire::{DomainId, EngineVersion, EntityId, EventKey, Slot, StreamTime};

use super::asks::Asks;
use super::carriers::{carry_out_command, of_source};
use super::long_keys::LongKeys;
use super::rules::{DomainCall, Logic, LogicFinder, Purpose, Rules};
use super::sheet::{Decision, EVERYWHERE, Sheet, Unrun};
use super::stripe::ChosenStripe;
use crate::Name;
use crate::sources::Sources;
use crate::warden::{Entry, Look, Question, Refusal, Ruling, Seen, Vacancy, Warden};

/// What the examination asks and changes beside the plan.
pub(crate) struct Consulted<'a> {
    pub(crate) rules: &'a Rules,
    pub(crate) warden: &'a mut Warden,
    pub(crate) sources: &'a mut Sources,
}

/// Decides the events of one stripe, and adds the entities of those that run to its sheet.
pub(super) struct Decider<'a> {
    pub(super) rules: &'a Rules,
    pub(super) warden: &'a mut Warden,
    sources: &'a mut Sources,
    pub(super) sheet: &'a mut Sheet,
    pub(super) asks: Option<&'a mut Asks>,
    logic: LogicFinder<'a>,
    engine: EngineVersion,
    slot: Slot,
    time: StreamTime,
    mask: u64,
    /// The entities that a domain has named last, and their homes.
    pub(super) entities: &'a mut EntityList,
    homes: [u8; WIDE_EVENT_ENTITIES_MAX],
    long_keys: &'a mut LongKeys,
}

/// When an event's entities get their true names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Naming {
    /// A transaction may take the uses of its members out of the sheet again.
    AtOnce,
    /// At the end of the examination's step (A26).
    Later,
}

/// An event or a head, with what is needed to look its key up.
#[derive(Clone, Copy)]
pub(super) struct Keyed<'a> {
    pub(super) event: Event<'a>,
    pub(super) index: u32,
    /// The Warden's hash of its key. A stripe that asks has none.
    pub(super) hash: u64,
    pub(super) seeds: Seeds,
}

/// What the bodies of one submitter's events are hashed with (S8, S9).
#[derive(Clone, Copy, Debug)]
pub(super) struct Seeds {
    /// Its new keys are recorded under this one.
    pub(super) own: u64,
    /// It is also answered for keys that are recorded under this one.
    pub(super) other: u64,
}

/// Why an event's entities are not known.
#[derive(Clone, Copy, Debug)]
pub(super) enum Unnamed {
    Invalid(u16),
    /// Its domain has panicked, or an operator has declared its variant a fault (D9).
    Panicked,
}

impl Seeds {
    pub(super) fn of(submitter: Submitter, shared: u64) -> Seeds {
        let private = submitter.body_seed(shared);
        if submitter.private_keys && !canary::armed(Canary::NameNotHashed) {
            Seeds { own: private, other: shared }
        } else {
            Seeds { own: shared, other: private }
        }
    }
}

impl<'a> Decider<'a> {
    pub(super) fn new(
        consulted: Consulted<'a>,
        stripe: &'a ChosenStripe,
        sheet: &'a mut Sheet,
        asks: Option<&'a mut Asks>,
        entities: &'a mut EntityList,
        long_keys: &'a mut LongKeys,
    ) -> Decider<'a> {
        Decider {
            rules: consulted.rules,
            warden: consulted.warden,
            sources: consulted.sources,
            sheet,
            asks,
            logic: LogicFinder::new(consulted.rules, &stripe.versions),
            engine: stripe.versions.engine(),
            slot: stripe.slot(),
            time: stripe.time(),
            mask: stripe.mask,
            entities,
            long_keys,
            homes: [0; WIDE_EVENT_ENTITIES_MAX],
        }
    }
}

/// Events under a key.
impl Decider<'_> {
    #[inline(always)]
    pub(super) fn decide_keyed(&mut self, keyed: &Keyed<'_>) -> Result<Seen, Decision> {
        if self.asks.is_some() {
            return self.decide_until_verdict(keyed);
        }
        let key = keyed.event.key();
        if self.rules.routing.shard_of_key(key) != self.rules.shard {
            return Err(invalid(EngineReason::WrongShard.number()));
        }
        let body = body_hash(&keyed.event, keyed.seeds.own);
        match self.warden.look(keyed.hash, key, body) {
            Look::Absent(vacancy) => self.decide_new_key(keyed, body, vacancy),
            Look::Duplicate(first) => {
                if canary::armed(Canary::RenewOnDuplicate) {
                    self.warden.renew(first);
                }
                Err(Decision::Unrun(Unrun::Duplicate(first)))
            }
            Look::Conflict => Err(Decision::Unrun(self.decide_conflict(keyed, keyed.event.body()))),
        }
    }

    /// The key is live under another body. Its submitter may have recorded it under the other seed (S9).
    #[cold]
    pub(super) fn decide_conflict(&mut self, keyed: &Keyed<'_>, body: &[u8]) -> Unrun {
        match self.warden.look(keyed.hash, keyed.event.key(), hash_of_body(body, keyed.seeds.other)) {
            Look::Duplicate(first) if !canary::armed(Canary::SharedKeyMissed) => Unrun::Duplicate(first),
            _ => Unrun::Conflict,
        }
    }

    /// The Warden does not know the key. `body` is the hash under which it records one.
    #[inline(always)]
    fn decide_new_key(&mut self, keyed: &Keyed<'_>, body: u64, vacancy: Vacancy) -> Result<Seen, Decision> {
        let event = &keyed.event;
        let named = self.name_entities(event, event.unique_key(), Naming::Later);
        if let Err(Unnamed::Invalid(reason)) = named
            && !self.is_order(event)
        {
            return Err(invalid(reason));
        }
        match self.warden.admit(vacancy, keyed.hash, event.key(), body, event.deadline(), keyed.index) {
            Err(Refusal::Expired) => Err(Decision::Unrun(Unrun::Expired)),
            Err(Refusal::Full) => Err(self.decide_at_full_table(*event, named.is_ok())),
            Ok(seen) if named.is_err() || self.is_declared(event.key()) => Err(recorded(event, seen)),
            Ok(seen) => {
                self.add_uses(event.domain());
                Ok(seen)
            }
        }
    }

    /// T6: nobody retries the event of a timer, so it runs without a place for its key.
    #[cold]
    fn decide_at_full_table(&mut self, event: Event<'_>, is_named: bool) -> Decision {
        let is_timer = self.engine.runs_timers_without_key() && self.rules.routing.is_timer_key(event.key());
        if !is_timer || !is_named || self.is_declared(event.key()) {
            return Decision::Unrun(Unrun::Full);
        }
        self.add_uses(event.domain());
        Decision::RunUnrecorded
    }

    /// In a stripe that asks, each key counts as new until a verdict overrules that.
    #[inline(never)]
    fn decide_until_verdict(&mut self, keyed: &Keyed<'_>) -> Result<Seen, Decision> {
        let event = &keyed.event;
        let named = self.name_entities(event, event.unique_key(), Naming::Later);
        let is_fit = !matches!(named, Err(Unnamed::Invalid(_))) || self.is_order(event);
        let seen = self.ask(keyed, event.body(), is_fit).ok_or(invalid(EngineReason::WrongShard.number()))?;
        match named {
            Err(Unnamed::Invalid(reason)) if !is_fit => Err(invalid(reason)),
            Ok(()) if !self.is_declared(event.key()) => {
                self.add_uses(event.domain());
                Ok(seen)
            }
            _ => Err(recorded(event, seen)),
        }
    }

    /// Whether an event that no domain reads is an order about a failed event.
    #[cold]
    fn is_order(&self, event: &Event<'_>) -> bool {
        self.engine.keeps_failed_events() && Order::of(event).is_some()
    }

    /// Adds the question for an event or a head with this body. `None` if the stripe does not ask its key's slice.
    #[inline(always)]
    pub(super) fn ask(&mut self, keyed: &Keyed<'_>, body: &[u8], is_fit: bool) -> Option<Seen> {
        let Keyed { event, index, seeds, .. } = *keyed;
        let slice = self.rules.routing.shard_of_key(event.key());
        let asks = self.asks.as_mut().filter(|asks| asks.has_slice(slice))?;
        let own = hash_of_body(body, seeds.own);
        let other = if seeds.other == seeds.own { own } else { hash_of_body(body, seeds.other) };
        let deadline = event.deadline();
        let entry = Entry::seen(event.key(), own, self.time, self.slot, index)
            .marked(self.rules.shard, Some(deadline));
        let ruling = if is_fit { Ruling::Fit } else { Ruling::Unfit };
        Some(asks.push(slice, Question { entry, bodies: [own, other], deadline, index, ruling }))
    }

    /// Whether an operator has declared this event a fault (D4).
    #[inline(always)]
    pub(super) fn is_declared(&self, key: EventKey) -> bool {
        let is_declared = self.rules.declared.contains(&(self.slot, key));
        if is_declared {
            self.rules.guard.tell_own_fault(
                self.slot,
                key,
                None,
                &"an operator has declared this event a fault",
            );
        }
        is_declared
    }
}

/// Events of ordered sources. The Warden, the deadline and the TTL play no part (K2).
impl Decider<'_> {
    #[inline(never)]
    pub(super) fn decide_numbered(&mut self, keyed: Keyed<'_>, number: u64) -> Decision {
        let event = &keyed.event;
        if self.asks.as_ref().is_some_and(|asks| asks.is_serial()) {
            return self.decide_in_serial_stripe(keyed);
        }
        if let Some(decision) =
            carry_out_command(self.rules, event, self.sources, &mut self.sheet.replies, false)
        {
            return decision;
        }
        let body = Some(body_hash(event, self.rules.body_seed));
        if let Err(ending) = self.sources.expecting(event.key(), number, body) {
            return of_source(ending);
        }
        let decision = self.decide_next_of_source(event);
        if !matches!(decision, Decision::Unrun(Unrun::Invalid(_))) {
            self.sources.expecting(event.key(), number, body).expect("it was asked above").take(number, body);
        }
        decision
    }

    /// In a serial stripe the source has its say only when the event is about to run (`carriers.rs`).
    fn decide_in_serial_stripe(&mut self, outer: Keyed<'_>) -> Decision {
        let event = carried(&outer.event).unwrap_or(outer.event);
        if !event.is_plain() {
            return self.decide_next_of_source(&event);
        }
        match self.decide_until_verdict(&Keyed { event, ..outer }) {
            Ok(seen) => Decision::Run(seen),
            Err(decision) => decision,
        }
    }

    /// What becomes of a numbered event if it is the next of its source.
    fn decide_next_of_source(&mut self, event: &Event<'_>) -> Decision {
        match self.name_entities(event, event.unique_key(), Naming::Later) {
            Err(Unnamed::Invalid(reason)) => invalid(reason),
            Ok(()) if !self.is_declared(event.unique_key()) => {
                self.add_uses(event.domain());
                Decision::RunUnrecorded
            }
            _ => of_source((Status::Fault, 0)),
        }
    }
}

/// Entities.
impl Decider<'_> {
    /// Lets the domain name the entities of an event, and finds their homes. All must lie within the mask (X6).
    ///
    /// It also notes in the sheet whether the event reaches or has several homes. That chooses the stripe's way, even
    /// if the event does not run in the end. `key` names it if that fails: a member has the key of its transaction.
    #[inline(always)]
    pub(super) fn name_entities(
        &mut self,
        event: &Event<'_>,
        key: EventKey,
        naming: Naming,
    ) -> Result<(), Unnamed> {
        let unnamed = |reason: EngineReason| Unnamed::Invalid(reason.number());
        let logic = self.logic.find(event.domain()).filter(|logic| logic.domain.reads(event.version()));
        let logic = logic.ok_or(unnamed(EngineReason::UnknownDomain))?;
        let domain = logic.domain;
        let entities = &mut *self.entities;
        entities.clear();
        self.long_keys.forget_unused();
        let declared = &self.rules.declared;
        if !declared.is_empty()
            && self.engine.declares_variants()
            && logic.variant_of(event.payload()).is_declared(declared, self.slot, self.rules.shard)
        {
            self.rules.guard.tell_own_fault(self.slot, key, None, &"`[faults]` declares its variant a fault");
            return Err(Unnamed::Panicked);
        }
        let mut named = Ok(());
        let call = DomainCall::outside_log(Purpose::Entities, event.domain(), event.payload());
        let has_returned = match logic.reach {
            Some(reach) if naming == Naming::Later => self.rules.guard.call(&call, &mut || {
                if !self.long_keys.outline(reach, event, self.sheet.names.len(), entities) {
                    named = domain.entities(event, entities);
                }
            }),
            _ => self.rules.guard.call(&call, &mut || named = domain.entities(event, entities)),
        };
        if !has_returned {
            self.rules.guard.tell_fault(self.slot, key);
            return Err(Unnamed::Panicked);
        }
        named.map_err(|error| Unnamed::Invalid(error.reason))?;
        if !entities.is_valid_for(domain) {
            return Err(unnamed(EngineReason::BadEntities));
        }
        self.sheet.reaches |= logic.reach.is_some();
        let mut span = 1;
        if self.rules.routing.shards > 1 {
            span = find_homes(self.rules, logic, event, entities.as_slice(), &mut self.homes);
            self.sheet.has_wide_span |= span & (span - 1) != 0;
        }
        if span & !self.mask != 0 && !canary::armed(Canary::MaskIgnored) {
            return Err(unnamed(EngineReason::OutsideMask));
        }
        Ok(())
    }

    /// Adds the entities that were named last to the sheet, as the uses of an event that runs.
    #[inline(always)]
    pub(super) fn add_uses(&mut self, domain: DomainId) {
        self.long_keys.keep();
        for (id, home) in self.entities.as_slice().iter().zip(&self.homes) {
            if self.rules.takes_turns {
                self.sheet.homes.push(*home);
            }
            self.sheet.names.push(Name::new(domain, *id));
        }
    }
}

/// Puts the home of each entity that an event names into `homes`. Returns a bit for each home that the event needs.
#[inline(always)]
fn find_homes(
    rules: &Rules,
    logic: &Logic<'_>,
    event: &Event<'_>,
    named: &[EntityId],
    homes: &mut [u8],
) -> u64 {
    let mut span = 0;
    for (id, home) in named.iter().zip(&mut *homes) {
        *home = logic.homes.of(&rules.routing, *id).0 as u8;
        span |= 1 << *home;
    }
    if logic.reach.is_some_and(|reach| reach.scope(event.payload()).is_everywhere(&logic.homes, named)) {
        homes[0] = EVERYWHERE;
        return rules.all_shards();
    }
    span
}

/// What becomes of an event that has a new key, and does not run.
#[cold]
fn recorded(event: &Event<'_>, seen: Seen) -> Decision {
    Decision::Unrun(if Order::of(event).is_some() { Unrun::Order(seen) } else { Unrun::Fault(seen) })
}

fn invalid(reason: u16) -> Decision {
    Decision::Unrun(Unrun::Invalid(reason))
}
