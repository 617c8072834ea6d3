//! Runs sweeps on the states of a restore. Each of their events gets a slot behind the skipped ones (Y28, Y29).
//!
//! `released.rs` takes over the sweeps that 0.4.0 has left unfinished.

mod released;

use std::collections::BTreeSet;
use std::sync::Arc;

use assize_domain::Event;
use assize_node::agreed::Agreed;
use assize_node::retrace::Retrace;
use assize_node::sweep::{Advance, Answer, Cluster, Halt, Job, Place, Sweep};
use assize_shards::{Published, Scanned};
use assize_wire::outcome::Status;
use assize_wire::source::carried;
use assize_wire::submitters::Submitter;
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EngineVersion, EntityId, LogicVersion, Position, ShardId, StreamTime};
use futures_util::FutureExt;

use super::logged::Logged;
use super::undo::NextSlot;
use crate::exit::Ended;
pub(super) use released::{Released, bookmark_of};

/// The states of a cluster that does not run.
pub(super) struct Offline<'a> {
    pub(super) states: &'a mut Retrace,
    pub(super) agreed: &'a Agreed,
    /// It gets each stripe.
    pub(super) publish: &'a mut dyn FnMut(&Published) -> Result<(), Ended>,
}

/// The sweeps of one version.
pub(super) fn sweeps_of(states: &Retrace, agreed: &Agreed, logic: LogicVersion) -> Vec<Sweep> {
    // All replicas must choose the same senders (Y23).
    Sweep::all_of(states.domains(), logic, agreed, states.slot().0)
}

/// Those of them that are not complete.
pub(super) fn unfinished(
    states: &mut Retrace,
    agreed: &Agreed,
    logic: LogicVersion,
) -> Result<Vec<Job>, Ended> {
    let sweeps = sweeps_of(states, agreed, logic);
    let mut offline = Offline { states, agreed, publish: &mut |_| unreachable!("it only reads") };
    let mut jobs = Vec::new();
    for mut sweep in sweeps {
        offline.catch_up(&mut sweep)?;
        jobs.extend((!sweep.is_complete()).then_some(sweep.job()));
    }
    Ok(jobs)
}

/// As messages name a version.
pub(super) fn in_words(states: &Retrace, logic: LogicVersion) -> String {
    let name = states.domains().get(logic).map_or("", |domain| domain.name());
    format!("version {} of {name}", logic.version)
}

/// How far a sweep is to go.
pub(super) struct Stretch {
    pub(super) until: Place,
    /// That of its events.
    pub(super) time: StreamTime,
    /// These entities have had their events.
    pub(super) met: BTreeSet<EntityId>,
}

impl Offline<'_> {
    /// What has come of each stripe, and its events.
    pub(super) fn evaluate(&mut self, slot: NextSlot) -> Result<Vec<(Published, Vec<Logged>)>, Ended> {
        let stripes = slot.evaluate(self.states, self.agreed.routing())?;
        stripes.iter().try_for_each(|(published, _)| (self.publish)(published))?;
        Ok(stripes)
    }

    pub(super) fn catch_up(&mut self, sweep: &mut Sweep) -> Result<(), Ended> {
        let mut host = Host::of(self);
        let ended = sweep.catch_up(&mut host).now_or_never();
        host.conclude(ended)
    }

    fn carry_over(&mut self, sweep: &mut Sweep) -> Result<(), Ended> {
        let mut host = Host::of(self);
        let ended = sweep.carry_over(&mut host).now_or_never();
        host.conclude(ended)
    }

    /// Runs a sweep of this version. Returns why it is stuck, if it is.
    pub(super) fn advance(
        &mut self,
        logic: LogicVersion,
        sweep: &mut Sweep,
        Stretch { until, time, met }: Stretch,
    ) -> Result<Option<String>, Ended> {
        // 0.4.0 has left such entities out, so its log may have them. The check of the indexes names them (Y30).
        let passes_misfits = sweep.job() == Job::Fill && !self.states.logic().engine().carries_sweeps();
        let mut host = Host { time, met, without_misfits: passes_misfits.then_some(logic), ..Host::of(self) };
        while !sweep.is_complete() && sweep.bookmark().place < until {
            let ended = sweep.advance(&mut host, until).now_or_never();
            if let Advance::Stopped(why) = host.conclude(ended)? {
                return Ok(Some(why));
            }
        }
        Ok(None)
    }
}

/// What a sweep takes for its replica. It answers at once.
struct Host<'a, 'b> {
    offline: &'a mut Offline<'b>,
    time: StreamTime,
    /// A scan leaves these out.
    met: BTreeSet<EntityId>,
    /// It also leaves out the entities that do not fit the indexes of this version.
    without_misfits: Option<LogicVersion>,
    /// What stands behind a [`Halt`].
    failure: Option<Ended>,
}

