//! `assizectl backup follow`. One thread sends slots and one sends bases. The first thread never waits for the bucket:
//! it pins segments, and tells the replica how far the archive is behind (Y3).

use std::collections::{BTreeMap, btree_map};
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use assize_api::BackupStatus;
use assize_domain::DomainRegistry;
use assize_node::LogIds;
use assize_node::archive::outcome_tail;
use assize_setup::config::{BackupSection, ConfigFile};
use assize_tools::aside;
use assize_wal::tail::Tail;
use assize_wal::{Entry, Superblock};
use assize_wire::{Incarnation, LogId, Slot};

use super::bases::{self, Name};
use super::claim::{Claims, RENEWED_EVERY};
use super::pins::Pins;
use super::slots::Head;
use super::writer::Writer;
use super::{Archive, Bucket, FOLDER, STATUS_FILE, now_ns, prune};
use crate::backup::{self, BackupError, Signals, make_folder, private, remove_folder};
use crate::exit::{Ended, Exit};
use crate::superblock::superblock_in;

/// What the threads of one disk share.
pub(super) struct Follower {
    pub(super) data: PathBuf,
    pub(super) replica: u8,
    /// Tells this disk from the next one.
    record_key: u128,
    section: BackupSection,
    signals: Signals,
    news: Mutex<News>,
}

#[derive(Default)]
pub(super) struct News {
    /// None until the bucket has answered.
    pub(super) head: Option<Head>,
    /// Since when the replica has had the oldest outcomes that the archive lacks.
    pub(super) lacks_since: Option<Instant>,
    base: Option<Name>,
    /// By thread.
    errors: BTreeMap<&'static str, String>,
    is_over: bool,
}

/// Runs until a signal comes. It waits for a replica that is not formatted yet, and outlives its disks.
pub(crate) fn follow(config: &Path, domains: &Arc<DomainRegistry>) -> Result<Exit, Ended> {
    let ConfigFile { config: replica, .. } = ConfigFile::load(config).map_err(Ended::Config)?;
    let section: BackupSection =
        replica.backup.ok_or_else(|| Ended::Usage(format!("{} has no [backup]", config.display())))?;
    let (root, data, signals) = (Bucket::open(&section.to)?, replica.data_directory, Signals::watch()?);
    Archive::open(&root, assize_wire::ClusterId(0), &section.key_file)?;
    aside::say(format_args!("following {} to {}", data.display(), section.to));
    while signals.check().is_ok() {
        let superblock: Superblock = match superblock_in(&data) {
            Err(Ended::NotThere(_) | Ended::NotFormatted(_)) => {
                thread::sleep(LOOKED_EVERY);
                continue;
            }
            found => found?,
        };
        let (archive, _lock) = (Archive::open(&root, superblock.cluster, &section.key_file)?, hold(&data)?);
        let follower = Arc::new(Follower {
            data: data.clone(),
            replica: superblock.replica.0,
            record_key: superblock.record_key,
            section: section.clone(),
            signals: signals.clone(),
            news: Mutex::default(),
        });
        let (mut writer, domains) = (Writer::new(archive.clone()), Arc::clone(domains));
        let mut claims: Claims = Claims::new(archive.bucket.clone(), follower.replica);
        let threads = [
            repeat(&follower, "slots", move |follower| writer.step(follower)),
            repeat(&follower, "bases", move |follower| follower.send_base(&archive, &mut claims, &domains)),
        ];
        let mut watch = Watch { pins: Pins::of(&data), tails: BTreeMap::new(), lacking: BTreeMap::new() };
        let mut stopped: Option<Instant> = None;
        while follower.is_same_disk() && !threads.iter().any(thread::JoinHandle::is_finished) {
            follower.note("pins", watch.look(&follower).err());
            // The replica may have stopped just before, and its last slots belong in the archive.
            if signals.check().is_err()
                && (watch.lacking.is_empty() && !data.join(FOLDER).join("base").exists()
                    || stopped.get_or_insert_with(Instant::now).elapsed() > LAST_SLOTS_WITHIN)
            {
                return remove_folder(&data.join(FOLDER).join("base")).map(|()| Exit::Success);
            }
            thread::sleep(LOOKED_EVERY);
        }
        follower.news().is_over = true;
        if threads.into_iter().any(|thread| thread.join().is_err()) {
            return Ok(Exit::Internal);
        }
    }
    Ok(Exit::Success)
}

