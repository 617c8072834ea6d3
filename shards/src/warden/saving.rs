//! What is written of the keys (W5). They are numbered in order of arrival and never change once their event is
//! decided, so each is written once, in the order of the numbers, and stands for as long as it is live. They are
//! written ahead, while events come; a checkpoint writes what is left up to its slot, and digests those since the
//! flagged slot before.
//!
//! A key that was live at the checkpoint's slot may be removed from the ring by the keys of slots above it before the
//! checkpoint is done with it; then it is read from its record (G9), or kept aside if that is not durable. Keys are
//! removed, written and digested in the same order, so those kept lie right below the ring.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::ops::Range;

use assize_lanes::PieceHasher;
use assize_wire::checkpoint::SAVED_KEY_BYTES;
use assize_wire::{Slot, StreamTime};

use super::checks::{Check, is_intact};
use super::entry::{ENTRY_WORDS, Entry};
use super::{KeyLifetime, KeysAt, Warden};
use crate::lsm::disk::{Damage, Disk};
use crate::prefetch::{AHEAD, prefetch_spare, prefetch_stream};

/// A checkpoint of a Warden that is being taken.
///
/// Invariants:
/// * what it wants begins at the lower one of `Warden::written` and `digested`;
/// * of that, `kept` are the last entries that are gone from the ring, the first of them `kept_from`.
#[derive(Debug)]
pub(super) struct Saving {
    /// Number of the next entry to be digested.
    digested: u64,
    /// Number of the entry after the last one.
    end: u64,
    kept: VecDeque<(Entry, Check)>,
    kept_from: u64,
}

/// Where the keys of a checkpoint begin and end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeyNumbers {
    /// The oldest key that is live.
    pub(crate) live: u64,
    /// The next key.
    pub(crate) next: u64,
    /// The next key at the flagged slot before.
    pub(crate) digested_from: u64,
}

/// Keys that are to be written: `first .. next`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SavedKeys {
    /// Number of the first.
    pub first: u64,
    /// Number of the one after the last.
    pub next: u64,
}

impl Saving {
    /// An entry leaves the ring, of which those below `written` are written, and those below `stored` durable.
    #[inline(never)]
    pub(super) fn keep(&mut self, number: u64, entry: (Entry, Check), (written, stored): (u64, u64)) {
        if (written.min(self.digested)..self.end).contains(&number)
            && (number >= stored || !self.kept.is_empty())
        {
            if self.kept.is_empty() {
                self.kept_from = number;
            }
            assert!(number == self.kept_from + self.kept.len() as u64, "entry {number} leaves out of order");
            self.kept.push_back(entry);
        }
    }

    /// What is below this number is written and digested.
    fn let_go(&mut self, below: u64) {
        while self.kept_from < below && self.kept.pop_front().is_some() {
            self.kept_from += 1;
        }
    }
}

/// Appends a decided entry. False if it is not the one that got this check (W6).
#[inline(always)]
fn append_checked(entry: Entry, check: Check, out: &mut Vec<u8>) -> bool {
    let bytes = entry.to_bytes();
    if !is_intact(&bytes, check) {
        return false;
    }
    assert!(entry.is_decided(), "{} is seen and not decided", entry.key());
    out.extend_from_slice(&bytes);
    prefetch_spare(out, SAVED_KEY_BYTES);
    true
}

impl Warden {
    /// Begins a checkpoint at stream time `now`, of everything recorded so far: the stripe of its slot was checked, and
    /// none above it.
    pub(crate) fn begin_saving(&mut self, now: StreamTime) -> KeyNumbers {
        assert!(self.saving.is_none(), "a checkpoint within another one");
        let live = self.first_live(now);
        let (end, digested_from) = (self.next, self.flagged);
        self.written = self.written.max(live);
        self.sum.cut(end);
        let digested = digested_from.max(live);
        self.saving = Some(Saving { digested, end, kept: VecDeque::new(), kept_from: 0 });
        KeyNumbers { live, next: end, digested_from }
    }

    /// The same of every live key, written before or not, and each is digested: for a checkpoint that is to stand where
    /// no other was written.
    pub(crate) fn begin_saving_all(&mut self, now: StreamTime) -> KeyNumbers {
        let live = self.first_live(now);
        (self.saved, self.written, self.flagged) = (live, live, live);
        self.begin_saving(now)
    }

