//! What a log gives back: durable records, records that were read, and what it could not do.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use crate::block::{Block, BlockBuffer};
use crate::header::{Entry, LogIdentity, RecordFault, RecordHeader, RecordLocation};
use crate::operation::{DeviceError, OperationId};
use crate::packing::unpack;

/// A record's number in its log since the start, from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct RecordSequence(pub u64);

/// A record that is durable. Only a [`super::Log`] makes one, from the completion of its write: a message that promises
/// durability can be built from nothing else.
#[must_use = "somebody waits for this record"]
#[derive(Debug)]
#[non_exhaustive]
pub struct Durable {
    /// As [`super::Log::append`] returned it.
    pub sequence: RecordSequence,
    /// What it is about.
    pub entry: Entry,
    /// The record as it was written, so perhaps packed. It is shared with whoever still reads it.
    pub buffer: Arc<BlockBuffer>,
    /// Where it lies.
    pub location: RecordLocation,
}

/// A record that was read back and checked.
#[derive(Clone, Debug)]
pub struct ReadRecord {
    /// Its header.
    pub header: RecordHeader,
    /// Its payload.
    pub buffer: BlockBuffer,
}

impl ReadRecord {
    /// The stripe of this shard, or without one the accept. Most records hold nothing else (L12).
    #[must_use]
    pub fn into_part(self, shard: Option<assize_wire::ShardId>) -> BlockBuffer {
        if !self.header.encloses() {
            return self.buffer;
        }
        let all = crate::enclosed::Enclosed::parse(self.buffer.payload())
            .expect("it was parsed when it was written or found");
        let stripe =
            |shard| all.stripes.iter().find(|(id, _)| id.shard == shard).expect("it was located there").1;
        crate::salvage::copy(shard.map_or(all.accept, stripe))
    }
}

/// No segment can take the record. Nothing changed; the record is handed back.
#[derive(Debug, thiserror::Error)]
#[error(
    "the log has no room for a {} of {} bytes: the replica is busy until space is freed",
    .entry.kind(),
    .buffer.payload_len()
)]
pub struct LogFull {
    /// As it was given.
    pub entry: Entry,
    /// As it was given.
    pub buffer: BlockBuffer,
}

/// A write, flush or preparation failed. It is never retried: whether it is on the disk is unknown, and a second
/// flush may report success for pages that the first one lost. The replica must stop and recover (L3).
#[must_use = "the replica must stop"]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogFailure {
    /// The operation.
    pub id: OperationId,
    /// What the device said.
    pub error: DeviceError,
}

impl fmt::Display for LogFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.id.log {
            OperationId::SUPERBLOCK => {
                write!(f, "the superblock failed and the replica stops: {}", self.error)
            }
            log => write!(f, "log {log} failed and the replica stops: {}", self.error),
        }
    }
}

impl core::error::Error for LogFailure {}

/// Why a record could not be read back.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadFault {
    /// The device could not read.
    #[error("reading {location}: {error}")]
    Device {
        /// What was to be read.
        location: RecordLocation,
        /// What the device said.
        error: DeviceError,
    },
    /// What it read is not the record.
    #[error("at {location}: {fault}")]
    Record {
        /// What was to be read.
        location: RecordLocation,
        /// What is wrong with it.
        fault: RecordFault,
    },
}

/// Decodes and checks a whole record that lies at a logical offset.
pub fn check_record(
    identity: &LogIdentity,
    offset: u64,
    blocks: Vec<Block>,
) -> Result<ReadRecord, RecordFault> {
    check_record_or(identity, offset, blocks, |_, _| None)
}

pub(crate) fn check_record_or(
    identity: &LogIdentity,
    offset: u64,
    blocks: Vec<Block>,
    correct: impl FnOnce(RecordHeader, &[u8]) -> Option<BlockBuffer>,
) -> Result<ReadRecord, RecordFault> {
    check_stored(identity, offset, blocks, correct)?.unpack()
}

/// A record that was checked, with its payload as the disk has it.
#[derive(Debug)]
pub(super) struct StoredRecord {
    header: RecordHeader,
    buffer: BlockBuffer,
}

impl StoredRecord {
    pub(super) fn unpack(self) -> Result<ReadRecord, RecordFault> {
        let StoredRecord { header, buffer } = self;
        let buffer = if header.packed && !header.encloses() {
            unpack(buffer.payload()).ok_or(RecordFault::Packing)?
        } else {
            buffer
        };
        Ok(ReadRecord { header, buffer })
    }
}

pub(super) fn check_stored(
    identity: &LogIdentity,
    offset: u64,
    blocks: Vec<Block>,
    correct: impl FnOnce(RecordHeader, &[u8]) -> Option<BlockBuffer>,
) -> Result<StoredRecord, RecordFault> {
    use zerocopy::IntoBytes;
    let bytes = blocks.as_slice().as_bytes();
    let header = RecordHeader::decode(identity, offset, bytes)?;
    let record =
        bytes.get(..header.record_bytes()).ok_or(RecordFault::Length { found: header.payload_bytes })?;
    let buffer = match header.check(identity, record) {
        Ok(()) => BlockBuffer::from_blocks(blocks, header.payload_bytes as usize),
        Err(fault) => correct(header, record).ok_or(fault)?,
    };
    Ok(StoredRecord { header, buffer })
}
