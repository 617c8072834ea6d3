//! The directory that a restored replica starts from: the outcomes and the states of a backup, written anew as those of
//! another cluster.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use assize_device::{DataDirectory, DurabilityMode, RingDevice};
use assize_node::agreed::Agreed;
use assize_node::archive::LogTip;
use assize_node::retrace::Retrace;
use assize_node::{Founded, Founding};
use assize_shards::Published;
use assize_shards::limits::ENTITY_CAPACITY_MAX;
use assize_wal::LogIdentity;
use assize_wal::recovery::Recovered;
use assize_wal::superblock::{Superblock, SuperblockStore};
use assize_wire::annex::Annex;
use assize_wire::limits::PEER_PART_BYTES_MAX;
use assize_wire::peer::{Generation, Generations};
use assize_wire::published_stripe::PublishedStripe;
use assize_wire::{Ballot, EngineVersion, Hash, LogId, ReplicaId, ShardId, Slot, StreamTime};

use super::BackupError;
use super::progress::Doing;
use super::source::Source;
use super::sweeps::{Offline, Released};
use super::undo::{NextSlot, Undo};
use crate::exit::Ended;
use crate::stopped::Replica;

/// Who the restored replica is.
#[derive(Debug)]
pub(super) struct Identity<'a> {
    /// With another number of shards its capacities rise where a shard needs that.
    pub(super) agreed: &'a mut Agreed,
    pub(super) replica: ReplicaId,
    pub(super) record_key: u128,
    /// Its cluster skips the slots through this one.
    pub(super) goes_on_after: Slot,
}

