//! A running replica's files, copied as they are at one moment: such that the replica could have crashed then.
//!
//! Logs are copied one after the other while all of them are written. A mark in one that was copied late may then speak
//! of accepts that were not there yet when another one was copied, which a start would take for a loss (L5):
//!
//! 1. The superblock is read, and every segment is pinned: what the superblock names is not recycled any more. If
//!    another checkpoint became active meanwhile, this begins again.
//! 2. The pinned logs are read, and the highest mark or accept in them is remembered. It is not below any in the
//!    checkpoint's records, and what it calls accepted is in the files by now, stripes and all (P8).
//! 3. Every segment that came since is pinned as well, and all logs are copied, each up to its first record that speaks
//!    of more than that mark: so every accept that any copied record speaks of is copied, and so are its stripes.
//!
//! Should something be missing all the same, because a segment came and went between two looks, recovery of the copy
//! finds that out (L5), and it is done once more; what is there already is not copied again.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use assize_device::{Place, ReadOnlyDirectory};
use assize_node::LogIds;
use assize_node::agreed::Agreed;
use assize_node::boot::peers_of;
use assize_wal::header::{Mark, RecordHeader};
use assize_wal::operation::DeviceError;
use assize_wal::recovery::{LogDecision, LogScan, Recovered, RecoveryError, flush_logs};
use assize_wal::superblock::Superblock;
use assize_wal::{Entry, SegmentId, SegmentReader};
use assize_wire::LogId;
use zerocopy::IntoBytes;

use super::BackupError;
use super::pins::Pins;
use super::segment::{Copier, Wanted, private};
use super::signals::Signals;
use crate::exit::Ended;
use crate::stopped::{Lacking, Replica};
use crate::superblock::superblock_in;

/// Why copying does not go on.
pub(super) enum Interrupted {
    /// A file is gone: its checkpoint was replaced meanwhile.
    Gone,
    /// For good.
    Failed(Box<Ended>),
}

impl Interrupted {
    pub(super) fn of(path: &Path, error: io::Error) -> Interrupted {
        match error.kind() {
            io::ErrorKind::NotFound => Interrupted::Gone,
            _ => Interrupted::from(Ended::Io(format!("reading {}", path.display()), error)),
        }
    }
}

impl From<Ended> for Interrupted {
    fn from(error: Ended) -> Interrupted {
        Interrupted::Failed(Box::new(error))
    }
}

impl From<DeviceError> for Interrupted {
    fn from(error: DeviceError) -> Interrupted {
        match error {
            DeviceError::Io { code: NOT_FOUND, .. } => Interrupted::Gone,
            error => Ended::from(error).into(),
        }
    }
}

impl From<RecoveryError> for Interrupted {
    fn from(error: RecoveryError) -> Interrupted {
        match error {
            RecoveryError::Device(error) => error.into(),
            error => Ended::from(error).into(),
        }
    }
}

/// How far copying is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// The logs are read for what is to be copied.
    Reading,
    /// So many bytes, of so many.
    Copied { done: u64, all: u64 },
    /// The copy is read as a start would read it.
    Recovering,
    /// All begins again, for another checkpoint became active.
    Again,
}

/// What was copied.
pub(super) struct Copied {
    pub(super) bytes: u64,
    pub(super) shared_bytes: u64,
    pub(super) copied_bytes: u64,
}

