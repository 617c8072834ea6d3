//! Replays one slot, and then compares each of its runs with one under the new rules.

use std::sync::Arc;

use assize_domain::modules::FUEL_MAX;
use assize_domain::{EngineReason, Event};
use assize_module::Candidate;
use assize_node::ReplayedSlot;
use assize_node::agreed::Agreed;
use assize_node::retrace::Retrace;
use assize_shards::{Published, StripeBytes};
use assize_wire::annex::Tag;
use assize_wire::outcome::Status;
use assize_wire::source::carried;
use assize_wire::stripe::Stripe;
use assize_wire::submitters::{self, Submitter};
use assize_wire::transaction::Summary;
use assize_wire::{EventKey, LogicVersion, Position, ShardId, StreamTime};

use super::migrations::Migrations;
use super::new_rules::{NewRules, Scratch, Sent, Tried};
use super::past::Past;
use super::report::{Finding, Report};
use super::runs::{Recorded, Recorder, Run};
use super::{example, last_states};
use crate::exit::Ended;

pub(super) struct DryRun<'m> {
    module: &'m Candidate,
    /// For the version that has evaluated the last slot.
    rules: Option<NewRules>,
    /// A version that the module cannot follow, and why. Later ones may have changed its types.
    refused: Option<(LogicVersion, String)>,
    recorder: Arc<Recorder>,
    scratch: Scratch,
    pub(super) report: Report,
}

/// An event that has run under the old rules.
pub(super) struct Replayed<'a> {
    pub(super) position: Position,
    pub(super) time: StreamTime,
    /// Its own, or that of its transaction.
    pub(super) key: EventKey,
    pub(super) event: Event<'a>,
    pub(super) by: Submitter,
    pub(super) run: Run<'a>,
    pub(super) head: Option<Head>,
}

/// That of a transaction.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Head {
    key: EventKey,
    last_index: u32,
    status: Status,
}

