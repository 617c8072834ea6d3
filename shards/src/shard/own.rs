//! A shard's own side of a slot: its stripe is examined, dispatched, run and composed, and its slice judges the keys
//! that other stripes ask about.
//!
//! The Warden sees the stripes of a slot in the order of their shards, so all replicas record the same keys (W10).
//!
//! Invariants: the plans wait in the order of their slots, and that which is examined comes after them all.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use assize_wire::canary::{self, Canary};
use assize_wire::outcome::Status;
use assize_wire::{ShardId, Slot};

use super::Shard;
use super::waits::Wait;
use crate::arbiter::{
    Alone, Asking, Books, ChosenStripe, Composer, Consulted, Dispatch, Examiner, Plan, Records, Rules,
    Spares, shards_in,
};
use crate::exchange::Exchange;
use crate::rehearsal::Rehearsal;
use crate::warden::{Ask, Preparing, Settled, Sought};
use crate::work::Work;

/// The stripes of this shard that are under way, and what works on them.
#[derive(Default)]
pub(super) struct OwnStripes {
    pub(super) examiner: Examiner,
    /// The stripe that is being examined.
    pub(super) examining: Option<Plan>,
    /// Those that are examined and not composed.
    pub(super) plans: VecDeque<Plan>,
    alone: Alone,
    pub(super) composer: Composer,
    spares: Spares,
    /// By slice, up to which count of all events it surely has room for their keys (W13).
    room_for_keys: Vec<u64>,
}

/// What the examination of a slot goes on with.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ToExamine {
    OwnStripe,
    /// The ask of this shard.
    Ask(ShardId),
    /// All is done.
    Nothing,
}

impl OwnStripes {
    pub(super) fn new(shards: u16) -> OwnStripes {
        OwnStripes { room_for_keys: vec![0; shards.into()], ..OwnStripes::default() }
    }

    pub(super) fn plan_of(&mut self, slot: Slot) -> &mut Plan {
        let plan = self.plans.iter_mut().find(|plan| plan.slot() == slot);
        plan.unwrap_or_else(|| panic!("no own stripe of slot {slot} waits"))
    }

    pub(super) fn take_verdict(&mut self, from: ShardId, verdict: Ask) {
        let asks = self.plan_of(verdict.slot).asks.as_mut().expect("a verdict answers an ask");
        self.room_for_keys[usize::from(from.0)] = asks.take_verdict(from, verdict);
    }

    /// Panics when a promise at the head of this file, or of a plan, is broken.
    pub(super) fn check_invariants(&self, rules: &Rules) {
        let plans = || self.plans.iter().chain(&self.examining);
        assert!(
            plans().map(Plan::slot).is_sorted_by(|slot, next| slot < next),
            "own stripes wait out of order"
        );
        for plan in plans() {
            plan.check_invariants(rules);
        }
        if let Some(plan) = &self.examining {
            self.examiner.check_invariants(plan);
        }
    }
}

/// Examining and judging.
impl Shard {
    /// What the examination of the next slot goes on with. `None` while it waits.
    pub(super) fn to_examine(&self) -> Option<ToExamine> {
        if self.own.examining.is_some() {
            return Some(ToExamine::OwnStripe);
        }
        if !self.window.may_examine() || self.waits.is_some() || self.slice.is_held() {
            return None;
        }
        let work = self.window.examining();
        if work.unjudged == 0 {
            return Some(ToExamine::Nothing);
        }
        let next = ShardId(work.unjudged.trailing_zeros() as u16);
        // A stripe that asks goes first, because other slices wait for it.
        if work.stripe.is_some() && (work.slices != 0 || next == self.rules.shard) {
            return Some(ToExamine::OwnStripe);
        }
        let candidates = if canary::armed(Canary::AsksAsTheyCome) { work.unjudged } else { 1 << next.0 };
        let mut askers = shards_in(candidates, self.rules.routing.shards).map(|asker| ShardId(asker as u16));
        let asker = self.slice.judging().or_else(|| askers.find(|asker| self.slice.ask_of(*asker).is_some()));
        asker.map(ToExamine::Ask)
    }

