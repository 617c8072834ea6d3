//! The logs of runs, one for each of the core's shards (G16), and the reads that shards ask for (G3).

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use assize_shards::disk::{DiskRead, Place, RunRecord, Ticket};
use assize_shards::{Grain, PartRuns, Shard};
use assize_wal::{
    BLOCK_BYTES, BlockBuffer, Durable, Entry, Log, LogIdentity, LogSpace, OperationId, RecordLocation,
    SegmentId,
};
use assize_wire::{Incarnation, ShardId};
use zerocopy::IntoBytes;

/// One shard's log of runs, and what is under way there.
pub(crate) struct Shelf {
    pub(crate) log: Log,
    reading: BTreeMap<OperationId, DiskRead>,
    /// Records that are appended and not durable, in order; then those that are read back (G18).
    writing: VecDeque<Appended>,
    checking: BTreeMap<OperationId, (Appended, Place)>,
    /// Where those of parts lie that were read back, or could not be.
    checked_of_parts: Vec<(Appended, Result<Place, Place>)>,
}

/// A record of a run.
#[derive(Clone, Copy)]
struct Appended {
    run: u64,
    ticket: Ticket,
    /// Its run is of a part that comes from elsewhere, and the shard knows nothing of it (G42).
    is_of_part: bool,
}

/// Why the runs of a part cannot be written.
pub(crate) enum ShelfFault {
    Full,
    /// This record cannot be read back.
    Unreadable(RecordLocation),
}

/// The runs that this incarnation stores get ids above this one (G44). Incarnation 0 stores nothing, so its ids are
/// free for the scratch runs of a command that evaluates slots again.
pub(crate) fn run_id_floor(incarnation: Incarnation) -> u64 {
    assert!(incarnation.0 > 0, "G44: incarnation 0 stores no run");
    incarnation.0 << RUNS_OF_AN_INCARNATION_BITS
}

const RUNS_OF_AN_INCARNATION_BITS: u32 = 36;

/// Where a record lies, as a shard says it. `identity` is that of any log of the replica.
#[must_use]
pub fn place_of(identity: &LogIdentity, location: RecordLocation) -> Place {
    Place {
        log: location.log.0,
        offset: identity.start_of(location.segment) + location.offset,
        bytes: location.bytes,
    }
}

/// The other way.
#[must_use]
pub fn location_of(identity: &LogIdentity, place: Place) -> RecordLocation {
    LogIdentity { log: assize_wire::LogId(place.log), ..*identity }.location(place.offset, place.bytes)
}

impl Shelf {
    pub(crate) fn new(log: Log) -> Shelf {
        Shelf {
            log,
            reading: BTreeMap::new(),
            writing: VecDeque::new(),
            checking: BTreeMap::new(),
            checked_of_parts: Vec::new(),
        }
    }

    /// Brings the shard what the disk has done. True if there was anything.
    pub(crate) fn bring(&mut self, shard: &mut Shard) -> bool {
        let mut any: bool = false;
        self.read_durable_back();
        while let Some((id, blocks)) = self.log.poll_blocks() {
            let read: DiskRead = self.reading.remove(&id).expect("only the shard reads blocks here");
            shard.handle_disk_read(&read, blocks.as_deref().ok().map(IntoBytes::as_bytes));
            any = true;
        }
        while let Some((id, record)) = self.log.poll_read() {
            if let Some(read) = self.reading.remove(&id) {
                shard.handle_disk_read(&read, record.as_ref().ok().map(|record| record.buffer.payload()));
            } else if let Some((ticket, place)) = self.note_checked(id, record.is_ok()) {
                shard.store.handle_run_written(ticket, place);
            }
            any = true;
        }
        any
    }

    /// The same where no shard runs, and only a part is written.
    pub(crate) fn bring_without_shard(&mut self) {
        self.read_durable_back();
        while let Some((id, record)) = self.log.poll_read() {
            assert!(self.note_checked(id, record.is_ok()).is_none(), "a shard has written to this log");
        }
    }

    fn read_durable_back(&mut self) {
        while let Some(Durable { entry, location, .. }) = self.log.poll_durable() {
            if let Some(appended) = self.writing.pop_front_if(|_| matches!(entry, Entry::Run { .. })) {
                self.checking
                    .insert(self.log.read(location), (appended, place_of(self.log.identity(), location)));
            }
        }
    }

