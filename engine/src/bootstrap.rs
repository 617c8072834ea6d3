//! The shell of `assize_node::bootstrap`: an empty replica asks the others, and formats its directory (F1 to F5).

mod callers;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use assize_ctl::archive::founding;
use assize_device::{DataDirectory, DeviceOptions, ReadOnlyDirectory};
use assize_domain::DomainRegistry;
use assize_gate::{Gate, inquiry};
use assize_node::bootstrap::{Bootstrap, Decision, Founders, Report, Wait};
use assize_setup::report::{self, PeerDisk};
use assize_setup::{NewDisk, allowed_cpus};
use assize_wal::formatted::{Formatted, formatted};
use assize_wire::manifest::ChosenList;
use assize_wire::{Members, ReplicaId, ReplicaSet};

use crate::alarms::founders::present_config;
use crate::boot::{self, BootError, Replica};
use crate::config::{Address, Agreed, ClusterSection, Config, ConfigFile};
use callers::Callers;

/// Has a running replica answer those that are empty.
pub(crate) fn answer_inquiries(file: &ConfigFile, replica: &Replica) {
    let (file, board) = (file.clone(), Arc::clone(&replica.board));
    let reporter = move || {
        let data = &file.config.data_directory;
        let (superblock, control) = (boot::superblock_in(data)?, board.read().control);
        let restored: u64 = founding::restored_slot(data, superblock.cluster).unwrap_or(0);
        Some(report::of_formatted(
            superblock,
            restored,
            [control.connected, control.connected_64, control.connected_128, control.connected_192],
            present_config(&file).could_found(),
        ))
    };
    inquiry::report_with(&replica.gate, Arc::new(reporter));
}

/// The file as a start takes it. The members that it names before they are added are no peers yet (F13).
pub(crate) fn without_newcomers(file: &ConfigFile) -> ConfigFile {
    let unchanged = boot::superblock_in(&file.config.data_directory).filter(|stored| stored.list.is_none());
    match unchanged.and_then(|stored| Agreed::decode(&stored.parameters).ok()) {
        Some(agreed) => {
            ConfigFile { config: file.config.without_newcomers(agreed.replicas), source: file.source.clone() }
        }
        None => file.clone(),
    }
}

/// Whether the replica has to find out what it is. A start names every other fault of the directory.
pub(crate) fn is_due(config: &Config) -> bool {
    let is_empty = || {
        matches!(
            formatted(&mut ReadOnlyDirectory::unlocked(&config.data_directory)),
            Ok(Formatted::No | Formatted::Unfinished)
        )
    };
    config.cluster.is_some()
        && (!config.data_directory.exists()
            || is_empty()
            || founding::was_interrupted(&config.data_directory))
}

/// Returns when the directory is formatted, or when `wait` says no. That is told what the replica waits for.
pub(crate) fn run(
    file: &ConfigFile,
    domains: &Arc<DomainRegistry>,
    mut wait: impl FnMut(&str) -> bool,
) -> Result<(), BootError> {
    let (config, own) = (&file.config, file.config.replica_id());
    if !config.data_directory.is_dir() {
        return Err(BootError::NoDirectory(config.data_directory.clone()));
    }
    // Nobody shall count on a founder that cannot start.
    boot::check_host(file)?;
    file.validate(&allowed_cpus(), None)?;
    boot::wanted_logic(file, domains)?;
    drop(DataDirectory::open(&config.data_directory, false)?);
    let founders: ReplicaSet = config.founders();
    if founders.count() == 1 && own.0 > 0 {
        let accepted: String =
            "the members' addresses, since an empty replica with [cluster] asks them".to_owned();
        return Err(file
            .source
            .refuse("federation.replicas", "no other replica".to_owned(), accepted)
            .into());
    }
    let members = Members { all: founders, voters: founders, next_id: 0, ..Members::first(1, 1) };
    let gate: Arc<Gate> = Gate::before_start(file, members, Arc::clone(domains))?;
    let callers: Option<Callers> = Callers::listen(file, &gate)?;
    let opened: Instant = Instant::now();

    let mut bootstrap = Bootstrap::new(own, founders, callers.is_some().then_some(0));
    let mut round = Round::default();
    let mut unaccepted: Option<String> = None;
    let mut dialled = ReplicaSet::default();
    let listen = |longer| callers.as_ref().map_or_else(ReplicaSet::default, |callers| callers.take(longer));
    loop {
        let told: Report = bootstrap.report();
        inquiry::report_with(&gate, Arc::new(move || Some(report::of_empty(told, Founders::of(founders)))));
        round = Round::ask(config, &gate, round.newest_list());
        let now_ns = opened.elapsed().as_nanos() as u64;
        dialled = dialled.iter().chain(listen(Duration::ZERO).iter()).collect();
        let why: Option<String> = match bootstrap.decide(&round.reports, std::mem::take(&mut dialled), now_ns)
        {
            // Every founding waits for this, so it is no news for an operator.
            Decision::Wait(Wait::Silence(left_ns)) => {
                dialled = listen(Duration::from_nanos(left_ns));
                continue;
            }
            Decision::Wait(Wait::Founders(_)) if own.0 == 0 => {
                let found: String = format!("replicas {founders}, which are all empty");
                let accepted: String = "1, 3 or 5 addresses with ids from 0, to create a cluster".to_owned();
                return Err(file.source.refuse("federation.replicas", found, accepted).into());
            }
            Decision::Wait(why) => Some(round.explain(why)),
            decision => carry_out(file, domains, decision, &round, &mut unaccepted)?,
        };
        if !why.is_some_and(|why| wait(&format!("this replica's disk is empty, and {why}"))) {
            return Ok(());
        }
    }
}

