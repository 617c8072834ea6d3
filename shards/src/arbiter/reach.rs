//! Evaluates one event of a held turn on its [`Ground`], and writes its piece (A3).
//!
//! A domain that reaches runs in a [`Draft`], which loads each entity when the rules ask for it. An event of another
//! domain may share a stripe with one that reaches. Its entities are loaded first, and it runs as it does anywhere.
//!
//! A run that has missed a state stores nothing and writes nothing.

use alloc::vec::Vec;
use core::ops::Range;

use assize_domain::reach::{Call, Change, Draft, Ended, Loaded, Reach, Rejected, Source};
use assize_wire::canary::{self, Canary};
use assize_wire::limits::WIDE_EVENT_ENTITIES_MAX;
use assize_wire::outcome::Status;
use assize_wire::{EngineVersion, EntityId};

use super::evaluate::{Evaluator, Used};
use super::ground::{Ground, NewState, Target};
use super::lookahead::Lookahead;
use super::piece::{PieceAt, PieceWriter};
use super::stock::Stock;
use super::stripe::Task;
use crate::Name;
use crate::prefetch::prefetch_spare;
use crate::state::State;

/// An event of a held turn.
pub(super) struct HeldEvent<'a> {
    pub(super) task: Task<'a>,
    /// The entities that it names.
    pub(super) names: &'a [Name],
    pub(super) ground: Ground<'a>,
    pub(super) engine: EngineVersion,
    /// How an undo says that it was rejected. Then only its note runs (Y21).
    pub(super) dictated: Option<Rejected<'a>>,
}

/// Evaluates one event after the other, in the same memory.
#[derive(Default)]
pub(super) struct Reacher {
    pub(super) lookahead: Lookahead,
    draft: Draft,
    /// The ids of the event's names.
    named: Vec<EntityId>,
    preloaded: Preloaded,
    /// In plain events, since it was last taken.
    work: usize,
}

impl Reacher {
    /// Runs an event, puts its changes into `target`, and appends its piece to `out`. `None` after a miss.
    pub(super) fn run(
        &mut self,
        event: &HeldEvent<'_>,
        target: Target,
        evaluator: &mut Evaluator<'_>,
        out: &mut Vec<u8>,
    ) -> Option<PieceAt> {
        self.work += RUN_WORK;
        let Some(reach) = event.ground.logic.reach else {
            self.preloaded.load(event)?;
            let used = Used { names: event.names, places: &IN_ORDER[..event.names.len()] };
            let mut stock = PreloadedStock { preloaded: &self.preloaded, event, target };
            return Some(evaluator.evaluate(event.task, used, &mut stock, out));
        };
        if event.ground.is_shared() {
            // So one share brings all that the event names.
            self.preloaded.load(event)?;
        }
        let Some(ended) = self.call_domain(event, reach) else {
            event.ground.expect_all(event.names);
            return None;
        };
        if event.ground.take_surprise() {
            self.lookahead.learn(&self.named, reach.pages_beside(), &mut self.draft);
        }
        Some(self.store_and_write(event, ended, target, out))
    }

    /// Runs an event only so that the loads of its entities begin (A4).
    pub(super) fn try_out(&mut self, event: &HeldEvent<'_>) {
        self.work += RUN_WORK;
        if let Some(reach) = event.ground.logic.reach {
            event.ground.expect_all(event.names);
            self.call_domain(event, reach);
        } else {
            self.preloaded.load(event);
        }
    }

    /// The work of the runs and tries since the last call.
    pub(super) fn take_work(&mut self) -> usize {
        core::mem::take(&mut self.work)
    }

    /// Says how the event ends. Its response and its changes are then in the draft. `None` after a miss.
    fn call_domain(&mut self, event: &HeldEvent<'_>, reach: &dyn Reach) -> Option<Ended> {
        let HeldEvent { task, names, ground, engine, dictated } = event;
        self.named.clear();
        self.named.extend(names.iter().map(Name::id));
        let call = Call {
            reach,
            homes: ground.logic.homes,
            event: *task.event,
            key: task.key,
            named: &self.named,
            now: task.time,
            caller: task.caller,
            engine: *engine,
            source: ground,
            response_bytes_max: reach.response_room(task.event.payload(), *engine),
        };
        let named = ground.logic.call_for(*task);
        if ground.logic.is_module {
            ground.rules.guard.begin_module_run();
        }
        let guard = |body: &mut dyn FnMut()| ground.rules.guard.call(&named, body);
        let ended = match dictated {
            None => self.draft.run(&call, guard),
            Some(rejected) => self.draft.run_note(&call, *rejected, guard),
        };
        self.work += self.draft.used().len();
        ended
    }

