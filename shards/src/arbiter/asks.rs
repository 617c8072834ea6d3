//! The asker's side of asks (W9 to W13): a stripe with keys that other shards own.
//!
//! Such a stripe is examined as if every key were new, and each key becomes a *question* to the *slice* of the shard
//! that owns it. The slices' *verdicts* then overrule the steps. A [`Seen`] of such a stripe names a question.
//! Composing notes in it how the event has ended, and the questions go back to the slices as *endings*.
//!
//! Invariants:
//! * it waits only for slices that it asks, and only those have questions;
//! * the questions to a slice are in the order of their events;
//! * each key that the asker has recorded has a question that says so.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_wire::canary::{self, Canary};
use assize_wire::{EventKey, ShardId, Slot};

use super::rules::Rules;
use super::sheet::{Decision, Sheet, Unrun};
use super::stripe::shards_in;
use crate::warden::{Ask, Question, Ruling, Seen};

/// The asks of one stripe.
pub(crate) struct Asks {
    /// A bit for each slice that it asks, and for each of those whose verdict has not come.
    slices: u64,
    awaited: u64,
    /// The events of all slots before its own, by its shard's count.
    events_before: u64,
    questions: Questions,
    recorder: Recorder,
}

/// What a shard knows when it begins a stripe that asks.
#[derive(Clone, Copy)]
pub(crate) struct Asking {
    /// A bit for each slice that it asks.
    pub(crate) slices: u64,
    /// Whether each of them surely has room for all keys of the slot (W13).
    pub(crate) has_room_for_keys: bool,
    /// The events of all slots before its own.
    pub(crate) events_before: u64,
}

/// Who decides whether a new key finds room in its slice.
enum Recorder {
    /// Each slice does, because it surely has room. Its verdict is final.
    Slices,
    /// The asker does, for all events once the verdicts have come.
    Asker(NewKeys),
    /// The asker does, for each event when the one before it has run, because the stripe has carriers (K34).
    SerialAsker(NewKeys),
}

/// By slice, the buffer that goes out as the ask, comes back as the verdict, and goes out again as the endings.
struct Questions(Vec<Ask>);

/// The keys that the asker records in the slices' stead.
#[derive(Default)]
struct NewKeys {
    /// By event, its question if it has one.
    by_index: Vec<Option<Seen>>,
    recorded: BTreeMap<EventKey, Seen>,
    /// An event has met a full slice. No later one may overtake it, whichever slice its key has.
    is_cut: bool,
}

impl Asks {
    /// Those of a stripe of so many events, before any is examined.
    pub(super) fn new(asking: Asking, slot: Slot, events: u32, has_carriers: bool) -> Asks {
        let Asking { slices, has_room_for_keys, events_before } = asking;
        let recorder = if has_carriers {
            Recorder::SerialAsker(NewKeys::default())
        } else if has_room_for_keys {
            Recorder::Slices
        } else {
            Recorder::Asker(NewKeys::default())
        };
        let is_sure = matches!(recorder, Recorder::Slices);
        let expected = (events + events / 8) / slices.count_ones();
        let ask_of = |slice: u32| {
            let capacity = if slices >> slice & 1 == 1 { expected as usize } else { 0 };
            Ask { slot, is_sure, questions: Vec::with_capacity(capacity), free: 0 }
        };
        let questions = Questions((0..=slices.ilog2()).map(ask_of).collect());
        Asks { slices, awaited: slices, events_before, questions, recorder }
    }

    /// Whether each event is decided only when the one before it has run (`carriers.rs`).
    pub(super) fn is_serial(&self) -> bool {
        matches!(self.recorder, Recorder::SerialAsker(_))
    }

    pub(super) fn has_slice(&self, slice: ShardId) -> bool {
        self.slices >> slice.0 & 1 == 1
    }

    pub(super) fn has_all_verdicts(&self) -> bool {
        self.awaited == 0
    }

    /// Adds the question for the next event.
    #[inline(always)]
    pub(super) fn push(&mut self, slice: ShardId, question: Question) -> Seen {
        let questions = &mut self.questions.0[usize::from(slice.0)].questions;
        let seen = seen_at(slice.0.into(), questions.len());
        questions.push(question);
        if let Some(new_keys) = self.recorder.new_keys() {
            new_keys.by_index.resize(question.index as usize, None);
            new_keys.by_index.push(Some(seen));
        }
        seen
    }

    /// Gives away the buffer of each slice: after the examination as the ask, and after composing as the endings.
    pub(crate) fn take_buffers(&mut self) -> impl Iterator<Item = (ShardId, Box<Ask>)> {
        let buffers = &mut self.questions.0;
        shards_in(self.slices, buffers.len() as u16)
            .map(|slice| (ShardId(slice as u16), Box::new(core::mem::take(&mut buffers[slice]))))
    }

    /// Takes a verdict. Returns the count of all events up to which that slice surely has room: each event since this
    /// stripe's slot may have taken one of the free places, and no more (W13).
    pub(crate) fn take_verdict(&mut self, from: ShardId, verdict: Ask) -> u64 {
        assert!(self.awaited >> from.0 & 1 == 1, "shard {from} gives a verdict that nobody waits for");
        self.awaited ^= 1 << from.0;
        let room_until = self.events_before + verdict.free;
        self.questions.0[usize::from(from.0)] = verdict;
        room_until
    }

