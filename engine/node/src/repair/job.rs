//! The repair of one record (E6):
//! 1. Its header comes from the contents of its segment, since its own may be what is damaged.
//! 2. Its blocks are read. Their payload may be whole, or have one wrong bit that a second check confirms (E8).
//! 3. Keys and outcomes come from peers otherwise (E7).
//! 4. It is written where it was, if it has the checksum that it had.
//!
//! Invariants, between two steps:
//! 1. A job waits for something. It has a read under way in just those stages that wait for one.
//! 2. It has the record's header from the stage `Record` on, and that record has the suspect's first block.
//! 3. Only the contents tell of a next record.
//! 4. Waiting reads get a copy only from peers, and only under this record's header (E7).

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use assize_wal::contents::headers_in;
use assize_wal::log::{Listed, check_record};
use assize_wal::salvage::{Salvage, copy};
use assize_wal::{
    BLOCK_BYTES, Block, BlockBuffer, Entry, LogIdentity, OperationId, ReadRecord, RecordHeader,
    RecordLocation,
};
use assize_wire::canary::{self, Canary};
use assize_wire::peer::RecordCopy;
use assize_wire::{ReplicaId, ReplicaSet, ShardId};
use zerocopy::IntoBytes;

use super::Witnesses;
use super::fetch::{Fetch, Fetched};
use crate::outbox::Outbox;
use crate::storage::Storage;

pub(super) struct Job {
    /// Some of the record's blocks.
    pub(super) suspect: RecordLocation,
    stage: Stage,
    reading: Option<OperationId>,
    blocks: Vec<Block>,
    salvage: Option<Salvage>,
    /// The header is from the contents, and so is sure. They may list another record behind it.
    is_listed: bool,
    pub(super) has_next: bool,
    /// What peers have of it, for the reads that wait.
    pub(super) copy: Option<ReadRecord>,
}

enum Stage {
    New,
    /// These three wait for a read.
    Contents(RecordLocation),
    Header,
    Record(Salvage),
    Fetching(Salvage, Fetch),
    Rewriting,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    /// It is whole, or given up, or in another core's log.
    Untouched,
    Repaired,
    Damaged,
}

impl Job {
    pub(super) fn new(suspect: RecordLocation) -> Job {
        Job {
            suspect,
            stage: Stage::New,
            reading: None,
            blocks: Vec::new(),
            salvage: None,
            is_listed: false,
            has_next: false,
            copy: None,
        }
    }

    /// Where the record lies, as far as that is known.
    pub(super) fn record(&self) -> RecordLocation {
        self.salvage.map_or(self.suspect, |Salvage { identity, header }| {
            identity.location(header.offset, header.record_bytes() as u32)
        })
    }

    /// What it holds, for an operator.
    pub(super) fn describe(&self) -> String {
        match self.salvage.map(|salvage| salvage.header.entry) {
            Some(Entry::Outcomes { shard, first, last, .. }) => {
                format!("the outcomes of shard {shard} in slots {first} to {last}")
            }
            Some(Entry::Keys { shard, first, next }) => {
                format!("{} keys of shard {shard}", next.wrapping_sub(first))
            }
            Some(entry) => format!("a record of the kind \"{}\"", entry.kind()),
            None => "a record without a readable header".into(),
        }
    }

    pub(super) fn handle_blocks(&mut self, id: OperationId, blocks: &[Block]) {
        if self.reading.take_if(|reading| *reading == id).is_some() {
            self.blocks = blocks.to_vec();
        }
    }

    pub(super) fn handle_copy(&mut self, from: ReplicaId, shard: ShardId, copy: &RecordCopy<BlockBuffer>) {
        if let Stage::Fetching(_, fetch) = &mut self.stage {
            fetch.handle_copy(from, shard, copy);
        }
    }

    pub(super) fn next_due(&self) -> Option<u64> {
        if let Stage::Fetching(_, fetch) = &self.stage { Some(fetch.asks_at) } else { None }
    }

