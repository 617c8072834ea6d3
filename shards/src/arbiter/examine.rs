//! Examination: what the log alone says of each event of a stripe (W1 to W3, X6, D4).
//!
//! The order of the checks is the order in which they are answered: unreadable bytes; a key of another shard; a
//! live key (a duplicate is answered with its first outcome even where its domain has changed since); an event that
//! its domain
//! cannot read or that reaches outside the stripe's mask; the deadline; the Warden's capacity.

use assize_domain::{EVENT_ENTITIES_MAX, EngineReason, Entities as EntityList, Event};
use assize_wire::canary::{self, Canary};
use assize_wire::outcome::Status;
use assize_wire::routing::body_hash;
use assize_wire::source::{COMMAND_VERSION, Command, SourceId};
use assize_wire::stripe::{STRIPE_HEADER_BYTES, Stripe};
use assize_wire::submitters::{self, Submitter};
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, LogicVersions, ShardId};

use super::plan::Step;
use super::{Decision, EntityRef, Plan, Rules};
use crate::sources::Sources;
use crate::warden::{Look, Refusal, Vacancy, Warden};

/// An event that was read, before the Warden is asked.
#[derive(Clone, Copy)]
struct Read<'a> {
    event: Event<'a>,
    offset: u32,
    hash: u64,
    /// The hash of its body as a new key records it.
    body: u64,
    /// The other seed under which its submitter may have recorded the key (S9).
    other_seed: u64,
}

