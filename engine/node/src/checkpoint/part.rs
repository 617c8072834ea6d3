//! One shard's part of a checkpoint on its way to the disk and back.

use crate::messages::PartFailure;
use crate::storage::{Shelf, ShelfFault};
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;
use core::ops::Range;

use assize_lanes::PieceHasher;
use assize_shards::disk::Place;
use assize_shards::limits::CHECKPOINT_RECORD_BYTES_MIN;
use assize_shards::{CheckpointStep, PartRecord, PartRuns, Shard, Snapshot};
use assize_wal::limits::SEGMENT_BYTES_MIN;
use assize_wal::{
    BLOCK_BYTES, BlockBuffer, Entry, Log, LogFull, LogSpace, OperationId, ReadFault, ReadRecord,
    RecordLocation, RecordSequence, SegmentId,
};
use assize_wire::Hash;
use assize_wire::ShardId;
use assize_wire::Slot;
use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::{ListedRun, PartHead, SAVED_KEY_BYTES, SavedEntity, SumDigest};
use assize_wire::peer::PartItem;

/// The records of a part.
#[derive(Debug, Default)]
pub(super) struct Part {
    records: Vec<Written>,
    /// Of `records`, how many are durable; and all below this one are.
    durable: usize,
    durable_below: usize,
    head: Option<PartHead>,
    /// Bytes appended and not durable.
    unflushed_bytes: usize,
    /// Bytes appended since a flush was asked for.
    unasked_bytes: usize,
    /// Of `records`, how many were asked for, and how many of those were read back.
    asked: usize,
    read: usize,
    /// In the order in which they were asked for, which is the one in which they are taken in.
    reading: VecDeque<Reading>,
    /// Of what was read back.
    entities: u64,
    entities_digest: SumDigest,
    keys_digest: PieceHasher,
    /// Number of the key after the last one that was asked for: records of a peer's may overlap.
    keys_asked: u64,
    /// The shard has given out all of its keys.
    has_keys: bool,
    /// The runs that its head lists. The shard has had those read back itself (G18).
    runs: Option<Snapshot>,
    /// The engine's own entities as they were given out. Beside runs they are all that the records have.
    of_engine: (u64, SumDigest),
    /// Keys of a peer's part that were not asked for, since this replica has them (G22).
    pub(super) keys_held: Option<Range<u64>>,
    /// How many records of entities it has received, and how many of those lie in the log of parts.
    received_entities: u64,
    stored_entities: u64,
    /// The head with which a peer has announced rows in order, until somebody has decided where those go.
    pub(super) announced: Option<PartHead>,
    /// They take the rows that it receives, in place of the log of parts (G42).
    pub(super) new_runs: Option<PartRuns>,
}

/// A record that is being read back.
#[derive(Debug)]
struct Reading {
    id: OperationId,
    /// What came, until those before it have come.
    came: Option<BlockBuffer>,
    record: PartRecord,
    /// The first key of it that no earlier record had.
    keys_from: u64,
}

/// A record that was appended.
#[derive(Debug)]
pub(super) struct Written {
    pub(super) record: PartRecord,
    pub(super) sequence: RecordSequence,
    pub(super) bytes: usize,
    /// Once it is durable.
    pub(super) location: Option<RecordLocation>,
}

/// What a step came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// It waits for the disk, or for the shard.
    Waits,
    /// Something was done.
    Moved,
    /// Everything is written, durable, read back and the same.
    Complete,
}

/// Why a part failed. The checkpoint before it stays active.
#[derive(Debug, thiserror::Error)]
pub(super) enum PartFault {
    /// The log has no space.
    #[error("there is no space for the part of shard {0}")]
    Full(ShardId),
    /// A record cannot be read back.
    #[error("what was written cannot be read back: {0}")]
    Read(ReadFault),
    /// The same of a record of its runs.
    #[error("what was written at {0} cannot be read back")]
    ReadRun(RecordLocation),
    /// What was read back is not what the memory, or the peer, said.
    #[error(
        "the part of shard {0} was read back and is not what was in memory: this machine's memory or disk is not \
         to be trusted"
    )]
    Differs(ShardId),
    /// A peer sent something else than a record of this shard's part.
    #[error("what came from a peer is no record of the part of shard {0}")]
    Foreign(ShardId),
}

