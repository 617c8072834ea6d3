//! The shards' memos go to the log of parts (G47). A start needs those since its checkpoint, and that log keeps no
//! more.

use assize_shards::Shard;
use assize_shards::limits::WINDOW_SLOTS_MAX;
use assize_wal::{BlockBuffer, Entry, Log, LogSpace};
use assize_wire::Slot;

use super::part::payload_bytes_max;
use crate::limits::RECORD_OVERHEAD_BYTES;

/// Writes the memos of one core.
#[derive(Debug, Default)]
pub(super) struct MemoWriter {
    pub(super) has_written: bool,
    /// Bytes since it has asked for a flush.
    unasked_bytes: u64,
}

impl MemoWriter {
    pub(super) fn step(&mut self, shards: &mut [Shard], parts: &mut Log) {
        for seat in 0..shards.len() {
            while shards[seat].store.has_memo() && parts.unwritten_bytes() < UNWRITTEN_BYTES_MAX {
                match space_beside_checkpoint(shards, parts) {
                    LogSpace::Prepared => self.append(&mut shards[seat], parts),
                    LogSpace::Unprepared => return,
                    LogSpace::None => drop(shards[seat].store.poll_memo()),
                }
            }
        }
    }

    fn append(&mut self, shard: &mut Shard, parts: &mut Log) {
        let memo = shard.store.poll_memo().expect("it has one");
        let buffer = assize_wal::salvage::copy(&memo);
        self.has_written = true;
        self.unasked_bytes += BlockBuffer::record_bytes(memo.len()) as u64;
        let entry = Entry::Memo { shard: shard.id(), slot: Slot(shard.executed().0 + WINDOW_SLOTS_MAX) };
        if let Err(full) = parts.append(entry, buffer) {
            panic!("no space for {:?}, which was looked for before", full.entry);
        }
        if self.unasked_bytes >= FLUSH_BYTES.min(parts.identity().segment_bytes / 8) {
            self.unasked_bytes = 0;
            parts.request_flush();
        }
    }
}

/// A memo must not take the space of a checkpoint, because only a checkpoint frees a full disk.
fn space_beside_checkpoint(shards: &[Shard], parts: &mut Log) -> LogSpace {
    let payload_bytes = payload_bytes_max(parts);
    let record_bytes = BlockBuffer::record_bytes(payload_bytes);
    let mut records = 1;
    let mut bytes = record_bytes as u64;
    for shard in shards {
        let (part_bytes, part_records) = shard.part_size(payload_bytes).entities;
        records += part_records;
        bytes += part_bytes + part_records * RECORD_OVERHEAD_BYTES;
    }
    parts.demand_in_all(records, bytes, record_bytes)
}

/// A kill loses about so many bytes of memos, and the replay reads a few pages for each of their entries.
const FLUSH_BYTES: u64 = 512 << 10;

const UNWRITTEN_BYTES_MAX: u64 = 4 << 20;
