//! `assizectl rejoin`: brings back a replica whose disk was lost (R3). It formats an empty data directory as that of a
//! replica that has no vote, with what the cluster agreed on, and says what happens next. `assizectl join` does the
//! same for a new member (M9).
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | what is agreed, and the formatted directory |
//! | `others.rs` | what the other replicas say before, and while the replica comes back |

mod others;

use std::fs;
use std::path::Path;
use std::time::Duration;

use assize_device::DeviceOptions;
use assize_domain::DomainRegistry;
use assize_node::agreed::Agreed;
use assize_setup::config::ConfigFile;
use assize_setup::{AgreedFile, NewDisk, allowed_cpus, format};
use serde_json::{Value, json};

use crate::agreed::agreed_in;
use crate::cli::{RejoinCommand, Where};
use crate::exit::{Ended, Exit};
use crate::print::Printer;
use crate::remote::members::watch_member;
use crate::superblock::superblock_in;
use others::Others;

/// The same as [`rejoin`], but it may be repeated: a directory that holds this member already is left as it is.
pub(crate) fn join(
    command: &RejoinCommand,
    domains: &DomainRegistry,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let (file, agreed) = (ConfigFile::load(&command.config).map_err(Ended::Config)?, agreed(command)?);
    let (data, replica) = (&file.config.data_directory, file.config.replica);
    if !superblock_in(data).is_ok_and(|there| (there.cluster, there.replica.0) == (agreed.cluster, replica)) {
        return rejoin(command, domains, printer);
    }
    let told = formatted(command, &file, &agreed);
    printer.answer(&told, || {
        format!("{} holds member {replica} already: nothing was changed", data.display())
    })?;
    if command.watch { watch_member(&at(command), replica, printer) } else { Ok(Exit::Success) }
}

fn at(command: &RejoinCommand) -> Where {
    Where { http: command.http.clone(), timeout: Duration::from_secs(5), identity: command.identity.clone() }
}

/// A replica that is not gone, or is of another cluster, ends it with [`Exit::No`].
pub(crate) fn rejoin(
    command: &RejoinCommand,
    domains: &DomainRegistry,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let file = ConfigFile::load(&command.config).map_err(Ended::Config)?;
    let agreed = agreed(command)?;
    let others = match command.http.is_empty() {
        true => None,
        false => Some(Others::at(&command.http, command.identity.as_deref(), file.config.replica, &agreed)?),
    };
    if command.watch && file.config.listen.http.is_none() {
        let path = command.config.display();
        return Err(Ended::Usage(format!("--watch: {path} has no [listen] http, where others could ask it")));
    }
    if let Some(others) = &others {
        others.wait_until_it_is_gone()?;
    }
    let stored =
        command.from.as_deref().map(superblock_in).transpose()?.and_then(|superblock| superblock.list);
    let list = others.iter().flat_map(Others::lists).chain(stored).max_by_key(|list| list.number);
    let members = agreed.members(list.as_deref());
    if others.is_some() && !members.all.has(file.config.replica_id()) {
        return Err(Ended::No(format!(
            "{} has replica = {}, and the members are {}: nothing was formatted. `assizectl members add` gives a new \
             machine its id",
            command.config.display(),
            file.config.replica,
            members.all
        )));
    }
    if let Some(others) = others.as_ref().filter(|_| !members.voters.has(file.config.replica_id())) {
        others.check_files()?;
    }
    // A directory without the secret would be formatted, and its start refused.
    if list.is_some() {
        file.secrets().map_err(Ended::Config)?;
    }
    format(
        &file,
        (&agreed, list.as_ref()),
        domains.state_bytes_max(),
        NewDisk::Rejoins,
        &allowed_cpus(),
        &DeviceOptions::default(),
    )?;
    let (told, votes) = (
        formatted(command, &file, &agreed.under(list.as_deref())),
        members.voters.has(file.config.replica_id()),
    );
    printer.answer(&told, || if votes { text(&told, command) } else { text_of_learner(&told, command) })?;
    printer.finish()?;
    match others {
        Some(_) if command.watch && !votes => watch_member(&at(command), file.config.replica, printer),
        Some(others) if command.watch => others.watch(printer),
        _ => Ok(Exit::Success),
    }
}

/// From another replica's directory, or from a file.
fn agreed(command: &RejoinCommand) -> Result<Agreed, Ended> {
    match (&command.from, &command.agreed) {
        (Some(data), _) => agreed_in(data),
        (None, Some(file)) => {
            let text = fs::read_to_string(file).map_err(|error| unreadable(file, error))?;
            AgreedFile::parse(&text).map_err(|error| Ended::AgreedFile(file.clone(), error))
        }
        (None, None) => Err(Ended::Usage("--from DIR or --agreed FILE says what is agreed".to_owned())),
    }
}

fn unreadable(file: &Path, error: std::io::Error) -> Ended {
    Ended::Usage(format!("--agreed {}: {error}", file.display()))
}

fn formatted(command: &RejoinCommand, file: &ConfigFile, agreed: &Agreed) -> Value {
    json!({
        "replica": file.config.replica,
        "cluster": agreed.cluster.to_string(),
        "data_directory": file.config.data_directory,
        "config": command.config,
        "others_needed": agreed.replicas / 2 + 1,
    })
}

fn text(told: &Value, command: &RejoinCommand) -> String {
    let replica = &told["replica"];
    let (cluster, needed) = (super::remote::shown(&told["cluster"]), &told["others_needed"]);
    let data = super::remote::shown(&told["data_directory"]);
    let then = match command.watch {
        true => "",
        false => "\n`assizectl status` shows it as rejoining until then.",
    };
    format!(
        "replica {replica} of cluster {cluster} is formatted to rejoin, in {data}\n\
         Start it now: assize serve --config {}, or its service. Keep the others up: it has no vote, and counts as down, until\n\
         {needed} of them have told it what it may have promised and accepted, and all of that is here.{then}\n\
         The disk that was lost must never be used again.",
        command.config.display()
    )
}

fn text_of_learner(told: &Value, command: &RejoinCommand) -> String {
    let [member, cluster, data] =
        ["replica", "cluster", "data_directory"].map(|of| super::remote::shown(&told[of]));
    format!(
        "member {member} of cluster {cluster} is formatted, in {data}\n\
         Start it now: assize serve --config {}, or its service. It catches up as a learner, and `assizectl members` \
         shows how far it is.",
        command.config.display()
    )
}
