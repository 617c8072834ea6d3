//! What an empty replica asks of the archive (F5).
//!
//! `[cluster]` stays in the file long after its restore. So each of its orders names one cluster, or one point that
//! only that cluster has, and counts for nothing once a later cluster is there.

use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;

use assize_domain::DomainRegistry;
use assize_node::agreed::Agreed;
use assize_setup::config::{ClusterSection, Config, ConfigFile, FormatArgs};
use assize_wire::{ClusterId, Slot};

use super::bases::Parent;
use super::clusters::{self, Life};
use super::{Archive, Bucket, Place, cluster_id};
use crate::backup::{self, Point};
use crate::cli::{KeyFile, RestoreCommand};
use crate::exit::Ended;
use crate::print::Printer;

/// Whether a cluster may be founded: no restore was cut short, and no events of the archive are given up by accident.
///
/// # Errors
/// Why not. A bucket that does not answer may hold a cluster.
pub fn check_archive(config: &Config) -> Result<(), Ended> {
    let Some(section) = &config.cluster else { return Ok(()) };
    if section.restore.is_empty() && backup::was_begun(&config.data_directory) {
        return Err(Ended::No(format!(
            "a restore into {} has not ended. Repeat that command, or empty the directory",
            config.data_directory.display()
        )));
    }
    let Some(backup) = &config.backup else { return Ok(()) };
    if clusters::has_events(&Bucket::open(&backup.to)?)? {
        return Err(Ended::No(format!(
            "[backup] to names {}, which is the folder of one cluster. Name the place above it",
            backup.to
        )));
    }
    let lives: Vec<Life> = lives_at(&backup.to, &backup.key_file)?;
    judge(&lives, section).map_err(Ended::No)?;
    let source = Place::parse(&section.restore);
    let Some(own) = lives.iter().find(|life| Some(life.cluster) == source.cluster) else { return Ok(()) };
    let copies: Vec<Life> = lives_at(source.root, &backup.key_file)?;
    match copies.iter().find(|copy| copy.cluster == own.cluster && copy.last_ns < own.last_ns) {
        Some(copy) if !is_given_up(own, section) => Err(Ended::No(format!(
            "[cluster] restore names the copy {copy}, but the archive has later events in {own}. Restore that one, or give \
             them up on purpose with restore_instead_of = [\"{}\"]",
            own.cluster
        ))),
        _ => Ok(()),
    }
}

fn is_given_up(life: &Life, section: &ClusterSection) -> bool {
    section.restore_instead_of.iter().any(|id| cluster_id(id) == Some(life.cluster))
}

fn lives_at(place: &str, key_file: &Path) -> Result<Vec<Life>, Ended> {
    let root = Bucket::open(place)?;
    let archives = clusters::ids(&root)?.into_iter().map(|cluster| Archive::open(&root, cluster, key_file));
    clusters::lives(&archives.collect::<Result<Vec<Archive>, Ended>>()?)
}

/// Says why the founders may not do what the section orders, beside these clusters.
fn judge(lives: &[Life], section: &ClusterSection) -> Result<(), String> {
    let Some(newest) = lives.last() else { return Ok(()) };
    let named: Option<ClusterId> = Place::parse(&section.restore).cluster;
    let forget_point = if section.restore_to.is_empty() { "" } else { ", and remove or correct restore_to" };
    let Some(chosen) = lives.iter().find(|life| Some(life.cluster) == named) else {
        let choice = match lives {
            [_] => format!("the archive has one already. To go on with it, set [cluster] restore = \"{}\"", newest.place),
            _ => "the archive has several already. Set [cluster] restore to the place of the one that is to go on".to_owned(),
        };
        return Err(format!("{choice}{forget_point}. To begin anew, change [backup] to. {}", all_of(lives)));
    };
    let rivals: Vec<&Life> = clusters::rivals(lives, chosen);
    if rivals.iter().all(|rival| is_given_up(rival, section)) {
        return Ok(());
    }
    let ids: Vec<String> = rivals.iter().map(|rival| rival.cluster.to_string()).collect();
    Err(format!(
        "[cluster] restore names {}, but the archive has later events of {}. To go on with another cluster, set restore to \
         its place{forget_point}. To give those events up on purpose, add restore_instead_of = {ids:?}. {}",
        chosen.cluster,
        ids.join(" and "),
        all_of(lives)
    ))
}

