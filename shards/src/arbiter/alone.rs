//! The way of a stripe that runs *alone*. The only shard of a replica has all entities in memory, and nobody else wants
//! them. So it takes no turns, and runs its events on the records themselves (X7).
//!
//! A *block* of events at a time is examined, runs and is composed, while all that it needs is in the nearest cache.
//! Each piece is written where the digest needs it.

use alloc::vec::Vec;

use super::books::{Books, StripeBooks};
use super::compose::Composer;
use super::evaluate::Scratch;
use super::piece::PieceAt;
use super::plan::Plan;
use super::runner::{Runner, StockRunner};
use super::sheet::{Decision, Step};
use super::stock::Records;
use super::transaction::{Output, Transactions};

/// The memory in which one block after the other runs.
#[derive(Default)]
pub(crate) struct Alone {
    /// By use, the record of its entity.
    records: Vec<u32>,
    transaction: TransactionScratch,
    /// The step at which the block goes on, after slow rules have interrupted it (Z9).
    next: usize,
}

#[derive(Default)]
struct TransactionScratch {
    transactions: Transactions,
    pieces: Vec<PieceAt>,
}

impl Alone {
    /// How many events a block has, unless a transaction or the stripe ends elsewhere.
    pub(crate) const BLOCK_EVENTS: u32 = 64;

    /// Whether the last block has steps that have not run.
    pub(crate) fn is_interrupted(&self) -> bool {
        self.next > 0
    }

    /// Runs and composes the steps that the plan has, and forgets them. It stops early once `is_over` says so.
    pub(crate) fn run_block(
        &mut self,
        plan: &mut Plan,
        mut records: Records<'_>,
        scratch: &mut Scratch,
        composer: &mut Composer,
        books: Books<'_>,
        is_over: impl Fn() -> bool,
    ) {
        let slot = plan.slot();
        self.records.clear();
        records.entities.look_up(&plan.sheet.names, |entities, record| {
            entities.acquire(record, slot);
            self.records.push(record);
        });
        let books = &mut books.open(&plan.stripe, &plan.sheet, None);
        let steps = books.script.steps;
        let mut runner = StockRunner::new(books.rules, books.script, &self.records, &mut records, scratch);
        let from = core::mem::take(&mut self.next);
        for (at, step) in (from..).zip(&steps[from..]) {
            match step.decision {
                Decision::Run(_) | Decision::RunUnrecorded => {
                    let piece = runner.run_event(step, &mut composer.digested.bytes).expect(NO_MISS);
                    composer.add_ran(step, piece, books);
                }
                Decision::Head(_) => {
                    self.transaction.run(&steps[at..at + step.with_members()], &mut runner, composer, books)
                }
                Decision::Member { .. } => {}
                _ => composer.add_unrun(&steps[at..], books),
            }
            if is_over() && at + 1 < steps.len() {
                self.next = at + 1;
                break;
            }
        }
        if !self.is_interrupted() {
            composer.end_step(steps, books.script.bytes, books.rules.keeps_pieces);
            plan.sheet.forget_steps();
        }
        // Looking an absent entity up has given it a record. Most blocks leave none of those.
        if u64::from(records.entities.records()) > records.entities.present() {
            for record in &self.records {
                records.entities.tidy(*record);
            }
        }
    }
}

impl TransactionScratch {
    /// Runs and composes a head with its members.
    #[inline(never)]
    fn run(
        &mut self,
        steps: &[Step],
        runner: &mut impl Runner,
        composer: &mut Composer,
        books: &mut StripeBooks<'_>,
    ) {
        self.pieces.resize(steps.len(), PieceAt::NONE);
        let output = Output { bytes: &mut composer.digested.bytes, pieces: &mut self.pieces };
        self.transactions.run(steps, runner, output).expect(NO_MISS);
        for (step, piece) in steps.iter().zip(&self.pieces) {
            composer.add_ran(step, *piece, books);
        }
    }
}

const NO_MISS: &str = "each entity has a record";
