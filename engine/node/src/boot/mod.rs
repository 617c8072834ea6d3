//! From what recovery found to a core that can run: everything of a start that is not I/O, so that the simulator starts
//! replicas as the engine does.
//!
//! Order of a start: recovery; [`begin_incarnation`] into the superblock; for each core a [`CoreStart`] and its shards
//! by [`start_shard`]; then the slots above the checkpoint, read by a [`SlotReader`], as
//! [`crate::ToControl::Replay`].

mod ahead;
mod indexes;
mod loaders;
mod reader;
mod restore;

pub use loaders::{InTurn, Load, Loaders};
pub use reader::{ReadError, SlotReader};
pub use restore::{restore_shard, start_shard};

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_consensus::{DocketStart, LogTip};
use assize_wal::log::LogConfig;
use assize_wal::recovery::{LogScan, Peers, RecoveryError, examine_log, scan_log, skim_log};
use assize_wal::{LogIdentity, Mark, OutcomeIndex, RecordLocation, Recovered, SegmentReader, Superblock};
use assize_wire::accept::Accept;
use assize_wire::manifest::Ordered;
use assize_wire::{CoreId, EngineVersion, LogId, LogicVersions, ShardId, Slot};

use crate::agreed::lock_of;
use crate::checkpoint::CheckpointsStart;
use crate::layout::Layout;
use crate::storage::{CoreLogs, FormerLogs, LogIds, Retention, Stripes};

/// What recovery left for one core.
pub struct CoreStart {
    pub(crate) logs: CoreLogs,
    pub(crate) index: OutcomeIndex,
    /// For each of the core's shards the last slot whose outcomes are stored.
    pub(crate) stored: Vec<(ShardId, Slot)>,
    pub(crate) retention: Retention,
    pub(crate) former: FormerLogs,
    pub(crate) checkpoints: CheckpointsStart,
    pub(crate) tip: LogTip,
    /// Stripes of the core's shards in whatever log.
    pub(crate) stripes: Stripes,
    /// Where the accept records lie of the slots above the checkpoint, and of those that are kept below it.
    pub(crate) accepts: BTreeMap<Slot, RecordLocation>,
    /// Accepted through here.
    pub(crate) mark: Mark,
}

impl CoreStart {
    /// Opens a core's logs. `identity` is that of any log of the replica.
    #[must_use]
    pub fn new(
        core: CoreId,
        layout: &Layout,
        identity: LogIdentity,
        tuning: LogConfig,
        recovered: &Recovered,
    ) -> CoreStart {
        let stored = layout.owned_by(core).into_iter();
        let mut stripes = Stripes::default();
        for slot in &recovered.kept {
            for (id, location) in slot.stripes.iter().filter(|(id, _)| layout.owner(id.shard) == core) {
                stripes.recovered(*id, slot.ballot, *location);
                stripes.handle_chosen(*id, slot.slot);
            }
        }
        for slot in &recovered.accepted {
            let own = slot.stripes.iter().filter(|(id, _)| layout.owner(id.shard) == core);
            // None was sealed under a higher ballot than the slot that names it was accepted under.
            own.for_each(|(id, location)| stripes.recovered(*id, slot.ballot, *location));
        }
        let kept = recovered.kept.iter().map(|slot| (slot.slot, slot.location));
        let accepted = recovered.accepted.iter().map(|slot| (slot.slot, slot.location));
        let outcomes =
            if recovered.frozen.is_empty() { &recovered.outcomes } else { &recovered.frozen_outcomes };
        CoreStart {
            logs: CoreLogs::open(core, &layout.owned_by(core), identity, tuning, recovered),
            index: outcomes.clone(),
            stored: stored.map(|shard| (shard, recovered.outcomes.last(shard).unwrap_or_default())).collect(),
            retention: Retention::recovered(LogIds::of(core), recovered),
            former: FormerLogs::new(layout, identity, recovered),
            checkpoints: CheckpointsStart::new(&layout.owned_by(core), recovered),
            tip: tip(recovered),
            stripes,
            accepts: kept.chain(accepted).collect(),
            mark: recovered.mark,
        }
    }

    /// The outcome stream may have so many segments, whatever the log of stripes may.
    pub fn limit_outcomes(&mut self, segments_max: u64) {
        self.logs.outcomes.set_limit(segments_max);
    }
}

