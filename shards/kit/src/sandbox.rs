//! [`Sandbox`]: a typed domain without an engine, spoken to in JSON.

use std::collections::BTreeMap;
use std::marker::PhantomData;

use assize_domain::notation::ExactJson;
use assize_domain::reach::{IndexScan, ReachReason};
use assize_domain::{
    Domain, DomainId, DomainRegistry, EntityId, LogicVersion, LogicVersions, Notation, NotationError,
    Payload, StreamTime,
};
use assize_typed::Logic;
use assize_wire::EventKey;
use serde_json::Value;

use crate::books::{Asked, Evaluated, encoded, evaluate_member, keep};
use crate::guard::Guard;
use crate::versions::domains;
use crate::{Draft, Ending, Status};

/// Evaluates a typed domain's events one after the other, to test its rules. Time passes only when the test says so.
pub struct Sandbox<L> {
    domains: DomainRegistry,
    logic: LogicVersion,
    states: BTreeMap<(DomainId, EntityId), Vec<u8>>,
    pub(crate) now: StreamTime,
    /// Every event so far, if somebody wants them.
    pub(crate) history: Option<Vec<(StreamTime, Payload)>>,
    last: Ending,
    rules: PhantomData<fn() -> L>,
}

impl<L: Logic> Sandbox<L> {
    /// Without entities, with the newest version, at 2027-01-15T08:00:00Z.
    ///
    /// # Panics
    /// When the engine would refuse the domain.
    #[must_use]
    pub fn new() -> Sandbox<L> {
        Sandbox::of(domains::<L>())
    }
}

impl<L> Sandbox<L> {
    /// The same for the only domain of this registry. `assize sandbox` has no type for a module.
    #[doc(hidden)]
    #[must_use]
    pub fn of(domains: DomainRegistry) -> Sandbox<L> {
        let logic = domains.newest().iter().next().expect("a domain has a version");
        Sandbox {
            domains,
            logic,
            states: BTreeMap::new(),
            now: StreamTime(BEGIN_NS),
            history: None,
            last: Ending::unchanged(Status::Applied, 0),
            rules: PhantomData,
        }
    }

    /// Puts a version of the logic in force, and fills the indexes that are new on the way.
    ///
    /// # Panics
    /// When the domain lacks it, or the event of a sweep is not applied.
    pub fn switch_to(&mut self, version: u16) {
        let is_known = self.domains.get(LogicVersion { version, ..self.logic }).is_some();
        assert!(is_known, "{} has no version {version}", self.domain().name());
        for passed in self.logic.version + 1..=version {
            self.logic.version = passed;
            self.sweep();
        }
        self.logic.version = version;
    }

    /// Runs the sweeps of the version in force over all entities. A module runs those with its highest number.
    ///
    /// # Panics
    /// When one of their events is not applied.
    pub fn sweep(&mut self) {
        let version = self.logic.version;
        let fills: Vec<Payload> = self
            .states
            .iter()
            .filter_map(|((_, entity), state)| self.domain().reach()?.fill(*entity, Some(state)))
            .flatten()
            .collect();
        for fill in &fills {
            let Ending { status, reason, .. } = self.evaluate(fill).ending;
            assert!(
                status == crate::Status::Applied,
                "the sweep of version {version} would never end: an event is {status}, for reason {reason}"
            );
        }
    }

