//! `assizectl backup remove`: deletes the archive of a cluster that a later one has replaced (Y17).
//!
//! No follower does that by itself. It cannot tell whether its own cluster is a rehearsal, and the other the real one.

use std::path::Path;

use serde_json::json;

use super::bucket::{ABOUT, FOLDERS};
use super::clusters::{self, Life};
use super::survey::{Scope, Survey};
use super::{Archive, Place};
use crate::cli::BackupList;
use crate::exit::{Ended, Exit};
use crate::print::Printer;

pub(crate) fn remove(command: &BackupList, printer: &mut Printer<'_>) -> Result<Exit, Ended> {
    let text = command.backups.to_string_lossy();
    let Place { root, cluster: Some(cluster) } = Place::parse(&text) else {
        return Err(Ended::Usage(format!(
            "{text} does not end with the id of a cluster. `backup list` shows them"
        )));
    };
    let archives: Vec<Archive> = Archive::all(Path::new(root), &command.key.key_file)?;
    let lives: Vec<Life> = clusters::lives(&archives)?;
    let Some(at) = archives.iter().position(|archive| archive.cluster == cluster) else {
        return Err(Ended::Usage(format!("{root} has no cluster {cluster}")));
    };
    let mut successor: Option<&Life> = None;
    for (other, life) in archives.iter().zip(&lives) {
        if other.cluster != cluster && life.last_ns > lives[at].last_ns && can_be_restored(other)? {
            successor = Some(life);
            break;
        }
    }
    let Some(successor) = successor else {
        return Err(Ended::No(format!(
            "{} stays, because no other cluster there has gone on after it and can be restored",
            lives[at]
        )));
    };
    let archive = &archives[at];
    let objects = delete_all(archive, &lives[at], successor)?;
    let value = json!({"archive": archive.place(), "removed_objects": objects});
    printer.answer(&value, || format!("{} is removed, with {objects} objects", archive.place()))?;
    Ok(Exit::Success)
}

/// Returns how many objects the folders had.
fn delete_all(archive: &Archive, life: &Life, successor: &Life) -> Result<usize, Ended> {
    assert!(
        archive.cluster == life.cluster
            && successor.cluster != life.cluster
            && successor.last_ns > life.last_ns,
        "Y17: {} would go because {successor} has replaced {life}",
        archive.place()
    );
    let mut objects = 0;
    for folder in FOLDERS {
        let names: Vec<String> = archive.bucket.names(folder, "")?;
        objects += names.len();
        archive.bucket.delete(names.iter().map(|name| format!("{folder}/{name}")))?;
    }
    archive.bucket.delete([ABOUT.to_owned()])?;
    Ok(objects)
}

/// It reads every byte that such a restore needs: the cluster that goes may be the only other copy.
fn can_be_restored(archive: &Archive) -> Result<bool, Ended> {
    match Survey::take(archive, Scope::Newest) {
        Ok(survey) => Ok(survey.reaches_end),
        // It has another key.
        Err(Ended::Archive(_)) => Ok(false),
        Err(error) => Err(error),
    }
}
