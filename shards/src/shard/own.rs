//! The keys of a slot are judged, and the own stripe is examined, dispatched, run and composed.

use alloc::vec::Vec;

use assize_wire::canary::{self, Canary};
use assize_wire::{EngineVersion, ShardId, Slot};

use super::waits::Wait;
use super::{Shard, SlotWork, Work};
use crate::Store;
use crate::arbiter::{Books, Examiner, Keys, Plan, Records, Rules, Way, homes_in};
use crate::exchange::{Columns, Exchange};
use crate::rehearsal::Rehearsal;
use crate::warden::{Ask, Preparing, Settled, Sought};

/// What examining a slot goes on with.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Examined {
    Own,
    Ask(ShardId),
    /// All is done.
    Nothing,
}

impl Shard {
    /// The stripe that is being examined.
    pub(super) fn take_examining(&mut self) -> Plan {
        self.examining.take().expect("a stripe is prepared")
    }

    /// What examining the next slot goes on with. None while it waits.
    pub(super) fn next_examined(&self) -> Option<Examined> {
        if self.examining.is_some() {
            return Some(Examined::Own);
        }
        if !self.examines() || self.waits.is_some() || self.slice.is_held() {
            return None;
        }
        let work: &SlotWork = &self.slots[self.examined];
        if work.unjudged == 0 {
            return Some(Examined::Nothing);
        }
        let next = ShardId(work.unjudged.trailing_zeros() as u16);
        // A stripe that asks goes first, because other slices wait for it.
        if work.stripe.is_some() && (work.slices != 0 || next == self.rules.shard) {
            return Some(Examined::Own);
        }
        let askers = homes_in(work.unjudged, self.rules.routing.shards).map(|asker| ShardId(asker as u16));
        let mut askers = askers.take(if canary::armed(Canary::AsksAsTheyCome) { usize::MAX } else { 1 });
        self.slice
            .judging()
            .or_else(|| askers.find(|asker| self.slice.ask_of(*asker).is_some()))
            .map(Examined::Ask)
    }

    /// One step towards examining the next stripe. True once it may be.
    pub(super) fn prepare_stripe(&mut self) -> bool {
        if !self.may_begin() {
            return false;
        }
        let SlotWork { ordered, stripe, slices, events, .. } = &self.slots[self.examined];
        let (manifest, slices, events) = (&ordered.manifest, *slices, events.clone());
        if self.rules.routing.shards == 1 {
            self.rules.lends = slices != 0
                || self.examined > 0 && self.rules.lends
                || self.store.has_runs()
                || self.rules.reaches(&self.logic);
        }
        if slices == 0 {
            let count: u32 = manifest.stripe_of(self.rules.shard).map_or(0, |stripe| stripe.events);
            let bytes: &[u8] = (**stripe.as_ref().expect("the slot has a stripe")).as_ref();
            let sought = Sought::Events(Rules::events_of(bytes, count).0);
            let step: Preparing =
                self.warden.prepare((manifest.slot, manifest.time), sought, count, &mut self.store.disk);
            if !self.is_prepared(step) {
                return false;
            }
            self.warden.marks = (self.logic.engine() >= EngineVersion::V8).then_some(self.rules.shard);
            self.slice.open_own();
            self.slots[self.examined].unjudged ^= 1 << self.rules.shard.0;
        }
        let has_room: bool =
            homes_in(slices, self.rules.routing.shards).all(|slice| events.end <= self.room_for_keys[slice]);
        let work: &mut SlotWork = &mut self.slots[self.examined];
        let (ordered, bytes) = (work.ordered.clone(), work.stripe.take().expect("the slot has a stripe"));
        let mut plan =
            self.rules.plan(ordered, bytes, self.logic, self.sheets.pop().unwrap_or_default(), has_room);
        plan.sheet.asks.events_before = events.start;
        self.examining = Some(plan);
        true
    }

    /// The same towards judging the next ask.
    pub(super) fn prepare_ask(&mut self) -> bool {
        let Some(Examined::Ask(asker)) = self.next_examined() else { panic!("no ask is due") };
        if !self.may_begin() {
            return false;
        }
        let (manifest, ask) =
            (&self.slots[self.examined].ordered.manifest, self.slice.ask_of(asker).expect("it has come"));
        let (sought, count) = (Sought::Asked(&ask.questions), ask.questions.len() as u32);
        let step: Preparing =
            self.warden.prepare((manifest.slot, manifest.time), sought, count, &mut self.store.disk);
        self.is_prepared(step)
    }

