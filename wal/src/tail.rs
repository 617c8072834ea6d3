//! Reads the headers of a log from another process than its writer, which does not say where the log ends.
//!
//! A header proves its place, but its record may still be half written. So the reader of a payload checks it, and tries
//! again later. After the writer's next start the log may go on elsewhere, and takes a new [`Tail`].

use alloc::vec::Vec;

use assize_wire::Incarnation;

use crate::header::RecordHeader;
use crate::log::check_record;
use crate::superblock::LogCut;
use crate::{BLOCK_BYTES, Block, DeviceError, LogIdentity, ReadRecord, SegmentId, SegmentReader};

/// A place in a log, and the blocks around it.
#[derive(Debug)]
pub struct Tail {
    identity: LogIdentity,
    offset: u64,
    last: Option<RecordHeader>,
    blocks: Vec<Block>,
    blocks_offset: u64,
}

impl Tail {
    /// At the beginning of a segment.
    #[must_use]
    pub fn new(identity: LogIdentity, segment: SegmentId) -> Tail {
        Tail {
            identity,
            offset: identity.start_of(segment),
            last: None,
            blocks: Vec::new(),
            blocks_offset: 0,
        }
    }

    /// The next header, if it is there by now. Below the log's `cut` it passes over what is damaged or given up.
    ///
    /// # Errors
    /// The device failed.
    pub fn poll(
        &mut self,
        reader: &mut dyn SegmentReader,
        cut: LogCut,
    ) -> Result<Option<RecordHeader>, DeviceError> {
        loop {
            let next_segment: u64 = self.identity.start_of(self.identity.segment_of(self.offset).next());
            let mut found: Option<RecordHeader> = self.header_at(reader, self.offset, cut)?;
            let is_gone: bool = self.blocks.is_empty();
            if found.is_none()
                && let Some(last) = self.last
            {
                // A record that does not fit the rest of a segment begins the next one.
                found =
                    self.header_at(reader, next_segment, cut)?.filter(|next| next.previous == last.checksum);
            }
            if let Some(header) = found {
                (self.offset, self.last) = (header.offset + header.record_bytes() as u64, found);
                return Ok(found);
            }
            if self.offset >= cut.offset {
                self.blocks.clear();
                return Ok(None);
            }
            (self.offset, self.last) =
                (if is_gone { next_segment } else { self.offset + BLOCK_BYTES as u64 }, None);
        }
    }

    /// The record of a header, unless it is not whole or is gone.
    ///
    /// # Errors
    /// The device failed.
    pub fn read(
        &mut self,
        reader: &mut dyn SegmentReader,
        header: &RecordHeader,
    ) -> Result<Option<ReadRecord>, DeviceError> {
        let bytes: usize = header.record_bytes();
        let blocks: Vec<Block> = match bytes > SMALL_BYTES {
            true => self.load(reader, header.offset, bytes)?,
            false => self.get(reader, header.offset, bytes, AHEAD_BYTES)?.to_vec(),
        };
        let record =
            (!blocks.is_empty()).then(|| check_record(&self.identity, header.offset, blocks).ok()).flatten();
        if record.is_none() {
            self.blocks.clear();
        }
        Ok(record)
    }

    /// Drops what was read ahead, so that the next header is looked for on the disk.
    pub fn refresh(&mut self) {
        self.blocks.clear();
    }

    fn header_at(
        &mut self,
        reader: &mut dyn SegmentReader,
        offset: u64,
        cut: LogCut,
    ) -> Result<Option<RecordHeader>, DeviceError> {
        let (identity, last) = (self.identity, self.last);
        let least: Incarnation = if offset >= cut.offset {
            cut.incarnation
        } else {
            last.map_or(Incarnation(0), |last| last.incarnation)
        };
        // An idle log, and one of large records, costs a block for each look.
        let is_dense: bool = offset == self.offset
            && !self.blocks.is_empty()
            && last.is_none_or(|last| last.record_bytes() <= SMALL_BYTES);
        let ahead: usize = if is_dense { AHEAD_BYTES.min(4 * self.blocks.len() * BLOCK_BYTES) } else { 0 };
        let block: Option<&Block> = self.get(reader, offset, BLOCK_BYTES, ahead)?.first();
        Ok(block
            .and_then(|block| RecordHeader::decode(&identity, offset, &block.0).ok())
            .filter(|header| header.incarnation >= least))
    }

    fn get(
        &mut self,
        reader: &mut dyn SegmentReader,
        offset: u64,
        bytes: usize,
        ahead: usize,
    ) -> Result<&[Block], DeviceError> {
        if offset < self.blocks_offset
            || offset + bytes as u64 > self.blocks_offset + (self.blocks.len() * BLOCK_BYTES) as u64
        {
            (self.blocks, self.blocks_offset) = (self.load(reader, offset, bytes.max(ahead))?, offset);
        }
        let first: usize = (offset - self.blocks_offset) as usize / BLOCK_BYTES;
        Ok(self.blocks.get(first..first + bytes / BLOCK_BYTES).unwrap_or_default())
    }

    /// Nothing if there is no such segment.
    fn load(
        &self,
        reader: &mut dyn SegmentReader,
        offset: u64,
        bytes: usize,
    ) -> Result<Vec<Block>, DeviceError> {
        let within: u64 = offset % self.identity.segment_bytes;
        let mut blocks: Vec<Block> = alloc::vec![Block::ZERO; bytes.min((self.identity.segment_bytes - within) as usize) / BLOCK_BYTES];
        match reader.read(self.identity.log, self.identity.segment_of(offset), within, &mut blocks) {
            Err(DeviceError::Io { code: NOT_FOUND, .. }) => Ok(Vec::new()),
            read => read.map(|()| blocks),
        }
    }
}

const SMALL_BYTES: usize = 64 << 10;
const AHEAD_BYTES: usize = 256 << 10;
const NOT_FOUND: i32 = 2;
