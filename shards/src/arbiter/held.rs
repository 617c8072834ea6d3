//! A *held turn*: a home runs the parcels of a stripe that reaches, and nothing else meanwhile (A2 to A4).
//!
//! Such an event finds its entities while it runs, so it may *miss* one: the state lies on the disk, or at another home
//! of its span. Nothing counts of that run, and the event runs again when the disk or a *share* has brought more.
//! While the disk reads, the home *tries* later events, only so that their loads begin, too.
//!
//! Invariants:
//! * nothing is known or pinned unless a parcel has an event left;
//! * it awaits a share only for an event whose span has other homes.

use alloc::boxed::Box;
use alloc::vec::Vec;

use assize_wire::{EventKey, Position, ShardId};

use super::evaluate::{Evaluator, Scratch};
use super::ground::{Ground, Known, Share, Target};
use super::piece::PieceAt;
use super::reach::{HeldEvent, Reacher};
use super::rules::Rules;
use super::runner::{Host, Runner};
use super::sheet::Step;
use super::stock::Records;
use super::stripe::{Script, shards_in};
use crate::exchange::{Exchange, Outbox};
use crate::lsm::memtable::Entities;
use crate::prefetch::{prefetch_behind, prefetch_stream};

/// What a home keeps between the steps of its held turns.
#[derive(Default)]
pub(crate) struct HeldTurn {
    /// Shares that no event has taken yet. Other homes may be further, by any number of turns.
    shares: Vec<Share>,
    /// The next event has missed a state of another home, and no share has come since.
    awaits_share: bool,
    /// What the runs of the next event or transaction have found so far.
    known: Known,
    /// The steps of the parcel below this one have run or were tried.
    tried: usize,
    reacher: Reacher,
}

impl HeldTurn {
    /// A turn begins, or its next round.
    pub(crate) fn begin_parcel(&mut self) {
        self.tried = 0;
        self.reacher.lookahead.restart();
    }

    pub(crate) fn take_share(&mut self, share: Share) {
        self.shares.push(share);
        self.awaits_share = false;
    }

    /// Whether the next event would only miss the same again.
    pub(crate) fn waits(&self, entities: &Entities) -> bool {
        self.awaits_share || self.waits_for_disk(entities)
    }

    pub(crate) fn waits_for_disk(&self, entities: &Entities) -> bool {
        self.known.waits_for_disk(entities)
    }

    /// Panics when a promise at the head of this file is broken, given the span of the event that runs next.
    pub(crate) fn check_invariants(&self, next_span: Option<u64>) {
        self.known.check_invariants();
        let Some(span) = next_span else {
            return assert!(self.known.is_empty() && !self.awaits_share, "A3: something is left of an event");
        };
        assert!(
            !self.awaits_share || span.count_ones() > 1,
            "A3: it awaits a share, and no other home has the event"
        );
    }

    /// Gives the event at this position the shares that have come for it. Those of earlier events are of no use: the
    /// other home has sent them from a run that missed.
    fn hand_out_shares(&mut self, position: Position) {
        for share in self.shares.extract_if(.., |share| share.position <= position) {
            if share.position == position {
                self.known.take_share(share);
            }
        }
    }
}

/// What a home runs a visit with. One that waits for rows needs only the first three.
pub(crate) struct Hosting<'a> {
    pub(crate) rules: &'a Rules,
    pub(crate) records: Records<'a>,
    pub(crate) scratch: &'a mut Scratch,
    pub(crate) held: &'a mut HeldTurn,
    pub(crate) outbox: &'a mut Outbox,
}

/// Runs the steps of one parcel in a held turn.
pub(super) struct HeldRunner<'a> {
    rules: &'a Rules,
    records: Records<'a>,
    turn: &'a mut HeldTurn,
    outbox: &'a mut Outbox,
    /// The shard whose stripe it is.
    claimant: ShardId,
    script: Script<'a>,
    /// By step, a bit for each home that runs it.
    spans: &'a [u64],
    evaluator: Evaluator<'a>,
    /// The event or the head that runs now.
    at: usize,
}