/// Writes it into `into`, with everything that the source has and all that an undo keeps. Returns the digest of the
/// states at the end of that history. `progress` is told how far it is.
pub(super) fn write(
    source: &Source,
    undo: Option<&mut Undo>,
    released: &mut Released,
    states: &mut Retrace,
    who: Identity<'_>,
    into: &Path,
    progress: &mut dyn FnMut(Doing, u64, u64) -> Result<(), Ended>,
) -> Result<Hash, Ended> {
    let (Source { backup, recovered, .. }, to) = (source, source.tip.slot);
    let directory = DataDirectory::open(into, true)?;
    let ring = RingDevice::new(into, DurabilityMode::default());
    let mut device = ring.map_err(|error| Ended::Io("opening an io_uring".to_owned(), error))?;
    let segment_bytes = backup.superblock.segment_bytes;
    let Identity { replica, record_key, .. } = who;
    let agreed: &mut Agreed = &mut *who.agreed;
    let cluster = agreed.cluster;
    let identity = LogIdentity { cluster, record_key, replica, log: LogId(0), segment_bytes };
    let mut founding = Founding::new(&mut device, identity, states.logic().engine());
    let mut stored = copy_outcomes(backup, recovered, to, &mut founding, progress)?;
    let first = states.slot();
    // Nothing in a backup says whether its readers need the changes.
    states.shards_mut().iter_mut().for_each(|shard| shard.publish_changes());
    let stripe_bytes_max = (segment_bytes as usize)
        .min(PEER_PART_BYTES_MAX)
        .saturating_sub(CHUNK_BYTES + 2 * assize_wal::BLOCK_BYTES);
    let mut chunks: BTreeMap<ShardId, Chunk> = BTreeMap::new();
    source.retrace(states, |stripe, published, _| {
        released.note(stripe, published);
        if stored.get(&published.shard).is_none_or(|stored| *stored < published.slot) {
            let chunk = chunks.entry(published.shard).or_insert_with(|| Chunk::of(published.shard));
            chunk.add(published, stripe_bytes_max);
            stored.insert(published.shard, published.slot);
            if chunk.payload.len() >= CHUNK_BYTES {
                chunk.write(&mut founding)?;
            }
        }
        progress(Doing::Evaluated, published.slot.0 - first.0, to.0 - first.0)
    })?;
    chunks.values_mut().try_for_each(|chunk| chunk.write(&mut founding))?;
    // The new cluster begins with list 0, and takes no ballot of another.
    let ballot = (!source.is_archived() && to > Slot::ZERO)
        .then(|| ballot_of(recovered, to))
        .filter(|ballot| ballot.list() == 0);
    let ballot = ballot.unwrap_or(Ballot::new(1, ReplicaId(0)));
    states.skip_to(who.goes_on_after);
    let tip = states.tip();
    // Two stripes without events say where the skipped slots begin and end.
    if stored.get(&ShardId(0)).copied().unwrap_or(Slot::ZERO) != to {
        mark(LogTip { slot: to, ..tip }, &mut founding)?;
    }
    mark(tip, &mut founding)?;
    let mut digest: Hash = digest_of(states);
    let slots_again: u64 = undo.as_ref().map_or(0, |undo| undo.walked.end.slot.0 - to.0);
    let mut publish = |published: &Published| {
        let chunk = chunks.entry(published.shard).or_insert_with(|| Chunk::of(published.shard));
        chunk.add(published, stripe_bytes_max);
        if chunk.payload.len() >= CHUNK_BYTES {
            chunk.write(&mut founding)?;
        }
        let done: u64 = published.slot.0 - tip.slot.0;
        progress(Doing::Evaluated, done, done.max(slots_again))
    };
    let mut offline = Offline { states, agreed: &backup.agreed, publish: &mut publish };
    released.carry_over(source, &mut offline)?;
    if let Some(undo) = undo {
        undo.evaluate(&mut offline)?;
        digest = digest_of(offline.states);
    } else if offline.states.slot() > tip.slot {
        // The last mark needs a slot of its own.
        offline.evaluate(NextSlot::without_events(tip.time, Vec::new()))?;
    }
    if states.slot() > tip.slot {
        chunks.values_mut().try_for_each(|chunk| chunk.write(&mut founding))?;
        mark(states.tip(), &mut founding)?;
    }
    progress(Doing::StatesWritten, 0, states.counts().0)?;
    for shard in states.shards_mut() {
        shard.raise_capacities(agreed.warden_capacity as u32, agreed.entity_capacity as u32);
    }
    let founded: Founded = if agreed.shard_count == backup.agreed.shard_count {
        founding.finish(states, ballot).map_err(BackupError::Founding)?
    } else {
        let founded: Founded =
            founding.finish_on(agreed.routing(), states, ballot).map_err(BackupError::Founding)?;
        for head in &founded.heads {
            agreed.warden_capacity = agreed.warden_capacity.max(head.keys_next + head.keys_next / 8 + 1);
            agreed.entity_capacity = agreed
                .entity_capacity
                .max(head.entities + head.entities / 8 + 1)
                .min(ENTITY_CAPACITY_MAX.into());
        }
        agreed.check().map_err(|error| Ended::Usage(format!("the backup needs more shards: {error}")))?;
        founded
    };
    let lock: EngineVersion = founded.heads[0].logic.engine().max(EngineVersion::OF_LOCKS);
    drop(device);
    write_superblock(&directory, who, segment_bytes, founded, lock, states.lasting_declarations())
        .map(|()| digest)
}

fn digest_of(states: &Retrace) -> Hash {
    states.digest().unwrap_or_else(|| panic!("a replica without shards")).1
}

/// Writes a stripe without events.
fn mark(LogTip { slot, time, .. }: LogTip, founding: &mut Founding<'_>) -> Result<(), Ended> {
    let annex = Annex { touched: &[], submitters: &[] };
    let mut chunk = Chunk::of(ShardId(0));
    chunk.add_bytes(slot, time, &[]);
    PublishedStripe { slot, time, digest: Hash::ZERO, events: 0, outcomes: &[], annex }
        .encode(&mut chunk.payload);
    chunk.write(founding)
}

