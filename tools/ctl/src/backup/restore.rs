//! `assizectl restore`: a backup becomes a replica of another cluster.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use assize_device::owner::user_name;
use assize_domain::DomainRegistry;
use assize_node::agreed::{Agreed, default_copies};
use assize_node::archive::LogTip;
use assize_node::retrace::Retrace;
use assize_setup::config::FormatArgs;
use assize_shards::limits::{ENTITY_CAPACITY_MAX, WARDEN_CAPACITY_MAX};
use assize_tools::aside;
use assize_wire::{ClusterId, Hash, ReplicaId, Slot};
use serde_json::{Value, json};

use super::events::Walked;
use super::founded::{self, Identity};
use super::heir::Origin;
use super::point::Point;
use super::progress::{Doing, Progress};
use super::source::Source;
use super::sweeps::Released;
use super::target::{self, Target};
use super::undo::Undo;
use super::{BackupError, Catalog, check_indexes};
use crate::archive::Archive;
use crate::archive::bases::Parent;
use crate::archive::founding::note_restored;
use crate::cli::RestoreCommand;
use crate::exit::{Ended, Exit};
use crate::print::Printer;
use crate::stopped::Replica;

/// What a restore has made, for programs and for people.
pub(super) struct Restored {
    pub(super) document: Value,
    text: String,
    exit: Exit,
}

/// Writes a data directory that a replica of a new cluster starts from, and reads it back.
pub(crate) fn restore(
    command: &RestoreCommand,
    domains: Arc<DomainRegistry>,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let archive: Option<Archive> = Archive::find(&command.backup, &command.key.key_file)?;
    if let Some(archive) = &archive {
        archive.check_later_clusters(command)?;
    }
    let Restored { document, text, exit } = restore_from(archive.as_ref(), command, domains, printer)?;
    printer.answer(&document, || text)?;
    Ok(exit)
}

/// The same from an archive that is open already. Returns what `--json` prints.
///
/// # Errors
/// As `assizectl restore`.
pub fn restore_archive(
    archive: &Archive,
    command: &RestoreCommand,
    domains: Arc<DomainRegistry>,
) -> Result<Value, Ended> {
    Ok(restore_from(Some(archive), command, domains, &mut Printer::new(io::sink(), true))?.document)
}

