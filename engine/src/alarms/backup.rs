//! Passes on what `assizectl backup follow` writes into the data directory, and tells when the archive lags or is
//! damaged (Y3, Y10). It also tells the follower of the last switch (Y18).

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use assize_api::BackupStatus;
use assize_ctl::archive::follow::trouble;
use assize_ctl::archive::{FOLDER, STATUS_FILE, Switch};
use assize_http::{Bulletin, Passing};

use crate::boot::Replica;
use crate::config::Config;

pub(super) struct BackupAlarm {
    data: PathBuf,
    /// The last switch that the follower was told of.
    noted: Option<Switch>,
    status: BackupStatus,
    /// The file's time, and since when it has had that.
    changed: (Option<SystemTime>, Instant),
    /// A published slot that the archive lacks. A follower that has died no longer says that it falls behind.
    lacking: Option<Lacking>,
    is_raised: bool,
}

#[derive(Clone, Copy)]
struct Lacking {
    slot: u64,
    since: Instant,
}

impl BackupAlarm {
    /// None without `[backup]`. Then nobody needs the segments that a follower has pinned.
    pub(super) fn new(config: &Config) -> Option<BackupAlarm> {
        if config.backup.is_none() {
            let _ = fs::remove_dir_all(config.data_directory.join(FOLDER).join("pins"));
            return None;
        }
        Some(BackupAlarm {
            data: config.data_directory.clone(),
            noted: None,
            status: BackupStatus::default(),
            changed: (None, Instant::now()),
            lacking: None,
            is_raised: false,
        })
    }

    /// After a failure the next call tries again. Meanwhile the archive lacks that slot, which raises the alarm.
    pub(super) fn note_switch(&mut self, replica: &Replica) {
        let control = replica.board.read().control;
        let cluster = replica.agreed.cluster.to_string();
        let switch = Switch { cluster, slot: control.switch_slot, manifest: control.switch_manifest };
        if switch.slot > 0 && self.noted.as_ref() != Some(&switch) && switch.write(&self.data).is_ok() {
            self.noted = Some(switch);
        }
    }

    /// `published` is the replica's last slot that the archive needs.
    pub(super) fn look(&mut self, published: u64, bulletin: &Bulletin) {
        let path: PathBuf = self.data.join(STATUS_FILE);
        let modified: Option<SystemTime> = fs::metadata(&path).and_then(|file| file.modified()).ok();
        let read = || serde_json::Deserializer::from_slice(&fs::read(&path).ok()?).into_iter().next()?.ok();
        if modified != self.changed.0
            && let Some(status) = read()
        {
            (self.status, self.changed) = (status, (modified, Instant::now()));
        }
        let newest = Lacking { slot: published, since: Instant::now() };
        self.lacking =
            self.lacking.into_iter().chain([newest]).find(|lacking| lacking.slot > self.status.slot);
        let lacked_ms = self.lacking.map_or(0, |lacking| lacking.since.elapsed().as_millis() as u64);
        let status = BackupStatus {
            silent: self.changed.1.elapsed() > PATIENCE,
            behind_ms: self.status.behind_ms.max(lacked_ms),
            ..self.status.clone()
        };
        let trouble: Option<String> = trouble(&status);
        match (std::mem::replace(&mut self.is_raised, trouble.is_some()), &trouble) {
            (false, Some(text)) if status.damage.is_some() => {
                tracing::error!(code = %"backup-damaged", "{text}")
            }
            (false, Some(text)) => tracing::error!(code = %"backup-behind", "{text}"),
            (true, None) => bulletin.over(Passing::Backup),
            _ => {}
        }
        if let Some(text) = trouble {
            bulletin.alarm(text, Some(Passing::Backup));
        }
        bulletin.set_backup(status);
    }
}

const PATIENCE: Duration = Duration::from_secs(15);
