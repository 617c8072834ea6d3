//! Where the published outcomes of (shard, slot) lie, so that a subscriber can resume from any retained position (L9).

mod chunks;

use alloc::collections::BTreeMap;

use assize_wire::{LogId, ShardId, Slot, StreamTime};

use crate::header::{Entry, RecordLocation};
use crate::operation::SegmentId;
use chunks::{Chunk, Chunks};

/// A sparse index: 40 bytes for each record of outcomes, rebuilt at each start. A clone shares them, so it is cheap.
#[derive(Clone, Debug, Default)]
pub struct OutcomeIndex {
    /// By shard and first slot. A later record for the same slots (after a restart published them again) takes the
    /// earlier one's place; none lies within another one.
    shards: BTreeMap<ShardId, Chunks>,
    /// Which of them no longer count. A day has millions, too many to look through when some are forgotten: each new
    /// record sweeps a few instead.
    forgotten: Forgotten,
    /// Where the next sweep begins, while there is something to sweep.
    sweep_from: Option<(ShardId, Slot)>,
    /// More was forgotten after this sweep had begun.
    sweep_again: bool,
}

#[derive(Clone, Debug, Default)]
struct Forgotten {
    /// The first segment that each log keeps.
    below: BTreeMap<LogId, SegmentId>,
    /// See [`OutcomeIndex::forget_elsewhere`].
    elsewhere: Option<(LogId, Slot, StreamTime)>,
}

impl Forgotten {
    fn has(&self, chunk: &Chunk) -> bool {
        let RecordLocation { log, segment, .. } = chunk.location();
        let is_old = |(own, slot, oldest)| log != own && chunk.last <= slot && chunk.time <= oldest;
        self.below.get(&log).is_some_and(|first| segment < *first) || self.elsewhere.is_some_and(is_old)
    }
}

impl OutcomeIndex {
    /// Takes in a record's entry; only outcomes count.
    pub fn insert(&mut self, entry: &Entry, location: RecordLocation) {
        if let Entry::Outcomes { shard, first, last, time } = *entry {
            assert!(first <= last, "an outcomes record for slots {first} to {last}");
            // What was taken over from a peer is cut elsewhere. Nothing that covers more may hide behind what covers
            // less.
            self.sweep();
            if self.spanning(shard, first).is_some_and(|chunk| chunk.last > last) {
                return;
            }
            let chunks: &mut Chunks = self.shards.entry(shard).or_default();
            chunks.remove(first, last, |chunk| {
                chunk.first == first || chunk.first > first && chunk.last <= last
            });
            chunks.insert(Chunk::new(first, last, time, location));
        }
    }

    /// The record that holds a shard's outcomes of a slot.
    #[must_use]
    pub fn locate(&self, shard: ShardId, slot: Slot) -> Option<RecordLocation> {
        self.spanning(shard, slot).map(Chunk::location)
    }

    fn spanning(&self, shard: ShardId, slot: Slot) -> Option<&Chunk> {
        let below = self.shards.get(&shard)?.below(Slot(slot.0.saturating_add(1)));
        below.take_while(|chunk| slot <= chunk.last).find(|chunk| !self.forgotten.has(chunk))
    }

    fn kept_from(&self, shard: ShardId, slot: Slot) -> impl DoubleEndedIterator<Item = &Chunk> {
        let chunks = self.shards.get(&shard).into_iter().flat_map(move |chunks| chunks.from(slot));
        chunks.filter(|chunk| !self.forgotten.has(chunk))
    }

    /// Sweeps one page.
    fn sweep(&mut self) {
        let again = || core::mem::take(&mut self.sweep_again).then_some((ShardId(0), Slot::ZERO));
        let Some((from, slot)) = self.sweep_from.take().or_else(again) else { return };
        let Some((shard, chunks)) = self.shards.range_mut(from..).next() else { return };
        let next: Option<Slot> = chunks.sweep_page(slot, |chunk| self.forgotten.has(chunk));
        self.sweep_from = Some(next.map_or((ShardId(shard.0 + 1), Slot::ZERO), |next| (*shard, next)));
    }

    /// The first record of a shard that ends at or after a slot, with the slots it holds: where a subscriber resumes.
    #[must_use]
    pub fn resume(&self, shard: ShardId, slot: Slot) -> Option<(Slot, Slot, RecordLocation)> {
        let found = self.spanning(shard, slot).or_else(|| self.kept_from(shard, slot).next());
        found.map(|chunk| (chunk.first, chunk.last, chunk.location()))
    }

    /// Forgets the records of a log that lie below a segment: they were given up.
    pub fn forget(&mut self, log: LogId, below: SegmentId) {
        let first: &mut SegmentId = self.forgotten.below.entry(log).or_default();
        self.sweep_again |= below > *first;
        *first = below.max(*first);
    }

