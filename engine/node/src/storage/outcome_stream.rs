//! The published outcome stream of one core's shards (L9): appended in chunks, read back for duplicates whose first
//! response is too long for the Warden (W2), and for the digests of slots published long ago (C4).

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use assize_wal::{BLOCK_BYTES, BlockBuffer};
use assize_wal::{Durable, Entry, Log, OperationId, OutcomeIndex, RecordLocation, RecordSequence, SegmentId};
use assize_wire::outcome::Outcome;
use assize_wire::published_stripe::PublishedStripe;
use assize_wire::{Hash, LogId, ShardId, Slot, StreamTime};

use super::fresh::Fresh;
use super::retention::Retention;
use super::space;
use crate::limits::{OUTCOME_CHUNK_AGE_NS, OUTCOME_CHUNK_WAIT_NS};
use crate::wanted::Wanted;

/// What was looked up.
pub(crate) enum Found<'a, T> {
    /// A first response.
    Response(Wanted<T>, &'a [u8]),
    /// No replica has that response whole.
    Lost(Wanted<T>),
    /// The digest of every stripe of the shard that is in one chunk, in slot order (C4).
    Digests(ShardId, Vec<(Slot, Hash)>),
}

/// What a chunk is read for.
#[derive(Clone, Copy, Debug)]
enum Sought<T> {
    Response(Wanted<T>),
    Digests(ShardId),
}

/// The stream. `T` says what is to be done with a response that was looked up.
pub(crate) struct OutcomeStream<T> {
    pub(crate) log: Log,
    index: OutcomeIndex,
    shards: Vec<ShardStream>,
    /// A chunk is full at this many bytes.
    chunk_bytes: usize,
    /// One that does not fill its blocks is appended after this long.
    chunk_wait_ns: u64,
    /// Since when the oldest outcomes are in a full chunk for which no flush was asked.
    unflushed_since: Option<u64>,
    /// The last record that is durable.
    durable: RecordSequence,
    /// The last record that a checkpoint waits for.
    wanted: RecordSequence,
    /// Look-ups whose chunk is not durable yet.
    waiting: Vec<Wanted<T>>,
    /// Those whose chunk was damaged in the backup that this cluster began from.
    lost: Vec<Wanted<T>>,
    /// Look-ups whose chunk is being read, and where that lies. A chunk is read once for all that want something of it
    /// meanwhile: a client that sends again what it sent before a crash wants all of a chunk, event by event.
    reading: BTreeMap<u64, (RecordLocation, Vec<Sought<T>>)>,
    /// The same reads, by chunk.
    read_by_chunk: BTreeMap<RecordLocation, u64>,
    /// They are numbered as they are asked for, and a few at a time go to the disk (E13).
    reads_asked: u64,
    reads_begun: u64,
    at_disk: BTreeMap<OperationId, u64>,
    /// Reads up to this one a checkpoint waits for, where they are of another core's log.
    reads_wanted: Option<u64>,
    /// The first outcomes that the log had no room for. Nothing is appended after them.
    full: Option<(ShardId, Slot)>,
    full_told: bool,
}

struct ShardStream {
    shard: ShardId,
    /// The last slot that was appended to a chunk, or stored before the restart.
    through: Slot,
    chunk: Option<Chunk>,
    /// The memory of the last chunk, for the next one.
    spare: Option<BlockBuffer>,
    /// The first slots of the chunks that were appended to the log and are not durable.
    under_way: VecDeque<Slot>,
    /// What readers have not got yet; none while nobody reads.
    fresh: Option<Fresh>,
}

impl ShardStream {
    fn new(shard: ShardId, through: Slot) -> ShardStream {
        ShardStream { shard, through, chunk: None, spare: None, under_way: VecDeque::new(), fresh: None }
    }
}

struct Chunk {
    buffer: BlockBuffer,
    first: Slot,
    last: Slot,
    /// Of the last slot.
    time: StreamTime,
    opened: u64,
    /// Events wait for the room that it takes.
    hurried: bool,
}