impl Part {
    /// One that begins with these records of keys, which were written ahead.
    pub(super) fn after(keys: Vec<Written>) -> Part {
        let undurable = || keys.iter().filter(|written| written.location.is_none());
        Part {
            durable: keys.len() - undurable().count(),
            unflushed_bytes: undurable().map(|written| written.bytes).sum(),
            records: keys,
            ..Part::default()
        }
    }

    /// One more such record, which is not durable yet.
    pub(super) fn add_keys(&mut self, written: Written) {
        self.unflushed_bytes += written.bytes;
        self.records.push(written);
    }

    /// Its records of keys.
    pub(super) fn into_keys(self) -> impl Iterator<Item = Written> {
        self.records.into_iter().filter(|written| matches!(written.record, PartRecord::Keys { .. }))
    }

    /// What stays of a peer's part that comes no further (E3). Its last record may reach above the checkpoint, where
    /// nobody has compared the keys.
    pub(super) fn keys_alone(self) -> Part {
        let keys_held = self.keys_held.clone();
        let mut keys: Vec<Written> = self.into_keys().collect();
        keys.pop();
        Part { keys_held, ..Part::after(keys) }
    }

    /// The number behind the last key of a peer's part that is here.
    pub(super) fn keys_end(&self) -> Option<u64> {
        match self.records.last().map(|written| written.record) {
            Some(PartRecord::Keys { next, .. }) => Some(next),
            _ => self.keys_held.as_ref().map(|held| held.end),
        }
    }

    /// Where the first of them lies.
    pub(super) fn first_keys(&self) -> Option<RecordLocation> {
        self.records.first().filter(|written| matches!(written.record, PartRecord::Keys { .. }))?.location
    }

    /// The runs that its head lists.
    pub(super) fn runs(&self) -> Option<&Snapshot> {
        self.runs.as_ref()
    }

    /// Where the first record of its runs lies.
    pub(super) fn first_run_place(&self) -> Option<Place> {
        match &self.new_runs {
            Some(runs) => runs.first_place(),
            None => self.runs.as_ref()?.first_place(),
        }
    }

    /// Writes the runs of the rows that it has received, if it makes any. True if they got on.
    pub(super) fn write_runs(&mut self, shard: ShardId, shelf: &mut Shelf) -> Result<bool, PartFault> {
        let Some(runs) = &mut self.new_runs else { return Ok(false) };
        shelf.write_part(shard, runs).map_err(|fault| match fault {
            ShelfFault::Full => PartFault::Full(shard),
            ShelfFault::Unreadable(location) => PartFault::ReadRun(location),
        })
    }

    /// Whether keys that are written now are above those of this part.
    pub(super) fn has_keys(&self) -> bool {
        self.has_keys
    }

    /// Takes one step: gives the log a record that the shard has for it, or reads one back. After a failure it only
    /// lets the shard come to its end.
    pub(super) fn step(
        &mut self,
        shard: &mut Shard,
        slot: Slot,
        failed: bool,
        parts: &mut Log,
        keys: &mut Log,
    ) -> Result<Progress, PartFault> {
        if shard.is_taking_checkpoint() {
            if failed {
                shard.give_up_checkpoint();
            }
            if !failed && self.unflushed_bytes >= UNFLUSHED_BYTES_MAX {
                return Ok(Progress::Waits);
            }
            if !failed {
                // A record that was taken from the shard must have its place.
                let bytes = BlockBuffer::record_bytes(payload_bytes_max(parts));
                let logs = [&mut *parts, &mut *keys];
                let mut waits = false;
                for log in logs {
                    match log.space_for(bytes) {
                        LogSpace::Prepared => {}
                        LogSpace::Unprepared => {
                            log.demand(bytes);
                            waits = true;
                        }
                        LogSpace::None => return Err(PartFault::Full(shard.id())),
                    }
                }
                if waits {
                    return Ok(Progress::Waits);
                }
            }
            return self.write(shard, slot, parts, keys);
        }
        self.read_back(failed, parts, keys)
    }

