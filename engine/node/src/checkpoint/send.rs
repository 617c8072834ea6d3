//! The active checkpoint as it is given to a peer whose log does not reach to where this replica's begins: record by
//! record, each when it is asked for, so that nobody waits for it and nothing piles up.
//!
//! What is being sent is kept, if a newer checkpoint becomes active meanwhile, until the peer has all of it or asks for
//! nothing more for a while: else a transfer that takes longer than the time between two checkpoints would never end.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use assize_shards::{Shard, Snapshot};
use assize_wal::recovery::{KeysRecord, RecoveredCheckpoint, cover_keys};
use assize_wal::{
    BLOCK_BYTES, BlockBuffer, Log, OperationId, OutcomeIndex, ReadFault, ReadRecord, RecordLocation,
    SegmentId,
};
use assize_wire::checkpoint::PartHead;
use assize_wire::peer::{PartItem, ShardNews, former};
use assize_wire::{LogId, ReplicaId, ShardId, Slot, StreamTime};

use super::export::Exports;
use crate::limits::SENDING_IDLE_NS;

/// What a core has of the active checkpoint. Its records of keys and outcomes are millions, so they are listed only
/// when a peer asks.
#[derive(Clone, Debug, Default)]
pub(super) struct Offered {
    slot: Slot,
    pub(super) time: StreamTime,
    parts: Vec<OfferedPart>,
    /// So many of the core's records of keys were known when it became active. Later ones may come to nothing.
    pub(super) keys_known: usize,
}

/// A shard's part of it.
#[derive(Clone, Debug)]
pub(super) struct OfferedPart {
    pub(super) head: PartHead,
    /// In order.
    pub(super) entities: Vec<RecordLocation>,
    /// The others, where they lie in runs.
    pub(super) runs: Option<Snapshot>,
    /// Outcomes of its slots, those that a duplicate may ask for among them (W2). This is a clone of the stream's
    /// index, which itself is no place to look for them later:
    ///
    /// 1. Core 1 owns the shard today, and the outcomes of slot 45 lie in the log of core 0, which owned it before the
    ///    last start. The checkpoint after slot 45 is active.
    /// 2. The one after slot 60 is taken. Core 1 forgets where the outcomes of slot 45 lie, since core 0 gives them up
    ///    once that one is active, and knows of nobody who reads there.
    /// 3. It does not become active: too few replicas are there. A peer asks for the one after slot 45.
    ///
    /// A segment that is gone all the same when a peer asks for what lies there is told as gone.
    pub(super) outcomes: OutcomeIndex,
}

/// What a core sends to peers.
#[derive(Debug, Default)]
pub(super) struct Sending {
    to: Vec<SendingTo>,
    /// Records that are being read for a peer.
    reading: BTreeMap<OperationId, Asked>,
    exports: Exports,
    ready: VecDeque<(Asked, PartItem, Option<BlockBuffer>)>,
    /// What is asked for and not sent, with its bytes once it is being read. A peer may ask twice.
    open: BTreeMap<Asked, u64>,
    open_bytes: u64,
    /// Those that are not being read yet.
    queue: VecDeque<Asked>,
}

/// A part that is being sent to a peer.
#[derive(Debug)]
struct SendingTo {
    peer: ReplicaId,
    shard: ShardId,
    slot: Slot,
    items: Vec<(PartItem, Source)>,
    runs: Option<Snapshot>,
    /// The first segment of each log in which one of them lies.
    first_segments: BTreeMap<LogId, SegmentId>,
    /// Bytes before every [`TOLD_EVERY`]th item, and those of all.
    bytes_before: Vec<u64>,
    total: u64,
    /// When it was last asked for.
    asked_at: u64,
}

#[derive(Clone, Debug)]
enum Source {
    Log(RecordLocation),
    /// The entities of the runs with these hashes.
    Range(core::ops::RangeInclusive<u64>),
    Head(Box<PartHead>),
}

/// A record that a peer asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Asked {
    pub(crate) peer: ReplicaId,
    pub(crate) shard: ShardId,
    pub(crate) slot: Slot,
    pub(crate) index: u64,
}