impl Chunk {
    /// When it is to be appended. A record takes whole blocks: at 100 events a second in slots of their own a chunk of
    /// 50 ms has five of them, which would take 800 bytes each.
    fn due(&self, wait_ns: u64) -> u64 {
        let bytes = self.buffer.payload_len();
        let fills = 8 * bytes >= 7 * BlockBuffer::record_bytes(bytes);
        self.opened + if fills || self.hurried { OUTCOME_CHUNK_AGE_NS } else { wait_ns }
    }
}

impl<T: Copy> OutcomeStream<T> {
    /// `index` says where stored outcomes lie, `stored` for each of the core's shards the last slot that is stored.
    /// They are kept for the TTL.
    pub(crate) fn new(
        log: Log,
        index: OutcomeIndex,
        stored: Vec<(ShardId, Slot)>,
        ttl_ns: u64,
    ) -> OutcomeStream<T> {
        // However little comes, chunks of one block from all shards must not take more than half of the log in a TTL.
        let blocks = log.bytes_max().map_or(u64::MAX, |bytes| bytes / BLOCK_BYTES as u64);
        let wait_ns = (2 * stored.len() as u64).saturating_mul(ttl_ns / blocks.max(1));
        let [least, most] = OUTCOME_CHUNK_WAIT_NS;
        let shards = stored.into_iter();
        OutcomeStream {
            chunk_bytes: space::chunk_bytes(log.identity().segment_bytes) as usize,
            chunk_wait_ns: wait_ns.clamp(least, most),
            unflushed_since: None,
            log,
            index,
            durable: RecordSequence::default(),
            wanted: RecordSequence::default(),
            shards: shards.map(|(shard, through)| ShardStream::new(shard, through)).collect(),
            waiting: Vec::new(),
            lost: Vec::new(),
            reading: BTreeMap::new(),
            read_by_chunk: BTreeMap::new(),
            reads_wanted: None,
            reads_asked: 0,
            reads_begun: 0,
            at_disk: BTreeMap::new(),
            full: None,
            full_told: false,
        }
    }

    /// Appends a published stripe. One that is stored already, before a restart, is left as it is.
    pub(crate) fn append(&mut self, shard: ShardId, stripe: &PublishedStripe<'_>, now: u64) {
        let chunk_bytes = self.chunk_bytes;
        let stream = self.shard(shard);
        if stripe.slot <= stream.through {
            return;
        }
        stream.through = stripe.slot;
        stream.fresh.iter_mut().for_each(|fresh| fresh.push(stripe));
        let chunk = stream.chunk.get_or_insert_with(|| Chunk {
            buffer: stream.spare.take().unwrap_or_else(|| BlockBuffer::for_record(0)),
            first: stripe.slot,
            last: stripe.slot,
            time: stripe.time,
            opened: now,
            hurried: false,
        });
        (chunk.last, chunk.time) = (stripe.slot, stripe.time);
        stripe.encode_by_parts(|part| chunk.buffer.extend_from_slice(part));
        if chunk.buffer.payload_len() >= chunk_bytes {
            let opened = chunk.opened;
            self.unflushed_since.get_or_insert(opened);
            self.close_chunk(shard);
        }
        // Another shard may have published a duplicate before this one has published its first submission.
        if self.waiting.iter().any(|wanted| (wanted.shard, wanted.slot) == (shard, stripe.slot)) {
            self.close_chunk(shard);
            self.log.request_flush();
        }
    }

    /// What a shard has published since the last call (L10). The first call gives the open chunk, which may be far from
    /// the disk. Older chunks are on their way there.
    pub(crate) fn take_fresh(&mut self, shard: ShardId, published: Slot) -> Option<Fresh> {
        let ShardStream { fresh, chunk, through, .. } = self.shard(shard);
        let begin = || match chunk {
            Some(Chunk { buffer, first, last, .. }) => Fresh {
                shard,
                after: Slot(first.0 - 1),
                through: *last,
                last: *last,
                stripes: buffer.payload().to_vec(),
            },
            None => Fresh::after(shard, *through),
        };
        fresh.get_or_insert_with(begin).take(published)
    }

    /// Nobody reads any more.
    pub(crate) fn forget_fresh(&mut self) {
        self.shards.iter_mut().for_each(|stream| stream.fresh = None);
    }