impl Rules {
    /// Fills a plan that was reset to a chosen slot. `entities` is scratch.
    pub(crate) fn examine(
        &self,
        plan: &mut Plan,
        warden: &mut Warden,
        sources: &mut Sources,
        entities: &mut EntityList,
    ) {
        let ordered = plan.ordered.clone();
        let bytes = plan.bytes.clone();
        let manifest = &ordered.manifest;
        let named = manifest.stripe_of(self.shard).expect("the slot has a stripe of this shard");
        warden.begin(manifest.slot, manifest.time);
        for home in 0..self.routing.shards {
            if named.home_mask >> home & 1 == 1 && home != self.shard.0 {
                plan.loans.expect_home(ShardId(home));
            }
        }
        let stripe = Stripe::parse((*bytes).as_ref()).ok();
        let stripe = match stripe.filter(|stripe| stripe.head.events == named.events) {
            Some(stripe) => stripe,
            // Not the stripe that was ordered: as many unreadable events as the manifest counted, on every replica.
            None => {
                plan.steps.resize(named.events as usize, Step::UNREADABLE);
                return;
            }
        };
        let mut offset = STRIPE_HEADER_BYTES as u32;
        let seeds = submitters::runs(stripe.submitters)
            .flat_map(|(by, events)| core::iter::repeat_n(self.seeds(by), events));
        let mut events = stripe.events().zip(seeds).fuse();
        let mut block: [Option<Read<'_>>; BLOCK_EVENTS] = [None; BLOCK_EVENTS];
        loop {
            let mut count = 0;
            for (read, (event, (seed, other_seed))) in block.iter_mut().zip(&mut events) {
                *read = event.ok().map(|event| {
                    let (hash, at) = (warden.hash(event.key()), offset);
                    offset += event.bytes().len() as u32;
                    // A source belongs to whoever opened it last, and its duplicates have no response.
                    let seed = if event.number().is_some() { self.body_seed } else { seed };
                    Read { event, offset: at, hash, body: body_hash(&event, seed), other_seed }
                });
                count += 1;
            }
            if count == 0 {
                return;
            }
            // In one burst: a prefetch waits for its page walk, and only neighbours walk side by side.
            block[..count].iter().flatten().for_each(|read| warden.prefetch(read.hash));
            warden.touch_oldest(count);
            for read in &block[..count] {
                let step = match read {
                    Some(read) if read.event.number().is_some() => {
                        self.decide_numbered(read, plan, sources, entities, named.home_mask)
                    }
                    Some(read) => self.decide(read, plan, warden, entities, named.home_mask),
                    None => Step::UNREADABLE,
                };
                plan.steps.push(step);
            }
        }
    }

    /// The seed under which a submitter's new keys are recorded, and the other one that it is answered under (S8, S9).
    fn seeds(&self, by: Submitter) -> (u64, u64) {
        let (own, shared) = (by.body_seed(self.body_seed), self.body_seed);
        if by.private_keys && !canary::armed(Canary::NameNotHashed) { (own, shared) } else { (shared, own) }
    }

    fn decide(
        &self,
        read: &Read<'_>,
        plan: &mut Plan,
        warden: &mut Warden,
        entities: &mut EntityList,
        mask: u64,
    ) -> Step {
        let key = read.event.key();
        let mut step = Step::of(read, plan);
        step.decision = if self.routing.shard_of_key(key) != self.shard {
            Decision::Invalid(EngineReason::WrongShard as u16)
        } else {
            match warden.look(read.hash, key, read.body) {
                Look::Duplicate(first) => {
                    if canary::armed(Canary::RenewOnDuplicate) {
                        warden.renew(first);
                    }
                    Decision::Duplicate(first)
                }
                Look::Conflict => {
                    match warden.look(read.hash, key, body_hash(&read.event, read.other_seed)) {
                        Look::Duplicate(first) if !canary::armed(Canary::SharedKeyMissed) => {
                            Decision::Duplicate(first)
                        }
                        _ => Decision::Conflict,
                    }
                }
                Look::Absent(vacancy) => {
                    return self.decide_absent(read, step, vacancy, plan, warden, entities, mask);
                }
            }
        };
        step
    }

    #[expect(clippy::too_many_arguments, reason = "the second half of `decide`")]
    fn decide_absent(
        &self,
        read: &Read<'_>,
        mut step: Step,
        vacancy: Vacancy,
        plan: &mut Plan,
        warden: &mut Warden,
        entities: &mut EntityList,
        mask: u64,
    ) -> Step {
        let mut homes = [ShardId(0); EVENT_ENTITIES_MAX];
        let named = self.name_entities(&read.event, &plan.logic, entities, &mut homes, mask);
        if let Err(Unnamed::Invalid(reason)) = named {
            step.decision = Decision::Invalid(reason);
            return step;
        }
        let event = &read.event;
        let index = plan.steps.len() as u32;
        let admitted = warden.admit(vacancy, read.hash, event.key(), read.body, event.deadline(), index);
        step.decision = match admitted {
            Err(Refusal::Expired) => Decision::Expired,
            Err(Refusal::Full) => Decision::Full,
            Ok(seen) if named.is_err() || self.declared.contains(&(plan.slot(), event.key())) => {
                Decision::Fault(seen)
            }
            Ok(seen) => {
                self.note_entities(&mut step, plan, entities, &homes);
                Decision::Evaluate(seen)
            }
        };
        step
    }

    /// An event of an ordered source. The Warden, the deadline and the TTL play no part (K2).
    #[inline(never)]
    fn decide_numbered(
        &self,
        read: &Read<'_>,
        plan: &mut Plan,
        sources: &mut Sources,
        entities: &mut EntityList,
        mask: u64,
    ) -> Step {
        let (event, mut step) = (&read.event, Step::of(read, plan));
        let (key, number) = (event.key(), event.deadline().0);
        let ends = |decision| Step { decision, ..step };
        if SourceId::in_key(key).0.shard(self.routing.shards) != self.shard {
            return ends(Decision::Invalid(EngineReason::WrongShard as u16));
        }
        if event.domain() == ENGINE {
            let Some(command) =
                Command::parse(event.payload()).filter(|_| event.version() == COMMAND_VERSION)
            else {
                return ends(Decision::Invalid(EngineReason::Unreadable as u16));
            };
            let ending = sources.command(key, number, read.body, command);
            let reply = matches!(command, Command::Open { .. }).then_some(plan.replies.len() as u16);
            plan.replies.extend(reply.map(|_| sources.progress(key).encode()));
            return ends(Decision::OfSource(ending, reply));
        }
        let source = match sources.expecting(key, number, read.body) {
            Ok(source) => source,
            Err(ending) => return ends(Decision::OfSource(ending, None)),
        };
        let mut homes = [ShardId(0); EVENT_ENTITIES_MAX];
        let named = self.name_entities(event, &plan.logic, entities, &mut homes, mask);
        if let Err(Unnamed::Invalid(reason)) = named {
            return ends(Decision::Invalid(reason));
        }
        source.take(number, read.body);
        if named.is_err() || self.declared.contains(&(plan.slot(), event.unique_key())) {
            return ends(Decision::OfSource((Status::Fault, 0), None));
        }
        self.note_entities(&mut step, plan, entities, &homes);
        Step { decision: Decision::Next, ..step }
    }

    /// Adds the entities of an event that is to be evaluated to the plan.
    #[inline(always)]
    fn note_entities(&self, step: &mut Step, plan: &mut Plan, entities: &EntityList, homes: &[ShardId]) {
        step.entities = entities.as_slice().len() as u8;
        plan.ids.extend_from_slice(entities.as_slice());
        for (id, home) in entities.as_slice().iter().zip(homes) {
            plan.refs.push(if *home == self.shard {
                EntityRef::LOCAL
            } else {
                EntityRef::loan(plan.loans.need(step.domain, *id, *home))
            });
        }
    }

    /// Lists the entities of an event and their homes, all within the mask (X6).
    #[inline(always)]
    fn name_entities(
        &self,
        event: &Event<'_>,
        logic: &LogicVersions,
        entities: &mut EntityList,
        homes: &mut [ShardId; EVENT_ENTITIES_MAX],
        mask: u64,
    ) -> Result<(), Unnamed> {
        let invalid = |reason: EngineReason| Unnamed::Invalid(reason as u16);
        let domain = self
            .domain(logic, event.domain())
            .filter(|domain| domain.reads(event.version()))
            .ok_or(invalid(EngineReason::UnknownDomain))?;
        entities.clear();
        let mut named = Ok(());
        let completed = self.guard.run(&mut || named = domain.entities(event, entities));
        if !completed {
            return Err(Unnamed::Panicked);
        }
        named.map_err(|error| Unnamed::Invalid(error.reason))?;
        if !entities.is_valid() {
            return Err(invalid(EngineReason::BadEntities));
        }
        let mut outside = false;
        for (id, home) in entities.as_slice().iter().zip(homes) {
            *home = self.home_of(event.domain(), *id);
            outside |= mask >> home.0 & 1 == 0;
        }
        if outside && !canary::armed(Canary::MaskIgnored) {
            return Err(invalid(EngineReason::OutsideMask));
        }
        Ok(())
    }

    fn home_of(&self, domain: DomainId, id: assize_wire::EntityId) -> ShardId {
        if self.routing.shards == 1 {
            return ShardId(0);
        }
        self.routing.home_of(domain, id)
    }
}

/// Why an event's entities are not known.
#[derive(Clone, Copy, Debug)]
enum Unnamed {
    Invalid(u16),
    Panicked,
}

impl Step {
    fn of(read: &Read<'_>, plan: &Plan) -> Step {
        Step {
            offset: read.offset,
            entities_from: plan.ids.len() as u32,
            domain: read.event.domain(),
            ..Step::UNREADABLE
        }
    }

    const UNREADABLE: Step = Step {
        offset: 0,
        entities_from: 0,
        entities: 0,
        domain: DomainId(0),
        decision: Decision::Unreadable,
    };
}

/// Events for which the keys that they push out of the Warden are looked up together.
const BLOCK_EVENTS: usize = 32;
