//! The segments of one log: which are kept, which are prepared, and which were given up and may become others (L2).
//!
//! A new segment may get zeros before the log uses it, which makes flushes faster (B2, B3):
//!
//! 1. The log fills segment 5; 6 and 7 are ready; zeros are written to 8 while the disk has little else to do.
//! 2. The log goes on to 6. Now it needs 8, and takes it as it is, with or without the rest of its zeros.
//!
//! So the log never waits for zeros, and a disk that is not busy has written all of them by then.
//!
//! Invariants:
//! * `first <= prepared_end`; segments `first .. prepared_end` are on the device, whole;
//! * `free` are on the device, below `first`, each once;
//! * `previous` has each kept segment that a record was written to since recovery read or this log formed one there.

use alloc::collections::{BTreeMap, VecDeque};

use super::counters::Preparations;
use super::start::{LogConfig, LogStart};
use crate::header::LogIdentity;
use crate::operation::{DeviceError, Operation, OperationId, SegmentId, Zeros};

#[derive(Debug)]
pub(super) struct Segments {
    /// The first one that is kept.
    first: SegmentId,
    /// Segments below this one are prepared. Only ever rises.
    prepared_end: SegmentId,
    /// Of the segment at `prepared_end`.
    preparing: Option<Preparation>,
    /// The one that was filled when the log started.
    started_in: SegmentId,
    /// The device said that it has no space for another segment.
    space_exhausted: bool,
    /// It said so of one that was not needed yet, while this one was filled. The log asks again when it needs it.
    no_spare_in: Option<SegmentId>,
    /// Segments below this one are demanded.
    demanded_end: SegmentId,
    /// Given up: their files become the next segments.
    free: VecDeque<SegmentId>,
    /// No file of a segment below this one is used again (U14).
    fence: SegmentId,
    /// The checksum of the record before the first one of a segment.
    previous: BTreeMap<SegmentId, u32>,
    preparations: Preparations,
}

/// A preparation under way.
#[derive(Clone, Copy, Debug)]
pub(super) struct Preparation {
    number: u64,
    pub(super) zeros: Zeros,
    /// The segment that it becomes of.
    pub(super) recycled: Option<SegmentId>,
    /// The log does not wait for more zeros.
    pub(super) handed_over: bool,
}

impl Preparation {
    /// Whether it takes its time.
    fn is_at_leisure(self) -> bool {
        self.zeros == Zeros::AtLeisure && !self.handed_over
    }
}

impl Segments {
    pub(super) fn new(start: &LogStart, started_in: SegmentId) -> Segments {
        Segments {
            first: start.first_segment,
            prepared_end: start.prepared_end,
            preparing: None,
            started_in,
            space_exhausted: false,
            no_spare_in: None,
            demanded_end: SegmentId(0),
            free: start.free.iter().copied().collect(),
            fence: SegmentId(0),
            previous: start.previous.iter().copied().collect(),
            preparations: Preparations::default(),
        }
    }

    pub(super) fn first(&self) -> SegmentId {
        self.first
    }

    pub(super) fn prepared_end(&self) -> SegmentId {
        self.prepared_end
    }

    pub(super) fn preparations(&self) -> Preparations {
        self.preparations
    }

    /// No record goes to this segment or one above it. What is prepared is used, also where an earlier start, which was
    /// allowed more, prepared it: a start that could not append there would have no place for what it must.
    pub(super) fn limit(&self, config: &LogConfig) -> SegmentId {
        match self.space_exhausted {
            true => self.prepared_end,
            false => self.prepared_end.max(SegmentId(self.first.0 + config.segments_max)),
        }
    }

    /// Segments below this one are needed.
    pub(super) fn demand(&mut self, end: SegmentId) {
        self.demanded_end = self.demanded_end.max(end);
    }

    /// Whether the device said that it has no space for another segment.
    pub(super) fn has_no_space(&self) -> bool {
        self.space_exhausted
    }

    /// Asks the device again, if it had no space.
    pub(super) fn retry_space(&mut self) {
        self.space_exhausted = false;
        self.no_spare_in = None;
    }

    /// Whether a segment is needed that is not prepared, or being prepared without leisure: somebody may wait for it.
    pub(super) fn is_waited_for(&self, config: &LogConfig, filled: SegmentId) -> bool {
        self.preparing.is_some_and(|preparing| !preparing.is_at_leisure())
            || self.prepared_end < self.needed_end(config, filled).min(self.limit(config))
    }

    /// Segments below this one are needed, `filled` being the last one in which something is planned (B2).
    fn needed_end(&self, config: &LogConfig, filled: SegmentId) -> SegmentId {
        if config.on_demand {
            return self.demanded_end;
        }
        // Allocating takes no time worth waiting for. But a log that has just started has use for zeros, and time: it
        // may be long until it is on to the next segment.
        let moved_on = filled > self.started_in || !config.zeros_ahead;
        let ahead = if moved_on { config.prepare_ahead } else { 0 };
        SegmentId(filled.0 + 1 + ahead).max(self.demanded_end)
    }

    /// Segments below this one are wanted, if there is time.
    fn wanted_end(&self, config: &LogConfig, filled: SegmentId) -> SegmentId {
        let needed = self.needed_end(config, filled);
        if config.on_demand || !config.zeros_ahead || self.no_spare_in == Some(filled) {
            return needed;
        }
        needed.max(SegmentId(filled.0 + 1 + config.prepare_ahead + SPARES))
    }

