//! A walk over a shard's entities, in short steps between its events.
//!
//! A step has a range of hashes. It takes the records of that range and the list of runs at one moment. So a walk meets
//! an entity exactly once if that exists all the while, wherever it moves in between.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use assize_wire::{DomainId, EntityId, LogicVersions, Slot};

use super::Store;
use crate::limits::CHECKPOINT_STEP_ENTITIES;
use crate::lsm::memtable::{Entities, NOBODY};
use crate::lsm::runs::{Reading, Row};
use crate::name::Name;

/// One step of a walk. Its states may be unpublished, so they only tell which entities are worth a read (C8).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scanned {
    /// Each entity with its state; without one while an event has it.
    pub entities: Vec<(EntityId, Option<Vec<u8>>)>,
    /// The place of each. The seed of the hashes is agreed, so a place means the same at every replica.
    pub places: Vec<u32>,
    /// Where the walk goes on, unless it is over.
    pub next: Option<u32>,
    /// The version of the domain's logic that is in force.
    pub logic: Option<u16>,
    /// It came into force in this slot, or before it.
    pub examined: Slot,
}

/// Steps that were asked for, each under the asker's number.
#[derive(Default)]
pub(crate) struct Scans {
    /// While the start's entities are taken in.
    early: Vec<(u64, DomainId, u32)>,
    reading: Vec<Step>,
    done: VecDeque<(u64, Scanned)>,
    /// The last slot that the shard has examined.
    pub(crate) examined: Slot,
}

struct Step {
    ask: u64,
    domain: DomainId,
    /// What the records say, which counts before any row.
    found: Vec<Found>,
    reading: Reading,
    /// The rows that batches of history had. They count last.
    unwritten: Vec<u8>,
    scanned: Scanned,
}

/// What a record or a row says of an entity.
struct Found {
    place: u32,
    id: EntityId,
    /// As [`Scanned`] has it, unless the entity is absent.
    state: Option<Option<Vec<u8>>>,
}

impl Found {
    fn new(name: &Name, state: Option<Option<Vec<u8>>>, entities: &Entities) -> Found {
        Found { place: (entities.hash(name) >> 32) as u32, id: name.id(), state }
    }
}

impl Store {
    /// Asks for the next entities of a domain.
    pub(crate) fn handle_scan(&mut self, ask: u64, domain: DomainId, from: u32, logic: &LogicVersions) {
        self.scans.early.push((ask, domain, from));
        self.serve_scans(logic);
    }

    /// Answers a step with entities that lie elsewhere.
    pub(crate) fn answer_scan(&mut self, ask: u64, entities: Vec<(EntityId, Option<Vec<u8>>)>) {
        self.scans.done.push_back((ask, Scanned { entities, ..Scanned::default() }));
    }

    /// The next step that is done.
    pub fn poll_scanned(&mut self) -> Option<(u64, Scanned)> {
        self.scans.done.pop_front()
    }

    /// True if a step was done.
    pub(crate) fn serve_scans(&mut self, logic: &LogicVersions) -> bool {
        while let Some((ask, domain, from)) = self.scans.early.pop_if(|_| self.intake.is_none()) {
            let step: Step = self.begin_scan(ask, domain, from, logic.get(domain));
            self.scans.reading.push(step);
        }
        let Scans { reading, done, .. } = &mut self.scans;
        let before: usize = done.len();
        for Step { ask, domain, mut found, reading, unwritten, scanned } in
            reading.extract_if(.., |step| step.reading.poll(&mut self.disk))
        {
            let rows = reading.range.rows().into_iter().map(|(_, row)| row).chain(Row::all_in(&unwritten));
            for row in rows.filter(|row| row.name().domain() == domain) {
                found.push(Found::new(
                    &row.name(),
                    row.state().get().map(|state| Some(state.to_vec())),
                    &self.entities,
                ));
            }
            // The order of equal keys stays, so the newest word on each entity comes first.
            found.sort_by_cached_key(|found| (found.place, found.id));
            found.dedup_by_key(|found| found.id);
            let present =
                found.into_iter().filter_map(|Found { place, id, state }| Some(((id, state?), place)));
            let (entities, places) = present.unzip();
            done.push_back((ask, Scanned { entities, places, ..scanned }));
        }
        done.len() > before
    }

    fn begin_scan(&mut self, ask: u64, domain: DomainId, from: u32, logic: Option<u16>) -> Step {
        let entities = &self.entities;
        let hashes = entities.range_from(from, CHECKPOINT_STEP_ENTITIES);
        let mut found: Vec<u32> = entities.records_in(&hashes);
        found.retain(|at| entities.name(*at).domain() == domain && !entities.is_loading(*at));
        let state = |at: u32| match entities.queue(at) {
            NOBODY => entities.state(at).map(|state| Some(state.to_vec())),
            _ => Some(None),
        };
        let next: Option<u32> = ((*hashes.end() >> 32) as u32).checked_add(1);
        let unwritten = entities.runs.history.unwritten_rows(hashes.clone(), entities.runs.now().order);
        Step {
            ask,
            domain,
            unwritten: unwritten.flat_map(|row| row.0).copied().collect(),
            found: found.into_iter().map(|at| Found::new(entities.name(at), state(at), entities)).collect(),
            reading: Reading::begin(entities.runs.now().read(hashes), &mut self.disk),
            scanned: Scanned { next, logic, examined: self.scans.examined, ..Scanned::default() },
        }
    }
}
