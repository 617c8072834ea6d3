//! What the steps of a script have come to. A stripe that borrows and a parcel both run their steps through this.
//!
//! Only the runner of a held turn misses. Then nothing else runs here until the same step has run again.

use alloc::vec::Vec;

use super::piece::PieceAt;
use super::runner::Runner;
use super::sheet::Step;
use super::transaction::{Output, Transactions};

#[derive(Clone, Default)]
pub(super) struct Results {
    /// The pieces, in the order in which their steps ran.
    pub(super) bytes: Vec<u8>,
    /// By step, where its piece lies.
    pub(super) pieces: Vec<PieceAt>,
    transactions: Transactions,
}

impl Results {
    /// So many steps are about to run. The bytes of earlier pieces stay where they are.
    pub(super) fn make_room(&mut self, steps: usize) {
        self.pieces.clear();
        self.pieces.resize(steps, PieceAt::NONE);
    }

    /// Runs the event or the transaction that starts at `steps[at]`. Says how many steps that was, or `None` after a
    /// miss.
    #[inline(always)]
    pub(super) fn run_step(&mut self, steps: &[Step], at: usize, runner: &mut impl Runner) -> Option<usize> {
        let step = &steps[at];
        if step.members == 0 {
            self.pieces[at] = runner.run_event(step, &mut self.bytes)?;
            return Some(1);
        }
        let output = Output { bytes: &mut self.bytes, pieces: &mut self.pieces[at..] };
        self.transactions.run(&steps[at..], runner, output)?;
        Some(step.with_members())
    }

    /// The step that has missed when [`Results::run_step`] ran the one at this place: that one, or a member.
    pub(super) fn missed_step(&self, at: usize) -> usize {
        at + self.transactions.members_run().map_or(0, |members| 1 + members)
    }

    pub(super) fn clear(&mut self) {
        self.bytes.clear();
        self.pieces.clear();
    }
}
