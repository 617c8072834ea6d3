//! Examination: what the log alone says of each event of a stripe (W1 to W3, X6, D4).
//!
//! The order of the checks is the order in which they are answered: unreadable bytes; a key of another shard; a
//! live key (a duplicate is answered with its first outcome even where its domain has changed since); an event that
//! its domain cannot read or that reaches outside the stripe's mask; the deadline; the Warden's capacity.

use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_domain::{EngineReason, Entities as EntityList, Event, WIDE_EVENT_ENTITIES_MAX};
use assize_wire::canary::{self, Canary};
use assize_wire::outcome::Status;
use assize_wire::routing::{body_hash, hash_of_body};
use assize_wire::source::{COMMAND_VERSION, Command, SourceId, carried};
use assize_wire::stripe::{STRIPE_HEADER_BYTES, Stripe};
use assize_wire::submitters::{self, Submitter};
use assize_wire::transaction::Transaction;
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EngineVersion, LogicVersion, LogicVersions, ShardId, Slot, StreamTime};

use super::asks::Asks;
use super::carriers::has_carriers;
use super::holds::EVERYWHERE;
use super::plan::{Seeds, Step};
use super::{Decision, Logic, Plan, Rules, Sheet};
use crate::prefetch::{AHEAD, prefetch_stream};
use crate::sources::Sources;
use crate::warden::{Entry, Look, Question, Refusal, Ruling, Seen, Vacancy, Warden};
use crate::{Name, OrderedSlot, StripeBytes};

/// An event under a key, before the Warden is asked.
#[derive(Clone, Copy)]
struct Read<'a> {
    event: Event<'a>,
    hash: u64,
    /// The hash of its body as a new key records it.
    body: u64,
}

impl Rules {
    /// The plan of a chosen slot's own stripe, of which nothing is examined yet. `has_room`: no slice that it asks can
    /// be full.
    pub(crate) fn plan(
        &self,
        ordered: Arc<OrderedSlot>,
        bytes: StripeBytes,
        logic: LogicVersions,
        mut sheet: Sheet,
        has_room: bool,
    ) -> Plan {
        let named = *ordered.manifest.stripe_of(self.shard).expect("the slot has a stripe of this shard");
        let (events, list) = Rules::events_of((*bytes).as_ref(), named.events);
        let length: usize = events.len();
        let mut until = 0_u32;
        sheet.seeds.extend(submitters::runs(list).map(|(by, events)| {
            until = until.saturating_add(u32::try_from(events).unwrap_or(u32::MAX));
            self.seeds(by, until)
        }));
        sheet.seeds.reverse();
        if named.slices != 0 {
            sheet.asks =
                Asks::new(ordered.manifest.slot, named.slices, named.events, has_room, has_carriers(events));
        }
        let unread = STRIPE_HEADER_BYTES..STRIPE_HEADER_BYTES + length;
        Plan {
            ordered,
            bytes,
            logic,
            events: named.events,
            examined: 0,
            mask: named.home_mask,
            ahead: unread.start,
            unread,
            sheet,
        }
    }

    /// The events of a stripe of which the manifest says that it has so many, and the list of its submitters.
    pub(crate) fn events_of(bytes: &[u8], count: u32) -> (&[u8], &[u8]) {
        // Not the stripe that was ordered: as many unreadable events as the manifest counted, on every replica.
        let stripe = Stripe::parse(bytes).ok().filter(|stripe| stripe.head.events == count);
        stripe.map_or((&[], &[]), |stripe| {
            (&bytes[STRIPE_HEADER_BYTES..][..stripe.head.events_bytes as usize], stripe.submitters)
        })
    }

    /// Tells `found` the entities that these events will probably need, and their homes (G11).
    pub(crate) fn guess_entities(
        &self,
        mut events: &[u8],
        versions: &LogicVersions,
        entities: &mut EntityList,
        mut found: impl FnMut(ShardId, Name),
    ) {
        while let Ok((event, after)) = Event::parse(events) {
            events = after;
            let event = carried(&event).unwrap_or(event);
            let logic =
                versions.get(event.domain()).map(|version| LogicVersion { domain: event.domain(), version });
            let Some(domain) = logic.and_then(|logic| self.domains.get(logic)) else { continue };
            entities.clear();
            let mut is_named: bool = false;
            if domain.reads(event.version())
                && self.guard.run(&mut || is_named = domain.entities(&event, entities).is_ok())
                && is_named
            {
                for id in entities.as_slice() {
                    found(
                        self.domains.home_of(&self.routing, event.domain(), *id),
                        Name::new(event.domain(), *id),
                    );
                }
            }
        }
    }

