//! Which entities of a shard are due, and when (T1 to T5).
//!
//! A timer is a function of a state, so this index is only a cache. No digest and no checkpoint covers it. The
//! memtable notes each record that changes, and the index asks the domain later, in steps. At a start, and after a
//! switch of logic, it asks about every record, and walks over the runs for entities that have none. An entity with a
//! timer stays in the cache.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::Range;

use assize_domain::{Payload, Timers};
use assize_wire::canary::{self, Canary};
use assize_wire::{DomainId, EntityId, LogicVersions, StreamTime};

use crate::arbiter::Rules;
use crate::lsm::runs::Walk;
use crate::{Name, Store};

/// The timers of one shard.
///
/// Invariant: `by_time` has exactly the entries of `of_record`, and `paused` those that were fired.
#[derive(Default)]
pub struct TimerIndex {
    /// What the memtable watches for. None until somebody keeps the index: a tool that replays a log does not.
    logic: Option<LogicVersions>,
    /// Records that were there before it did.
    unseen: Range<u32>,
    /// The same of the runs.
    walk: Option<Walk>,
    of_record: BTreeMap<u32, Timer>,
    /// When each is fired next.
    by_time: BTreeSet<(StreamTime, u32)>,
    /// Since when each is due.
    paused: BTreeSet<(StreamTime, u32)>,
    trouble: Option<TimerTrouble>,
}

#[derive(Clone, Copy)]
struct Timer {
    due: StreamTime,
    next: StreamTime,
    /// How often it was fired without effect.
    tries: u8,
}

/// The event of an entity that is due.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DueEvent {
    /// Its domain.
    pub domain: DomainId,
    /// What the domain gave.
    pub payload: Payload,
}

/// A timer that does not come to its end (T5).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimerTrouble {
    /// The entity's domain.
    pub domain: DomainId,
    /// The entity.
    pub entity: EntityId,
    /// The domain panicked when it was asked. Otherwise its event leaves it due.
    pub panicked: bool,
}

impl TimerIndex {
    /// Until then no record may leave the cache: the walk may be past the place of its row.
    pub(crate) fn has_seen_all(&self) -> bool {
        self.unseen.is_empty()
    }

    fn put(&mut self, record: u32, timer: Option<Timer>) {
        if let Some(old) = self.of_record.remove(&record) {
            self.by_time.remove(&(old.next, record));
            self.paused.remove(&(old.due, record));
        }
        let Some(timer) = timer else { return };
        self.of_record.insert(record, timer);
        self.by_time.insert((timer.next, record));
        if timer.next != timer.due {
            self.paused.insert((timer.due, record));
        }
    }

    /// Brings the index up to date for so many records. True if more wait.
    pub(crate) fn update(
        &mut self,
        records: u32,
        logic: &LogicVersions,
        store: &mut Store,
        rules: &Rules,
    ) -> bool {
        if self.logic.as_ref() != Some(logic) {
            self.watch(logic, store, rules);
        }
        for _ in 0..records {
            let Some(record) = store.entities.take_changed().or_else(|| self.unseen.next()) else {
                return false;
            };
            let due: Option<StreamTime> =
                self.ask(rules, store.entities.watched(record), |timers, id, state| timers.due(id, state));
            // While the time stays, so does the pause of a timer that was fired in vain.
            if due != self.of_record.get(&record).map(|timer| timer.due) {
                self.put(record, due.map(|due| Timer { due, next: due, tries: 0 }));
            }
            store.entities.set_timed(record, due.is_some());
            store.entities.cache.timed = self.of_record.len() as u32;
        }
        true
    }

    /// Loads the entities of the next range of the runs that have timers. True if it took a step.
    pub(crate) fn walk(&mut self, store: &mut Store, rules: &Rules) -> bool {
        let walk = self.walk.as_mut().filter(|_| store.intake.is_none() && store.entities.has_few_loads());
        let Some(range) = walk.and_then(|walk| walk.poll(store.entities.runs.now(), &mut store.disk)) else {
            return false;
        };
        self.walk.take_if(|walk| walk.is_over());
        for (_, row) in range.rows() {
            let (name, state) = (row.name(), row.state().get());
            let Some(state) = state.filter(|_| store.entities.watched[(name.id().0 >> 120) as usize]) else {
                continue;
            };
            if self.ask(rules, Some((name, state)), |timers, id, state| timers.due(id, state)).is_some() {
                store.entities.find_or_add(&name);
            }
        }
        true
    }

    /// When a timer is to be fired next.
    #[must_use]
    pub fn next(&self) -> Option<StreamTime> {
        self.by_time.first().map(|(next, _)| *next)
    }