    /// Forgets the records that end below a slot.
    pub fn forget_before(&mut self, slot: Slot) {
        self.shards
            .values_mut()
            .for_each(|chunks| chunks.remove(Slot::ZERO, slot, |chunk| chunk.last < slot));
    }

    /// Forgets the records of logs other than this one that end at or below a slot and are no younger than a time:
    /// whoever owns their log is about to give them up.
    pub fn forget_elsewhere(&mut self, log: LogId, slot: Slot, oldest: StreamTime) {
        self.forgotten.elsewhere = self.forgotten.elsewhere.max(Some((log, slot, oldest)));
        self.sweep_again = true;
    }

    /// Every record, by shard and slot.
    pub fn iter(&self) -> impl Iterator<Item = OutcomeChunk> {
        self.shards.keys().flat_map(|shard| self.of_shard(*shard))
    }

    /// The shards that have had a record, ascending.
    pub fn shards(&self) -> impl Iterator<Item = ShardId> {
        self.shards.keys().copied()
    }

    /// Every record of a shard, by slot.
    pub fn of_shard(&self, shard: ShardId) -> impl Iterator<Item = OutcomeChunk> {
        self.kept_from(shard, Slot::ZERO).map(move |chunk| OutcomeChunk {
            shard,
            first: chunk.first,
            last: chunk.last,
            time: chunk.time,
            location: chunk.location(),
        })
    }

    /// The last slot of the last record of a shard that begins below a slot.
    #[must_use]
    pub fn before(&self, shard: ShardId, slot: Slot) -> Option<Slot> {
        self.shards.get(&shard)?.below(slot).find(|chunk| !self.forgotten.has(chunk)).map(|chunk| chunk.last)
    }

    /// The last slot of a shard that has outcomes here.
    #[must_use]
    pub fn last(&self, shard: ShardId) -> Option<Slot> {
        self.kept_from(shard, Slot::ZERO).next_back().map(|chunk| chunk.last)
    }
}

