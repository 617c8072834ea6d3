//! A log lists the records of each segment, and appends that list when the segment is finished (G20).
//!
//! Nobody waits for contents, and no space is promised for them. A start scans a segment that has none, and hands the
//! list to the log again.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use super::group::Pending;
use super::{Log, LogSpace};
use crate::block::BlockBuffer;
use crate::contents::Contents;
use crate::header::{Entry, LogIdentity, RecordHeader, RecordLocation};
use crate::limits::{BLOCK_BYTES, PAYLOAD_BYTES_MAX};
use crate::operation::SegmentId;

/// The contents that a log has not appended yet.
#[derive(Debug)]
pub(super) struct Listing {
    /// Ascending by segment. The last one may still grow.
    unwritten: VecDeque<Contents>,
    /// Where those of the other segments lie.
    written: BTreeMap<SegmentId, RecordLocation>,
    /// One record of contents is not durable yet. The next waits, so that many of them do not take the disk at once.
    pub(super) is_under_way: bool,
}

impl Listing {
    pub(super) fn new(unwritten: Vec<Contents>, written: Vec<(SegmentId, RecordLocation)>) -> Listing {
        Listing { unwritten: unwritten.into(), written: written.into_iter().collect(), is_under_way: false }
    }

    /// A record was formed. A segment whose beginning is not listed stays without contents.
    pub(super) fn note(&mut self, identity: &LogIdentity, header: &RecordHeader) {
        if let Entry::Contents { segment } = header.entry {
            self.written.insert(segment, identity.location(header.offset, header.record_bytes() as u32));
        }
        if header.offset == identity.start_of(header.segment) {
            self.unwritten.push_back(Contents::new(header.segment));
        }
        if let Some(open) = self.unwritten.back_mut().filter(|open| open.segment() == header.segment) {
            open.push(identity, header);
        }
    }

    /// The segments below `first` are given up.
    pub(super) fn release(&mut self, first: SegmentId) {
        self.written = self.written.split_off(&first);
        while self.unwritten.pop_front_if(|contents| contents.segment() < first).is_some() {}
    }
}

/// Where the headers of a segment's records are kept a second time.
#[derive(Debug)]
pub enum Listed<'a> {
    /// These rows.
    InMemory(&'a [u8]),
    /// The payload of this record.
    At(RecordLocation),
}

impl Log {
    /// The contents of a segment.
    #[must_use]
    pub fn contents_of(&self, segment: SegmentId) -> Option<Listed<'_>> {
        let listing = self.listing.as_ref()?;
        let unwritten = listing.unwritten.iter().find(|contents| contents.segment() == segment);
        unwritten
            .map(|contents| Listed::InMemory(contents.payload()))
            .or_else(|| listing.written.get(&segment).copied().map(Listed::At))
    }

    /// Goes on behind a segment that stays damaged. It then gets contents, and after the next checkpoint no start reads
    /// it. The rest of it is lost, so that must be at most `spare_bytes`. True once the log has left it.
    pub fn leave(&mut self, segment: SegmentId, spare_bytes: u64) -> bool {
        let next = self.identity.start_of(segment.next());
        if self.planned_through <= next {
            self.segments.demand(segment.next().next());
            if self.segments.prepared_end() <= segment.next()
                || next + BLOCK_BYTES as u64 - self.planned_through > spare_bytes
            {
                return false;
            }
            self.planned_through = next;
            self.append(Entry::Idle, BlockBuffer::for_record(0)).expect("its segment is prepared");
            self.request_flush();
        }
        self.durable_through > next
    }

    /// Appends the contents of a finished segment, if some are due and take at most `spare_bytes` of the prepared
    /// space. Call it in every turn, once no program that lacks this kind of record can open the log.
    ///
    /// The record is flushed at once. It has no sequence, and [`Log::poll_durable`] does not return it.
    pub fn append_contents(&mut self, spare_bytes: u64) {
        let Some(listing) = self.listing.as_ref().filter(|listing| !listing.is_under_way) else { return };
        let is_finished =
            |due: &&Contents| self.durable_through > self.identity.start_of(due.segment().next());
        let Some(due) = listing.unwritten.front().filter(is_finished) else { return };
        let segment = due.segment();
        let fits_record = due.payload().len() <= PAYLOAD_BYTES_MAX;
        if fits_record && !self.has_room_for_list(due.payload(), spare_bytes) {
            return;
        }
        let listing = self.listing.as_mut().expect("it has contents");
        let due = listing.unwritten.pop_front().expect("they are due");
        if fits_record {
            self.append_list(Entry::Contents { segment }, due.payload());
        }
    }

    fn has_room_for_list(&self, payload: &[u8], spare_bytes: u64) -> bool {
        let bytes = BlockBuffer::record_bytes(payload.len());
        let end = self.place(bytes as u64) + bytes as u64;
        self.space_for(bytes) == LogSpace::Prepared && end - self.planned_through <= spare_bytes
    }

    fn append_list(&mut self, entry: Entry, payload: &[u8]) {
        let bytes = BlockBuffer::record_bytes(payload.len()) as u64;
        let offset = self.place(bytes);
        self.queue.push_back(Pending {
            sequence: self.last_sequence,
            entry,
            copy: 0,
            packed: false,
            buffer: crate::salvage::copy(payload),
            offset,
            enclosed: Vec::new(),
        });
        self.planned_through = offset + bytes;
        self.request_flush();
        self.listing.as_mut().expect("it lists its records").is_under_way = true;
    }
}