/// Without an archive it reads the backups that the command names.
pub(super) fn restore_from(
    archive: Option<&Archive>,
    command: &RestoreCommand,
    domains: Arc<DomainRegistry>,
    printer: &mut Printer<'_>,
) -> Result<Restored, Ended> {
    let mut undo: Option<Undo> = Undo::prepare(command, &domains, printer)?;
    // An undo has read the history to its end. What remains is to restore the part that stays as it was.
    let unchanged: Option<Point> = undo.as_ref().map(|undo| Point::Slot(undo.begins_after().0));
    let command = &RestoreCommand { to: unchanged.or(command.to), ..command.clone() };
    let (mut source, target): (Source, Option<Target>) = match archive {
        Some(archive) => {
            let target = Target::begin(&command.data)?;
            (Source::of_archive(archive, command.to, command.to, &target.work)?, Some(target))
        }
        None => (Source::of_backups(&command.backup, command.to, command.to)?, None),
    };
    target::check(&command.data)?;
    let End { tip: end, catalog, lacks } = end_of(command, &mut source, undo.as_ref())?;
    let Source { backup, recovered, .. } = &source;
    let to: Slot = end.slot;
    let time = Point::Time(end.time.0);
    let (old, had_lists) =
        (backup.superblock.cluster, backup.superblock.list.is_some() || source.list.is_some());
    let (chosen, undecided) =
        if archive.is_some() { (to.0, None) } else { (catalog.chosen().min(to.0), catalog.undecided(to.0)) };
    let mut states = backup.restore_within(command.memory, recovered, Arc::clone(&domains))?;
    let agreed = raised(in_force(&source, &mut states, command.replicas), command, &domains)?;
    let replicas = agreed.replicas;
    if command.replica >= replicas {
        return Err(BackupError::NoSuchReplica { asked: command.replica, replicas }.into());
    }
    let (cluster, goes_on_after) = found(command, &source, undo.as_ref())?;
    let mut agreed = Agreed { cluster, ..agreed };
    let who = Identity {
        agreed: &mut agreed,
        replica: ReplicaId(command.replica),
        record_key: drawn()?,
        goes_on_after,
    };
    let target: Target = target.map_or_else(|| Target::begin(&command.data), Ok)?;
    let mut progress = Progress::default();
    let mut released = Released::new(Arc::clone(&domains));
    let mut tell = |what, done, all| progress.tell(printer, what, done, all);
    let digest =
        founded::write(&source, undo.as_mut(), &mut released, &mut states, who, &target.work, &mut tell)?;
    if let Some((undo, accepted)) = undo.as_mut().zip(command.accepted.as_deref()) {
        undo.check_accepted(accepted, printer)?;
    }
    // Another number of shards has another digest, and the same sum.
    let is_dealt: bool = agreed.shard_count != backup.agreed.shard_count;
    let written = digest_of(&states, is_dealt);
    let goes_on_after: Slot = states.slot();
    if undo.is_none() && to.0 == catalog.slot && digest.to_string() != catalog.digest {
        return Err(
            BackupError::Differs { slot: to.0, expected: catalog.digest, found: digest.to_string() }.into()
        );
    }
    let (entities, live_keys) = states.counts();
    let parent = Parent { cluster: old.to_string(), slot: to.0, time_ns: end.time.0 };
    // Both at once would need the memory of two replicas.
    drop((states, source));
    progress.tell(printer, Doing::ReadBack, 0, entities)?;
    let mut findings: Vec<String> = read_back(&target, command, domains, |states| {
        let found = digest_of(states, is_dealt);
        let differs =
            BackupError::Differs { slot: to.0, expected: digest.to_string(), found: found.1.to_string() };
        if found == written { Ok(()) } else { Err(differs) }
    })?;
    findings.append(&mut released.findings);
    if archive.is_some() {
        note_restored(&command.data, cluster, &parent)
            .map_err(|error| Ended::Io(format!("writing {}", command.data.display()), error))?;
    }
    target.finish()?;
    progress.end();
    let owner = std::fs::metadata(command.data.join("lock")).map(|lock| user_name(lock.uid()));
    let owner =
        owner.map_err(|error| Ended::Io(format!("looking into {}", command.data.display()), error))?;
    let document = json!({
        "data": command.data, "cluster": cluster.to_string(), "replica": command.replica, "replicas": replicas,
        "slot": to.0, "digest": digest.to_string(), "entities": entities, "live_keys": live_keys,
        "chosen_slot": chosen, "next_slot": goes_on_after.0 + 1, "owner": owner,
        "shards": agreed.shard_count, "time": time.to_string(), "lacks": lacks, "findings": findings,
    });
    let mut lines = vec![format!(
        "{}: replica {} of {replicas} of the new cluster {cluster}, after slot {to} of cluster {old}\n{entities} entities, \
         {live_keys} live keys, digest {digest}; it goes on with slot {}",
        command.data.display(),
        command.replica,
        goes_on_after.next(),
    )];
    lines.push(format!("the last restored slot is of {time}"));
    lines.extend(undecided);
    lines.extend(next_steps(command, &agreed, &owner, to, had_lists, archive));
    with_undo(Restored { document, text: lines.join("\n"), exit: Exit::Success }, undo, printer)
        .map(Restored::with_findings)
}

fn digest_of(states: &Retrace, is_dealt: bool) -> (Slot, Hash) {
    let (slot, digest) = states.digest().unwrap_or_else(|| panic!("a replica without shards"));
    (slot, if is_dealt { states.portable_digest() } else { digest })
}

/// What counts is what a start finds. Returns what its indexes lack (Y30).
fn read_back(
    target: &Target,
    command: &RestoreCommand,
    domains: Arc<DomainRegistry>,
    compare: impl FnOnce(&Retrace) -> Result<(), BackupError>,
) -> Result<Vec<String>, Ended> {
    let restored = Replica::open(&target.work)?;
    let mut states = restored.restore_within(command.memory, &restored.recover()?, domains)?;
    compare(&states)?;
    check_indexes(&mut states, &restored.agreed)
}

