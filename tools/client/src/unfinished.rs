//! What a client has not finished: events and reads, with their deadlines and retry times.

use std::cmp::{self, Reverse};
use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, BinaryHeap, HashMap, VecDeque};
use std::num::NonZeroU64;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use assize_wire::message::EntityRef;
use assize_wire::{EventKey, ShardId, Slot, StreamTime};
use smallvec::SmallVec;

use crate::by_ticket::ByTicket;
use crate::clock::Tick;
use crate::event::EntityRead;

/// Every event passes several of these tables, so they use a fast hash.
pub(super) type Map<K, V> = HashMap<K, V, ahash::RandomState>;

/// Most events have one or two neighbours, which need no allocation.
pub(super) type Tickets = SmallVec<[u64; 2]>;

/// One event without an answer. While any copy of it may still be evaluated its bytes do not change: a retry is the
/// same key with the same bytes.
#[derive(Debug)]
pub(super) struct PendingEvent {
    pub key: EventKey,
    pub deadline: StreamTime,
    /// The deadline stays: the caller gave it or has asked for it, or such an event was sent behind this one.
    pub deadline_known: AtomicBool,
    /// The library drew the key: nobody else has it.
    pub key_drawn: bool,
    /// It counts in the table of shared keys.
    pub shares_key: bool,
    /// Until then an event whose deadline the library chose may be given another one.
    pub lives_until: Tick,
    /// Until then an answer is waited for.
    pub give_up_at: Tick,
    /// The shard that owns its key.
    pub shard: ShardId,
    /// The shard to whose core it is sent. Events that keep their order share that.
    pub via: ShardId,
    pub bytes: Vec<u8>,
    /// Above 0 it is a transaction of so many events, which follow its head in `bytes`.
    pub members: u32,
    /// How often it was told to come back; sets the wait.
    pub attempts: u32,
    /// How often it was sent with these bytes, and may have been admitted.
    pub copies: u32,
    /// So many of those heard `busy`: they took no effect.
    pub busy_copies: u32,
    /// It had other bytes before, of which a copy may still be refused.
    pub renewed: bool,
    /// What was known when it was first sent.
    pub first_sent: FirstSent,
    /// The caller says that copies may have left from this time on, which this client has not counted.
    pub since: Option<StreamTime>,
    /// Earlier events of its request that are not decided and after which it must come.
    pub after: Tickets,
    /// Later ones that must come after it.
    pub followers: Tickets,
    /// It is in no queue: it waits until one of `after` is done with.
    pub parked: bool,
    /// One of those before it may still take effect: it is not sent any more.
    pub stranded: bool,
    /// One of those before it heard `full`.
    pub behind_full: bool,
    /// The number of its sequence, if later calls may add to that.
    pub sequence: Option<NonZeroU64>,
    /// The last request in which it was sent.
    pub request: u64,
}

/// What an event is that the log found too late, or too early, for its deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expired {
    /// It did not take effect and never will.
    ForGood,
    /// It may have taken effect, or may still.
    Open,
}

impl PendingEvent {
    /// Whether the leader turned it away behind an event that heard `full` (N17), and no copy of it can have run. Only
    /// a drawn key allows that proof: the caller may have sent its own key before.
    pub(super) fn is_cut_off_by_full(&self) -> bool {
        self.behind_full
            && self.key_drawn
            && !self.renewed
            && self.copies > 0
            && self.copies == self.busy_copies
    }

    /// Whether the deadlines let `later` stand behind it in one request (N18). The log judges equal ones alike. Others
    /// must not let it refuse this event and run the later one:
    /// * This deadline may pass first. That is unlikely if it is far away. It then stays passed, because nobody sets it
    ///   anew: see [`Pending::fix_deadlines_before`].
    /// * This deadline may lie more than a TTL ahead. A copy could run once it does not, so the log must rule that out.
    fn may_be_followed_by(&self, later: &PendingEvent, safe: &RangeInclusive<StreamTime>) -> bool {
        let is_fixed = |event: &PendingEvent| event.deadline_known.load(Ordering::Relaxed);
        match self.deadline.cmp(&later.deadline) {
            cmp::Ordering::Equal => true,
            _ if !is_fixed(self) && !is_fixed(later) => false,
            cmp::Ordering::Less => self.deadline >= *safe.start(),
            cmp::Ordering::Greater => self.deadline <= *safe.end(),
        }
    }

