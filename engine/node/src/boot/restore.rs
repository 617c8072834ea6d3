//! A shard from the records of its part of the checkpoint.

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use assize_domain::DomainRegistry;

use assize_shards::disk::Place;
use assize_shards::{
    KeysAt, NewFilter, PanicGuard, RestoreError, Shard, ShardConfig, ShardRestore, StoredRun, StoredTable,
};
use assize_wal::recovery::{KeysRecord, RecoveredCheckpoint, RecoveredPart, RecoveredRun, RecoveredTable};
use assize_wal::{BLOCK_BYTES, Block, BlockBuffer, LogIdentity, RecordLocation, SegmentReader};
use assize_wire::checkpoint::PartHead;
use zerocopy::IntoBytes;

use super::indexes::{Stretch, bare_run, bare_table, whole_run, whole_table};
use super::late::{BareTable, LateLoad};
use super::loaders::{InTurn, Loaders, load_each};
use super::reader::{ReadError, record};
use crate::storage::{location_of, place_of};

/// A shard that can run.
pub struct Started {
    /// The shard.
    pub shard: Shard,
    /// Reads the index of its old history, if the start has left that on the disk (G46).
    pub late: Option<LateLoad>,
}

/// A shard as the checkpoint has it, or an empty one if there is none. It has its whole index.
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
    let taking = Taking { identity, checkpoint, may_be_late: false };
    Ok(take_up_shard(&mut InTurn(reader), taking, config, domains, guard)?.shard)
}

/// The same for a replica that is to serve soon. These loaders read the indexes that cannot come late (G36).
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
) -> Result<Started, ReadError> {
    take_up_shard(loaders, Taking { identity, checkpoint, may_be_late: true }, config, domains, guard)
}

/// What a shard is taken up from, and how.
struct Taking<'a> {
    identity: LogIdentity,
    checkpoint: Option<&'a RecoveredCheckpoint>,
    may_be_late: bool,
}

fn take_up_shard(
    loaders: &mut dyn Loaders,
    Taking { identity, checkpoint, may_be_late }: Taking<'_>,
    config: ShardConfig,
    domains: Arc<DomainRegistry>,
    guard: Arc<dyn PanicGuard>,
) -> Result<Started, ReadError> {
    let Some(checkpoint) = checkpoint else {
        return Ok(Started { shard: Shard::new(config, domains, guard), late: None });
    };
    let shard = config.shard;
    let slot = checkpoint.at.slot;
    if checkpoint.parts.is_empty() {
        // What was evaluated is to be rebuilt (R3): until then nothing is executed, and the shard only stands there.
        let head = PartHead::empty(slot, shard);
        let restore = ShardRestore::new(config, domains, guard, head, checkpoint.at.time);
        return Ok(Started { shard: restore.finish().map_err(|error| refused(&head, error))?, late: None });
    }
    let part = checkpoint.parts.iter().find(|part| part.head.shard == shard);
    let part = part.ok_or(ReadError::NoPart { slot, shard })?;
    let restore = ShardRestore::new(config, domains, guard, part.head, checkpoint.at.time);
    let mut restoring =
        Restoring { identity, part, restore, may_be_late, bare_runs: Vec::new(), bare_tables: Vec::new() };
    restoring.take_entities(loaders.reader())?;
    restoring.take_runs(loaders)?;
    let filter = restoring.make_filter_and_take_keys(loaders)?;
    let late = restoring.plan_late_load(loaders);
    let mut shard = restoring.restore.finish_with(filter).map_err(|error| refused(&part.head, error))?;
    shard.store.warm_up(|places| blocks_of(loaders, &identity, places));
    Ok(Started { shard, late })
}

/// A shard that takes up its part.
struct Restoring<'a> {
    identity: LogIdentity,
    part: &'a RecoveredPart,
    restore: ShardRestore,
    may_be_late: bool,
    bare_runs: Vec<RecoveredRun>,
    bare_tables: Vec<BareTable>,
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

    /// The atlases come first, because they decide which runs stay bare.
    fn take_runs(&mut self, loaders: &mut dyn Loaders) -> Result<(), ReadError> {
        let Restoring { identity, part, .. } = *self;
        let refuse = |error: RestoreError| refused(&part.head, error);
        let bare = load_each(loaders, &part.runs, |reader, at| bare_run(reader, identity, at), &mut || ());
        let mut runs = Vec::new();
        for (at, run) in part.runs.iter().zip(bare) {
            match run?.map_err(refuse)? {
                atlas if atlas.is_atlas() => self.restore.run(atlas),
                run => runs.push((at, run)),
            }
        }
        let stays_bare = |run: &StoredRun| self.may_be_late && self.restore.takes_bare_run(run);
        let load = |reader: &mut dyn SegmentReader, (at, stays_bare): &(&RecoveredRun, bool)| {
            (!stays_bare).then(|| whole_run(reader, identity, at))
        };
        let wanted: Vec<(&RecoveredRun, bool)> =
            runs.iter().map(|(at, run)| (*at, stays_bare(run))).collect();
        for ((at, bare), whole) in runs.into_iter().zip(load_each(loaders, &wanted, load, &mut || ())) {
            match whole {
                Some(whole) => self.restore.run(whole?.map_err(refuse)?),
                None => {
                    self.restore.run(bare);
                    self.bare_runs.push(at.clone());
                }
            }
        }
        Ok(())
    }

    /// If anything is bare, the shard gets its memos. Those that cannot be read are left out (G47).
    fn plan_late_load(&mut self, loaders: &mut dyn Loaders) -> Option<LateLoad> {
        if self.bare_runs.is_empty() && self.bare_tables.is_empty() {
            return None;
        }
        let Restoring { identity, part, .. } = *self;
        let load = |reader: &mut dyn SegmentReader, memos: &&[RecordLocation]| -> Vec<Vec<u8>> {
            let mut stretch = Stretch::new(reader, identity, memos.last());
            memos.iter().filter_map(|memo| stretch.payload(*memo).ok()).collect()
        };
        let stretches: Vec<&[RecordLocation]> = part.memos.chunks(STRETCH_RECORDS).collect();
        let memos: Vec<Vec<u8>> =
            load_each(loaders, &stretches, load, &mut || ()).into_iter().flatten().collect();
        self.restore.await_late_index(&memos);
        Some(LateLoad {
            shard: part.head.shard,
            identity,
            runs: self.restore.runs(),
            bare_runs: core::mem::take(&mut self.bare_runs),
            bare_tables: core::mem::take(&mut self.bare_tables),
            keys: part.keys.clone(),
        })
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
        let bare = load_each(loaders, &chain, |reader, at| bare_table(reader, identity, at), &mut || ());
        let stays_bare = |table: &StoredTable| self.may_be_late && self.restore.takes_bare_table(table);
        let bare: Vec<Option<StoredTable>> = bare.into_iter().map(|table| table.filter(stays_bare)).collect();
        let load = |reader: &mut dyn SegmentReader, (at, bare): &(&RecoveredTable, Option<StoredTable>)| {
            bare.is_none().then(|| whole_table(reader, identity, at))?
        };
        let tables: Vec<(&RecoveredTable, Option<StoredTable>)> = chain.into_iter().zip(bare).collect();
        let whole = load_each(loaders, &tables, load, &mut || ());
        for ((at, bare), whole) in tables.into_iter().zip(whole) {
            if let Some(maker) = bare.or(whole).and_then(|table| self.restore.table(table)) {
                self.bare_tables.push(BareTable { stored: at.clone(), maker });
            }
        }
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