    /// Reads one of the records back, once all of them are durable.
    pub(super) fn read_back(
        &mut self,
        failed: bool,
        parts: &mut Log,
        keys: &mut Log,
    ) -> Result<Progress, PartFault> {
        let whole = self.head.is_some() && self.durable == self.records.len();
        if failed || !whole || self.reading.len() == READS_IN_FLIGHT_MAX {
            return Ok(Progress::Waits);
        }
        let Some(next) = self.records.get(self.asked) else {
            return Ok(if self.reading.is_empty() { Progress::Complete } else { Progress::Waits });
        };
        let (record, location) = (next.record, next.location.expect("it is durable"));
        let keys_from = self.keys_asked;
        let log = match record {
            PartRecord::Keys { next, .. } => {
                self.keys_asked = keys_from.max(next);
                keys
            }
            PartRecord::Entities { .. } | PartRecord::Head { .. } => parts,
        };
        self.asked += 1;
        self.reading.push_back(Reading { id: log.read(location), came: None, record, keys_from });
        Ok(Progress::Moved)
    }

    /// Whether a step would do something now.
    pub(super) fn is_due(&self, shard: &Shard, failed: bool, parts: &Log, keys: &Log) -> bool {
        if shard.is_taking_checkpoint() {
            let bytes = BlockBuffer::record_bytes(payload_bytes_max(parts));
            let waits = [parts, keys].iter().any(|log| log.space_for(bytes) == LogSpace::Unprepared);
            let writes = self.unflushed_bytes < UNFLUSHED_BYTES_MAX && !waits;
            return if failed { shard.has_reached_checkpoint() } else { shard.is_checkpoint_due() && writes };
        }
        !failed && self.is_read_due()
    }

    /// Whether a record can be read back now.
    pub(super) fn is_read_due(&self) -> bool {
        let whole = self.head.is_some() && self.durable == self.records.len();
        whole && self.reading.len() < READS_IN_FLIGHT_MAX && self.asked < self.records.len()
    }

    fn write(
        &mut self,
        shard: &mut Shard,
        slot: Slot,
        parts: &mut Log,
        keys: &mut Log,
    ) -> Result<Progress, PartFault> {
        let mut payload = Vec::new();
        let record = match shard.checkpoint_step(payload_bytes_max(parts), &mut payload) {
            CheckpointStep::Idle => return Ok(Progress::Waits),
            CheckpointStep::Walked => {
                self.has_keys = true;
                return Ok(Progress::Moved);
            }
            CheckpointStep::Record(record) => record,
        };
        self.has_keys |= !matches!(record, PartRecord::Keys { .. });
        let id = shard.id();
        let (log, entry) = match record {
            PartRecord::Keys { first, next } => (&mut *keys, Entry::Keys { shard: id, first, next }),
            PartRecord::Entities { number } => {
                let mut rest: &[u8] = &payload;
                while let Ok((SavedEntity { domain: assize_wire::version::ENGINE, .. }, own, after)) =
                    SavedEntity::parse(rest)
                {
                    self.of_engine.1.add(own);
                    (self.of_engine.0, rest) = (self.of_engine.0 + 1, after);
                }
                (&mut *parts, Entry::Entities { slot, shard: id, number })
            }
            PartRecord::Head { head, records } => {
                (self.head, self.runs) = (Some(head), shard.store.take_listed_runs());
                (&mut *parts, Entry::Part { slot, shard: id, records })
            }
        };
        if canary::armed(Canary::PartGarbled) && matches!(record, PartRecord::Entities { .. }) {
            payload[0] ^= 1;
        }
        let mut buffer = BlockBuffer::for_record(payload.len());
        buffer.extend_from_slice(&payload);
        let bytes = buffer.as_blocks_bytes().len();
        let sequence = match log.append(entry, buffer) {
            Ok(sequence) => sequence,
            Err(LogFull { entry, .. }) => panic!("no space for {entry:?}, which was looked for before"),
        };
        self.note_written(Written { record, sequence, bytes, location: None }, parts, keys);
        Ok(Progress::Moved)
    }

