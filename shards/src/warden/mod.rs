//! **Warden**: at most one evaluation of a key within the TTL of stream time (W1 to W3).
//!
//! A table of a fixed size, 66 bytes an entry all in: a ring of entries in arrival order, their checks, and an index of
//! ring positions. Arrival order is time order, so the expired entries are a prefix of the ring; which they are is
//! found by a search for where the live ones begin, and decided by stream time alone. Removing them physically is
//! another matter, done one entry an insert, when the ring is full; nothing that is answered depends on it.
//!
//! *Seen* is apart from *decided*: [`Warden::look`] and [`Warden::admit`] work before evaluation, from the event's
//! bytes and this table, so that the next stripes can be checked while this one waits for loans; [`Warden::decide`]
//! adds how
//! the event ended.
//!
//! The ring may be smaller than the capacity. Then its oldest keys turn *cold* and stay live on the disk (`cold.rs`),
//! and each stripe's keys are looked for there before it is examined (`recall.rs`).
//!
//! Invariants:
//! * `first <= next` and `live <= next`, and `next - first` is at most the ring's length;
//! * entries' times do not fall from `first` to `next`; those at or above `live` are younger than the TTL, and
//!   the others have been older;
//! * `next - live <= capacity`: a live entry is never evicted;
//! * a key has at most one index slot, and it points to the key's newest entry.

mod checks;
mod cold;
mod entry;
mod filter;
mod lifetime;
mod probe;
mod recall;
mod records;
mod saving;
mod slice;
mod table;
#[cfg(test)]
mod tests;

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use ahash::RandomState;
use assize_wire::canary::{self, Canary};
use assize_wire::outcome::Status;
use assize_wire::{EventKey, ShardId, Slot, StreamTime};

use checks::{Check, KeySum};
use cold::Cold;
pub use cold::{StoredTable, TablePiece};
pub(crate) use entry::Entry;
pub use entry::First;
use entry::{ENTRY_WORDS, RESPONSE_WORD, TIME_WORD};
pub use lifetime::KeyLifetime;
#[doc(hidden)]
pub use probe::{ProbedTable, probe_table};
use recall::{Held, Recall};
pub(crate) use recall::{Preparing, Sought};
pub use records::KeysAt;
use records::Reader;
pub(crate) use saving::KeyNumbers;
pub use saving::{KeysError, SavedKeys};
pub use slice::Ask;
pub(crate) use slice::{Question, Ruling, Settled, Slice};

use crate::budget::Budget;
use crate::grain::Grain;
use crate::index::{Glance, Index};
use crate::limits::warden_reserve;
use crate::prefetch::{AHEAD, prefetch, prefetch_stream};
use saving::Saving;

/// The table of one shard. Call order for a stripe: [`Warden::begin`], then for each event in order
/// [`Warden::look`] and, if it is absent and fit to run, [`Warden::admit`]; later [`Warden::decide`] for each admitted.
pub struct Warden {
    ring: Vec<[u64; ENTRY_WORDS]>,
    /// By ring position, of the entries that are decided.
    checks: Vec<Check>,
    /// Older keys turn cold, although the ring may have room for them (G50).
    hot_max: u64,
    sum: KeySum,
    index: Index,
    hasher: RandomState,
    cold: Cold,
    recall: Recall,
    /// Scratch of a look-up.
    probed_keys: Vec<(EventKey, u64)>,
    /// Of the stripes that were prepared and have not run, the oldest first.
    held: VecDeque<Held>,
    /// Reads cold keys that are to be digested, or written again.
    reader: Reader,
    /// Records that were read for the keys of stripes.
    pub(crate) records_read: u64,
    /// From version 8: the shard that new entries name (W12).
    pub(crate) marks: Option<ShardId>,
    lifetime: KeyLifetime,
    /// Entries below this number had expired when the TTL last changed.
    expired_before: u64,
    capacity: u64,
    slot: Slot,
    now: StreamTime,
    /// Number of the oldest entry in the ring. Entries are numbered as they arrive; see `position`.
    first: u64,
    /// Number of the oldest live entry.
    live: u64,
    /// Number of the next entry.
    next: u64,
    /// Number of the entry at ring position 0 that is, or will be, the newest there.
    lap: u64,
    /// Entries below this number are in the records of an active checkpoint, or were expired when it was taken.
    saved: u64,
    /// Those below this one were given out to be written.
    written: u64,
    /// Number of the next key at the last flagged slot: a checkpoint's digest is over the keys since (C7).
    flagged: u64,
    /// What a checkpoint that is being taken still wants.
    saving: Option<Saving>,
}

