//! `assizectl backup take`.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use assize_device::ReadOnlyDirectory;
use assize_device::directory::PINNED_FOLDER;
use assize_domain::DomainRegistry;
use assize_node::agreed::Agreed;
use assize_node::archive::fingerprint;
use assize_tools::aside;
use assize_wal::{Recovered, Superblock};
use serde_json::json;

use super::catalog::Catalog;
use super::copying::{Step, copy};
use super::made::{Made, is_refused};
use super::progress::{Doing, Progress, mib};
use super::signals::Signals;
use super::{BackupError, Backups, INCOMPLETE, make_folder, remove_folder, sync_directory};
use crate::archive::Switch;
use crate::cli;
use crate::exit::{Ended, Exit};
use crate::print::Printer;
use crate::stopped::{Replica, known_chosen};
use crate::superblock::superblock_in;

/// Copies a running replica's directory, evaluates the copy and keeps it.
pub(crate) fn take(
    command: &cli::BackupTake,
    domains: Arc<DomainRegistry>,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let signals = Signals::watch()?;
    match take_unless(&signals, command, domains, printer) {
        Err(Ended::Backup(BackupError::Interrupted)) => {
            let incomplete = command.backups.join(INCOMPLETE);
            aside::say(format_args!(
                "assizectl: interrupted; {} is gone on with by the next take",
                incomplete.display()
            ));
            Ok(signals.end())
        }
        ended => ended,
    }
}

fn take_unless(
    signals: &Signals,
    command: &cli::BackupTake,
    domains: Arc<DomainRegistry>,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let source = superblock_in(&command.data)?;
    let made = Made::before(&command.backups);
    let _held = Backups::hold(&command.backups)?;
    let taken = take_held(signals, command, &source, domains, printer);
    if taken.as_ref().is_err_and(is_refused) {
        made.remove();
    }
    taken
}

fn take_held(
    signals: &Signals,
    command: &cli::BackupTake,
    source: &Superblock,
    domains: Arc<DomainRegistry>,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let from = ReadOnlyDirectory::unlocked(&command.data);
    let backups = Backups::look(&command.backups)?;
    backups.warn();
    let of = |kept: &super::Kept| kept.catalog.cluster == source.cluster.to_string();
    if let Some(other) = backups.kept.iter().find(|kept| !of(kept)) {
        let (folder, found) = (command.backups.clone(), other.catalog.cluster.clone());
        return Err(BackupError::OtherCluster { folder, found, wanted: source.cluster }.into());
    }
    let replica = source.replica.0;
    let earlier = backups.kept.iter().rev().filter(|kept| kept.catalog.replica == replica);
    let earlier: Vec<_> = earlier.map(|kept| kept.path.clone()).collect();
    let incomplete = backups.incomplete();
    make_folder(&incomplete)?;
    let members = Agreed::decode(&source.parameters)?.members(source.list.as_deref());
    if !members.is_alone() && ReadOnlyDirectory::stopped(&command.data).is_err() {
        std::thread::sleep(FOLLOWER_WRITES_WITHIN);
    }
    let mut progress = Progress::default();
    let mut on_step = |step| tell_step(&mut progress, printer, step);
    let (copied, backup, recovered) =
        copy((&from, !command.without_journals), &incomplete, &earlier, signals, &mut on_step)?;
    // Copying may have found some of them damaged.
    let backups = Backups::look(&command.backups)?;
    let catalog: Catalog = evaluate(&backup, &recovered, &copied, domains, &mut |done, all| {
        signals.check()?;
        progress.tell(printer, Doing::Evaluated, done, all)
    })?;
    progress.end();
    let (slot, chosen) = (assize_wire::Slot(catalog.slot), catalog.chosen());
    // Of the survivors of a lost majority, the one with the highest ballot here has the most (P4).
    let ballot = super::founded::ballot_of(&recovered, slot);
    drop(backup);
    let same = backups.kept.iter().rfind(|kept| kept.catalog.slot == slot.0);
    if let Some(same) = same
        .filter(|same| same.catalog.digest != catalog.digest && same.catalog.chosen().min(chosen) == slot.0)
    {
        let (expected, found) = (same.catalog.digest.clone(), catalog.digest);
        return Err(BackupError::Differs { slot: slot.0, expected, found }.into());
    }
    // Its files are those of the same slots; what differs is how much is written ahead.
    if let Some(same) =
        same.filter(|same| same.catalog.digest == catalog.digest && same.catalog.chosen() >= chosen)
    {
        remove_folder(&incomplete)?;
        let value = json!({"slot": slot.0, "digest": catalog.digest, "path": same.path, "new": false});
        printer.answer(&value, || {
            format!("nothing was published since slot {slot}, which {} has", same.path.display())
        })?;
        return Ok(Exit::Success);
    }
    let path = keep(&backups, &catalog)?;
    if let Some(before) =
        backups.kept.last().map(|kept| kept.catalog.slot).filter(|before| *before < catalog.first_slot)
    {
        aside::say(format_args!(
            "assizectl: warning: no backup has the events of slots {} to {}, because a checkpoint came between. Take \
             backups more often, or use `backup follow`",
            before + 1,
            catalog.first_slot
        ));
    }
    tell_kept(&path, &catalog, ballot, &copied, printer)
}