/// Copies the replica's directory into `into`, as a backup that can be recovered. `earlier` are backups of the same
/// replica; `progress` is told each step.
pub(super) fn copy(
    (from, with_journals): (&ReadOnlyDirectory, bool),
    into: &Path,
    earlier: &[PathBuf],
    signals: &Signals,
    progress: &mut dyn FnMut(Step) -> Result<(), Ended>,
) -> Result<(Copied, Replica, Recovered), Ended> {
    let mut copier = Copier::new(into.to_owned(), earlier.to_vec());
    let mut lost = None;
    for _ in 0..ATTEMPTS_MAX {
        // Nobody recycles anything where nobody writes, and what does not run is left as it is. The lock is not kept: a
        // replica that starts again must not find it held.
        let runs = ReadOnlyDirectory::stopped(from.root()).is_err();
        let mut pins = if runs { Some(Pins::new(from, signals)?) } else { None };
        let mut before = superblock_in(from.root())?;
        let segments: ReadOnlyDirectory = pins.as_ref().map_or_else(|| from.clone(), Pins::directory);
        copier.copy_from(if with_journals {
            segments.with_journals(assize_setup::journals_of(&before))?
        } else {
            segments
        });
        // The copy gets what the journals hold (J10), so it relies on none.
        assize_node::agreed::Journals::remove_from(&mut before.parameters);
        if let Some(quarantine) = before.quarantine.filter(|quarantine| !quarantine.keeps_disk()) {
            return Err(BackupError::Quarantined(quarantine).into());
        }
        // A learner never had a vote, and so has forgotten no promise.
        let is_learner = before.list.as_ref().is_some_and(|list| !list.summary().voters.has(before.replica));
        if before.rejoins && !is_learner {
            return Err(BackupError::Rejoining.into());
        }
        let bytes = match of_one_moment(from, &before, pins.as_mut(), &mut copier, signals, progress) {
            Ok(bytes) => bytes,
            Err(Interrupted::Gone) => {
                progress(Step::Again)?;
                continue;
            }
            Err(Interrupted::Failed(error)) => return Err(*error),
        };
        if !runs && is_superseded(&before, &superblock_in(from.root())?) {
            progress(Step::Again)?;
            continue;
        }
        // What is copied stays as it is, whatever is recycled from here on.
        drop(pins);
        write_superblock(into, &before)?;
        progress(Step::Recovering)?;
        // Its files may be links to the replica's, whose locks nobody must wait for.
        let copy = Replica::of(ReadOnlyDirectory::unlocked(into))?;
        match copy.recover() {
            Ok(recovered) => {
                // With peers what is missing is no loss, but damage: without this the backup would end below it.
                if let Some(Lacking { first, last }) = Lacking::of(&recovered, &copy.agreed) {
                    let damaged = BackupError::Damaged { data: from.root().to_owned(), first, last }.into();
                    if runs {
                        lost = Some(damaged);
                        continue;
                    }
                    return Err(damaged);
                }
                if !runs {
                    warn_of_cut_off(&copier, &copy);
                }
                let Copier { shared_bytes, copied_bytes, .. } = copier;
                return Ok((Copied { bytes, shared_bytes, copied_bytes }, copy, recovered));
            }
            // It may be the replica itself that has lost something: then it is lost each time.
            Err(
                error @ (Ended::Recovery(RecoveryError::Lost { .. } | RecoveryError::Rebuild { .. })
                | Ended::Unreadable(_)),
            ) if runs => {
                lost = Some(error);
            }
            // The copy has zeros from a damaged record on, so only the replica can tell what is wrong there.
            Err(error @ Ended::Recovery(RecoveryError::Lost { .. } | RecoveryError::Rebuild { .. })) => {
                return Err(Replica::of(from.clone())?.recover().err().unwrap_or(error));
            }
            Err(error) => return Err(error),
        }
    }
    Err(lost.unwrap_or(BackupError::NeverStill { attempts: ATTEMPTS_MAX }.into()))
}

/// The copy ends with the last whole record, so only the replica can tell whether a damaged slot follows (E25).
fn warn_of_cut_off(copier: &Copier, copy: &Replica) {
    let source = Replica {
        directory: copier.source(),
        superblock: copy.superblock.clone(),
        agreed: copy.agreed.clone(),
    };
    if let Some(cut_off) = source.recover_as_start().as_ref().and_then(crate::stopped::cut_off) {
        assize_tools::aside::say(format_args!("assizectl: {cut_off}. The backup ends below it"));
    }
}