impl Source {
    fn bytes(&self) -> u64 {
        match self {
            Source::Log(location) => location.bytes.into(),
            Source::Range(_) => u64::from(assize_shards::Grain::USUAL.range_pages) * BLOCK_BYTES as u64,
            Source::Head(_) => 0,
        }
    }
}

/// Bytes that are read for peers and not sent.
const OPEN_BYTES_MAX: u64 = 4 << 20;
/// More than the windows of all peers' shards.
const QUEUED_MAX: usize = 1 << 18;
const TOLD_EVERY: usize = 32;

/// The entities of a range must fit a segment of the peer. Each has room for two stripes of the default size.
const RANGE_BYTES_MAX: u64 = 3 << 20;

impl Offered {
    /// What a start found.
    pub(super) fn recovered(
        found: Option<&RecoveredCheckpoint>,
        owned: &[ShardId],
        outcomes: &OutcomeIndex,
        keys_known: usize,
    ) -> Offered {
        let Some(found) = found else { return Offered::default() };
        let parts = found.parts.iter().filter(|part| owned.contains(&part.head.shard));
        let parts = parts.map(|part| OfferedPart {
            head: part.head,
            entities: part.entities.clone(),
            runs: None,
            outcomes: outcomes.clone(),
        });
        Offered { slot: found.at.slot, time: found.at.time, parts: parts.collect(), keys_known }
    }

    /// The shards have taken up the runs of what a start found.
    pub(super) fn add_runs(&mut self, shards: &mut [Shard]) {
        self.parts
            .iter_mut()
            .zip(shards)
            .for_each(|(part, shard)| part.runs = shard.store.take_listed_runs());
    }

    /// One that has become active.
    pub(super) fn new(slot: Slot, time: StreamTime, parts: Vec<OfferedPart>) -> Offered {
        Offered { slot, time, parts, keys_known: 0 }
    }

    pub(super) fn slot(&self) -> Slot {
        self.slot
    }

    pub(super) fn part(&self, shard: ShardId) -> Option<&OfferedPart> {
        self.parts.iter().find(|part| part.head.shard == shard)
    }

    /// The records of a shard's part in the order in which they are sent, and first the outcomes that a duplicate may
    /// ask for (W2): those younger than the TTL.
    fn items(
        &self,
        (shard, shards): (ShardId, u16),
        keys: &[KeysRecord],
        ttl_ns: u64,
        record_bytes_max: u64,
    ) -> Option<Vec<(PartItem, Source)>> {
        let part = self.part(shard)?;
        let oldest = StreamTime(self.time.0.saturating_sub(ttl_ns));
        let young = part
            .outcomes
            .shards()
            .filter(|of| of.0 % shards == shard.0)
            .flat_map(|of| part.outcomes.of_shard(of))
            .filter(|chunk| chunk.time > oldest && chunk.first <= self.slot);
        let young = young.map(|chunk| {
            let ([first, last], time) =
                ([chunk.first, chunk.last].map(|slot| former::name(shard, chunk.shard, slot)), chunk.time);
            (PartItem::Outcomes { first, last, time }, Source::Log(chunk.location))
        });
        let keys: Vec<KeysRecord> =
            cover_keys(&keys[..self.keys_known], shard, part.head.keys_from, part.head.keys_next)
                .unwrap_or_else(|number| {
                    panic!("key {number} of shard {shard} is in no record, and the checkpoint is active")
                });
        let keys = keys
            .iter()
            .map(|keys| (PartItem::Keys { first: keys.first, next: keys.next }, Source::Log(keys.location)));
        let ranges = part.runs.iter().flat_map(|runs| runs.ranges(record_bytes_max)).map(Source::Range);
        let entities: Vec<Source> = part.entities.iter().copied().map(Source::Log).chain(ranges).collect();
        let records = entities.len() as u64;
        let entities = (0..).map(|number| PartItem::Entities { number }).zip(entities);
        let head = (PartItem::Head { records }, Source::Head(Box::new(part.head)));
        let is_ordered = part.runs.as_ref().is_some_and(Snapshot::has_agreed_order);
        let announces = is_ordered && part.head.logic.engine().announces_runs();
        let announcement = announces.then(|| (PartItem::Runs, head.1.clone()));
        Some(young.chain(keys).chain(announcement).chain(entities).chain([head]).collect())
    }
}