    /// One step towards examining the own stripe of the next slot. True once it has its plan.
    pub(super) fn prepare_stripe(&mut self) -> bool {
        if !self.may_begin() {
            return false;
        }
        let asking = self.asking();
        if self.rules.routing.shards == 1 {
            // Turns that have begun must end before it may run alone again.
            let has_turns = self.rules.takes_turns && self.window.has_examined();
            self.rules.takes_turns =
                has_turns || asking.is_some() || self.store.has_runs() || self.rules.reaches(&self.logic);
        }
        if asking.is_none() && !self.prepare_own_keys() {
            return false;
        }
        let work = self.window.examining_mut();
        let named = work.ordered.manifest.stripe_of(self.rules.shard).expect(HAS_STRIPE);
        let stripe = ChosenStripe {
            ordered: work.ordered.clone(),
            bytes: work.stripe.take().expect(HAS_STRIPE),
            versions: self.logic,
            events: named.events,
            mask: named.home_mask,
        };
        let plan = self.own.examining.insert(Plan::new(stripe, asking, &self.rules, &mut self.own.spares));
        self.own.examiner.begin(&self.rules, plan);
        true
    }

    /// Whom the own stripe of the next slot asks, if it has keys of other shards.
    fn asking(&self) -> Option<Asking> {
        let work = self.window.examining();
        let has_room = |slice: usize| work.events.end <= self.own.room_for_keys[slice];
        (work.slices != 0).then(|| Asking {
            slices: work.slices,
            has_room_for_keys: shards_in(work.slices, self.rules.routing.shards).all(has_room),
            events_before: work.events.start,
        })
    }

    /// One step towards looking the keys of the own stripe up in the own Warden. True once that may begin.
    fn prepare_own_keys(&mut self) -> bool {
        let work = self.window.examining();
        let manifest = &work.ordered.manifest;
        let count = manifest.stripe_of(self.rules.shard).expect(HAS_STRIPE).events;
        let bytes = (**work.stripe.as_ref().expect(HAS_STRIPE)).as_ref();
        let sought = Sought::Events(ChosenStripe::contents_of(bytes, count).events);
        let step = self.warden.prepare((manifest.slot, manifest.time), sought, count, &mut self.store.disk);
        if !self.note_preparing(step) {
            return false;
        }
        self.warden.marks = self.logic.engine().marks_keys().then_some(self.rules.shard);
        self.slice.open_own();
        self.window.examining_mut().unjudged ^= 1 << self.rules.shard.0;
        true
    }

    /// One step towards judging the next ask. True once that may begin.
    pub(super) fn prepare_ask(&mut self) -> bool {
        let asker = self.next_asker();
        if !self.may_begin() {
            return false;
        }
        let manifest = &self.window.examining().ordered.manifest;
        let questions = &self.slice.ask_of(asker).expect("it has come").questions;
        let sought = Sought::Asked(questions);
        let step = self.warden.prepare(
            (manifest.slot, manifest.time),
            sought,
            questions.len() as u32,
            &mut self.store.disk,
        );
        self.note_preparing(step)
    }

    /// Waits if the Warden has to. True if it is ready.
    fn note_preparing(&mut self, step: Preparing) -> bool {
        match step {
            Preparing::Ready | Preparing::Moved => {}
            Preparing::WaitsForKeys => self.wait_for(Wait::Keys),
            Preparing::Waits => self.wait_for(Wait::Other),
        }
        step == Preparing::Ready
    }

    fn next_asker(&self) -> ShardId {
        let Some(ToExamine::Ask(asker)) = self.to_examine() else { panic!("no ask is due") };
        asker
    }

