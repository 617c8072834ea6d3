//! The serial model of `Books`. It computes each outcome and each entity by itself, also what a scan must count. Only
//! the bytes of the pages come from the module, in a run that misses nothing.

use std::sync::Arc;

use assize_domain::modules::{CATALOG, Reply, Request};
use assize_domain::reach::{Call, Draft, Loaded, Reach, Source};
use assize_domain::{DomainRegistry, Entities, StreamTime};
use assize_module::{Loader, Runtime, at_once};
use assize_typed::modules::Description;
use assize_wire::event::Event;
use assize_wire::outcome::Status;
use assize_wire::{EngineVersion, EntityId, LogicVersion};

use super::books::{
    APPEND, BONUS, COUNT_COUNTERS, COUNT_LINES, COUNTER, FIRST_LINE, FROZEN, LINE, STAMP, TRIM, kind_of,
    line_id, line_key,
};
use super::edition::{ADD, DROP, Edition, TALLY};
use super::model::{Applied, Changes, Failed, ModelModules, NOT_FOUND, States, answer, split};
use crate::checkers::hold;

/// The version of `Books` that is in force.
pub(crate) struct InForce {
    logic: LogicVersion,
    pub(super) domains: Arc<DomainRegistry>,
    pub(crate) description: Description,
}

impl InForce {
    /// From the model's own catalog.
    pub(super) fn load(logic: LogicVersion, states: &States) -> InForce {
        let versions = [CATALOG, logic].into_iter().collect();
        let mut loader = Loader::new(Runtime::Interpreter);
        let domains = at_once(loader.load(&mut Stored(states), Arc::default(), &versions)).unwrap();
        let json = domains.get(logic).and_then(|domain| domain.description()).expect("it is a module");
        InForce { logic, description: Description::from_json(json.as_bytes()).unwrap(), domains }
    }

    pub(crate) fn reach(&self) -> &dyn Reach {
        self.domains.get(self.logic).and_then(|domain| domain.reach()).expect("it has an index")
    }

    /// Whether it only fills one of its indexes.
    pub(crate) fn fills_index(&self) -> bool {
        self.description.kinds.iter().flat_map(|kind| &kind.indexes).any(|index| index.filling)
    }

    /// A scan of any other index is a fault (A13).
    fn require_whole(&self, name: &str) -> Result<(), Failed> {
        let mut indexes = self.description.kinds.iter().flat_map(|kind| &kind.indexes);
        indexes.any(|index| index.name == name && !index.filling).then_some(()).ok_or(FAULT)
    }

    /// The changes of an applied event with those of its pages, in the order in which it makes them.
    pub(super) fn with_pages(
        &self,
        event: &Event<'_>,
        expected: &Changes,
        states: &States,
        engine: EngineVersion,
    ) -> Changes {
        let mut named = Entities::new();
        self.domains.get(self.logic).unwrap().entities(event, &mut named).unwrap();
        let reach = self.reach();
        let call = Call {
            reach,
            homes: self.domains.homes(self.logic),
            event: *event,
            key: event.key(),
            named: named.as_slice(),
            now: StreamTime(0),
            caller: Default::default(),
            engine,
            source: &Stored(states),
            response_bytes_max: reach.response_bytes_max(),
        };
        let mut draft = Draft::default();
        let ended = draft.run(&call, |body| crate::seeds::silently(body).is_some());
        let changes = draft.result().1.map(|change| (change.entity.0, change.state.map(<[u8]>::to_vec)));
        let changes: Changes = changes.collect();
        let entities = changes.iter().filter(|(id, _)| kind_of(*id) != 0);
        hold!(
            "outputs",
            ended == Some((Status::Applied, 0)) && entities.eq(expected),
            "D1: {event:?} ends as {ended:?} with {changes:?}, and the model expects {expected:?}"
        );
        changes
    }
}

impl ModelModules {
    /// The entities of a kind.
    pub(crate) fn entities(&self, kind: u8) -> impl Iterator<Item = (u128, &[u8])> {
        self.of_module().filter(move |(id, _)| kind_of(*id) == kind)
    }

