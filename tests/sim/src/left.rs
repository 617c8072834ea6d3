//! What a crash would leave on the disk now, read as a start reads it.

use std::collections::BTreeMap;

use assize_node::boot::{recover_by, scan_at_start};
use assize_wal::log::check_record;
use assize_wal::memory::{MemoryDevice, Random};
use assize_wal::recovery::{
    AcceptRead, Recovered, RecoveredPart, RecoveredSlot, RecoveryError, flush_logs, judge, recover,
};
use assize_wal::superblock::{Superblock, find};
use assize_wal::{
    BLOCK_BYTES, Block, BlockBuffer, OutcomeIndex, RecordHeader, RecordLocation, SegmentReader,
};
use assize_wire::accept::Accept;
use assize_wire::checkpoint::{ENTITY_HEAD_BYTES, SavedEntity};
use assize_wire::manifest::Ordered;
use assize_wire::{LogId, ShardId, Slot, StreamTime};
use zerocopy::IntoBytes;

use crate::modules::model::{States, is_of_modules};
use crate::replica::Replica;
use crate::shape::Shape;

/// A slot of the log: its manifest and its stripes' bytes.
pub struct LoggedSlot {
    /// The manifest and its hash.
    pub ordered: Ordered,
    /// As the manifest names them.
    pub stripes: Vec<(ShardId, Vec<u8>)>,
}

/// What a start after a crash would find.
pub struct Left {
    /// The checkpoint that it begins from.
    pub checkpoint: LeftCheckpoint,
    /// The slots above it, without a gap.
    pub log: Vec<LoggedSlot>,
}

/// What a start begins from.
#[derive(Default)]
pub struct LeftCheckpoint {
    /// The slot of the active checkpoint, 0 if there is none.
    pub slot: Slot,
    /// Its stream time.
    pub time: StreamTime,
    /// The balances in it.
    pub balances: BTreeMap<u128, u64>,
    /// The catalog in it, and the entities of modules.
    pub(crate) modules: States,
    /// The entities of the domain with calls.
    pub(crate) payouts: crate::calls::model::States,
    /// By id, the stored bytes of each failed event.
    pub(crate) failed: BTreeMap<u64, Vec<u8>>,
    /// Where stored outcomes lie.
    pub outcomes: OutcomeIndex,
}

impl LeftCheckpoint {
    /// What recovery found of it.
    pub(crate) fn of(shape: &Shape, device: &mut MemoryDevice, recovered: &Recovered) -> LeftCheckpoint {
        let mut left = LeftCheckpoint { outcomes: recovered.outcomes.clone(), ..LeftCheckpoint::default() };
        let Some(checkpoint) = &recovered.checkpoint else { return left };
        (left.slot, left.time) = (checkpoint.at.slot, checkpoint.at.time);
        for entities in checkpoint.parts.iter().flat_map(|part| entities_of(shape, device, part)) {
            let mut rest = &entities[..];
            while !rest.is_empty() {
                let (entity, _, after) = SavedEntity::parse(rest).unwrap();
                rest = after;
                if entity.domain == assize_wire::version::ENGINE {
                    if entity.id.0 >> 120 == 1 {
                        left.failed.entry(entity.id.0 as u64).or_default().extend(entity.state);
                    }
                    continue;
                }
                if crate::calls::is_of_payouts(entity.domain) {
                    left.payouts.insert(entity.id, entity.state.to_vec());
                    continue;
                }
                if is_of_modules(entity.domain) {
                    let twice = left.modules.insert((entity.domain, entity.id.0), entity.state.to_vec());
                    assert_eq!(twice, None, "[checkpoint] entity {} is there twice", entity.id);
                    continue;
                }
                let balance = crate::reaching_bank::number_of(entity.id.0, entity.state);
                let twice = left.balances.insert(entity.id.0, balance);
                assert_eq!(twice, None, "[checkpoint] account {} is there twice", entity.id);
            }
        }
        left
    }
}

impl Replica {
    /// What a start after a crash would find now.
    pub fn left_after_crash(&self, seed: u64) -> Left {
        let mut device = self.disk.device.clone();
        device.crash(seed);
        self.disk.journals.clone().drain(&mut device, Random(seed));
        let copies = [0, 1].map(|copy| device.read_superblock(copy).unwrap());
        let superblock = find(copies).unwrap().superblock;
        let recovered = match recover_logs(&mut device, &superblock, self.shape.replicas) {
            Ok(recovered) => recovered,
            Err(refused) => panic!("[durability] a start would be refused: {refused}"),
        };
        let checkpoint = LeftCheckpoint::of(&self.shape, &mut device, &recovered);
        let stripe = |device: &mut MemoryDevice, shard, location: RecordLocation| {
            assize_wal::follow::read_record(device, self.shape.identity(location.log), location)
                .unwrap()
                .into_part(Some(shard))
                .payload()
                .to_vec()
        };
        let logged = |slot: &RecoveredSlot| {
            let manifest = Accept::parse(&slot.payload).unwrap().manifest;
            let stripes = slot.stripes.iter();
            let stripes =
                stripes.map(|(id, location)| (id.shard, stripe(&mut device, id.shard, *location))).collect();
            LoggedSlot { ordered: Ordered { manifest, hash: slot.manifest }, stripes }
        };
        Left { checkpoint, log: recovered.accepted.iter().map(logged).collect() }
    }