    /// Takes up a record of a peer's part, or of a backup's, if there is space for it now.
    /// [`Progress::Waits`] if not yet.
    pub(super) fn receive(
        &mut self,
        slot: Slot,
        shard: ShardId,
        (item, received): (PartItem, &BlockBuffer),
        parts: &mut Log,
        keys: &mut Log,
    ) -> Result<Progress, PartFault> {
        let payload = received.payload();
        let foreign = || PartFault::Foreign(shard);
        let head_in =
            |payload| PartHead::parse(payload).ok().filter(|head| (head.slot, head.shard) == (slot, shard));
        let head_with_runs: BlockBuffer;
        let mut buffer = received;
        let (record, entry, log) = match item {
            PartItem::Keys { first, next } => {
                let count = payload.len() / SAVED_KEY_BYTES;
                if payload.len() % SAVED_KEY_BYTES != 0 || first.checked_add(count as u64) != Some(next) {
                    return Err(foreign());
                }
                (PartRecord::Keys { first, next }, Entry::Keys { shard, first, next }, &mut *keys)
            }
            PartItem::Runs => {
                self.announced = Some(head_in(payload).ok_or_else(foreign)?);
                return Ok(Progress::Moved);
            }
            // A start wants all that the head counts, and each once.
            PartItem::Entities { number } if number != self.received_entities => return Err(foreign()),
            PartItem::Entities { .. } => {
                if let Some(runs) = self.new_runs.as_mut().filter(|_| !begins_with_engine(payload)) {
                    if !runs.has_room() {
                        return Ok(Progress::Waits);
                    }
                    runs.take(payload).map_err(|_| foreign())?;
                    self.received_entities += 1;
                    return Ok(Progress::Moved);
                }
                let number = self.stored_entities;
                (PartRecord::Entities { number }, Entry::Entities { slot, shard, number }, &mut *parts)
            }
            PartItem::Head { records } => {
                let is_whole = |head: &PartHead| records == self.received_entities && self.covers_keys(head);
                let head = head_in(payload).filter(is_whole).ok_or_else(foreign)?;
                if let Some(runs) = &mut self.new_runs {
                    let Some(listed) = runs.end() else { return Ok(Progress::Waits) };
                    head_with_runs = head_record(&head, listed);
                    buffer = &head_with_runs;
                }
                let records = self.stored_entities;
                (PartRecord::Head { head, records }, Entry::Part { slot, shard, records }, &mut *parts)
            }
            PartItem::Gone | PartItem::Outcomes { .. } => return Err(foreign()),
        };
        let bytes = buffer.as_blocks_bytes().len();
        if bytes as u64 > log.identity().segment_bytes {
            return Err(foreign());
        }
        match log.space_for(bytes) {
            LogSpace::None => return Err(PartFault::Full(shard)),
            LogSpace::Unprepared => {
                log.demand(bytes);
                return Ok(Progress::Waits);
            }
            LogSpace::Prepared if self.unflushed_bytes >= 4 * UNFLUSHED_BYTES_MAX => {
                keys.request_flush();
                return Ok(Progress::Waits);
            }
            LogSpace::Prepared => {}
        }
        let appended = match entry {
            Entry::Keys { .. } => log.append_packed(entry, payload),
            _ => log.append(entry, buffer.clone()),
        };
        let sequence = match appended {
            Ok(sequence) => sequence,
            Err(LogFull { entry, .. }) => panic!("no space for {entry:?}, which was looked for before"),
        };
        match record {
            PartRecord::Keys { .. } => {}
            PartRecord::Entities { .. } => {
                self.received_entities += 1;
                self.stored_entities += 1;
            }
            PartRecord::Head { head, .. } => self.head = Some(head),
        }
        self.note_written(Written { record, sequence, bytes, location: None }, parts, keys);
        Ok(Progress::Moved)
    }

