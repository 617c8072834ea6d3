//! The Warden as one *slice* of all keys, which the stripes of any shard ask (W9 to W13).
//!
//! One buffer makes three trips: as the *ask*, as the *verdict* with a ruling for each key, and as the *endings*.
//!
//! An asker that knows that all its slices have room is *sure*. The slice then records new keys at once and goes on.
//! Otherwise it only says what it has, and judges nothing more until the endings say which keys to record.
//!
//! Invariant: `open` has the stripes that were judged and have not ended, in the order (slot, shard). They end in that
//! order, so keys are decided in the order of their numbers.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use assize_wire::canary::{self, Canary};
use assize_wire::{ShardId, Slot, StreamTime};

use super::{Entry, Look, Seen, Warden};
use crate::prefetch::{AHEAD, prefetch_stream};

/// What one stripe asks of one slice.
#[derive(Clone, Debug, Default)]
pub struct Ask {
    pub(crate) slot: Slot,
    pub(crate) is_sure: bool,
    pub(crate) questions: Vec<Question>,
    /// In a verdict: how many more keys the slice takes.
    pub(crate) free: u64,
}

/// One key of a stripe.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Question {
    /// What is recorded if the key is new. For a duplicate the verdict puts the first submission's here.
    pub(crate) entry: Entry,
    /// The hashes of its body under which it may be recorded (S9).
    pub(crate) bodies: [u64; 2],
    pub(crate) deadline: StreamTime,
    pub(crate) index: u32,
    pub(crate) ruling: Ruling,
}

/// What is known of a key. The asker begins with one of the first two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ruling {
    /// Its event may run.
    Fit,
    /// Its event is invalid, unless the key is live.
    Unfit,
    Recorded,
    Duplicate,
    /// It is a duplicate of the question at this place of the same ask.
    Repeat(u16),
    Conflict,
    Expired,
}

pub(crate) struct Slice {
    /// By asker, those that came before their turn.
    asks: Vec<VecDeque<Box<Ask>>>,
    judging: Option<Judged>,
    /// None stands for an own stripe that asks nobody.
    open: VecDeque<Option<Judged>>,
}

struct Judged {
    asker: ShardId,
    slot: Slot,
    is_sure: bool,
    /// The ask until its verdict leaves, and then its endings.
    ask: Option<Box<Ask>>,
    has_ended: bool,
    /// Questions that have their ruling.
    ruled: usize,
    /// The number of its first new entry, and the question of each.
    first: u64,
    recorded: Vec<u16>,
    /// Duplicates whose first submissions have not ended.
    undecided: Vec<(usize, Seen)>,
}

/// What the oldest open stripe has come to.
pub(crate) enum Settled {
    Verdict(ShardId, Box<Ask>),
    Ended(Slot),
}

impl Slice {
    pub(crate) fn new(shards: u16) -> Slice {
        Slice { asks: vec![VecDeque::new(); shards.into()], judging: None, open: VecDeque::new() }
    }

    pub(crate) fn take_ask(&mut self, from: ShardId, ask: Box<Ask>) {
        self.asks[usize::from(from.0)].push_back(ask);
    }

    /// The next ask of a shard, if it has come.
    pub(crate) fn ask_of(&self, asker: ShardId) -> Option<&Ask> {
        self.asks[usize::from(asker.0)].front().map(|ask| &**ask)
    }

    /// Whose ask it is in the middle of.
    pub(crate) fn judging(&self) -> Option<ShardId> {
        self.judging.as_ref().map(|judged| judged.asker)
    }

    /// Whether it waits to hear which keys of the last ask are recorded.
    pub(crate) fn is_held(&self) -> bool {
        matches!(self.open.back(), Some(Some(judged)) if !judged.is_sure)
    }

    /// An own stripe that asks nobody is examined.
    pub(crate) fn open_own(&mut self) {
        self.open.push_back(None);
    }

    /// Whether such a stripe may be composed: all keys before its own are decided.
    pub(crate) fn is_own_next(&self) -> bool {
        matches!(self.open.front(), Some(None))
    }

    pub(crate) fn close_own(&mut self, warden: &mut Warden) {
        assert!(self.is_own_next(), "W11: a stripe ends before an earlier one");
        self.open.pop_front();
        warden.release();
    }