    /// Panics unless the rows on its disk fit what its shards have in memory.
    pub(crate) fn check_rows(&mut self) {
        let mut read = |place| {
            let RecordLocation { log, segment, offset, bytes } =
                assize_node::location_of(&self.shape.identity(LogId(0)), place);
            let mut blocks = vec![Block::ZERO; bytes as usize / BLOCK_BYTES];
            self.disk.device.read(log, segment, offset, &mut blocks).ok().map(|()| blocks.as_bytes().to_vec())
        };
        self.cores.iter().for_each(|core| core.check_rows(&mut read));
    }

    /// The slots above the checkpoint that a start after a crash would find now.
    pub fn log_after_crash(&self, seed: u64) -> Vec<LoggedSlot> {
        self.left_after_crash(seed).log
    }

    /// The highest accepted-through mark in the records of a log.
    pub fn highest_mark(&self, log: LogId) -> Slot {
        let mut device = self.disk.device.clone();
        let identity = self.shape.identity(log);
        let mut highest = Slot::ZERO;
        for (segment, bytes) in device.segments(log).unwrap() {
            for offset in (0..bytes).step_by(BLOCK_BYTES) {
                let mut block = [Block::ZERO];
                device.read(log, segment, offset, &mut block).unwrap();
                let logical = identity.start_of(segment) + offset;
                if let Ok(header) = RecordHeader::decode(&identity, logical, &block[0].0) {
                    highest = highest.max(header.mark.slot);
                }
            }
        }
        highest
    }
}

/// Recovers the logs that a reader finds, of a cluster of so many replicas.
///
/// # Errors
/// As [`recover`].
pub fn recover_logs(
    reader: &mut dyn SegmentReader,
    superblock: &Superblock,
    replicas: u8,
) -> Result<Recovered, RecoveryError> {
    recover_by(replicas, superblock, |peers| recover(reader, superblock, &mut AcceptRead::parse, peers))
}

/// The entities of a part, in pieces: those of its records, and the newest rows of its runs.
fn entities_of(shape: &Shape, device: &mut MemoryDevice, part: &RecoveredPart) -> Vec<Vec<u8>> {
    let mut all: Vec<Vec<u8>> =
        part.entities.iter().map(|location| read(shape, device, *location).payload().to_vec()).collect();
    // Pages are read without their summaries, so that a wrong summary hides nothing from the checker.
    let mut rows: BTreeMap<Vec<u8>, Option<Vec<u8>>> = BTreeMap::new();
    for location in
        part.runs.iter().flat_map(|run| run.records.iter().copied().take(run.listed.page_records as usize))
    {
        for page in read(shape, device, location).payload().chunks(BLOCK_BYTES) {
            let mut rest: &[u8] = &page[2..][..u16::from_le_bytes([page[0], page[1]]).into()];
            while let Some(length) = rest.get(ENTITY_HEAD_BYTES - 1).copied() {
                let state_bytes: usize = match length {
                    TOMBSTONE => 0,
                    253 => {
                        2 + usize::from(u16::from_le_bytes([
                            rest[ENTITY_HEAD_BYTES],
                            rest[ENTITY_HEAD_BYTES + 1],
                        ]))
                    }
                    _ => length.into(),
                };
                let row: &[u8] = rest.split_off(..ENTITY_HEAD_BYTES + state_bytes).expect("a whole row");
                rows.insert(
                    row[..ENTITY_HEAD_BYTES - 1].to_vec(),
                    (length != TOMBSTONE).then(|| row.to_vec()),
                );
            }
        }
    }
    all.extend(rows.into_values().flatten());
    all
}

/// In place of a row's length.
const TOMBSTONE: u8 = 254;

/// The same as a start does it, which reads only the contents of old segments (G20).
///
/// # Errors
/// As [`recover`].
pub fn recover_at_start(
    reader: &mut dyn SegmentReader,
    superblock: &Superblock,
    replicas: u8,
) -> Result<Recovered, RecoveryError> {
    recover_by(replicas, superblock, |peers| {
        let logs = flush_logs(reader, superblock)?;
        let scans = logs.into_iter().map(|log| scan_at_start(reader, superblock, log, peers));
        judge(scans.collect::<Result<_, _>>()?, superblock, &mut AcceptRead::parse, peers)
    })
}

/// Reads a record that is whole.
pub(crate) fn read(shape: &Shape, device: &mut MemoryDevice, location: RecordLocation) -> BlockBuffer {
    let mut blocks = vec![Block::ZERO; location.bytes as usize / BLOCK_BYTES];
    device.read(location.log, location.segment, location.offset, &mut blocks).unwrap();
    let identity = shape.identity(location.log);
    check_record(&identity, identity.start_of(location.segment) + location.offset, blocks).unwrap().buffer
}
