//! A stripe with carriers runs one event after the other (K34, K35). A carrier takes its number only if its event ends
//! for good. That depends on the key and on room for entities, and the next event of its source depends on that.

use assize_domain::EngineReason;
use assize_wire::event::{EVENT_HEADER_BYTES, Event};
use assize_wire::outcome::Status;
use assize_wire::routing::body_hash;
use assize_wire::source::carried;

use super::examine::decide_command;
use super::groups::run_step;
use super::plan::{Decision, Step};
use super::{Arbiter, Plan, Rules, Sheet};
use crate::sources::Sources;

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
        let Sheet { steps, names, places, loans, ran, pieces, asks, unrun, replies, .. } = &mut self.sheet;
        let bytes: &[u8] = (*self.bytes).as_ref();
        let mut bench = arbiter.bench(rules, (&self.ordered, bytes, &self.logic), (names, places));
        let end = |step: &mut Step, decision: Decision| (step.decision, step.entities) = (decision, 0);
        for index in events {
            let step: &mut Step = &mut steps[index];
            if matches!(step.decision, Decision::Unreadable | Decision::Member { .. } | Decision::Follows) {
                continue;
            }
            let (outer, _) = Event::parse(&bytes[step.offset as usize..]).expect("it was read before");
            let (inner, mut next) = (carried(&outer), None);
            if let Some(number) = outer.number() {
                let event: Event<'_> = inner.unwrap_or(outer);
                let body: Option<u64> = event.number().map(|_| body_hash(&event, rules.body_seed));
                if let Some(decision) = decide_command(rules, (&outer, inner.is_some()), sources, replies) {
                    end(step, decision);
                    continue;
                }
                match sources.expecting(outer.key(), number, body) {
                    Ok(source) => next = Some((source, number, body)),
                    Err(ending) => {
                        end(step, Decision::OfSource(ending, None));
                        continue;
                    }
                }
                step.offset += inner.map_or(0, |_| EVENT_HEADER_BYTES as u32);
                step.domain = event.domain();
            }
            let new_key = asks.decide(index, rules, steps, unrun);
            if steps[index].entities > 0 {
                run_step(&mut bench, (steps, index), loans, ran, pieces);
                if inner.is_some() && pieces[index].reason == EngineReason::NoRoom.number() {
                    end(&mut steps[index], Decision::OfSource((Status::Full, pieces[index].reason), None));
                    continue;
                }
            }
            new_key.into_iter().for_each(|seen| asks.record(seen));
            let is_refused: bool = matches!(
                steps[index].decision,
                Decision::Conflict | Decision::Full | Decision::Expired | Decision::Invalid(_)
            );
            if let Some((source, number, body)) = next.filter(|_| !is_refused) {
                source.take(number, body);
            }
        }
    }
}