/// Where a ring of keys lies in memory, so that its pages can be taken ahead of the keys (G41).
#[derive(Clone, Debug)]
pub struct RingUse {
    /// Of all its bytes.
    pub addresses: Range<usize>,
    /// The next key goes behind so many of them.
    pub used_bytes: usize,
}

/// What the Warden has under a key.
#[derive(Clone, Copy, Debug)]
pub enum Look {
    /// It is live with the same body; the first submission is this entry.
    Duplicate(Seen),
    /// It is live with another body.
    Conflict,
    /// It is not live.
    Absent(Vacancy),
}

/// A recorded submission, by its number in order of arrival. A step of a sheet has no room for padding around it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(Rust, packed(4))]
pub struct Seen(pub(crate) u64);

/// A key is not live. The ring may still have an expired entry of it, at this position.
#[derive(Clone, Copy, Debug)]
pub struct Vacancy(Option<u32>);

/// Why a key is not admitted. Nothing is recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The deadline has passed or lies beyond the TTL.
    Expired,
    /// As many keys are live as the Warden may hold.
    Full,
}

impl Warden {
    /// For at most `capacity` live keys, all in memory. `seed` keys the hashes; no outcome depends on it.
    #[must_use]
    pub fn new(capacity: u32, ttl_ns: u64, seed: u64) -> Warden {
        Warden::with_ring(capacity, Warden::entries(capacity), ttl_ns, seed, Grain::USUAL)
    }

    /// The same within a budget.
    pub(crate) fn within(budget: &Budget, capacity: u32, ttl_ns: u64, seed: u64) -> Warden {
        Warden::with_ring(capacity, Warden::entries_within(budget, capacity), ttl_ns, seed, budget.grain)
    }

    /// The ring never grows, so a small one is made large enough for a capacity that a list may raise (V11).
    pub(crate) fn entries_within(budget: &Budget, capacity: u32) -> usize {
        Warden::entries(capacity).max(Budget::KEYS_MIN as usize).min(budget.keys as usize)
    }

    /// Entries of the ring for `capacity` live keys.
    pub(crate) const fn entries(capacity: u32) -> usize {
        capacity as usize + warden_reserve(capacity)
    }

    fn with_ring(capacity: u32, entries: usize, ttl_ns: u64, seed: u64, grain: Grain) -> Warden {
        let positions = u32::try_from(entries).expect("a Warden's ring is counted in 32 bits");
        Warden {
            ring: vec![[0; ENTRY_WORDS]; entries],
            checks: vec![0; entries],
            hot_max: u64::MAX,
            sum: KeySum::default(),
            index: Index::new(positions),
            hasher: RandomState::with_seeds(seed, !seed, seed.rotate_left(32), 0x57),
            cold: Cold::new(seed, grain),
            recall: Recall::default(),
            probed_keys: Vec::new(),
            held: VecDeque::new(),
            reader: Reader::default(),
            records_read: 0,
            marks: None,
            lifetime: KeyLifetime::of(ttl_ns),
            expired_before: 0,
            capacity: capacity.into(),
            slot: Slot::ZERO,
            now: StreamTime(0),
            first: 0,
            live: 0,
            next: 0,
            lap: 0,
            saved: 0,
            written: 0,
            flagged: 0,
            saving: None,
        }
    }

    /// The stripe of `slot` at stream time `now` is next. Entries that reached the TTL stop being live.
    pub fn begin(&mut self, slot: Slot, now: StreamTime) {
        assert!(
            slot > self.slot && now >= self.now,
            "slot {slot} at {now} after slot {} at {}",
            self.slot,
            self.now
        );
        self.slot = slot;
        self.now = now;
        self.live = self.first_live(now);
    }

    /// From the next stripe on so many keys may be live. A lower number changes nothing (V10). Those that the ring has
    /// no room for turn cold (V11).
    pub fn raise_capacity(&mut self, capacity: u32) {
        self.capacity = self.capacity.max(capacity.into());
    }

