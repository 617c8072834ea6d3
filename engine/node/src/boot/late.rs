//! Reads the late index of a shard that already runs (G46). The shard keeps the segments of its bare runs meanwhile.

use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_shards::disk::{Damage, Place};
use assize_shards::{LateIndex, Snapshot, StoredRun, StoredTable, TableMaker};
use assize_wal::recovery::{KeysRecord, RecoveredRun, RecoveredTable};
use assize_wal::{LogIdentity, RecordLocation, SegmentReader};
use assize_wire::ShardId;
use assize_wire::checkpoint::SAVED_KEY_BYTES;

use super::indexes::{Stretch, whole_run, whole_table};
use super::loaders::{Loaders, load_each};
use super::reader::ReadError;
use crate::messages::CoreMessage;
use crate::storage::place_of;

/// What a start has left bare, and where all of that lies.
pub struct LateLoad {
    pub(super) shard: ShardId,
    pub(super) identity: LogIdentity,
    /// As the shard has taken them up.
    pub(super) runs: Snapshot,
    pub(super) bare_runs: Vec<RecoveredRun>,
    pub(super) bare_tables: Vec<BareTable>,
    pub(super) keys: Vec<KeysRecord>,
}

pub(super) struct BareTable {
    pub(super) stored: RecoveredTable,
    pub(super) maker: TableMaker,
}

impl LateLoad {
    /// Whose it is.
    #[must_use]
    pub fn shard(&self) -> ShardId {
        self.shard
    }

    /// How many runs are bare.
    #[must_use]
    pub fn bare_runs(&self) -> usize {
        self.bare_runs.len()
    }

    /// How many tables are.
    #[must_use]
    pub fn bare_tables(&self) -> usize {
        self.bare_tables.len()
    }

    /// Reads it all. Returns the message for the shard's core.
    pub fn run(&self, loaders: &mut dyn Loaders) -> CoreMessage {
        CoreMessage::LateIndex { shard: self.shard, index: self.read(loaders).map(Arc::new) }
    }

    fn read(&self, loaders: &mut dyn Loaders) -> Result<LateIndex, Damage> {
        let runs = load_each(loaders, &self.bare_runs, |reader, run| self.read_run(reader, run), &mut || ());
        let runs: Vec<StoredRun> = runs.into_iter().collect::<Result<_, _>>()?;
        let mut tables = Vec::new();
        // The filter needs only the CPUs, and the tables need mostly the disk.
        let mut index = LateIndex::new(&self.runs, runs, |jobs| {
            loaders.compute(jobs, &mut |loaders| {
                let read = |reader: &mut dyn SegmentReader, table: &BareTable| self.read_table(reader, table);
                tables = load_each(loaders, &self.bare_tables, read, &mut || ());
            });
        });
        for table in tables {
            match table {
                Ok(table) => index.tables.push(table),
                Err(place) => index.unreadable = Some(place),
            }
        }
        Ok(index)
    }

    fn read_run(&self, reader: &mut dyn SegmentReader, run: &RecoveredRun) -> Result<StoredRun, Damage> {
        let location: RecordLocation = match whole_run(reader, self.identity, run) {
            Ok(Ok(run)) => return Ok(run),
            Err(ReadError::Changed(location)) => location,
            _ => run.locations().nth(run.listed.page_records as usize).expect("a run has a summary"),
        };
        Err(Damage::Disk(place_of(&self.identity, location)))
    }

    /// A table stands for its keys (G20). Where it cannot be read, they are.
    fn read_table(&self, reader: &mut dyn SegmentReader, table: &BareTable) -> Result<StoredTable, Place> {
        let BareTable { stored, maker } = table;
        if let Some(whole) = whole_table(reader, self.identity, stored).filter(|whole| maker.accepts(whole)) {
            return Ok(whole);
        }
        let mut stretch = Stretch::new(reader, self.identity, None);
        maker.make(|number| {
            let keys = self.keys[self.keys.partition_point(|keys| keys.next <= number)];
            let is_whole = |payload: &Vec<u8>| payload.len() as u64 == (keys.next - keys.first) * KEY_BYTES;
            let payload = stretch.payload(keys.location).ok().filter(is_whole);
            let mut payload = payload.ok_or(place_of(&self.identity, keys.location))?;
            Ok(payload.split_off(((number - keys.first) * KEY_BYTES) as usize))
        })
    }
}

const KEY_BYTES: u64 = SAVED_KEY_BYTES as u64;
