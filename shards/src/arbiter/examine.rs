//! The examination: walks through a stripe, and writes a step for each event (W1 to W3, X6, D4).
//!
//! It reads the stripe twice. One reader is [`AHEAD`] events in front, hashes their keys, and *announces* them to the
//! processor's cache. The other hands each event to the [`Decider`].
//!
//! A shard examines one stripe at a time, in the order of the slots. A transaction is examined in one step.

use alloc::vec::Vec;
use core::ops::Range;

use assize_domain::{EngineReason, Entities as EntityList, Event};
use assize_wire::source::carried;
use assize_wire::stripe::STRIPE_HEADER_BYTES;
use assize_wire::submitters::{self, RUN_HEAD_BYTES};
use assize_wire::transaction::Transaction;
use assize_wire::{LogicVersion, LogicVersions, ShardId};

use super::decide::{Consulted, Decider, Keyed, Seeds};
use super::long_keys::LongKeys;
use super::plan::Plan;
use super::rules::{DomainCall, Purpose, Rules};
use super::sheet::{Decision, Step, Unrun};
use super::stripe::{CallerAt, ChosenStripe};
use crate::Name;
use crate::prefetch::{AHEAD, BURST, prefetch_stream};
use crate::warden::Warden;

/// How far the examination of one stripe is.
#[derive(Default)]
pub(crate) struct Examiner {
    /// How many events are examined.
    examined: u32,
    /// Where the others lie in the stripe, and where those begin whose keys are not announced.
    unexamined: Range<usize>,
    unannounced: usize,
    /// The hashes of the announced keys, by their index modulo the length.
    hashes: [u64; AHEAD],
    /// The submitters that are still to come, the next one last.
    submitters: Vec<Submitted>,
    /// Scratch in which a domain names an event's entities.
    entities: EntityList,
    long_keys: LongKeys,
}

/// The events of one submitter.
#[derive(Clone, Copy)]
struct Submitted {
    /// The index behind the last.
    until: u32,
    seeds: Seeds,
    caller: CallerAt,
}

/// The two places in a stripe at which one call of [`Examiner::examine`] reads.
struct Reader<'a> {
    /// The index of the next event, and how many events the stripe has.
    index: u32,
    events: u32,
    /// The next event and all behind it. They end at `end` in the stripe.
    unexamined: &'a [u8],
    unannounced: &'a [u8],
    end: usize,
    hashes: &'a mut [u64; AHEAD],
}

impl Examiner {
    /// The next stripe begins.
    pub(crate) fn begin(&mut self, rules: &Rules, plan: &Plan) {
        let contents = ChosenStripe::contents_of(plan.stripe.bytes(), plan.stripe.events);
        self.examined = 0;
        self.unexamined = STRIPE_HEADER_BYTES..STRIPE_HEADER_BYTES + contents.events.len();
        // Only the own Warden has use for announcements.
        self.unannounced = if plan.asks.is_some() { self.unexamined.end } else { self.unexamined.start };
        self.submitters.clear();
        let mut until = 0_u32;
        let mut run_at = self.unexamined.end;
        for (submitter, events) in submitters::runs(contents.submitters) {
            until = until.saturating_add(u32::try_from(events).unwrap_or(u32::MAX));
            let length = submitter.as_caller().0.len();
            let caller = CallerAt::new(run_at + RUN_HEAD_BYTES, length);
            self.submitters.push(Submitted { until, seeds: Seeds::of(submitter, rules.body_seed), caller });
            run_at += RUN_HEAD_BYTES + length;
        }
        self.submitters.reverse();
    }

    /// Whether every event of the stripe has its step.
    pub(crate) fn is_done(&self, plan: &Plan) -> bool {
        self.examined == plan.stripe.events
    }

    /// Examines so many more events, or all that are left, and a transaction to its end. Says how many they were.
    pub(crate) fn examine(&mut self, plan: &mut Plan, events: u32, consulted: Consulted<'_>) -> u32 {
        let bytes = plan.stripe.bytes();
        let before = self.examined;
        let through = plan.stripe.events.min(before.saturating_add(events));
        let mut reader = Reader {
            index: before,
            events: plan.stripe.events,
            unexamined: bytes.get(self.unexamined.clone()).unwrap_or_default(),
            unannounced: bytes.get(self.unannounced..self.unexamined.end).unwrap_or_default(),
            end: self.unexamined.end,
            hashes: &mut self.hashes,
        };
        let mut decider = Decider::new(
            consulted,
            &plan.stripe,
            &mut plan.sheet,
            plan.asks.as_mut(),
            &mut self.entities,
            &mut self.long_keys,
        );
        if before == 0 {
            for index in 0..AHEAD as u32 {
                reader.announce(index, decider.warden);
            }
        }
        while reader.index < through {
            while self.submitters.pop_if(|submitted| submitted.until <= reader.index).is_some() {}
            let submitted = *self.submitters.last().expect("the last submitter has no end");
            while reader.index < through.min(submitted.until) {
                reader.examine_next(submitted, &mut decider);
            }
        }
        self.long_keys.replace_stand_ins(&mut plan.sheet.names);
        self.examined = reader.index;
        self.unexamined.start = reader.end - reader.unexamined.len();
        self.unannounced = reader.end - reader.unannounced.len();
        self.examined - before
    }

