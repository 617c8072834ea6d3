//! A folder for a command that fetches a base only to read it. It holds a cluster's events without encryption, so only
//! its owner may read it, and it also goes when SIGINT or SIGTERM ends the command.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use tempfile::TempDir;

use super::Signals;
use crate::exit::Ended;

pub(super) struct WorkFolder(TempDir);

impl WorkFolder {
    /// A process makes at most one.
    pub(super) fn new() -> Result<WorkFolder, Ended> {
        // `timeout` sends its signal twice, and the second one must not leave the folder behind.
        let signals = Signals::remember()?;
        // Direct reads need a disk, which /tmp often is not.
        let above: PathBuf = std::env::var_os("TMPDIR").unwrap_or("/var/tmp".into()).into();
        let made = tempfile::Builder::new()
            .prefix("assize-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(&above);
        let folder = made.map_err(|error| {
            Ended::Io(format!("making a folder in {} (TMPDIR names another)", above.display()), error)
        })?;
        let path: PathBuf = folder.path().to_owned();
        thread::spawn(move || {
            while signals.check().is_ok() {
                // The handler only sets a flag, which wakes no thread.
                thread::sleep(LOOKED_EVERY);
            }
            // The command goes on making files until the process ends.
            for _ in 0..REMOVALS {
                let _ = fs::remove_dir_all(&path);
            }
            signals.end();
        });
        Ok(WorkFolder(folder))
    }

    pub(super) fn path(&self) -> &Path {
        self.0.path()
    }
}

const LOOKED_EVERY: Duration = Duration::from_millis(100);
const REMOVALS: u32 = 3;
