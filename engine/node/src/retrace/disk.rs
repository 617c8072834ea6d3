//! The disk of shards that evaluate slots again. They read the replica's logs, and wait for each read. What does not
//! fit their budget goes to a scratch file, because nothing of the replica is written.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use assize_shards::disk::{HEADER_BYTES, Place};
use assize_shards::{KeysAt, SavedKeys, Shard};
use assize_wal::follow::read_record;
use assize_wal::{BLOCK_BYTES, Block, DeviceError, LogIdentity, SegmentReader};
use zerocopy::IntoBytes;

use super::RetraceError;
use crate::limits::KEYS_TOGETHER;
use crate::storage::location_of;

/// Bytes that are needed only until the command ends.
pub trait Scratch {
    /// Appends bytes, and says where they begin.
    ///
    /// # Errors
    /// They cannot be written.
    fn append(&mut self, bytes: &[u8]) -> Result<u64, DeviceError>;

    /// Fills `into` with bytes that were appended.
    ///
    /// # Errors
    /// They cannot be read.
    fn read(&mut self, offset: u64, into: &mut [u8]) -> Result<(), DeviceError>;
}

impl Scratch for Vec<u8> {
    fn append(&mut self, bytes: &[u8]) -> Result<u64, DeviceError> {
        self.extend_from_slice(bytes);
        Ok((self.len() - bytes.len()) as u64)
    }

    fn read(&mut self, offset: u64, into: &mut [u8]) -> Result<(), DeviceError> {
        into.copy_from_slice(&self[offset as usize..][..into.len()]);
        Ok(())
    }
}

/// Where a [`super::Retrace`] reads and writes.
pub struct OfflineDisk {
    /// The replica's logs.
    pub reader: Box<dyn SegmentReader>,
    /// Of any of them.
    pub identity: LogIdentity,
    /// Takes what the shards write.
    pub scratch: Box<dyn Scratch>,
}

impl OfflineDisk {
    /// Does a shard's chores, and what it asks of its disk. True if there was anything.
    pub(super) fn serve(&mut self, shard: &mut Shard) -> Result<bool, RetraceError> {
        let mut any: bool = shard.tend(false);
        while let Some(read) = shard.poll_disk_read() {
            shard.handle_disk_read(&read, self.read(read.place, read.is_record).as_deref());
            any = true;
        }
        while let Some(record) =
            shard.store.poll_run_record(false).or_else(|| shard.store.poll_run_record(true))
        {
            shard.store.handle_run_written(record.ticket, Ok(self.write(&record.payload)?));
            any = true;
        }
        let (count, mut payload) = (shard.keys_awaited().unwrap_or(0).min(KEYS_TOGETHER), Vec::new());
        if let Some(SavedKeys { first, next }) =
            (count > 0).then(|| shard.write_keys_ahead(count, &mut payload)).flatten()
        {
            shard.handle_keys_stored(KeysAt { first, next, place: self.write(&payload)? });
            any = true;
        }
        shard
            .store
            .poll_damage()
            .map_or(Ok(any), |damage| Err(RetraceError::Damaged { shard: shard.id(), damage }))
    }

    /// A record's payload, or blocks.
    pub(super) fn read(&mut self, place: Place, is_record: bool) -> Option<Vec<u8>> {
        if place.log == SCRATCH {
            let skipped: usize = if is_record { HEADER_BYTES } else { 0 };
            let mut bytes: Vec<u8> = vec![0; place.bytes as usize - skipped];
            return self.scratch.read(place.offset + skipped as u64, &mut bytes).ok().map(|()| bytes);
        }
        let location = location_of(&self.identity, place);
        if is_record {
            return read_record(&mut *self.reader, self.identity, location)
                .ok()
                .map(|record| record.buffer.payload().to_vec());
        }
        let mut blocks: Vec<Block> = vec![Block::ZERO; place.bytes as usize / BLOCK_BYTES];
        self.reader.read(location.log, location.segment, location.offset, &mut blocks).ok()?;
        Some(blocks.as_bytes().to_vec())
    }

    fn write(&mut self, payload: &[u8]) -> Result<Place, RetraceError> {
        let record: Vec<u8> = [&[0; HEADER_BYTES], payload].concat();
        let offset: u64 = self.scratch.append(&record).map_err(RetraceError::Scratch)?;
        Ok(Place { log: SCRATCH, offset, bytes: record.len() as u32 })
    }
}

/// No log has this id.
const SCRATCH: u16 = u16::MAX;