    /// Somebody waits for room: chunks do not wait to be filled.
    pub(crate) fn hurry(&mut self) {
        self.shards
            .iter_mut()
            .filter_map(|stream| stream.chunk.as_mut())
            .for_each(|chunk| chunk.hurried = true);
    }

    /// Where stored outcomes lie.
    pub(crate) fn index(&self) -> &OutcomeIndex {
        &self.index
    }

    /// The last slot of a shard that is in the stream, in a chunk or stored.
    pub(crate) fn through(&self, shard: ShardId) -> Slot {
        let stream = self.shards.iter().find(|stream| stream.shard == shard);
        stream.map_or(Slot::ZERO, |stream| stream.through)
    }

    /// The same of each of the core's shards.
    pub(crate) fn ends(&self) -> impl Iterator<Item = (ShardId, Slot)> {
        self.shards.iter().map(|stream| (stream.shard, stream.through))
    }

    /// The last slot such that all outcomes of a shard that were published at it and below are durable in the stream,
    /// where the shard has published through a slot.
    pub(crate) fn written(&self, shard: ShardId, published: Slot) -> Slot {
        let stream = self.shards.iter().find(|stream| stream.shard == shard);
        let open = stream.and_then(|stream| stream.chunk.as_ref()).map(|chunk| chunk.first);
        let first = stream.and_then(|stream| stream.under_way.front().copied()).or(open);
        first.map_or(published, |first| published.min(Slot(first.0.saturating_sub(1))))
    }

    /// The first outcomes for which the log has no room, told once. Where this replica admits, it stops before that;
    /// but what it replays was admitted where there was room, and a core may own shards today without a log that has
    /// any.
    pub(crate) fn poll_full(&mut self) -> Option<(LogId, ShardId, Slot)> {
        let (shard, slot) = self.full.filter(|_| !core::mem::replace(&mut self.full_told, true))?;
        Some((self.log.identity().log, shard, slot))
    }

    /// Bytes in open chunks.
    pub(crate) fn open_bytes(&self) -> u64 {
        self.shards
            .iter()
            .filter_map(|stream| stream.chunk.as_ref())
            .map(|c| c.buffer.payload_len() as u64)
            .sum()
    }

    /// Appends chunks that have been open for long, or all of them, and flushes those that were full. With all of them,
    /// what came of a peer's checkpoint is flushed, too: nobody else would where it does not come to its end.
    pub(crate) fn close_chunks(&mut self, now: u64, all: bool) {
        let is_due = |since: u64| all || now.saturating_sub(since) >= OUTCOME_CHUNK_AGE_NS;
        if self.unflushed_since.is_some_and(is_due) || (all && self.log.has_unwritten()) {
            self.unflushed_since = None;
            self.log.request_flush();
        }
        for at in 0..self.shards.len() {
            let stream = &self.shards[at];
            if stream.chunk.as_ref().is_some_and(|chunk| all || now >= chunk.due(self.chunk_wait_ns)) {
                let shard = stream.shard;
                self.close_chunk(shard);
                self.log.request_flush();
            }
        }
    }

    /// A checkpoint after `slot` is taken: what was stored up to there in other cores' logs, and is no younger than
    /// `oldest`, may be gone once it is active. From now on nobody begins to read it.
    ///
    /// 1. A shard's first outcomes lie in the log of core 1, where it was before the last start. 2. A peer asks for
    ///    the digest of an old slot, and a read begins at core 0. 3. Core 1 gives up the segment and writes into it.
    pub(crate) fn forget_elsewhere(&mut self, slot: Slot, oldest: StreamTime) {
        self.index.forget_elsewhere(self.log.identity().log, slot, oldest);
    }

    /// Everything published so far is to become durable, and what was looked up for it in other cores' logs is to be
    /// read; [`OutcomeStream::is_settled`] says when it is.
    pub(crate) fn close_all(&mut self) {
        for at in 0..self.shards.len() {
            let shard = self.shards[at].shard;
            self.close_chunk(shard);
        }
        self.log.request_flush();
        self.wanted = self.log.last_sequence();
        self.reads_wanted = self.reading.keys().next_back().copied();
    }