    /// The stripe of a flagged slot was checked, and none above it; whether or not a checkpoint is taken here. What the
    /// next one digests begins here on every replica:
    ///
    /// 1. Slots 10 and 20 are flagged. One replica still writes its part of a checkpoint before slot 10 and takes none
    ///    there; the others do.
    /// 2. After slot 20 it writes the keys since that earlier one, the others those since slot 10. Were each to digest
    ///    what it writes, equal states would have unequal digests.
    pub(crate) fn note_flagged(&mut self) {
        self.flagged = self.next;
    }

    /// Keys that are live and not written.
    pub(crate) fn unwritten(&self) -> u64 {
        self.next - self.written.max(self.live)
    }

    /// How many of those are decided. Keys are decided in the order of their numbers.
    pub(crate) fn writable(&self) -> u64 {
        let first: u64 = self.written.max(self.live);
        let (mut low, mut high) = (first.max(self.first), self.next);
        while low < high {
            let middle: u64 = low.midpoint(high);
            (low, high) = if self.entry(middle).is_decided() { (middle + 1, high) } else { (low, middle) };
        }
        low - first
    }

    /// Appends the next `count` keys to `out`, although no checkpoint is taken; nothing while there are fewer of which
    /// it is decided how their events ended. Cold keys come a record at a time, once that is read.
    pub(crate) fn write_ahead(
        &mut self,
        count: u64,
        out: &mut Vec<u8>,
        disk: &mut Disk,
    ) -> Option<SavedKeys> {
        if self.wants_keys() {
            return None;
        }
        // Nobody wants what has expired.
        let first = self.written.max(self.live);
        let next = first + count;
        let is_undecided = |last: u64| last >= self.first && !self.entry(last).is_decided();
        if next > self.next || (first..next).next_back().is_some_and(is_undecided) {
            return None;
        }
        self.write(first, next, out, disk)
    }

    /// Appends up to `count` of the keys that a checkpoint wants and nobody has written; nothing while they are read.
    /// Only once every stripe up to the checkpoint's slot has run, and while [`Warden::wants_keys`].
    pub(crate) fn write_rest(&mut self, count: u64, out: &mut Vec<u8>, disk: &mut Disk) -> Option<SavedKeys> {
        let end = self.saving.as_ref().filter(|_| self.wants_keys())?.end;
        self.write(self.written, end.min(self.written + count), out, disk)
    }

    /// Adds up to `count` keys to the digest of a checkpoint that has all of them written. False when there are no
    /// more, and the checkpoint has all that it wants; nothing while they are read.
    pub(crate) fn digest_next(
        &mut self,
        count: u64,
        digest: &mut PieceHasher,
        disk: &mut Disk,
    ) -> Option<bool> {
        let Some(Saving { digested, end, .. }) = self.saving else { return Some(false) };
        assert!(self.written >= end, "keys {} .. {end} are digested and not written", self.written);
        if digested >= end {
            self.end_saving(disk);
            return Some(false);
        }
        let mut bytes: Vec<u8> = Vec::new();
        let next: u64 = self.copy(digested, end.min(digested + count), &mut bytes, disk)?;
        digest.add(&bytes);
        if let Some(saving) = &mut self.saving {
            saving.digested = next;
            saving.let_go(next);
        }
        Some(true)
    }

    /// The checkpoint wants nothing more. What it has not written, the next one does.
    pub(crate) fn end_saving(&mut self, disk: &mut Disk) {
        self.saving = None;
        self.reader.close(disk);
    }

    /// Whether a checkpoint waits for keys to be written.
    pub(crate) fn wants_keys(&self) -> bool {
        self.saving.as_ref().is_some_and(|saving| self.written < saving.end)
    }

    fn write(&mut self, first: u64, end: u64, out: &mut Vec<u8>, disk: &mut Disk) -> Option<SavedKeys> {
        let next: u64 = self.copy(first, end, out, disk)?;
        self.written = next;
        if let Some(saving) = &mut self.saving {
            saving.let_go(next.min(saving.digested));
        }
        Some(SavedKeys { first, next })
    }

