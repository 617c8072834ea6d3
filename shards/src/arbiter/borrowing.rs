//! The way of a stripe that *borrows*: it claims its entities of their homes, runs on its own shard, and gives them
//! back. The field calls that data shipping.
//!
//! The stripe runs whole, by index, once no row is late (X11). While it waits for that, a core that has nothing else to
//! do divides it into groups, and those that have their rows run ahead (X10).
//!
//! Invariants:
//! * nothing is divided or runs before every home has sent its first grant;
//! * a stripe runs whole only when no row is late, and then exactly the events below `next` have run;
//! * when it is done, each event that runs has its piece, and all rows go back.

use alloc::vec::Vec;

use assize_wire::{ShardId, Slot};

use super::carriers::Serial;
use super::evaluate::Scratch;
use super::groups::Groups;
use super::loans::Loans;
use super::piece::{PieceAt, write_preamble};
use super::results::Results;
use super::rules::Rules;
use super::runner::{STEPS_AHEAD, StockRunner};
use super::sheet::{Sheet, Step};
use super::stripe::{ChosenStripe, Script, shards_in};
use crate::exchange::{Buffers, Columns, Exchange, Outbox, Rows};
use crate::prefetch::{prefetch, prefetch_stream};
use crate::work::Work;

/// One stripe that borrows.
#[derive(Default)]
pub(super) struct Borrowing {
    progress: Progress,
    loans: Loans,
    /// By use, its row in `loans`.
    places: Vec<u32>,
    groups: Groups,
    /// Its bytes begin with the preamble of the digest, so that pieces in the right order need not be copied.
    results: Results,
}

#[derive(Clone, Copy, Debug, Default)]
enum Progress {
    /// Nothing has run. If rows are late it may be divided, unless its events run strictly one after the other.
    Waiting { is_serial: bool },
    /// It is being divided, and the rows of so many events are united.
    Uniting { united: usize },
    /// It runs by index.
    Whole { next: usize },
    /// It runs as `groups` says.
    InGroups,
    /// Each event has run, and has left its piece behind that of the one before.
    DoneInOrder,
    /// It has run in some other order, or some events have no piece yet because they do not run.
    #[default]
    Done,
}

/// Messages.
impl Borrowing {
    /// Begins a stripe, and sends a claim to each home of its mask.
    pub(super) fn claim(
        &mut self,
        rules: &Rules,
        stripe: &ChosenStripe,
        sheet: &Sheet,
        is_serial: bool,
        outbox: &mut Outbox,
    ) {
        self.progress = Progress::Waiting { is_serial };
        self.places.clear();
        self.places.resize(sheet.names.len(), 0);
        self.results.clear();
        self.results.make_room(sheet.steps.len());
        write_preamble(stripe, rules, &mut self.results.bytes);
        self.loans.begin(stripe.mask, rules.routing.shards, &mut outbox.buffers);
        for step in &sheet.steps {
            for number in step.claimed() {
                self.loans.need(sheet.homes[number], &sheet.names[number], number as u32);
            }
        }
        for home in shards_in(stripe.mask, rules.routing.shards) {
            outbox.push(ShardId(home as u16), Exchange::Claim(self.loans.finish_claim(home, stripe.slot())));
        }
    }

    /// Rows have come from a home.
    pub(super) fn take_grant(&mut self, from: ShardId, grant: &Columns<'_>) {
        let Borrowing { progress, loans, places, groups, .. } = self;
        match progress {
            Progress::Uniting { .. } => {
                loans.take_grant(from, grant, places, |row| groups.arrive_unsorted(row))
            }
            Progress::InGroups if !groups.has_rest() => {
                loans.take_grant(from, grant, places, |row| groups.arrive(row))
            }
            _ => loans.take_grant(from, grant, places, |_| {}),
        }
    }

    /// The next rows that go back, and their home.
    pub(super) fn poll_return(&mut self, slot: Slot, buffers: &mut Buffers) -> Option<(ShardId, Rows)> {
        self.loans.poll_return(slot, buffers)
    }
}