impl Sending {
    /// A peer asks for a record. It is read through `log`, wherever it lies. `keys` are the core's records of keys.
    pub(super) fn handle_wanted(
        &mut self,
        asked: Asked,
        offered: &Offered,
        keys: &[KeysRecord],
        (ttl_ns, shards): (u64, u16),
        log: &mut Log,
        now: u64,
    ) {
        let Asked { peer, shard, slot, index } = asked;
        let known = |to: &SendingTo| (to.peer, to.shard, to.slot) == (peer, shard, slot);
        if !self.to.iter().any(known)
            && offered.slot == slot
            && let Some(items) = offered.items(
                (shard, shards),
                keys,
                ttl_ns,
                log.identity().segment_bytes.min(RANGE_BYTES_MAX),
            )
        {
            self.to.retain(|to| (to.peer, to.shard) != (peer, shard));
            let runs = offered.part(shard).and_then(|part| part.runs.clone());
            let mut first_segments: BTreeMap<LogId, SegmentId> = BTreeMap::new();
            for (_, source) in &items {
                if let Source::Log(RecordLocation { log, segment, .. }) = *source {
                    let first: &mut SegmentId = first_segments.entry(log).or_insert(segment);
                    *first = segment.min(*first);
                }
            }
            let (mut bytes_before, mut total) = (Vec::new(), 0);
            for some in items.chunks(TOLD_EVERY) {
                bytes_before.push(total);
                total += some.iter().map(|(_, source)| source.bytes()).sum::<u64>();
            }
            self.to.push(SendingTo {
                peer,
                shard,
                slot,
                items,
                bytes_before,
                total,
                runs,
                first_segments,
                asked_at: now,
            });
        }
        let to = self.to.iter_mut().find(|to| known(to));
        let item = to.and_then(|to| {
            to.asked_at = now;
            usize::try_from(index).ok().and_then(|at| to.items.get(at)).cloned()
        });
        let bytes = item.as_ref().map_or(0, |(_, source)| source.bytes());
        self.open_bytes += bytes;
        self.open.insert(asked, bytes);
        match item {
            None => self.ready.push_back((asked, PartItem::Gone, None)),
            Some((item, Source::Head(head))) => {
                let mut buffer = BlockBuffer::for_record(0);
                buffer.extend_from_slice(&head.encode());
                self.ready.push_back((asked, item, Some(buffer)));
            }
            Some((item, Source::Range(hashes))) => {
                let runs = self.to.iter().find(|to| known(to)).and_then(|to| to.runs.as_ref());
                let record = self.exports.begin(asked, runs.expect("ranges are of runs").read(hashes), log);
                self.ready.extend(record.map(|record| (asked, item, Some(record))));
            }

            Some((_, Source::Log(location))) => {
                self.reading.insert(log.read(location), asked);
            }
        }
    }

    /// Takes in a record that was read, if it is for a peer.
    pub(super) fn handle_read(&mut self, id: OperationId, read: &Result<ReadRecord, ReadFault>) -> bool {
        let Some(asked) = self.reading.remove(&id) else { return false };
        self.answer(asked, read.as_ref().ok().map(|record| record.buffer.clone()));
        true
    }

    /// Takes in blocks of runs, which only peers want of this log.
    pub(super) fn handle_blocks(
        &mut self,
        id: OperationId,
        blocks: Option<Vec<assize_wal::Block>>,
        log: &mut Log,
    ) {
        if let Some((asked, record)) = self.exports.handle_blocks(id, blocks, log) {
            self.answer(asked, record);
        }
    }

    /// The first segment of a log of runs that somebody is being sent from.
    pub(super) fn first_of_runs(&self, log: &assize_wal::LogIdentity) -> Option<SegmentId> {
        let places = self.to.iter().filter_map(|to| to.runs.as_ref()?.first_place());
        places.filter(|place| place.log == log.log.0).min().map(|place| log.segment_of(place.offset))
    }