    /// Whether the keys that are held and those that came are all that this head needs.
    fn covers_keys(&self, head: &PartHead) -> bool {
        let ranges = self.records.iter().filter_map(|written| match written.record {
            PartRecord::Keys { first, next } => Some((first, next)),
            _ => None,
        });
        let held = self.keys_held.iter().map(|held| (held.start, held.end));
        let covered = held.chain(ranges).fold(head.keys_from, |covered, (first, next)| {
            if first <= covered { covered.max(next) } else { covered }
        });
        covered >= head.keys_next
    }

    fn note_written(&mut self, written: Written, parts: &mut Log, keys: &mut Log) {
        self.unflushed_bytes += written.bytes;
        self.unasked_bytes += written.bytes;
        self.records.push(written);
        if self.unasked_bytes >= FLUSH_BYTES || self.head.is_some() {
            self.unasked_bytes = 0;
            parts.request_flush();
            keys.request_flush();
        }
    }

    /// Where its records of entities lie, in order.
    pub(super) fn entities(&self) -> Vec<RecordLocation> {
        let entities =
            self.records.iter().filter(|written| matches!(written.record, PartRecord::Entities { .. }));
        entities.filter_map(|written| written.location).collect()
    }

    /// A record of the log of keys, or of the other one, is durable. True if it is of this part.
    pub(super) fn handle_durable(
        &mut self,
        of_keys: bool,
        sequence: RecordSequence,
        location: RecordLocation,
    ) -> bool {
        let before: usize = self.durable;
        let is_it = |written: &&mut Written| {
            let keys = matches!(written.record, PartRecord::Keys { .. });
            keys == of_keys && written.sequence == sequence && written.location.is_none()
        };
        if let Some(written) = self.records[self.durable_below..].iter_mut().find(is_it) {
            written.location = Some(location);
            self.durable += 1;
            self.unflushed_bytes -= written.bytes;
        }
        while self.records.get(self.durable_below).is_some_and(|written| written.location.is_some()) {
            self.durable_below += 1;
        }
        self.durable > before
    }

    /// Whether this record is read back for this part.
    pub(super) fn is_reading(&self, id: OperationId) -> bool {
        self.reading.iter().any(|reading| reading.id == id)
    }

    /// A record of this part was read back: takes it in, and those that wait for it.
    pub(super) fn handle_read(
        &mut self,
        id: OperationId,
        read: Result<ReadRecord, ReadFault>,
    ) -> Result<(), PartFault> {
        let came = read.map_err(PartFault::Read)?.buffer;
        let reading = self.reading.iter_mut().find(|reading| reading.id == id);
        reading.expect("this part reads it").came = Some(came);
        while let Some(Reading { came: Some(came), record, keys_from, .. }) =
            self.reading.pop_front_if(|front| front.came.is_some())
        {
            self.take_in(record, keys_from, came.payload())?;
        }
        Ok(())
    }