    /// Rules on so many keys of the next ask.
    pub(super) fn step_judging(&mut self, keys: u32) -> u32 {
        let asker = self.next_asker();
        let (done, verdict) = self.slice.judge(asker, keys as usize, &mut self.warden);
        if self.slice.judging().is_none() {
            let work = self.window.examining_mut();
            work.unjudged ^= 1 << asker.0;
            work.unfinished += 1;
        }
        if let Some(verdict) = verdict {
            self.send(asker, Exchange::Verdict(verdict));
        }
        done as u32
    }

    /// Sends a verdict that has waited for earlier stripes, or takes endings in. True if it did.
    pub(super) fn settle_ask(&mut self) -> bool {
        match self.slice.settle(&mut self.warden) {
            None => return false,
            Some(Settled::Verdict(asker, verdict)) => self.send(asker, Exchange::Verdict(verdict)),
            Some(Settled::Ended(slot)) => {
                self.window.work_of(slot).unfinished -= 1;
                self.waits = None;
            }
        }
        true
    }

    /// Examines so many events. After the last of a stripe its asks go out.
    pub(super) fn step_examining(&mut self, events: u32) -> u32 {
        let done = self.examine(events);
        if let Some(mut plan) = self.own.examining.take_if(|plan| self.own.examiner.is_done(plan)) {
            for (slice, ask) in plan.asks.iter_mut().flat_map(|asks| asks.take_buffers()) {
                self.outbox.push(slice, Exchange::Ask(ask));
            }
            self.own.plans.push_back(plan);
            self.send_outbox();
        }
        done
    }

    fn examine(&mut self, events: u32) -> u32 {
        let plan = self.own.examining.as_mut().expect(IS_PREPARED);
        let consulted =
            Consulted { rules: &self.rules, warden: &mut self.warden, sources: &mut self.sources };
        self.own.examiner.examine(plan, events, consulted)
    }
}

/// Running.
impl Shard {
    /// Sends the claims or parcels of the next own stripe, once its keys are judged. True if it did.
    pub(super) fn dispatch_next(&mut self) -> bool {
        let next = self.own.plans.iter_mut().find(|plan| plan.awaits_dispatch());
        let Some(plan) = next.filter(|plan| plan.has_all_verdicts()) else { return false };
        plan.dispatch(Dispatch {
            rules: &self.rules,
            sources: &mut self.sources,
            spares: &mut self.own.spares,
            counters: &mut self.counters,
            outbox: &mut self.outbox,
        });
        self.send_outbox();
        true
    }

    /// What can be done for the own stripes that are examined.
    pub(super) fn own_due(&self) -> Option<Work> {
        let on_loans = self.own.plans.iter().filter_map(Plan::due).min();
        let first = self.own.plans.front().filter(|plan| plan.has_run());
        // The Warden learns the endings of the stripes in the order in which it has judged them.
        let composes = first.is_some_and(|plan| plan.asks.is_some() || self.slice.is_own_next());
        Work::most_urgent(on_loans, composes.then_some(Work::Compose))
    }

    /// Runs so many events of the oldest borrowing stripe that can.
    pub(super) fn step_borrowed(&mut self, events: u32) -> u32 {
        let plan = self.own.plans.iter_mut().find(|plan| plan.due() == Some(Work::Run)).expect("it is due");
        plan.run(events as usize, &self.rules, &mut self.sources, &mut self.scratch) as u32
    }

    /// Divides so many events of the oldest stripe that waits for rows.
    pub(super) fn step_dividing(&mut self, events: u32) -> u32 {
        let plan =
            self.own.plans.iter_mut().find(|plan| plan.due() == Some(Work::Divide)).expect("it is due");
        let done = plan.divide(events as usize);
        self.counters.stripes_divided += u64::from(plan.due() != Some(Work::Divide));
        done as u32
    }