/// Steps.
impl Borrowing {
    /// What can be done for the stripe now.
    pub(super) fn due(&self) -> Option<Work> {
        if self.has_run() || !self.loans.has_first_grants() {
            return None;
        }
        if !self.loans.has_late_rows() {
            return Some(Work::Run);
        }
        match self.progress {
            Progress::Waiting { is_serial: false } if !self.is_dense() => Some(Work::Divide),
            Progress::Uniting { .. } => Some(Work::Divide),
            Progress::InGroups if self.groups.is_wave_due() => Some(Work::Run),
            _ => None,
        }
    }

    /// Whether its events link its rows so often that one group surely has most of them.
    fn is_dense(&self) -> bool {
        let links = self.places.len().saturating_sub(self.results.pieces.len());
        links * 5 >= self.loans.rows_here().len() * 4
    }

    /// One step of dividing: unites so many events, or sorts all into their groups. Says how many it has looked at.
    pub(super) fn divide(&mut self, events: usize, steps: &[Step]) -> usize {
        let from = match self.progress {
            Progress::Uniting { united } if united == steps.len() => {
                self.groups.sort(steps, &self.places);
                self.progress = Progress::InGroups;
                return steps.len();
            }
            Progress::Uniting { united } => united,
            _ => {
                self.groups.begin(self.loans.rows_here());
                0
            }
        };
        let united = steps.len().min(from + events);
        self.groups.unite(&steps[from..united], &self.places);
        self.progress = Progress::Uniting { united };
        united - from
    }

    /// Runs at most so many events, and says how many it has looked at.
    pub(super) fn run(
        &mut self,
        events: usize,
        rules: &Rules,
        script: Script<'_>,
        scratch: &mut Scratch,
    ) -> usize {
        match self.progress {
            Progress::InGroups => self.run_groups(events, rules, script, scratch),
            _ => self.run_whole(events, rules, script, scratch),
        }
    }

    fn run_whole(
        &mut self,
        events: usize,
        rules: &Rules,
        script: Script<'_>,
        scratch: &mut Scratch,
    ) -> usize {
        let steps = script.steps;
        let from = self.next_by_index();
        let mut through = steps.len().min(from + events);
        let fuel = rules.fuel();
        let mut runner = StockRunner::new(rules, script, &self.places, &mut self.loans, scratch);
        for (at, step) in (from..).zip(&steps[from..through]).filter(|(_, step)| step.starts_run()) {
            prefetch_stream(steps, at);
            prefetch_stream(script.names, step.first_use as usize);
            if let Some(later) = steps.get(at + STEPS_AHEAD) {
                runner.prefetch(later);
            }
            self.results.run_step(steps, at, &mut runner);
            if fuel.ends_step(events) {
                through = at + 1;
                break;
            }
        }
        self.note_run_by_index(through, steps);
        through - from
    }

    fn run_groups(
        &mut self,
        events: usize,
        rules: &Rules,
        script: Script<'_>,
        scratch: &mut Scratch,
    ) -> usize {
        let steps = script.steps;
        let is_wave = self.groups.has_ready();
        let queue = self.groups.queue();
        let mut count = 0;
        let fuel = rules.fuel();
        let mut runner = StockRunner::new(rules, script, &self.places, &mut self.loans, scratch);
        for queued in (queue.len().saturating_sub(events)..queue.len()).rev() {
            let step_ahead =
                |ahead: usize| queue.get(queued.wrapping_sub(ahead)).map(|at| &steps[*at as usize]);
            if let Some(later) = step_ahead(2 * STEPS_AHEAD) {
                prefetch(later);
            }
            if let Some(later) = step_ahead(STEPS_AHEAD) {
                runner.prefetch(later);
            }
            let at = queue[queued] as usize;
            self.results.run_step(steps, at, &mut runner);
            for number in steps[at].claimed().filter(|number| is_wave && self.groups.is_last_use(*number)) {
                runner.stock.give_back(self.places[number]);
            }
            count += 1;
            if fuel.ends_step(events) {
                break;
            }
        }
        self.groups.note_run(count);
        if self.groups.events_left() == 0 {
            if !is_wave {
                self.loans.give_all_back();
            }
            self.progress = Progress::Done;
        }
        count
    }

