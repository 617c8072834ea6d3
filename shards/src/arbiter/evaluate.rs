//! Evaluates one event of a domain that names its entities: loads their states into cells, calls the domain, stores
//! what it has changed, and writes the piece.
//!
//! The domain sees only the cells. So an event that is not applied has changed nothing, even if its domain panicked
//! halfway (D4).

use alloc::vec;
use alloc::vec::Vec;

use assize_domain::reach::{Ended, Transition};
use assize_domain::{Cell, ENGINE_REASONS, EngineReason, Response, States, Verdict};
use assize_wire::LogicVersions;
use assize_wire::canary::{self, Canary};
use assize_wire::limits::WIDE_EVENT_ENTITIES_MAX;
use assize_wire::outcome::{Outcome, Status};

use super::piece::{PieceAt, PieceWriter};
use super::rules::{LogicFinder, Rules, Witness};
use super::stock::{Copies, Stock};
use super::stripe::Task;
use crate::Name;
use crate::state::{ABSENT, State};

/// The memory in which a shard's events run, so that nothing is allocated for one. It holds nothing between two steps.
#[derive(Default)]
pub(crate) struct Scratch {
    pub(super) arguments: Arguments,
    pub(super) copies: Copies,
}

impl Scratch {
    /// Panics when a transaction has left changes behind, which the next one would see.
    pub(crate) fn check_invariants(&self) {
        assert!(self.copies.is_empty(), "O11: a transaction has ended, and has left copies");
    }
}

/// What a domain is called with.
pub(super) struct Arguments {
    cells: Vec<Cell>,
    response: Response,
}

impl Default for Arguments {
    fn default() -> Arguments {
        Arguments { cells: vec![Cell::absent(); WIDE_EVENT_ENTITIES_MAX], response: Response::new() }
    }
}

/// The entities of one event, in the order in which its domain has named them.
#[derive(Clone, Copy)]
pub(super) struct Used<'a> {
    pub(super) names: &'a [Name],
    /// Where each lies in the stock.
    pub(super) places: &'a [u32],
}

/// Evaluates the events of one stripe.
pub(super) struct Evaluator<'a> {
    pub(super) rules: &'a Rules,
    pub(super) logic: LogicFinder<'a>,
    cells: &'a mut [Cell],
    response: &'a mut Response,
}

