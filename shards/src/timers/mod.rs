//! Which entities of a shard are due, and when (T1 to T5).
//!
//! A timer is a function of a state, so this index is only a cache. No digest and no checkpoint covers it. The
//! memtable notes each record that changes, and the index asks the domain later, in steps. At a start, and after a
//! switch of logic, it asks about every record. `cold.rs` looks after the entities that have none.

mod calls;
mod causes;
mod cold;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;

use assize_domain::calls::PARKED;
use assize_domain::notation::entity_in_words;
use assize_domain::{EntityId, Payload, Timers};
use assize_wire::canary::{self, Canary};
use assize_wire::{DomainId, LogicVersions, StreamTime};

use crate::arbiter::{DomainCall, Purpose, Rules};
use crate::lsm::runs::Row;
use crate::{Name, Store};
pub use calls::CallCounts;
use causes::Causes;
use cold::ColdTimers;

/// The timers of one shard.
///
/// Invariant: each entry of `of_record` is in `waiting`, or else in both `paused` and `pauses`.
#[derive(Default)]
pub struct TimerIndex {
    domains: Domains,
    /// Records that were there before the memtable watched them.
    unseen: Range<u32>,
    of_record: BTreeMap<u32, Timer>,
    /// Both by when they are due.
    waiting: BTreeSet<(StreamTime, u32)>,
    paused: BTreeSet<(StreamTime, u32)>,
    /// When each pause ends, on the monotonic clock.
    pauses: BTreeSet<(u64, u32)>,
    cold: ColdTimers,
    pub(crate) causes: Causes,
    /// Those in `of_record`.
    calls: CallCounts,
    /// What was in force when the pauses began.
    paused_under: Option<LogicVersions>,
    /// It has known all timers once since this start.
    has_counted: bool,
}

#[derive(Clone, Copy)]
struct Timer {
    due: StreamTime,
    /// 0 unless it pauses.
    paused_until: u64,
    /// How often it was fired without effect.
    tries: u8,
    is_call: bool,
}

impl Timer {
    fn new(due: StreamTime, is_call: bool) -> Timer {
        Timer { due, paused_until: 0, tries: 0, is_call }
    }
}

/// Whom the index asks.
#[derive(Default)]
struct Domains {
    /// None until somebody keeps the index: a tool that replays a log does not.
    logic: Option<LogicVersions>,
    /// An operator holds their timers back (T7).
    held: Vec<DomainId>,
    trouble: Option<TimerTrouble>,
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
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimerTrouble {
    /// The name of the entity's domain.
    pub domain: String,
    /// The entity, as its author calls it.
    pub entity: String,
    /// The domain panicked when it was asked. Otherwise its event leaves it due.
    pub panicked: bool,
    /// How its event has last failed, if [`Shard::failed_work`](crate::Shard::failed_work) gives it.
    pub cause: Option<String>,
}

impl TimerTrouble {
    #[cold]
    fn of(name: Name, state: &[u8], panicked: bool, rules: &Rules) -> TimerTrouble {
        let domain = rules.domains.newest_of(name.domain()).expect("its domain was asked");
        TimerTrouble {
            domain: domain.name().into(),
            entity: entity_in_words(domain, name.id(), state),
            panicked,
            cause: None,
        }
    }
}

impl TimerIndex {
    /// T7: these domains are never asked about timers. Comes before the first step.
    pub fn hold(&mut self, domains: &[DomainId]) {
        self.domains.held = domains.to_vec();
    }

    /// Until then no record may leave the cache: the walk may be past the place of its row.
    pub(crate) fn has_seen_all(&self) -> bool {
        self.unseen.is_empty()
    }

    /// Whether this start is still looking for the timers in its runs.
    #[must_use]
    pub fn is_starting(&self) -> bool {
        !self.has_counted && self.cold.is_counting()
    }

    fn put(&mut self, record: u32, timer: Option<Timer>) {
        if let Some(old) = self.of_record.remove(&record) {
            self.waiting.remove(&(old.due, record));
            self.paused.remove(&(old.due, record));
            self.pauses.remove(&(old.paused_until, record));
            self.calls.add(old.due, -i64::from(old.is_call));
        }
        if timer.is_none_or(|timer| timer.tries == 0) {
            self.causes.forget(record);
        }
        let Some(timer) = timer else { return };
        self.of_record.insert(record, timer);
        self.calls.add(timer.due, timer.is_call.into());
        if timer.paused_until == 0 {
            self.waiting.insert((timer.due, record));
        } else {
            self.paused.insert((timer.due, record));
            self.pauses.insert((timer.paused_until, record));
        }
    }

