//! What comes before a stripe is examined, where keys may be cold (G5, G7):
//! 1. The ring gets room for all its keys. So none turns cold until the stripe is examined.
//! 2. Its keys are looked up in the tables.
//! 3. The records that may have them are read, and what is found is kept until the stripe has run.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::ops::Range;

use assize_domain::Event;
use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::SAVED_KEY_BYTES;
use assize_wire::{EventKey, Slot, StreamTime};

use super::cold::Cold;
use super::entry::Entry;
use super::filter::Filter;
use super::records::{KeysAt, Records};
use super::{Question, Warden};
use crate::lsm::disk::{Disk, Ticket};
use crate::prefetch::prefetch_stream;

/// What a stripe that has not run refers to.
#[derive(Debug, Default)]
pub(super) struct Held {
    /// The lowest number in the ring.
    pub(super) lowest: u64,
    /// Cold keys that it has, and their entries.
    pub(super) numbers: BTreeMap<EventKey, u64>,
    pub(super) entries: BTreeMap<u64, Entry>,
}

/// The look-ups of one stripe.
#[derive(Debug, Default)]
pub(super) struct Recall {
    /// Bytes of its events, or questions, that were looked up.
    probed: usize,
    candidates: Candidates,
    reading: VecDeque<(Ticket, KeysAt, Vec<EventKey>)>,
    found: Held,
}

/// Which keys each record may have.
type Candidates = BTreeMap<KeysAt, Vec<EventKey>>;

/// Where the keys of the next stripe are.
#[derive(Clone, Copy)]
pub(crate) enum Sought<'a> {
    Events(&'a [u8]),
    Asked(&'a [Question]),
}

impl Sought<'_> {
    fn len(self) -> usize {
        match self {
            Sought::Events(bytes) => bytes.len(),
            Sought::Asked(questions) => questions.len(),
        }
    }

    /// The key at this place, which moves on. A numbered event has none.
    #[inline(always)]
    fn next(self, at: &mut usize) -> Option<EventKey> {
        match self {
            Sought::Asked(questions) => {
                *at += 1;
                Some(questions[*at - 1].entry.key())
            }
            Sought::Events(bytes) => {
                // Only an event's head says where the next one begins, so no miss would overlap with another.
                prefetch_stream(bytes, *at);
                prefetch_stream(bytes, *at + 64);
                // Nothing behind an event that cannot be read is examined.
                let (event, after) = Event::parse(&bytes[core::mem::replace(at, bytes.len())..]).ok()?;
                *at -= after.len();
                event.number().is_none().then(|| event.key())
            }
        }
    }
}

/// How far a Warden is with the next stripe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Preparing {
    /// It may be examined.
    Ready,
    /// It took a step.
    Moved,
    /// It waits for a read, or for an earlier stripe.
    Waits,
    /// It waits for keys to become durable.
    WaitsForKeys,
}

impl Warden {
    /// One step towards the stripe of `slot`, which has `count` events. The cold keys have expired as
    /// far as they do at `now`.
    pub(crate) fn prepare(
        &mut self,
        (slot, now): (Slot, StreamTime),
        events: Sought<'_>,
        count: u32,
        disk: &mut Disk,
    ) -> Preparing {
        if self.slot < slot {
            self.begin(slot, now);
        }
        let is_late: bool = canary::armed(Canary::CooledWhileExamined);
        for makes_room in [!is_late, is_late] {
            let step: Preparing = if makes_room { self.make_room(count) } else { self.recall(events, disk) };
            if step != Preparing::Ready {
                return step;
            }
        }
        let found: Held = core::mem::take(&mut self.recall).found;
        self.held.push_back(Held { lowest: self.next, ..found });
        Preparing::Ready
    }

    /// The oldest stripe that was prepared has run.
    pub(crate) fn release(&mut self) {
        self.held.pop_front();
    }

    /// The number of a cold key of the stripe that is examined.
    #[cold]
    pub(super) fn recalled(&self, key: EventKey) -> Option<u64> {
        self.held.back()?.numbers.get(&key).copied()
    }