    /// Decides and runs some events of a stripe with carriers, for as much work as so many others take.
    pub(super) fn run_serially(
        &mut self,
        work: usize,
        serial: &mut Serial<'_>,
        scratch: &mut Scratch,
    ) -> usize {
        let from = self.next_by_index();
        let end = serial.sheet.steps.len().min(from + work.div_ceil(SERIAL_EVENT_WORK));
        let fuel = serial.rules.fuel();
        let mut through = from;
        for index in (from..end).take_while(|_| !fuel.ends_step(work)) {
            through += 1;
            let Some(decided) = serial.decide(index) else { continue };
            let Sheet { steps, names, .. } = &*serial.sheet;
            if steps[index].starts_run() {
                let script = serial.stripe.script(steps, names);
                let mut runner =
                    StockRunner::new(serial.rules, script, &self.places, &mut self.loans, scratch);
                self.results.run_step(steps, index, &mut runner);
            }
            serial.commit(decided, self.results.pieces[index]);
        }
        self.note_run_by_index(through, &serial.sheet.steps);
        through - from
    }

    fn next_by_index(&self) -> usize {
        match self.progress {
            Progress::Whole { next } => next,
            _ => 0,
        }
    }

    fn note_run_by_index(&mut self, next: usize, steps: &[Step]) {
        self.progress = Progress::Whole { next };
        if next == steps.len() {
            self.loans.give_all_back();
            self.progress = if steps.iter().all(Step::runs) { Progress::DoneInOrder } else { Progress::Done };
        }
    }
}

/// What has come of it.
impl Borrowing {
    pub(super) fn has_run(&self) -> bool {
        matches!(self.progress, Progress::DoneInOrder | Progress::Done)
    }

    /// Whether its bytes are those of the digest as they lie.
    pub(super) fn is_in_order(&self) -> bool {
        matches!(self.progress, Progress::DoneInOrder)
    }

    /// The buffer in which its pieces lie. The Composer takes that of a stripe that is in order.
    pub(super) fn bytes_mut(&mut self) -> &mut Vec<u8> {
        &mut self.results.bytes
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.results.bytes
    }

    /// By event, where its piece lies.
    pub(super) fn pieces(&self) -> &[PieceAt] {
        &self.results.pieces
    }

    /// The stripe is composed, and has given everything back.
    pub(super) fn end(&mut self) {
        self.loans.end();
    }

    /// Panics when a promise at the head of this file, or of the loans or the groups, is broken.
    pub(super) fn check_invariants(&self, steps: &[Step]) {
        self.loans.check_invariants();
        let progress = self.progress;
        let pending = || {
            steps
                .iter()
                .filter(|step| step.starts_run() && !self.pieces()[usize::from(step.index)].is_written())
        };
        let is_waiting = matches!(progress, Progress::Waiting { .. });
        assert!(
            is_waiting || self.loans.has_first_grants(),
            "a stripe is {progress:?} before its first grants"
        );
        match progress {
            Progress::Waiting { .. } | Progress::Uniting { .. } => {
                assert!(
                    !self.pieces().iter().any(PieceAt::is_written),
                    "a stripe has run while it is {progress:?}"
                );
            }
            Progress::Whole { next } => {
                assert!(!self.loans.has_late_rows(), "X11: a stripe runs whole while a row is late");
                let later = steps[next..].iter().filter(|step| step.starts_run());
                assert!(
                    pending().map(|step| step.index).eq(later.map(|step| step.index)),
                    "what has run below {next}"
                );
            }
            Progress::InGroups => self.groups.check_invariants(pending().count()),
            Progress::DoneInOrder | Progress::Done => {
                assert_eq!(pending().count(), 0, "a stripe is done, and events have not run");
                assert!(self.loans.has_given_all_back(), "X9: a stripe is done, and keeps rows");
            }
        }
    }
}

/// An event of a serial stripe takes as long as so many others.
const SERIAL_EVENT_WORK: usize = 4;
