//! A cluster of hosts from one command (F6).
//!
//! | file | is |
//! |---|---|
//! | `plan.rs` | the operator's folder: hosts, configuration, authority and bundles |
//! | `rollout.rs` | those bundles, taken to the hosts by `ssh` |
//! | `install.rs` | one bundle, put in place |

mod install;
mod plan;
mod rollout;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use assize_domain::DomainRegistry;
use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};

use crate::exit::{Exit, complain};

/// `assize cluster`.
#[derive(Clone, Debug, PartialEq, Subcommand)]
pub enum ClusterCommand {
    /// Write an authority, a configuration and a bundle for each host. Run it again to apply a change
    #[command(visible_alias = "apply")]
    New(NewCluster),
}

/// `assize cluster new`.
#[derive(Clone, Debug, PartialEq, Args)]
pub struct NewCluster {
    /// The folder for all of it. It holds the cluster's keys
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// 1, 3 or 5 hosts, as they and the clients reach each other [default: as before]
    #[arg(long, value_name = "HOST,...", value_delimiter = ',')]
    hosts: Vec<String>,
    /// Install the bundles by the system's ssh, as root or with sudo, and wait until the cluster serves
    #[arg(long)]
    ssh: bool,
    /// The shards of a new cluster. A replica uses at most as many cores [default: 4]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=64))]
    shards: Option<u16>,
    /// Keep continuous backups of a new cluster there. The hosts get the AWS variables of this shell
    #[arg(long, value_name = "URL")]
    backup: Option<String>,
    /// Issue new certificates for the replicas, the operator and the client
    #[arg(long)]
    renew: bool,
    /// Remove hosts though the cluster then survives less
    #[arg(long)]
    confirm: bool,
}

/// `assize install`.
#[derive(Clone, Debug, PartialEq, Args)]
pub struct InstallCommand {
    /// This host's bundle, or - for standard input
    bundle: PathBuf,
    /// Put all files below this folder, and set up no user and no service
    #[arg(long, value_name = "DIR")]
    prefix: Option<PathBuf>,
}

/// All that one host needs.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Bundle {
    /// Tells the bundles of one folder from those of another.
    deployment: String,
    /// Without `[cores]`, the host chooses them.
    configuration: toml::Table,
    /// By their names in `/etc/assize`.
    files: BTreeMap<String, String>,
}

/// Why a step failed, and the exit code for it.
struct Failure(Exit, String);

impl<E: std::fmt::Display> From<E> for Failure {
    fn from(error: E) -> Failure {
        Failure(Exit::Usage, error.to_string())
    }
}

pub(crate) fn cluster(ClusterCommand::New(command): &ClusterCommand, domains: &DomainRegistry) -> Exit {
    end(plan::Plan::write(command, domains).and_then(|plan| rollout::roll_out(&plan, command)))
}

pub(crate) fn install(command: &InstallCommand, domains: &DomainRegistry) -> Exit {
    end(install::install(command, domains))
}

fn end(ended: Result<(), Failure>) -> Exit {
    ended.map_or_else(|Failure(exit, why)| complain(&why, exit), |()| Exit::Success)
}

fn read(path: &Path) -> Result<String, Failure> {
    Ok(assize_tls::read_text(path).map_err(|error| format!("{}: {error}", path.display()))?)
}

/// Replaces a file at once, since a replica may be reading it. `prepare` sees it before. False if it had this text.
fn replace(path: &Path, text: &str, prepare: impl Fn(&File) -> std::io::Result<()>) -> Result<bool, Failure> {
    let (differs, new) =
        (fs::read(path).ok().as_deref() != Some(text.as_bytes()), path.with_added_extension("new"));
    let write = || {
        let mut file: File =
            File::options().write(true).create(true).truncate(true).mode(0o600).open(&new)?;
        prepare(&file)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&new, path)
    };
    Ok(write().map(|()| differs).map_err(|error| format!("writing {}: {error}", path.display()))?)
}

fn run(command: &mut Command) -> Result<(), Failure> {
    let words: Vec<_> = [command.get_program()]
        .into_iter()
        .chain(command.get_args())
        .map(|word| word.to_string_lossy().into_owned())
        .collect();
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(Failure(Exit::Internal, format!("`{}` has failed ({status})", words.join(" ")))),
        Err(error) => Err(Failure(Exit::Host, format!("cannot run {}: {error}", words[0]))),
    }
}

const ETC: &str = "/etc/assize";
const STATE: &str = "/var/lib/assize";