    fn answer(&mut self, asked: Asked, read: Option<BlockBuffer>) {
        let Asked { peer, shard, slot, index } = asked;
        let to = self.to.iter().find(|to| (to.peer, to.shard, to.slot) == (peer, shard, slot));
        let item = to.and_then(|to| to.items.get(index as usize));
        // Its segment may have been given up, where it is another core's that does not know who reads there.
        match (read, item) {
            (Some(record), Some((item, _))) => self.ready.push_back((asked, *item, Some(record))),
            _ => self.ready.push_back((asked, PartItem::Gone, None)),
        }
    }

    pub(super) fn enqueue(&mut self, asked: Asked) {
        if self.queue.len() < QUEUED_MAX && !self.open.contains_key(&asked) {
            self.open.insert(asked, 0);
            self.queue.push_back(asked);
        }
    }

    /// The next question for [`Sending::handle_wanted`], while the answers take little memory (E13).
    pub(super) fn dequeue(&mut self) -> Option<Asked> {
        self.queue.pop_front_if(|_| self.open_bytes < OPEN_BYTES_MAX)
    }

    pub(super) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// The next record for a peer; none if it is not here any more.
    pub(super) fn poll_ready(
        &mut self,
        mut has_room: impl FnMut(&Asked) -> bool,
    ) -> Option<(Asked, PartItem, Option<BlockBuffer>)> {
        let ready = self.ready.pop_front_if(|(asked, ..)| has_room(asked))?;
        self.open_bytes -= self.open.remove(&ready.0).unwrap_or(0);
        Some(ready)
    }

    /// With some of its records a peer hears how far it is.
    pub(super) fn progress(&self, Asked { peer, shard, slot, index }: Asked) -> Option<ShardNews> {
        let to = self.to.iter().find(|to| (to.peer, to.shard, to.slot) == (peer, shard, slot))?;
        let done = to
            .bytes_before
            .get(index as usize / TOLD_EVERY)
            .filter(|_| (index as usize).is_multiple_of(TOLD_EVERY))?;
        Some(ShardNews::Sent { done: *done, total: to.total })
    }

    /// The first segment of a log that somebody is being sent from.
    pub(super) fn first_of(&self, log: LogId) -> Option<SegmentId> {
        self.to.iter().filter_map(|to| to.first_segments.get(&log).copied()).min()
    }

    /// Whoever asks for nothing more has all of it, or is gone.
    pub(super) fn handle_time(&mut self, now: u64) {
        self.to.retain(|to| now < to.asked_at + SENDING_IDLE_NS);
    }
}

#[cfg(test)]
mod tests {
    use assize_wal::{LogConfig, LogIdentity, LogStart};
    use assize_wire::Hash;
    use assize_wire::checkpoint::SumDigest;
    use assize_wire::{ClusterId, Incarnation, LogicVersions};

    use super::*;

    const SHARD: ShardId = ShardId(0);
    const PARTS: LogId = LogId(2);

    fn at(segment: u64) -> RecordLocation {
        RecordLocation { log: PARTS, segment: SegmentId(segment), offset: 0, bytes: 4096 }
    }

    fn offered(slot: u64, segment: u64) -> Offered {
        let head = PartHead {
            slot: Slot(slot),
            shard: SHARD,
            rooms: 0,
            entities: 1,
            keys_from: 2,
            keys_next: 2,
            keys_digested_from: 2,
            entities_digest: SumDigest::EMPTY,
            keys_digest: Hash::ZERO,
            logic: LogicVersions::NONE,
        };
        let part = OfferedPart {
            head,
            entities: Vec::from([at(segment)]),
            runs: None,
            outcomes: OutcomeIndex::default(),
        };
        Offered::new(Slot(slot), StreamTime(5), Vec::from([part]))
    }

    fn log() -> Log {
        let identity = LogIdentity {
            cluster: ClusterId(1),
            record_key: 0,
            replica: ReplicaId(0),
            log: PARTS,
            segment_bytes: assize_wal::limits::SEGMENT_BYTES_MIN,
        };
        Log::new(identity, LogConfig::default(), LogStart::fresh(Incarnation(1)))
    }

