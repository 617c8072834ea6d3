//! What every way runs its steps with. A [`Runner`] knows where the entities lie, and the way knows which step is next.
//!
//! There are two runners. A [`StockRunner`] has every entity at hand, because the examination has named them all. The
//! runner of a held turn finds them while the event runs, and may *miss* one (`held.rs`).

use alloc::vec::Vec;
use core::ops::Range;

use assize_wire::EventKey;

use super::evaluate::{Evaluator, Scratch, Used};
use super::piece::PieceAt;
use super::rules::Rules;
use super::sheet::Step;
use super::stock::{Copies, Overlay, Stock};
use super::stripe::Script;
use crate::prefetch::prefetch;

/// Runs the events of one script. After a miss it returns `None`: then the event has left nothing, and runs again
/// later.
pub(super) trait Runner {
    fn script(&self) -> &Script<'_>;

    fn rules(&self) -> &Rules;

    /// Runs a single event, stores its changes, and appends its piece to `out`.
    fn run_event(&mut self, step: &Step, out: &mut Vec<u8>) -> Option<PieceAt>;

    /// The same for a member of the transaction with this key. Only later members see its changes.
    fn run_member(&mut self, step: &Step, key: EventKey, out: &mut Vec<u8>) -> Option<PieceAt>;

    /// Stores the changes of the members that have run, or drops them.
    fn end_transaction(&mut self, is_applied: bool);
}

/// A runner at a home, which has work of its own around each event or transaction of a parcel.
///
/// Work counts in plain events.
pub(super) trait Host: Runner {
    /// The step at this place of the script runs next.
    fn prepare(&mut self, at: usize);

    /// So many steps have run. Says how much work that was.
    fn after_run(&mut self, steps: usize) -> usize;

    /// The step at this place has missed a state. Says how much work it has done. What it does meanwhile is about so
    /// much `work` at most (X12).
    fn after_miss(&mut self, at: usize, work: usize) -> usize;
}

/// Runs events on a stock that has all their entities. It never misses.
pub(super) struct StockRunner<'a, S> {
    script: Script<'a>,
    /// By use, where its entity lies in the stock.
    places: &'a [u32],
    pub(super) stock: &'a mut S,
    copies: &'a mut Copies,
    evaluator: Evaluator<'a>,
}

impl<'a, S: Stock> StockRunner<'a, S> {
    pub(super) fn new(
        rules: &'a Rules,
        script: Script<'a>,
        places: &'a [u32],
        stock: &'a mut S,
        scratch: &'a mut Scratch,
    ) -> StockRunner<'a, S> {
        let evaluator = Evaluator::new(rules, script.versions, &mut scratch.arguments);
        StockRunner { script, places, stock, copies: &mut scratch.copies, evaluator }
    }

    /// Asks for the bytes and the states of a step that runs about [`STEPS_AHEAD`] later.
    #[inline(always)]
    pub(super) fn prefetch(&self, step: &Step) {
        for line in [0, 64] {
            if let Some(byte) = self.script.bytes.get(step.offset as usize + line) {
                prefetch(byte);
            }
        }
        self.stock.prefetch(&self.places[step.claimed()]);
    }

    #[inline(always)]
    fn used(&self, uses: Range<usize>) -> Used<'a> {
        Used { names: &self.script.names[uses.clone()], places: &self.places[uses] }
    }
}

impl<S: Stock> Runner for StockRunner<'_, S> {
    #[inline(always)]
    fn script(&self) -> &Script<'_> {
        &self.script
    }

    #[inline(always)]
    fn rules(&self) -> &Rules {
        self.evaluator.rules
    }

    #[inline(always)]
    fn run_event(&mut self, step: &Step, out: &mut Vec<u8>) -> Option<PieceAt> {
        let event = self.script.event(step);
        let task = self.script.task(step, &event, event.key());
        let used = self.used(step.claimed());
        Some(self.evaluator.evaluate(task, used, self.stock, out))
    }

    #[inline(always)]
    fn run_member(&mut self, step: &Step, key: EventKey, out: &mut Vec<u8>) -> Option<PieceAt> {
        let event = self.script.event(step);
        let task = self.script.task(step, &event, key);
        let used = self.used(step.uses());
        let mut overlay = Overlay { stock: &*self.stock, copies: self.copies };
        Some(self.evaluator.evaluate(task, used, &mut overlay, out))
    }

    fn end_transaction(&mut self, is_applied: bool) {
        if is_applied {
            self.copies.store_in(self.stock);
        }
        self.copies.clear();
    }
}

impl<S: Stock> Host for StockRunner<'_, S> {
    #[inline(always)]
    fn prepare(&mut self, at: usize) {
        if let Some(later) = self.script.steps.get(at + STEPS_AHEAD) {
            self.prefetch(later);
        }
    }

    #[inline(always)]
    fn after_run(&mut self, steps: usize) -> usize {
        steps
    }

    fn after_miss(&mut self, at: usize, _: usize) -> usize {
        unreachable!("step {at} has missed an entity of its stock")
    }
}

/// By how many steps the bytes and the states of an event are asked for ahead.
pub(super) const STEPS_AHEAD: usize = 12;
