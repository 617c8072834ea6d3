//! Takes over the sweeps that 0.4.0 has left unfinished (Y29).
//!
//! The name of their bookmark depends on the old cluster's id. And it moves only some slots after a batch of events, so
//! a restore may end in between. The entities of that *open batch* lie ahead of the bookmark, and must get no second
//! event.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use assize_domain::{Domain, DomainRegistry, Entities, Event, Payload};
use assize_node::retrace::Retrace;
use assize_node::sweep::{Job, Place};
use assize_shards::Published;
use assize_wire::outcome::Status;
use assize_wire::source::{Command, Progress, SourceId};
use assize_wire::stripe::Stripe;
use assize_wire::version::ENGINE;
use assize_wire::{EntityId, LogicVersion, ShardId, Slot};

use super::{Offline, Stretch, in_words, sweeps_of};
use crate::backup::source::Source;
use crate::exit::Ended;

/// Call order: [`Released::note`] for each stripe of the source, then [`Released::carry_over`].
pub(in crate::backup) struct Released {
    /// Those of the program.
    domains: Arc<DomainRegistry>,
    /// By the source of their bookmark. A batch whose beginning is not known has no entry.
    open: BTreeMap<SourceId, OpenBatch>,
    /// Each sweep that may meet an entity twice, in words.
    pub(in crate::backup) findings: Vec<String>,
}

/// The events that were applied since a bookmark has moved.
#[derive(Default)]
struct OpenBatch {
    first_slot: Option<Slot>,
    events: Vec<Vec<u8>>,
}

/// An author's event of an open batch.
struct Sent {
    payload: Payload,
    named: Vec<EntityId>,
}

/// The source of the bookmark that follows the events of this source.
pub(in crate::backup) fn bookmark_of(events: SourceId) -> SourceId {
    SourceId(events.0.wrapping_add(1))
}

impl Released {
    pub(in crate::backup) fn new(domains: Arc<DomainRegistry>) -> Released {
        Released { domains, open: BTreeMap::new(), findings: Vec::new() }
    }

    pub(in crate::backup) fn note(&mut self, stripe: &Stripe<'_>, published: &Published) {
        for (outcome, event) in published.outcomes.iter().zip(stripe.events().map_while(Result::ok)) {
            let (source, _) = SourceId::in_key(event.key());
            if event.number().is_none() || !source.is_of_sweep() || outcome.status != Status::Applied {
                continue;
            }
            if event.domain() != ENGINE {
                if let Some(batch) = self.open.get_mut(&bookmark_of(source)) {
                    batch.first_slot.get_or_insert(published.slot);
                    batch.events.push(event.bytes().to_vec());
                }
                continue;
            }
            match Command::parse(event.payload()) {
                Some(Command::Skip { .. } | Command::Open { replaces: 0, .. }) => {
                    self.open.insert(source, OpenBatch::default());
                }
                // Another leader repeats the batch.
                Some(_) if self.open.get(&source).is_some_and(|batch| !batch.events.is_empty()) => {
                    self.open.remove(&source);
                }
                _ => {}
            }
        }
    }

    /// Stores each bookmark under today's names, behind its open batch.
    pub(in crate::backup) fn carry_over(
        &mut self,
        source: &Source,
        offline: &mut Offline<'_>,
    ) -> Result<(), Ended> {
        let in_force = offline.states.logic();
        for logic in in_force.iter() {
            let sweeps = sweeps_of(offline.states, offline.agreed, logic);
            // A removal may as well begin again.
            for mut sweep in sweeps.into_iter().filter(|sweep| sweep.job() != Job::Remove) {
                offline.carry_over(&mut sweep)?;
                if sweep.job().may_repeat() || sweep.is_complete() || sweep.bookmark().events > 0 {
                    continue;
                }
                let Some(from) = taken(offline, sweep.released_place())? else { continue };
                let why = match self.stretch(source, offline, logic, sweep.released_place(), from)? {
                    Some(stretch) => offline.advance(logic, &mut sweep, stretch)?,
                    None => Some("the log does not show which entities its last batch has met".to_owned()),
                };
                self.findings.extend(why.map(|why| {
                    format!(
                        "0.4.0 has left the backfill of {} unfinished, and {why}. So some entities may get its event \
                         twice. Restore a slot before or after that backfill, or check them",
                        in_words(offline.states, logic)
                    )
                }));
            }
        }
        Ok(())
    }

