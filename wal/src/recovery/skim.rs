//! The beginning of a log, read by the contents of its segments (G20).
//!
//! Contents lie behind their segment, so the walk goes backwards from the cut:
//! 1. The cut's segment has no contents yet, and is scanned. It holds the contents of the segment before it.
//! 2. Those list every record of that segment, and so the contents of the next older one.
//! 3. A segment whose contents are missing or damaged is scanned, and the walk goes on.
//!
//! Everything below the cut was durable and whole once. The scrubber finds what has decayed there since (G19).

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_wire::Incarnation;

use super::scan::{LogScan, ScannedRecord, Scanner, keeps_payload};
use crate::contents::{Contents, headers_in};
use crate::follow::read_record;
use crate::header::{Entry, LogIdentity, RecordHeader, RecordLocation};
use crate::log::LogEnd;
use crate::operation::SegmentId;

/// The rows of a segment's contents, as they were read or as a scan has made them.
struct Listed {
    segment: SegmentId,
    rows: Vec<u8>,
    records: usize,
}

impl Scanner<'_> {
    /// Takes in the records below the cut, as far as they chain. The scan goes on from there, and judges what it finds.
    /// `sizes` are the segments that are there.
    pub(super) fn skim(&mut self, scan: &mut LogScan, sizes: &[(SegmentId, u64)]) {
        let identity: LogIdentity = scan.identity;
        let listed: Vec<Listed> = self.list_below_cut(scan, sizes);
        scan.records.reserve(listed.iter().map(|listed| listed.records).sum());
        let mut incarnation: Incarnation = Incarnation(0);
        for Listed { segment, rows, .. } in listed.into_iter().rev() {
            let Some(headers) = headers_in(&identity, segment, &rows) else { return };
            for header in headers {
                // The twin of an accept needs the scan's care (P2).
                let is_plain: bool = header.entry.copies() == 1 && header.incarnation >= incarnation;
                if !is_plain || header.previous != scan.end.checksum {
                    return;
                }
                let Some(record) = self.record_of(header) else { return };
                let offset: u64 = header.offset + u64::from(record.location.bytes);
                (scan.end, incarnation) = (LogEnd { offset, checksum: header.checksum }, header.incarnation);
                scan.records.push(record);
            }
        }
    }

    /// Every segment with records below the cut, the newest first.
    fn list_below_cut(&mut self, scan: &mut LogScan, sizes: &[(SegmentId, u64)]) -> Vec<Listed> {
        let (identity, cut): (LogIdentity, u64) = (scan.identity, scan.cut.map_or(0, |cut| cut.offset));
        let mut places: BTreeMap<SegmentId, Vec<RecordLocation>> = BTreeMap::new();
        let mut listed: Vec<Listed> = Vec::new();
        for segment in (scan.first_segment.0..cut.div_ceil(identity.segment_bytes)).rev().map(SegmentId) {
            // A file that is gone or too short is a loss, whatever its contents say.
            let is_there: bool = sizes.binary_search(&(segment, identity.segment_bytes)).is_ok();
            let mut candidates = places.remove(&segment).into_iter().flatten().filter(|_| is_there);
            let (rows, headers) = match candidates.find_map(|place| self.read_contents(segment, place)) {
                Some(read) => {
                    scan.skipped.push(segment);
                    read
                }
                None => self.scan_segment(segment, cut),
            };
            for header in &headers {
                if let Entry::Contents { segment: of } = header.entry {
                    places
                        .entry(of)
                        .or_default()
                        .push(identity.location(header.offset, header.record_bytes() as u32));
                }
            }
            listed.push(Listed { segment, rows, records: headers.len() });
        }
        scan.skipped.reverse();
        listed
    }

    fn read_contents(
        &mut self,
        segment: SegmentId,
        place: RecordLocation,
    ) -> Option<(Vec<u8>, Vec<RecordHeader>)> {
        let identity: LogIdentity = self.window.identity;
        let record = read_record(self.reader, identity, place).ok()?;
        let rows: &[u8] = record.buffer.payload();
        let is_it: bool = record.header.entry == Entry::Contents { segment };
        Some((rows.to_vec(), headers_in(&identity, segment, rows).filter(|_| is_it)?))
    }

    /// The chain of whole records from the segment's beginning, below the cut.
    fn scan_segment(&mut self, segment: SegmentId, cut: u64) -> (Vec<u8>, Vec<RecordHeader>) {
        let identity: LogIdentity = self.window.identity;
        let (mut offset, end): (u64, u64) =
            (identity.start_of(segment), identity.start_of(segment.next()).min(cut));
        let (mut contents, mut headers): (Contents, Vec<RecordHeader>) = (Contents::new(segment), Vec::new());
        while offset < end
            && let Ok(ScannedRecord { header, .. }) = self.whole_record(offset)
            && headers
                .last()
                .is_none_or(|last| last.checksum == header.previous && last.incarnation <= header.incarnation)
        {
            offset += header.record_bytes() as u64;
            contents.push(&identity, &header);
            headers.push(header);
        }
        (contents.payload().to_vec(), headers)
    }

    /// The record as a scan gives it. None if it has a payload that recovery needs, and is not whole.
    fn record_of(&mut self, header: RecordHeader) -> Option<ScannedRecord> {
        if keeps_payload(&header.entry) {
            return self.whole_record(header.offset).ok().filter(|record| record.header == header);
        }
        let location: RecordLocation =
            self.window.identity.location(header.offset, header.record_bytes() as u32);
        Some(ScannedRecord { header, location, payload: Box::default(), enclosed: Box::default() })
    }
}

impl LogScan {
    /// The contents of the segments that a skim had to scan: the log is to append them.
    pub(super) fn unlisted(&self) -> Vec<Contents> {
        let Some(cut) = self.cut.filter(|_| self.skims) else { return Vec::new() };
        // Contents at or above the cut were not looked at. The next start finds them below its own.
        let above = self.records.iter().rev().take_while(|record| record.header.offset >= cut.offset);
        let listed_above: Vec<Entry> = above
            .map(|record| record.header.entry)
            .filter(|entry| matches!(entry, Entry::Contents { .. }))
            .collect();
        let mut unlisted: Vec<Contents> = Vec::new();
        for records in self.records.chunk_by(|one, next| one.header.segment == next.header.segment) {
            let segment: SegmentId = records[0].header.segment;
            if self.skipped.binary_search(&segment).is_err()
                && !listed_above.contains(&Entry::Contents { segment })
            {
                let mut contents: Contents = Contents::new(segment);
                records.iter().for_each(|record| contents.push(&self.identity, &record.header));
                unlisted.push(contents);
            }
        }
        unlisted
    }
}