    fn seeds(&self, by: Submitter, until: u32) -> Seeds {
        let (own, shared) = (by.body_seed(self.body_seed), self.body_seed);
        match by.private_keys && !canary::armed(Canary::NameNotHashed) {
            true => Seeds { until, own, other: shared },
            false => Seeds { until, own: shared, other: own },
        }
    }
}

/// What examining asks and changes beside the plan.
pub(crate) struct Examiner<'a> {
    pub(crate) rules: &'a Rules,
    pub(crate) warden: &'a mut Warden,
    pub(crate) sources: &'a mut Sources,
    pub(crate) entities: &'a mut EntityList,
}

/// The stripe that is examined.
pub(super) struct Examined<'a> {
    pub(super) sheet: &'a mut Sheet,
    logic: Logic<'a>,
    engine: EngineVersion,
    pub(super) slot: Slot,
    time: StreamTime,
    mask: u64,
    /// The homes of the entities that were named last.
    pub(super) homes: [u8; WIDE_EVENT_ENTITIES_MAX],
}

impl Examiner<'_> {
    /// Examines so many more events of a plan, or all that are left. A transaction is examined to its end.
    pub(crate) fn examine(&mut self, plan: &mut Plan, events: u32) {
        let (slot, through) = (plan.slot(), plan.events.min(plan.examined.saturating_add(events)));
        let time: StreamTime = plan.ordered.manifest.time;
        let Plan { bytes, logic, events: all, examined, mask, unread, ahead, sheet, .. } = plan;
        let mut rest = (**bytes).as_ref().get(unread.clone()).unwrap_or_default();
        let (engine, logic) = (logic.engine(), Logic::new(self.rules, logic));
        let mut stripe =
            Examined { sheet, logic, engine, slot, time, mask: *mask, homes: [0; WIDE_EVENT_ENTITIES_MAX] };
        let is_asking: bool = stripe.sheet.asks.slices != 0;
        // Only the own Warden has use for announcements.
        *ahead = if is_asking { unread.end } else { *ahead };
        let mut announced = (**bytes).as_ref().get(*ahead..unread.end).unwrap_or_default();
        if *examined == 0 {
            (0..AHEAD as u32).for_each(|index| self.announce(index, &mut announced, stripe.sheet));
        }
        while *examined < through {
            while stripe.sheet.seeds.pop_if(|seeds| seeds.until <= *examined).is_some() {}
            let seeds = *stripe.sheet.seeds.last().expect("the last run has no end");
            let until = through.min(seeds.until);
            for index in core::mem::replace(examined, until)..until {
                let offset = (unread.end - rest.len()) as u32;
                let Ok((event, after)) = Event::parse(rest) else {
                    // Where the event behind it begins is unknown, so none of those can be read either.
                    stripe.sheet.steps.push(Step::UNREADABLE);
                    continue;
                };
                let from_head: &[u8] = core::mem::replace(&mut rest, after);
                let hash = stripe.sheet.hashes[index as usize % AHEAD];
                self.announce(index, &mut announced, stripe.sheet);
                let entities_from = stripe.sheet.names.len() as u32;
                let decided = if event.is_plain() && is_asking {
                    self.ask(&event, seeds, &mut stripe)
                } else if event.is_plain() {
                    self.decide(
                        &Read { event, hash, body: body_hash(&event, seeds.own) },
                        seeds.other,
                        &mut stripe,
                    )
                } else if let Some(number) = event.number() {
                    // A source belongs to whoever opened it last, and its duplicates have no response.
                    Err(self.decide_numbered(event, number, seeds, &mut stripe))
                } else if let Ok((transaction, after)) = Transaction::parse(from_head, *all - index - 1) {
                    self.examine_transaction(&transaction, (offset, hash, seeds), &mut stripe);
                    (rest, *examined) = (after, index + 1 + u32::from(transaction.count()));
                    (index + 1..*examined)
                        .for_each(|member| self.announce(member, &mut announced, stripe.sheet));
                    break;
                } else {
                    // What follows has deadline 0, or is no member. So no part of it runs.
                    Err(Decision::Invalid(EngineReason::Unreadable as u16))
                };
                let entities = (stripe.sheet.names.len() as u32 - entities_from) as u16;
                let step =
                    Step { offset, entities_from, entities, domain: event.domain(), ..Step::UNREADABLE };
                // The usual step has a line of its own, so that it is built in registers.
                match decided {
                    Ok(seen) => stripe.sheet.steps.push(Step { decision: Decision::Evaluate(seen), ..step }),
                    Err(decision) => push_unusual(&mut stripe.sheet.steps, step, decision),
                }
            }
        }
        (unread.start, *ahead) = (unread.end - rest.len(), unread.end - announced.len());
    }

    /// Hashes the key of the first of `events` and asks for what the Warden will look at, some events before it does.
    /// One at a time, so that the misses are spread over the work in between.
    #[inline(always)]
    fn announce(&self, index: u32, events: &mut &[u8], sheet: &mut Sheet) {
        let Ok((event, after)) = Event::parse(events) else { return };
        prefetch_stream(events, 0);
        prefetch_stream(events, 64);
        *events = after;
        let hash = self.warden.hash(event.key());
        sheet.hashes[index as usize % AHEAD] = hash;
        self.warden.prefetch(hash);
        self.warden.prefetch_oldest(AHEAD);
    }

    /// The new entry of a key whose event is to be evaluated, or what else becomes of it.
    #[inline(always)]
    fn decide(
        &mut self,
        read: &Read<'_>,
        other_seed: u64,
        stripe: &mut Examined<'_>,
    ) -> Result<Seen, Decision> {
        let key = read.event.key();
        if self.rules.routing.shard_of_key(key) != self.rules.shard {
            return Err(Decision::Invalid(EngineReason::WrongShard as u16));
        }
        match self.warden.look(read.hash, key, read.body) {
            Look::Absent(vacancy) => self.decide_absent(read, vacancy, stripe),
            Look::Duplicate(first) => {
                if canary::armed(Canary::RenewOnDuplicate) {
                    self.warden.renew(first);
                }
                Err(Decision::Duplicate(first))
            }
            Look::Conflict => Err(self.decide_conflict(read, other_seed)),
        }
    }

    /// Its submitter may have recorded the key under the other seed (S9).
    #[cold]
    fn decide_conflict(&mut self, read: &Read<'_>, other_seed: u64) -> Decision {
        match self.warden.look(read.hash, read.event.key(), body_hash(&read.event, other_seed)) {
            Look::Duplicate(first) if !canary::armed(Canary::SharedKeyMissed) => Decision::Duplicate(first),
            _ => Decision::Conflict,
        }
    }

    #[inline(always)]
    fn decide_absent(
        &mut self,
        read: &Read<'_>,
        vacancy: Vacancy,
        stripe: &mut Examined<'_>,
    ) -> Result<Seen, Decision> {
        let event = &read.event;
        let named = stripe.name_entities(self.rules, event, self.entities);
        if let Err(Unnamed::Invalid(reason)) = named {
            return Err(Decision::Invalid(reason));
        }
        let index = stripe.sheet.first + stripe.sheet.steps.len() as u32;
        match self.warden.admit(vacancy, read.hash, event.key(), read.body, event.deadline(), index) {
            Err(Refusal::Expired) => Err(Decision::Expired),
            Err(Refusal::Full) => Err(self.decide_at_full_table(*event, named.is_ok(), stripe)),
            Ok(seen) if named.is_err() || self.rules.declared.contains(&(stripe.slot, event.key())) => {
                Err(Decision::Fault(seen))
            }
            Ok(seen) => {
                self.note_entities(event.domain(), stripe);
                Ok(seen)
            }
        }
    }

    /// T6: nobody retries the event of a timer, so it runs without a place for its key.
    #[cold]
    fn decide_at_full_table(&self, event: Event<'_>, is_named: bool, stripe: &mut Examined<'_>) -> Decision {
        let is_timer = stripe.engine >= EngineVersion::V8 && self.rules.routing.is_timer_key(event.key());
        if !is_timer || !is_named || self.rules.declared.contains(&(stripe.slot, event.key())) {
            return Decision::Full;
        }
        self.note_entities(event.domain(), stripe);
        Decision::Next
    }

    /// The same as [`Examiner::decide`] in a stripe that asks, unless a verdict overrules it.
    #[inline(never)]
    fn ask(&mut self, event: &Event<'_>, seeds: Seeds, stripe: &mut Examined<'_>) -> Result<Seen, Decision> {
        let (named, index) =
            (stripe.name_entities(self.rules, event, self.entities), stripe.sheet.steps.len());
        let is_fit: bool = !matches!(named, Err(Unnamed::Invalid(_)));
        match (stripe.ask(self.rules, (event, index), (event.body(), seeds), is_fit), named) {
            (None, _) => Err(Decision::Invalid(EngineReason::WrongShard as u16)),
            (_, Err(Unnamed::Invalid(reason))) => Err(Decision::Invalid(reason)),
            (Some(seen), Ok(())) if !self.rules.declared.contains(&(stripe.slot, event.key())) => {
                self.note_entities(event.domain(), stripe);
                Ok(seen)
            }
            (Some(seen), _) => Err(Decision::Fault(seen)),
        }
    }

    /// An event of an ordered source. The Warden, the deadline and the TTL play no part (K2).
    #[inline(never)]
    fn decide_numbered(
        &mut self,
        event: Event<'_>,
        number: u64,
        seeds: Seeds,
        stripe: &mut Examined<'_>,
    ) -> Decision {
        if stripe.sheet.asks.is_serial {
            // The source has its say when the event is about to run (`carriers.rs`).
            return match carried(&event).unwrap_or(event) {
                keyed if keyed.is_plain() => {
                    self.ask(&keyed, seeds, stripe).map_or_else(|other| other, Decision::Evaluate)
                }
                numbered => self.decide_next(&numbered, stripe),
            };
        }
        if let Some(decision) =
            decide_command(self.rules, (&event, false), self.sources, &mut stripe.sheet.replies)
        {
            return decision;
        }
        let body = Some(body_hash(&event, self.rules.body_seed));
        if let Err(ending) = self.sources.expecting(event.key(), number, body) {
            return Decision::OfSource(ending, None);
        }
        let decision: Decision = self.decide_next(&event, stripe);
        if !matches!(decision, Decision::Invalid(_)) {
            self.sources.expecting(event.key(), number, body).expect("it was asked above").take(number, body);
        }
        decision
    }

    /// What becomes of a numbered event if it is the next of its source.
    fn decide_next(&mut self, event: &Event<'_>, stripe: &mut Examined<'_>) -> Decision {
        match stripe.name_entities(self.rules, event, self.entities) {
            Err(Unnamed::Invalid(reason)) => Decision::Invalid(reason),
            Ok(()) if !self.rules.declared.contains(&(stripe.slot, event.unique_key())) => {
                self.note_entities(event.domain(), stripe);
                Decision::Next
            }
            _ => Decision::OfSource((Status::Fault, 0), None),
        }
    }

    /// Adds the entities of an event that is to be evaluated to the plan.
    #[inline(always)]
    fn note_entities(&self, domain: DomainId, Examined { sheet, homes, .. }: &mut Examined<'_>) {
        for (id, home) in self.entities.as_slice().iter().zip(homes) {
            if self.rules.lends {
                sheet.homes.push(*home);
            }
            sheet.names.push(Name::new(domain, *id));
        }
    }
}