    /// A record was read back. Returns what the shard is to hear, if the record is its own.
    fn note_checked(&mut self, id: OperationId, is_whole: bool) -> Option<(Ticket, Result<Place, Place>)> {
        let (appended, place) = self.checking.remove(&id)?;
        let place = if is_whole { Ok(place) } else { Err(place) };
        if appended.is_of_part {
            self.checked_of_parts.push((appended, place));
            return None;
        }
        Some((appended.ticket, place))
    }

    /// Tells the runs of a part what was read back, and appends their next records (G42). True if they got on.
    pub(crate) fn write_part(&mut self, shard: ShardId, runs: &mut PartRuns) -> Result<bool, ShelfFault> {
        let mut any = false;
        for (Appended { run, ticket, .. }, place) in self.checked_of_parts.drain(..) {
            if runs.has_run(run) {
                let unreadable = |place| ShelfFault::Unreadable(location_of(self.log.identity(), place));
                runs.handle_written(ticket, place.map_err(unreadable)?);
                any = true;
            }
        }
        while runs.step() {
            any = true;
        }
        while runs.has_record() {
            match self.space_for(0) {
                LogSpace::Prepared => self.append(shard, runs.poll_record().expect("it has one"), true),
                LogSpace::Unprepared => break,
                LogSpace::None => return Err(ShelfFault::Full),
            }
        }
        Ok(any)
    }

    /// Takes what the shard wants read and written. False if changes wait for space that the disk does not have.
    pub(crate) fn take(&mut self, shard: &mut Shard) -> bool {
        while let Some(read) = shard.poll_disk_read() {
            let location: RecordLocation = location_of(self.log.identity(), read.place);
            let id: OperationId = if read.is_record {
                self.log.read(location)
            } else if read.is_suspect {
                self.log.read_suspect(location)
            } else {
                self.log.read_blocks(location)
            };
            self.reading.insert(id, read);
        }
        let has_space: bool = self.write(shard, false, 0);
        // A merge leaves the space that the changes will take (G15).
        if shard.store.has_run_record(true) {
            self.write(shard, true, shard.store.unwritten_row_bytes());
        }
        has_space
    }

    /// Whether the log surely takes so many bytes of rows, and one record more. It prepares what it lacks.
    pub(crate) fn space_for(&mut self, row_bytes: u64) -> LogSpace {
        // Pages are not full, and a summary follows them.
        let record_bytes = Grain::record_pages_max(self.log.identity().segment_bytes) as usize * BLOCK_BYTES;
        let bytes: u64 = row_bytes + row_bytes / 8 + record_bytes as u64;
        self.log.demand_in_all(bytes.div_ceil(record_bytes as u64), bytes, record_bytes)
    }

    /// The first segment with a record that the shard wants, or has not heard of yet.
    pub(crate) fn first_wanted(&self, shard: &Shard) -> Option<SegmentId> {
        let places = self.checking.values().map(|(_, place)| *place).chain(shard.store.first_run_place());
        places.min().map(|place| self.log.identity().segment_of(place.offset))
    }

    fn write(&mut self, shard: &mut Shard, of_merge: bool, spared: u64) -> bool {
        while shard.store.has_run_record(of_merge) {
            match self.space_for(spared) {
                LogSpace::Prepared => {}
                space => return space == LogSpace::Unprepared,
            }
            self.append(shard.id(), shard.store.poll_run_record(of_merge).expect("it has one"), false);
        }
        true
    }

    fn append(&mut self, shard: ShardId, record: RunRecord, is_of_part: bool) {
        let RunRecord { ticket, run, number, flush, payload } = record;
        let mut buffer = BlockBuffer::for_record(payload.len());
        buffer.extend_from_slice(&payload);
        if let Err(full) = self.log.append(Entry::Run { shard, run, number }, buffer) {
            panic!("no space for {:?}, which was looked for before", full.entry);
        }
        self.writing.push_back(Appended { run, ticket, is_of_part });
        if flush {
            self.log.request_flush();
        }
    }
}

const _: () = assert!(
    (Grain::record_pages_max(0) as usize * BLOCK_BYTES) as u64 <= assize_wal::limits::SEGMENT_BYTES_MIN,
    "a record of a run fits every segment"
);
const _: () = assert!(
    assize_shards::disk::BLOCK_BYTES == BLOCK_BYTES
        && assize_shards::disk::HEADER_BYTES == assize_wal::limits::RECORD_HEADER_BYTES,
    "a shard lays its pages out for these records"
);
