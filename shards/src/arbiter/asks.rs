//! The asker's side of asks (W9 to W13). Its stripe is examined as if every key were new, and the verdicts then
//! overrule that. A [`Seen`] of such a stripe names a question, in which composing notes how the event ended.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_wire::canary::{self, Canary};
use assize_wire::outcome::{Origin, Status};
use assize_wire::{EventKey, ShardId, Slot, StreamTime};

use super::plan::{Decision, Step, Unrun};
use super::{Rules, homes_in};
use crate::warden::{Ask, Entry, First, Question, Ruling, Seen, Warden};

/// The asks of one stripe.
#[derive(Default)]
pub(crate) struct Asks {
    /// Whom it asks; 0 if it does not.
    pub(crate) slices: u64,
    /// Those whose verdicts have not come.
    pub(super) awaited: u64,
    /// The events of all slots before its own, by its shard's count.
    pub(crate) events_before: u64,
    is_sure: bool,
    /// It has carriers, so each event is decided only when the one before it has run (K34).
    pub(super) is_serial: bool,
    by_slice: Vec<Ask>,
    /// Unless it is sure: the question of each event that has one, the keys that it has recorded, and whether one has
    /// met a full slice.
    by_index: Vec<Option<Seen>>,
    recorded: BTreeMap<EventKey, Seen>,
    is_cut: bool,
}

impl Asks {
    pub(super) fn new(slot: Slot, slices: u64, events: u32, has_room: bool, is_serial: bool) -> Asks {
        let (is_sure, share) = (has_room && !is_serial, (events + events / 8) / slices.count_ones());
        let ask = |slice: u32| {
            let questions = Vec::with_capacity(if slices >> slice & 1 == 1 { share as usize } else { 0 });
            Ask { slot, is_sure, questions, free: 0 }
        };
        Asks {
            slices,
            awaited: slices,
            is_sure,
            is_serial,
            by_slice: (0..=slices.ilog2()).map(ask).collect(),
            ..Asks::default()
        }
    }

    #[inline(always)]
    pub(super) fn push(&mut self, slice: ShardId, question: Question) -> Seen {
        let questions: &mut Vec<Question> = &mut self.by_slice[usize::from(slice.0)].questions;
        let seen: Seen = seen_at(slice.0.into(), questions.len());
        questions.push(question);
        if !self.is_sure {
            self.by_index.resize(question.index as usize, None);
            self.by_index.push(Some(seen));
        }
        seen
    }

    /// The buffer for each slice: first as the ask, and at last as the endings.
    pub(crate) fn take(&mut self) -> Vec<(ShardId, Box<Ask>)> {
        let slices = homes_in(self.slices, self.by_slice.len() as u16);
        slices
            .map(|slice| (ShardId(slice as u16), Box::new(core::mem::take(&mut self.by_slice[slice]))))
            .collect()
    }

    pub(crate) fn take_verdict(&mut self, from: ShardId, verdict: Ask) {
        assert!(self.awaited >> from.0 & 1 == 1, "shard {from} gives a verdict that nobody waits for");
        self.awaited ^= 1 << from.0;
        self.by_slice[usize::from(from.0)] = verdict;
    }

    /// All verdicts have come.
    pub(super) fn apply(&mut self, rules: &Rules, steps: &mut [Step], unrun: &mut Vec<Stopped>) {
        if !self.is_sure {
            let now: usize = if self.is_serial { 0 } else { steps.len() };
            for index in 0..now {
                if let Some(seen) = self.decide(index, rules, steps, unrun) {
                    self.record(seen);
                }
            }
            return;
        }
        for (slice, ask) in self.by_slice.iter().enumerate() {
            for (at, question) in ask.questions.iter().enumerate() {
                let why: Unrun = match question.ruling {
                    Ruling::Recorded | Ruling::Unfit => continue,
                    Ruling::Fit => panic!("slice {slice} has not ruled on event {}", question.index),
                    Ruling::Duplicate => Unrun::Duplicate(seen_at(slice, at)),
                    Ruling::Repeat(first) => Unrun::Duplicate(seen_at(slice, first.into())),
                    Ruling::Conflict => Unrun::Conflict,
                    Ruling::Expired => Unrun::Expired,
                };
                overrule(&mut steps[question.index as usize..], why, unrun);
            }
        }
    }