    /// Whether what [`OutcomeStream::close_all`] was about is durable, and read.
    pub(crate) fn is_settled(&self) -> bool {
        // Another core gives up segments of its log without knowing who reads there.
        let own = self.log.identity().log;
        let mut reads = self.reading.iter().filter(|(_, (location, _))| location.log != own);
        let read = reads.all(|(id, _)| Some(*id) > self.reads_wanted);
        self.durable >= self.wanted && read
    }

    /// The first segment of this log that somebody reads, be it old or not.
    pub(crate) fn first_read(&self) -> Option<SegmentId> {
        let own = self.log.identity().log;
        let locations = self.reading.values().map(|(location, _)| location);
        locations.filter(|location| location.log == own).map(|location| location.segment).min()
    }

    /// Forgets where outcomes lay whose segments were given up.
    pub(crate) fn forget_released(&mut self) {
        self.index.forget(self.log.identity().log, self.log.first_segment());
    }

    /// When the next chunk is to be closed or flushed.
    pub(crate) fn next_due(&self) -> Option<u64> {
        let chunks = self.shards.iter().filter_map(|stream| stream.chunk.as_ref());
        let unflushed = self.unflushed_since.map(|since| since + OUTCOME_CHUNK_AGE_NS);
        chunks.map(|chunk| chunk.due(self.chunk_wait_ns)).chain(unflushed).min()
    }

    /// Whether everything published is durable in the stream.
    pub(crate) fn is_drained(&self) -> bool {
        self.shards.iter().all(|stream| stream.chunk.is_none())
            && self.waiting.is_empty()
            && self.reading.is_empty()
            && !self.log.has_unwritten()
    }

    /// Looks a first response up; [`OutcomeStream::poll_found`] brings it.
    pub(crate) fn want(&mut self, wanted: Wanted<T>) {
        let Some(location) = self.index.locate(wanted.shard, wanted.slot) else {
            let is_former: bool = self.ends().all(|(own, _)| own != wanted.shard);
            let written: Slot = self.written(wanted.shard, self.through(wanted.shard));
            if is_former || written >= wanted.slot || self.index.last(wanted.shard) > Some(wanted.slot) {
                return self.lost.push(wanted);
            }
            // Its chunk is open or being written: it is read once it is durable, so that there is one path only.
            self.close_chunk(wanted.shard);
            self.log.request_flush();
            self.waiting.push(wanted);
            return;
        };
        self.read_for(location, Sought::Response(wanted));
    }

    /// Reads the digests of the durable chunk that spans a slot, if there is one; [`OutcomeStream::poll_found`] brings
    /// them.
    pub(crate) fn want_digests(&mut self, shard: ShardId, slot: Slot) -> bool {
        let Some(location) = self.index.locate(shard, slot) else { return false };
        self.read_for(location, Sought::Digests(shard));
        true
    }

    fn read_for(&mut self, location: RecordLocation, what: Sought<T>) {
        let number = *self.read_by_chunk.entry(location).or_insert(self.reads_asked);
        self.reads_asked = self.reads_asked.max(number + 1);
        self.reading.entry(number).or_insert_with(|| (location, Vec::new())).1.push(what);
        self.begin_reads();
    }

    fn begin_reads(&mut self) {
        while self.at_disk.len() < READS_MAX
            && let Some((location, _)) = self.reading.get(&self.reads_begun)
        {
            self.at_disk.insert(self.log.read(*location), self.reads_begun);
            self.reads_begun += 1;
        }
    }

    /// Whether a durable chunk spans a slot.
    pub(crate) fn stores(&self, shard: ShardId, slot: Slot) -> bool {
        self.index.locate(shard, slot).is_some()
    }

    /// The first slot of a shard whose outcomes are durable and still kept.
    pub(crate) fn kept_from(&self, shard: ShardId) -> Option<Slot> {
        self.index.resume(shard, Slot::ZERO).map(|(first, ..)| first)
    }

