//! What the tasks of one disk share, and the report that the replica passes on.
//!
//! Invariants of the news:
//! * there is a finding only after the writer has found the archive's end, and so has checked the key;
//! * a finding has a restorable slot only with a base. With a base it has such a slot, or damage;
//! * damage was counted;
//! * the archive is settled only after the signal to stop.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use assize_api::BackupStatus;
use assize_setup::config::BackupSection;
use assize_tools::aside;
use assize_wal::Superblock;
use assize_wire::Slot;

use super::scrub::Finding;
use crate::archive::slots::Head;
use crate::archive::{Archive, Bucket, FOLDER};
use crate::backup::Signals;
use crate::exit::Ended;
use crate::superblock::superblock_in;

/// A job that a follower repeats.
pub trait Task: Send {
    /// For the log.
    fn name(&self) -> &'static str;

    /// Does what is due, and returns the pause until the next step.
    ///
    /// # Errors
    /// Whatever failed. The next step tries again.
    fn step(&mut self, follower: &Follower) -> Result<Duration, Ended>;

    /// Checks the list at the head of its file. It follows each step, also one that has failed.
    ///
    /// # Panics
    /// If this program has broken one of them. Nothing in a bucket or on a disk can cause that.
    fn check_invariants(&self, follower: &Follower);
}

/// The follower of one disk.
pub struct Follower {
    pub(super) data: PathBuf,
    pub(super) replica: u8,
    pub(super) archive: Archive,
    pub(super) section: BackupSection,
    /// Raised when the tasks are to end.
    pub(super) end: Signals,
    /// Tells this disk from the next one.
    record_key: u128,
    news: Mutex<News>,
}

/// What each task tells the others.
#[derive(Default)]
pub(super) struct News {
    /// From the writer: the archive's end. None until the bucket has answered, and the key is known to fit.
    pub(super) head: Option<Head>,
    /// From the watch: since when the replica has had the oldest slot that the archive lacks.
    pub(super) lacks_since: Option<Instant>,
    /// From the watch: the last slot that the replica has published.
    pub(super) published: Slot,
    /// From the watch or the writer: the archive holds another history under this id. Nothing is written then.
    pub(super) is_foreign: bool,
    /// From the scrub: its last check.
    pub(super) finding: Option<Finding>,
    pub(super) damages: u64,
    /// From the scrub: since when the archive has had slots and no base.
    pub(super) lacks_base_since: Option<Instant>,
    /// From the base taker: there is a new base, so the scrub shall not wait.
    pub(super) wants_check: bool,
    pub(super) prune_error: Option<String>,
    /// A signal has come, and the archive should have the slots through this one.
    pub(super) stops_at: Option<Slot>,
    /// From the scrub: it has checked that it does.
    pub(super) is_settled: bool,
    /// By task.
    errors: BTreeMap<&'static str, String>,
}

impl News {
    fn check_invariants(&self) {
        assert!(
            !self.is_settled || self.stops_at.is_some(),
            "Y13: the archive is settled, and no signal has come"
        );
        let Some(finding) = &self.finding else { return };
        assert!(self.head.is_some(), "Y11: {finding:?} was found before the key was checked");
        match finding.base {
            Some(_) => assert!(
                finding.restorable.is_some() || finding.damage.is_some(),
                "Y10: no alarm stands for {finding:?}"
            ),
            None => {
                assert!(finding.restorable.is_none(), "Y9: {finding:?} promises a restore without a base")
            }
        }
        assert!(
            finding.damage.is_none() || self.damages > 0,
            "Y10: the damage of {finding:?} was not counted"
        );
    }
}

impl Follower {
    /// For the disk that this data directory has now.
    ///
    /// # Errors
    /// It is not formatted, or the key cannot be read.
    pub fn new(data: &Path, section: BackupSection, root: &Bucket) -> Result<Follower, Ended> {
        let superblock: Superblock = superblock_in(data)?;
        Ok(Follower {
            data: data.to_owned(),
            replica: superblock.replica.0,
            archive: Archive::open(root, superblock.cluster, &section.key_file)?,
            section,
            end: Signals::unbound(),
            record_key: superblock.record_key,
            news: Mutex::default(),
        })
    }