fn hold(data: &Path) -> Result<File, Ended> {
    let folder: PathBuf = data.join(FOLDER);
    if let Ok(lock) = fs::metadata(data.join("lock"))
        && lock.uid() != rustix::process::geteuid().as_raw()
    {
        return Err(Ended::Usage(format!(
            "run this as the replica's user, {}",
            assize_device::owner::user_name(lock.uid())
        )));
    }
    make_folder(&folder)?;
    let lock: File = private()
        .open(folder.join("lock"))
        .map_err(|error| Ended::Io(format!("opening {}", folder.display()), error))?;
    lock.try_lock()
        .map_err(|_| Ended::Usage(format!("another `backup follow` runs on {}", data.display())))?;
    remove_folder(&folder.join("base")).map(|()| lock)
}

/// Repeats a step, which says how long to pause after it. A failure that took long is followed by a longer pause.
fn repeat(
    follower: &Arc<Follower>,
    name: &'static str,
    mut step: impl FnMut(&Follower) -> Result<Duration, Ended> + Send + 'static,
) -> thread::JoinHandle<()> {
    let follower: Arc<Follower> = Arc::clone(follower);
    thread::spawn(move || {
        while !follower.news().is_over {
            let (began, done) = (Instant::now(), step(&follower));
            let pause: Duration = *done
                .as_ref()
                .unwrap_or(&began.elapsed().clamp(Duration::from_secs(1), Duration::from_secs(10)));
            follower.note(name, done.err());
            thread::sleep(pause);
        }
    })
}

impl Follower {
    pub(super) fn news(&self) -> MutexGuard<'_, News> {
        self.news.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Only of the disk that it began with: another one may be of another cluster.
    pub(super) fn superblock(&self) -> Result<Superblock, Ended> {
        Some(superblock_in(&self.data)?)
            .filter(|found| found.record_key == self.record_key)
            .ok_or_else(|| Ended::NotFormatted(self.data.clone()))
    }

    fn is_same_disk(&self) -> bool {
        !matches!(self.superblock(), Err(Ended::NotThere(_) | Ended::NotFormatted(_)))
    }

    fn note(&self, name: &'static str, error: Option<Ended>) {
        let errors: &mut BTreeMap<&str, String> = &mut self.news().errors;
        match error {
            Some(error) if errors.insert(name, format!("{:.400}", error.to_string())).is_none() => {
                aside::say(format_args!("assizectl: {name}: {error}"))
            }
            None if errors.remove(name).is_some() => aside::say(format_args!("{name}: the error is over")),
            _ => {}
        }
    }

    /// Takes a base if one is due, this replica wrote the last slots, and no other is at it. Then it prunes.
    fn send_base(
        &self,
        archive: &Archive,
        claims: &mut Claims,
        domains: &Arc<DomainRegistry>,
    ) -> Result<Duration, Ended> {
        let Some(head) = self.news().head.filter(|head| *head != Head::NONE) else { return Ok(LOOKED_EVERY) };
        let is_due = |base: Option<Name>| {
            base.is_none_or(|base| {
                base.slot < head.whole_after
                    || base.slot < head.tip.slot && base.taken_ns + self.section.base_every <= now_ns()
            })
        };
        if !is_due(self.news().base) || self.signals.check().is_err() {
            return Ok(LOOKED_EVERY);
        }
        let newest: Option<Name> = bases::of(archive)?.pop();
        self.news().base = newest;
        // The writer's replica may be gone, and no slot may come that makes another one the writer.
        let is_orphaned: bool = newest.is_none_or(|base| base.slot < head.whole_after)
            && head.tip.time.0 + ORPHANED_AFTER_NS < now_ns();
        if !is_due(newest) || head.writer != self.replica && !is_orphaned {
            return Ok(Duration::from_secs(2));
        }
        let Some(claim) = claims.take(newest.map_or(0, |base| base.taken_ns), Instant::now())? else {
            return Ok(Duration::from_secs(2));
        };
        let folder: PathBuf = self.data.join(FOLDER).join("base");
        let go_on =
            || if self.is_same_disk() { self.signals.check() } else { Err(BackupError::Interrupted.into()) };
        let sent: Result<Name, Ended> = claims.hold(claim, RENEWED_EVERY, || {
            let catalog = backup::take_by_links(&self.data, &folder, Arc::clone(domains), &self.signals)?;
            bases::upload(archive, &folder, catalog, &go_on)
        });
        remove_folder(&folder)?;
        aside::say(format_args!("{}/{} is whole", archive.place(), self.news().base.insert(sent?).path()));
        // One wrong clock must not end the history, so the cluster's time has to agree.
        prune::prune(archive, now_ns().min(head.tip.time.0).saturating_sub(self.section.keep))
            .map(|()| Duration::from_secs(1))
    }
}

