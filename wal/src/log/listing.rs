//! A log lists the records of each segment, and appends that list when the segment is finished (G20).
//!
//! Nobody waits for contents, and no space is promised for them. A start scans a segment that has none, and hands the
//! list to the log again. The same holds for tomes (G48).

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::ops::Range;

use super::group::Pending;
use super::{Log, LogSpace};
use crate::block::BlockBuffer;
use crate::contents::{Contents, headers_in};
use crate::header::{Entry, LogIdentity, RecordHeader, RecordLocation};
use crate::limits::{BLOCK_BYTES, PAYLOAD_BYTES_MAX};
use crate::operation::SegmentId;
use crate::tome;

/// The contents that a log has not appended yet.
#[derive(Debug)]
pub(super) struct Listing {
    /// Ascending by segment. The last one may still grow.
    unwritten: VecDeque<Contents>,
    /// Where those of the other segments lie.
    written: BTreeMap<SegmentId, RecordLocation>,
    /// What a tome is to have of each of those segments, until all its segments are here.
    unbound: BTreeMap<SegmentId, Vec<RecordHeader>>,
    tomes: VecDeque<Tome>,
    /// One record of contents is not durable yet. The next waits, so that many of them do not take the disk at once.
    pub(super) is_under_way: bool,
}

/// A tome that the log has not appended yet.
#[derive(Debug)]
struct Tome {
    segments: Range<SegmentId>,
    payload: Vec<u8>,
}

impl Listing {
    pub(super) fn new(
        identity: &LogIdentity,
        unwritten: Vec<Contents>,
        written: Vec<(SegmentId, RecordLocation)>,
        unbound: Vec<Vec<RecordHeader>>,
    ) -> Listing {
        let mut listing = Listing {
            unwritten: unwritten.into(),
            written: written.into_iter().collect(),
            unbound: BTreeMap::new(),
            tomes: VecDeque::new(),
            is_under_way: false,
        };
        for headers in unbound {
            listing.bind(identity, headers);
        }
        listing
    }

    /// Takes the abridged headers of one segment. They may complete a tome.
    fn bind(&mut self, identity: &LogIdentity, headers: Vec<RecordHeader>) {
        let segments = tome::segments_beside(identity, headers[0].segment);
        self.unbound.insert(headers[0].segment, headers);
        let bound = self.unbound.range(segments.clone());
        if bound.clone().count() as u64 == segments.end.0 - segments.start.0 {
            let payload = tome::encode(identity, bound.flat_map(|(_, headers)| headers));
            self.unbound.retain(|segment, _| !segments.contains(segment));
            if payload.len() <= PAYLOAD_BYTES_MAX.min(identity.segment_bytes as usize - BLOCK_BYTES) {
                self.tomes.push_back(Tome { segments, payload });
            }
        }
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
        self.unbound = self.unbound.split_off(&first);
        self.tomes.retain(|tome| tome.segments.start >= first);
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
            let headers = headers_in(&self.identity, segment, due.payload());
            if let Some(headers) = headers.and_then(|headers| tome::abridge(headers.into_iter())) {
                listing.bind(&self.identity, headers);
            }
            self.append_list(Entry::Contents { segment }, due.payload());
        }
    }

    /// The same for a tome, from version 9 on. Only a log of runs has any, and nobody was promised its space.
    pub fn append_tome(&mut self) {
        let Some(listing) = self.listing.as_ref().filter(|listing| !listing.is_under_way) else { return };
        if listing.tomes.front().is_some_and(|due| self.has_room_for_list(&due.payload, u64::MAX))
            && let Some(Tome { segments, payload }) =
                self.listing.as_mut().and_then(|it| it.tomes.pop_front())
        {
            self.append_list(Entry::Tome { first: segments.start, next: segments.end }, &payload);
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