    /// The same before the keys of a checkpoint are taken up: the ring is still empty, and can grow.
    pub(crate) fn restore_capacity(&mut self, budget: &Budget, capacity: u32) {
        self.raise_capacity(capacity);
        let entries: usize = Warden::entries_within(budget, capacity);
        if entries > self.ring.len() && self.first == self.next {
            (self.ring, self.index) = (vec![[0; ENTRY_WORDS]; entries], Index::new(entries as u32));
            self.checks = vec![0; entries];
        }
    }

    /// From now on its next start is to be short, however large its ring is (G50).
    pub(crate) fn limit_hot_keys(&mut self, grain: &Grain) {
        self.hot_max = grain.hot_keys.into();
    }

    /// So many keys stay in the ring.
    fn hot_keys(&self) -> u64 {
        self.hot_max.min(self.ring.len() as u64)
    }

    /// A list of stream time `now` names this TTL. What has expired by then stays expired (V12).
    pub fn change_ttl(&mut self, ttl_ns: u64, now: StreamTime) {
        if !canary::armed(Canary::LongerTtlRevives) {
            (self.live, self.now) = (self.first_live(now), now);
        }
        (self.lifetime, self.expired_before) = (self.lifetime.changed_to(ttl_ns, now), self.live);
    }

    pub(crate) fn ring_use(&self) -> RingUse {
        let Range { start, end } = self.ring.as_ptr_range();
        let used_bytes = (self.next - self.lap) as usize * size_of::<[u64; ENTRY_WORDS]>();
        RingUse { addresses: start.addr()..end.addr(), used_bytes }
    }

    /// How long keys live.
    #[must_use]
    pub fn lifetime(&self) -> KeyLifetime {
        self.lifetime
    }

    /// The index's hash of a key, for [`Warden::look`] and [`Warden::admit`].
    #[must_use]
    #[inline]
    pub fn hash(&self, key: EventKey) -> u64 {
        self.hasher.hash_one(key.0)
    }

    /// Announces a [`Warden::look`] for a hash.
    #[inline]
    pub fn prefetch(&self, hash: u64) {
        self.index.prefetch(hash);
    }

    /// Announces that the key is admitted which comes so many after the next: it may push the oldest out of the index.
    #[inline]
    pub(crate) fn prefetch_oldest(&self, ahead: usize) {
        let pushed_out = (self.next + ahead as u64).checked_sub(self.ring.len() as u64);
        if let Some(number) = pushed_out.filter(|number| (self.first..self.next).contains(number)) {
            self.index.prefetch(self.hash(self.key_at(self.position(number))));
        }
    }

    /// Announces [`Warden::decide`] for the entries that follow this one.
    #[inline]
    pub(crate) fn prefetch_behind(&self, seen: Seen) {
        prefetch_stream(&self.ring, self.position(seen.0.max(self.first)) as usize);
    }

    /// What is known under `key`, with the hash of its body (W1, W2).
    #[must_use]
    #[inline(always)]
    pub fn look(&mut self, hash: u64, key: EventKey, body: u64) -> Look {
        let found = self.find(hash, key);
        let number = match found {
            Some(position) => Some(self.number(position)),
            None if self.live >= self.first => None,
            None => self.recalled(key),
        };
        if let Some(number) = number.filter(|number| *number >= self.live) {
            if let Some(held) = self.held.back_mut().filter(|_| found.is_some()) {
                held.lowest = held.lowest.min(number);
            }
            let any_body = canary::armed(Canary::ConflictAsDuplicate);
            return if any_body || self.entry(number).has_body(body) {
                Look::Duplicate(Seen(number))
            } else {
                Look::Conflict
            };
        }
        Look::Absent(Vacancy(found))
    }

    /// Records a key that [`Warden::look`] found absent just before, or says why not (W1, W3).
    ///
    /// # Errors
    /// [`Refusal`], with nothing recorded.
    #[inline(always)]
    pub fn admit(
        &mut self,
        vacancy: Vacancy,
        hash: u64,
        key: EventKey,
        body: u64,
        deadline: StreamTime,
        index: u32,
    ) -> Result<Seen, Refusal> {
        if !self.is_in_time(deadline) {
            return Err(Refusal::Expired);
        }
        if self.live_keys() >= self.capacity {
            if !canary::armed(Canary::EvictLive) {
                return Err(Refusal::Full);
            }
            self.live += 1;
        }
        let entry = Entry::seen(key, body, self.now, self.slot, index);
        Ok(self.insert(vacancy, hash, self.marks.map_or(entry, |shard| entry.marked(shard, Some(deadline)))))
    }