impl<'m> DryRun<'m> {
    pub(super) fn new(module: &'m Candidate) -> DryRun<'m> {
        let report = Report { domain: module.name().to_owned(), fuel: module.fuel(), ..Report::default() };
        DryRun {
            module,
            rules: None,
            refused: None,
            recorder: Arc::default(),
            scratch: Scratch::default(),
            report,
        }
    }

    /// Whether slots were replayed, and none of them under a version of the module's domain.
    pub(super) fn lacks_domain(&self) -> bool {
        self.rules.is_none() && !self.report.stretches.is_empty()
    }

    /// Fails if the cluster would refuse the module after its last slot.
    pub(super) fn check_last_version(&self) -> Result<(), Ended> {
        let refusal =
            |(_, why): &(_, String)| format!("the cluster would refuse {}: {why}", self.module.name());
        self.refused.as_ref().map(refusal).map_or(Ok(()), |why| Err(Ended::No(why)))
    }

    pub(super) fn watch(&self, states: &mut Retrace) {
        states.shards_mut().iter_mut().for_each(|shard| shard.set_witness(self.recorder.clone()));
    }

    pub(super) fn try_slot(
        &mut self,
        slot: ReplayedSlot,
        states: &mut Retrace,
        agreed: &Agreed,
    ) -> Result<(), Ended> {
        self.report.cover(&slot.ordered.manifest);
        self.follow_version(states);
        self.recorder.lock().domain = self.rules.as_ref().map(|rules| rules.old.domain);
        let stripes = slot.stripes.clone();
        let published = states.evaluate(slot)?;
        let Some(rules) = &self.rules else { return Ok(()) };
        let mut recorded = self.recorder.lock();
        let events = in_order(&stripes, &published, &mut recorded);
        let mut failure = None;
        let mut read = |entity| {
            states.state(agreed, rules.old.domain, entity).map_err(|error| failure = Some(error)).ok()?
        };
        let mut past = Past::before(events.iter().map(|event| event.run), &mut read);
        for members in events.chunk_by(|one, next| one.head.is_some() && one.head == next.head) {
            let mut fuel = 0;
            for old in members {
                if let Some(kind) = kind_of(old.event, rules) {
                    past.has_room = old.run.ended != (Status::Rejected, EngineReason::NoRoom.number());
                    let sent = Sent { event: old.event, key: old.key, by: old.by, now: old.time };
                    let mut new = rules.run(sent, &past, &mut self.scratch);
                    let had_fuel = fuel <= FUEL_MAX.into();
                    fuel += new.fuel;
                    if had_fuel
                        && fuel > FUEL_MAX.into()
                        && old.head.is_some_and(|head| head.status == Status::Applied)
                    {
                        new.run.ended = (Status::Fault, 0);
                        new.fault
                            .get_or_insert_with(|| format!("its transaction uses more than {FUEL_MAX} fuel"));
                    }
                    let finding = compare(old.run, &new, rules);
                    self.report.count(kind, &new, finding, || example::of(old, &new, rules));
                }
                past.pass(old.run, old.head.is_some());
            }
            if let Some(head) = members[0].head {
                past.end_transaction(head.status == Status::Applied);
            }
        }
        drop(past);
        recorded.runs.clear();
        recorded.domain = None;
        failure.map_or(Ok(()), |error| Err(error.into()))
    }

    /// These states replace those that were the last ones so far.
    pub(super) fn try_last_states(&mut self, states: &mut Retrace, agreed: &Agreed) -> Result<(), Ended> {
        self.follow_version(states);
        if let Some(rules) = &self.rules {
            self.report.plan =
                rules.old_domain().description().and_then(|it| self.module.plan(it.as_bytes()).ok());
            self.report.migrations = Migrations::try_on(states, agreed, rules)?;
            self.report.of_last_states = last_states::try_on(states, agreed, rules)?;
        }
        Ok(())
    }

    /// Fits the new rules to the version that evaluates the next slot.
    fn follow_version(&mut self, states: &Retrace) {
        let name = self.module.name();
        let in_force = states.logic();
        let logic = in_force.iter().find(|logic| Some(logic.domain) == states.domains().named(name));
        if logic == self.rules.as_ref().map(|rules| rules.old).or(self.refused.as_ref().map(|(old, _)| *old))
        {
            return;
        }
        if let Some((old, _)) = self.refused.take() {
            self.report
                .lacks
                .push(format!("the new rules cannot follow the types of version {}", old.version));
        }
        self.rules = logic.and_then(|old| {
            let rules = NewRules::of(self.module, old, states.domains(), &in_force);
            rules.map_err(|why| self.refused = Some((old, why))).ok()
        });
    }
}

/// The runs of a slot in the order of the log.
fn in_order<'a>(
    stripes: &'a [(ShardId, StripeBytes)],
    published: &[Published],
    recorded: &'a mut Recorded,
) -> Vec<Replayed<'a>> {
    let Recorded { runs, places, .. } = recorded;
    let mut events = Vec::with_capacity(places.len());
    for Published { slot, shard, time, outcomes, .. } in published {
        let bytes = stripes.iter().find(|(of, _)| of == shard).map(|(_, bytes)| (**bytes).as_ref());
        let Some(Ok(stripe)) = bytes.map(Stripe::parse) else { continue };
        let mut head: Option<Head> = None;
        let submitted = stripe.events().map_while(Result::ok).zip(submitters::each(stripe.submitters));
        for (outcome, (event, by)) in outcomes.iter().zip(submitted) {
            let index = outcome.index;
            let event = carried(&event).unwrap_or(event);
            head = head.filter(|head| index <= head.last_index).or_else(|| {
                let last_index = index + u32::from(Summary::of(&outcome)?.count);
                Some(Head { key: event.key(), last_index, status: outcome.status })
            });
            let key = head.map_or(event.key(), |head| head.key);
            let status = head.map_or(outcome.status, |head| head.status);
            if matches!(status, Status::Applied | Status::Rejected | Status::Fault)
                && let Some(at) = places.remove(&(key, index))
            {
                let position = Position { slot: *slot, shard: *shard, index };
                events.push(Replayed { position, time: *time, key, event, by, run: runs.get(at), head });
            }
        }
    }
    assert!(places.is_empty(), "Z21: these events have run, and are in no stripe: {:?}", places.keys());
    events
}

/// None for what the engine answers without the rules: verified reads, and the filling of an index.
fn kind_of(event: Event<'_>, rules: &NewRules) -> Option<&'static str> {
    let kind = rules.domains.notation(event.domain())?.event_kind(Tag::of(event.payload()).byte()?)?;
    (kind != "inspect").then_some(kind)
}

fn compare(old: Run<'_>, new: &Tried<'_>, rules: &NewRules) -> Finding {
    if new.lacking_index().is_some() {
        Finding::NotTried
    } else if old.ended != new.run.ended {
        Finding::OtherEnd
    } else if !rules.is_same_response(old, new.run) {
        Finding::OtherResponse
    } else if rules.other_states(old, new.run).next().is_some() || rules.other_timer(old).is_some() {
        Finding::OtherStates
    } else {
        Finding::Same
    }
}