    /// Takes a step of a task, and returns the pause until its next one. A failure that took long gets a longer pause.
    pub fn run(&self, task: &mut dyn Task) -> Duration {
        let name = task.name();
        let began = self.now();
        let stepped = task.step(self);
        task.check_invariants(self);
        self.news().check_invariants();
        match stepped {
            Ok(pause) => {
                if self.news().errors.remove(name).is_some() {
                    aside::say(format_args!("{name}: the error is over"));
                }
                pause
            }
            Err(_) if self.end.check().is_err() => Duration::ZERO,
            Err(error) => {
                if self.news().errors.insert(name, brief(&error.to_string())).is_none() {
                    aside::say(format_args!("assizectl: {name}: {error}"));
                }
                (self.now() - began).clamp(Duration::from_secs(1), Duration::from_secs(10))
            }
        }
    }

    /// What it tells its replica.
    #[must_use]
    pub fn status(&self) -> BackupStatus {
        let news = self.news();
        let Head { tip, whole_after, writer } = news.head.unwrap_or(Head::NONE);
        let finding: Option<&Finding> = news.finding.as_ref().filter(|_| !news.is_foreign);
        let base: Option<Slot> = finding.and_then(Finding::whole_base);
        let is_overdue = |since: &Instant| self.now() - *since > Duration::from_millis(BEHIND_MS_MAX);
        let no_base = news.lacks_base_since.filter(is_overdue).map(|_| NO_BASE.to_owned());
        BackupStatus {
            silent: false,
            slot: tip.slot.0,
            behind_ms: news.lacks_since.map_or(0, |since| (self.now() - since).as_millis() as u64),
            writes: news.head.is_some() && writer == self.replica,
            base_slot: base.map(|slot| slot.0),
            gap_through: (whole_after > base.unwrap_or_default()).then_some(whole_after.0),
            last_error: news.errors.values().next_back().cloned().or(no_base),
            published_slot: 0,
            restorable_slot: finding.and_then(|finding| finding.restorable).map(|slot| slot.0),
            proven_at_ms: finding.filter(|_| base.is_some()).map(|finding| finding.began_ns / 1_000_000),
            damage: finding.and_then(|finding| finding.damage.as_ref()).map(|damage| brief(&damage.what)),
            damages: news.damages,
            prune_error: news.prune_error.as_deref().map(brief),
        }
    }

    pub(super) fn news(&self) -> MutexGuard<'_, News> {
        self.news.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn now(&self) -> Instant {
        self.archive.bucket.clock.now()
    }

    pub(super) fn wall_ns(&self) -> u64 {
        self.archive.bucket.clock.wall_ns()
    }

    /// Only of the disk that it began with: another one may be of another cluster.
    pub(super) fn superblock(&self) -> Result<Superblock, Ended> {
        Some(superblock_in(&self.data)?)
            .filter(|found| found.record_key == self.record_key)
            .ok_or_else(|| Ended::NotFormatted(self.data.clone()))
    }

    pub(super) fn is_same_disk(&self) -> bool {
        !matches!(self.superblock(), Err(Ended::NotThere(_) | Ended::NotFormatted(_)))
    }

    /// Where a base lies while it is sent.
    pub(super) fn base_folder(&self) -> PathBuf {
        self.data.join(FOLDER).join("base")
    }
}

/// The text of the replica's alarm, if a report calls for one.
#[must_use]
pub fn trouble(status: &BackupStatus) -> Option<String> {
    let behind = format!("the archive is {} s behind", status.behind_ms / 1000);
    if status.silent {
        return Some("`assizectl backup follow` does not run beside this replica".to_owned());
    }
    if let Some(error) = &status.last_error {
        return Some(format!("{behind}: {error}"));
    }
    if let Some(slot) = status.gap_through.filter(|_| status.base_slot.is_some()) {
        return Some(format!("the archive has a gap through slot {slot}, and waits for a new base"));
    }
    if let Some(damage) = &status.damage {
        return Some(format!("the archive is damaged, and waits for a new base: {damage}"));
    }
    (status.behind_ms > BEHIND_MS_MAX).then_some(behind)
}

/// Cuts the middle out of a long error. It begins with what has failed, and ends with the server's own reason.
fn brief(text: &str) -> String {
    if text.len() <= BRIEF_HEAD_BYTES + BRIEF_TAIL_BYTES {
        return text.to_owned();
    }
    let head = &text[..text.floor_char_boundary(BRIEF_HEAD_BYTES)];
    let tail = &text[text.ceil_char_boundary(text.len() - BRIEF_TAIL_BYTES)..];
    format!("{head} ... {tail}")
}

const NO_BASE: &str = "it has no base yet, so nothing can be restored";
/// Three errors must fit the one block of the status file.
const BRIEF_HEAD_BYTES: usize = 200;
/// Amazon's answer has a sentence and two long ids behind its code.
const BRIEF_TAIL_BYTES: usize = 600;
const BEHIND_MS_MAX: u64 = 15_000;
