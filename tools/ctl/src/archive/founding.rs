//! What an empty replica asks of the archive (F5).

use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;

use assize_domain::DomainRegistry;
use assize_node::agreed::Agreed;
use assize_setup::config::{Config, ConfigFile, FormatArgs};
use assize_wire::{ClusterId, Slot};

use super::{Bucket, clusters, split};
use crate::backup::{self, Point};
use crate::cli::{KeyFile, RestoreCommand};
use crate::exit::Ended;
use crate::print::Printer;

/// Whether a cluster may be founded: its archive is empty, or the newest cluster there is the one to be restored.
///
/// # Errors
/// Why not. A bucket that does not answer may hold a cluster.
pub fn check_archive(config: &Config) -> Result<(), Ended> {
    let (Some(backup), Some(cluster)) = (&config.backup, &config.cluster) else { return Ok(()) };
    let root = Bucket::open(&backup.to)?;
    match clusters(&root)?.pop() {
        Some(newest) if split(&cluster.restore).1 != Some(newest) => Err(Ended::No(format!(
            "the archive has one already. To go on with it, set [cluster] restore = \"{}/{newest}\". To begin anew, change [backup] to",
            root.place
        ))),
        _ => Ok(()),
    }
}

/// Restores the replica of a configuration: as `[cluster]` says, or like a founder that has restored this slot.
///
/// # Errors
/// As `assizectl restore`.
pub fn restore(
    file: &ConfigFile,
    like: Option<(&Agreed, u64)>,
    domains: Arc<DomainRegistry>,
) -> Result<(), Ended> {
    let config: &Config = &file.config;
    let (backup, cluster) =
        config.backup.as_ref().zip(config.cluster.as_ref()).expect("the configuration was checked");
    let args: FormatArgs = cluster.format_args(file).map_err(Ended::Config)?;
    let to = Some(&cluster.restore_to).filter(|to| !to.is_empty()).map(|to| to.parse::<Point>()).transpose();
    let to: Option<Point> = to.map_err(|why| Ended::Usage(format!("[cluster] restore_to: {why}")))?;
    let command = RestoreCommand {
        backup: cluster.restore.clone().into(),
        key: KeyFile { key_file: backup.key_file.clone() },
        data: config.data_directory.clone(),
        replica: config.replica,
        replicas: Some(like.map_or(args.replicas, |(agreed, _)| agreed.replicas)),
        cluster: like.map(|(agreed, _)| agreed.cluster.0),
        entity_capacity: None,
        warden_capacity: None,
        shards: Some(args.shards.unwrap_or(config.cores.shard_count() as u16)),
        to: like.map(|(_, slot)| Point::Slot(slot)).or(to),
        // The replica takes as much afterwards.
        memory: config.memory.entities.or(assize_setup::memory().map(|host| host / 8)).unwrap_or(1 << 30),
    };
    backup::restore(&command, domains, &mut Printer::new(io::stderr(), true)).map(drop)
}

/// Whether a restore was killed while it moved its logs into place.
#[must_use]
pub fn was_interrupted(data: &Path) -> bool {
    backup::was_moving(data)
}

/// The slot of the old cluster with which this one began.
#[must_use]
pub fn restored_slot(data: &Path, cluster: ClusterId) -> Option<u64> {
    fs::read_to_string(data.join(RESTORED)).ok()?.strip_prefix(&cluster.to_string())?.trim().parse().ok()
}

pub(crate) fn note_restored(data: &Path, cluster: ClusterId, slot: Slot) -> io::Result<()> {
    let mut file = fs::File::create(data.join(RESTORED))?;
    writeln!(file, "{cluster} {slot}").and_then(|()| file.sync_all())
}

const RESTORED: &str = "restored";
