//! A shard from the records of its part of the checkpoint.

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use assize_domain::DomainRegistry;

use assize_shards::disk::Place;
use assize_shards::{KeysAt, NewFilter, PanicGuard, RestoreError, Shard, ShardConfig, ShardRestore};
use assize_wal::recovery::{KeysRecord, RecoveredCheckpoint, RecoveredPart, RecoveredTable};
use assize_wal::{BLOCK_BYTES, Block, BlockBuffer, LogIdentity, RecordLocation, SegmentReader};
use assize_wire::checkpoint::PartHead;
use zerocopy::IntoBytes;

use super::indexes::{Stretch, read_run, read_table};
use super::loaders::{InTurn, Loaders, load_each};
use super::reader::{ReadError, record};
use crate::storage::{location_of, place_of};

/// A shard as the checkpoint has it, or an empty one if there is none.
///
/// # Errors
/// [`ReadError`]
pub fn restore_shard(
    reader: &mut dyn SegmentReader,
    identity: LogIdentity,
    checkpoint: Option<&RecoveredCheckpoint>,
    config: ShardConfig,
    domains: Arc<DomainRegistry>,
    guard: Arc<dyn PanicGuard>,
) -> Result<Shard, ReadError> {
    start_shard(&mut InTurn(reader), identity, checkpoint, config, domains, guard)
}

/// The same for a replica that is to serve soon. These loaders read its indexes (G36).
///
/// # Errors
/// [`ReadError`]
pub fn start_shard(
    loaders: &mut dyn Loaders,
    identity: LogIdentity,
    checkpoint: Option<&RecoveredCheckpoint>,
    config: ShardConfig,
    domains: Arc<DomainRegistry>,
    guard: Arc<dyn PanicGuard>,
) -> Result<Shard, ReadError> {
    let Some(checkpoint) = checkpoint else { return Ok(Shard::new(config, domains, guard)) };
    let shard = config.shard;
    let slot = checkpoint.at.slot;
    if checkpoint.parts.is_empty() {
        // What was evaluated is to be rebuilt (R3): until then nothing is executed, and the shard only stands there.
        let head = PartHead::empty(slot, shard);
        let restore = ShardRestore::new(config, domains, guard, head, checkpoint.at.time);
        return restore.finish().map_err(|error| refused(&head, error));
    }
    let part = checkpoint.parts.iter().find(|part| part.head.shard == shard);
    let part = part.ok_or(ReadError::NoPart { slot, shard })?;
    let restore = ShardRestore::new(config, domains, guard, part.head, checkpoint.at.time);
    let mut restoring = Restoring { identity, part, restore };
    restoring.take_entities(loaders.reader())?;
    restoring.take_runs(loaders)?;
    let filter = restoring.make_filter_and_take_keys(loaders)?;
    let mut shard = restoring.restore.finish_with(filter).map_err(|error| refused(&part.head, error))?;
    shard.store.warm_up(|places| blocks_of(loaders, &identity, places));
    Ok(shard)
}

/// A shard that takes up its part.
struct Restoring<'a> {
    identity: LogIdentity,
    part: &'a RecoveredPart,
    restore: ShardRestore,
}