    /// The next thing that the device is to do about segments. `number` names a preparation that is new.
    pub(super) fn poll_operation(
        &mut self,
        config: &LogConfig,
        identity: &LogIdentity,
        filled: SegmentId,
        number: impl FnOnce() -> u64,
    ) -> Option<Operation> {
        let id = |number| OperationId { log: identity.log, number };
        let is_needed = self.prepared_end < self.needed_end(config, filled);
        if let Some(preparing) = &mut self.preparing {
            if !is_needed || !preparing.is_at_leisure() {
                return None;
            }
            preparing.handed_over = true;
            return Some(Operation::HandOver { id: id(preparing.number) });
        }
        if self.prepared_end >= self.wanted_end(config, filled).min(self.limit(config)) {
            return None;
        }
        let zeros = match (config.zeros_ahead, is_needed) {
            (false, _) => Zeros::None,
            // The first segment of a new log: clients have not come yet (B9).
            (true, true) if self.prepared_end == SegmentId(0) => Zeros::AtOnce,
            (true, true) => Zeros::None,
            (true, false) => Zeros::AtLeisure,
        };
        let number = number();
        let recycled = self.free.pop_front_if(|free| *free >= self.fence);
        self.preparing = Some(Preparation { number, zeros, recycled, handed_over: false });
        let (segment, bytes) = (self.prepared_end, identity.segment_bytes);
        Some(Operation::PrepareSegment { id: id(number), segment, bytes, recycled, zeros })
    }

    /// Takes in the completion of a preparation, if it is one. `Err` hands back an error that stops the log.
    pub(super) fn handle_completion(
        &mut self,
        number: u64,
        result: &Result<(), DeviceError>,
        filled: SegmentId,
        stranded: impl FnOnce(SegmentId) -> bool,
    ) -> Option<Result<(), DeviceError>> {
        let preparing = self.preparing.filter(|preparing| preparing.number == number)?;
        self.preparing = None;
        if let (Err(DeviceError::NoSpace { .. }), Some(recycled)) = (result, preparing.recycled) {
            // It is still there, and the next attempt begins with it.
            self.free.push_front(recycled);
        }
        Some(match result {
            Ok(()) => {
                self.prepared_end = self.prepared_end.next();
                self.preparations.note(&preparing);
                Ok(())
            }
            // A disk without space for a spare is not full yet (B10).
            Err(DeviceError::NoSpace { .. }) if preparing.is_at_leisure() => {
                self.no_spare_in = Some(filled);
                Ok(())
            }
            Err(DeviceError::NoSpace { place }) => self.handle_no_space(place, stranded(self.prepared_end)),
            Err(error) => Err(error.clone()),
        })
    }

    /// No space for another segment is not a failed write: the log is full and says so, until it is given segments
    /// back. Only records that already have their place in a segment that will never be cannot be kept.
    fn handle_no_space(&mut self, place: &str, stranded: bool) -> Result<(), DeviceError> {
        self.space_exhausted = true;
        if stranded { Err(DeviceError::NoSpace { place: place.into() }) } else { Ok(()) }
    }

    /// The first record of a segment follows one with this checksum.
    pub(super) fn begin(&mut self, segment: SegmentId, previous: u32) {
        self.previous.insert(segment, previous);
    }

    /// The checksum of the record before the first one of a segment, if that one is written.
    pub(super) fn previous(&self, segment: SegmentId) -> Option<u32> {
        self.previous.get(&segment).copied()
    }

    /// Gives up the segments below `first`.
    pub(super) fn release(&mut self, first: SegmentId) {
        for segment in self.first.0..first.0 {
            self.free.push_back(SegmentId(segment));
        }
        self.first = self.first.max(first);
        self.previous = self.previous.split_off(&self.first);
        if !self.free.is_empty() {
            self.retry_space();
        }
    }

    /// Puts the fence behind every file that may hold old bytes.
    pub(super) fn raise_fence(&mut self) {
        self.fence = SegmentId(self.prepared_end.0 + u64::from(self.preparing.is_some()));
    }

    pub(super) fn fence(&self) -> SegmentId {
        self.fence
    }

    pub(super) fn poll_discarded(&mut self) -> Option<SegmentId> {
        self.free.pop_front_if(|free| *free < self.fence)
    }

    /// As many free segments stay as are in use, and one more. So a full disk still has room for the next checkpoint.
    pub(super) fn poll_surplus(&mut self) -> Option<SegmentId> {
        let in_use = self.prepared_end.0 - self.first.0;
        let has_surplus = self.free.len() as u64 > in_use + 1;
        self.free.pop_front_if(|_| has_surplus)
    }

    /// Panics when a promise at the head of this file is broken.
    pub(super) fn check_invariants(&self, identity: &LogIdentity) {
        let log = identity.log;
        assert!(self.first <= self.prepared_end, "log {log}: {} <= {}", self.first, self.prepared_end);
        assert!(self.free.iter().all(|free| *free < self.first), "log {log}: {:?} are given up", self.free);
        assert!(self.previous.keys().all(|segment| *segment >= self.first), "log {log} keeps too much");
    }
}

/// Segments under preparation beyond those that a log needs, so that there is time for their zeros.
const SPARES: u64 = 1;