/// Whether segments that `before` names may have been given up since.
fn is_superseded(before: &Superblock, after: &Superblock) -> bool {
    (before.checkpoint, before.incarnation) != (after.checkpoint, after.incarnation)
}

fn of_one_moment(
    data: &ReadOnlyDirectory,
    before: &Superblock,
    mut pins: Option<&mut Pins>,
    copier: &mut Copier,
    signals: &Signals,
    progress: &mut dyn FnMut(Step) -> Result<(), Ended>,
) -> Result<u64, Interrupted> {
    if let Some(pins) = &mut pins {
        pins.clear()?;
        pins.add()?;
        if is_superseded(before, &superblock_in(data.root())?) {
            return Err(Interrupted::Gone);
        }
    }
    progress(Step::Reading)?;
    let mut from = copier.source();
    let mut through = Mark::default();
    let logs = flush_logs(&mut from, before)?;
    let mut broken: Vec<(LogId, u64)> = Vec::new();
    for log in &logs {
        signals.check()?;
        let scan = scan(&mut from, before, *log)?;
        if LogIds::are_stripes(*log) && scan.decision() == LogDecision::LostFlushed {
            broken.push((*log, scan.end.offset));
        }
        let highest = scan.records.iter().map(|record| speaks_of(&record.header)).max();
        through = through.max(highest.unwrap_or_default());
        if let Some(pins) = &mut pins {
            pins.add()?;
        }
    }
    let mut wanted = Vec::with_capacity(logs.len());
    for log in flush_logs(&mut from, before)? {
        signals.check()?;
        let scan = scan(&mut from, before, log)?;
        // A write that the first scan met is over by now. So this is damage, and the copy would simply end there.
        if broken.contains(&(log, scan.end.offset)) {
            let lost = Replica::of(data.clone())?.recover().err();
            return Err(lost
                .unwrap_or_else(|| Ended::Unreadable(format!("log {log} has a damaged record")))
                .into());
        }
        let sizes = from.segments(log)?;
        let headers = scan.records.iter().map(|record| &record.header);
        // Logs that nobody writes are of one moment as they are, and their last accepts may be the only copy (N12).
        let end = scan.end.offset;
        let kept = if pins.is_some() { kept_through(headers, end, through) } else { end };
        let of_log = wanted_of(&scan, &sizes, kept);
        of_log.iter().try_for_each(|wanted| copier.check_earlier(*wanted, &scan))?;
        wanted.push((log, of_log));
    }
    let all: u64 = wanted.iter().flat_map(|(_, wanted)| wanted).map(|wanted| wanted.kept).sum();
    copier.make_sure_of_space(wanted.iter().flat_map(|(_, wanted)| wanted).copied())?;
    let mut done = 0;
    for wanted in wanted.iter().flat_map(|(_, wanted)| wanted) {
        let mut piece = |bytes| {
            signals.check()?;
            done += bytes;
            progress(Step::Copied { done, all })
        };
        copier.copy(*wanted, &mut piece)?;
    }
    for (log, wanted) in &wanted {
        let segments: Vec<_> = wanted.iter().map(|wanted| wanted.segment).collect();
        copier.keep_only(*log, &segments)?;
    }
    Ok(all)
}

fn scan(from: &mut ReadOnlyDirectory, superblock: &Superblock, log: LogId) -> Result<LogScan, Interrupted> {
    let agreed = Agreed::decode(&superblock.parameters).map_err(Ended::from)?;
    Ok(crate::stopped::scan_without_old_outcomes(
        from,
        superblock,
        log,
        peers_of(agreed.replicas, superblock),
    )?)
}

/// The logical offset up to which a log of these records, in their order, says nothing of what was accepted beyond a
/// mark.
fn kept_through<'a>(records: impl IntoIterator<Item = &'a RecordHeader>, end: u64, through: Mark) -> u64 {
    records.into_iter().find(|header| speaks_of(header) > through).map_or(end, |header| header.offset)
}