    /// Whether an event with this deadline may run now (W1).
    #[inline(always)]
    fn is_in_time(&self, deadline: StreamTime) -> bool {
        deadline > self.now && deadline.0 <= self.now.0.saturating_add(self.lifetime.ttl_ns)
            || canary::armed(Canary::DeadlineIgnored)
    }

    #[inline(always)]
    fn insert(&mut self, vacancy: Vacancy, hash: u64, entry: Entry) -> Seen {
        if let Some(expired) = vacancy.0 {
            // It stays in the ring until its turn to be removed, without an index slot.
            self.index.remove(hash, expired);
        }
        if self.next - self.first == self.ring.len() as u64 {
            assert!(self.first < self.live, "the ring of {} entries is full of live keys", self.ring.len());
            self.remove_oldest();
        }
        let number = self.next;
        self.next += 1;
        if number - self.lap == self.ring.len() as u64 {
            self.lap = number;
        }
        let position = self.position(number);
        self.ring.get(position as usize + RING_AHEAD).into_iter().for_each(|later| prefetch(&later[0]));
        self.ring[position as usize] = entry.words();
        self.index.insert(hash, position);
        Seen(number)
    }

    /// How the event of an entry ended. `checked`: of a response that is too long to be kept here a check is.
    ///
    /// # Panics
    /// When the status is not one that is recorded, or the entry is no longer there.
    #[inline(always)]
    pub fn decide(&mut self, seen: Seen, status: Status, reason: u16, response: &[u8], checked: bool) {
        Entry::decide(self.words(seen.0), status, reason, response, checked);
        self.seal(seen.0);
    }

    /// One bit of the newest response that lies here turns over, if there is one: a rehearsed fault.
    pub(crate) fn flip_response(&mut self) -> bool {
        let has_one = |number: &u64| {
            let entry = self.entry(*number);
            entry.is_decided()
                && matches!(entry.first().response, crate::FirstResponse::Inline { length: 1.., .. })
        };
        let Some(number) = (self.live.max(self.first)..self.next).rev().find(has_one) else { return false };
        self.words(number)[RESPONSE_WORD] ^= 1;
        true
    }

    /// A fault that only canary builds have: the key lives on from now.
    pub(crate) fn renew(&mut self, seen: Seen) {
        self.words(seen.0)[TIME_WORD] = self.now.0;
        self.note_check(self.position(seen.0));
    }

    /// How the first submission ended, and where.
    ///
    /// # Panics
    /// When that is not decided yet, or the entry is no longer there.
    #[must_use]
    pub fn first(&self, seen: Seen) -> First {
        assert!(seen.0 < self.next, "entry {} is not below {}", { seen.0 }, self.next);
        self.entry(seen.0).first()
    }

    /// Keys that were live when the last stripe began, and those admitted since.
    #[must_use]
    pub fn live_keys(&self) -> u64 {
        self.next - self.live
    }

    /// Live keys at most.
    #[must_use]
    pub fn capacity(&self) -> u64 {
        self.capacity
    }

    /// Bytes of the whole table.
    #[cfg(test)]
    fn table_bytes(&self) -> usize {
        size_of_val(&self.ring[..]) + size_of_val(&self.checks[..]) + Index::bytes_for(self.ring.len())
    }

