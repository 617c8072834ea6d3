//! Queries: events that change nothing, and run at one home between two turns, without the log (A6).

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::cell::RefCell;

use assize_domain::reach::{Call, Draft, QUERY_RESPONSE_BYTES_MAX, ReachReason};
use assize_wire::event::Event;
use assize_wire::message::QueryAnswer;
use assize_wire::outcome::Status;
use assize_wire::{EntityId, LogicVersions, Slot, StreamTime};

use super::ground::{Ground, Known};
use super::{Logic, Rules};
use crate::lsm::memtable::Entities;
use crate::{ReadAnswer, ReadRequest};

/// The queries of one home.
#[derive(Default)]
pub(crate) struct Queries {
    new: VecDeque<Query>,
    /// Those that have missed something. Turns go on meanwhile.
    waiting: Vec<Query>,
    /// So many more runs may come before the next turn, so that queries cannot keep events out.
    pub(crate) allowance: usize,
    pub(crate) answers: VecDeque<ReadAnswer>,
    draft: Draft,
}

struct Query {
    token: u64,
    named: Vec<EntityId>,
    event: Vec<u8>,
    now: StreamTime,
    known: Known,
}

impl Queries {
    /// Runs between two turns at most.
    pub(crate) const ALLOWANCE: usize = 64;

    pub(crate) fn push(&mut self, read: &ReadRequest, event: Vec<u8>, now: StreamTime) {
        let named: Vec<EntityId> = read.entities.iter().map(|named| named.entity).collect();
        self.new.push_back(Query { token: read.token, named, event, now, known: Known::default() });
    }

    fn ready(&self, entities: &Entities) -> Option<usize> {
        self.waiting.iter().position(|query| !query.known.waits_for_disk(entities))
    }

    pub(crate) fn is_ready(&self, entities: &Entities) -> bool {
        !self.new.is_empty() && entities.takes_pins() || self.ready(entities).is_some()
    }

    /// Runs one that is ready, after a turn of `slot`. Says how much work that was.
    pub(crate) fn run(
        &mut self,
        slot: Slot,
        (rules, versions): (&Rules, &LogicVersions),
        entities: &mut Entities,
    ) -> usize {
        let next: Option<Query> =
            self.ready(entities).map(|at| self.waiting.remove(at)).or_else(|| self.new.pop_front());
        let mut query: Query = next.expect("one is ready");
        self.allowance = self.allowance.saturating_sub(1);
        if let Some(answer) = query.run(slot, Logic::new(rules, versions), &mut self.draft, entities) {
            // No digest covers a query, so it must not show a record that has decayed (G19).
            if query.known.used.iter().all(|at| entities.verify(*at)) {
                self.answers.push_back(ReadAnswer {
                    token: query.token,
                    slot,
                    states: Vec::from([(0, Some(answer))]),
                });
            }
            query.known.end(entities);
        } else {
            query.known.wait(entities);
            self.waiting.push(query);
        }
        4 + self.draft.used().len()
    }
}

impl Query {
    /// The answer, or `None` after a miss.
    fn run(
        &mut self,
        slot: Slot,
        mut logic: Logic<'_>,
        draft: &mut Draft,
        entities: &mut Entities,
    ) -> Option<Vec<u8>> {
        let (event, rules) = (Event::parse(&self.event).expect("admission has read it").0, logic.rules);
        logic.of(event.domain());
        let Some(reach) = logic.reach.filter(|reach| reach.scope(event.payload()).is_query) else {
            return Some(QueryAnswer::encode((Status::Invalid, ReachReason::NoQuery.number()), &[]));
        };
        let states = RefCell::new((entities, &mut self.known));
        let source = &Ground { rules, domain: event.domain(), homes: None, has_room: false, states };
        let (named, now, response_bytes_max) = (&self.named, self.now, QUERY_RESPONSE_BYTES_MAX);
        let ended = draft.run(
            &Call { reach, homes: logic.homes, event, named, now, source, response_bytes_max },
            |body| rules.guard.run(body),
        )?;
        if ended.0 == Status::Fault {
            rules.guard.tell_fault(slot, event.key());
        }
        Some(QueryAnswer::encode(ended, draft.result().0))
    }
}