    /// All verdicts have come. They overrule the steps whose keys are not new after all.
    pub(super) fn apply_verdicts(&mut self, rules: &Rules, sheet: &mut Sheet) {
        match self.recorder {
            Recorder::Slices => self.questions.apply_final(sheet),
            Recorder::Asker(_) => {
                for index in 0..sheet.steps.len() {
                    if let Some(seen) = self.decide_key(index, rules, sheet) {
                        self.record(seen);
                    }
                }
            }
            Recorder::SerialAsker(_) => {}
        }
    }

    /// Decides an event's key in the slices' stead, after all events before it. Returns the key if it is to be
    /// recorded.
    pub(super) fn decide_key(&mut self, index: usize, rules: &Rules, sheet: &mut Sheet) -> Option<Seen> {
        let new_keys = self.recorder.new_keys().expect("the slices decide");
        let seen = (*new_keys.by_index.get(index)?)?;
        let question = self.questions.get(seen);
        let key = question.entry.key();
        let has_same_body =
            |first: Seen| question.bodies.iter().any(|body| self.questions.get(first).entry.has_body(*body));
        let why = match (question.ruling, new_keys.recorded.get(&key).copied()) {
            (Ruling::Duplicate, _) => Unrun::Duplicate(seen),
            (_, Some(first)) if has_same_body(first) => Unrun::Duplicate(first),
            (Ruling::Conflict, _) | (_, Some(_)) => Unrun::Conflict,
            (Ruling::Unfit, _) => return None,
            (Ruling::Expired, _) => Unrun::Expired,
            _ if !new_keys.is_cut && self.questions.0[slice_of(seen)].free > 0 => return Some(seen),
            // T6: the event of a timer runs without a place for its key.
            _ if rules.routing.is_timer_key(key) && sheet.steps[index].decision == Decision::Run(seen) => {
                sheet.steps[index].decision = Decision::RunUnrecorded;
                return None;
            }
            _ => {
                new_keys.is_cut = !canary::armed(Canary::FullOvertaken);
                Unrun::Full
            }
        };
        sheet.overrule(index, why);
        None
    }

    /// A key that [`Asks::decide_key`] has returned takes its place in the slice.
    pub(super) fn record(&mut self, seen: Seen) {
        self.questions.0[slice_of(seen)].free -= 1;
        let question = self.questions.get_mut(seen);
        question.ruling = Ruling::Recorded;
        self.recorder.new_keys().expect("the slices record").recorded.insert(question.entry.key(), seen);
    }

    /// The question for a key, and the shard that owns the key.
    #[inline(always)]
    pub(super) fn question(&mut self, seen: Seen) -> (&mut Question, ShardId) {
        (self.questions.get_mut(seen), ShardId(slice_of(seen) as u16))
    }

    /// Panics when a promise at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        assert_eq!(self.awaited & !self.slices, 0, "it waits for a slice that it does not ask");
        for (slice, ask) in (0..).map(ShardId).zip(&self.questions.0) {
            assert!(self.has_slice(slice) || ask.questions.is_empty(), "slice {slice} is not asked");
            let is_in_order = ask.questions.is_sorted_by(|question, next| question.index < next.index);
            assert!(is_in_order, "the questions to slice {slice} are out of order");
        }
        if let Recorder::Asker(new_keys) | Recorder::SerialAsker(new_keys) = &self.recorder {
            for (key, seen) in &new_keys.recorded {
                let question = self.questions.get(*seen);
                assert!(question.entry.key() == *key && question.ruling == Ruling::Recorded, "{question:?}");
            }
        }
    }
}

impl Recorder {
    #[inline(always)]
    fn new_keys(&mut self) -> Option<&mut NewKeys> {
        match self {
            Recorder::Slices => None,
            Recorder::Asker(new_keys) | Recorder::SerialAsker(new_keys) => Some(new_keys),
        }
    }
}

impl Questions {
    fn get(&self, seen: Seen) -> &Question {
        &self.0[slice_of(seen)].questions[place_of(seen)]
    }

    #[inline(always)]
    fn get_mut(&mut self, seen: Seen) -> &mut Question {
        &mut self.0[slice_of(seen)].questions[place_of(seen)]
    }

    /// Applies the verdicts of slices that have recorded the new keys themselves.
    fn apply_final(&self, sheet: &mut Sheet) {
        for (slice, ask) in self.0.iter().enumerate() {
            for (place, question) in ask.questions.iter().enumerate() {
                let why = match question.ruling {
                    Ruling::Recorded | Ruling::Unfit => continue,
                    Ruling::Fit => panic!("slice {slice} has not ruled on event {}", question.index),
                    Ruling::Duplicate => Unrun::Duplicate(seen_at(slice, place)),
                    Ruling::Repeat(first) => Unrun::Duplicate(seen_at(slice, first.into())),
                    Ruling::Conflict => Unrun::Conflict,
                    Ruling::Expired => Unrun::Expired,
                };
                sheet.overrule(question.index as usize, why);
            }
        }
    }
}

/// Names the question at this place of the ask to a slice.
fn seen_at(slice: usize, place: usize) -> Seen {
    Seen((slice as u64) << 32 | place as u64)
}

fn slice_of(seen: Seen) -> usize {
    (seen.0 >> 32) as usize
}

fn place_of(seen: Seen) -> usize {
    seen.0 as u32 as usize
}