    /// Decides an event's key in the slices' stead, after all events before it. Returns the key if it is new.
    pub(super) fn decide(
        &mut self,
        index: usize,
        rules: &Rules,
        steps: &mut [Step],
        unrun: &mut Vec<Stopped>,
    ) -> Option<Seen> {
        let seen: Seen = (*self.by_index.get(index)?)?;
        let Question { entry, bodies, ruling, .. } = *self.question(seen);
        let is_same = |first: Entry| bodies.iter().any(|body| first.has_body(*body));
        let why: Unrun = match (ruling, self.recorded.get(&entry.key()).copied()) {
            (Ruling::Duplicate, _) => Unrun::Duplicate(seen),
            (_, Some(first)) if is_same(self.question(first).entry) => Unrun::Duplicate(first),
            (Ruling::Conflict, _) | (_, Some(_)) => Unrun::Conflict,
            (Ruling::Unfit, _) => return None,
            (Ruling::Expired, _) => Unrun::Expired,
            _ if !self.is_cut && self.by_slice[slice_of(seen)].free > 0 => return Some(seen),
            // T6: the event of a timer runs without a place for its key.
            _ if rules.routing.is_timer_key(entry.key())
                && steps[index].decision == Decision::Evaluate(seen) =>
            {
                steps[index].decision = Decision::Next;
                return None;
            }
            _ => {
                self.is_cut = !canary::armed(Canary::FullOvertaken);
                Unrun::Full
            }
        };
        overrule(&mut steps[index..], why, unrun);
        None
    }

    pub(super) fn record(&mut self, seen: Seen) {
        self.by_slice[slice_of(seen)].free -= 1;
        self.question(seen).ruling = Ruling::Recorded;
        let key: EventKey = self.question(seen).entry.key();
        self.recorded.insert(key, seen);
    }

    /// Panics when a question lies with the wrong slice or out of order, or a recorded key has none.
    pub(super) fn check_invariants(&self) {
        assert_eq!(self.awaited & !self.slices, 0, "it waits for a slice that it does not ask");
        for (slice, ask) in self.by_slice.iter().enumerate() {
            assert!(self.slices >> slice & 1 == 1 || ask.questions.is_empty(), "slice {slice} is not asked");
            assert!(ask.questions.is_sorted_by(|a, b| a.index < b.index), "the questions to slice {slice}");
        }
        for (key, seen) in &self.recorded {
            let question = &self.by_slice[slice_of(*seen)].questions[seen.0 as u32 as usize];
            assert!(question.entry.key() == *key && question.ruling == Ruling::Recorded, "{question:?}");
        }
    }

    #[inline(always)]
    fn question(&mut self, seen: Seen) -> &mut Question {
        &mut self.by_slice[slice_of(seen)].questions[seen.0 as u32 as usize]
    }
}

/// Of a transaction that is not evaluated: why, its count, and the member that is to blame.
pub(super) type Stopped = (Unrun, u16, Option<u16>);

fn seen_at(slice: usize, at: usize) -> Seen {
    Seen((slice as u64) << 32 | at as u64)
}

fn slice_of(seen: Seen) -> usize {
    (seen.0 >> 32) as usize
}

/// The first of these steps is not evaluated after all, nor are its members.
fn overrule(steps: &mut [Step], why: Unrun, unrun: &mut Vec<Stopped>) {
    steps[0].entities = 0;
    steps[0].decision = match (steps[0].decision, why) {
        (Decision::Begin { count, .. }, _) => {
            steps[1..=count.into()].iter_mut().for_each(|member| member.decision = Decision::Follows);
            unrun.push((why, count, None));
            Decision::Unrun(unrun.len() as u16 - 1)
        }
        (Decision::Unrun(at), _) => {
            unrun[usize::from(at)] = (why, unrun[usize::from(at)].1, None);
            Decision::Unrun(at)
        }
        (_, Unrun::Fault(seen)) => Decision::Fault(seen),
        (_, Unrun::Duplicate(seen)) => Decision::Duplicate(seen),
        (_, Unrun::Conflict) => Decision::Conflict,
        (_, Unrun::Full) => Decision::Full,
        (_, Unrun::Expired) => Decision::Expired,
        (_, Unrun::Invalid(reason)) => Decision::Invalid(reason),
    };
}

/// Where composing finds the entries of a stripe's keys.
pub(crate) enum Keys<'a> {
    Own(&'a mut Warden),
    Asked(&'a mut Asks),
}

impl Keys<'_> {
    /// See [`Warden::decide`].
    #[inline(always)]
    pub(super) fn decide(&mut self, seen: Seen, status: Status, reason: u16, response: &[u8], checked: bool) {
        match self {
            Keys::Own(warden) => warden.decide(seen, status, reason, response, checked),
            Keys::Asked(asks) => {
                Entry::decide(asks.question(seen).entry.words_mut(), status, reason, response, checked)
            }
        }
    }

    /// What a duplicate with this deadline, in a stripe of the shard `own`, is answered with.
    pub(super) fn first(&mut self, seen: Seen, own: ShardId, deadline: StreamTime) -> (First, Origin) {
        let (entry, slice): (Entry, ShardId) = match self {
            Keys::Own(warden) => (warden.entry(seen.0), own),
            Keys::Asked(asks) => (asks.question(seen).entry, ShardId(slice_of(seen) as u16)),
        };

        let shard: ShardId =
            if canary::armed(Canary::FirstShardForgotten) { own } else { entry.mark().unwrap_or(slice) };
        (entry.first(), Origin::new(own, shard, entry.had_another(deadline)))
    }
}