    /// Rules on so many keys of the ask that the Warden is prepared for. Says how many they were, and gives the verdict
    /// if it may leave now.
    pub(crate) fn judge(
        &mut self,
        asker: ShardId,
        most: usize,
        warden: &mut Warden,
    ) -> (usize, Option<Box<Ask>>) {
        let mut judged: Judged = self.judging.take().unwrap_or_else(|| {
            let ask: Box<Ask> = self.asks[usize::from(asker.0)].pop_front().expect("it has come");
            assert_eq!(ask.slot, warden.slot, "W9: the ask of shard {asker}");
            Judged {
                asker,
                slot: ask.slot,
                is_sure: ask.is_sure,
                recorded: Vec::with_capacity(ask.questions.len()),
                ask: Some(ask),
                has_ended: false,
                ruled: 0,
                first: warden.next,
                undecided: Vec::new(),
            }
        });
        let mut ask: Box<Ask> = judged.ask.take().expect("its verdict has not left");
        let (from, all) = (judged.ruled, ask.questions.len());
        judged.ruled = all.min(from + most);
        for at in from..judged.ruled {
            prefetch_stream(&ask.questions, at + AHEAD);
            if let Some(later) = ask.questions.get(at + AHEAD) {
                warden.prefetch(warden.hash(later.entry.key()));
                warden.prefetch_oldest(AHEAD);
            }
            ask.questions[at].ruling = judged.rule(at, &mut ask.questions[at], warden);
        }
        ask.free = warden.capacity.checked_sub(warden.live_keys()).expect("W13: a sure ask finds room");
        judged.ask = Some(ask);
        if judged.ruled < all {
            self.judging = Some(judged);
            return (most, None);
        }
        let verdict =
            judged.ask.take_if(|_| judged.undecided.is_empty() || canary::armed(Canary::UndecidedTold));
        self.open.push_back(Some(judged));
        (all - from, verdict)
    }

    pub(crate) fn take_endings(&mut self, from: ShardId, endings: Box<Ask>) {
        let judged = self.open.iter_mut().flatten().find(|it| (it.asker, it.slot) == (from, endings.slot));
        let judged: &mut Judged = judged.expect("endings follow a verdict");
        (judged.ask, judged.has_ended) = (Some(endings), true);
    }

    /// Takes the oldest open stripe one step on, if it waits for nothing.
    #[inline]
    pub(crate) fn settle(&mut self, warden: &mut Warden) -> Option<Settled> {
        let judged: &mut Judged = self.open.front_mut()?.as_mut()?;
        let mut ask: Box<Ask> = judged.ask.take()?;
        if !judged.has_ended {
            judged.undecided.iter().for_each(|(at, seen)| ask.questions[*at].entry = warden.entry(seen.0));
            return Some(Settled::Verdict(judged.asker, ask));
        }
        judged.end(&ask, warden);
        self.open.pop_front();
        warden.release();
        Some(Settled::Ended(ask.slot))
    }

    /// Panics when the promise at the head of this file is broken.
    pub(crate) fn check_invariants(&self, warden: &Warden) {
        assert!(
            self.open.iter().flatten().is_sorted_by_key(|it| (it.slot, it.asker)),
            "W9: asks are out of order"
        );
        assert_eq!(
            self.open.len() + usize::from(self.judging.is_some()),
            warden.held.len(),
            "stripes that hold keys"
        );
    }
}

impl Judged {
    #[inline(always)]
    fn rule(&mut self, at: usize, question: &mut Question, warden: &mut Warden) -> Ruling {
        let (key, [own, other]) = (question.entry.key(), question.bodies);
        let hash: u64 = warden.hash(key);
        let look: Look = match warden.look(hash, key, own) {
            Look::Conflict => warden.look(hash, key, other),
            look => look,
        };
        match look {
            Look::Absent(_) if question.ruling == Ruling::Unfit => Ruling::Unfit,
            Look::Absent(_) if !warden.is_in_time(question.deadline) => Ruling::Expired,
            Look::Absent(_) if !self.is_sure => Ruling::Fit,
            Look::Absent(vacancy) => {
                warden.insert(vacancy, hash, question.entry);
                self.recorded.push(at as u16);
                Ruling::Recorded
            }
            Look::Conflict => Ruling::Conflict,
            Look::Duplicate(seen) if seen.0 >= self.first => {
                Ruling::Repeat(self.recorded[(seen.0 - self.first) as usize])
            }
            Look::Duplicate(seen) => {
                question.entry = warden.entry(seen.0);
                self.undecided.extend((!question.entry.is_decided()).then_some((at, seen)));
                Ruling::Duplicate
            }
        }
    }

    fn end(&self, endings: &Ask, warden: &mut Warden) {
        let recorded = endings.questions.iter().filter(|question| question.ruling == Ruling::Recorded);
        for (number, Question { entry, .. }) in (self.first..).zip(recorded) {
            if !self.is_sure {
                let hash: u64 = warden.hash(entry.key());
                let Look::Absent(vacancy) = warden.look(hash, entry.key(), 0) else {
                    panic!("{} is recorded twice", entry.key())
                };
                warden.insert(vacancy, hash, *entry);
            }
            *warden.words(number) = entry.words();
            warden.seal(number);
        }
    }
}
