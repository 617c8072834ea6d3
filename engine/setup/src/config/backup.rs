//! `[backup]`: where `assizectl backup follow` keeps the cluster's archive.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{ConfigError, Source, units};

/// `[backup]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct BackupSection {
    /// `s3://BUCKET/PREFIX`, or a folder.
    pub to: String,
    /// The archive's key, and perhaps the former one.
    pub key_file: PathBuf,
    /// The time between two bases, in nanoseconds.
    #[serde(
        deserialize_with = "units::deserialize_duration_ns",
        serialize_with = "units::serialize_duration_ns"
    )]
    pub base_every: u64,
    /// How far back a restore can go, in nanoseconds.
    #[serde(
        deserialize_with = "units::deserialize_duration_ns",
        serialize_with = "units::serialize_duration_ns"
    )]
    pub keep: u64,
    /// How much of the log stays only because the archive lacks it.
    #[serde(deserialize_with = "units::deserialize_bytes")]
    pub pinned_bytes_max: u64,
}

impl Default for BackupSection {
    fn default() -> BackupSection {
        const HOUR_NS: u64 = 3_600_000_000_000;
        BackupSection {
            to: String::new(),
            key_file: "backup-key".into(),
            base_every: 6 * HOUR_NS,
            keep: 14 * 24 * HOUR_NS,
            pinned_bytes_max: 16 << 30,
        }
    }
}

impl BackupSection {
    pub(super) fn check(&self, source: &Source) -> Result<(), ConfigError> {
        let refuse =
            |key: &str, found: String, accepted: &str| Err(source.refuse(key, found, accepted.to_owned()));
        if self.to.is_empty() || self.to.contains("://") && !self.to.starts_with("s3://") {
            return refuse(
                "backup.to",
                format!("{:?}", self.to),
                "s3://BUCKET/PREFIX, or a folder. AWS_ENDPOINT_URL names the server",
            );
        }
        if !(1_000_000_000..=self.keep).contains(&self.base_every) {
            return refuse(
                "backup.base_every",
                units::show_duration_ns(self.base_every),
                "a time from 1s to backup.keep",
            );
        }
        Ok(())
    }
}