/// The highest accept that a record is, or vouches for. An accept is written only after its stripes (P8).
fn speaks_of(header: &RecordHeader) -> Mark {
    match header.entry {
        Entry::Accept { slot, ballot, .. } => header.mark.max(Mark { ballot, slot }),
        _ => header.mark,
    }
}

/// The segments that hold a log up to an offset.
fn wanted_of(scan: &LogScan, sizes: &[(SegmentId, u64)], through: u64) -> Vec<Wanted> {
    let log = scan.identity.log;
    let wanted = sizes.iter().filter(|(segment, _)| *segment >= scan.first_segment);
    let wanted = wanted.filter_map(|&(segment, bytes)| {
        let kept = through.saturating_sub(scan.identity.start_of(segment)).min(bytes);
        (kept > 0).then_some(Wanted { log, segment, bytes, kept })
    });
    wanted.collect()
}

fn write_superblock(into: &Path, superblock: &Superblock) -> Result<(), Ended> {
    let write = || {
        private().open(into.join("lock"))?;
        for copy in 0..2 {
            let mut file = private().open(Place::Superblock(copy).path(into))?;
            file.write_all(superblock.encode().as_bytes())?;
            file.sync_all()?;
        }
        for entry in fs::read_dir(into)? {
            let path = entry?.path();
            if path.is_dir() {
                File::open(path)?.sync_all()?;
            }
        }
        File::open(into)?.sync_all()
    };
    write().map_err(|error| Ended::Io(format!("writing {}", into.display()), error))
}

/// How often it is tried.
const ATTEMPTS_MAX: u32 = 20;

/// What the operating system says of a file that is not there.
const NOT_FOUND: i32 = 2;

#[cfg(test)]
mod tests {
    use assize_wire::{Ballot, Hash, Incarnation, ReplicaId, Slot};

    use super::*;

    fn mark(slot: u64) -> Mark {
        Mark { ballot: Ballot::new(1, ReplicaId(0)), slot: Slot(slot) }
    }

    fn accept(slot: u64) -> Entry {
        let Mark { ballot, slot } = mark(slot);
        Entry::Accept { slot, ballot, manifest: Hash([0; 32]) }
    }

    /// A log of entries and marks, one block each.
    fn log(records: &[(Entry, u64)]) -> Vec<RecordHeader> {
        let header = |(place, &(entry, marked)): (usize, &(Entry, u64))| RecordHeader {
            digest: 0,
            packed: false,
            entry,
            copy: 0,
            checksum: 0,
            previous: 0,
            offset: place as u64 * 4_096,
            segment: SegmentId(0),
            incarnation: Incarnation(1),
            payload_bytes: 0,
            mark: mark(marked),
            group_blocks: 0,
            durable_through: 0,
        };
        records.iter().enumerate().map(header).collect()
    }

    /// BackupOfOneMoment: a log that was copied late speaks of no accept that another one, copied early, has not.
    #[test]
    fn a_log_is_cut_before_the_first_record_that_speaks_of_more() {
        let kept = |records: &[(Entry, u64)], through| {
            kept_through(&log(records), records.len() as u64 * 4_096, mark(through)) / 4_096
        };
        let whole = [(Entry::Start, 0), (accept(1), 0), (accept(2), 1), (Entry::Idle, 2)];
        assert_eq!(kept(&whole, 2), 4, "it speaks of nothing beyond 2");
        assert_eq!(kept(&whole, 1), 2, "an accept is itself of more than the mark");
        // The mark alone tells as much, whatever the record is about; and what stands behind it goes with it.
        assert_eq!(kept(&[(accept(1), 0), (Entry::Idle, 3), (accept(2), 1)], 2), 1);
        assert_eq!(kept(&[], 2), 0);
    }
}