    /// PartOffered: the outcomes of the active checkpoint are found while it is active, though the next one is taken
    /// and the outcome stream has forgotten those that lie in another core's log.
    #[test]
    fn w2_what_is_offered_keeps_its_outcomes_while_the_next_checkpoint_is_taken() {
        const ELSEWHERE: LogId = LogId(1);
        let mut outcomes = OutcomeIndex::default();
        let location = RecordLocation { log: ELSEWHERE, ..at(3) };
        let chunk = |first, last, time| {
            let (first, last, time) = (Slot(first), Slot(last), StreamTime(time));
            assize_wal::Entry::Outcomes { shard: SHARD, first, last, time }
        };
        outcomes.insert(&chunk(1, 2, 100), location);
        outcomes.insert(&chunk(3, 5, 200), location);
        outcomes.insert(&chunk(6, 7, 300), location);
        let mut offered = offered(4, 3);
        offered.time = StreamTime(200);
        offered.parts[0].outcomes = outcomes.clone();
        // Slot 7's is taken; it is not active.
        outcomes.forget_elsewhere(PARTS, Slot(7), StreamTime(250));
        assert!(outcomes.locate(SHARD, Slot(4)).is_none());
        let (mut log, mut sending) = (log(), Sending::default());
        let asked = Asked { peer: ReplicaId(1), shard: SHARD, slot: Slot(4), index: 0 };
        sending.handle_wanted(asked, &offered, &[], (100, 4), &mut log, 10);
        let items: Vec<_> = sending.to[0].items.iter().map(|(item, _)| *item).collect();
        let young = PartItem::Outcomes { first: Slot(3), last: Slot(5), time: StreamTime(200) };
        assert_eq!(items, [young, PartItem::Entities { number: 0 }, PartItem::Head { records: 1 }]);
        assert_eq!(sending.first_of(ELSEWHERE), Some(SegmentId(3)));
    }

    /// SentPartLetGo: what is being sent stays until nobody asks for it any more, whatever became active meanwhile.
    #[test]
    fn l6_what_is_sent_is_kept_while_it_is_asked_for() {
        let (mut log, mut sending) = (log(), Sending::default());
        let asked = |slot, index| Asked { peer: ReplicaId(1), shard: SHARD, slot: Slot(slot), index };
        sending.handle_wanted(asked(4, 0), &offered(4, 3), &[], (100, 4), &mut log, 10);
        assert_eq!(sending.first_of(PARTS), Some(SegmentId(3)));
        assert!(sending.poll_ready(|_| true).is_none(), "it is read first");
        // Slot 8's is active now.
        sending.handle_wanted(asked(4, 1), &offered(8, 5), &[], (100, 4), &mut log, 20);
        let (_, item, buffer) = sending.poll_ready(|_| true).expect("the head needs no reading");
        assert_eq!((item, buffer.is_some()), (PartItem::Head { records: 1 }, true));
        sending.handle_time(19 + SENDING_IDLE_NS);
        assert_eq!(sending.first_of(PARTS), Some(SegmentId(3)));
        sending.handle_time(20 + SENDING_IDLE_NS);
        assert_eq!(sending.first_of(PARTS), None);
        sending.handle_wanted(asked(4, 1), &offered(8, 5), &[], (100, 4), &mut log, 30 + SENDING_IDLE_NS);
        assert_eq!(sending.poll_ready(|_| true).map(|(_, item, _)| item), Some(PartItem::Gone));
    }

    #[test]
    fn w5_the_keys_of_a_part_are_covered_by_as_few_records_as_there_are() {
        let incarnation = Incarnation(1);
        let keys = |first, next| KeysRecord { shard: SHARD, first, next, incarnation, location: at(first) };
        let mut offered = Offered { keys_known: 6, ..offered(4, 3) };
        offered.parts[0].head.keys_next = 9;
        // The last one was written after the checkpoint became active, and nobody has read it back.
        let known = [keys(0, 3), keys(3, 5), keys(0, 4), keys(3, 7), keys(7, 9), keys(9, 12), keys(1, 9)];
        let of_keys = |(item, _): (PartItem, Source)| match item {
            PartItem::Keys { first, next } => Some((first, next)),
            _ => None,
        };
        let covered: Vec<_> = offered
            .items((SHARD, 4), &known, 100, RANGE_BYTES_MAX)
            .unwrap()
            .into_iter()
            .filter_map(of_keys)
            .collect();
        assert_eq!(covered, [(0, 4), (3, 7), (7, 9)]);
    }
}