    /// From the bookmark to the end of its open batch. None if that cannot be told.
    fn stretch(
        &self,
        source: &Source,
        offline: &Offline<'_>,
        logic: LogicVersion,
        bookmark: SourceId,
        from: u64,
    ) -> Result<Option<Stretch>, Ended> {
        let Some(batch) = self.open.get(&bookmark) else { return Ok(None) };
        let domain = offline.states.domains().get(logic).expect("it is in force");
        let reach = domain.reach().expect("it sweeps");
        let mut sent: Vec<Sent> = batch.events.iter().filter_map(|event| Sent::of(event, domain)).collect();
        let mut stretch =
            Stretch { until: Place::before(from), time: offline.states.tip().time, met: BTreeSet::new() };
        let Some(first_slot) = batch.first_slot.filter(|_| !sent.is_empty()) else {
            return Ok(Some(stretch));
        };
        // The batch was made of the states before it, so the same walk over those finds its entities.
        let mut before = self.states_before(source, first_slot)?;
        let mut walked = from;
        while !sent.is_empty() && walked >> 32 < u64::from(offline.agreed.shard_count) {
            let shard = walked >> 32;
            let step = before.scan(ShardId(shard as u16), logic.domain, walked as u32)?;
            for ((id, state), hash) in step.entities.into_iter().zip(step.places) {
                let state = state.expect("no event runs");
                let Some(own) = reach.sweeps().iter().find_map(|it| reach.sweep(*it, id, &state)) else {
                    continue;
                };
                // A client may have changed the entity after the sweep had read it.
                let same = sent.iter().position(|sent| sent.payload == own);
                if let Some(at) = same.or_else(|| sent.iter().position(|sent| sent.named.contains(&id))) {
                    sent.remove(at);
                    stretch.met.insert(id);
                    stretch.until = Place::before((shard << 32) + u64::from(hash) + 1);
                }
            }
            walked = (shard << 32) + step.next.map_or(1 << 32, u64::from);
        }
        Ok(sent.is_empty().then_some(stretch))
    }

    fn states_before(&self, source: &Source, end: Slot) -> Result<Retrace, Ended> {
        let mut states = source.backup.restore(&source.recovered, Arc::clone(&self.domains))?;
        source.each_slot(&mut states, |states, slot| {
            if slot.ordered.manifest.slot < end {
                states.evaluate(slot)?;
            }
            Ok(())
        })?;
        Ok(states)
    }
}

impl Sent {
    /// None if the event fills an index.
    fn of(event: &[u8], domain: &dyn Domain) -> Option<Sent> {
        let (event, _) = Event::parse(event).ok()?;
        let payload = Payload { version: event.version(), bytes: event.payload().to_vec() };
        let mut named = Entities::new();
        domain.entities(&event, &mut named).ok()?;
        let reach = domain.reach()?;
        let fills = named.as_slice().iter().any(|id| reach.fill(*id).as_ref() == Some(&payload));
        (!fills).then(|| Sent { payload, named: named.as_slice().to_vec() })
    }
}

/// The number that a source has taken, if it exists.
fn taken(offline: &mut Offline<'_>, source: SourceId) -> Result<Option<u64>, Ended> {
    let all = offline.states.scan(source.shard(offline.agreed.shard_count), ENGINE, 0)?.entities;
    let state = all.into_iter().find(|(id, _)| id.0 == u128::from(source.0)).and_then(|(_, state)| state);
    Ok(state.and_then(|state| Progress::parse(&state)).map(|progress| progress.taken))
}