    fn is_prepared(&mut self, step: Preparing) -> bool {
        match step {
            Preparing::Ready | Preparing::Moved => {}
            Preparing::WaitsForKeys => self.hold_back(Wait::Keys),
            Preparing::Waits => self.hold_back(Wait::Other),
        }
        step == Preparing::Ready
    }

    /// Rules on so many keys of the next ask.
    pub(super) fn step_judging(&mut self, keys: u32) -> u32 {
        let Some(Examined::Ask(asker)) = self.next_examined() else { panic!("no ask is due") };
        let (done, verdict) = self.slice.judge(asker, keys as usize, &mut self.warden);
        if self.slice.judging().is_none() {
            let work: &mut SlotWork = &mut self.slots[self.examined];
            (work.unjudged, work.turns_open) = (work.unjudged ^ 1 << asker.0, work.turns_open + 1);
        }
        verdict.into_iter().for_each(|verdict| self.send(asker, Exchange::Verdict(verdict)));
        done as u32
    }

    /// Sends a verdict that has waited for earlier stripes, or takes endings in. True if it did.
    pub(super) fn settle_ask(&mut self) -> bool {
        match self.slice.settle(&mut self.warden) {
            None => return false,
            Some(Settled::Verdict(asker, verdict)) => self.send(asker, Exchange::Verdict(verdict)),
            Some(Settled::Ended(slot)) => {
                self.work_of(slot).turns_open -= 1;
                self.waits = None;
            }
        }
        true
    }

    pub(super) fn take_verdict(&mut self, from: ShardId, verdict: Ask) {
        let asks = &mut self.plan_of(verdict.slot).sheet.asks;
        // Each event since may have taken one of those places, and no more.
        let room: u64 = asks.events_before + verdict.free;
        asks.take_verdict(from, verdict);
        self.room_for_keys[usize::from(from.0)] = room;
    }

    /// Ships or claims for the next own stripe, once its keys are judged. Homes get them in slot order.
    pub(super) fn dispatch_next(&mut self) -> bool {
        let next =
            self.own.iter_mut().find(|plan| matches!(plan.sheet.way, Way::Open | Way::Holds(0, false)));
        let Some(plan) = next.filter(|plan| plan.has_verdicts()) else { return false };
        let mut messages: Vec<(ShardId, Exchange)> = core::mem::take(&mut self.dispatched);
        match plan.sheet.way {
            Way::Open => plan.dispatch(&self.rules, &mut self.buffers, &mut messages),
            _ => plan.next_round(&self.rules, &mut self.sources, &mut self.buffers, &mut messages),
        }
        self.counters.stripes_borrowing += u64::from(plan.sheet.way == Way::Borrows);
        self.counters.stripes_shipped +=
            u64::from(matches!(plan.sheet.way, Way::Ships(1..) | Way::Holds(1.., true)));
        messages.drain(..).for_each(|(home, message)| self.send(home, message));
        self.dispatched = messages;
        true
    }

    pub(super) fn plan_of(&mut self, slot: Slot) -> &mut Plan {
        let plan = self.own.iter_mut().find(|plan| plan.slot() == slot);
        plan.unwrap_or_else(|| panic!("no own stripe of slot {slot} waits"))
    }

    pub(super) fn examine(&mut self, plan: &mut Plan, events: u32) {
        let Shard { rules, warden, sources, scratch, .. } = self;
        Examiner { rules, warden, sources, entities: scratch }.examine(plan, events);
    }

    /// Examines so many events. After the last of a stripe its asks go out.
    pub(super) fn step_examining(&mut self, events: u32) -> u32 {
        let mut plan = self.take_examining();
        let before = plan.examined;
        self.examine(&mut plan, events);
        let done = plan.examined - before;
        if plan.examined < plan.events {
            self.examining = Some(plan);
            return done;
        }
        plan.sheet.asks.take().into_iter().for_each(|(slice, ask)| self.send(slice, Exchange::Ask(ask)));
        self.own.push_back(plan);
        done
    }

    /// Runs or divides so many events of the oldest stripe for which that is due.
    pub(super) fn step_own(&mut self, work: Work, events: u32) -> u32 {
        let plan = self.own.iter_mut().find(|plan| plan.sheet.due() == Some(work)).expect("it is due");
        if work == Work::Run {
            return plan.run(events as usize, &self.rules, &mut self.arbiter, &mut self.sources) as u32;
        }
        let done = plan.sheet.divide(events as usize);
        self.counters.stripes_divided += u64::from(plan.sheet.due() != Some(Work::Divide));
        done as u32
    }