impl Restored {
    /// What is wrong with its indexes and sweeps, a sentence each.
    pub(super) fn findings(&self) -> Vec<&str> {
        self.document["findings"].as_array().into_iter().flatten().filter_map(Value::as_str).collect()
    }

    fn with_findings(self) -> Restored {
        let findings: String = self.findings().join("\n");
        if findings.is_empty() {
            return self;
        }
        Restored {
            text: format!("{}\nthe replica is restored, but:\n{findings}", self.text),
            exit: Exit::No,
            ..self
        }
    }
}

/// Where the restored history ends.
struct End {
    tip: LogTip,
    /// That of the last backup or base.
    catalog: Catalog,
    /// What `--allow-loss` has let pass, in words.
    lacks: Option<String>,
}

/// Refuses a source that falls short.
fn end_of(command: &RestoreCommand, source: &mut Source, undo: Option<&Undo>) -> Result<End, Ended> {
    if let Some(undo) = undo {
        undo.follow(source)?;
        let Walked { end, catalog, lacks, .. } = &undo.walked;
        return Ok(End { tip: *end, catalog: catalog.clone(), lacks: lacks.clone() });
    }
    let lacks: Option<String> = source.check_reach(command.to, command.allow_loss)?;
    if source.tip.slot == Slot::ZERO {
        return Err(source.lacks_slot(0));
    }
    Ok(End { tip: source.tip, catalog: source.catalog.clone(), lacks })
}

/// Names the events that have come out differently, and adds what the undo has done.
fn with_undo(
    mut restored: Restored,
    undo: Option<Undo>,
    printer: &mut Printer<'_>,
) -> Result<Restored, Ended> {
    let Some(mut undo) = undo else { return Ok(restored) };
    undo.print_changes(printer)?;
    restored.document["undo"] = undo.summary();
    restored.text.extend(undo.sentences().iter().map(|sentence| format!("\n{sentence}")));
    Ok(Restored { exit: undo.exit(), ..restored })
}

/// The new cluster, and the slot after which it goes on.
fn found(command: &RestoreCommand, source: &Source, undo: Option<&Undo>) -> Result<(ClusterId, Slot), Ended> {
    let (Source { catalog, tip, .. }, old) = (source, source.backup.superblock.cluster);
    let (to, manifest, last) = (tip.slot, tip.hash, source.recovered.accepted_through.max(tip.slot));
    if command.to.is_none() && last > to && !source.is_archived() {
        aside::say(format_args!(
            "assizectl: this backup also has slots through {last}, whose events may have been answered; --to {last} includes them"
        ));
    }
    let history: Hash = undo.map_or(manifest, Undo::digest);
    let end: Slot = undo.map_or(to, |undo| undo.walked.end.slot);
    let origin = Origin { cluster: old, slot: to, manifest: history };
    let cluster = match command.cluster.map(ClusterId) {
        None => {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            let age_ms = (now.as_millis() as u64).saturating_sub(catalog.time_ns / 1_000_000);
            origin.new_cluster(drawn()?, age_ms, last.max(end))
        }
        Some(same) if same == old => return Err(BackupError::SameCluster(old).into()),
        Some(given) if !origin.is_of(given) => return Err(BackupError::OtherSlot { given, slot: end }.into()),
        Some(given) => given,
    };
    Ok((cluster, origin.first_slot(cluster)))
}