/// A record of outcomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutcomeChunk {
    /// Whose.
    pub shard: ShardId,
    /// The first slot in it.
    pub first: Slot,
    /// The last slot in it.
    pub last: Slot,
    /// Stream time of that slot.
    pub time: StreamTime,
    /// Where it lies.
    pub location: RecordLocation,
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;
    use crate::memory::Random;

    fn insert(index: &mut OutcomeIndex, first: u64, last: u64) {
        let entry = Entry::Outcomes {
            shard: ShardId(0),
            first: Slot(first),
            last: Slot(last),
            time: StreamTime(last),
        };
        index.insert(
            &entry,
            RecordLocation { log: LogId(1), segment: SegmentId(first), offset: 0, bytes: 4096 },
        );
    }

    #[test]
    fn g20_a_clone_shares_its_pages_and_keeps_what_it_had() {
        let mut index = OutcomeIndex::default();
        (1..10_000).for_each(|slot| insert(&mut index, slot, slot));
        let clone: OutcomeIndex = index.clone();
        index.forget(LogId(1), SegmentId(300));
        (10_000..10_100).for_each(|slot| insert(&mut index, slot, slot));
        assert_eq!(index.shards[&ShardId(0)].pages_apart(&clone.shards[&ShardId(0)]), 2);
        assert_eq!((clone.iter().count(), index.iter().count()), (9_999, 9_800));
    }

    #[test]
    fn l9_pages_hold_what_a_plain_list_holds() {
        let (mut index, mut random) = (OutcomeIndex::default(), Random(1));
        let mut plain: Vec<(u64, u64)> = Vec::new();
        for _ in 0..4_000 {
            let (first, longest): (u64, u64) =
                (random.below(20_000), if random.below(900) == 0 { 3_000 } else { 6 });
            let last: u64 = first + random.below(longest);
            insert(&mut index, first, last);
            if !plain
                .iter()
                .any(|known| known.0 <= first && last < known.1 || known.0 < first && last == known.1)
            {
                plain.retain(|known| known.0 < first || last < known.1);
                plain.push((first, last));
            }
        }
        index.forget_before(Slot(5_000));
        for slot in 5_000..24_000 {
            let is_held: bool = plain.iter().any(|(first, last)| (*first..=*last).contains(&slot));
            assert_eq!(index.locate(ShardId(0), Slot(slot)).is_some(), is_held, "slot {slot}");
        }
        let chunks: Vec<OutcomeChunk> = index.iter().collect();
        assert!(chunks.len() > 1_000 && chunks[0].last >= Slot(5_000), "{} chunks", chunks.len());
        assert!(chunks.is_sorted_by(|one, next| one.first < next.first && one.last <= next.last));
    }

    /// W2: after a checkpoint was taken over its outcomes lie beside one's own, cut into other chunks.
    #[test]
    fn w2_chunks_that_overlap_hide_nothing() {
        let at = |offset| RecordLocation { log: LogId(9), segment: SegmentId(0), offset, bytes: 4096 };
        let chunks = [(1, 4), (5, 20), (8, 12), (3, 7), (15, 30)];
        for order in [[0, 1, 2, 3, 4], [4, 3, 2, 1, 0], [2, 1, 4, 0, 3]] {
            let mut index = OutcomeIndex::default();
            for at_index in order {
                let (first, last) = chunks[at_index];
                let (first, last) = (Slot(first), Slot(last));
                let entry = Entry::Outcomes { shard: ShardId(0), first, last, time: StreamTime(last.0) };
                index.insert(&entry, at(at_index as u64 * 4096));
            }
            for slot in 1..=30 {
                let found = index.locate(ShardId(0), Slot(slot)).expect("it is in one of them");
                let (first, last) = chunks[(found.offset / 4096) as usize];
                assert!((first..=last).contains(&slot), "{slot} is said to be in {first} to {last}");
            }
            assert_eq!(index.locate(ShardId(0), Slot(31)), None);
        }
    }

    /// SubscriberResumes.
    #[test]
    fn l9_a_subscriber_resumes_from_any_retained_position() {
        let at = |offset| RecordLocation { log: LogId(9), segment: SegmentId(0), offset, bytes: 4096 };
        let mut index = OutcomeIndex::default();
        let chunk = |shard, first, last| Entry::Outcomes {
            shard: ShardId(shard),
            first: Slot(first),
            last: Slot(last),
            time: StreamTime(last),
        };
        index.insert(&chunk(0, 1, 10), at(0));
        index.insert(&chunk(1, 1, 3), at(4096));
        index.insert(&chunk(0, 12, 20), at(8192));
        index.insert(&Entry::Idle, at(12288));
        assert_eq!(index.locate(ShardId(0), Slot(10)), Some(at(0)));
        assert_eq!(index.locate(ShardId(0), Slot(11)), None);
        assert_eq!(index.locate(ShardId(0), Slot(12)), Some(at(8192)));
        assert_eq!(index.locate(ShardId(1), Slot(4)), None);
        assert_eq!(index.resume(ShardId(0), Slot(11)), Some((Slot(12), Slot(20), at(8192))));
        assert_eq!(index.resume(ShardId(0), Slot(5)), Some((Slot(1), Slot(10), at(0))));
        assert_eq!(index.resume(ShardId(1), Slot(4)), None);
        assert_eq!(index.last(ShardId(0)), Some(Slot(20)));
    }

    /// SegmentGivenUp.
    #[test]
    fn w2_what_another_log_gives_up_is_forgotten() {
        let mut index = OutcomeIndex::default();
        for (log, first, last, time) in [(9, 1, 10, 100), (9, 11, 20, 200), (13, 21, 30, 90), (9, 31, 40, 80)]
        {
            let location = RecordLocation { log: LogId(log), segment: SegmentId(0), offset: 0, bytes: 4096 };
            let (first, last, time) = (Slot(first), Slot(last), StreamTime(time));
            index.insert(&Entry::Outcomes { shard: ShardId(0), first, last, time }, location);
        }
        index.forget_elsewhere(LogId(13), Slot(30), StreamTime(100));
        let kept = [1, 11, 21, 31].map(|slot| index.locate(ShardId(0), Slot(slot)).is_some());
        assert_eq!(kept, [false, true, true, true], "old; young; its own; above the slot");
    }

    #[test]
    fn what_is_forgotten_is_gone_at_once_and_swept_bit_by_bit() {
        let (mut index, shard, log) = (OutcomeIndex::default(), ShardId(0), LogId(1));
        let insert = |index: &mut OutcomeIndex, at| {
            let entry = Entry::Outcomes { shard, first: Slot(at), last: Slot(at), time: StreamTime(at) };
            index.insert(&entry, RecordLocation { log, segment: SegmentId(at), offset: 0, bytes: 4096 });
            index.shards[&shard].from(Slot::ZERO).count()
        };
        assert_eq!((0..1000).map(|at| insert(&mut index, at)).max(), Some(1000));
        index.forget(log, SegmentId(600));
        assert_eq!((index.locate(shard, Slot(599)), index.iter().count()), (None, 400));
        assert_eq!(index.resume(shard, Slot::ZERO).map(|(first, ..)| first), Some(Slot(600)));
        assert_eq!([1000, 1001, 1002].map(|at| insert(&mut index, at)), [745, 490, 403]);
    }
}