impl<'a> Evaluator<'a> {
    pub(super) fn new(
        rules: &'a Rules,
        versions: &'a LogicVersions,
        arguments: &'a mut Arguments,
    ) -> Evaluator<'a> {
        Evaluator {
            rules,
            logic: LogicFinder::new(rules, versions),
            cells: &mut arguments.cells,
            response: &mut arguments.response,
        }
    }

    /// Evaluates an event, stores what it has changed, and appends its piece to `out`.
    #[inline(always)]
    pub(super) fn evaluate(
        &mut self,
        task: Task<'_>,
        used: Used<'_>,
        stock: &mut impl Stock,
        out: &mut Vec<u8>,
    ) -> PieceAt {
        if let Some(piece) = self.rules.dictated.write_piece(task, out) {
            return piece;
        }
        let barred = self.load_cells(used.places, stock);
        let (status, reason) = self.call_domain(task, used.places.len(), barred);
        if status == Status::Fault {
            self.rules.guard.tell_fault(task.slot, task.unique_key());
        }
        let has_response = status != Status::Fault && reason != EngineReason::NoRoom.number();
        let response = if has_response { self.response.as_slice() } else { &[] };
        if let Some(witness) = &self.rules.witness {
            self.tell(&**witness, &task.outcome(status, reason, response), used, stock);
        }
        let mut piece = PieceWriter::begin(&task.outcome(status, reason, response), out);
        if status == Status::Applied || status == Status::Fault && canary::armed(Canary::PanicKeepsChanges) {
            self.store_cells(used, stock, &mut piece);
        }
        piece.finish()
    }

    /// Returns a bit for each cell whose entity is absent, and has no room to be created (D5).
    #[inline(always)]
    fn load_cells(&mut self, places: &[u32], stock: &impl Stock) -> u64 {
        let mut barred = 0;
        for (number, (cell, place)) in self.cells[..places.len()].iter_mut().zip(places).enumerate() {
            let state = stock.load(*place);
            if let Some(short) = state.short() {
                cell.load_padded(short, state.mark);
            } else {
                cell.load(state.get());
                barred |= u64::from(!state.is_present() && !stock.has_room(*place)) << number;
            }
        }
        barred
    }

    /// Calls the domain on so many cells, and says how the event ends.
    #[inline(always)]
    fn call_domain(&mut self, task: Task<'_>, cells: usize, barred: u64) -> Ended {
        let logic = self.logic.find(task.event.domain()).expect("the examination has found it");
        let domain = logic.domain;
        let state_bytes_max = logic.state_bytes_max;
        let cells = &mut self.cells[..cells];
        let response = &mut *self.response;
        response.clear();
        let Task { event, time, .. } = task;
        let mut verdict = Verdict::Rejected(0);
        let call = logic.call_for(task);
        if logic.is_module {
            self.rules.guard.begin_module_run();
        }
        // The closure would copy the slice in one load, which waits until all earlier stores have reached the cache.
        let mut states = States::within(cells, state_bytes_max).of_caller(task.caller);
        let has_returned = self
            .rules
            .guard
            .call(&call, &mut || verdict = domain.evaluate(event, time, &mut states, response));
        let (status, reason) = match verdict {
            Verdict::Applied if has_returned => judge_changes(cells, state_bytes_max, barred),
            Verdict::Rejected(reason @ 1..ENGINE_REASONS) if has_returned => (Status::Rejected, reason),
            // A panic, or a reason that is not a domain's: its logic has failed (D4).
            _ => (Status::Fault, 0),
        };
        if logic.is_module {
            self.rules.guard.count_module_run(&call, status);
        }
        (status, reason)
    }

    /// The stock still has the states from before the event.
    #[cold]
    fn tell(&self, witness: &dyn Witness, outcome: &Outcome<'_>, used: Used<'_>, stock: &impl Stock) {
        let is_changed =
            |number: &usize| outcome.status == Status::Applied && self.cells[*number].is_changed();
        let mut changes = (0..used.places.len()).filter(is_changed).map(|number| Transition {
            entity: used.names[number].id(),
            before: stock.load(used.places[number]).get(),
            after: self.cells[number].get(),
        });
        witness.hear(outcome, &mut changes);
    }

    #[inline(always)]
    fn store_cells(&self, used: Used<'_>, stock: &mut impl Stock, piece: &mut PieceWriter<'_>) {
        let count = used.places.len();
        let cells = &self.cells[..count];
        let names = &used.names[..count];
        for (number, place) in used.places.iter().enumerate() {
            let cell = &cells[number];
            if !cell.is_changed() {
                continue;
            }
            let name = &names[number];
            let state = state_in(cell);
            // Both branches do the same. In the first, the compiler leaves out all that a short state does not need.
            if state.short().is_some() {
                stock.store(*place, state);
                piece.change(name, state);
            } else {
                store_long(stock, *place, state);
                piece.change(name, state);
            }
        }
    }
}

/// How an event ends that its domain has applied.
#[inline(always)]
fn judge_changes(cells: &[Cell], state_bytes_max: usize, barred: u64) -> Ended {
    let is_too_long = |cell: &Cell| {
        let (length, _) = cell.padded();
        cell.is_changed() && length.is_some_and(|length| usize::from(length) > state_bytes_max)
    };
    let lacks_room = |(number, cell): (usize, &Cell)| barred >> number & 1 == 1 && cell.get().is_some();
    if cells.iter().any(is_too_long) {
        (Status::Fault, 0)
    } else if barred != 0 && cells.iter().enumerate().any(lacks_room) {
        (Status::Rejected, EngineReason::NoRoom.number())
    } else {
        (Status::Applied, 0)
    }
}

#[inline]
fn state_in(cell: &Cell) -> State<'_> {
    let (length, bytes) = cell.padded();
    State { mark: length.unwrap_or(ABSENT), bytes }
}

#[inline(never)]
fn store_long(stock: &mut impl Stock, place: u32, state: State<'_>) {
    stock.store(place, state);
}