    /// Gives an event that was never sent another key.
    pub(super) fn rekey(&mut self, key: EventKey, shard: ShardId) {
        (self.key, self.shard) = (key, shard);
        self.bytes[..size_of::<EventKey>()].copy_from_slice(&key.0.to_le_bytes());
    }

    /// A slot of this time found it expired.
    ///
    /// That proves nothing where other copies may be under way:
    /// 1. Its deadline lay more than a TTL ahead. Another copy may run once it does not.
    /// 2. It took effect a TTL ago, and its key is forgotten.
    pub(super) fn after_expired(&self, time: StreamTime, ttl_ns: u64) -> Expired {
        let remembered_until = self.first_sent.time.0.saturating_add(ttl_ns - ttl_ns / FORGOTTEN_PART);
        let proven = time >= self.deadline && time.0 < remembered_until;
        let is_sure = match self.since {
            Some(since) => proven && time.0 < since.0.saturating_add(ttl_ns - ttl_ns / SINCE_AHEAD_PART),
            None => proven || self.copies == 1,
        };
        if is_sure { Expired::ForGood } else { Expired::Open }
    }

    /// Whether a duplicate of what stands in this slot is one of the event itself, sent again.
    pub(super) fn is_own_duplicate(&self, first: Slot) -> bool {
        self.key_drawn || (self.copies > 1 && self.first_sent.decided.is_some_and(|decided| first > decided))
    }

    /// Whether it may be given another deadline, once no copy can run any more.
    pub(super) fn may_be_renewed(&self, now: Tick) -> bool {
        now < self.lives_until && !self.deadline_known.load(Ordering::Relaxed)
    }
}

/// The client's clock may be wrong by this part of the TTL when it judges whether a key is remembered.
const FORGOTTEN_PART: u64 = 16;

/// The clock that gave `since` may have been ahead by this part of the TTL. Nobody can correct that afterwards.
const SINCE_AHEAD_PART: u64 = 4;

/// What a client knows when it first sends an event.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FirstSent {
    pub at: Tick,
    /// Stream time, or less: the event is in no slot before it.
    pub time: StreamTime,
    /// A slot that was decided, if one is known: the event is in none up to this one.
    pub decided: Option<Slot>,
}

/// One read without all of its states.
#[derive(Debug)]
pub(super) struct PendingRead {
    /// The event of a query, or nothing.
    pub query: Vec<u8>,
    pub entities: Vec<EntityRef>,
    pub states: Vec<EntityRead>,
    pub seen: Vec<bool>,
    pub missing: usize,
    pub attempts: u32,
}

impl PendingRead {
    pub(super) fn new(entities: Vec<EntityRef>) -> PendingRead {
        let count = entities.len();
        PendingRead {
            query: Vec::new(),
            entities,
            states: vec![EntityRead::default(); count],
            seen: vec![false; count],
            missing: count,
            attempts: 0,
        }
    }

    /// Forgets partial states: they may hold at another slot than those of the next attempt.
    pub(super) fn restart(&mut self) {
        self.seen.fill(false);
        self.missing = self.entities.len();
    }
}

/// Something to be sent: an event or a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Job {
    Event(u64),
    Read(u64),
}

/// Events by ticket, reads by number. An id in a queue or a heap whose entry here is gone is skipped.
#[derive(Debug, Default)]
pub(super) struct Pending {
    pub events: ByTicket<PendingEvent>,
    pub reads: HashMap<u64, PendingRead>,
    /// The last event under each key. Those that are done with leave in bulk.
    last_of_key: Map<EventKey, u64>,
    /// The keys that several of `events` have, or had.
    shared_keys: Map<EventKey, KeyUse>,
    /// Events that were done with before some of those that they came after. Whatever follows one of them later must
    /// still come after these.
    overtaken: Map<u64, Tickets>,
    /// Sequences of which an event has ended without a decision. No later one of theirs may be sent.
    pub broken: BTreeSet<NonZeroU64>,
    give_ups: BinaryHeap<Reverse<(Tick, u64)>>,
    retries: BinaryHeap<Reverse<(Tick, Job)>>,
}