/// What the Docket starts with.
///
/// # Errors
/// [`ReadError`] when an accept record cannot be read: recovery has read it before.
pub fn docket_start(recovered: &Recovered, superblock: &Superblock) -> Result<DocketStart, ReadError> {
    let accepted = recovered.accepted.iter().map(|slot| {
        let accept = Accept::parse(&slot.payload).map_err(|_| ReadError::Changed(slot.location))?;
        Ok((Arc::new(Ordered { manifest: accept.manifest, hash: slot.manifest }), slot.ballot))
    });
    Ok(DocketStart {
        tip: tip(recovered),
        accepted: accepted.collect::<Result<_, ReadError>>()?,
        damaged: recovered.damaged.iter().map(|damaged| (damaged.slot, damaged.hash)).collect(),
        doubtful: recovered.doubtful.iter().map(|doubtful| (doubtful.slot, doubtful.hash)).collect(),
        chosen: recovered.chosen,
        promised: recovered.ballot_max,
        // Stripes that no slot accepted here names are as good as gone. Whoever accepted a slot that names one has it,
        // and may be asked; to keep it here it would have to be known when it may go (P8).
        stored: Vec::new(),
        generations: superblock.generations,
        rejoins: superblock.rejoins,
        list: superblock.list.clone(),
        lock: lock_of(&superblock.parameters),
    })
}

/// The newest version of the engine that this replica's log or checkpoint asks for, whether it is in force yet or not
/// (V4); `at_tip` are the versions before the first accepted slot.
#[must_use]
pub fn newest_engine(recovered: &Recovered, at_tip: LogicVersions) -> EngineVersion {
    let accepted = recovered.accepted.iter().filter_map(|slot| Accept::parse(&slot.payload).ok());
    accepted.map(|accept| accept.manifest.needs()).fold(at_tip.engine(), EngineVersion::max)
}

/// Whether a replica has, or has had, peers to repair its logs from. `replicas` are those of list 0.
#[must_use]
pub fn peers_of(replicas: u8, superblock: &Superblock) -> Peers {
    match replicas > 1 || superblock.list.is_some() {
        true => Peers::Some { repairable: LogIds::are_stripes },
        false => Peers::None,
    }
}

/// Reads a log as a start does: one of stripes whole, and any other by the contents of its old segments (G20). A
/// replica without peers also corrects wrong bits, and looks at what it cuts off (E24, E25).
///
/// # Errors
/// The device failed.
pub fn scan_at_start(
    reader: &mut dyn SegmentReader,
    superblock: &Superblock,
    log: LogId,
    peers: Peers,
) -> Result<LogScan, RecoveryError> {
    let skims = !LogIds::are_stripes(log);
    if peers.are_absent(superblock) {
        return examine_log(reader, superblock, log, peers, skims);
    }
    let read = if skims { skim_log } else { scan_log };
    read(reader, superblock, log, peers)
}

/// Recovers by `recover`. The log of a replica that has had peers may have gaps that they repaired. If it is alone by
/// now and slots are still damaged, it is refused as any single replica's log is (M14).
///
/// # Errors
/// Those of `recover`.
pub fn recover_by<E>(
    replicas: u8,
    superblock: &Superblock,
    mut recover: impl FnMut(Peers) -> Result<Recovered, E>,
) -> Result<Recovered, E> {
    let peers = peers_of(replicas, superblock);
    let recovered = recover(peers)?;
    let is_alone = peers.are_absent(superblock);
    if is_alone && !recovered.damaged.is_empty() { recover(Peers::None) } else { Ok(recovered) }
}

/// Where the log stands before anything is replayed: at the checkpoint, or at the beginning.
#[must_use]
pub fn tip(recovered: &Recovered) -> LogTip {
    recovered.checkpoint.as_ref().map_or(LogTip::START, |checkpoint| LogTip {
        slot: checkpoint.at.slot,
        hash: checkpoint.at.manifest,
        time: checkpoint.at.time,
    })
}

/// What the superblock must say, durably, before this start appends or promises anything: the incarnation, its cuts
/// (L5) and the highest ballot that was seen anywhere (P3).
pub fn begin_incarnation(
    superblock: &mut Superblock,
    recovered: &Recovered,
    cores: impl Iterator<Item = CoreId>,
) {
    let opened: Vec<LogId> = cores.flat_map(|core| LogIds::of(core).all()).collect();
    superblock.incarnation = recovered.incarnation;
    superblock.cuts = recovered.cuts(&opened);
    superblock.accepted = recovered.to_remember;
    superblock.certain = recovered.to_remember_certain;
    superblock.promised = recovered.ballot_max;
    // It evaluates its whole log again, and needs no peer for that (E14).
    superblock.quarantine.take_if(|quarantine| {
        *quarantine == assize_wal::Quarantine::UNREADABLE && recovered.frozen.is_empty()
    });
}