    /// Takes so many events of a stripe that runs alone from their bytes to their digest. All earlier slots are
    /// executed.
    pub(super) fn step_alone(&mut self, events: u32) -> u32 {
        let plan = self.own.examining.as_mut().expect(IS_PREPARED);
        let slot = plan.slot();
        begin_composing(&mut self.own.composer, plan, &self.rules, &mut self.rehearsal);
        self.home.pass_to(slot);
        let entities_before = self.store.entities.present();
        let mut done = 0;
        let fuel = self.rules.fuel();
        let is_over = move || fuel.ends_step(events as usize);
        while done < events && !is_over() && !self.has_run_alone() {
            if !self.own.alone.is_interrupted() {
                done += self.examine(Alone::BLOCK_EVENTS.min(events - done));
            }
            self.run_block(slot, is_over);
        }
        self.window.work_of(slot).entities_change +=
            self.store.entities.present() as i64 - entities_before as i64;
        if self.has_run_alone()
            && let Some(plan) = self.own.examining.take()
        {
            self.hand_over(plan);
            self.end_examining();
        }
        done
    }

    fn has_run_alone(&self) -> bool {
        !self.own.alone.is_interrupted()
            && self.own.examiner.is_done(self.own.examining.as_ref().expect(IS_PREPARED))
    }

    fn run_block(&mut self, slot: Slot, is_over: impl Fn() -> bool) {
        let plan = self.own.examining.as_mut().expect(IS_PREPARED);
        let has_room = self.window.has_room_in(slot, &self.store.entities);
        let records = Records { entities: &mut self.store.entities, has_room };
        let books = Books { rules: &self.rules, warden: &mut self.warden, counters: &mut self.counters };
        self.own.alone.run_block(plan, records, &mut self.scratch, &mut self.own.composer, books, is_over);
    }
}

/// Composing.
impl Shard {
    /// Composes so many events of the first stripe, which has run.
    pub(super) fn step_composing(&mut self, events: u32) -> u32 {
        let plan = self.own.plans.front_mut().expect("a stripe has run");
        begin_composing(&mut self.own.composer, plan, &self.rules, &mut self.rehearsal);
        let books = Books { rules: &self.rules, warden: &mut self.warden, counters: &mut self.counters };
        let done = self.own.composer.compose(plan, events, books);
        if let Some(plan) = self.own.plans.pop_front_if(|plan| self.own.composer.is_done(plan)) {
            self.hand_over(plan);
        }
        done
    }

    /// A stripe is composed. Each slice learns how its keys have ended, and the Clerk has the outcomes from now on.
    fn hand_over(&mut self, mut plan: Plan) {
        self.window.work_of(plan.slot()).unfinished -= 1;
        self.counters.stripes += 1;
        if let Some(asks) = &mut plan.asks {
            self.counters.stripes_asking += 1;
            for (slice, endings) in asks.take_buffers() {
                self.send(slice, Exchange::Endings(endings));
            }
        } else {
            self.slice.close_own(&mut self.warden);
        }
        self.waits = None;
        let published = self.own.composer.finish(&self.rules, &plan);
        self.timers.causes.handle_stripe(plan.stripe.bytes(), &published, &self.rules);
        let faults = self.counters.endings.of(Status::Fault);
        if self.failed.is_changed_by(&published, faults, &self.rules)
            && plan.stripe.versions.engine().keeps_failed_events()
        {
            self.save_failed_events_before(published.slot);
            self.failed.handle_stripe(&plan.stripe, &published, &self.rules);
        }
        self.clerk.handle_own(published);
        plan.end(&mut self.own.spares);
    }
}

/// Begins to compose a stripe, unless that has begun. A rehearsed wrong outcome is committed in it, if one is due.
fn begin_composing(
    composer: &mut Composer,
    plan: &mut Plan,
    rules: &Rules,
    rehearsal: &mut Option<Rehearsal>,
) {
    if composer.has_begun() {
        return;
    }
    composer.begin(rules, plan);
    let is_due =
        |fault: &mut Rehearsal| matches!(fault, Rehearsal::WrongOutcome(from) if plan.slot() >= *from);
    composer.spoils_outcome |= rehearsal.take_if(is_due).is_some();
}

const HAS_STRIPE: &str = "the slot has a stripe of this shard";
const IS_PREPARED: &str = "a stripe is prepared";
