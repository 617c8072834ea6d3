//! The beginning of a log, read by the contents of its segments (G20).
//!
//! Contents lie behind their segment, so the walk goes backwards from the cut:
//! 1. The cut's segment has no contents yet, and is scanned. It holds the contents of the segment before it.
//! 2. Those list every record of that segment, and so the contents of the next older one.
//! 3. A segment whose contents are missing or damaged is scanned, and the walk goes on.
//!
//! Everything below the cut was durable and whole once. The scrubber finds what has decayed there since (G19).

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_wire::Incarnation;

use super::scan::{LogScan, ScannedRecord, Scanner, keeps_payload};
use crate::contents::{Contents, decode_rows, headers_in};
use crate::follow::read_record;
use crate::header::{Entry, LogIdentity, RecordHeader};
use crate::log::LogEnd;
use crate::operation::SegmentId;

/// The records of a segment: as its contents list them, or as a scan has found them.
struct Listed {
    rows: Vec<u8>,
    headers: Vec<RecordHeader>,
}

impl Scanner<'_> {
    /// Takes in the records below the cut, as far as they chain. The scan goes on from there, and judges what it finds.
    /// `sizes` are the segments that are there.
    pub(super) fn skim(&mut self, scan: &mut LogScan, sizes: &[(SegmentId, u64)]) {
        let identity: LogIdentity = scan.identity;
        let mut incarnation: Incarnation = Incarnation(0);
        for rows in self.list_below_cut(scan, sizes).into_iter().rev() {
            let headers = decode_rows(&identity, &rows).filter(|headers| !headers.is_empty());
            let Some(headers) = headers else { return };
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

    /// The rows of all segments with records below the cut, the newest first. Their headers would take more memory.
    fn list_below_cut(&mut self, scan: &mut LogScan, sizes: &[(SegmentId, u64)]) -> Vec<Vec<u8>> {
        let (identity, cut): (LogIdentity, u64) = (scan.identity, scan.cut.map_or(0, |cut| cut.offset));
        // A file that is gone or too short is a loss, whatever its contents say.
        let is_kept = |segment: SegmentId| sizes.binary_search(&(segment, identity.segment_bytes)).is_ok();
        // Records of contents, by the segment that they list.
        let mut lists: BTreeMap<SegmentId, Vec<RecordHeader>> = BTreeMap::new();
        let mut all_rows = Vec::new();
        let mut records = 0;
        for segment in (scan.first_segment.0..cut.div_ceil(identity.segment_bytes)).rev().map(SegmentId) {
            let candidates = lists.remove(&segment).filter(|_| is_kept(segment)).unwrap_or_default();
            let read = candidates.into_iter().find_map(|list| self.read_contents(list, segment));
            scan.skipped.extend(read.is_some().then_some(segment));
            let Listed { rows, headers } = read.unwrap_or_else(|| self.scan_segment(segment, cut));
            records += headers.len();
            for header in headers {
                if let Entry::Contents { segment } = header.entry {
                    lists.entry(segment).or_default().push(header);
                }
            }
            all_rows.push(rows);
        }
        scan.skipped.reverse();
        scan.records.reserve(records);
        all_rows
    }

    /// Reads the record with this header, which has the contents of `segment`.
    fn read_contents(&mut self, list: RecordHeader, segment: SegmentId) -> Option<Listed> {
        let identity: LogIdentity = self.window.identity;
        let place = identity.location(list.offset, list.record_bytes() as u32);
        let record =
            read_record(self.reader, identity, place).ok().filter(|it| it.header.entry == list.entry)?;
        let rows = record.buffer.payload();
        Some(Listed { headers: headers_in(&identity, segment, rows)?, rows: rows.to_vec() })
    }

    /// The chain of whole records from the segment's beginning, below the cut.
    fn scan_segment(&mut self, segment: SegmentId, cut: u64) -> Listed {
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
        Listed { rows: contents.payload().to_vec(), headers }
    }

    /// The record as a scan gives it. None if it has a payload that recovery needs, and is not whole.
    fn record_of(&mut self, header: RecordHeader) -> Option<ScannedRecord> {
        if keeps_payload(&header.entry) {
            return self.whole_record(header.offset).ok().filter(|record| record.header == header);
        }
        Some(ScannedRecord::of_header(&self.window.identity, header))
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
