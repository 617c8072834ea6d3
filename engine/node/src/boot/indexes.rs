//! Reads the summaries of a shard's runs, and its tables of cold keys: whole, or bare (G46).

use alloc::vec::Vec;

use assize_shards::disk::Place;
use assize_shards::{Places, RestoreError, StoredRun, StoredTable};
use assize_wal::recovery::{RecoveredRun, RecoveredTable};
use assize_wal::{BlockBuffer, LogIdentity, RecordLocation, SegmentReader};

use super::ahead::ReadAhead;
use super::reader::{ReadError, checked, record};
use crate::storage::{location_of, place_of};

/// The disk may fail, and what it gives may be no summary.
pub(super) type ReadRun = Result<Result<StoredRun, RestoreError>, ReadError>;

pub(super) fn whole_run(
    reader: &mut dyn SegmentReader,
    identity: LogIdentity,
    run: &RecoveredRun,
) -> ReadRun {
    let mut stretch = Stretch::new(reader, identity, run.locations().next_back().as_ref());
    let read = |place: Place| stretch.payload(location_of(&identity, place));
    StoredRun::read(run.listed, places_of(&identity, run), read)
}

pub(super) fn bare_run(reader: &mut dyn SegmentReader, identity: LogIdentity, run: &RecoveredRun) -> ReadRun {
    let read = |place: Place| Ok(record(reader, identity, location_of(&identity, place))?.payload().to_vec());
    StoredRun::read_bare(run.listed, places_of(&identity, run), read)
}

pub(super) fn whole_table(
    reader: &mut dyn SegmentReader,
    identity: LogIdentity,
    table: &RecoveredTable,
) -> Option<StoredTable> {
    let mut stretch = Stretch::new(reader, identity, table.pieces.last());
    StoredTable::read(table.pieces.len(), |piece| stretch.payload(table.pieces[piece]).ok())
}

pub(super) fn bare_table(
    reader: &mut dyn SegmentReader,
    identity: LogIdentity,
    table: &RecoveredTable,
) -> Option<StoredTable> {
    let read = |piece: usize| Some(record(reader, identity, table.pieces[piece]).ok()?.payload().to_vec());
    StoredTable::read_bare(table.pieces.len(), read)
}

fn places_of(identity: &LogIdentity, run: &RecoveredRun) -> Places {
    let mut places = Places::default();
    for extent in &run.extents {
        places.push(place_of(identity, extent.first), extent.records as usize);
    }
    places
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