    /// The shard has other domains, perhaps one that is in force and could not be asked so far; or it has other runs.
    pub(crate) fn ask_again(&mut self) {
        self.domains.logic = None;
    }

    /// Brings the index up to date for so many records. True if more wait.
    pub(crate) fn update(
        &mut self,
        records: u32,
        logic: &LogicVersions,
        store: &mut Store,
        rules: &Rules,
    ) -> bool {
        if self.domains.logic.as_ref() != Some(logic) {
            self.watch(logic, store, rules);
        }
        self.take_loaded(store, rules);
        for _ in 0..records {
            let Some(record) = store.entities.take_changed().or_else(|| self.unseen.next()) else {
                return false;
            };
            let due = store.entities.watched(record).and_then(|(name, state)| {
                Some((self.domains.due(rules, name, state)?, self.cold.is_call(name)))
            });
            // While the time stays, so does the pause of a timer that was fired in vain.
            if due != self.of_record.get(&record).map(|timer| (timer.due, timer.is_call)) {
                self.put(record, due.map(|(due, is_call)| Timer::new(due, is_call)));
            }
            store.entities.set_timed(record, due.is_some());
            store.entities.cache.timed = self.paused.len() as u32;
        }
        true
    }

    /// What was loaded is not cold any more.
    fn take_loaded(&mut self, store: &mut Store, rules: &Rules) {
        for row in Row::all_in(&store.entities.loaded) {
            if let Some(due) = row.state().get().and_then(|state| self.domains.due(rules, row.name(), state))
            {
                self.cold.handle_loaded((due, row.name()), store.entities.hash(&row.name()));
            }
        }
        store.entities.loaded.clear();
    }

    /// Says whether a record with a timer may leave the cache, and then takes it for gone. One that was fired in vain
    /// stays, or its pause would be forgotten.
    pub(crate) fn release(&mut self, record: u32, name: Name, hash: u64) -> bool {
        let Timer { due, paused_until, tries, .. } = self.of_record[&record];
        let may_go = paused_until == 0 && tries == 0 && !canary::armed(Canary::TimersStayCached);
        if may_go {
            self.put(record, None);
            self.cold.handle_evicted((due, name), hash);
        }
        may_go
    }

    /// One step of a walk over the runs. True if it took one.
    pub(crate) fn walk(&mut self, store: &mut Store, rules: &Rules) -> bool {
        self.take_loaded(store, rules);
        store.intake.is_none() && self.cold.walk(store, |name, state| self.domains.due(rules, name, state))
    }

    /// Loads cold entities that are due, as fast as they are fired. True if it began something.
    pub fn load_due(&mut self, now: StreamTime, store: &mut Store) -> bool {
        let most = LOADED_TOGETHER.min(store.budget.entities as usize / 8 + 1);
        store.intake.is_none()
            && store.entities.cache.wanted.len() < most
            && self.cold.load_due(now, most, store)
    }

    /// Whether it has no timer, and looks for none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.of_record.is_empty() && self.cold.count == 0
    }

    /// In how many nanoseconds a timer in memory is to be fired.
    #[must_use]
    pub fn wait_ns(&self, now: StreamTime, monotonic_ns: u64) -> u64 {
        let waiting = self.waiting.first().map_or(u64::MAX, |(due, _)| due.0.saturating_sub(now.0));
        self.pauses.first().map_or(waiting, |(until, _)| until.saturating_sub(monotonic_ns).min(waiting))
    }

    /// Ends the pauses that last until this time of the monotonic clock (T4).
    pub fn resume(&mut self, monotonic_ns: u64) {
        while let Some((_, record)) = self.pauses.first().copied().filter(|(until, _)| *until <= monotonic_ns)
        {
            self.put(record, Some(Timer { paused_until: 0, ..self.of_record[&record] }));
        }
    }

