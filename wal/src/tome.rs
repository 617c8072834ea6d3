//! A **tome** lists the records of several segments of a log of runs, so a start needs one read for them all (G48).
//!
//! It has the rows of their contents (`contents.rs`), one segment after the other. Where equally long records of one
//! run follow each other, it has only the first and the last. Those two tell where the others lie.

use alloc::vec::Vec;
use core::ops::Range;

use crate::contents::{Rows, decode_rows};
use crate::header::{Entry, LogIdentity, RecordHeader};
use crate::operation::SegmentId;

/// The segments whose tome has this one. Small segments have small records, so their tomes take fewer.
pub(crate) fn segments_beside(identity: &LogIdentity, segment: SegmentId) -> Range<SegmentId> {
    let count = (identity.segment_bytes >> 20).clamp(4, 64);
    let first = segment.0 - segment.0 % count;
    SegmentId(first)..SegmentId(first + count)
}

/// The headers that a tome has of a segment with these. None if the segment is not of a log of runs.
pub(crate) fn abridge(headers: impl Iterator<Item = RecordHeader>) -> Option<Vec<RecordHeader>> {
    let mut kept: Vec<RecordHeader> = Vec::new();
    for header in headers {
        if !belongs_in_tome(&header.entry) {
            return None;
        }
        if let [.., before, last] = &kept[..]
            && records_between(before, last).is_some()
            && records_between(last, &header).is_some()
        {
            kept.pop();
        }
        kept.push(header);
    }
    Some(kept)
}

fn belongs_in_tome(entry: &Entry) -> bool {
    matches!(entry, Entry::Run { .. } | Entry::Contents { .. } | Entry::Tome { .. } | Entry::Idle)
}

/// How many records lie between these two, if all are of one run, are equally long, and fill that space.
pub(crate) fn records_between(before: &RecordHeader, after: &RecordHeader) -> Option<u64> {
    let Entry::Run { shard, run, number } = before.entry else { return None };
    let bytes = before.record_bytes() as u64;
    let distance = after.offset.checked_sub(before.offset).filter(|distance| *distance >= bytes)?;
    let is_alike = after.entry == Entry::Run { shard, run, number: number.checked_add(distance / bytes)? }
        && after.record_bytes() == before.record_bytes()
        && after.segment == before.segment;
    (is_alike && distance.is_multiple_of(bytes)).then_some(distance / bytes - 1)
}

/// The payload of the tome with these headers.
pub(crate) fn encode<'a>(identity: &LogIdentity, headers: impl Iterator<Item = &'a RecordHeader>) -> Vec<u8> {
    let mut rows = Rows::default();
    for header in headers {
        rows.push(identity, header);
    }
    rows.bytes().to_vec()
}

/// The headers in a payload. None unless they are a chain through all these segments, but for what a tome omits.
#[must_use]
pub fn headers_in_tome(
    identity: &LogIdentity,
    segments: Range<SegmentId>,
    rows: &[u8],
) -> Option<Vec<RecordHeader>> {
    let headers = decode_rows(identity, rows)?;
    let follows = |before: &RecordHeader, after: &RecordHeader| {
        let places = [before.offset + before.record_bytes() as u64, identity.start_of(before.segment.next())];
        match records_between(before, after) {
            Some(1..) => true,
            _ => after.previous == before.checksum && places.contains(&after.offset),
        }
    };
    let is_whole = identity.segment_of(headers.first()?.offset) == segments.start
        && headers.first()?.offset.is_multiple_of(identity.segment_bytes)
        && headers.last()?.segment.next() == segments.end
        && headers.windows(2).all(|pair| follows(&pair[0], &pair[1]));
    is_whole.then_some(headers)
}
