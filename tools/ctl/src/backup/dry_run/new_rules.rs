//! Runs one event under the new rules, as a shard would.

use std::sync::Arc;

use assize_domain::reach::{Call, Draft, Source, Transition};
use assize_domain::{Cell, Domain, DomainRegistry, EngineReason, Entities, Event, Response, States, Verdict};
use assize_module::{Candidate, INDEX_NOT_WHOLE};
use assize_wire::outcome::Status;
use assize_wire::submitters::Submitter;
use assize_wire::{EngineVersion, EntityId, LogicVersion, LogicVersions, StreamTime};

use super::past::Past;
use super::runs::{OtherState, Run, RunAt, Runs};
use crate::stopped::guarded;

/// The new rules in the place of one old version.
pub(super) struct NewRules {
    pub(super) old: LogicVersion,
    old_domains: Arc<DomainRegistry>,
    pub(super) new: LogicVersion,
    /// It reads the events and states of both.
    pub(super) domains: DomainRegistry,
}

/// The memory of one run after the other.
#[derive(Default)]
pub(super) struct Scratch {
    named: Entities,
    draft: Draft,
    state: Vec<u8>,
    before: Vec<Cell>,
    cells: Vec<Cell>,
    response: Response,
    runs: Runs,
    fault: Option<String>,
}

pub(super) struct Tried<'a> {
    pub(super) run: Run<'a>,
    pub(super) fuel: u64,
    /// Its cause.
    pub(super) fault: Option<String>,
}

/// When one state is due, under the old rules and under the new ones.
pub(super) struct OtherTimer {
    pub(super) entity: EntityId,
    pub(super) old: Option<StreamTime>,
    pub(super) new: Option<StreamTime>,
}

impl Tried<'_> {
    /// The name of a new index, if the run has ended at a scan of that.
    pub(super) fn lacking_index(&self) -> Option<&str> {
        let (before, _) = self.fault.as_ref()?.split_once(INDEX_NOT_WHOLE)?;
        before.rsplit('`').nth(1)
    }
}

/// An event, with what its rules see beside the states.
#[derive(Clone, Copy)]
pub(super) struct Sent<'a> {
    pub(super) event: Event<'a>,
    /// Its own, or that of its transaction.
    pub(super) key: assize_wire::EventKey,
    pub(super) by: Submitter,
    pub(super) now: StreamTime,
}

impl NewRules {
    pub(super) fn of(
        module: &Candidate,
        old: LogicVersion,
        old_domains: &Arc<DomainRegistry>,
        in_force: &LogicVersions,
    ) -> Result<NewRules, String> {
        let domain =
            module.in_place_of(old_domains.get(old).ok_or("this program lacks the version in force")?)?;
        let new = LogicVersion { domain: domain.id(), version: domain.version() };
        let mut domains = DomainRegistry::new();
        domains.adopt(domain, in_force);
        Ok(NewRules { old, old_domains: Arc::clone(old_domains), new, domains })
    }

    pub(super) fn domain(&self) -> &dyn Domain {
        self.domains.get(self.new).expect("it was adopted")
    }

    pub(super) fn old_domain(&self) -> &dyn Domain {
        self.old_domains.get(self.old).expect("the new rules were fitted to it")
    }

