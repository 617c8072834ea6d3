//! Reads the summaries of a shard's runs, and its tables of cold keys.

use alloc::vec::Vec;

use assize_shards::disk::Place;
use assize_shards::{RestoreError, StoredRun, StoredTable};
use assize_wal::recovery::{RecoveredRun, RecoveredTable};
use assize_wal::{BlockBuffer, LogIdentity, RecordLocation, SegmentReader};

use super::ahead::ReadAhead;
use super::reader::{ReadError, checked};
use crate::storage::{location_of, place_of};

/// The disk may fail, and what it gives may be no summary.
pub(super) fn read_run(
    reader: &mut dyn SegmentReader,
    identity: LogIdentity,
    run: &RecoveredRun,
) -> Result<Result<StoredRun, RestoreError>, ReadError> {
    let mut stretch = Stretch::new(reader, identity, run.records.last());
    let read = |place: Place| stretch.payload(location_of(&identity, place));
    let places = run.records.iter().map(|location| place_of(&identity, *location));
    StoredRun::read(run.listed, places.collect(), read)
}

pub(super) fn read_table(
    reader: &mut dyn SegmentReader,
    identity: LogIdentity,
    table: &RecoveredTable,
) -> Option<StoredTable> {
    let mut stretch = Stretch::new(reader, identity, table.pieces.last());
    StoredTable::read(table.pieces.len(), |piece| stretch.payload(table.pieces[piece]).ok())
}

/// Reads records that mostly follow each other in a log.
pub(super) struct Stretch<'a> {
    reader: &'a mut dyn SegmentReader,
    identity: LogIdentity,
    ahead: ReadAhead,
}

impl<'a> Stretch<'a> {
    pub(super) fn new(
        reader: &'a mut dyn SegmentReader,
        identity: LogIdentity,
        last: Option<&RecordLocation>,
    ) -> Stretch<'a> {
        Stretch { reader, identity, ahead: ReadAhead::new(identity.segment_bytes).ending_with(last.copied()) }
    }

    pub(super) fn record(&mut self, location: RecordLocation) -> Result<BlockBuffer, ReadError> {
        checked(self.identity, location, self.ahead.read(self.reader, location).map_err(ReadError::Device)?)
    }

    pub(super) fn payload(&mut self, location: RecordLocation) -> Result<Vec<u8>, ReadError> {
        Ok(self.record(location)?.payload().to_vec())
    }
}