    /// Goes on until it waits or ends.
    pub(super) fn step<T: Copy>(
        &mut self,
        storage: &mut Storage<T>,
        witnesses: Witnesses<'_>,
        now: u64,
        peers: ReplicaSet,
        out: &mut Outbox,
    ) -> Option<End> {
        let RecordLocation { log, segment, offset, .. } = self.suspect;
        let identity = LogIdentity { log, ..*storage.parts.identity() };
        let is_kept = storage.log_mut(log).map(|log| log.first_segment() <= segment);
        let in_vain = Some(if is_kept == Some(true) { End::Damaged } else { End::Untouched });
        while self.reading.is_none() {
            let blocks = core::mem::take(&mut self.blocks);
            let record: BlockBuffer = match &mut self.stage {
                Stage::Rewriting => {
                    return storage.log_mut(log).filter(|log| !log.is_rewriting()).map(|_| End::Repaired);
                }
                _ if is_kept == Some(false) => return in_vain,
                Stage::New => {
                    match storage.log_mut(log).and_then(|log| log.contents_of(segment)) {
                        Some(Listed::At(place)) => self.read(place, Stage::Contents(place), storage),
                        Some(Listed::InMemory(rows)) => {
                            self.find(identity, headers_in(&identity, segment, rows), storage)
                        }
                        None => self.find(identity, None, storage),
                    }
                    continue;
                }
                Stage::Contents(place) => {
                    let offset = identity.start_of(place.segment) + place.offset;
                    let contents =
                        (!blocks.is_empty()).then(|| check_record(&identity, offset, blocks).ok()).flatten();
                    self.find(
                        identity,
                        contents.and_then(|it| headers_in(&identity, segment, it.buffer.payload())),
                        storage,
                    );
                    continue;
                }
                Stage::Header => {
                    let decode = |block: &Block| {
                        RecordHeader::decode(&identity, identity.start_of(segment) + offset, &block.0).ok()
                    };
                    let Some(header) = blocks.first().and_then(decode) else { return in_vain };
                    self.read_record(Salvage { identity, header }, storage);
                    continue;
                }
                &mut Stage::Record(salvage) => {
                    let (bytes, entry) = (blocks.as_bytes(), salvage.header.entry);
                    let guess = || {
                        salvage.guess(bytes).filter(|guess| {
                            salvage.confirms(guess) || is_confirmed(&salvage, guess.payload(), witnesses)
                        })
                    };
                    match (salvage.of_blocks(bytes).or_else(guess), Fetch::of(entry, witnesses.layout)) {
                        (Some(record), _) if record.as_blocks_bytes() == bytes => {
                            return Some(End::Untouched);
                        }
                        _ if canary::armed(Canary::NothingRepaired) => return in_vain,
                        (Some(record), _) => record,
                        (None, None) => return in_vain,
                        (None, Some(fetch)) => {
                            self.stage = Stage::Fetching(salvage, fetch);
                            continue;
                        }
                    }
                }
                Stage::Fetching(salvage, fetch) => {
                    let Fetched::Payload { bytes, is_guess } = fetch.step(peers, now, out)? else {
                        return in_vain;
                    };
                    let record = salvage.of_payload(&bytes);
                    // A peer with another setting of `changes` stores other bytes beside the same outcomes.
                    if record.is_some()
                        || self.is_listed
                            && !is_guess
                            && matches!(salvage.header.entry, Entry::Outcomes { .. })
                    {
                        self.copy = Some(ReadRecord { header: salvage.header, buffer: copy(&bytes) });
                    }
                    let Some(record) = record else { continue };
                    record
                }
            };
            let Some(log) = storage.log_mut(log) else { return in_vain };
            self.check_rewrite(&record);
            log.rewrite(self.record(), record);
            self.stage = Stage::Rewriting;
        }
        None
    }

    /// E6. A rewrite cannot be taken back, so this computes the checksum once more from the bytes that go to the disk.
    fn check_rewrite(&self, record: &BlockBuffer) {
        let bytes = record.as_blocks_bytes();
        let sealed = self.salvage.and_then(|salvage| salvage.of_blocks(bytes));
        let is_as_it_was = sealed.is_some_and(|sealed| sealed.as_blocks_bytes() == bytes);
        assert!(is_as_it_was, "E6: {} bytes for {} lack its old checksum", bytes.len(), self.record());
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        let suspect = self.suspect;
        let (awaits_read, has_header) = match &self.stage {
            Stage::New => panic!("the job for {suspect} has not begun"),
            Stage::Contents(_) | Stage::Header => (true, false),
            Stage::Record(_) => (true, true),
            Stage::Fetching(..) | Stage::Rewriting => (false, true),
        };
        assert_eq!(self.reading.is_some(), awaits_read, "whether the job for {suspect} reads");
        assert_eq!(self.salvage.is_some(), has_header, "whether the job for {suspect} has a header");

        let record = self.record();
        let is_same_segment = record.log == suspect.log && record.segment == suspect.segment;
        let offsets = record.offset..record.offset + u64::from(record.bytes);
        assert!(is_same_segment && offsets.contains(&suspect.offset), "the job for {suspect} is at {record}");
        assert!(self.is_listed || !self.has_next, "no contents list a record behind {record}");

        if let Some(copy) = &self.copy {
            assert!(!awaits_read, "E7: {record} has a copy before a peer was asked");
            assert_eq!(Some(copy.header), self.salvage.map(|it| it.header), "E7: the copy of {record}");
        }
        if let Stage::Fetching(_, fetch) = &self.stage {
            fetch.check_invariants();
        }
    }

    fn find<T: Copy>(
        &mut self,
        identity: LogIdentity,
        headers: Option<Vec<RecordHeader>>,
        storage: &mut Storage<T>,
    ) {
        let (headers, offset) =
            (headers.unwrap_or_default(), identity.start_of(self.suspect.segment) + self.suspect.offset);
        let Some(at) =
            headers.iter().position(|header| offset < header.offset + header.record_bytes() as u64)
        else {
            return self.read(
                RecordLocation { bytes: BLOCK_BYTES as u32, ..self.suspect },
                Stage::Header,
                storage,
            );
        };
        let durable = storage.log_mut(identity.log).map_or(0, |log| log.durable_through());
        (self.is_listed, self.has_next) =
            (true, headers.get(at + 1).is_some_and(|next| next.offset < durable));
        self.read_record(Salvage { identity, header: headers[at] }, storage);
    }

    fn read_record<T: Copy>(&mut self, salvage: Salvage, storage: &mut Storage<T>) {
        self.salvage = Some(salvage);
        self.read(self.record(), Stage::Record(salvage), storage);
    }

    fn read<T: Copy>(&mut self, location: RecordLocation, stage: Stage, storage: &mut Storage<T>) {
        assert_eq!(self.reading, None, "a read is under way, and the job asks for {location}");
        (self.reading, self.stage) = (Some(storage.parts.read_unchecked(location)), stage);
    }
}

/// In contents each header names its place and the checksum of the one before. Several wrong bits would break that.
fn is_confirmed(salvage: &Salvage, payload: &[u8], witnesses: Witnesses<'_>) -> bool {
    match salvage.header.entry {
        Entry::Contents { segment } => headers_in(&salvage.identity, segment, payload).is_some(),
        // Nothing reads it.
        Entry::Unused { .. } => true,
        entry => witnesses.confirm(entry, payload),
    }
}

#[cfg(test)]
mod tests;