    /// Takes note of chunks that became durable.
    pub(crate) fn handle_durable(&mut self, retention: &mut Retention) {
        let mut any = false;
        while let Some(Durable { sequence, entry, location, buffer, .. }) = self.log.poll_durable() {
            self.log.recycle(buffer);
            self.durable = sequence;
            if let Entry::Outcomes { shard, first, last, time } = entry {
                // What comes from a peer's checkpoint is no chunk of this stream's.
                let own = self.shards.iter_mut().find(|stream| stream.shard == shard);
                if let Some(stream) = own.filter(|stream| stream.under_way.front() == Some(&first)) {
                    stream.under_way.pop_front();
                }
                self.index.insert(&entry, location);
                retention.note_outcomes(location.segment, last, time);
                any = true;
            }
        }
        if any {
            for wanted in core::mem::take(&mut self.waiting) {
                self.want(wanted);
            }
        }
    }

    /// Responses that are looked up.
    pub(crate) fn sought(&self) -> impl Iterator<Item = &Wanted<T>> {
        let reading = self.reading.values().flat_map(|(_, sought)| sought);
        let responses = reading.filter_map(|sought| match sought {
            Sought::Response(wanted) => Some(wanted),
            Sought::Digests(_) => None,
        });
        self.waiting.iter().chain(&self.lost).chain(responses)
    }

    /// What was looked up next, all that was of one chunk: calls `found` with each.
    pub(crate) fn poll_found(&mut self, mut found: impl FnMut(Found<'_, T>)) -> bool {
        self.lost.drain(..).for_each(|wanted| found(Found::Lost(wanted)));
        let Some((id, read)) = self.log.poll_read() else { return false };
        let Some((location, sought)) =
            self.at_disk.remove(&id).and_then(|number| self.reading.remove(&number))
        else {
            return true;
        };
        self.read_by_chunk.remove(&location);
        self.begin_reads();
        let payload = read.as_ref().map_or(&[][..], |record| record.buffer.payload());
        let (mut responses, mut digests_of) = (Vec::new(), None);
        for sought in sought {
            match sought {
                Sought::Response(wanted) => responses.push(wanted),
                Sought::Digests(shard) => digests_of = Some(shard),
            }
        }
        if let Some(Wanted { shard, .. }) = responses.first() {
            let slots: Vec<Slot> = stripes_of(*shard, payload).map(|stripe| stripe.slot).collect();
            responses
                .extract_if(.., |wanted| slots.binary_search(&wanted.slot).is_err())
                .for_each(|wanted| found(Found::Lost(wanted)));
        }
        find_all(payload, responses, |wanted, response| found(Found::Response(wanted, response)));
        if let Some(shard) = digests_of {
            let digests = stripes_of(shard, payload).map(|stripe| (stripe.slot, stripe.digest));
            found(Found::Digests(shard, digests.collect()));
        }
        true
    }

    fn shard(&mut self, shard: ShardId) -> &mut ShardStream {
        match self.shards.iter_mut().find(|stream| stream.shard == shard) {
            Some(stream) => stream,
            None => panic!("shard {shard} is not of this core"),
        }
    }

    fn close_chunk(&mut self, shard: ShardId) {
        let stream = self.shard(shard);
        let Some(chunk) = stream.chunk.take() else { return };
        let Chunk { mut buffer, first, last, time, .. } = chunk;
        stream.under_way.push_back(first);
        let entry = Entry::Outcomes { shard, first, last, time };
        // A gap would look like outcomes that were lost: the replica stops instead.
        if self.full.is_none() && self.log.append_chunk(entry, &mut buffer).is_err() {
            self.full = Some((shard, first));
        }
        buffer.clear();
        self.shard(shard).spare = Some(buffer);
    }
}

/// A chunk has up to 4 MB.
const READS_MAX: usize = 8;

/// The stripes of a chunk, which this replica wrote.
fn stripes_of(shard: ShardId, mut rest: &[u8]) -> impl Iterator<Item = PublishedStripe<'_>> {
    core::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        match PublishedStripe::parse(rest) {
            Ok((stripe, after)) => {
                rest = after;
                Some(stripe)
            }
            Err(error) => panic!("a chunk of shard {shard}: {error}"),
        }
    })
}

