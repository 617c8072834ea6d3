//! One pass over the records that a log keeps, to find what has decayed where nobody reads (G19).
//!
//! The log knows the checksum that each segment's first record follows. So the pass knows where the records of the
//! segment before it end, and needs no list of them.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use assize_wire::Incarnation;
use zerocopy::IntoBytes;

use super::{Log, ReadFault};
use crate::block::Block;
use crate::header::{LogIdentity, RecordFault, RecordHeader, RecordLocation};
use crate::limits::{BLOCK_BYTES, SCRUB_READ_BYTES};
use crate::operation::SegmentId;

/// Where a pass stands.
#[derive(Debug, Default)]
pub(super) struct Scrub {
    /// Logical offset of the next record.
    at: u64,
    /// The pass ends here: the log was durable so far when it began.
    end: u64,
    /// The checksum of the record before `at`. None behind damage, until the next whole record.
    previous: Option<u32>,
    /// Of the last whole record. An older one behind it is void (L5).
    incarnation: Incarnation,
    /// Bytes of the record at `at`, if the last read had only its beginning.
    record_bytes: usize,
    /// A long read has failed. Below this offset each record is read by itself, to find the bad one.
    singly_below: u64,
    is_reading: bool,
    faults: VecDeque<ReadFault>,
}

impl Log {
    /// Begins a pass over all that is kept and durable now. The last one is over.
    pub fn begin_scrub(&mut self) {
        assert!(!self.scrub.is_reading, "log {} begins a pass within another one", self.identity.log);
        self.scrub.end = self.durable_through;
        self.enter_for_scrub(self.segments.first());
    }

    /// Asks for the next read of the pass, and returns its bytes. None if the pass is over. No such read is under way.
    pub fn scrub(&mut self) -> Option<u32> {
        assert!(!self.scrub.is_reading, "log {} is scrubbed by one read at a time", self.identity.log);
        let segment: SegmentId = self.identity.segment_of(self.scrub.at);
        if segment < self.segments.first() {
            self.enter_for_scrub(self.segments.first());
        } else if self.has_scrubbed(segment) {
            self.enter_for_scrub(segment.next());
        }
        let Scrub { at, end, record_bytes, singly_below, .. } = self.scrub;
        if at >= end {
            return None;
        }
        let ahead: u64 =
            if at < singly_below { BLOCK_BYTES as u64 } else { (end - at).min(SCRUB_READ_BYTES as u64) };
        let rest: u64 = self.identity.segment_bytes - at % self.identity.segment_bytes;
        let bytes: u32 = ahead.max(record_bytes as u64).min(rest) as u32;
        self.scrub.is_reading = true;
        self.read_for_scrub(self.identity.location(at, bytes));
        Some(bytes)
    }

    /// Whether a read of the pass is under way.
    #[must_use]
    pub fn is_scrubbing(&self) -> bool {
        self.scrub.is_reading
    }

    /// The next damage that a pass has found. Bad records that follow each other in a segment are reported once.
    pub fn poll_decayed(&mut self) -> Option<ReadFault> {
        self.scrub.faults.pop_front()
    }

    /// Checks the records that a read of the pass brings.
    pub(super) fn handle_scrubbed(&mut self, location: RecordLocation, read: Result<Vec<Block>, ReadFault>) {
        self.scrub.is_reading = false;
        if location.segment < self.segments.first() {
            // It was given up meanwhile, so its file may be another segment by now.
            return;
        }
        let (start, bytes): (u64, usize) = (self.scrub.at, location.bytes as usize);
        let is_single: bool = bytes <= core::mem::take(&mut self.scrub.record_bytes).max(BLOCK_BYTES);
        match read {
            Ok(blocks) => {
                let end: u64 = self.scrub.end.min(start + bytes as u64);
                while self.scrub.at < end
                    && self.scrub.record_bytes == 0
                    && !self.has_scrubbed(location.segment)
                {
                    let rest: &[u8] = &blocks.as_bytes()[(self.scrub.at - start) as usize..];
                    self.scrub.check(&self.identity, rest);
                }
            }
            Err(fault) if is_single => self.scrub.pass_bad_block(fault),
            Err(_) => self.scrub.singly_below = start + bytes as u64,
        }
        if self.scrub.at == self.identity.start_of(location.segment.next()) {
            self.enter_for_scrub(location.segment.next());
        }
    }

    /// Whether the pass has checked the last record of this segment.
    fn has_scrubbed(&self, segment: SegmentId) -> bool {
        self.scrub.previous.is_some() && self.scrub.previous == self.segments.previous(segment.next())
    }

    fn enter_for_scrub(&mut self, segment: SegmentId) {
        self.scrub = Scrub {
            at: self.identity.start_of(segment),
            end: self.scrub.end,
            previous: self.segments.previous(segment),
            faults: core::mem::take(&mut self.scrub.faults),
            ..Scrub::default()
        };
    }
}

impl Scrub {
    /// Checks the record that `bytes` begin with, unless it is longer than they are.
    fn check(&mut self, identity: &LogIdentity, bytes: &[u8]) {
        let checked: Result<RecordHeader, RecordFault> =
            match RecordHeader::decode(identity, self.at, &bytes[..BLOCK_BYTES]) {
                Ok(header) if header.record_bytes() > bytes.len() => {
                    return self.record_bytes = header.record_bytes();
                }
                Ok(header) => {
                    header.check(identity, &bytes[..header.record_bytes()]).and(self.follow(header))
                }
                Err(fault) => Err(fault),
            };
        match checked {
            Ok(header) => {
                self.at += header.record_bytes() as u64;
                (self.previous, self.incarnation) = (Some(header.checksum), header.incarnation);
            }
            Err(fault) => {
                let location: RecordLocation = identity.location(self.at, BLOCK_BYTES as u32);
                self.pass_bad_block(ReadFault::Record { location, fault });
            }
        }
    }

    fn follow(&self, header: RecordHeader) -> Result<RecordHeader, RecordFault> {
        match self.previous {
            Some(expected) if expected != header.previous => {
                Err(RecordFault::Chain { found: header.previous, expected })
            }
            _ if header.incarnation < self.incarnation => {
                Err(RecordFault::Void { found: header.incarnation, least: self.incarnation })
            }
            _ => Ok(header),
        }
    }

    /// The length in a bad record cannot be trusted, so the pass goes on block by block.
    fn pass_bad_block(&mut self, fault: ReadFault) {
        if self.previous.take().is_some() {
            self.faults.push_back(fault);
        }
        self.at += BLOCK_BYTES as u64;
    }
}
