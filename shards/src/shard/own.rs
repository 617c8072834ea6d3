//! The own stripes: examined, run on what they borrow, and composed.

use assize_wire::ShardId;

use super::waits::Wait;
use super::{Shard, Work};
use crate::Store;
use crate::arbiter::{Books, Examiner, Plan, Records, Rules, homes_in};
use crate::exchange::{Columns, Exchange};
use crate::rehearsal::Rehearsal;
use crate::warden::Preparing;

impl Shard {
    /// The stripe that is being examined.
    pub(super) fn take_examining(&mut self) -> Plan {
        self.examining.take().expect("a stripe is prepared")
    }

    /// One step towards examining the next stripe. True once it may be.
    pub(super) fn prepare_stripe(&mut self) -> bool {
        if !self.may_begin() {
            return false;
        }
        let work = &mut self.slots[self.examined];
        let (manifest, bytes) =
            (&work.ordered.manifest, work.stripe.as_ref().expect("the slot has a stripe"));
        let count: u32 = manifest.stripe_of(self.rules.shard).map_or(0, |stripe| stripe.events);
        let events: &[u8] = Rules::events_of((**bytes).as_ref(), count).0;
        match self.warden.prepare((manifest.slot, manifest.time), events, count, &mut self.store.disk) {
            Preparing::Ready => {}
            Preparing::Moved => return false,
            waits => {
                self.hold_back(if waits == Preparing::WaitsForKeys { Wait::Keys } else { Wait::Other });
                return false;
            }
        }
        let (ordered, bytes) = (work.ordered.clone(), work.stripe.take().expect("it was there above"));
        let mut plan = self.rules.plan(ordered, bytes, self.logic, self.sheets.pop().unwrap_or_default());
        if !self.is_alone() {
            plan.sheet.loans.begin(self.rules.routing.shards, plan.mask, &mut self.buffers);
        }
        self.examining = Some(plan);
        true
    }

    pub(super) fn examine(&mut self, plan: &mut Plan, events: u32) {
        let Shard { rules, warden, sources, scratch, .. } = self;
        Examiner { rules, warden, sources, entities: scratch }.examine(plan, events);
    }

    /// Examines so many events. After the last of a stripe its claims go out.
    pub(super) fn step_examining(&mut self, events: u32) -> u32 {
        let mut plan = self.take_examining();
        let before = plan.examined;
        self.examine(&mut plan, events);
        let done = plan.examined - before;
        if plan.examined < plan.events {
            self.examining = Some(plan);
            return done;
        }
        for home in homes_in(plan.mask, self.rules.routing.shards) {
            let claim = plan.sheet.loans.claim(home, plan.slot());
            self.send(ShardId(home as u16), Exchange::Claim(claim));
        }
        self.own.push_back(plan);
        self.end_examining();
        done
    }

    /// Runs or divides so many events of the oldest stripe for which that is due.
    pub(super) fn step_own(&mut self, work: Work, events: u32) -> u32 {
        let plan = self.own.iter_mut().find(|plan| plan.sheet.due() == Some(work)).expect("it is due");
        if work == Work::Run {
            return plan.run(events as usize, &self.rules, &mut self.arbiter) as u32;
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
        composer.compose(&plan, events, &mut Books { rules, warden, counters });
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
    pub(super) fn hand_over(&mut self, plan: Plan) {
        self.work_of(plan.slot()).turns_open -= 1;
        self.counters.stripes += 1;
        self.warden.release();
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
        let plan = self.own.iter_mut().find(|plan| plan.slot() == grant.slot);
        let plan = plan.unwrap_or_else(|| panic!("shard {from} grants slot {}, not waiting", grant.slot));
        plan.sheet.take_grant(from, grant);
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
        composer.run(plan, arbiter, Records { entities, room }, &mut Books { rules, warden, counters });
        // Most blocks leave nothing absent.
        if u64::from(entities.records()) > entities.present() {
            plan.sheet.places.iter().for_each(|record| entities.tidy(*record));
        }
        plan.sheet.forget_steps();
    }
}

const BLOCK_EVENTS: u32 = 64;