    /// The events of at most so many entities that are due. Each of those pauses, in case its event has no effect. The
    /// pause doubles each time, unless the cause is known to lie `elsewhere`.
    pub(crate) fn fire(
        &mut self,
        (now, monotonic_ns): (StreamTime, u64),
        most: usize,
        elsewhere: bool,
        store: &mut Store,
        rules: &Rules,
    ) -> Vec<DueEvent> {
        self.resume(monotonic_ns);
        let due = self.waiting.iter().take_while(|(due, _)| *due <= now).take(most);
        let records: Vec<u32> = due.map(|(_, record)| *record).collect();
        let fire = |record: u32| {
            let timer: Timer = self.of_record[&record];
            let pause_ns: u64 = (PAUSE_NS << timer.tries).min(PAUSE_NS_MAX);
            let tries: u8 = timer.tries + u8::from(!elsewhere && pause_ns < PAUSE_NS_MAX);
            let pause_ns = if canary::armed(Canary::TimerNotPaused) { 0 } else { pause_ns };
            self.put(record, Some(Timer { paused_until: monotonic_ns + pause_ns, tries, ..timer }));
            store.entities.cache.timed = self.paused.len() as u32;
            // The index may be a step behind the state.
            let (name, state) = store.entities.watched(record)?;
            let payload = self.domains.ask(rules, name, state, |timers| {
                timers
                    .due(name.id(), state)
                    .filter(|due| *due <= now)
                    .and_then(|_| timers.event(name.id(), state))
            });
            if timer.tries >= TRIES_TOLD && !canary::armed(Canary::StuckTimerUntold) {
                self.domains.trouble.get_or_insert_with(|| TimerTrouble::of(name, state, false, rules));
            }
            let event = DueEvent { domain: name.domain(), payload: payload? };
            if timer.tries > 0 {
                self.causes.watch(record, event.clone());
            }
            Some(event)
        };
        records.into_iter().filter_map(fire).collect()
    }

    /// How many entities have a timer, and when the first of them is or was due.
    #[must_use]
    pub fn summary(&self) -> (u64, Option<StreamTime>) {
        let firsts = [self.waiting.first(), self.paused.first()].into_iter().flatten().map(|(time, _)| *time);
        (
            self.of_record.len() as u64 + self.cold.count,
            firsts.chain(self.cold.first()).min().filter(|due| *due != PARKED),
        )
    }

    /// How many of those are calls.
    #[must_use]
    pub fn calls(&self) -> CallCounts {
        CallCounts {
            open: self.calls.open + self.cold.calls.open,
            parked: self.calls.parked + self.cold.calls.parked,
        }
    }

    /// The first timers that this leader has fired in vain for some seconds, and when each was due (T5).
    pub(crate) fn stuck(&self, store: &Store, rules: &Rules) -> Vec<(StreamTime, TimerTrouble)> {
        let stuck = self.paused.iter().filter(|(_, record)| self.of_record[record].tries >= TRIES_TOLD);
        let named = stuck.filter_map(|(due, record)| {
            let (name, state) = store.entities.watched(*record)?;
            Some((
                *due,
                TimerTrouble {
                    cause: self.causes.of(*record),
                    ..TimerTrouble::of(name, state, false, rules)
                },
            ))
        });
        named.take(LISTED_MAX).collect()
    }

    /// A timer that has had trouble since the last call.
    pub fn take_trouble(&mut self) -> Option<TimerTrouble> {
        self.domains.trouble.take()
    }

    /// Other logic is in force, which may see other times in the same states.
    #[cold]
    fn watch(&mut self, logic: &LogicVersions, store: &mut Store, rules: &Rules) {
        let asked = logic.iter().filter(|logic| !self.domains.held.contains(&logic.domain));
        let in_force: Vec<(u64, &dyn Timers)> = asked
            .filter_map(|logic| Some((1 << (logic.domain.0 % 64), rules.domains.get(logic)?.timers()?)))
            .collect();
        let tags: [u64; 256] = core::array::from_fn(|tag| {
            in_force.iter().filter(|(_, timers)| timers.watches(tag as u8)).fold(0, |all, (bit, _)| all | bit)
        });
        let has_work: bool = !in_force.is_empty() || !self.of_record.is_empty();
        self.unseen = 0..if has_work && !canary::armed(Canary::TimersNotRebuilt) {
            store.entities.fresh_records()
        } else {
            0
        };
        self.has_counted |= self.domains.logic.replace(*logic).is_some() && !self.cold.is_counting();
        self.cold.begin(&tags.map(|domains| domains != 0), store);
        let call_tags = |logic: assize_wire::LogicVersion| {
            let calls = rules.domains.get(logic).and_then(|domain| domain.calls());
            let is_call = move |tag: &u8| {
                calls.and_then(|it| it.destination(EntityId(u128::from(*tag) << 120))).is_some()
            };
            (0..=u8::MAX).filter(is_call).map(move |tag| (logic.domain, tag))
        };
        self.cold.call_tags = logic.iter().flat_map(call_tags).collect();
        store.entities.watch(tags);
        self.end_pauses(logic, |record| store.entities.watched(record).map(|(name, _)| name.domain()));
    }

