//! A stripe with carriers runs one event after the other (K34, K35). A carrier takes its number only if its event ends
//! for good. That depends on the key and on room for entities, and the next event of its source depends on that.

use assize_domain::EngineReason;
use assize_wire::EventKey;
use assize_wire::event::{EVENT_HEADER_BYTES, Event};
use assize_wire::outcome::Status;
use assize_wire::routing::body_hash;
use assize_wire::source::carried;

use super::examine::decide_command;
use super::groups::run_step;
use super::plan::{Decision, Step};
use super::{Arbiter, Plan, Rules, Sheet};
use crate::sources::Sources;
use crate::warden::Seen;

/// Whether one of these events is a carrier.
pub(super) fn has_carriers(mut events: &[u8]) -> bool {
    while let Ok((event, rest)) = Event::parse(events) {
        if carried(&event).is_some() {
            return true;
        }
        events = rest;
    }
    false
}

impl Plan {
    /// Decides and runs these events. The stripe has borrowed the entities of all that are fit to run.
    pub(super) fn run_serially(
        &mut self,
        events: core::ops::Range<usize>,
        rules: &Rules,
        arbiter: &mut Arbiter,
        sources: &mut Sources,
    ) {
        for index in events {
            let Some(decided) = self.decide_serially(index, rules, sources) else { continue };
            let Sheet { steps, names, places, loans, ran, pieces, .. } = &mut self.sheet;
            if steps[index].entities > 0 {
                let mut bench = arbiter.bench(
                    rules,
                    (&self.ordered, (*self.bytes).as_ref(), &self.logic),
                    (names, places),
                );
                run_step(&mut bench, (steps, index), loans, ran, pieces);
            }
            decided.commit(&mut self.sheet, sources);
        }
    }

    /// Asks an event's source and its key, after all events before it are committed. `None` if nothing is left to do.
    pub(super) fn decide_serially(
        &mut self,
        index: usize,
        rules: &Rules,
        sources: &mut Sources,
    ) -> Option<Decided> {
        let Sheet { steps, asks, unrun, replies, .. } = &mut self.sheet;
        let step: &mut Step = &mut steps[index];
        if matches!(step.decision, Decision::Unreadable | Decision::Member { .. } | Decision::Follows) {
            return None;
        }
        let (outer, _) =
            Event::parse(&(*self.bytes).as_ref()[step.offset as usize..]).expect("it was read before");
        let (inner, mut next) = (carried(&outer), None);
        if let Some(number) = outer.number() {
            let event: Event<'_> = inner.unwrap_or(outer);
            let body: Option<u64> = event.number().map(|_| body_hash(&event, rules.body_seed));
            let ended: Option<Decision> = decide_command(rules, (&outer, inner.is_some()), sources, replies)
                .or_else(|| {
                    Some(Decision::OfSource(sources.expecting(outer.key(), number, body).err()?, None))
                });
            if let Some(decision) = ended {
                (step.decision, step.entities) = (decision, 0);
                return None;
            }
            next = Some((outer.key(), number, body));
            step.offset += inner.map_or(0, |_| EVENT_HEADER_BYTES as u32);
            step.domain = event.domain();
        }
        Some(Decided {
            index,
            is_carrier: inner.is_some(),
            new_key: asks.decide(index, rules, steps, unrun),
            next,
        })
    }
}

/// An event whose key and number are not taken yet.
pub(super) struct Decided {
    index: usize,
    pub(super) is_carrier: bool,
    new_key: Option<Seen>,
    next: Option<(EventKey, u64, Option<u64>)>,
}

impl Decided {
    /// Takes them, unless the event has run and found no room.
    pub(super) fn commit(self, sheet: &mut Sheet, sources: &mut Sources) {
        let (step, reason): (&mut Step, u16) =
            (&mut sheet.steps[self.index], sheet.pieces[self.index].reason);
        if self.is_carrier && reason == EngineReason::NoRoom.number() {
            (step.decision, step.entities) = (Decision::OfSource((Status::Full, reason), None), 0);
            return;
        }
        self.new_key.into_iter().for_each(|seen| sheet.asks.record(seen));
        let is_refused: bool = matches!(
            step.decision,
            Decision::Conflict | Decision::Full | Decision::Expired | Decision::Invalid(_)
        );
        if let Some((source, number, body)) = self.next.filter(|_| !is_refused) {
            sources.expecting(source, number, body).expect("it was asked before").take(number, body);
        }
    }
}