    /// The entities that the two runs leave in other states, once those are migrated. Pages do not count.
    pub(super) fn other_states<'a>(
        &'a self,
        old: Run<'a>,
        new: Run<'a>,
    ) -> impl Iterator<Item = OtherState<'a>> {
        old.other_states(new).filter(|&OtherState { entity, old, new }| {
            // This also migrates, and leaves retired fields out.
            let shown = |state: Option<&[u8]>| self.domain().notation()?.state_to_json(entity, state?);
            !self.is_page(entity) && (shown(old).is_none() || shown(old) != shown(new))
        })
    }

    /// Responses of two types are the same if their JSON is.
    pub(super) fn is_same_response(&self, old: Run<'_>, new: Run<'_>) -> bool {
        let shown =
            |run: Run<'_>| self.domains.response_to_json(self.new.domain, run.ended, None, run.response);
        old.response == new.response
            || shown(old).is_some_and(|json| !json.is_null() && Some(json) == shown(new))
    }

    pub(super) fn is_page(&self, entity: EntityId) -> bool {
        self.domain().reach().is_some_and(|reach| reach.is_page(entity))
    }

    /// The first state of this run that the new rules give another timer.
    pub(super) fn other_timer(&self, run: Run<'_>) -> Option<OtherTimer> {
        let both = [self.old_domains.get(self.old)?.timers(), self.domain().timers()];
        run.changes().find_map(|Transition { entity, after, .. }| {
            let state = after?;
            let [old, new] = both.map(|timers| {
                let timers = timers.filter(|timers| timers.watches(entity.0.to_be_bytes()[0]))?;
                let mut due = None;
                guarded(&mut || due = timers.due(entity, state)).ok()?;
                due
            });
            (old != new).then_some(OtherTimer { entity, old, new })
        })
    }

    pub(super) fn run<'s>(&self, sent: Sent<'_>, past: &Past<'_>, scratch: &'s mut Scratch) -> Tried<'s> {
        let Sent { event, key, by, now } = sent;
        let domain = self.domain();
        scratch.runs.clear();
        scratch.named.clear();
        domain.entities(&event, &mut scratch.named).expect("Z10: later types read each earlier event");
        let fuel_before = assize_module::fuel_spent();
        let at = if let Some(reach) = domain.reach() {
            let Scratch { named, draft, runs, fault, .. } = &mut *scratch;
            let engine = EngineVersion::OF_MODULES;
            let call = Call {
                reach,
                homes: self.domains.homes(self.new),
                event,
                key,
                named: named.as_slice(),
                now,
                caller: by.as_caller(),
                engine,
                source: past,
                response_bytes_max: reach.response_room(event.payload(), engine),
            };
            let ended = draft.run(&call, |body| guarded(body).map_err(|why| *fault = Some(why)).is_ok());
            let (response, changes) = draft.transitions();
            runs.add(ended.expect("the past never misses"), response, changes)
        } else {
            scratch.run_on_cells(domain, sent, past)
        };
        let run = scratch.runs.get(at);
        let fault = scratch.fault.take().filter(|_| run.ended.0 == Status::Fault);
        Tried { run, fuel: assize_module::fuel_spent() - fuel_before, fault }
    }
}

impl Scratch {
    fn run_on_cells(
        &mut self,
        domain: &dyn Domain,
        Sent { event, by, now, .. }: Sent<'_>,
        past: &Past<'_>,
    ) -> RunAt {
        let Scratch { named, state, before, cells, response, runs, fault, .. } = self;
        before.resize(named.as_slice().len(), Cell::absent());
        for (cell, entity) in before.iter_mut().zip(named.as_slice()) {
            state.clear();
            let is_present = past.load(*entity, state).is_some_and(|loaded| loaded.is_present);
            cell.load(is_present.then_some(state));
        }
        cells.clone_from(before);
        response.clear();
        let mut verdict = None;
        let mut states = States::within(cells, domain.state_bytes_max()).of_caller(by.as_caller());
        *fault = guarded(&mut || verdict = Some(domain.evaluate(&event, now, &mut states, response))).err();
        let changes = (0..cells.len()).filter(|at| cells[*at].is_changed()).map(|at| Transition {
            entity: named.as_slice()[at],
            before: before[at].get(),
            after: cells[at].get(),
        });
        let creates = |change: Transition<'_>| change.before.is_none() && change.after.is_some();
        let ended = match verdict {
            Some(Verdict::Applied) if past.has_room || !changes.clone().any(creates) => {
                return runs.add((Status::Applied, 0), response.as_slice(), changes);
            }
            Some(Verdict::Applied) => (Status::Rejected, EngineReason::NoRoom.number()),
            Some(Verdict::Rejected(reason)) => (Status::Rejected, reason),
            None => (Status::Fault, 0),
        };
        runs.add(ended, &[], std::iter::empty())
    }
}
