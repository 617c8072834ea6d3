//! Keys are written to their log while events come, and not when a checkpoint is taken (W5): they are a quarter of what
//! a replica writes, and so much at once would take the disk from the events that come meanwhile.

use alloc::vec::Vec;

use assize_shards::{PartRecord, SavedKeys, Shard};
use assize_wal::{BlockBuffer, Entry, Log, LogFull, LogSpace, RecordLocation, RecordSequence};
use assize_wire::checkpoint::SAVED_KEY_BYTES;

use super::part::{FLUSH_BYTES, Part, UNFLUSHED_BYTES_MAX, Written, payload_bytes_max};

/// The records of keys that no active checkpoint has.
pub(super) struct KeysAhead {
    /// Keys in a record.
    together: u64,
    /// By seat, in the order of the keys' numbers.
    records: Vec<Vec<Written>>,
    /// Bytes appended and not durable, and those since a flush was asked for.
    unflushed_bytes: usize,
    unasked_bytes: usize,
    /// By seat, from which number on the keys are to be written again: some may be missing, or something else may have
    /// been written beside them.
    again_from: Vec<Option<u64>>,
}

impl KeysAhead {
    /// For so many shards, with so many keys in a record of this log, or fewer where it takes no such record.
    pub(super) fn new(shards: usize, together: u64, keys: &Log) -> KeysAhead {
        let together = together.min((payload_bytes_max(keys) / SAVED_KEY_BYTES) as u64);
        let records = (0..shards).map(|_| Vec::new()).collect();
        let again_from = (0..shards).map(|_| None).collect();
        KeysAhead { together, records, unflushed_bytes: 0, unasked_bytes: 0, again_from }
    }

    /// What was written since the last active checkpoint does not count: the next one has the keys written again.
    pub(super) fn spoil(&mut self) {
        self.again_from.fill(Some(0));
        self.unflushed_bytes = 0;
        self.records.iter_mut().for_each(Vec::clear);
    }

    /// The parts of a checkpoint that is about to be taken: they begin with what is written already. None of the shards
    /// is in the middle of another one.
    pub(super) fn begin_parts(&mut self, shards: &mut [Shard], keys: &mut Log) -> Vec<Part> {
        self.write_again(shards);
        keys.request_flush();
        (self.unflushed_bytes, self.unasked_bytes) = (0, 0);
        self.records.iter_mut().map(|records| Part::after(core::mem::take(records))).collect()
    }

    /// The parts are reported, or there was no space for them. Until their checkpoint is active, the next one may need
    /// their keys, too.
    pub(super) fn end_parts(&mut self, parts: Vec<Part>) {
        for ((records, again), part) in self.records.iter_mut().zip(&mut self.again_from).zip(parts) {
            let lost_from = part.keys_lost_from();
            let above = core::mem::replace(records, part.into_keys().collect());
            records.extend(above);
            if let Some(from) = lost_from {
                records.retain(|written| last(written) <= from);
                *again = Some(from);
            }
        }
        let undurable = self.records.iter().flatten().filter(|written| written.location.is_none());
        self.unflushed_bytes = undurable.map(|written| written.bytes).sum();
    }

    /// A checkpoint with the keys below `next` is active.
    pub(super) fn forget(&mut self, seat: usize, next: u64) {
        self.records[seat].retain(|written| last(written) > next);
    }

    pub(super) fn handle_durable(&mut self, sequence: RecordSequence, location: RecordLocation) {
        let mut records = self.records.iter_mut().flat_map(|records| records.iter_mut().rev());
        if let Some(written) = records.find(|written| written.sequence == sequence) {
            written.location = Some(location);
            self.unflushed_bytes -= written.bytes;
        }
    }

    /// Writes whole records of what the shards have. `parts`: those of a checkpoint that is being taken, if there is
    /// one.
    pub(super) fn step(&mut self, shards: &mut [Shard], parts: Option<&[Part]>, keys: &mut Log) {
        if parts.is_none() {
            self.write_again(shards);
        }
        for (seat, shard) in shards.iter_mut().enumerate() {
            if parts.is_none_or(|parts| parts[seat].has_keys()) {
                self.step_shard(seat, shard, keys);
            }
        }
    }

    /// Somewhat more than comes in the long run. So a start, which leaves many, takes the disk from nobody either.
    fn step_shard(&mut self, seat: usize, shard: &mut Shard, keys: &mut Log) {
        let records = shard.unwritten_keys() / self.together;
        for _ in 0..records.div_ceil(SHARE_OF_BACKLOG) {
            let payload_bytes = self.together as usize * SAVED_KEY_BYTES;
            let bytes = BlockBuffer::record_bytes(payload_bytes);
            if self.unflushed_bytes >= UNFLUSHED_BYTES_MAX {
                return;
            }
            match keys.space_for(bytes) {
                LogSpace::Prepared => {}
                LogSpace::Unprepared => return keys.demand(bytes),
                // The next checkpoint asks again, and says what is missing.
                LogSpace::None => return,
            }
            let mut payload = Vec::new();
            let Some(SavedKeys { first, next }) = shard.write_keys_ahead(self.together, &mut payload) else {
                return;
            };
            let sequence = match keys.append_packed(Entry::Keys { shard: shard.id(), first, next }, &payload)
            {
                Ok(sequence) => sequence,
                Err(LogFull { entry, .. }) => panic!("no space for {entry:?}, which was looked for before"),
            };
            let record = PartRecord::Keys { first, next };
            self.records[seat].push(Written { record, sequence, bytes, location: None });
            self.unflushed_bytes += bytes;
            self.unasked_bytes += bytes;
            if self.unasked_bytes >= FLUSH_BYTES {
                self.unasked_bytes = 0;
                keys.request_flush();
            }
        }
    }

    fn write_again(&mut self, shards: &mut [Shard]) {
        for (shard, again) in shards.iter_mut().zip(&mut self.again_from) {
            if let Some(from) = again.take() {
                shard.write_keys_again(from);
            }
        }
    }
}

/// Of the records that are due, one in so many is written in a turn, and one at least.
const SHARE_OF_BACKLOG: u64 = 8;

fn last(written: &Written) -> u64 {
    match written.record {
        PartRecord::Keys { next, .. } => next,
        PartRecord::Entities { .. } | PartRecord::Head { .. } => unreachable!("only keys are written ahead"),
    }
}
