//! How much a log surely still takes, and which of its files it no longer uses.

use super::{Log, LogSpace};
use crate::limits::BLOCK_BYTES;
use crate::operation::SegmentId;

impl Log {
    /// Bytes between the begin of the first kept segment and the end of what was appended.
    #[must_use]
    pub fn bytes_used(&self) -> u64 {
        self.planned_through.saturating_sub(self.identity.start_of(self.segments.first()))
    }

    /// Bytes that were appended and are not durable.
    #[must_use]
    pub fn unwritten_bytes(&self) -> u64 {
        self.planned_through - self.durable_through
    }

    /// What [`Log::bytes_used`] may come to by the configuration, if that says; a device without space ends it earlier.
    #[must_use]
    pub fn bytes_max(&self) -> Option<u64> {
        let max = self.config.segments_max.saturating_mul(self.identity.segment_bytes);
        (!self.config.on_demand).then_some(max)
    }

    /// Whether a record of so many bytes, header and padding included, could be written at once.
    #[must_use]
    pub fn space_for(&self, bytes: usize) -> LogSpace {
        let start = self.place(bytes as u64);
        let end = self.identity.segment_of(start + bytes as u64 - 1).next();
        if end <= self.segments.prepared_end() {
            LogSpace::Prepared
        } else if end <= self.segments_limit() {
            LogSpace::Unprepared
        } else {
            LogSpace::None
        }
    }

    /// Whether so many records of at most `record_bytes_max`, which together come to so many bytes, headers and padding
    /// included, surely have their place. Where segments for them can be prepared, that is begun.
    pub fn demand_in_all(&mut self, records: u64, bytes: u64, record_bytes_max: usize) -> LogSpace {
        let end = self.end_with(records, bytes, record_bytes_max);
        if end <= self.segments.prepared_end() {
            LogSpace::Prepared
        } else if end <= self.segments_limit() {
            self.segments.demand(end);
            LogSpace::Unprepared
        } else {
            LogSpace::None
        }
    }

    /// The segment behind the last one that they may reach.
    fn end_with(&self, records: u64, bytes: u64, record_bytes_max: usize) -> SegmentId {
        let segment_bytes = self.identity.segment_bytes;
        let segment = self.identity.segment_of(self.planned_through);
        let rest = self.identity.start_of(segment.next()) - self.planned_through;
        if bytes == 0 {
            return segment;
        }
        if bytes <= rest {
            return segment.next();
        }
        // Of each segment the rest is lost that is smaller than the next record. Two that follow each other take more
        // than one of them has.
        let surely = segment_bytes - (record_bytes_max as u64 - BLOCK_BYTES as u64).min(segment_bytes / 2);
        SegmentId(segment.next().0 + bytes.div_ceil(surely).min(records))
    }

    /// From now on the log may have as many segments as the device has space for.
    pub fn lift_limit(&mut self) {
        self.set_limit(u32::MAX.into());
    }

    /// From now on the log may have so many segments. It keeps those that are prepared.
    pub fn set_limit(&mut self, segments_max: u64) {
        self.config.segments_max = segments_max;
    }

    /// Whether the device had no space for another segment when it was last asked.
    #[must_use]
    pub fn has_no_space(&self) -> bool {
        self.segments.has_no_space()
    }

    /// The first segment that is not prepared.
    #[must_use]
    pub fn prepared_end(&self) -> SegmentId {
        self.segments.prepared_end()
    }

    /// Whether no more segments are prepared until old ones are given up.
    #[must_use]
    pub fn is_at_limit(&self) -> bool {
        self.segments.prepared_end() >= self.segments_limit()
    }

    /// Bytes that stripes must leave free.
    #[must_use]
    pub fn reserve_bytes(&self) -> u64 {
        self.config.reserve_bytes
    }

    /// Bytes of records that still surely fit above the reserve: see [`Log::room_bytes_in_all`]. Below what it is about
    /// to seal, the Usher says `busy`.
    #[must_use]
    pub fn room_bytes(&self, record_bytes_max: usize) -> u64 {
        self.room_bytes_in_all(record_bytes_max).saturating_sub(self.config.reserve_bytes)
    }

    /// Bytes of records, headers and padding included ([`crate::BlockBuffer::record_bytes`]), that still surely fit
    /// prepared space, the reserve included, however they are cut into records of at most `record_bytes_max` bytes.
    #[must_use]
    pub fn room_bytes_in_all(&self, record_bytes_max: usize) -> u64 {
        self.room_bytes_below(self.segments.prepared_end().min(self.segments_limit()), record_bytes_max)
    }

    /// The same when all segments that the log may still have are prepared: what [`Log::append`] surely takes of
    /// records that may use the reserve.
    #[must_use]
    pub fn room_bytes_to_limit(&self, record_bytes_max: usize) -> u64 {
        self.room_bytes_below(self.segments_limit(), record_bytes_max)
    }

    fn room_bytes_below(&self, end: SegmentId, record_bytes_max: usize) -> u64 {
        // A segment's rest smaller than the next record is lost, so each segment surely takes its size less that.
        let waste = record_bytes_max as u64 - BLOCK_BYTES as u64;
        let end = self.identity.start_of(end);
        if self.planned_through >= end {
            return 0;
        }
        let segment = self.identity.segment_of(self.planned_through);
        let rest = self.identity.start_of(segment.next()) - self.planned_through;
        let whole = (end - self.identity.start_of(segment.next())) / self.identity.segment_bytes;
        rest.saturating_sub(waste) + whole * self.identity.segment_bytes.saturating_sub(waste)
    }
}

/// A fence parts the files that may hold old bytes from those that cannot (U14). A recycled segment keeps what it held
/// until that is written over, so the prepared segments count as old, too.
impl Log {
    /// From now on the log recycles none of the files that it has.
    pub fn raise_fence(&mut self) {
        if self.planned_through > 0 {
            self.segments.raise_fence();
        }
    }

    /// The segment to [leave](Log::leave) next on the way to the fence; none once the log is beyond that.
    #[must_use]
    pub fn before_fence(&self) -> Option<SegmentId> {
        let last: SegmentId = self.identity.segment_of(self.planned_through.checked_sub(1)?);
        (last < self.segments.fence()).then_some(last)
    }

    /// Whether it has given up every segment before the fence.
    #[must_use]
    pub fn begins_behind_fence(&self) -> bool {
        self.segments.first() >= self.segments.fence()
    }

    /// A segment before the fence that is given up. The caller deletes its file.
    pub fn poll_discarded(&mut self) -> Option<SegmentId> {
        self.segments.poll_discarded()
    }

    /// A free segment, while those outnumber the ones in use by two or more. The caller has its file deleted.
    pub fn poll_surplus(&mut self) -> Option<SegmentId> {
        self.segments.poll_surplus()
    }
}