    /// Evaluates an event, and returns its response.
    ///
    /// # Errors
    /// The reason for which it was rejected, or is invalid.
    ///
    /// # Panics
    /// When the text is no event, or its outcome is `fault`.
    #[track_caller]
    pub fn submit(&mut self, event: &str) -> Result<Value, &'static str> {
        let Evaluated { fault, .. } = self.evaluate(&self.payload(event));
        assert!(fault.is_none(), "{event} is a fault: {}", fault.unwrap_or_default());
        self.answer()
    }

    /// Evaluates events as one transaction, all or none, and returns their responses.
    ///
    /// A lock file gets only the events of transactions that were applied. So test each note with a single event, too.
    ///
    /// # Errors
    /// The place of the event that has ended it, from 0, and its reason. Only the note of that event stays.
    ///
    /// # Panics
    /// As [`Sandbox::submit`].
    #[track_caller]
    pub fn submit_all(&mut self, events: &[impl AsRef<str>]) -> Result<Vec<Value>, (usize, &'static str)> {
        let mut changed = Changed::new();
        let mut applied = Vec::new();
        let mut responses = Vec::new();
        for (at, event) in events.iter().map(AsRef::as_ref).enumerate() {
            let payload = self.payload(event);
            let Evaluated { ending, fault, .. } = self.evaluate_behind(&changed, &payload);
            assert!(fault.is_none(), "{event} is a fault: {}", fault.unwrap_or_default());
            self.last = ending;
            match self.answer() {
                Ok(response) => responses.push(response),
                Err(reason) => {
                    keep(&mut self.states, &self.last);
                    return Err((at, reason));
                }
            }
            changed.extend(self.last.changes.iter().map(|it| ((it.domain, it.entity), it.state.clone())));
            applied.push((self.now, payload));
        }
        for (name, state) in changed {
            match state {
                Some(state) => self.states.insert(name, state),
                None => self.states.remove(&name),
            };
        }
        if let Some(history) = &mut self.history {
            history.append(&mut applied);
        }
        Ok(responses)
    }

    /// The response of the last event, also if it was rejected. `null` if it had none.
    #[must_use]
    pub fn last_response(&self) -> Value {
        let Ending { status, reason, response, .. } = &self.last;
        self.domains
            .response_to_json(self.logic.domain, (*status, *reason), None, response)
            .unwrap_or_default()
    }

    /// Why the last event was not applied, as callers read it. For `too_much` it names the limit and the figure.
    #[must_use]
    pub fn last_reason_text(&self) -> String {
        self.domains
            .explain(self.logic.domain, self.last.reason, &self.last.response)
            .unwrap_or_default()
            .into()
    }

    #[track_caller]
    fn payload(&self, event: &str) -> Payload {
        match self.encode(event) {
            Ok(payload) => payload,
            Err(error) => panic!("{event} is no event: {error}"),
        }
    }

    /// What the last event has come to.
    fn answer(&self) -> Result<Value, &'static str> {
        match self.last.status {
            Status::Applied => Ok(self.last_response()),
            _ if self.last.reason == ReachReason::TooMuch.number() => Err("too_much"),
            _ => Err(self.domains.reason(self.logic.domain, self.last.reason).unwrap_or_default()),
        }
    }

    /// Evaluates an event's bytes, as a client in another language might send them.
    pub fn submit_bytes(&mut self, payload: &Payload) -> Ending {
        self.evaluate(payload).ending
    }

    /// The state of an entity such as `account:alice`, or `null` if it is absent.
    ///
    /// # Panics
    /// When that names no entity.
    #[must_use]
    pub fn get(&self, entity: &str) -> Value {
        let id: EntityId =
            self.notation().entity_from_text(entity).unwrap_or_else(|error| panic!("{entity}: {error}"));
        let state: Option<&Vec<u8>> = self.states.get(&(self.logic.domain, id));
        state.and_then(|state| self.notation().state_to_json(id, state)).unwrap_or_default()
    }

    /// The states that have these values in the fields of an index's `equal`, in its order.
    ///
    /// # Panics
    /// When there is no such index, or a value does not fit it.
    pub fn scan(&mut self, index: &str, equal: &[&str]) -> Vec<Value> {
        self.scan_range(IndexScan {
            index: index.into(),
            equal: equal.iter().copied().map(Value::from).collect(),
            ..IndexScan::default()
        })
    }

    /// The same with all that a client may say. It reads page after page.
    ///
    /// # Panics
    /// As [`Sandbox::scan`].
    pub fn scan_range(&mut self, mut scan: IndexScan) -> Vec<Value> {
        let mut states: Vec<Value> = Vec::new();
        loop {
            let query = self.domain().reach().expect("this version has no indexes").scan(&scan);
            let response: Vec<u8> =
                self.submit_bytes(&query.unwrap_or_else(|error| panic!("{error}"))).response;
            let page = self
                .domain()
                .reach()
                .and_then(|reach| reach.page(&response))
                .expect("this version cannot scan that index");
            states.extend(
                page.entities
                    .iter()
                    .filter_map(|(entity, state)| self.notation().state_to_json(*entity, state)),
            );
            scan.from = page.next.to_vec();
            if scan.from.is_empty() {
                return states;
            }
        }
    }

    /// Compares every index with the entities.
    ///
    /// # Errors
    /// What differs.
    pub fn check_indexes(&self) -> Result<(), String> {
        let states = self.states.iter().map(|((_, entity), state)| (*entity, &state[..]));
        self.domain().reach().map_or(Ok(()), |reach| reach.check(&states.collect()))
    }

    /// Lets time pass. Each timer fires at its own time; a cluster may fire it later.
    ///
    /// # Panics
    /// When a timer stays due after its event.
    pub fn pass_seconds(&mut self, seconds: u64) {
        let end = StreamTime(self.now.0 + seconds * SECOND_NS);
        while let Some((due, entity, payload)) = self.next_timer().filter(|(due, ..)| *due <= end) {
            self.now = self.now.max(due);
            self.fire(entity, &payload).unwrap_or_else(|why| panic!("{why}"));
        }
        self.now = end;
    }

    pub(crate) fn domain(&self) -> &dyn Domain {
        self.domains.get(self.logic).expect("every version was registered")
    }

    pub(crate) fn notation(&self) -> &dyn Notation {
        self.domain().notation().expect("every typed domain has one")
    }

    pub(crate) fn encode(&self, event: &str) -> Result<Payload, NotationError> {
        let ExactJson(json) =
            serde_json::from_str(event).map_err(|error| NotationError::new(error.to_string()))?;
        self.notation().event_from_json(&json)
    }

    pub(crate) fn evaluate(&mut self, payload: &Payload) -> Evaluated {
        let evaluated = self.evaluate_behind(&Changed::new(), payload);
        keep(&mut self.states, &evaluated.ending);
        self.history.iter_mut().for_each(|history| history.push((self.now, payload.clone())));
        self.last.clone_from(&evaluated.ending);
        evaluated
    }

    /// Evaluates an event behind members of its transaction that have changed these states, and keeps nothing.
    fn evaluate_behind(&self, changed: &Changed, payload: &Payload) -> Evaluated {
        let draft =
            Draft { domain: self.logic.domain, version: payload.version, payload: payload.bytes.clone() };
        let bytes = encoded(&draft, EventKey(1), StreamTime(u64::MAX));
        let logic: LogicVersions = [self.logic].into_iter().collect();
        let asked = Asked { misses: false, bytes: &bytes, logic: &logic, now: self.now };
        let state = |name: &(DomainId, EntityId)| {
            changed.get(name).map_or_else(|| self.states.get(name), Option::as_ref)
        };
        evaluate_member(&self.domains, &Guard::default(), asked, &state, &|name| self.states.get(name))
    }

    pub(crate) fn timer(&self, entity: EntityId) -> Option<(StreamTime, Payload)> {
        let (timers, state) = self.domain().timers().zip(self.states.get(&(self.logic.domain, entity)))?;
        timers.due(entity, state).zip(timers.event(entity, state))
    }

    /// The timer that is due first.
    pub(crate) fn next_timer(&self) -> Option<(StreamTime, EntityId, Payload)> {
        let timers = self.states.keys().filter_map(|(_, entity)| Some((*entity, self.timer(*entity)?)));
        timers.map(|(entity, (due, payload))| (due, entity, payload)).min_by_key(|(due, ..)| *due)
    }

    /// Evaluates a timer's event. The error says that a leader would send it again and again.
    pub(crate) fn fire(&mut self, entity: EntityId, payload: &Payload) -> Result<Evaluated, String> {
        let before: Option<(StreamTime, Payload)> = self.timer(entity);
        let evaluated: Evaluated = self.evaluate(payload);
        if self.timer(entity) != before {
            return Ok(evaluated);
        }
        let event: Value = self.notation().event_to_json(payload.version, &payload.bytes).unwrap_or_default();
        let why: &str = evaluated
            .fault
            .as_deref()
            .or(self.domain().reason(evaluated.ending.reason))
            .unwrap_or("no change");
        Err(format!(
            "a timer stays due after its event {event}, which was {} ({why}). The event must hold the entity's id, \
             must be applied, and must change or remove the entity",
            evaluated.ending.status
        ))
    }
}

/// The new state of each entity that a transaction has changed so far.
type Changed = BTreeMap<(DomainId, EntityId), Option<Vec<u8>>>;

impl<L: Logic> Default for Sandbox<L> {
    fn default() -> Sandbox<L> {
        Sandbox::new()
    }
}

/// A test of the rules, which begins with a new [`Sandbox`].
pub type Scenario<L> = fn(&mut Sandbox<L>);

/// Some day in 2027.
pub(crate) const BEGIN_NS: u64 = 1_800_000_000_000_000_000;

pub(crate) const SECOND_NS: u64 = 1_000_000_000;