impl Restoring<'_> {
    fn take_entities(&mut self, reader: &mut dyn SegmentReader) -> Result<(), ReadError> {
        for location in &self.part.entities {
            if !self.restore.leaves(place_of(&self.identity, *location)) {
                let entities = record(reader, self.identity, *location)?;
                self.restore.entities(entities.payload()).map_err(|error| refused(&self.part.head, error))?;
            }
        }
        Ok(())
    }

    fn take_runs(&mut self, loaders: &mut dyn Loaders) -> Result<(), ReadError> {
        let Restoring { identity, part, .. } = *self;
        for run in load_each(loaders, &part.runs, |reader, run| read_run(reader, identity, run), &mut || ()) {
            self.restore.run(run?.map_err(|error| refused(&part.head, error))?);
        }
        Ok(())
    }

    /// The filter needs only the CPUs, and the keys need mostly the disk. So both are done at once.
    fn make_filter_and_take_keys(&mut self, loaders: &mut dyn Loaders) -> Result<NewFilter, ReadError> {
        let mut taken = Ok(());
        let filter = NewFilter::make(&self.restore.runs(), |jobs| {
            loaders.compute(jobs, &mut |loaders| {
                self.take_tables(loaders);
                taken = self.take_keys(loaders);
            });
        });
        taken.map(|()| filter)
    }

    /// A table stands for its keys (G20). Where one cannot be read, its keys are, and all behind them.
    fn take_tables(&mut self, loaders: &mut dyn Loaders) {
        let identity = self.identity;
        for keys in &self.part.keys {
            let place = place_of(&identity, keys.location);
            self.restore.keys_at(KeysAt { first: keys.first, next: keys.next, place });
        }
        let mut chain: Vec<&RecoveredTable> = Vec::new();
        for table in self.part.tables.iter().filter(|_| self.restore.wants_tables()) {
            let next_key = chain.last().map_or(self.restore.next_key(), |last| last.next);
            if (table.first..table.next).contains(&next_key) {
                chain.push(table);
            }
        }
        let tables =
            load_each(loaders, &chain, |reader, table| read_table(reader, identity, table), &mut || ());
        tables.into_iter().flatten().for_each(|table| self.restore.table(table));
    }

    /// The keys that no table has. The shard takes up one batch while the loaders read the next.
    fn take_keys(&mut self, loaders: &mut dyn Loaders) -> Result<(), ReadError> {
        let identity = self.identity;
        let known = self.restore.next_key();
        let wanted: Vec<KeysRecord> =
            self.part.keys.iter().filter(|keys| keys.next > known).copied().collect();
        let stretches: Vec<&[KeysRecord]> = wanted.chunks(STRETCH_RECORDS).collect();
        let load = |reader: &mut dyn SegmentReader, records: &&[KeysRecord]| {
            let mut stretch = Stretch::new(reader, identity, records.last().map(|keys| &keys.location));
            records
                .iter()
                .map(|keys| Ok(ReadKeys { at: *keys, buffer: stretch.record(keys.location)? }))
                .collect()
        };
        let mut read: Vec<Result<Vec<ReadKeys>, ReadError>> = Vec::new();
        for batch in stretches.chunks(BATCH_STRETCHES).chain([&[][..]]) {
            let mut taken = Ok(());
            let mut take = || taken = read.drain(..).try_for_each(|keys| take_up(&mut self.restore, &keys?));
            read = load_each(loaders, batch, load, &mut take);
            taken?;
        }
        Ok(())
    }
}

/// The blocks of each place, if all can be read.
fn blocks_of(loaders: &mut dyn Loaders, identity: &LogIdentity, places: &[Place]) -> Option<Vec<Vec<u8>>> {
    let load = |reader: &mut dyn SegmentReader, place: &Place| {
        let RecordLocation { log, segment, offset, bytes } = location_of(identity, *place);
        let mut blocks = vec![Block::ZERO; bytes as usize / BLOCK_BYTES];
        reader.read(log, segment, offset, &mut blocks).ok().map(|()| blocks.as_bytes().to_vec())
    };
    load_each(loaders, places, load, &mut || ()).into_iter().collect()
}

struct ReadKeys {
    at: KeysRecord,
    buffer: BlockBuffer,
}

fn take_up(restore: &mut ShardRestore, records: &[ReadKeys]) -> Result<(), ReadError> {
    for ReadKeys { at, buffer } in records {
        restore.keys(at.first, at.next, buffer.payload()).map_err(|error| refused(restore.head(), error))?;
    }
    Ok(())
}

fn refused(head: &PartHead, error: RestoreError) -> ReadError {
    ReadError::Restore { slot: head.slot, shard: head.shard, error }
}

/// One load reads so many records of keys. Those are about a megabyte.
const STRETCH_RECORDS: usize = 14;

/// A batch has so many loads. Two batches are in memory at once.
const BATCH_STRETCHES: usize = 8;