/// Formats the directory, or says why it must wait all the same. An `unaccepted` undo is not evaluated a second time.
fn carry_out(
    file: &ConfigFile,
    domains: &Arc<DomainRegistry>,
    decision: Decision,
    round: &Round,
    unaccepted: &mut Option<String>,
) -> Result<Option<String>, BootError> {
    let section: &ClusterSection = file.config.cluster.as_ref().expect("only such a replica bootstraps");
    let mut restore = |like: Option<_>| {
        if like.is_none() && unaccepted.is_some() {
            return unaccepted.clone();
        }
        let error = founding::restore(file, like, Arc::clone(domains)).err()?;
        let why = format!("its restore has failed: {error}");
        *unaccepted = founding::is_unaccepted(&error).then(|| why.clone());
        Some(why)
    };
    let (Decision::Cofound(from) | Decision::Rejoin(from)) = decision else {
        if let Err(why) = founding::check_archive(&file.config) {
            return Ok(Some(format!("it creates no cluster: {why}")));
        }
        if !section.restore.is_empty() {
            return Ok(restore(None));
        }
        let founded = boot::format(file, &section.format_args(file)?, NewDisk::First, domains)?;
        founded
            .warnings
            .iter()
            .for_each(|warning| assize_tools::aside::say(format_args!("assize: warning: {warning}")));
        tracing::info!(cluster = %founded.agreed.cluster, "all disks are empty, so this replica has created a cluster");
        return Ok(None);
    };
    let PeerDisk { superblock, agreed, restored } = &round.disks[&from];
    let disk: NewDisk = if decision == Decision::Rejoin(from) { NewDisk::Rejoins } else { NewDisk::First };
    if disk == NewDisk::First && superblock.checkpoint.is_some() {
        return Ok(match *restored > 0 && !section.restore.is_empty() {
            true => restore(Some((agreed, *restored))),
            false => Some(format!(
                "replica {from} has begun with a backup. Restore this one too, or run `assizectl rejoin`"
            )),
        });
    }
    assize_setup::format(
        file,
        (agreed, superblock.list.as_ref()),
        domains.state_bytes_max(),
        disk,
        &allowed_cpus(),
        &DeviceOptions::default(),
    )?;
    tracing::info!(cluster = %agreed.cluster, rejoins = disk == NewDisk::Rejoins, "the empty disk is formatted");
    // A domain of the founders may be a module by now. Then this program can begin only at a checkpoint.
    if superblock.checkpoint.is_some() && !boot::has_first_logic(agreed, domains) {
        boot::rebuild(file, domains.speaks())?;
    }
    Ok(None)
}

/// The answers to one question each.
#[derive(Default)]
struct Round {
    reports: Vec<(ReplicaId, Report)>,
    disks: BTreeMap<ReplicaId, PeerDisk>,
    failures: BTreeMap<ReplicaId, String>,
}

impl Round {
    /// Asks the replicas of the configuration and those of the list, side by side.
    fn ask(config: &Config, gate: &Arc<Gate>, list: Option<&ChosenList>) -> Round {
        let mut others: BTreeMap<ReplicaId, Vec<Address>> =
            config.federation.addresses(list.map(|list| &**list));
        for (id, addresses) in config.federation.addresses(None) {
            others.entry(id).or_insert(addresses);
        }
        others.remove(&config.replica_id());
        let ask = |id: ReplicaId, at: &Address| {
            let bytes: Vec<u8> =
                inquiry::ask(gate, id, (&at.host, at.port)).map_err(|error| format!("{at}: {error}"))?;
            report::parse(&bytes, config.could_found())
                .ok_or_else(|| format!("{at}: its disk needs a newer program"))
        };
        let mut round = Round::default();
        thread::scope(|scope| {
            let asking: Vec<_> = others
                .iter()
                .map(|(&id, at)| {
                    (
                        id,
                        scope.spawn(move || {
                            ask(id, &at[0]).or_else(|why| at.get(1).map_or(Err(why), |at| ask(id, at)))
                        }),
                    )
                })
                .collect();
            for (id, asking) in asking {
                match asking.join().expect("a panic ends the process") {
                    Ok((report, disk)) => {
                        round.reports.push((id, report));
                        round.disks.extend(disk.map(|disk| (id, disk)));
                    }
                    Err(why) => drop(round.failures.insert(id, why)),
                }
            }
        });
        round
    }

    fn newest_list(&self) -> Option<&ChosenList> {
        self.disks.values().filter_map(|disk| disk.superblock.list.as_ref()).max_by_key(|list| list.number)
    }

    fn explain(&self, why: Wait) -> String {
        let Wait::Answers(silent) = why else { return why.to_string() };
        silent
            .iter()
            .filter_map(|id| self.failures.get(&id))
            .fold(why.to_string(), |text, failure| format!("{text}; {failure}"))
    }
}
