//! Passes on what `assizectl backup follow` writes into the data directory, and tells when the archive lags (Y3).

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use assize_api::BackupStatus;
use assize_ctl::archive::{FOLDER, STATUS_FILE};
use assize_http::{Bulletin, Passing};

use crate::config::Config;

pub(super) struct BackupAlarm {
    path: PathBuf,
    status: BackupStatus,
    /// The file's time, and since when it has had that.
    changed: (Option<SystemTime>, Instant),
    is_raised: bool,
}

impl BackupAlarm {
    /// None without `[backup]`. Then nobody needs the segments that a follower has pinned.
    pub(super) fn new(config: &Config) -> Option<BackupAlarm> {
        if config.backup.is_none() {
            let _ = fs::remove_dir_all(config.data_directory.join(FOLDER).join("pins"));
            return None;
        }
        Some(BackupAlarm {
            path: config.data_directory.join(STATUS_FILE),
            status: BackupStatus::default(),
            changed: (None, Instant::now()),
            is_raised: false,
        })
    }

    pub(super) fn look(&mut self, bulletin: &Bulletin) {
        let modified: Option<SystemTime> = fs::metadata(&self.path).and_then(|file| file.modified()).ok();
        let read =
            || serde_json::Deserializer::from_slice(&fs::read(&self.path).ok()?).into_iter().next()?.ok();
        if modified != self.changed.0
            && let Some(status) = read()
        {
            (self.status, self.changed) = (status, (modified, Instant::now()));
        }
        self.status.silent = self.changed.1.elapsed() > PATIENCE;
        let BackupStatus { silent, behind_ms, gap_through, last_error, base_slot, .. } = &self.status;
        let trouble: Option<String> = match (last_error, gap_through) {
            _ if *silent => Some("`assizectl backup follow` does not run beside this replica".to_owned()),
            (Some(error), _) => Some(format!("the archive is {} s behind: {error}", behind_ms / 1000)),
            _ if Duration::from_millis(*behind_ms) > PATIENCE => {
                Some(format!("the archive is {} s behind", behind_ms / 1000))
            }
            (_, Some(slot)) if base_slot.is_some() => {
                Some(format!("the archive has a gap through slot {slot}, and waits for a new base"))
            }
            _ => None,
        };
        match (std::mem::replace(&mut self.is_raised, trouble.is_some()), &trouble) {
            (false, Some(text)) => tracing::error!(code = %"backup-behind", "{text}"),
            (true, None) => bulletin.over(Passing::Backup),
            _ => {}
        }
        trouble.into_iter().for_each(|text| bulletin.alarm(text, Some(Passing::Backup)));
        bulletin.set_backup(self.status.clone());
    }
}

const PATIENCE: Duration = Duration::from_secs(15);
