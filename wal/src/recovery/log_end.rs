//! The place where a log's chain breaks, for a replica without a peer that could say what stood there.
//!
//! One wrong bit is corrected, and the chain goes on (E24). That also completes a torn write which lacks one bit. It
//! does no harm: a crash may as well have kept all of that write.
//!
//! Whatever else follows the last whole record is cut off, and the operator hears of it (E25). A crash keeps or drops
//! each sector as a whole. So it leaves no half header, and in a fresh segment it leaves blank sectors. Other damage is
//! decay, or a torn write over the old bytes of a reused segment: no start can tell those two apart.

use alloc::vec;
use alloc::vec::Vec;

use assize_wire::accept::{ACCEPT_HEADER_BYTES, Accept};
use assize_wire::{Hash, Incarnation, Slot};
use xxhash_rust::xxh3::xxh3_64;
use zerocopy::IntoBytes;

use super::scan::{LogScan, ScannedRecord, Scanner};
use crate::block::Block;
use crate::enclosed::Enclosed;
use crate::header::{Entry, PAYLOAD_BYTES_AT, RecordHeader, RecordLocation};
use crate::limits::{BLOCK_BYTES, RECORD_HEADER_BYTES, SECTOR_BYTES};
use crate::operation::SegmentId;
use crate::salvage::suspect_bit;

/// A record that has one wrong bit on the disk. A start must write it again before it records its cuts.
#[derive(Clone, Debug)]
pub struct Corrected {
    /// Where it lies.
    pub location: RecordLocation,
    /// What belongs there.
    pub blocks: Vec<Block>,
}

/// What was written behind the last record of a log's chain.
#[derive(Clone, Debug)]
pub struct BrokenEnd {
    /// Its records, whole or not, in log order. There is at least one.
    pub records: Vec<RecordLocation>,
    /// It looks as a crash leaves a write that was never answered.
    pub looks_torn: bool,
    /// The highest slot whose accept may be among them.
    pub(super) accepts_through: Slot,
}

/// One of those records.
struct Remnant {
    location: RecordLocation,
    looks_torn: bool,
    /// The highest slot that it may accept, if it may be an accept.
    accepts: Option<Slot>,
}

impl Scanner<'_> {
    /// The next record of the chain, if one corrected bit makes it whole.
    pub(super) fn corrected_record(
        &mut self,
        scan: &mut LogScan,
        incarnation: Incarnation,
    ) -> Option<ScannedRecord> {
        for offset in self.places_at(scan.end.offset) {
            let Some((record, blocks)) = self.corrected_at(offset) else { continue };
            if record.header.previous == scan.end.checksum
                && record.header.incarnation >= self.least_incarnation(offset, incarnation)
            {
                scan.corrected.push(Corrected { location: record.location, blocks });
                return Some(record);
            }
        }
        None
    }

    /// A record that does not fit the rest of its segment begins the next one.
    fn places_at(&self, offset: u64) -> impl Iterator<Item = u64> + use<> {
        let next_segment = offset.next_multiple_of(self.window.identity.segment_bytes);
        core::iter::once(offset).chain((offset < next_segment).then_some(next_segment))
    }

    fn corrected_at(&mut self, offset: u64) -> Option<(ScannedRecord, Vec<Block>)> {
        let identity = self.window.identity;
        let head: [u8; RECORD_HEADER_BYTES] = *self.bytes_at(offset, BLOCK_BYTES)?.first_chunk()?;
        if !RecordHeader::was_written_at(&identity, offset, &head) {
            return None;
        }
        let claimed = self.bytes_at(offset, RecordHeader::claimed_bytes(&head));
        let suspect = claimed.and_then(|record| suspect_bit(&identity, record));
        // The checksum cannot point at a bit of the length, which says what the checksum covers.
        let of_length = 8 * PAYLOAD_BYTES_AT..8 * PAYLOAD_BYTES_AT + 32;
        suspect.into_iter().chain(of_length).find_map(|bit| {
            let mut head = head;
            turn(&mut head, bit);
            let header = RecordHeader::decode(&identity, offset, &head).ok()?;
            let mut blocks = vec![Block::ZERO; header.record_bytes() / BLOCK_BYTES];
            let bytes: &mut [u8] = blocks.as_mut_slice().as_mut_bytes();
            bytes.copy_from_slice(self.bytes_at(offset, header.record_bytes())?);
            turn(bytes, bit);
            header.check(&identity, bytes).ok()?;
            let record = ScannedRecord::of_bytes(&identity, header, bytes).ok()?;
            is_confirmed(&record, bytes).then_some((record, blocks))
        })
    }

    /// What follows the chain's end, up to the first record that may be an accept.
    pub(super) fn broken_end(&mut self, scan: &LogScan) -> Option<BrokenEnd> {
        let mut records = Vec::new();
        let mut looks_torn = None;
        let mut accepts = None;
        let mut offset = scan.end.offset;
        while accepts.is_none()
            && let Some(remnant) = self.places_at(offset).find_map(|at| self.remnant_at(scan, at))
        {
            let RecordLocation { segment, offset: within, bytes, .. } = remnant.location;
            offset = scan.identity.start_of(segment) + within + u64::from(bytes);
            records.push(remnant.location);
            looks_torn.get_or_insert(remnant.looks_torn);
            accepts = remnant.accepts;
        }
        let mut end = BrokenEnd {
            records,
            looks_torn: looks_torn.unwrap_or(true),
            accepts_through: accepts.unwrap_or_default(),
        };
        scan.beyond.iter().for_each(|record| end.add_whole(record));
        (!end.records.is_empty()).then_some(end)
    }

    fn remnant_at(&mut self, scan: &LogScan, offset: u64) -> Option<Remnant> {
        let identity = scan.identity;
        let sector: [u8; SECTOR_BYTES] = *self.bytes_at(offset, BLOCK_BYTES)?.first_chunk()?;
        let Ok(header) = RecordHeader::decode(&identity, offset, &sector) else {
            let has_header = RecordHeader::was_written_at(&identity, offset, &sector);
            // A log that has given up no segment has old bytes only from writes that an earlier start cut off.
            let is_fresh = scan.first_segment == SegmentId(0);
            let was_cut = scan.cut.is_none_or(|cut| cut.incarnation > Incarnation(1));
            let was_written = sector.iter().filter(|byte| **byte != 0).count() >= HEADER_BYTES_SET_MIN;
            return (was_written && (has_header || is_fresh)).then_some(Remnant {
                location: identity.location(offset, BLOCK_BYTES as u32),
                looks_torn: !has_header && was_cut,
                accepts: Some(ANY_SLOT),
            });
        };
        // Its incarnation may be the damaged field, so its link to the chain counts, too.
        let has_grown = scan.cut.is_none_or(|cut| cut.offset < scan.end.offset);
        let is_linked = has_grown && header.previous == scan.end.checksum;
        let is_void = header.incarnation < self.least_incarnation(offset, Incarnation(0));
        let bytes = self.bytes_at(offset, header.record_bytes())?;
        let is_whole = header.check(&identity, bytes).is_ok();
        if is_void && (is_whole || !is_linked) {
            return None;
        }
        let written = &bytes[..RECORD_HEADER_BYTES + header.payload_bytes as usize];
        let lacks_sector =
            written.chunks(SECTOR_BYTES).any(|part| part.len() >= BLANK_BYTES_MIN && is_blank(part));
        let accepts = match header.entry {
            Entry::Accept { slot, .. } if is_whole => Some(slot),
            Entry::Accept { .. } => Some(ANY_SLOT),
            _ => (header.packed && !is_whole).then_some(ANY_SLOT),
        };
        let location = identity.location(offset, header.record_bytes() as u32);
        let is_torn = lacks_sector && !has_wrong_length(scan, &header, &written[RECORD_HEADER_BYTES..]);
        Some(Remnant { location, looks_torn: is_whole || is_torn, accepts })
    }
}