    /// Panics when a promise at the head of this file is broken.
    pub fn check_invariants(&self) {
        let (first, live, next) = (self.first, self.live, self.next);
        let is_held = first <= live || first <= self.cold.stored && self.cold.records.of(live).is_some();
        assert!(is_held && live <= next, "{first} <= {live} <= {next}");
        assert!(next - first <= self.ring.len() as u64, "{} entries in the ring", next - first);
        assert!(next - live <= self.capacity, "{} live keys of {}", next - live, self.capacity);
        self.check_cold();
        let mut before = StreamTime(0);
        let mut pointed = 0;
        for number in first..next {
            let entry = self.entry(number);
            assert!(entry.time() >= before, "entry {number} at {} after {before}", entry.time());
            before = entry.time();
            let young =
                self.now.0 - entry.time().0 < self.lifetime.at(self.now) && number >= self.expired_before;
            assert!(young == (number >= live), "entry {number} of {}, live from {live}", entry.time());
            match self.find(self.hash(entry.key()), entry.key()) {
                Some(position) if self.number(position) == number => pointed += 1,
                Some(position) => assert!(
                    self.number(position) > number && number < live,
                    "entry {number} is live and has no slot"
                ),
                None => panic!("entry {number} of key {} has no slot", entry.key()),
            }
        }
        assert!(pointed == self.index.used(), "{pointed} entries have a slot of {}", self.index.used());
    }

    /// Entries are in time order, so the live ones begin where a binary search says: logarithmic, however far time
    /// jumped. Cold keys have been seen to before (G8).
    fn first_live(&self, now: StreamTime) -> u64 {
        if self.live < self.first {
            return self.live;
        }
        let (mut low, mut high) = (self.live, self.next);
        // Mostly nothing, or little, expired since the last stripe: look close to the old place first.
        let mut step = 1;
        while low + step < high && self.is_expired(low + step, now) {
            low += step;
            step *= 2;
        }
        high = high.min(low + step);
        while low < high {
            let middle = low + (high - low) / 2;
            if self.is_expired(middle, now) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }

    fn is_expired(&self, number: u64, now: StreamTime) -> bool {
        now.0 - self.entry(number).time().0 >= self.ttl_at(now)
    }

    fn ttl_at(&self, now: StreamTime) -> u64 {
        self.lifetime.at(now) + u64::from(canary::armed(Canary::TtlOffByOne))
    }

    #[inline(always)]
    fn remove_oldest(&mut self) {
        let position = self.position(self.first);
        if let Some(saving) = &mut self.saving {
            let entry = Entry::from_words(self.ring[position as usize]);
            saving.keep(
                self.first,
                (entry, self.checks[position as usize]),
                (self.written, self.cold.stored),
            );
        }
        // A key that came again after its TTL has its slot on the newer entry; that one stays.
        self.index.remove(self.hash(self.key_at(position)), position);
        self.first += 1;
    }

    /// Nearly every key is new, and the first bucket shows that.
    #[inline(always)]
    fn find(&self, hash: u64, key: EventKey) -> Option<u32> {
        if matches!(self.index.glance(hash), Glance::Absent) { None } else { self.search(hash, key) }
    }

    #[inline(never)]
    fn search(&self, hash: u64, key: EventKey) -> Option<u32> {
        self.index.find(hash, |position| self.key_at(position) == key)
    }

    #[inline]
    fn key_at(&self, position: u32) -> EventKey {
        Entry::from_words(self.ring[position as usize]).key()
    }

    #[inline(always)]
    pub(crate) fn entry(&self, number: u64) -> Entry {
        match number >= self.first {
            true => Entry::from_words(self.ring[self.position(number) as usize]),
            false => self.recalled_entry(number),
        }
    }

    #[inline(never)]
    fn recalled_entry(&self, number: u64) -> Entry {
        let recalled = self.held.iter().find_map(|held| held.entries.get(&number));
        *recalled.unwrap_or_else(|| panic!("entry {number} is gone"))
    }

    #[inline(always)]
    fn words(&mut self, number: u64) -> &mut [u64; ENTRY_WORDS] {
        let (first, next) = (self.first, self.next);
        assert!((first..next).contains(&number), "entry {number} is not among {first} .. {next}");
        let position = self.position(number) as usize;
        &mut self.ring[position]
    }

    /// The ring position of an entry in the ring, without a division.
    fn position(&self, number: u64) -> u32 {
        if number >= self.lap {
            (number - self.lap) as u32
        } else {
            (number + self.ring.len() as u64 - self.lap) as u32
        }
    }

    /// The number of the entry at a ring position.
    fn number(&self, position: u32) -> u64 {
        let number = self.lap + u64::from(position);
        if number < self.next { number } else { number - self.ring.len() as u64 }
    }
}

/// The ring is asked for so many entries ahead: further than [`Warden::prefetch_oldest`] reads it.
const RING_AHEAD: usize = 3 * AHEAD;