    fn store_and_write(
        &mut self,
        event: &HeldEvent<'_>,
        ended: Ended,
        target: Target,
        out: &mut Vec<u8>,
    ) -> PieceAt {
        let HeldEvent { task, ground, .. } = event;
        let (status, reason) = ended;
        if ground.logic.is_module && ground.is_lowest_home() {
            ground.rules.guard.count_module_run(&ground.logic.call_for(*task), status);
        }
        if status == Status::Fault && ground.is_lowest_home() {
            ground.rules.guard.tell_fault(task.slot, task.unique_key());
        }
        if let Some(witness) = &ground.rules.witness {
            let (response, mut changes) = self.draft.transitions();
            witness.hear(&task.outcome(status, reason, response), &mut changes);
        }
        // What a rejected event changes is its note. That stays, although the event ends its transaction (A16).
        let is_note = status == Status::Rejected && !canary::armed(Canary::NoteUndone);
        let target = if is_note { Target::Records(task.slot) } else { target };
        let domain = task.event.domain();
        // No earlier version reads a run of history.
        let has_history = event.engine.has_history();
        let (_, changes) = self.draft.result();
        let new_state = move |change| {
            let Change { entity, state, loaded, is_history, .. } = change;
            let is_history = is_history && has_history;
            (Name::new(domain, entity), NewState { state, loaded, is_history, appended: change.appended() })
        };
        ground.change(changes.map(new_state), target);
        self.write_piece(task, ended, out)
    }

    #[inline(never)]
    fn write_piece(&mut self, task: &Task<'_>, (status, reason): Ended, out: &mut Vec<u8>) -> PieceAt {
        let domain = task.event.domain();
        let pages_digest = self.draft.pages_digest();
        let (response, changes) = self.draft.result();
        let mut piece = PieceWriter::begin(&task.outcome(status, reason, response), out);
        for change in changes {
            let name = Name::new(domain, change.entity);
            match change.appended() {
                _ if change.is_page && pages_digest.is_some() => {}
                Some(bytes) => piece.appended(&name, bytes),
                None => piece.change_exactly(&name, change.state, change.is_page),
            }
        }
        if let Some(digest) = pages_digest {
            piece.change_exactly(&Name::new(domain, digest), None, true);
        }
        let piece = piece.finish();
        prefetch_spare(out, piece.bytes.into());
        piece
    }
}

/// The states of the entities that one event names.
#[derive(Default)]
struct Preloaded {
    states: Vec<PreloadedState>,
    bytes: Vec<u8>,
}

struct PreloadedState {
    bytes: Range<usize>,
    loaded: Loaded,
}

impl Preloaded {
    /// `None` after a miss. It asks for every entity even then, so that one wait brings them all.
    fn load(&mut self, event: &HeldEvent<'_>) -> Option<()> {
        self.states.clear();
        self.bytes.clear();
        for name in event.names {
            let from = self.bytes.len();
            if let Some(loaded) = event.ground.load(name.id(), &mut self.bytes) {
                self.states.push(PreloadedState { bytes: from..self.bytes.len(), loaded });
            }
        }
        (event.ground.confirm_absent() && self.states.len() == event.names.len()).then_some(())
    }
}

/// Those states as a stock. The place of an entity is its number among the event's names.
struct PreloadedStock<'a, 'e> {
    preloaded: &'a Preloaded,
    event: &'a HeldEvent<'e>,
    target: Target,
}

impl Stock for PreloadedStock<'_, '_> {
    fn load(&self, place: u32) -> State<'_> {
        let PreloadedState { bytes, loaded } = &self.preloaded.states[place as usize];
        State::of(loaded.is_present.then(|| &self.preloaded.bytes[bytes.clone()]))
    }

    fn store(&mut self, place: u32, state: State<'_>) {
        let loaded = self.preloaded.states[place as usize].loaded;
        let new = NewState { state: state.get(), loaded, is_history: false, appended: None };
        self.event.ground.change(core::iter::once((self.event.names[place as usize], new)), self.target);
    }

    fn has_room(&self, place: u32) -> bool {
        self.preloaded.states[place as usize].loaded.has_room
    }
}

/// A run takes as long as so many plain events, and one more for each entity that it uses.
pub(super) const RUN_WORK: usize = 4;

/// The places 0, 1, 2 and so on.
static IN_ORDER: [u32; WIDE_EVENT_ENTITIES_MAX] = {
    let mut places = [0; WIDE_EVENT_ENTITIES_MAX];
    let mut place = 0;
    while place < places.len() {
        places[place] = place as u32;
        place += 1;
    }
    places
};