    /// Appends the keys from `first` on, up to `end` or the end of their record. Says where they end; nothing
    /// while they are read, or if one is damaged (W6).
    fn copy(&mut self, first: u64, end: u64, out: &mut Vec<u8>, disk: &mut Disk) -> Option<u64> {
        let kept: Option<&Saving> = self.saving.as_ref().filter(|saving| !saving.kept.is_empty());
        let kept = kept.filter(|saving| first < saving.end);
        let in_memory: u64 = kept.map_or(self.first, |saving| saving.kept_from);
        if first < in_memory {
            let keys: &[u8] = self.reader.keys(first, in_memory, &self.cold.records, disk)?;
            let count: u64 = (end.min(in_memory) - first).min((keys.len() / SAVED_KEY_BYTES) as u64);
            out.extend_from_slice(&keys[..count as usize * SAVED_KEY_BYTES]);
            return Some(first + count);
        }
        let before: usize = out.len();
        out.reserve((end - first) as usize * SAVED_KEY_BYTES);
        let in_ring = self.first.clamp(first, end);
        let are_kept_intact = kept.is_none_or(|saving| {
            (first..in_ring).all(|number| {
                let (entry, check) = saving.kept[(number - saving.kept_from) as usize];
                append_checked(entry, check, out)
            })
        });
        if !are_kept_intact || !self.copy_from_ring(in_ring..end, out) {
            disk.damage.get_or_insert(Damage::Key);
            out.truncate(before);
            return None;
        }
        Some(end)
    }

    /// Appends the keys with these numbers. False if one is damaged.
    fn copy_from_ring(&self, mut numbers: Range<u64>, out: &mut Vec<u8>) -> bool {
        while !numbers.is_empty() {
            let from = self.position(numbers.start) as usize;
            let count = (self.ring.len() - from).min((numbers.end - numbers.start) as usize);
            let entries = &self.ring[from..][..count];
            for (at, (words, check)) in entries.iter().zip(&self.checks[from..]).enumerate() {
                prefetch_stream(entries, at);
                if !append_checked(Entry::from_words(*words), *check, out) {
                    return false;
                }
            }
            numbers.start += count as u64;
        }
        true
    }

    /// What was written from this number on, since the last active checkpoint, is not to be relied on: it is written
    /// again.
    pub(crate) fn write_again(&mut self, from: u64) {
        assert!(self.saving.is_none(), "keys are written again within a checkpoint");
        self.written = self.saved.max(from.min(self.written));
    }

    /// Whether a key is cold that no active checkpoint has compared.
    pub(crate) fn has_unsaved_cold(&self) -> bool {
        self.first > self.saved.max(self.live)
    }

    /// The checkpoint with the keys `from .. next` is active: the next one need not write them.
    pub(crate) fn confirm_saved(&mut self, from: u64, next: u64) {
        self.cold.records.forget_below(from);
        self.saved = self.saved.max(next);
        self.written = self.written.max(next);
    }

    /// An empty Warden that takes up a checkpoint: after `slot` at `now` the keys `from .. next` were known.
    pub(crate) fn restore(&mut self, slot: Slot, now: StreamTime, from: u64) {
        assert!(self.next == 0 && self.slot == Slot::ZERO, "a checkpoint is taken up at the start only");
        (self.slot, self.now) = (slot, now);
        (self.first, self.live, self.next, self.lap) = (from, from, from, from);
        (self.saved, self.written, self.flagged) = (from, from, from);
    }

    /// Before the keys: how long they live, where a list has changed that.
    pub(crate) fn restore_lifetime(&mut self, lifetime: KeyLifetime) {
        self.lifetime = lifetime;
    }

    /// Before the keys: a record that has some of them, in order. It counts for those that none before it has.
    pub(crate) fn restore_record(&mut self, record: KeysAt, keys_next: u64) {
        self.cold.records.insert(self.cold.stored.max(self.live).max(record.first), record);
        self.cold.stored = record.next.min(keys_next);
    }

    /// Whether the keys of a checkpoint, which end below `next`, are too many for the ring. Then all begin as cold.
    pub(crate) fn restores_cold(&self, next: u64) -> bool {
        next - self.live > self.hot_keys()
    }

