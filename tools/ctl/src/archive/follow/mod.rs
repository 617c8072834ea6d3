//! `assizectl backup follow`. Four tasks share a [`Follower`], and each has a thread. The watch never waits for the
//! bucket, so the replica hears of one that hangs (Y3).
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | the threads, and how the command ends |
//! | `follower.rs` | what the tasks share, and the report that is made of it |
//! | `watch.rs`, `pins.rs` | the task that looks at the replica's logs, and keeps them |
//! | `writer.rs` | the task that appends slots |
//! | `scrub.rs` | the task that reads back, and finds damage |
//! | `base_taker.rs`, `claim.rs`, `prune.rs` | the task that takes bases, and deletes what is old |

mod base_taker;
mod claim;
mod follower;
mod pins;
mod prune;
mod scrub;
mod watch;
mod writer;

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use assize_domain::DomainRegistry;
use assize_setup::config::{BackupSection, ConfigFile};
use assize_tools::aside;
use assize_wire::{ClusterId, Slot};

pub use follower::{Follower, Task, trouble};

use super::{Archive, Bucket, FOLDER};
use crate::backup::{Signals, make_folder, private, remove_folder};
use crate::exit::{Ended, Exit};

/// All tasks of a follower, the watch first.
#[must_use]
pub fn tasks(follower: &Follower, domains: &Arc<DomainRegistry>) -> Vec<Box<dyn Task>> {
    vec![
        Box::new(watch::Watch::new(follower)),
        Box::new(writer::Writer::new(follower)),
        Box::new(scrub::Scrub::new(follower)),
        Box::new(base_taker::BaseTaker::new(follower, Arc::clone(domains))),
    ]
}

/// Runs until a signal comes. It waits for a replica that is not formatted yet, and outlives its disks.
pub(crate) fn follow(config: &Path, domains: &Arc<DomainRegistry>) -> Result<Exit, Ended> {
    let ConfigFile { config: replica, .. } = ConfigFile::load(config).map_err(Ended::Config)?;
    let section: BackupSection =
        replica.backup.ok_or_else(|| Ended::Usage(format!("{} has no [backup]", config.display())))?;
    let root = Bucket::open(&section.to)?;
    let data = replica.data_directory;
    let signals = Signals::watch()?;
    Archive::open(&root, ClusterId(0), &section.key_file)?;
    aside::say(format_args!("following {} to {}", data.display(), section.to));
    while signals.check().is_ok() {
        let follower: Arc<Follower> = match Follower::new(&data, section.clone(), &root) {
            Err(Ended::NotThere(_) | Ended::NotFormatted(_)) => {
                thread::sleep(LOOKED_EVERY);
                continue;
            }
            found => Arc::new(found?),
        };
        let _lock = hold(&data)?;
        let threads: Vec<JoinHandle<()>> =
            tasks(&follower, domains).into_iter().map(|task| repeat(Arc::clone(&follower), task)).collect();
        while follower.is_same_disk() && !threads.iter().any(JoinHandle::is_finished) {
            if signals.check().is_err() {
                return finish(&follower);
            }
            thread::sleep(LOOKED_EVERY);
        }
        follower.end.raise();
        if threads.into_iter().any(|thread| thread.join().is_err()) {
            return Ok(Exit::Internal);
        }
    }
    Ok(Exit::Success)
}

/// Succeeds only if the archive can be restored through the replica's last events (Y13). Its threads may hang in a
/// call of the bucket, so it waits for none of them.
fn finish(follower: &Follower) -> Result<Exit, Ended> {
    let last: Slot = watch::last_accepted_change(follower)?;
    follower.news().stops_at = Some(last);
    let is_settled = || last == Slot::ZERO || follower.news().is_settled;
    wait_until(is_settled, LAST_SLOTS_WITHIN);
    follower.end.raise();
    // A base that is under way has pinned segments, and releases them when it ends.
    let base = follower.base_folder();
    wait_until(|| !base.exists(), BASE_ENDS_WITHIN);
    remove_folder(&base)?;
    if is_settled() {
        return Ok(Exit::Success);
    }
    let status = follower.status();
    let lack = match status.restorable_slot {
        Some(slot) if slot >= last.0 => format!("its last check of the slots through {last} has not ended"),
        Some(slot) => {
            format!("it can be restored through slot {slot}, and lacks the slots {} to {last}", slot + 1)
        }
        None => format!("no restore is proven, and the replica has events through slot {last}"),
    };
    let cause = status.last_error.or(status.damage).map(|cause| format!(" The cause: {cause}"));
    Err(Ended::Archive(format!(
        "this archiver ends behind its replica. Of {}, {lack}. Keep the data directory, and start the replica and \
         the archiver again.{}",
        follower.archive.place(),
        cause.unwrap_or_default()
    )))
}

fn wait_until(is_so: impl Fn() -> bool, patience: Duration) {
    let began = Instant::now();
    while !is_so() && began.elapsed() < patience {
        thread::sleep(LOOKED_EVERY / 5);
    }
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

fn repeat(follower: Arc<Follower>, mut task: Box<dyn Task>) -> JoinHandle<()> {
    let work = move || {
        while follower.end.check().is_ok() {
            thread::sleep(follower.run(&mut *task));
        }
    };
    // A base is evaluated again, and the machine code of a module needs this stack.
    thread::Builder::new().stack_size(assize_module::STACK_BYTES).spawn(work).expect("starting a thread")
}

const LOOKED_EVERY: Duration = Duration::from_millis(250);
/// Another replica's follower may have to step in first. Kubernetes kills a pod after 30 seconds.
const LAST_SLOTS_WITHIN: Duration = Duration::from_secs(15);
const BASE_ENDS_WITHIN: Duration = Duration::from_secs(3);