/// Takes one into a folder on the replica's own filesystem. Its full segments are links, and take no space.
pub(crate) fn take_by_links(
    data: &Path,
    into: &Path,
    domains: Arc<DomainRegistry>,
    signals: &Signals,
) -> Result<Catalog, Ended> {
    make_folder(into)?;
    let own: [PathBuf; 2] = [data.join(PINNED_FOLDER), data.to_owned()];
    let (copied, backup, mut recovered) =
        copy((&ReadOnlyDirectory::unlocked(data), true), into, &own, signals, &mut |_| Ok(()))?;
    // The archive's slots go on from its last one, so that must be chosen.
    recovered.may_be_only_copy = false;
    if let Some(switch) = Switch::read(data, backup.superblock.cluster)
        && let Some(slot) =
            recovered.accepted.iter().find(|slot| fingerprint(slot.manifest) == switch.manifest)
    {
        recovered.chosen = recovered.chosen.max(slot.slot);
    }
    recovered.accepted_through = known_chosen(&recovered, &backup.agreed);
    evaluate(&backup, &recovered, &copied, domains, &mut |_, _| signals.check())
}

/// Evaluates a copy, and describes it. `progress` is told how many slots are done, and of how many.
fn evaluate(
    backup: &Replica,
    recovered: &Recovered,
    copied: &super::copying::Copied,
    domains: Arc<DomainRegistry>,
    progress: &mut dyn FnMut(u64, u64) -> Result<(), Ended>,
) -> Result<Catalog, Ended> {
    let source: &Superblock = &backup.superblock;
    let (replica, members) = (source.replica.0, backup.agreed.members(source.list.as_deref()));
    let mut states = backup.restore(recovered, domains)?;
    let first_slot = states.slot().0;
    let (chosen, last) =
        (known_chosen(recovered, &backup.agreed).0, recovered.accepted_through.0.max(first_slot));
    backup.retrace(recovered, &mut states, Some(last), |_, published, _| {
        let done = published.slot.0 - first_slot;
        progress(done, last - first_slot)
    })?;
    let (slot, digest) = states.digest().unwrap_or_else(|| panic!("a replica without shards"));
    if slot.0 == 0 {
        return Err(BackupError::Nothing.into());
    }
    let (entities, live_keys) = states.counts();
    let mut lacks = Vec::new();
    for chunk in recovered.outcomes.iter() {
        progress(last - first_slot, last - first_slot)?;
        lacks.extend(backup.read_outcomes(&chunk)?.err());
    }
    let catalog = Catalog {
        lacks,
        version: Catalog::VERSION,
        cluster: source.cluster.to_string(),
        replica,
        replicas: members.voters.count() as u8,
        first_slot,
        slot: slot.0,
        chosen_slot: Some(chosen),
        time_ns: states.tip().time.0,
        digest: digest.to_string(),
        entities,
        live_keys,
        taken_at_ns: SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as u64),
        bytes: copied.bytes,
        shared_bytes: copied.shared_bytes,
    };
    Ok(catalog)
}

fn tell_kept(
    path: &std::path::Path,
    catalog: &Catalog,
    ballot: assize_wire::Ballot,
    copied: &super::copying::Copied,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let Catalog { first_slot, slot, replica, entities, live_keys, ref digest, .. } = *catalog;
    let mut value =
        json!({"path": path, "new": true, "copied_bytes": copied.copied_bytes, "ballot": ballot.to_string()});
    let members = serde_json::to_value(catalog).expect("a catalog is JSON");
    value.as_object_mut().expect("an object").extend(members.as_object().expect("an object").clone());
    printer.answer(&value, || {
        format!(
            "{}: slots {} to {slot} of replica {replica}, {entities} entities, {live_keys} live keys\ndigest {digest}\nlast \
             slot {slot}, accepted under ballot {ballot}\n{} \
             copied, {} shared with earlier backups{}",
            path.display(),
            first_slot.max(1),
            mib(copied.copied_bytes),
            mib(copied.shared_bytes),
            catalog.undecided(slot).map_or(String::new(), |words| format!("\n{words}")),
        )
    })?;
    Ok(Exit::Success)
}

/// Gives a backup that is whole its name. One that knew less of the same slots may have the plain name already.
fn keep(backups: &Backups, catalog: &Catalog) -> Result<PathBuf, Ended> {
    let incomplete = backups.incomplete();
    catalog.write(&incomplete)?;
    sync_directory(&incomplete)?;
    let mut path = backups.root.join(format!("slot-{:012}", catalog.slot));
    if path.exists() {
        path = backups.root.join(format!("slot-{:012}-{}", catalog.slot, catalog.taken_at_ns));
    }
    fs::rename(&incomplete, &path).map_err(|error| Ended::Io(format!("naming {}", path.display()), error))?;
    sync_directory(&backups.root)?;
    Ok(path)
}

fn tell_step(progress: &mut Progress, printer: &mut Printer<'_>, step: Step) -> Result<(), Ended> {
    match step {
        Step::Reading => progress.show(printer, "reading the logs"),
        Step::Copied { done, all } => return progress.tell(printer, Doing::Copied, done, all),
        Step::Recovering => progress.show(printer, "reading the copy"),
        Step::Again => progress.say_once(
            "another checkpoint became active meanwhile, so copying begins again; what is there already is kept",
        ),
    }
    Ok(())
}

/// A follower that the majority does not wait for may write what it accepted a second later. Events that were answered
/// before a backup began belong in it.
const FOLLOWER_WRITES_WITHIN: Duration = Duration::from_millis(1_100);