/// Whether an event may be written into a request now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Turn {
    Now,
    /// One that it must come after is not decided.
    Later,
    Never,
}

/// Who uses a key at the moment.
#[derive(Clone, Copy, Debug, Default)]
struct KeyUse {
    events: u32,
    /// One of them was told that it is the first submission.
    told_first: bool,
}

impl Pending {
    /// Whether an event may stand in this request, behind those that are there. One that it must come after is
    /// decided, or stands before it and cannot take effect after it: a replica takes a request's events of a shard in
    /// their order, or all if it keeps the request whole. The log refuses no `safe` deadline.
    pub(super) fn turn_of(
        &self,
        event: &PendingEvent,
        request: u64,
        is_whole: bool,
        safe: &RangeInclusive<StreamTime>,
    ) -> Turn {
        let goes_before = |before: &u64| {
            self.events.get(*before).is_none_or(|before| {
                before.request == request
                    && (is_whole || before.shard == event.shard)
                    && before.may_be_followed_by(event, safe)
            })
        };
        match event.stranded {
            true => Turn::Never,
            false if event.after.iter().all(goes_before) => Turn::Now,
            false => Turn::Later,
        }
    }

    /// This event is sent behind those that it must come after. If its deadline stays, theirs do too: one that was set
    /// anew would let them take effect after it (N18).
    pub(super) fn fix_deadlines_before(&self, ticket: u64) {
        let Some(sent) = self.events.get(ticket).filter(|sent| sent.deadline_known.load(Ordering::Relaxed))
        else {
            return;
        };
        let mut earlier = sent.after.clone();
        while let Some(ticket) = earlier.pop() {
            if let Some(event) = self.events.get(ticket)
                && !event.deadline_known.swap(true, Ordering::Relaxed)
            {
                earlier.extend_from_slice(&event.after);
            }
        }
    }

    /// Whether a later event may still have to wait because of this one.
    pub(super) fn is_open(&self, ticket: u64) -> bool {
        self.events.get(ticket).is_some() || self.overtaken.contains_key(&ticket)
    }

    /// Makes a new event come after `other`, or after what that one left undecided.
    pub(super) fn put_after(&mut self, ticket: u64, event: &mut PendingEvent, other: u64) {
        let (mut next, mut more) = (Some(other), Vec::new());
        while let Some(other) = next {
            match self.events.get_mut(other) {
                Some(before) if before.followers.last() == Some(&ticket) => {}
                Some(before) => {
                    before.followers.push(ticket);
                    event.after.push(other);
                }
                None => more.extend(self.overtaken.get(&other).into_iter().flatten()),
            }
            next = more.pop();
        }
    }

    /// An event was written into a request. Those that wait for it and go its way may follow it there.
    pub(super) fn unpark_followers(&mut self, ticket: u64, queue: &mut VecDeque<u64>) {
        let mut at = 0;
        while let Some(sent) = self.events.get(ticket)
            && let Some(&follower) = sent.followers.get(at)
        {
            let via = sent.via;
            if let Some(event) = self.events.get_mut(follower)
                && event.via == via
                && std::mem::take(&mut event.parked)
            {
                queue.push_back(follower);
            }
            at += 1;
        }
    }

    /// An event heard `full`: those that follow it learn why they are stranded.
    pub(super) fn note_full(&mut self, ticket: u64) {
        let followers: Tickets = self.events.get(ticket).map(|it| it.followers.clone()).unwrap_or_default();
        for follower in followers {
            if let Some(event) = self.events.get_mut(follower) {
                event.behind_full = true;
            }
        }
    }

    /// An event was removed. Returns those that waited for it and may be sent now, or given up if it was not `decided`.
    ///
    /// They come after what it had to come after, too. An invalid event is answered at once, while one before it may
    /// still be under way.
    pub(super) fn free_followers(&mut self, ticket: u64, removed: &PendingEvent, decided: bool) -> Tickets {
        self.broken.extend(removed.sequence.filter(|_| !decided));
        if !removed.after.is_empty() && decided {
            self.overtaken.insert(ticket, removed.after.clone());
        }
        let mut freed = Tickets::new();
        for follower in &removed.followers {
            let Some(event) = self.events.get_mut(*follower) else { continue };
            event.after.retain(|before| *before != ticket);
            event.stranded |= !decided;
            if std::mem::take(&mut event.parked) {
                freed.push(*follower);
            }
            let inherited = removed.after.iter().filter(|before| !event.after.contains(before));
            let inherited: Tickets = inherited.copied().collect();
            event.after.extend_from_slice(&inherited);
            for before in inherited {
                if let Some(before) = self.events.get_mut(before) {
                    before.followers.push(*follower);
                }
            }
        }
        freed
    }