/// Copies what the outcome stream has through `to`: for each shard the last slot of it.
fn copy_outcomes(
    backup: &Replica,
    recovered: &Recovered,
    to: Slot,
    founding: &mut Founding<'_>,
    progress: &mut dyn FnMut(Doing, u64, u64) -> Result<(), Ended>,
) -> Result<BTreeMap<ShardId, Slot>, Ended> {
    let mut chunks: Vec<_> = recovered.outcomes.iter().filter(|chunk| chunk.first <= to).collect();
    chunks.sort_by_key(|chunk| (chunk.shard, chunk.first));
    let mut stored = BTreeMap::new();
    let all = chunks.len() as u64;
    for (done, chunk) in (0..).zip(chunks) {
        progress(Doing::OutcomesWritten, done, all)?;
        let Some(read) = backup.read_outcomes(&chunk)?.ok().filter(|read| read.buffer.payload_len() > 0)
        else {
            // An empty chunk tells readers of the gap.
            Chunk { slots: Some((chunk.first, chunk.last.min(to), chunk.time)), ..Chunk::of(chunk.shard) }
                .write(founding)?;
            stored.insert(chunk.shard, chunk.last.min(to));
            continue;
        };
        let mut kept = Chunk::of(chunk.shard);
        let mut rest = read.buffer.payload();
        while !rest.is_empty() {
            let (stripe, after) =
                PublishedStripe::parse(rest).map_err(|error| Ended::Unreadable(error.to_string()))?;
            if stripe.slot <= to {
                kept.add_bytes(stripe.slot, stripe.time, &rest[..rest.len() - after.len()]);
            }
            rest = after;
        }
        if let Some((_, last, _)) = kept.slots {
            stored.insert(chunk.shard, last);
        }
        kept.write(founding)?;
    }
    Ok(stored)
}

/// Outcomes of a shard that go into one record.
struct Chunk {
    shard: ShardId,
    /// The first and the last slot, and the last one's time.
    slots: Option<(Slot, Slot, StreamTime)>,
    payload: Vec<u8>,
}

impl Chunk {
    fn of(shard: ShardId) -> Chunk {
        Chunk { shard, slots: None, payload: Vec::new() }
    }

    fn add(&mut self, published: &Published, bytes_max: usize) {
        self.add_bytes(published.slot, published.time, &[]);
        let mut stripe = published.entry();
        stripe.shrink_to(bytes_max);
        stripe.encode(&mut self.payload);
    }

    fn add_bytes(&mut self, slot: Slot, time: StreamTime, bytes: &[u8]) {
        let first = self.slots.map_or(slot, |(first, ..)| first);
        self.slots = Some((first, slot, time));
        self.payload.extend_from_slice(bytes);
    }

    fn write(&mut self, founding: &mut Founding<'_>) -> Result<(), Ended> {
        let Some((first, last, time)) = self.slots.take() else { return Ok(()) };
        let written = founding.outcomes(self.shard, (first, last), time, &self.payload);
        self.payload.clear();
        Ok(written.map_err(BackupError::Founding)?)
    }
}

/// Under which a slot was accepted where it was chosen.
pub(super) fn ballot_of(recovered: &Recovered, slot: Slot) -> Ballot {
    let accepted = recovered.accepted.iter().find(|accepted| accepted.slot == slot);
    let checkpoint = recovered.checkpoint.as_ref().filter(|checkpoint| checkpoint.at.slot == slot);
    let ballot =
        accepted.map(|accepted| accepted.ballot).or(checkpoint.map(|checkpoint| checkpoint.at.ballot));
    ballot.unwrap_or_else(|| panic!("slot {slot} was evaluated, and is not there"))
}

/// Last of all: without it the directory is no replica's.
fn write_superblock(
    directory: &DataDirectory,
    who: Identity<'_>,
    segment_bytes: u64,
    founded: Founded,
    lock: EngineVersion,
    declared: Vec<(Slot, assize_wire::EventKey)>,
) -> Result<(), Ended> {
    let Identity { agreed, replica, record_key, .. } = who;
    let cluster = agreed.cluster;
    let mut generations = Generations::default();
    let now_ns = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as u64);
    generations.learn(replica, Generation::first(now_ns));
    let Founded { incarnation, checkpoint, cuts, .. } = founded;
    let first = Superblock {
        incarnation,
        // A ballot counts as promised once something was accepted under it.
        promised: checkpoint.ballot,
        checkpoint: Some(checkpoint),
        cuts,
        generations,
        declared,
        parameters: agreed.locked(lock),
        ..Superblock::first(cluster, replica, record_key, segment_bytes)
    };
    SuperblockStore::format(first).drive(|copy, blocks| directory.write_superblock(copy, blocks))?;
    Ok(())
}

/// Outcomes that go into one record, and the last stripe more.
const CHUNK_BYTES: usize = 64 << 10;
