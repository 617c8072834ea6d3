//! Keys are written to their log while events come, and not when a checkpoint is taken (W5): they are a quarter of what
//! a replica writes, and so much at once would take the disk from the events that come meanwhile.

use alloc::vec;
use alloc::vec::Vec;

use assize_shards::{PartRecord, SavedKeys, Shard, TablePiece};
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
    /// By seat, whether the keys since the last active checkpoint are to be written again: some may be missing, or
    /// something else may have been written beside them.
    is_spoilt: Vec<bool>,
}

impl KeysAhead {
    /// For so many shards, with so many keys in a record of this log, or fewer where it takes no such record.
    pub(super) fn new(shards: usize, together: u64, keys: &Log) -> KeysAhead {
        let together = together.min((payload_bytes_max(keys) / SAVED_KEY_BYTES) as u64);
        let records = (0..shards).map(|_| Vec::new()).collect();
        KeysAhead { together, records, unflushed_bytes: 0, unasked_bytes: 0, is_spoilt: vec![false; shards] }
    }

    /// What was written since the last active checkpoint does not count: the next one has the keys written again.
    pub(super) fn spoil(&mut self) {
        self.is_spoilt.fill(true);
        self.unflushed_bytes = 0;
        self.records.iter_mut().for_each(Vec::clear);
    }

    /// The parts of a checkpoint that is about to be taken: they begin with what is written already. None of the shards
    /// is in the middle of another one.
    pub(super) fn begin_parts(&mut self, shards: &mut [Shard], keys: &mut Log) -> Vec<Part> {
        shards.iter_mut().enumerate().for_each(|(seat, shard)| self.write_again(seat, shard));
        keys.request_flush();
        (self.unflushed_bytes, self.unasked_bytes) = (0, 0);
        self.records.iter_mut().map(|records| Part::after(core::mem::take(records))).collect()
    }

    /// The parts are reported, or there was no space for them. Until their checkpoint is active, the next one may need
    /// their keys, too.
    pub(super) fn end_parts(&mut self, parts: Vec<Part>) {
        for (records, part) in self.records.iter_mut().zip(parts) {
            let above = core::mem::replace(records, part.into_keys().collect());
            records.extend(above);
        }
        let undurable = self.records.iter().flatten().filter(|written| written.location.is_none());
        self.unflushed_bytes = undurable.map(|written| written.bytes).sum();
    }

    /// A checkpoint with the keys below `next` is active.
    pub(super) fn forget(&mut self, seat: usize, next: u64) {
        self.records[seat].retain(|written| last(written) > next);
    }

    /// True if it is one of its records.
    pub(super) fn handle_durable(&mut self, sequence: RecordSequence, location: RecordLocation) -> bool {
        let undurable = self.records.iter_mut().map(|records| records.iter_mut().rev());
        let mut records =
            undurable.flat_map(|records| records.take_while(|written| written.sequence >= sequence));
        let Some(written) = records.find(|written| written.sequence == sequence) else { return false };
        written.location = Some(location);
        self.unflushed_bytes -= written.bytes;
        true
    }

    /// Writes whole records of what the shards have. `parts`: those of a checkpoint that is being taken, if there is
    /// one. Beside one that `is_failing` only the keys are written that a slot waits for.
    pub(super) fn step(
        &mut self,
        shards: &mut [Shard],
        mut parts: Option<&mut [Part]>,
        is_failing: bool,
        keys: &mut Log,
    ) {
        for (seat, shard) in shards.iter_mut().enumerate() {
            let part = parts.as_deref_mut().map(|parts| &mut parts[seat]).filter(|part| !part.has_keys());
            let is_awaited: bool = shard.keys_awaited().is_some();
            if part.is_none() && !is_failing {
                self.write_again(seat, shard);
                self.step_shard(seat, shard, keys);
                write_table(shard, keys);
            } else if is_awaited && !shard.is_taking_checkpoint() {
                // The shard cannot reach the checkpoint's slot without them, so they are that checkpoint's.
                self.write_again(seat, shard);
                let before: usize = self.records[seat].len();
                self.step_shard(seat, shard, keys);
                if let Some(part) = part {
                    for written in self.records[seat].drain(before..) {
                        self.unflushed_bytes -= written.bytes;
                        part.add_keys(written);
                    }
                }
            }
            if is_awaited {
                keys.request_flush();
            }
        }
    }

    /// Somewhat more than comes in the long run. So a start, which leaves many, takes the disk from nobody either.
    fn step_shard(&mut self, seat: usize, shard: &mut Shard, keys: &mut Log) {
        // A slot that waits for keys to become durable does not wait for a whole record of them (G5).
        let together: u64 = shard.keys_awaited().unwrap_or(self.together).clamp(1, self.together);
        let records = shard.unwritten_keys() / together;
        for _ in 0..records.div_ceil(SHARE_OF_BACKLOG) {
            let payload_bytes = together as usize * SAVED_KEY_BYTES;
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
            let Some(SavedKeys { first, next }) = shard.write_keys_ahead(together, &mut payload) else {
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

    fn write_again(&mut self, seat: usize, shard: &mut Shard) {
        if core::mem::take(&mut self.is_spoilt[seat]) {
            shard.write_keys_again(0);
        }
    }
}

/// Writes the next piece of a table of cold keys, if the log has the space and little else to do (G6).
fn write_table(shard: &mut Shard, keys: &mut Log) {
    if !shard.has_table_piece() || keys.unwritten_bytes() >= UNFLUSHED_BYTES_MAX as u64 {
        return;
    }
    if keys.demand_in_all(1, PIECE_RECORD_BYTES as u64, PIECE_RECORD_BYTES) != LogSpace::Prepared {
        return;
    }
    let Some(TablePiece { first, next, piece, pieces, payload }) = shard.poll_table_piece() else { return };
    let mut buffer = BlockBuffer::for_record(payload.len());
    buffer.extend_from_slice(&payload);
    if let Err(full) = keys.append(Entry::Table { shard: shard.id(), first, next, piece, pieces }, buffer) {
        panic!("no space for {:?}, which was looked for before", full.entry);
    }
    // The flush ends in a completion, which brings the next turn.
    if piece + 1 == pieces || keys.unwritten_bytes() >= FLUSH_BYTES as u64 {
        keys.request_flush();
    }
}

const PIECE_RECORD_BYTES: usize = 64 << 10;

/// Of the records that are due, one in so many is written in a turn, and one at least.
const SHARE_OF_BACKLOG: u64 = 8;

fn last(written: &Written) -> u64 {
    match written.record {
        PartRecord::Keys { next, .. } => next,
        PartRecord::Entities { .. } | PartRecord::Head { .. } => unreachable!("only keys are written ahead"),
    }
}