    /// Tells `found` the entities that these events will probably need, and their homes (G11). It decides nothing.
    pub(crate) fn guess_entities(
        &mut self,
        mut events: &[u8],
        rules: &Rules,
        versions: &LogicVersions,
        mut found: impl FnMut(ShardId, Name),
    ) {
        while let Ok((outer, rest)) = Event::parse(events) {
            events = rest;
            let event = carried(&outer).unwrap_or(outer);
            let Some(version) = versions.get(event.domain()) else { continue };
            let Some(domain) = rules.domains.get(LogicVersion { domain: event.domain(), version }) else {
                continue;
            };
            self.entities.clear();
            let mut is_named = false;
            let call = DomainCall::outside_log(Purpose::Entities, event.domain(), event.payload());
            let has_returned = domain.reads(event.version())
                && rules
                    .guard
                    .call(&call, &mut || is_named = domain.entities(&event, &mut self.entities).is_ok());
            if has_returned && is_named {
                for id in self.entities.as_slice() {
                    found(
                        rules.domains.home_of(&rules.routing, event.domain(), *id),
                        Name::new(event.domain(), *id),
                    );
                }
            }
        }
    }

    /// Panics unless the last step of the stripe that it examines is that of the last event that it has read.
    pub(crate) fn check_invariants(&self, plan: &Plan) {
        assert!(self.examined <= plan.stripe.events, "{} events of {}", self.examined, plan.stripe.events);
        assert!(self.long_keys.is_empty(), "A26: a stand-in is left in the sheet");
        if let Some(last) = plan.sheet.steps.last() {
            assert_eq!(u32::from(last.index) + 1, self.examined, "the last step");
        }
    }
}

impl<'a> Reader<'a> {
    /// Writes the step of the next event, or those of the next transaction.
    #[inline(always)]
    fn examine_next(&mut self, Submitted { seeds, caller, .. }: Submitted, decider: &mut Decider<'_>) {
        let index = self.index;
        let from_event = self.unexamined;
        self.index += 1;
        let Ok((event, rest)) = Event::parse(from_event) else {
            // Nobody knows where the next event begins, so none of the later ones can be read either.
            return decider.sheet.steps.push(Step::unreadable(index));
        };
        self.unexamined = rest;
        let hash = self.hashes[index as usize % AHEAD];
        self.announce(index, decider.warden);
        let keyed = Keyed { event, index, hash, seeds };
        let offset = (self.end - from_event.len()) as u32;
        let step = Step::undecided(index, offset, event.domain(), decider.sheet.names.len() as u32, caller);
        let decided = if event.is_plain() {
            decider.decide_keyed(&keyed)
        } else if let Some(number) = event.number() {
            Err(decider.decide_numbered(keyed, number))
        } else if let Ok((transaction, rest)) = Transaction::parse(from_event, self.events - self.index) {
            decider.examine_transaction(&transaction, keyed, step);
            return self.pass_members(transaction.count(), rest, decider.warden);
        } else {
            // A member without its head, or a head without its members. So no part of a broken transaction runs.
            Err(Decision::Unrun(Unrun::Invalid(EngineReason::Unreadable.number())))
        };
        let claimed_uses = (decider.sheet.names.len() as u32 - step.first_use) as u16;
        // The usual step has a line of its own, so that it is built in registers.
        match decided {
            Ok(seen) => {
                decider.sheet.steps.push(Step { claimed_uses, decision: Decision::Run(seen), ..step })
            }
            Err(decision) => push_unusual(&mut decider.sheet.steps, Step { claimed_uses, ..step }, decision),
        }
    }

    /// Goes on behind the members of a transaction.
    #[inline(always)]
    fn pass_members(&mut self, members: u16, rest: &'a [u8], warden: &Warden) {
        self.unexamined = rest;
        for _ in 0..members {
            self.announce(self.index, warden);
            self.index += 1;
        }
    }

    /// Hashes the next key that is not announced, and asks for what the Warden will look at. The hash takes the place
    /// of that of the event at `index`.
    #[inline(always)]
    fn announce(&mut self, index: u32, warden: &Warden) {
        let Ok((event, rest)) = Event::parse(self.unannounced) else { return };
        prefetch_stream(self.unannounced, 0);
        prefetch_stream(self.unannounced, 64);
        self.unannounced = rest;
        let place = index as usize % AHEAD;
        self.hashes[place] = warden.hash(event.key());
        if (place + 1).is_multiple_of(BURST) || rest.is_empty() {
            prefetch_burst(&self.hashes[place - place % BURST..=place], warden);
        }
    }
}

/// Asks for the buckets of a [`BURST`] of new keys, and of the oldest ones that they may push out.
#[inline(never)]
fn prefetch_burst(hashes: &[u64], warden: &Warden) {
    for hash in hashes {
        warden.prefetch(*hash);
    }
    for ahead in AHEAD - hashes.len()..AHEAD {
        warden.prefetch_oldest(ahead + 1);
    }
}

#[inline(never)]
fn push_unusual(steps: &mut Vec<Step>, step: Step, decision: Decision) {
    steps.push(Step { decision, ..step });
}