    fn make_room(&mut self, events: u32) -> Preparing {
        let ring = self.ring.len() as u64;
        let new: u64 = u64::from(events).min(self.capacity - self.live_keys());
        assert!(new <= ring, "a stripe of {events} events, and a ring of {ring} keys");
        let end: u64 = (self.next + new).saturating_sub(self.hot_keys().max(new));
        let held = self.held.iter().map(|held| held.lowest).filter(|_| !canary::armed(Canary::HeldKeyCooled));
        let held: u64 = held.min().unwrap_or(u64::MAX);
        // What has expired goes one entry at a time, as keys are admitted.
        if end <= self.first.max(self.live.min(held)) {
            return Preparing::Ready;
        }
        self.note_stored();
        let stored: u64 = self.cold.stored.max(self.live);
        match end.min(held).min(stored).min(self.first + COOLED_TOGETHER) {
            to if to > self.first => self.cool(to),
            _ if held <= self.first => return Preparing::Waits,
            _ => return Preparing::WaitsForKeys,
        }
        Preparing::Moved
    }

    fn recall(&mut self, events: Sought<'_>, disk: &mut Disk) -> Preparing {
        if self.cold_keys() > 0 && self.recall.probed < events.len() {
            self.probe(events);
            if self.recall.probed < events.len() {
                // Most large stripes have a false match. The disk reads for it while the other keys are looked up.
                self.begin_reads(disk);
                return Preparing::Moved;
            }
        }
        self.begin_reads(disk);
        let Recall { reading, found, .. } = &mut self.recall;
        let Some((ticket, record, keys)) = reading.front_mut() else { return Preparing::Ready };
        let payload = disk.take(*ticket).and_then(|payload| disk.unless_damaged(record.checked(payload)));
        let Some(payload) = payload else { return Preparing::Waits };
        keys.sort_unstable();
        for (number, bytes) in (record.first..).zip(payload.as_chunks::<SAVED_KEY_BYTES>().0) {
            let entry = Entry::from_bytes(bytes);
            if (self.live..self.first).contains(&number) && keys.binary_search(&entry.key()).is_ok() {
                found.numbers.insert(entry.key(), number);
                found.entries.insert(number, entry);
            }
        }
        reading.pop_front();
        Preparing::Moved
    }

    /// No record is searched until all keys are looked up, so a stripe reads each one once.
    fn begin_reads(&mut self, disk: &mut Disk) {
        let Recall { candidates, reading, .. } = &mut self.recall;
        for (_, record, keys) in reading.iter_mut() {
            keys.extend(candidates.remove(record).unwrap_or_default());
        }
        while reading.len() < READ_TOGETHER
            && let Some((record, keys)) = candidates.pop_first()
        {
            reading.push_back((disk.read(record.place, true), record, keys));
            self.records_read += 1;
        }
    }

    /// Looks the next keys up, table by table, so that the misses of the cache overlap.
    fn probe(&mut self, events: Sought<'_>) {
        let mut probed: usize = self.recall.probed;
        let mut keys: Vec<(EventKey, u64)> = core::mem::take(&mut self.probed_keys);
        keys.clear();
        while keys.len() < PROBED_TOGETHER && probed < events.len() {
            keys.extend(events.next(&mut probed).map(|key| (key, self.cold.hash(key))));
        }
        let Cold { tables, filter, records, .. } = &mut self.cold;
        let candidates = &mut self.recall.candidates;
        filter.grow(tables, FILTERED_BUCKETS * keys.len().max(1), 2 * size_of_val(&self.ring[..]) as u64);
        let covered: usize = filter.covered(tables);
        for (at, table) in tables.iter().enumerate().rev() {
            if at + 1 == covered {
                keep_likely(&mut keys, filter);
            }
            keys.iter().take(BLOCK).for_each(|(_, hash)| table.prefetch(*hash));
            for (nth, (key, hash)) in keys.iter().enumerate() {
                keys.get(nth + BLOCK).inspect(|(_, later)| table.prefetch(*later));
                table.find(*hash, |numbers| add_candidate(candidates, *key, numbers, self.live, records));
            }
        }
        (self.recall.probed, self.probed_keys) = (probed, keys);
    }
}