    /// T4: new rules may have mended what a timer's event failed at.
    fn end_pauses(&mut self, logic: &LogicVersions, domain_of: impl Fn(u32) -> Option<DomainId>) {
        let Some(before) = self.paused_under.replace(*logic) else { return };
        let is_mended = |record: u32| domain_of(record).is_some_and(|it| before.get(it) != logic.get(it));
        let tried = self.of_record.iter().filter(|(record, timer)| timer.tries > 0 && is_mended(**record));
        for (record, timer) in tried.map(|(record, timer)| (*record, *timer)).collect::<Vec<_>>() {
            self.put(record, Some(Timer::new(timer.due, timer.is_call)));
        }
    }

    /// Panics when the promise of this type is broken.
    pub(crate) fn check_invariants(&self) {
        let those = |are_paused: bool| {
            self.of_record.iter().filter(move |(_, timer)| (timer.paused_until > 0) == are_paused)
        };
        assert_eq!(self.waiting, those(false).map(|(at, timer)| (timer.due, *at)).collect());
        assert_eq!(self.paused, those(true).map(|(at, timer)| (timer.due, *at)).collect());
        assert_eq!(self.pauses, those(true).map(|(at, timer)| (timer.paused_until, *at)).collect());
        self.cold.check_invariants();
    }
}

impl Domains {
    fn due(&mut self, rules: &Rules, name: Name, state: &[u8]) -> Option<StreamTime> {
        self.ask(rules, name, state, |timers| timers.due(name.id(), state))
    }

    /// Asks the logic in force about an entity, if its domain has timers.
    fn ask<T>(
        &mut self,
        rules: &Rules,
        name: Name,
        state: &[u8],
        ask: impl Fn(&dyn Timers) -> Option<T>,
    ) -> Option<T> {
        let version: u16 =
            self.logic.as_ref()?.get(name.domain()).filter(|_| !self.held.contains(&name.domain()))?;
        let domain = rules.domains.get(assize_wire::LogicVersion { domain: name.domain(), version })?;
        let (timers, mut answer) = (domain.timers()?, None);
        let call = DomainCall::outside_log(Purpose::Timer, name.domain(), &[]);
        if !rules.guard.call(&call, &mut || answer = ask(timers)) {
            self.trouble.get_or_insert_with(|| TimerTrouble::of(name, state, true, rules));
        }
        answer
    }
}

const LOADED_TOGETHER: usize = 512;
const LISTED_MAX: usize = 1000;

/// A timer that was fired is fired again after this long, if it is still due. A slot takes far less.
const PAUSE_NS: u64 = 250_000_000;
const PAUSE_NS_MAX: u64 = 3_600_000_000_000;

/// The operator hears of a timer that was fired so often in vain: after about eight seconds.
const TRIES_TOLD: u8 = 5;

#[cfg(test)]
mod tests {
    use assize_wire::LogicVersion;

    use super::*;

    #[test]
    fn t4_a_timer_that_has_failed_fires_at_once_under_new_rules() {
        let domain_of = |record: u32| Some(DomainId(record as u16));
        let mut logic = LogicVersions::NONE;
        let mut index = TimerIndex::default();
        for record in [1, 2] {
            logic.set(LogicVersion { domain: DomainId(record as u16), version: 1 });
            index.end_pauses(&logic, domain_of);
        }
        for record in [1, 2] {
            index.put(
                record,
                Some(Timer { paused_until: PAUSE_NS_MAX, tries: 14, ..Timer::new(StreamTime(5), false) }),
            );
        }
        index.end_pauses(&logic, domain_of);
        assert_eq!(index.wait_ns(StreamTime(9), 0), PAUSE_NS_MAX);
        logic.set(LogicVersion { domain: DomainId(2), version: 2 });
        index.end_pauses(&logic, domain_of);
        assert_eq!(index.wait_ns(StreamTime(9), 0), 0);
        assert_eq!([1, 2].map(|record| index.of_record[&record].tries), [14, 0]);
        index.check_invariants();
    }
}