impl BrokenEnd {
    fn add_whole(&mut self, record: &ScannedRecord) {
        if self.records.last().is_none_or(|last| *last < record.location) {
            self.records.push(record.location);
        }
        if let Entry::Accept { slot, .. } = record.header.entry {
            self.accepts_through = self.accepts_through.max(slot);
        }
    }
}

/// Whether a manifest contradicts the length in a header. One that has grown makes the padding look like blank sectors.
fn has_wrong_length(scan: &LogScan, header: &RecordHeader, payload: &[u8]) -> bool {
    let Entry::Stripe(id) = header.entry else {
        let has_manifest = Enclosed::accept_in(payload).is_some_and(|accept| Accept::parse(accept).is_ok());
        return header.encloses() && has_manifest && Enclosed::parse(payload).is_none();
    };
    let accepts = scan.beyond.iter().filter_map(|record| Accept::parse(&record.payload).ok());
    let mut named = accepts.flat_map(|accept| accept.manifest.stripes);
    named.any(|stripe| stripe.id == id && stripe.bytes != header.payload_bytes)
}

/// E8: whether a second check confirms the bytes of a corrected record. The hashes of stripes are checked already.
fn is_confirmed(record: &ScannedRecord, bytes: &[u8]) -> bool {
    let (payload, padding) = bytes[RECORD_HEADER_BYTES..].split_at(record.header.payload_bytes as usize);
    let is_payload_right = match record.header.entry {
        Entry::Stripe(_) => true,
        Entry::Accept { manifest, .. } => {
            record.payload.get(ACCEPT_HEADER_BYTES..).map(Hash::of) == Some(manifest)
        }
        _ => payload.is_empty() || record.header.digest == xxh3_64(payload),
    };
    is_payload_right && is_blank(padding)
}

/// Turns a bit over, unless it lies behind these bytes.
fn turn(bytes: &mut [u8], bit: usize) {
    if let Some(byte) = bytes.get_mut(bit / 8) {
        *byte ^= 1 << (bit % 8);
    }
}

fn is_blank(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}

/// A damaged accept may be of any slot.
const ANY_SLOT: Slot = Slot(u64::MAX);

/// Each header has more bytes that are not zero. Fewer are decay of a sector that was never written.
const HEADER_BYTES_SET_MIN: usize = 12;

/// A payload may end with a few zeros of its own, so fewer than these do not show a torn write.
const BLANK_BYTES_MIN: usize = 32;