/// What the first thread knows.
struct Watch {
    pins: Pins,
    tails: BTreeMap<(Incarnation, LogId), Tail>,
    /// Published slots that the archive lacks, and when they were seen.
    lacking: BTreeMap<Slot, Instant>,
}

impl Watch {
    fn look(&mut self, follower: &Follower) -> Result<(), Ended> {
        let (superblock, head) = (follower.superblock()?, follower.news().head);
        let Head { tip, whole_after, writer } = head.unwrap_or(Head::NONE);
        self.pins.tend(&superblock, tip.slot, follower.section.pinned_bytes_max)?;
        self.tails.retain(|(of, _), _| *of == superblock.incarnation);
        let mut published: Slot = superblock.checkpoint.map_or(Slot::ZERO, |at| at.slot);
        for &cut in superblock.cuts.iter().filter(|cut| LogIds::purpose(cut.log) == "outcomes") {
            let tail: &mut Tail = match self.tails.entry((superblock.incarnation, cut.log)) {
                btree_map::Entry::Occupied(tail) => tail.into_mut(),
                btree_map::Entry::Vacant(none) => {
                    none.insert(outcome_tail(&mut self.pins, &superblock, cut, Slot(u64::MAX))?)
                }
            };
            while let Some(header) = tail.poll(&mut self.pins, cut)? {
                if let Entry::Outcomes { last, .. } = header.entry {
                    published = published.max(last);
                }
            }
        }
        if self.lacking.last_key_value().is_none_or(|(last, _)| *last < published) {
            self.lacking.insert(published, Instant::now());
        }
        self.lacking = self.lacking.split_off(&tip.slot.next());

        let mut news = follower.news();
        news.lacks_since = self.lacking.values().next().copied();
        let status = BackupStatus {
            silent: false,
            slot: tip.slot.0,
            behind_ms: news.lacks_since.map_or(0, |since| since.elapsed().as_millis() as u64),
            writes: head.is_some() && writer == follower.replica,
            base_slot: news.base.map(|base| base.slot.0),
            gap_through: (whole_after > news.base.map_or(Slot::ZERO, |base| base.slot))
                .then_some(whole_after.0),
            last_error: news.errors.values().next_back().cloned(),
        };
        drop(news);
        // In place and at one length, so that it costs the replica's disk no flush, and works on a full one.
        let (path, text) =
            (follower.data.join(STATUS_FILE), format!("{:2047}\n", serde_json::json!(status).to_string()));
        let written = private()
            .truncate(false)
            .open(&path)
            .and_then(|mut file| std::io::Write::write_all(&mut file, text.as_bytes()));
        written.map_err(|error| Ended::Io(format!("writing {}", path.display()), error))
    }
}

const LOOKED_EVERY: Duration = Duration::from_millis(250);
const LAST_SLOTS_WITHIN: Duration = Duration::from_secs(5);
const ORPHANED_AFTER_NS: u64 = 600_000_000_000;