    /// The counters whose bonus a strict edition rejects.
    pub(crate) fn frozen(&self) -> impl Iterator<Item = u128> {
        self.entities(COUNTER).filter(|(_, state)| total_in(state) % 16 == FROZEN).map(|(id, _)| id)
    }

    pub(super) fn books(&self, edition: Edition, payload: &[u8]) -> Result<Applied, Failed> {
        let in_force = self.in_force.as_ref().expect("it has come into force");
        let (what, id, rest) = split(payload);
        if is_fill(payload) {
            return Ok((Vec::new(), Vec::new()));
        }
        let amount = u64::from_le_bytes(rest.try_into().unwrap());
        let counter = |total: u64| Ok(answer(total, vec![(id, Some(total.to_le_bytes().into()))]));
        let book = id as u64;
        match what {
            ADD => counter(self.total(id).unwrap_or(0) + amount * edition.factor()),
            DROP => self.total(id).map(|_| answer(0, vec![(id, None)])).ok_or(ABSENT),
            BONUS => match self.total(id).ok_or(ABSENT)? {
                total if edition.is_strict() && total % 16 == FROZEN => Err((Status::Rejected, IS_FROZEN)),
                total => counter(total + 16 * amount),
            },
            COUNT_COUNTERS => {
                in_force.require_whole("by_total")?;
                Ok(answer(self.entities(COUNTER).count() as u64, Vec::new()))
            }
            APPEND => {
                let number = self.numbers(book).max().map_or(FIRST_LINE, |last| last + 1);
                Ok(answer(number, line(line_key(book, number), amount)))
            }
            TRIM => {
                let number = self.numbers(book).min().ok_or(ABSENT)? + amount;
                let line = line_id(line_key(book, number));
                self.total(line).ok_or(ABSENT)?;
                if amount == 0 { Ok(answer(0, vec![(line, None)])) } else { Err(FAULT) }
            }
            STAMP => {
                let total = self.total(line_id(id)).ok_or(ABSENT)? + 16 * amount;
                Ok(answer(total, line(id, total)))
            }
            COUNT_LINES => {
                in_force.require_whole(if amount == 0 { "by_book" } else { "by_size" })?;
                Ok(answer(self.numbers(book).count() as u64, Vec::new()))
            }
            _ => panic!("nobody submits event {what}"),
        }
    }

    /// Those of a book's lines.
    fn numbers(&self, book: u64) -> impl Iterator<Item = u64> {
        let keys = self.entities(LINE).map(|(_, state)| split(state).1);
        keys.filter(move |key| *key as u64 == book).map(|key| (key >> 64) as u64)
    }
}

/// The state of a line begins with its key.
fn line(key: u128, total: u64) -> Changes {
    vec![(line_id(key), Some([&[16][..], &key.to_le_bytes(), &total.to_le_bytes()].concat()))]
}

pub(super) fn total_in(state: &[u8]) -> u64 {
    u64::from_le_bytes(*state.last_chunk().expect("a state ends with its total"))
}

/// The model's states, for production code.
struct Stored<'a>(&'a States);

impl assize_module::Replica for Stored<'_> {
    async fn ask(&mut self, request: Request) -> Option<Reply> {
        let Request::Read(ids) = request else { unreachable!("a loader only reads") };
        Some(Reply::States(ids.iter().map(|id| self.0.get(&(CATALOG.domain, id.0)).cloned()).collect()))
    }
}

impl Source for Stored<'_> {
    fn load(&self, entity: EntityId, out: &mut Vec<u8>) -> Option<Loaded> {
        let state = self.0.get(&(TALLY, entity.0));
        out.extend(state.into_iter().flatten());
        Some(Loaded { is_present: state.is_some(), has_room: true, token: 0 })
    }
}

/// Whether it is the engine's event that adds an entity to its indexes.
pub(super) fn is_fill(payload: &[u8]) -> bool {
    matches!(split(payload), (0xff, _, [1]))
}

const IS_FROZEN: u16 = 1;
const ABSENT: Failed = (Status::Rejected, NOT_FOUND);
const FAULT: Failed = (Status::Fault, 0);