    /// Takes in what a record has at rest. Of one of keys, those below `keys_from` were taken in before.
    fn take_in(&mut self, record: PartRecord, keys_from: u64, payload: &[u8]) -> Result<(), PartFault> {
        let head = self.head.expect("records are read back once the head is written");
        let differs = PartFault::Differs(head.shard);
        match record {
            PartRecord::Keys { first, next } => {
                let from = keys_from.max(head.keys_digested_from).max(head.keys_from);
                let bounds = [from, head.keys_next.max(from)].map(|number| number.clamp(first, next));
                let [from, to] = bounds.map(|number| (number - first) as usize * SAVED_KEY_BYTES);
                let Some(keys) = payload.get(from..to) else { return Err(differs) };
                self.keys_digest.add(keys);
            }
            PartRecord::Entities { .. } => {
                let mut rest = payload;
                while !rest.is_empty() {
                    let Ok((_, own, after)) = SavedEntity::parse(rest) else { return Err(differs) };
                    self.entities_digest.add(own);
                    self.entities += 1;
                    rest = after;
                }
            }
            PartRecord::Head { .. } if ListedRun::behind_head(payload).map(|(head, _)| head) != Ok(head) => {
                return Err(differs);
            }
            PartRecord::Head { .. } => {}
        }
        self.read += 1;
        // C7: from the bytes at rest, compared with what was taken from memory.
        if self.read < self.records.len() {
            return Ok(());
        }
        if let Some(runs) = &self.new_runs {
            self.entities += runs.rows();
            self.entities_digest.join(runs.sum());
        }
        let expected =
            if self.runs.is_some() { self.of_engine } else { (head.entities, head.entities_digest) };
        let has_keys = head.has_keys_hash(Hash(self.keys_digest.hash()));
        if (self.entities, self.entities_digest) != expected || !has_keys {
            return Err(differs);
        }
        Ok(())
    }

    /// Whether everything is written, durable, read back and the same.
    pub(super) fn is_over(&self) -> bool {
        let read = self.read == self.records.len();
        self.head.is_some() && (read || canary::armed(Canary::ActivateUnflushed))
    }

    pub(super) fn head(&self) -> PartHead {
        self.head.expect("the part is over")
    }

    /// Where the part begins in its log.
    pub(super) fn first_segment(&self) -> Option<SegmentId> {
        let of_parts =
            self.records.iter().filter(|written| !matches!(written.record, PartRecord::Keys { .. }));
        of_parts.filter_map(|written| written.location).map(|location| location.segment).min()
    }
}

impl PartFault {
    /// What follows, where the part is a peer's or an own one.
    pub(super) fn failure(&self, of_peer: bool) -> PartFailure {
        let sent_wrong = match self {
            PartFault::Foreign(_) => true,
            PartFault::Differs(_) => of_peer,
            PartFault::Full(_) | PartFault::Read(_) | PartFault::ReadRun(_) => false,
        };
        let reason = match self {
            PartFault::Differs(shard) if of_peer => {
                format!("the part of shard {shard} does not come to what its head says")
            }
            _ => self.to_string(),
        };
        PartFailure { reason, sent_wrong, no_space: matches!(self, PartFault::Full(_)) }
    }
}

/// The engine's own entities have records to themselves, and never lie in runs.
fn begins_with_engine(entities: &[u8]) -> bool {
    SavedEntity::parse(entities).is_ok_and(|(first, ..)| first.domain == assize_wire::version::ENGINE)
}

fn head_record(head: &PartHead, runs: &[ListedRun]) -> BlockBuffer {
    let mut payload = head.encode().to_vec();
    for run in runs {
        run.encode(&mut payload);
    }
    assize_wal::salvage::copy(&payload)
}

/// The largest payload of a record: small enough for a step, and for a segment.
pub(super) fn payload_bytes_max(log: &Log) -> usize {
    let segment_bytes = usize::try_from(log.identity().segment_bytes).unwrap_or(usize::MAX);
    PAYLOAD_BYTES_MAX.min(segment_bytes - BLOCK_BYTES)
}

/// The largest payload of a record of a checkpoint, where segments are large.
const PAYLOAD_BYTES_MAX: usize = 128 << 10;

const _: () = assert!(
    SEGMENT_BYTES_MIN as usize - BLOCK_BYTES >= CHECKPOINT_RECORD_BYTES_MIN,
    "a record of a checkpoint fits the smallest segment"
);

/// Bytes that are flushed together.
pub(super) const FLUSH_BYTES: usize = 2 << 20;

/// Bytes that may be appended and not durable, so that a checkpoint keeps little memory.
pub(super) const UNFLUSHED_BYTES_MAX: usize = 2 * FLUSH_BYTES;

/// Records that are read back at once.
const READS_IN_FLIGHT_MAX: usize = 32;