/// What an operator has to do now, a line each.
fn next_steps(
    command: &RestoreCommand,
    agreed: &Agreed,
    owner: &str,
    to: Slot,
    had_lists: bool,
    archive: Option<&Archive>,
) -> Vec<String> {
    let Agreed { cluster, entity_capacity, warden_capacity, .. } = agreed;
    let data = command.data.display();
    let mut lines = vec![format!(
        "the files belong to the user {owner}; if the replica runs as another one: chown -R USER: {data}"
    )];
    lines.push(archive.map_or("give the new cluster's backups a new folder".to_owned(), |it| {
        format!("the old cluster's archive is {}; it stays until `backup remove` deletes it", it.place())
    }));
    if let Some(shards) = command.shards {
        let is_unlimited = *entity_capacity == FormatArgs::UNLIMITED;
        let entities = if is_unlimited { "any number of".to_owned() } else { entity_capacity.to_string() };
        lines.push(format!(
            "assign its {shards} shards in [cores]; each holds {entities} entities and {warden_capacity} keys"
        ));
    }
    if agreed.replicas > 1 {
        lines.push(format!("save its agreed.json anew: assizectl agreed --data {data} --json"));
        let mut line = format!(
            "restore each other replica from a backup of the same slot with --replica N --cluster {cluster} --to {to}"
        );
        // Backups of several members may know different lists.
        if had_lists || command.replicas.is_some() {
            line += &format!(" --replicas {}", agreed.replicas);
        }
        line.extend(command.without.iter().map(|file| format!(" --without {}", file.display())));
        line.extend(command.corrected.iter().map(|file| format!(" --corrected {}", file.display())));
        line.extend(command.shards.map(|shards| format!(" --shards {shards}")));
        if command.entity_capacity.or(command.warden_capacity).is_some() {
            line += &format!(" --entity-capacity {entity_capacity} --warden-capacity {warden_capacity}");
        }
        lines.push(line);
    }
    lines
}

/// The parameters at the end, for so many replicas or else for as many as vote by the newest list. `states` are
/// those of the checkpoint.
fn in_force(source: &Source, states: &mut Retrace, replicas: Option<u8>) -> Agreed {
    let lists = [source.backup.superblock.list.as_deref(), source.list.as_deref()];
    let newest: Agreed =
        source.backup.agreed.under(lists.into_iter().flatten().max_by_key(|list| list.number));
    let shard = &states.shards_mut()[0];
    let ((warden_capacity, entity_capacity), warden_ttl_ns) =
        (shard.capacities(), shard.key_lifetime().ttl_ns);
    let at_checkpoint = Agreed { warden_capacity, entity_capacity, warden_ttl_ns, ..newest.clone() };

    let replicas: u8 = replicas.unwrap_or(newest.replicas);
    let copies: u8 = if replicas == newest.replicas { newest.copies } else { default_copies(replicas) };
    Agreed { replicas, copies, ..at_checkpoint.under(source.list.as_deref()) }
}

/// The parameters with the shards and capacities that the command asks for.
fn raised(mut agreed: Agreed, command: &RestoreCommand, domains: &DomainRegistry) -> Result<Agreed, Ended> {
    if let Some(shards) = command.shards {
        let share = |capacity: u64, most: u32| {
            (capacity * u64::from(agreed.shard_count)).div_ceil(shards.into()).min(most.into())
        };
        agreed.warden_capacity = share(agreed.warden_capacity, WARDEN_CAPACITY_MAX);
        // The highest capacity sets no bound, so there is none to share (G30).
        if agreed.entity_capacity < ENTITY_CAPACITY_MAX.into() {
            agreed.entity_capacity = share(agreed.entity_capacity, ENTITY_CAPACITY_MAX);
        }
        agreed.shard_count = shards;
    }
    for (option, asked, capacity) in [
        ("--entity-capacity", command.entity_capacity, &mut agreed.entity_capacity),
        ("--warden-capacity", command.warden_capacity, &mut agreed.warden_capacity),
    ] {
        if asked.is_some_and(|asked| asked < *capacity) {
            return Err(Ended::Usage(format!("{option} can only rise: the backup has {capacity}")));
        }
        *capacity = asked.unwrap_or(*capacity);
    }
    agreed.check().map_err(|error| Ended::Usage(error.to_string()))?;
    // The replica's own `[memory]` is not known here. A start warns of what was not raised.
    let is_raised: bool = command.entity_capacity.or(command.warden_capacity).is_some();
    match assize_setup::check_tables(&agreed, &assize_setup::config::Memory::LEAST, domains.state_bytes_max())
    {
        Err(tables) if is_raised => Err(Ended::Usage(tables.to_string())),
        _ => Ok(agreed),
    }
}

fn drawn() -> Result<u128, Ended> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes)
        .map_err(|error| Ended::Io("drawing random bytes".to_owned(), io::Error::other(error.to_string())))?;
    Ok(u128::from_le_bytes(bytes))
}