impl<'a, 'b> Host<'a, 'b> {
    fn of(offline: &'a mut Offline<'b>) -> Host<'a, 'b> {
        let time = offline.states.tip().time;
        Host { offline, time, met: BTreeSet::new(), without_misfits: None, failure: None }
    }

    fn conclude<T>(&mut self, ended: Option<Result<T, Halt>>) -> Result<T, Ended> {
        ended.expect("nothing waits here").map_err(|halt| match (self.failure.take(), halt) {
            (Some(failure), _) => failure,
            (None, Halt::Failed(why)) => {
                Ended::No(format!("a backfill cannot go on: {why}. Nothing was restored"))
            }
            (None, halt) => unreachable!("only a replica says {halt:?}"),
        })
    }

    fn halt(&mut self, failure: impl Into<Ended>) -> Halt {
        self.failure = Some(failure.into());
        Halt::Unwanted
    }

    /// A shard's own steps end where its memory has them end. These end at the same places on all replicas (Y23).
    fn step(&mut self, shard: ShardId, domain: DomainId, from: u32) -> Result<Scanned, Ended> {
        let Offline { states, agreed, .. } = self.offline;
        let steps = 1 + states.counts().0 / u64::from(agreed.shard_count) / STEP_ENTITIES;
        let end = u64::from(from) + (1_u64 << 32).div_ceil(steps);
        let domains = Arc::clone(states.domains());
        let filling = self.without_misfits.and_then(|logic| domains.get(logic)?.reach());
        let mut all = Scanned { next: u32::try_from(end).ok(), ..Scanned::default() };
        let mut next = Some(from);
        while let Some(from) = next.filter(|next| u64::from(*next) < end) {
            let step = states.scan(shard, domain, from)?;
            next = step.next;
            for ((id, state), place) in step.entities.into_iter().zip(step.places) {
                let misfit = filling.zip(state.as_ref()).and_then(|(reach, state)| reach.misfit(id, state));
                if u64::from(place) < end && misfit.is_none() && !self.met.contains(&id) {
                    all.entities.push((id, state));
                    all.places.push(place);
                }
            }
        }
        Ok(all)
    }

    /// An event goes alone, so no stripe outgrows its bounds.
    fn evaluate(&mut self, bytes: &[u8]) -> Result<Answer, Ended> {
        let (event, _) = Event::parse(bytes).expect("the sweep has encoded it");
        // An older engine takes no carrier of a sweep. Nothing interrupts a restore, so it needs none.
        let is_older = !self.offline.states.logic().engine().carries_sweeps();
        let event = carried(&event).filter(|_| is_older).unwrap_or(event);
        let shard = self.offline.agreed.routing().shard_of_key(event.key());
        let mut slot = NextSlot::default();
        slot.add(Logged {
            position: Position { slot: self.offline.states.slot().next(), shard, index: 0 },
            time: self.time,
            by: Submitter::default(),
            events: event.bytes().to_vec(),
            outcomes: Vec::new(),
        });
        let stripes = self.offline.evaluate(slot)?;
        let outcome = stripes[0].0.outcomes.iter().next().expect("each event has an outcome");
        Ok(Answer { status: outcome.status, reason: outcome.reason, response: outcome.response.to_vec() })
    }
}

impl Cluster for Host<'_, '_> {
    fn engine(&self) -> EngineVersion {
        EngineVersion::NEWEST
    }

    async fn scan(&mut self, shard: ShardId, domain: DomainId, from: u32) -> Result<Scanned, Halt> {
        let step = match domain {
            ENGINE => self.offline.states.scan(shard, domain, from).map_err(Ended::from),
            _ => self.step(shard, domain, from),
        };
        step.map_err(|failure| self.halt(failure))
    }

    async fn read(&mut self, _: DomainId, _: &[EntityId]) -> Result<Vec<Option<Vec<u8>>>, Halt> {
        unreachable!("no event runs between two slots, so a scan gives each state")
    }

    async fn submit(&mut self, events: &[Vec<u8>]) -> Result<Vec<Answer>, Halt> {
        let mut answers: Vec<Answer> = Vec::new();
        for event in events {
            // The sweep ends at the first failure, and so do its events.
            let answer = match answers.last() {
                Some(last) if last.status != Status::Applied => last.clone(),
                _ => self.evaluate(event).map_err(|failure| self.halt(failure))?,
            };
            answers.push(answer);
        }
        Ok(answers)
    }
}

/// A step of a walk passes about so many entities of all domains.
const STEP_ENTITIES: u64 = 1024;