    /// Whether this event is the first submission of its key, of those that are under way: only one is told so.
    pub(super) fn take_first(&mut self, ticket: u64) -> bool {
        self.events.get(ticket).is_some_and(|event| {
            let shared = event.shares_key.then(|| self.shared_keys.get_mut(&event.key)).flatten();
            shared.is_none_or(|key| !std::mem::replace(&mut key.told_first, true))
        })
    }

    pub(super) fn insert_event(&mut self, ticket: u64, mut event: PendingEvent) {
        if let Some(last) = self.last_of_key.insert(event.key, ticket) {
            if let Some(other) = self.events.get_mut(last).filter(|other| !other.shares_key) {
                other.shares_key = true;
                self.shared_keys.entry(event.key).or_default().events += 1;
            }
            if let Some(key) = self.shared_keys.get_mut(&event.key) {
                (key.events, event.shares_key) = (key.events + 1, true);
            }
        }
        self.give_ups.push(Reverse((event.give_up_at, ticket)));
        self.events.push(ticket, event);
    }

    /// Forgets an event; the caller learned its fate or gave it up.
    pub(super) fn remove_event(&mut self, ticket: u64) -> Option<PendingEvent> {
        let removed = self.events.remove(ticket);
        if let Some(event) = removed.as_ref().filter(|event| event.shares_key)
            && let Entry::Occupied(mut key) = self.shared_keys.entry(event.key)
        {
            key.get_mut().events -= 1;
            if key.get().events == 0 {
                key.remove();
            }
        }
        // Answered events leave their entries behind; clear them before they outnumber the living.
        if self.give_ups.len() > 2 * self.events.len() + 8192 {
            let events = &self.events;
            self.give_ups.retain(|Reverse((_, ticket))| events.get(*ticket).is_some());
            let shared = &self.shared_keys;
            self.last_of_key.retain(|key, ticket| events.get(*ticket).is_some() || shared.contains_key(key));
            self.overtaken.retain(|ticket, _| *ticket > events.floor());
        }
        removed
    }

    /// A job was told to come back: after `hint`, or later if it was told so before.
    pub(super) fn retry_later(&mut self, job: Job, now: Tick, hint: Duration, min: Duration, max: Duration) {
        let attempts = match job {
            Job::Event(ticket) => self.events.get_mut(ticket).map(|event| &mut event.attempts),
            Job::Read(read) => self.reads.get_mut(&read).map(|read| &mut read.attempts),
        };
        let Some(attempts) = attempts else { return };
        let backoff = min.saturating_mul(1 << (*attempts).min(16)).min(max);
        *attempts += 1;
        self.retries.push(Reverse((now.after(hint.max(backoff)), job)));
    }

    /// The next job whose wait is over.
    pub(super) fn pop_retry(&mut self, now: Tick) -> Option<Job> {
        let Reverse((at, job)) = *self.retries.peek()?;
        (at <= now).then(|| {
            self.retries.pop();
            job
        })
    }

    /// The next event that is not waited for any longer.
    pub(super) fn pop_given_up(&mut self, now: Tick) -> Option<u64> {
        while let Some(Reverse((give_up_at, ticket))) = self.give_ups.peek().copied() {
            if give_up_at > now {
                return None;
            }
            self.give_ups.pop();
            if self.events.get(ticket).is_some() {
                return Some(ticket);
            }
        }
        None
    }

    /// When the next wait is over, and when the next event is given up.
    pub(super) fn next(&self) -> Tick {
        let retry = self.retries.peek().map_or(Tick::NEVER, |Reverse((at, _))| *at);
        self.give_ups.peek().map_or(retry, |Reverse((at, _))| retry.min(*at))
    }
}