    /// Takes up keys of a checkpoint, in order of arrival: those below `next` that are not here yet.
    ///
    /// # Errors
    /// [`KeysError`] when they cannot be what a Warden wrote.
    pub(crate) fn restore_keys(
        &mut self,
        first: u64,
        next: u64,
        payload: &[u8],
        as_cold: bool,
    ) -> Result<(), KeysError> {
        let keys = payload.chunks_exact(SAVED_KEY_BYTES);
        if !keys.remainder().is_empty() || first > self.next {
            return Err(KeysError::Shape { bytes: payload.len(), first, wanted: self.next });
        }
        let skipped = self.next - first;
        if as_cold {
            return self.restore_keys_cold(
                keys.len().min(next.saturating_sub(first) as usize),
                skipped,
                payload,
            );
        }
        let all: &[[u8; SAVED_KEY_BYTES]] = payload.as_chunks().0;
        for (number, bytes) in (first..next).zip(keys).skip(skipped as usize) {
            if let Some(later) = all.get((number - first) as usize + AHEAD) {
                self.prefetch(self.hash(Entry::from_bytes(later).key()));
            }
            let entry = Entry::from_bytes(bytes.try_into().expect("the chunks have this size"));
            let sound = entry.is_decided() && entry.time() <= self.now && entry.is_in_order(self.slot);
            let in_order = self.next == self.first || entry.time() >= self.entry(self.next - 1).time();
            if !sound || !in_order || self.now.0 - entry.time().0 >= self.lifetime.at(self.now) {
                return Err(KeysError::Entry { number });
            }
            if self.live_keys() >= self.capacity {
                return Err(KeysError::TooMany { capacity: self.capacity });
            }
            let key = entry.key();
            let hash = self.hash(key);
            if self.find(hash, key).is_some() {
                return Err(KeysError::Entry { number });
            }
            self.next += 1;
            let position = self.position(number);
            self.ring[position as usize] = entry.words();
            self.note_check(position);
            self.index.insert(hash, position);
        }
        (self.saved, self.written, self.flagged) = (self.next, self.next, self.next);
        Ok(())
    }

    /// Of the first `count` keys of a record, those behind the `skipped` ones.
    fn restore_keys_cold(&mut self, count: usize, skipped: u64, payload: &[u8]) -> Result<(), KeysError> {
        let keys: &[[u8; SAVED_KEY_BYTES]] =
            payload.as_chunks().0.get(skipped as usize..count).unwrap_or_default();
        let is_sound = |entry: Entry| {
            let is_young = || self.now.0 - entry.time().0 < self.lifetime.at(self.now);
            entry.is_decided() && entry.is_in_order(self.slot) && entry.time() <= self.now && is_young()
        };
        if let Some(at) = keys.iter().position(|key| !is_sound(Entry::from_bytes(key))) {
            return Err(KeysError::Entry { number: self.next + at as u64 });
        }
        if self.live_keys() + keys.len() as u64 > self.capacity {
            return Err(KeysError::TooMany { capacity: self.capacity });
        }
        self.restore_cold(keys);
        Ok(())
    }

    /// Number of the next key.
    pub(crate) fn next_number(&self) -> u64 {
        self.next
    }
}

/// Why keys of a checkpoint cannot be taken up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeysError {
    /// Not whole keys, or not the ones that follow.
    #[error("{bytes} bytes of keys from number {first} do not follow on those below {wanted}")]
    Shape {
        /// Bytes of the record's payload.
        bytes: usize,
        /// Number of the first key in it.
        first: u64,
        /// Number of the key that is to follow.
        wanted: u64,
    },
    /// A key that no Warden would have at this place: undecided, expired, out of order or there twice.
    #[error("key {number} is not one that a table of keys keeps there")]
    Entry {
        /// Its number.
        number: u64,
    },
    /// More keys than may be live.
    #[error("more keys are live than the {capacity} that may be")]
    TooMany {
        /// How many may be.
        capacity: u64,
    },
}

const _: () = assert!(ENTRY_WORDS * 8 == SAVED_KEY_BYTES, "a key is written as it is kept");
