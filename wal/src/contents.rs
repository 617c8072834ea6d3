//! The contents of a segment: the headers of its records, so that a start need not read the records (G20).
//!
//! They are the payload of an ordinary record, [`crate::Entry::Contents`], which lies somewhere behind the segment in
//! the same log. It is appended only after a later segment has a durable record, so what it says stays true.
//!
//! The payload has one row for each record, in log order. A header is read as 16 little-endian words. A row has each
//! word's difference (XOR) from the same word of the row before, in 7 bits a byte, the lowest first; the upper bit says
//! that another byte follows. The row before the first one is zeros. A row takes about 40 bytes.

use alloc::vec::Vec;

use crate::header::{LogIdentity, RecordHeader};
use crate::limits::RECORD_HEADER_BYTES;
use crate::operation::SegmentId;

/// The headers of a segment's records, from its first one on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contents {
    segment: SegmentId,
    rows: Vec<u8>,
    /// The header in the last row.
    last: Header,
}

impl Contents {
    /// Without a record yet.
    #[must_use]
    pub fn new(segment: SegmentId) -> Contents {
        Contents { segment, rows: Vec::new(), last: [0; RECORD_HEADER_BYTES] }
    }

    /// Whose they are.
    #[must_use]
    pub fn segment(&self) -> SegmentId {
        self.segment
    }

    /// Adds the next record of the segment.
    pub fn push(&mut self, identity: &LogIdentity, header: &RecordHeader) {
        let header: Header = header.encode(identity);
        for (word, above) in header.as_chunks().0.iter().zip(self.last.as_chunks().0) {
            let mut difference: u64 = u64::from_le_bytes(*word) ^ u64::from_le_bytes(*above);
            while difference >= u64::from(MORE) {
                self.rows.push(difference as u8 | MORE);
                difference >>= 7;
            }
            self.rows.push(difference as u8);
        }
        self.last = header;
    }

    /// The rows.
    #[must_use]
    pub fn payload(&self) -> &[u8] {
        &self.rows
    }
}

/// The headers in a payload. None unless they are a chain from the segment's beginning.
#[must_use]
pub fn headers_in(identity: &LogIdentity, segment: SegmentId, rows: &[u8]) -> Option<Vec<RecordHeader>> {
    let headers = decode_rows(identity, rows)?;
    let follows = |before: &RecordHeader, after: &RecordHeader| {
        after.previous == before.checksum && after.offset == before.offset + before.record_bytes() as u64
    };
    let is_chain = headers.iter().all(|header| header.segment == segment)
        && headers.first()?.offset.is_multiple_of(identity.segment_bytes)
        && headers.windows(2).all(|pair| follows(&pair[0], &pair[1]));
    is_chain.then_some(headers)
}

/// The header of each row, wherever it says that it lies.
pub(crate) fn decode_rows(identity: &LogIdentity, mut rows: &[u8]) -> Option<Vec<RecordHeader>> {
    let mut headers: Vec<RecordHeader> = Vec::new();
    let mut raw: Header = [0; RECORD_HEADER_BYTES];
    while !rows.is_empty() {
        for word in raw.as_chunks_mut().0 {
            *word = (u64::from_le_bytes(*word) ^ take_difference(&mut rows)?).to_le_bytes();
        }
        headers.push(RecordHeader::decode_listed(identity, &raw)?);
    }
    Some(headers)
}

fn take_difference(rows: &mut &[u8]) -> Option<u64> {
    let mut difference: u64 = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte: u8 = *rows.split_off_first()?;
        difference |= u64::from(byte & !MORE) << shift;
        if byte & MORE == 0 {
            return Some(difference);
        }
    }
    None
}

type Header = [u8; RECORD_HEADER_BYTES];

/// Another byte of the same difference follows.
const MORE: u8 = 0x80;
