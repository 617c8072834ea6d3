//! Commands that look into a stopped replica's directory. Nothing there is written: logs are read as a start would read
//! them, and slots are evaluated again.
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | the replica as a start would find it |
//! | `wal.rs` | `wal dump`, `wal verify` |
//! | `checkpoint.rs` | `checkpoint list`, `checkpoint verify` |
//! | `replay.rs` | `replay`, `digest` |
//! | `history.rs` | `history` |
//! | `divergence.rs` | `divergence show` |
//! | `scratch.rs` | a temporary file for what does not fit the memory |
//! | `entity.rs` | an entity as the command line names it, and its state in words |

mod checkpoint;
mod divergence;
pub(crate) mod entity;
mod history;
mod replay;
mod scratch;
mod wal;

use std::panic::{self, AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;

use assize_device::ReadOnlyDirectory;
use assize_device::directory::BACKUP_FILE;
use assize_domain::DomainRegistry;
use assize_node::agreed::Agreed;
use assize_node::boot::{SlotReader, peers_of, scan_at_start};
use assize_node::retrace::{OfflineDisk, Retrace};
use assize_setup::config::Memory;
use assize_shards::{PanicGuard, Published};
use assize_wal::follow::read_record;
use assize_wal::formatted::{Formatted, formatted};
use assize_wal::outcome_index::OutcomeChunk;
use assize_wal::recovery::{
    AcceptRead, DamagedSlot, LogScan, Loss, Peers, Recovered, RecoveryError, examine_log, flush_logs, judge,
    scan_log, skim_log,
};
use assize_wal::{LogIdentity, ReadFault, ReadRecord, SegmentReader, Superblock};
use assize_wire::stripe::Stripe;
use assize_wire::{LogId, ShardId, Slot};

pub(crate) use checkpoint::checkpoint;
pub(crate) use divergence::divergence;
pub(crate) use history::history;
pub(crate) use replay::{digest, replay};
pub(crate) use wal::wal;

use crate::backup::BackupError;
use crate::exit::{Ended, Exit};
use crate::superblock::find_directory;

type Scan = fn(&mut dyn SegmentReader, &Superblock, LogId, Peers) -> Result<LogScan, RecoveryError>;

const MAY_BE_REPAIRED: &str = "A start may repair this, so restore no backup yet: a running replica corrects one wrong bit \
    by itself, and fetches more from its peers. Once it needs the record or its scrubber gets there, its log says \
    `block-repaired`, or else `bad-block`";

/// Reads a log whole, but old outcomes by their contents as a start does: no state depends on those.
pub(crate) fn scan_without_old_outcomes(
    reader: &mut dyn SegmentReader,
    superblock: &Superblock,
    log: LogId,
    peers: Peers,
) -> Result<LogScan, RecoveryError> {
    let scan: Scan = match assize_node::LogIds::purpose(log) {
        "outcomes" => skim_log,
        "stripes" => examine_whole,
        _ => scan_log,
    };
    scan(reader, superblock, log, peers)
}

fn examine_whole(
    reader: &mut dyn SegmentReader,
    superblock: &Superblock,
    log: LogId,
    peers: Peers,
) -> Result<LogScan, RecoveryError> {
    examine_log(reader, superblock, log, peers, false)
}

/// What an operator must know if a start would cut off a slot that may have been answered (E25).
pub(crate) fn cut_off(recovered: &Recovered) -> Option<String> {
    let mut places = recovered.cut_off.iter().filter(|end| !end.looks_torn).map(|end| end.records[0]);
    let at = places.find(|at| assize_node::LogIds::are_stripes(at.log))?;
    let slot = recovered.accepted_through.next();
    Some(format!("slot {slot} may have been answered, and cannot be read: the record at {at} is not whole"))
}

/// A replica that does not run.
pub(crate) struct Replica {
    pub(crate) directory: ReadOnlyDirectory,
    pub(crate) superblock: Superblock,
    pub(crate) agreed: Agreed,
}

impl Replica {
    pub(crate) fn open(path: &Path) -> Result<Replica, Ended> {
        find_directory(path)?;
        Replica::of(ReadOnlyDirectory::stopped(path)?)
    }

    pub(crate) fn of(mut directory: ReadOnlyDirectory) -> Result<Replica, Ended> {
        let path: std::path::PathBuf = directory.root().to_owned();
        let superblock = match formatted(&mut directory)? {
            Formatted::Yes(found) => found.superblock,
            Formatted::No | Formatted::Unfinished => return Err(Ended::NotFormatted(path)),
            Formatted::Corrupt(error) => return Err(Ended::Superblock(path, error)),
        };
        let agreed = Agreed::decode(&superblock.parameters)?;
        let directory: ReadOnlyDirectory = directory.with_journals(assize_setup::journals_of(&superblock))?;
        Ok(Replica { directory, superblock, agreed })
    }

    /// All logs, read to their ends.
    fn scan(&self) -> Result<Vec<LogScan>, Ended> {
        self.scan_by(examine_whole)
    }

    fn scan_by(&self, scan_log: Scan) -> Result<Vec<LogScan>, Ended> {
        let mut directory = self.directory.clone();
        let peers = peers_of(self.agreed.replicas, &self.superblock);
        let logs = flush_logs(&mut directory, &self.superblock)?;
        let scans = logs.into_iter().map(|log| scan_log(&mut directory, &self.superblock, log, peers));
        Ok(scans.collect::<Result<_, _>>()?)
    }

    /// What a start would rely on.
    pub(crate) fn recover(&self) -> Result<Recovered, Ended> {
        let peers = peers_of(self.agreed.replicas, &self.superblock);
        let recovered =
            judge(self.scan_by(scan_without_old_outcomes)?, &self.superblock, &mut AcceptRead::parse, peers);
        // Whoever goes on from here reads the records as the disk has them.
        let recovered = recovered.and_then(|recovered| match recovered.corrected.first() {
            Some(record) => Err(RecoveryError::Lost { losses: vec![Loss::WrongBit { at: record.location }] }),
            None => Ok(recovered),
        });
        recovered.map_err(|error| match error {
            // What a replica is told to do about it does not mend a backup.
            RecoveryError::Lost { losses } | RecoveryError::Rebuild { losses } if self.is_backup() => {
                BackupError::Decayed { backup: self.directory.root().to_owned(), losses }.into()
            }
            RecoveryError::Lost { losses } | RecoveryError::Rebuild { losses } if self.passes_start() => {
                Ended::Unreadable(format!("{}. {MAY_BE_REPAIRED}", losses[0]))
            }
            error => error.into(),
        })
    }

    /// Whether a start misses no record. It knows older ones by their segments' contents, and corrects a bit (E8).
    fn passes_start(&self) -> bool {
        self.recover_as_start().is_some()
    }

    /// What a start finds, unless it refuses.
    pub(crate) fn recover_as_start(&self) -> Option<Recovered> {
        let peers = peers_of(self.agreed.replicas, &self.superblock);
        judge(self.scan_by(scan_at_start).ok()?, &self.superblock, &mut AcceptRead::parse, peers).ok()
    }

    /// Reads a chunk of outcomes. Of a damaged one it tells the operator, and returns the same words.
    pub(crate) fn read_outcomes(&self, chunk: &OutcomeChunk) -> Result<Result<ReadRecord, String>, Ended> {
        match read_record(&mut self.directory.clone(), self.identity(), chunk.location) {
            Ok(record) => Ok(Ok(record)),
            Err(ReadFault::Device { error, .. }) => Err(error.into()),
            Err(ReadFault::Record { .. }) => {
                let lacking = format!(
                    "the outcomes of shard {} in slots {} to {}",
                    chunk.shard, chunk.first, chunk.last
                );
                assize_tools::aside::say(format_args!(
                    "assizectl: the backup lacks {lacking}, which are damaged. No entity or key is lost"
                ));
                Ok(Err(lacking))
            }
        }
    }

    /// Nobody starts on it, so nothing of it is ever repaired.
    fn is_backup(&self) -> bool {
        self.directory.root().join(BACKUP_FILE).exists()
    }

    /// Of any of its logs, but for the number.
    pub(crate) fn identity(&self) -> LogIdentity {
        let Superblock { cluster, record_key, replica, segment_bytes, .. } = self.superblock;
        LogIdentity { cluster, record_key, replica, log: LogId(0), segment_bytes }
    }

    /// Its states as the checkpoint has them.
    pub(crate) fn restore(
        &self,
        recovered: &Recovered,
        domains: Arc<DomainRegistry>,
    ) -> Result<Retrace, Ended> {
        // A replica may run on the same host, so the share is small.
        let bytes: u64 = assize_setup::memory().map_or(1 << 30, |memory| memory / 12);
        self.restore_within(bytes, recovered, domains)
    }

    /// The same with so many bytes for keys and entities.
    pub(crate) fn restore_within(
        &self,
        bytes: u64,
        recovered: &Recovered,
        domains: Arc<DomainRegistry>,
    ) -> Result<Retrace, Ended> {
        static SILENCED: std::sync::Once = std::sync::Once::new();
        SILENCED.call_once(silence_domains);
        // With less, modules are interpreted.
        assize_tools::host::allow_stack(assize_module::STACK_BYTES);
        let guard: Arc<dyn PanicGuard> = Arc::new(CatchUnwind);
        let (reader, scratch) = (Box::new(self.directory.clone()), Box::new(scratch::ScratchFile::default()));
        let disk = OfflineDisk { reader, identity: self.identity(), scratch };
        let memory = Memory { keys: Some(bytes / 8), entities: Some(bytes - bytes / 8), prewarm: false };
        let budget = memory.budget(&self.agreed, domains.state_bytes_max());
        Ok(Retrace::restore(
            disk,
            budget,
            &self.agreed,
            recovered,
            domains,
            &guard,
            assize_module::load_offline,
        )?)
    }

    /// Evaluates the slots above the checkpoint again, through `to` or the last that is known to be chosen. `tell` is
    /// given each stripe in order: its bytes, what came of it, and the domains then.
    pub(crate) fn retrace(
        &self,
        recovered: &Recovered,
        states: &mut Retrace,
        to: Option<u64>,
        mut tell: impl FnMut(&Stripe<'_>, &Published, &DomainRegistry) -> Result<(), Ended>,
    ) -> Result<(), Ended> {
        self.each_slot(recovered, states.slot(), to, |slot| evaluate(states, slot, &mut tell))
    }

    /// Reads those slots. `first` is that of the checkpoint.
    pub(crate) fn each_slot(
        &self,
        recovered: &Recovered,
        first: Slot,
        to: Option<u64>,
        mut take: impl FnMut(assize_node::ReplayedSlot) -> Result<(), Ended>,
    ) -> Result<(), Ended> {
        let last = recovered.accepted_through;
        let to = to.map_or(known_chosen(recovered, &self.agreed), Slot);
        if to < first || to > last {
            return Err(Ended::SlotNotKept { asked: to, first, last });
        }
        let mut directory = self.directory.clone();
        let mut reader = SlotReader::new(self.identity(), recovered.outcomes.clone());
        for slot in recovered.accepted.iter().take_while(|slot| slot.slot <= to) {
            take(reader.slot(&mut directory, slot)?)?;
        }
        Ok(())
    }
}

/// Evaluates the next slot. `tell` is given each stripe in order: its bytes, what came of it, and the domains then.
pub(crate) fn evaluate(
    states: &mut Retrace,
    slot: assize_node::ReplayedSlot,
    tell: &mut impl FnMut(&Stripe<'_>, &Published, &DomainRegistry) -> Result<(), Ended>,
) -> Result<(), Ended> {
    let stripes = slot.stripes.clone();
    for published in states.evaluate(slot)? {
        let bytes = stripes.iter().find(|(shard, _)| *shard == published.shard).map(|(_, bytes)| bytes);
        let bytes =
            bytes.unwrap_or_else(|| panic!("shard {} published what it did not get", published.shard));
        let stripe = Stripe::parse((**bytes).as_ref());
        // What is no stripe has no events, and so nothing came of it.
        stripe.map_or(Ok(()), |stripe| tell(&stripe, &published, states.domains()))?;
    }
    Ok(())
}

/// The last slot that is known to be chosen and can be evaluated: what was published was chosen, whether or not a later
/// record says so.
pub(crate) fn known_chosen(recovered: &Recovered, agreed: &Agreed) -> Slot {
    if recovered.may_be_only_copy {
        // No peer can say any more whether the last slots were chosen, so they count.
        return recovered.accepted_through;
    }
    recovered.chosen.max(published(recovered, agreed)).min(recovered.accepted_through)
}

/// The last slot that the directory's own outcome stream has.
fn published(recovered: &Recovered, agreed: &Agreed) -> Slot {
    let last = (0..agreed.shard_count).filter_map(|shard| recovered.outcomes.last(ShardId(shard))).max();
    last.unwrap_or_default()
}

/// Slots that are known to be chosen and cannot be evaluated, because something of them is damaged here (L5).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lacking {
    /// The first of them.
    pub(crate) first: Slot,
    /// The last one that the directory itself knows of.
    pub(crate) last: Slot,
}

impl Lacking {
    /// None where all is well. That more was accepted than is known to be chosen is well, and so is damage above that:
    /// a crash leaves it. Outcomes may be ahead of the slots where a peer's were taken over, so they alone say nothing.
    pub(crate) fn of(recovered: &Recovered, agreed: &Agreed) -> Option<Lacking> {
        let unsure = recovered.damaged.iter().chain(&recovered.doubtful);
        let first = recovered.accepted_through.next();
        let last_unsure = unsure.clone().map(|slot| slot.slot).max()?;
        let is_chosen =
            |slot: &&DamagedSlot| slot.found.as_ref().is_some_and(|found| found.chosen && slot.slot >= first);
        let told = unsure.filter(is_chosen).map(|slot| slot.slot).max().unwrap_or_default();
        let last = published(recovered, agreed).max(told);
        (first <= last && first <= last_unsure).then_some(Lacking { first, last })
    }
}

/// How a command ends that was to go as far as can be: in words and with [`crate::exit::Exit::No`] where more is known
/// to be chosen, or may have been answered.
fn ended(replica: &Replica, recovered: &Recovered, to: Option<u64>) -> Result<Exit, Ended> {
    if let Some(cut_off) = cut_off(recovered).filter(|_| to.is_none()) {
        let whole = recovered.accepted_through;
        return Err(Ended::No(format!(
            "that may not be all: {cut_off}. Through slot {whole} it is whole (--to {whole})"
        )));
    }
    let lacking = Lacking::of(recovered, &replica.agreed);
    let Some(Lacking { first, last }) = lacking.filter(|_| to.is_none()) else { return Ok(Exit::Success) };
    let whole = Slot(first.0 - 1);
    let root = replica.directory.root().display();
    let advice = match replica.is_backup() {
        true => "this backup is damaged: use another",
        false => "start the replica, which repairs them from its peers, or ask another one's directory",
    };
    Err(Ended::No(format!(
        "that is not all: slots {first} to {last} are known to be committed and are damaged in {root}, so what came \
         of them is not shown; {advice}. Through slot {whole} it is whole (--to {whole})"
    )))
}

/// Catches the panics of domains, which are outcomes (D4).
struct CatchUnwind;

impl PanicGuard for CatchUnwind {
    fn run(&self, body: &mut dyn FnMut()) -> bool {
        guarded(body).is_ok()
    }
}

/// Calls a domain, and returns the text of its panic.
pub(crate) fn guarded(body: &mut dyn FnMut()) -> Result<(), String> {
    GUARDED.set(true);
    let ended = catch_unwind(AssertUnwindSafe(body));
    GUARDED.set(false);
    ended.map_err(|panic| match panic.downcast::<String>() {
        Ok(text) => *text,
        Err(panic) => panic.downcast_ref::<&str>().copied().unwrap_or_default().to_owned(),
    })
}

thread_local! {
    static GUARDED: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// A domain's panic was told when it happened first; again it would only be in the way of the answer.
fn silence_domains() {
    let usual = panic::take_hook();
    panic::set_hook(Box::new(move |why| {
        if !GUARDED.with(std::cell::Cell::get) {
            usual(why);
        }
    }));
}