/// Carries a numbered event out if it is a command, or refuses it if its source is another shard's.
pub(super) fn decide_command(
    rules: &Rules,
    (event, is_carrier): (&Event<'_>, bool),
    sources: &mut Sources,
    replies: &mut Vec<[u8; 24]>,
) -> Option<Decision> {
    let (key, number) = (event.key(), event.number()?);
    if SourceId::in_key(key).0.shard(rules.routing.shards) != rules.shard {
        return Some(Decision::Invalid(EngineReason::WrongShard as u16));
    }
    if event.domain() != ENGINE || is_carrier {
        return None;
    }
    let Some(command) = Command::parse(event.payload()).filter(|_| event.version() == COMMAND_VERSION) else {
        return Some(Decision::Invalid(EngineReason::Unreadable as u16));
    };
    let ending = sources.command(key, number, body_hash(event, rules.body_seed), command);
    let reply = matches!(command, Command::Open { .. }).then_some(replies.len() as u16);
    replies.extend(reply.map(|_| sources.progress(key).encode()));
    Some(Decision::OfSource(ending, reply))
}

impl Examined<'_> {
    /// Adds the question for the event or the head at this index. None if the stripe does not ask its key's slice.
    #[inline(always)]
    pub(super) fn ask(
        &mut self,
        rules: &Rules,
        (event, index): (&Event<'_>, usize),
        (body, seeds): (&[u8], Seeds),
        is_fit: bool,
    ) -> Option<Seen> {
        let slice: ShardId = Some(rules.routing.shard_of_key(event.key()))
            .filter(|slice| self.sheet.asks.slices >> slice.0 & 1 == 1)?;
        let (own, deadline, index) = (hash_of_body(body, seeds.own), event.deadline(), index as u32);
        let bodies = [own, if seeds.other == seeds.own { own } else { hash_of_body(body, seeds.other) }];
        let entry =
            Entry::seen(event.key(), own, self.time, self.slot, index).marked(rules.shard, Some(deadline));
        let ruling = if is_fit { Ruling::Fit } else { Ruling::Unfit };
        Some(self.sheet.asks.push(slice, Question { entry, bodies, deadline, index, ruling }))
    }

    /// Lists the entities of an event and their homes, all within the mask (X6).
    #[inline(always)]
    pub(super) fn name_entities(
        &mut self,
        rules: &Rules,
        event: &Event<'_>,
        entities: &mut EntityList,
    ) -> Result<(), Unnamed> {
        let invalid = |reason: EngineReason| Unnamed::Invalid(reason as u16);
        let domain = self.logic.of(event.domain()).filter(|(domain, _)| domain.reads(event.version()));
        let (domain, _) = domain.ok_or(invalid(EngineReason::UnknownDomain))?;
        entities.clear();
        let mut named = Ok(());
        if !rules.guard.run(&mut || named = domain.entities(event, entities)) {
            rules.guard.tell_fault(self.slot, event.key());
            return Err(Unnamed::Panicked);
        }
        named.map_err(|error| Unnamed::Invalid(error.reason))?;
        if !entities.is_valid_for(domain) {
            return Err(invalid(EngineReason::BadEntities));
        }
        let mut touched = u64::from(rules.routing.shards == 1);
        if rules.routing.shards > 1 {
            for (id, home) in entities.as_slice().iter().zip(&mut self.homes) {
                *home = self.logic.homes.of(&rules.routing, *id).0 as u8;
                touched |= 1 << *home;
            }
            self.sheet.has_cross |= touched & touched.wrapping_sub(1) != 0;
        }
        if let Some(reach) = self.logic.reach {
            self.sheet.reaches = true;
            if rules.routing.shards > 1
                && reach.scope(event.payload()).is_everywhere(&self.logic.homes, entities.as_slice())
            {
                (self.homes[0], touched) = (EVERYWHERE, u64::MAX >> (64 - rules.routing.shards));
            }
        }
        if touched & !self.mask != 0 && !canary::armed(Canary::MaskIgnored) {
            return Err(invalid(EngineReason::OutsideMask));
        }
        Ok(())
    }
}

#[inline(never)]
fn push_unusual(steps: &mut Vec<Step>, step: Step, decision: Decision) {
    steps.push(Step { decision, ..step });
}

/// Why an event's entities are not known.
#[derive(Clone, Copy, Debug)]
pub(super) enum Unnamed {
    Invalid(u16),
    Panicked,
}

impl Step {
    pub(super) const UNREADABLE: Step = Step {
        offset: 0,
        entities_from: 0,
        entities: 0,
        domain: DomainId(0),
        decision: Decision::Unreadable,
    };
}