/// The key may have one of these numbers. Those below `live` have expired.
fn add_candidate(
    candidates: &mut Candidates,
    key: EventKey,
    numbers: Range<u64>,
    live: u64,
    records: &Records,
) {
    let mut number: u64 = numbers.start.max(live);
    while number < numbers.end {
        let record: KeysAt = records.of(number).expect("a cold key is in a record");
        candidates.entry(record).or_default().push(key);
        number = record.next;
    }
}

fn keep_likely(keys: &mut Vec<(EventKey, u64)>, filter: &Filter) {
    keys.iter().take(BLOCK).for_each(|(_, hash)| filter.prefetch(*hash));
    let mut kept: usize = 0;
    for nth in 0..keys.len() {
        keys.get(nth + BLOCK).inspect(|(_, later)| filter.prefetch(*later));
        keys[kept] = keys[nth];
        kept += usize::from(filter.may_have(keys[nth].1));
    }
    keys.truncate(kept);
}

/// For each key that is looked up, the filter takes in so many buckets that it lacks. More would slow a replay down by
/// more than the filter saves it.
const FILTERED_BUCKETS: usize = 2;

/// Keys of one step (X12).
const COOLED_TOGETHER: u64 = 2048;
const PROBED_TOGETHER: usize = 1024;

/// Keys whose buckets are asked for at once.
const BLOCK: usize = 32;

/// Records that one stripe reads at once.
const READ_TOGETHER: usize = 16;

#[cfg(test)]
mod tests {
    use assize_wire::DomainId;
    use assize_wire::event::encode_event;

    use super::*;
    use crate::Grain;
    use crate::lsm::disk::Place;
    use crate::warden::Look;

    #[test]
    fn g50_keys_turn_cold_beside_a_large_ring_and_a_start_takes_them_up_so() {
        for (hot_keys, cold) in [(100, 910), (u32::MAX, 0)] {
            let mut warden = Warden::new(50_000, 1000, 1);
            warden.limit_hot_keys(&Grain { hot_keys, ..Grain::USUAL });
            assert_eq!([100, 101].map(|keys| warden.restores_cold(keys)), [false, cold > 0]);
            warden.begin(Slot(1), StreamTime(1));
            for key in (0..1000).map(EventKey) {
                let hash = warden.hash(key);
                let Look::Absent(vacancy) = warden.look(hash, key, 0) else { panic!("{key} is new") };
                warden.admit(vacancy, hash, key, 0, StreamTime(9), 0).unwrap();
            }
            warden.handle_stored(KeysAt {
                first: 0,
                next: 1000,
                place: Place { log: 0, offset: 0, bytes: 1 },
            });
            while warden.make_room(10) != Preparing::Ready {}
            assert_eq!(warden.cold_keys(), cold);
            warden.check_invariants();
        }
    }

    #[test]
    fn g7_a_large_stripe_begins_its_reads_early_reads_each_record_once_and_finds_all_its_keys() {
        let mut warden = Warden::new(100_000, 1000, 1);
        let saved = |key| Entry::seen(EventKey(key), 0, StreamTime(0), Slot(1), 0).to_bytes();
        let keys = Vec::from_iter((0..4000).map(saved));
        warden.restore_cold(&keys);
        for first in (0..4000).step_by(100) {
            warden.handle_stored(KeysAt {
                first,
                next: first + 100,
                place: Place { log: 0, offset: first, bytes: 1 },
            });
        }
        // Each step meets keys of every record.
        let mut events = Vec::new();
        for key in (0..4000).map(|at| at * 101 % 4000) {
            encode_event(&mut events, EventKey(key), StreamTime(9), DomainId(1), 1, &[]).unwrap();
        }
        let mut disk = Disk::default();
        let mut step =
            |disk: &mut Disk| warden.prepare((Slot(2), StreamTime(1)), Sought::Events(&events), 4000, disk);
        assert_eq!((step(&mut disk), disk.reads.len()), (Preparing::Moved, READ_TOGETHER));
        while step(&mut disk) != Preparing::Ready {
            while let Some(read) = disk.reads.pop_back() {
                disk.handle_read(&read, Some(keys[read.place.offset as usize..][..100].as_flattened()));
            }
        }
        assert_eq!(warden.records_read, 40);
        assert!((0..4000).all(|key| warden.recalled(EventKey(key.into())) == Some(key)));
    }
}