impl<'a> HeldRunner<'a> {
    pub(super) fn new(
        hosting: Hosting<'a>,
        claimant: ShardId,
        script: Script<'a>,
        spans: &'a [u64],
    ) -> HeldRunner<'a> {
        let Hosting { rules, records, scratch, held: turn, outbox } = hosting;
        let evaluator = Evaluator::new(rules, script.versions, &mut scratch.arguments);
        HeldRunner { rules, records, turn, outbox, claimant, script, spans, evaluator, at: 0 }
    }

    /// Runs an event, or a member of the transaction with this key. `None` after a miss.
    fn run(
        &mut self,
        step: &Step,
        head_key: Option<EventKey>,
        target: Target,
        out: &mut Vec<u8>,
    ) -> Option<PieceAt> {
        let rules = self.rules;
        let event = self.script.event(step);
        let task = self.script.task(step, &event, head_key.unwrap_or(event.key()));
        let logic = *self.evaluator.logic.find(event.domain()).expect("the examination has found it");
        let dictated = rules.dictated.rejection_with_response(task).filter(|_| logic.reach.is_some());
        if dictated.is_none()
            && let Some(piece) = rules.dictated.write_piece(task, out)
        {
            return Some(piece);
        }
        let HeldTurn { reacher, known, .. } = &mut *self.turn;
        reacher.lookahead.advance(step.uses(), self.script.names, &logic, self.records.entities);
        let ground =
            Ground::new(rules, logic, self.spans[self.at], &mut self.records, known).storing_in(target);
        let engine = self.script.versions.engine();
        let event = HeldEvent { task, names: &self.script.names[step.uses()], ground, engine, dictated };
        reacher.run(&event, target, &mut self.evaluator, out)
    }

    /// While the disk reads for the step `missed`, the next events run on the states of now (A4). A try costs as much
    /// as a run, so the tries stop where misses are rare, such as those of a filter's false matches.
    /// They also stop after so much `work`. Returns how much they were.
    fn try_ahead(&mut self, missed: usize, work: usize) -> usize {
        let end = self.script.steps.len().min(missed + TRIES_MAX);
        // What the tries find must not reach the event that waits.
        let mut known = Known::default();
        let mut in_vain = 0;
        let mut done = 0;
        self.turn.tried = self.turn.tried.max(missed + 1);
        let fuel = self.rules.fuel();
        while self.turn.tried < end
            && done + fuel.as_work() < work
            && in_vain < TRIES_IN_VAIN_MAX
            && self.records.entities.takes_hints()
        {
            let at = self.turn.tried;
            self.turn.tried += 1;
            // A head has nothing to run. Its members are tried one by one.
            if self.script.steps[at].members == 0 {
                in_vain = if self.try_step(at, &mut known) { 0 } else { in_vain + 1 };
                done += self.turn.reacher.take_work();
            }
        }
        done
    }

    /// True if the try has begun a load.
    fn try_step(&mut self, at: usize, known: &mut Known) -> bool {
        let rules = self.rules;
        let step = &self.script.steps[at];
        let event = self.script.event(step);
        let task = self.script.task(step, &event, event.key());
        if rules.dictated.has(task) {
            return false;
        }
        let loads_before = self.records.entities.cache.wanted.len();
        let logic = *self.evaluator.logic.find(event.domain()).expect("the examination has found it");
        let ground = Ground::new(rules, logic, self.spans[at], &mut self.records, known);
        let names = &self.script.names[step.uses()];
        let engine = self.script.versions.engine();
        self.turn.reacher.try_out(&HeldEvent { task, names, ground, engine, dictated: None });
        self.records.entities.cache.wanted.len() > loads_before
    }

    /// Sends the other homes of the span the states of this home that the last run has read for the first time.
    fn send_share(&mut self) {
        let Some(share) = self.turn.known.poll_share(self.position(), self.records.has_room) else {
            return;
        };
        for home in shards_in(self.other_homes(), self.rules.routing.shards) {
            self.outbox.push(ShardId(home as u16), Exchange::Share(Box::new(share.clone())));
        }
    }

    fn position(&self) -> Position {
        Position {
            slot: self.script.slot,
            shard: self.claimant,
            index: self.script.steps[self.at].index.into(),
        }
    }

    fn other_homes(&self) -> u64 {
        self.spans[self.at] & !(1 << self.rules.shard.0)
    }
}

impl Runner for HeldRunner<'_> {
    fn script(&self) -> &Script<'_> {
        &self.script
    }

    fn rules(&self) -> &Rules {
        self.rules
    }

    fn run_event(&mut self, step: &Step, out: &mut Vec<u8>) -> Option<PieceAt> {
        self.run(step, None, Target::Records(self.script.slot), out)
    }

    fn run_member(&mut self, step: &Step, key: EventKey, out: &mut Vec<u8>) -> Option<PieceAt> {
        self.run(step, Some(key), Target::Copies, out)
    }

    fn end_transaction(&mut self, is_applied: bool) {
        if is_applied {
            self.turn.known.store_changes(self.script.slot, self.records.entities);
        }
    }
}

impl Host for HeldRunner<'_> {
    fn prepare(&mut self, at: usize) {
        self.at = at;
        let offset = self.script.steps[at].offset as usize;
        prefetch_behind(self.script.bytes, offset..offset + USUAL_EVENT_BYTES);
        prefetch_stream(self.script.steps, at);
        if self.other_homes() != 0 {
            self.turn.hand_out_shares(self.position());
        }
    }

    fn after_run(&mut self, _: usize) -> usize {
        self.send_share();
        self.turn.known.count_unwarmed(self.records.entities);
        self.turn.known.forget(self.records.entities);
        self.turn.reacher.take_work()
    }

    fn after_miss(&mut self, missed: usize, work: usize) -> usize {
        self.send_share();
        self.turn.known.pin_used(self.records.entities);
        let of_run = self.turn.reacher.take_work();
        self.turn.awaits_share = !self.turn.waits_for_disk(self.records.entities);
        if self.turn.awaits_share { of_run } else { of_run + self.try_ahead(missed, work) }
    }
}

/// The tries end so many steps behind the one that waits.
const TRIES_MAX: usize = 128;

/// So many tries take about as long as a read.
const TRIES_IN_VAIN_MAX: usize = 8;

const USUAL_EVENT_BYTES: usize = 128;
