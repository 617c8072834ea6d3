//! Queries: events that change nothing, and run at one home between two slots, without the log (A6).
//!
//! A query that misses a state waits for the disk, and turns go on meanwhile. Only its last run counts, so it never
//! sees half an event.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use assize_domain::reach::{Call, Draft, QUERY_RESPONSE_BYTES_MAX, ReachReason};
use assize_wire::event::Event;
use assize_wire::message::QueryAnswer;
use assize_wire::outcome::Status;
use assize_wire::submitters::Submitter;
use assize_wire::{EntityId, LogicVersions, Slot, StreamTime};

use super::ground::{Ground, Known};
use super::reach::RUN_WORK;
use super::rules::{DomainCall, LogicFinder, Purpose, Rules};
use super::stock::Records;
use crate::lsm::memtable::Entities;
use crate::{ReadAnswer, ReadRequest};

/// The queries of one home.
#[derive(Default)]
pub(crate) struct Queries {
    new: VecDeque<Query>,
    /// Those that have missed something.
    waiting: Vec<Query>,
    /// So many more small runs may come before the next slot, so that queries cannot keep events out.
    allowance: usize,
    answers: VecDeque<ReadAnswer>,
    draft: Draft,
}

struct Query {
    token: u64,
    named: Vec<EntityId>,
    asked: AskedQuery,
    now: StreamTime,
    known: Known,
}

/// A query as it has come in.
#[derive(Clone, Debug)]
pub struct AskedQuery {
    /// The bytes of its event.
    pub event: Vec<u8>,
    /// Who asks. The rules see the same caller as if it went through the log (S36).
    pub by: Submitter,
}

/// The moment between two slots at which a query runs.
#[derive(Clone, Copy)]
pub(crate) struct BetweenSlots<'a> {
    pub(crate) rules: &'a Rules,
    /// The logic that is in force.
    pub(crate) versions: &'a LogicVersions,
    /// The last slot that had a turn here.
    pub(crate) slot: Slot,
}

impl Queries {
    pub(crate) fn push(&mut self, read: &ReadRequest, asked: AskedQuery, now: StreamTime) {
        let named = read.entities.iter().map(|named| named.entity).collect();
        self.new.push_back(Query { token: read.token, named, asked, now, known: Known::default() });
    }

    /// Drops those whose token is named, and returns their tokens.
    pub(crate) fn drop_where(
        &mut self,
        is_dropped: impl Fn(u64) -> bool,
        entities: &mut Entities,
    ) -> Vec<u64> {
        let mut dropped: Vec<u64> =
            self.new.iter().map(|query| query.token).filter(|it| is_dropped(*it)).collect();
        self.new.retain(|query| !is_dropped(query.token));
        for mut query in self.waiting.extract_if(.., |query| is_dropped(query.token)) {
            query.known.forget(entities);
            dropped.push(query.token);
        }
        dropped
    }

    /// A slot with so many events has a turn. Small slots wait for few queries, so their events stay quick.
    pub(crate) fn renew_allowance(&mut self, events: u64) {
        self.allowance = (1 + events / EVENTS_FOR_A_RUN).min(RUNS_BETWEEN_SLOTS_MAX) as usize;
    }

    /// Whether a query that is ready goes before the next slot.
    pub(crate) fn has_allowance(&self) -> bool {
        self.allowance > 0
    }

    pub(crate) fn is_ready(&self, entities: &Entities) -> bool {
        !self.new.is_empty() && entities.takes_pins() || self.first_loaded(entities).is_some()
    }

    /// Runs a query that is ready, and says how much work that was.
    pub(crate) fn run(&mut self, moment: BetweenSlots<'_>, entities: &mut Entities) -> usize {
        let mut query = match self.first_loaded(entities) {
            Some(at) => self.waiting.remove(at),
            None => self.new.pop_front().expect("a query is ready"),
        };
        if let Some(answer) = query.run(moment, &mut self.draft, entities) {
            // No digest covers a query, so it must not show a record that has decayed (G19).
            if query.known.verify_used(entities) {
                self.answers.push_back(ReadAnswer {
                    token: query.token,
                    slot: moment.slot,
                    states: vec![(0, Some(answer))],
                });
            }
            query.known.forget(entities);
        } else {
            query.known.pin_used(entities);
            self.waiting.push(query);
        }
        let work = RUN_WORK + self.draft.used().len();
        self.allowance = self.allowance.saturating_sub(work.div_ceil(SMALL_RUN_WORK));
        work
    }

    pub(crate) fn poll_answer(&mut self) -> Option<ReadAnswer> {
        self.answers.pop_front()
    }

    /// Panics when a query that waits may lose what it has used.
    pub(crate) fn check_invariants(&self) {
        for query in &self.waiting {
            query.known.check_invariants();
        }
    }

    /// The first waiting query whose loads have ended.
    fn first_loaded(&self, entities: &Entities) -> Option<usize> {
        self.waiting.iter().position(|query| !query.known.waits_for_disk(entities))
    }
}

impl Query {
    /// The encoded answer, or `None` after a miss.
    fn run(
        &mut self,
        moment: BetweenSlots<'_>,
        draft: &mut Draft,
        entities: &mut Entities,
    ) -> Option<Vec<u8>> {
        let BetweenSlots { rules, versions, slot } = moment;
        let (event, _) = Event::parse(&self.asked.event).expect("admission has read it");
        // A shard that waits for its disk may stand two publishes back, and the registry keeps only one.
        let is_known = versions.iter().all(|logic| rules.domains.get(logic).is_some());
        let logic =
            is_known.then(|| LogicFinder::new(rules, versions).find(event.domain()).copied()).flatten();
        let reach = logic.and_then(|logic| logic.reach).filter(|reach| reach.scope(event.payload()).is_query);
        let Some((logic, reach)) = logic.zip(reach) else {
            return Some(QueryAnswer::encode((Status::Invalid, ReachReason::NoQuery.number()), &[]));
        };
        let mut records = Records { entities, has_room: false };
        let ground = Ground::new(rules, logic, 1 << rules.shard.0, &mut records, &mut self.known);
        let call = Call {
            reach,
            homes: logic.homes,
            event,
            key: event.key(),
            named: &self.named,
            now: self.now,
            caller: self.asked.by.as_caller(),
            engine: versions.engine(),
            source: &ground,
            response_bytes_max: QUERY_RESPONSE_BYTES_MAX,
        };
        let named = DomainCall::outside_log(Purpose::Query, event.domain(), event.payload());
        rules.guard.begin_module_run();
        let (status, reason) = draft.run(&call, |body| rules.guard.call(&named, body))?;
        if logic.is_module {
            rules.guard.count_module_run(&DomainCall { slot, ..named }, status);
        }
        if status == Status::Fault {
            rules.guard.tell_fault(slot, event.key());
        }
        let (response, _) = draft.result();
        Some(QueryAnswer::encode((status, reason), response))
    }
}

const RUNS_BETWEEN_SLOTS_MAX: u64 = 64;
const EVENTS_FOR_A_RUN: u64 = 16;
/// A run with more work counts as several.
const SMALL_RUN_WORK: usize = 64;