/// On one line, because `/readyz` shows it.
fn all_of(lives: &[Life]) -> String {
    let each: Vec<String> = lives.iter().map(Life::to_string).collect();
    format!("The archive has {}", each.join("; "))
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
        // A line that allowed any loss would allow the next one, too. `restore_to` names the slot instead.
        allow_loss: false,
        instead_of: cluster.restore_instead_of.iter().filter_map(|id| Some(cluster_id(id)?.0)).collect(),
        without: cluster.restore_without.clone(),
        corrected: cluster.restore_corrected.clone(),
        // The id of the first founder's cluster covers its undo (Y23).
        accepted: like.is_none().then(|| cluster.restore_accept.clone()),
        // The replica takes as much afterwards.
        memory: config.memory.entities.or(assize_setup::memory().map(|host| host / 8)).unwrap_or(1 << 30),
    };
    let restored = backup::restore(&command, domains, &mut Printer::new(io::stderr(), true));
    restored.map(drop).map_err(|error| match error {
        Ended::OutOfReach(refusal) if like.is_none() => {
            let order = to.map_or(String::new(), |_| {
                format!("[cluster] restore_to is \"{}\", but ", cluster.restore_to)
            });
            let lives = lives_at(Place::parse(&cluster.restore).root, &backup.key_file);
            let clusters = lives.map_or(String::new(), |lives| format!(" {}", all_of(&lives)));
            Ended::No(format!("{order}{}{clusters}", refusal.for_founders()))
        }
        error => error,
    })
}

/// Whether a restore has ended for other outcomes, so that a repeat with the same files would, too (Y31).
#[must_use]
pub fn is_unaccepted(error: &Ended) -> bool {
    matches!(error, Ended::Backup(backup::BackupError::Unaccepted { .. }))
}

/// Whether a restore has begun there, and has not ended.
#[must_use]
pub fn was_begun(data: &Path) -> bool {
    backup::was_begun(data)
}

/// Whether a restore was killed while it moved its logs into place.
#[must_use]
pub fn was_interrupted(data: &Path) -> bool {
    backup::was_moving(data)
}

/// The slot of the old cluster with which this one began.
#[must_use]
pub fn restored_slot(data: &Path, cluster: ClusterId) -> Option<u64> {
    note_of(data, RESTORED, cluster)?.trim().parse().ok()
}

/// The cluster that this one was restored from, if this disk was.
pub(super) fn parent(data: &Path, cluster: ClusterId) -> Option<Parent> {
    serde_json::from_str(&note_of(data, PARENT, cluster)?).ok()
}

pub(crate) fn note_restored(data: &Path, cluster: ClusterId, parent: &Parent) -> io::Result<()> {
    for (name, text) in
        [(RESTORED, Slot(parent.slot).to_string()), (PARENT, serde_json::json!(parent).to_string())]
    {
        let mut file = fs::File::create(data.join(name))?;
        writeln!(file, "{cluster} {text}")?;
        file.sync_all()?;
    }
    Ok(())
}

/// A note begins with its cluster, because it may outlive the other files.
fn note_of(data: &Path, name: &str, cluster: ClusterId) -> Option<String> {
    Some(fs::read_to_string(data.join(name)).ok()?.strip_prefix(&cluster.to_string())?.to_owned())
}

const RESTORED: &str = "restored";
const PARENT: &str = "restored-from";

#[cfg(test)]
mod tests {
    use super::*;

    fn life(cluster: u128, first_base_ns: Option<u64>, last_ns: u64) -> Life {
        let cluster = ClusterId(cluster);
        Life {
            cluster,
            place: format!("s3://b/{cluster}"),
            parent: None,
            first_base_ns,
            last_ns: Some(last_ns),
            is_readable: true,
        }
    }

    fn may_restore(lives: &[Life], cluster: u128, instead_of: &[u128]) -> bool {
        let mut section = ClusterSection::default();
        section.restore = format!("s3://b/{}/", ClusterId(cluster));
        section.restore_instead_of = instead_of.iter().map(|id| ClusterId(*id).to_string()).collect();
        judge(lives, &section).is_ok()
    }

    #[test]
    fn f5_later_events_are_given_up_only_by_name() {
        let real = life(1, Some(10), 20);
        let failed_try = life(2, Some(30), 31);
        let lives = [real.clone(), failed_try.clone()];
        assert!(may_restore(&lives, 2, &[]) && may_restore(&lives, 1, &[2]));
        assert!(!may_restore(&lives, 1, &[]) && !may_restore(&lives, 3, &[1, 2]));

        let lives = [real.clone(), failed_try.clone(), life(3, Some(40), 50)];
        assert!(may_restore(&lives, 3, &[]));
        assert!(!may_restore(&lives, 1, &[2]), "the old lines stayed in the file");

        let went_on = [life(1, Some(10), 60), failed_try];
        assert!(!may_restore(&went_on, 2, &[]), "the newest cluster was a rehearsal");
        assert!(!may_restore(&[real, life(2, None, 31)], 1, &[]), "a cluster without a base had events, too");
        assert!(judge(&[], &ClusterSection::default()).is_ok());
        assert!(judge(&[life(1, None, 1)], &ClusterSection::default()).is_err());
    }
}