    /// Composes so many events of the first stripe, which has run.
    pub(super) fn step_composing(&mut self, events: u32) -> u32 {
        let mut plan = self.own.pop_front().expect("a stripe has run");
        self.begin_composing(&mut plan);
        let before = self.composer.composed();
        let Shard { rules, warden, counters, composer, .. } = self;
        if plan.sheet.asks.slices == 0 {
            composer.compose(&plan, events, &mut Books { rules, keys: Keys::Own(warden), counters });
        } else {
            let mut asks = core::mem::take(&mut plan.sheet.asks);
            composer.compose(&plan, events, &mut Books { rules, keys: Keys::Asked(&mut asks), counters });
            plan.sheet.asks = asks;
        }
        let done = composer.composed() - before;
        match composer.composed() < plan.events {
            true => self.own.push_front(plan),
            false => self.hand_over(plan),
        }
        done
    }

    /// Unless it has begun.
    pub(super) fn begin_composing(&mut self, plan: &mut Plan) {
        if self.composer.has_begun() {
            return;
        }
        self.composer.begin(&self.rules, plan);
        if matches!(self.rehearsal, Some(Rehearsal::WrongOutcome(from)) if plan.slot() >= from) {
            self.rehearsal = None;
            self.composer.wrong_outcome = true;
        }
    }

    /// A stripe is composed: the Clerk has it from now on.
    pub(super) fn hand_over(&mut self, mut plan: Plan) {
        self.work_of(plan.slot()).turns_open -= 1;
        self.counters.stripes += 1;
        if plan.sheet.asks.slices == 0 {
            self.slice.close_own(&mut self.warden);
        } else {
            self.counters.stripes_asking += 1;
            let endings = core::mem::take(&mut plan.sheet.asks).take();
            endings.into_iter().for_each(|(slice, endings)| self.send(slice, Exchange::Endings(endings)));
        }
        self.waits = None;
        self.clerk.handle_own(self.composer.finish(&self.rules, &plan));
        self.sheets.push(plan.into_sheet());
    }

    /// What own stripes have to give back, one return for each (slot, home).
    pub(super) fn send_returns(&mut self) {
        for at in 0..self.own.len() {
            let slot = self.own[at].slot();
            while let Some((home, rows)) = self.own[at].sheet.loans.poll_return(slot, &mut self.buffers) {
                self.send(home, Exchange::Return(rows));
            }
        }
    }

    /// A home grants some of what was claimed of it.
    pub(super) fn take_grant(&mut self, from: ShardId, grant: &Columns<'_>) {
        self.plan_of(grant.slot).sheet.take_grant(from, grant);
        self.counters.entities_borrowed +=
            if from == self.rules.shard { 0 } else { u64::from(grant.claimed) };
    }
}

/// The only shard of a replica. Nobody else wants its entities, so a stripe runs on the records themselves (X7). A few
/// events at a time go from their bytes to their digest, while all that they need is in the nearest cache.
impl Shard {
    /// Takes so many events of the next stripe through all stages. Every slot before it is finished.
    pub(super) fn step_alone(&mut self, events: u32) -> u32 {
        let mut plan = self.take_examining();
        let (slot, before, entities_before) = (plan.slot(), plan.examined, self.store.entities.present());
        self.last_turn = slot;
        self.begin_composing(&mut plan);
        let through = plan.events.min(before.saturating_add(events));
        while plan.examined < through {
            let block = BLOCK_EVENTS.min(through - plan.examined);
            self.examine(&mut plan, block);
            self.run_examined(&mut plan);
        }
        self.work_of(slot).entities_change += self.store.entities.present() as i64 - entities_before as i64;
        let done: u32 = plan.examined - before;
        if plan.examined < plan.events {
            self.examining = Some(plan);
        } else {
            self.hand_over(plan);
            self.end_examining();
        }
        done
    }

    fn run_examined(&mut self, plan: &mut Plan) {
        let (slot, room, sheet) = (plan.slot(), self.room_in(plan.slot()), &mut plan.sheet);
        let Shard { rules, warden, counters, composer, arbiter, store: Store { entities, .. }, .. } = self;
        entities.look_up(&sheet.names, |entities, record| {
            entities.acquire(record, slot);
            sheet.places.push(record);
        });
        composer.run(
            plan,
            arbiter,
            Records { entities, room },
            &mut Books { rules, keys: Keys::Own(warden), counters },
        );
        // Most blocks leave nothing absent.
        if u64::from(entities.records()) > entities.present() {
            plan.sheet.places.iter().for_each(|record| entities.tidy(*record));
        }
        plan.sheet.forget_steps();
    }
}

const BLOCK_EVENTS: u32 = 64;