    /// The events of at most so many entities that are due. Each of those pauses, in case its event has no effect. The
    /// pause doubles each time, unless the cause is known to lie `elsewhere`.
    pub(crate) fn fire(
        &mut self,
        now: StreamTime,
        most: usize,
        elsewhere: bool,
        store: &Store,
        rules: &Rules,
    ) -> Vec<DueEvent> {
        let due = self.by_time.iter().take_while(|(next, _)| *next <= now).take(most);
        let records: Vec<u32> = due.map(|(_, record)| *record).collect();
        let fire = |record: u32| {
            let timer: Timer = self.of_record[&record];
            let pause_ns: u64 = (PAUSE_NS << timer.tries).min(PAUSE_NS_MAX);
            let tries: u8 = timer.tries + u8::from(!elsewhere && pause_ns < PAUSE_NS_MAX);
            let pause_ns = if canary::armed(Canary::TimerNotPaused) { 0 } else { pause_ns };
            self.put(
                record,
                Some(Timer { next: StreamTime(now.0.saturating_add(pause_ns)), tries, ..timer }),
            );
            // The index may be a step behind the state.
            let payload: Option<Payload> =
                self.ask(rules, store.entities.watched(record), |timers, id, state| {
                    timers.due(id, state).filter(|due| *due <= now).and_then(|_| timers.event(id, state))
                });
            let name: Name = *store.entities.name(record);
            if timer.tries >= TRIES_TOLD && !canary::armed(Canary::StuckTimerUntold) {
                let trouble = TimerTrouble { domain: name.domain(), entity: name.id(), panicked: false };
                self.trouble.get_or_insert(trouble);
            }
            payload.map(|payload| DueEvent { domain: name.domain(), payload })
        };
        records.into_iter().filter_map(fire).collect()
    }

    /// So much time has passed while stream time stood still. It counts towards each pause (T4).
    pub fn shorten_pauses(&mut self, ns: u64) {
        let records: Vec<u32> = self.paused.iter().map(|(_, record)| *record).collect();
        for record in records {
            let timer: Timer = self.of_record[&record];
            let next: StreamTime = StreamTime(timer.next.0.saturating_sub(ns)).max(timer.due);
            self.put(record, Some(Timer { next, ..timer }));
        }
    }

    /// How many entities have a timer, and when the first of them is or was due.
    #[must_use]
    pub fn summary(&self) -> (u64, Option<StreamTime>) {
        let firsts = [self.by_time.first(), self.paused.first()];
        (self.of_record.len() as u64, firsts.into_iter().flatten().map(|(time, _)| *time).min())
    }

    /// A timer that has had trouble since the last call.
    pub fn take_trouble(&mut self) -> Option<TimerTrouble> {
        self.trouble.take()
    }

    /// Other logic is in force, which may see other times in the same states.
    #[cold]
    fn watch(&mut self, logic: &LogicVersions, store: &mut Store, rules: &Rules) {
        let in_force = logic.iter().filter_map(|logic| rules.domains.get(logic)?.timers());
        let in_force: Vec<&dyn Timers> = in_force.collect();
        let tags: [bool; 256] =
            core::array::from_fn(|tag| in_force.iter().any(|timers| timers.watches(tag as u8)));
        let has_work: bool = !in_force.is_empty() || !self.of_record.is_empty();
        self.unseen = 0..if has_work && !canary::armed(Canary::TimersNotRebuilt) {
            store.entities.fresh_records()
        } else {
            0
        };
        self.walk.take().inspect(|walk| walk.give_up(&mut store.disk));
        self.walk = store.entities.runs.has_any(&tags).then(Walk::new);
        self.logic = Some(*logic);
        store.entities.watch(tags);
    }

    /// Panics when the promise of this type is broken, or an entity with a timer could leave the cache (T1).
    pub(crate) fn check_invariants(&self, store: &Store) {
        let timers = || self.of_record.iter();
        assert_eq!(self.by_time, timers().map(|(at, timer)| (timer.next, *at)).collect());
        assert_eq!(
            self.paused,
            timers()
                .filter(|(_, timer)| timer.next != timer.due)
                .map(|(at, timer)| (timer.due, *at))
                .collect()
        );
        assert!(timers().all(|(_, timer)| timer.next >= timer.due), "a timer would fire early (T2)");
        assert_eq!(
            store.entities.cache.timed as usize,
            self.of_record.len(),
            "records that stay for their timers"
        );
    }

    /// Asks the logic in force about an entity, if there is one and its domain has timers.
    fn ask<T>(
        &mut self,
        rules: &Rules,
        entity: Option<(Name, &[u8])>,
        ask: impl Fn(&dyn Timers, EntityId, &[u8]) -> Option<T>,
    ) -> Option<T> {
        let (name, state) = entity?;
        let version: u16 = self.logic.as_ref()?.get(name.domain())?;
        let domain = rules.domains.get(assize_wire::LogicVersion { domain: name.domain(), version })?;
        let (timers, mut answer) = (domain.timers()?, None);
        if !rules.guard.run(&mut || answer = ask(timers, name.id(), state)) {
            self.trouble = Some(TimerTrouble { domain: name.domain(), entity: name.id(), panicked: true });
        }
        answer
    }
}

/// A timer that was fired is fired again after this long, if it is still due. A slot takes far less.
const PAUSE_NS: u64 = 250_000_000;
const PAUSE_NS_MAX: u64 = 3_600_000_000_000;

/// The operator hears of a timer that was fired so often in vain: after about eight seconds.
const TRIES_TOLD: u8 = 5;