/// Finds what is wanted of a chunk, walking it once.
///
/// # Panics
/// When something of it is not there: the index named this chunk for it.
fn find_all<T: Copy>(chunk: &[u8], mut wanted: Vec<Wanted<T>>, mut found: impl FnMut(Wanted<T>, &[u8])) {
    wanted.sort_by_key(|wanted| (wanted.slot, wanted.index));
    let mut rest = chunk;
    for of_slot in wanted.chunk_by(|one, next| one.slot == next.slot) {
        let Wanted { shard, slot, .. } = of_slot[0];
        let stripe = loop {
            let (stripe, after) = match PublishedStripe::parse(rest) {
                Ok(read) => read,
                Err(error) => panic!("slot {slot} of shard {shard}: {error}"),
            };
            rest = after;
            if stripe.slot == slot {
                break stripe;
            }
        };
        let mut outcomes = stripe.outcomes;
        let mut read: Option<Outcome<'_>> = None;
        for wanted in of_slot {
            let outcome = loop {
                if let Some(outcome) = read.filter(|outcome| outcome.index >= wanted.index) {
                    break outcome;
                }
                match Outcome::parse(outcomes) {
                    Ok((outcome, after)) => (read, outcomes) = (Some(outcome), after),
                    Err(error) => panic!("slot {slot} of shard {shard}, event {}: {error}", wanted.index),
                }
            };
            assert_eq!(outcome.index, wanted.index, "slot {slot} of shard {shard} lacks an outcome");
            let mut behind: &[u8] = outcomes;
            for _ in 0..wanted.members {
                behind = Outcome::parse(behind).map_or(behind, |(_, after)| after);
            }
            found(
                *wanted,
                if wanted.members > 0 {
                    &outcomes[..outcomes.len() - behind.len()]
                } else {
                    outcome.response
                },
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use assize_wal::operation::{Completion, Done};
    use assize_wal::{FlushPolicy, LogConfig, LogIdentity, LogStart, Operation};
    use assize_wire::outcome::Status;
    use assize_wire::{ClusterId, DomainId, EventKey, Hash, Incarnation, ReplicaId};

    use super::*;

    const SHARD: ShardId = ShardId(0);
    const OWN: LogId = LogId(1);
    const OF_ANOTHER_CORE: LogId = LogId(5);

    /// A stream that knows of one stored chunk.
    fn stream(log: LogId) -> OutcomeStream<()> {
        let identity = LogIdentity {
            cluster: ClusterId(1),
            record_key: 0,
            replica: ReplicaId(0),
            log: OWN,
            segment_bytes: assize_wal::limits::SEGMENT_BYTES_MIN,
        };
        let start = LogStart::fresh(Incarnation(1));
        let mut index = OutcomeIndex::default();
        let entry = Entry::Outcomes { shard: SHARD, first: Slot(1), last: Slot(9), time: StreamTime(9) };
        let location = RecordLocation { log, segment: SegmentId(3), offset: 0, bytes: 4096 };
        index.insert(&entry, location);
        let log = Log::new(identity, LogConfig::default(), start);
        OutcomeStream::new(log, index, Vec::from([(SHARD, Slot(9))]), 1_000_000_000_000)
    }

    fn configure(stream: &mut OutcomeStream<()>, config: LogConfig) {
        stream.log = Log::new(*stream.log.identity(), config, LogStart::fresh(Incarnation(1)));
    }

    fn complete(stream: &mut OutcomeStream<()>) {
        while let Some(operation) = stream.log.poll_operation() {
            let done = Completion { id: operation.id(), result: Ok(Done::Complete) };
            stream.log.handle_completion(done).unwrap();
        }
    }

    fn wanted() -> Wanted<()> {
        Wanted { shard: SHARD, slot: Slot(4), index: 0, members: 0, then: () }
    }

    /// SegmentGivenUp: what a shard stored before it moved here lies in the log of a core that does not know who reads
    /// there, so a checkpoint waits for the reads that it overtakes, and for no others.
    #[test]
    fn w2_a_checkpoint_waits_for_what_is_read_in_another_cores_log() {
        let mut stream = stream(OF_ANOTHER_CORE);
        stream.close_all();
        stream.want(wanted());
        assert!(stream.is_settled(), "this read is younger");
        stream.close_all();
        assert!(!stream.is_settled(), "the segment may be recycled before it is read");
        assert_eq!(stream.first_read(), None);
    }

    /// Outcomes without room are told of, once, and nothing is stored behind them (L9): a core that owns shards since
    /// this start, on a disk that has no space for its log, replays what another core had room for.
    #[test]
    fn l9_outcomes_without_room_are_told_of() {
        let mut stream = stream(OWN);
        configure(&mut stream, LogConfig { segments_max: 0, ..LogConfig::default() });
        let stripe = |slot| PublishedStripe {
            slot: Slot(slot),
            time: StreamTime(slot),
            digest: Hash::ZERO,
            events: 0,
            outcomes: &[],
            annex: Default::default(),
        };
        for slot in [10, 11] {
            stream.append(SHARD, &stripe(slot), 0);
            stream.close_all();
        }
        assert_eq!(stream.poll_full(), Some((OWN, SHARD, Slot(10))));
        assert_eq!((stream.poll_full(), stream.log.last_sequence()), (None, RecordSequence(0)));
    }

    /// A stop does not wait for the rest of a peer's checkpoint, whose outcomes are flushed with its last record only.
    #[test]
    fn a_stop_flushes_what_came_of_a_peers_checkpoint() {
        let mut stream = stream(OWN);
        let entry = Entry::Outcomes { shard: SHARD, first: Slot(10), last: Slot(10), time: StreamTime(10) };
        configure(&mut stream, LogConfig { flush: FlushPolicy::OnRequest, ..LogConfig::default() });
        stream.log.append(entry, BlockBuffer::for_record(0)).expect("there is room");
        for (stops, drained) in [(false, false), (true, true)] {
            stream.close_chunks(1, stops);
            complete(&mut stream);
            stream.handle_durable(&mut Retention::default());
            assert_eq!(stream.is_drained(), drained, "stops: {stops}");
        }
    }

    /// A trickle must not fill the log: at 100 events a second, each in a slot of its own, outcomes take not much more
    /// than they have bytes, and a single one is stored within a second.
    #[test]
    fn l9_few_outcomes_fill_their_blocks() {
        let mut stream = stream(OWN);
        let outcomes = [0; 64];
        let mut now = 0;
        for slot in 10..6_010 {
            let (slot, time, digest) = (Slot(slot), StreamTime(slot), Hash::ZERO);
            stream.append(
                SHARD,
                &PublishedStripe {
                    slot,
                    time,
                    digest,
                    events: 1,
                    outcomes: &outcomes,
                    annex: Default::default(),
                },
                now,
            );
            now += 10_000_000;
            stream.close_chunks(now, false);
            complete(&mut stream);
        }
        let (used, own) = (stream.log.bytes_used(), 6_000 * (64 + 64));
        assert!(used * 3 < own * 4, "{used} bytes for {own}");
        while stream.log.has_unwritten() || stream.open_bytes() > 0 {
            now = stream.next_due().expect("something waits");
            stream.close_chunks(now, false);
            complete(&mut stream);
        }
        assert!(now <= 61_000_000_000, "the last one is stored after {now} ns");
    }

    /// What is said to be written ends before the first chunk that is open or under way, and goes on without stripes.
    #[test]
    fn l9_what_is_written_ends_before_what_is_not_durable() {
        let mut stream = stream(OWN);
        let written = |stream: &OutcomeStream<()>| stream.written(SHARD, Slot(30)).0;
        assert_eq!(written(&stream), 30);
        let append = |stream: &mut OutcomeStream<()>, slot| {
            let (slot, time) = (Slot(slot), StreamTime(slot));
            let stripe = PublishedStripe {
                slot,
                time,
                digest: Hash::ZERO,
                events: 0,
                outcomes: &[],
                annex: Default::default(),
            };
            stream.append(SHARD, &stripe, 0);
        };
        append(&mut stream, 9);
        assert_eq!(written(&stream), 30, "it is stored already");
        append(&mut stream, 12);
        append(&mut stream, 14);
        assert_eq!(written(&stream), 11);
        stream.close_all();
        append(&mut stream, 20);
        assert_eq!(written(&stream), 11, "it is under way");
        complete(&mut stream);
        assert_eq!(written(&stream), 11, "nobody has looked");
        stream.handle_durable(&mut Retention::default());
        assert_eq!(written(&stream), 19);
        assert_eq!(stream.written(SHARD, Slot(15)).0, 15);
    }

    #[test]
    fn l10_fresh_pieces_join_without_a_gap_while_chunks_close() {
        let mut stream = stream(OWN);
        let append = |stream: &mut OutcomeStream<()>, slot| {
            let (slot, time, digest, annex) = (Slot(slot), StreamTime(slot), Hash::ZERO, Default::default());
            stream.append(SHARD, &PublishedStripe { slot, time, digest, events: 0, outcomes: &[], annex }, 0);
        };
        let take = |stream: &mut OutcomeStream<()>, published| {
            let fresh = stream.take_fresh(SHARD, Slot(published))?;
            let slots: Vec<u64> = stripes_of(SHARD, &fresh.stripes).map(|stripe| stripe.slot.0).collect();
            Some((fresh.after.0, slots, fresh.through.0))
        };
        append(&mut stream, 12);
        assert_eq!(take(&mut stream, 13), Some((11, [12].into(), 13)), "the open chunk");
        assert_eq!(take(&mut stream, 13), None);
        append(&mut stream, 14);
        stream.close_all();
        append(&mut stream, 16);
        assert_eq!(take(&mut stream, 16), Some((13, [14, 16].into(), 16)));
        assert_eq!(take(&mut stream, 18), Some((16, [].into(), 18)), "other shards had these slots");
        stream.forget_fresh();
        append(&mut stream, 20);
        stream.close_all();
        assert_eq!(
            take(&mut stream, 21),
            Some((20, [].into(), 21)),
            "it claims no stripe that it has not kept"
        );
    }

    /// However many first responses of a chunk are wanted, it is read once while that read is under way.
    #[test]
    fn w2_look_ups_of_one_chunk_share_its_read() {
        let mut stream = stream(OWN);
        for (slot, index) in [(4, 0), (9, 7), (4, 0)] {
            stream.want(Wanted { slot: Slot(slot), index, ..wanted() });
        }
        let reads = core::iter::from_fn(|| stream.log.poll_operation())
            .filter(|o| matches!(o, Operation::Read { .. }));
        assert_eq!(reads.count(), 1);
    }

    #[test]
    fn w2_each_look_up_of_a_chunk_finds_its_own_response() {
        let mut chunk = Vec::new();
        for slot in [4, 6, 9] {
            let mut outcomes = Vec::new();
            for index in 0..3_u32 {
                let response = [slot as u8, index as u8];
                let (status, first_status) = (Status::Applied, Status::Applied);
                Outcome {
                    key: EventKey(1),
                    domain: DomainId(1),
                    status,
                    first_status,
                    reason: 0,
                    index,
                    original_slot: Slot(slot),
                    original_index: index,
                    origin: Default::default(),
                    number: 0,
                    response: &response,
                }
                .encode(&mut outcomes);
            }
            let (slot, time) = (Slot(slot), StreamTime(slot));
            let stripe = PublishedStripe {
                slot,
                time,
                digest: Hash::ZERO,
                events: 3,
                outcomes: &outcomes,
                annex: Default::default(),
            };
            chunk.extend_from_slice(&stripe.header());
            chunk.extend_from_slice(&outcomes);
        }
        let all = [(9, 1), (4, 2), (4, 0), (9, 1)];
        let wanted =
            all.map(|(slot, index)| Wanted { shard: SHARD, slot: Slot(slot), index, members: 0, then: () });
        let mut found = Vec::new();
        find_all(&chunk, wanted.to_vec(), |wanted, response| {
            assert_eq!(response, [wanted.slot.0 as u8, wanted.index as u8]);
            found.push((wanted.slot.0, wanted.index));
        });
        assert_eq!(found, [(4, 0), (4, 2), (9, 1), (9, 1)]);
    }

    /// SegmentWanted.
    #[test]
    fn w2_what_is_read_in_the_own_log_keeps_its_segment() {
        let mut stream = stream(OWN);
        stream.want(wanted());
        stream.close_all();
        assert!(stream.is_settled());
        assert_eq!(stream.first_read(), Some(SegmentId(3)));
    }
}
