//! A cluster of hosts from one command (F6 to F9).
//!
//! | file | is |
//! |---|---|
//! | `plan.rs` | the operator's folder: hosts, configuration, authority and bundles |
//! | `credentials.rs` | the hosts' variables for the archive |
//! | `rollout.rs` | those bundles, taken to the hosts |
//! | `order.rs` | which host is next |
//! | `host.rs` | one host, asked by `ssh` |
//! | `install.rs` | one bundle, put in place |
//! | `services.rs` | the units of systemd |
//! | `others.rs` | whether the replica on this host may stop |

mod credentials;
mod host;
mod install;
mod order;
mod others;
mod plan;
mod rollout;
mod services;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use assize_domain::DomainRegistry;
use assize_tools::aside::say;
use clap::{Args, Subcommand, ValueEnum};
use serde::{Deserialize, Serialize};

use crate::config::Address;
use crate::exit::{Exit, complain};
use order::Obstacle;

/// `assize cluster`.
#[derive(Clone, Debug, PartialEq, Subcommand)]
pub enum ClusterCommand {
    /// Write an authority, a configuration and a bundle for each host. Run it again to apply a change
    #[command(visible_alias = "apply")]
    New(NewCluster),
    /// Exit with 0 if the replica on this host may stop, because all other voters are known to be ready
    MayStop(MayStop),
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
    /// Keep continuous backups there. The hosts get this shell's credentials for it; give it again to renew them
    #[arg(long, value_name = "URL")]
    backup: Option<String>,
    /// Issue new certificates for the replicas, the operator and the client
    #[arg(long)]
    renew: bool,
    /// Remove hosts though the cluster then survives less
    #[arg(long)]
    confirm: bool,
    /// With --ssh: how long to wait for a replica that is not ready
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    wait: u64,
}

/// `assize cluster may-stop`.
#[derive(Clone, Debug, PartialEq, Args)]
pub struct MayStop {
    /// The HTTP address of the replica that is to stop
    #[arg(long, value_name = "HOST:PORT", default_value = "localhost:7600")]
    http: Address,
    /// Speak TLS with this key, certificate and authority; the replica's own will do [default: $ASSIZE_IDENTITY]
    #[arg(long, value_name = "FILE")]
    identity: Option<String>,
    /// The HTTP addresses of the other voters. They are asked if the replica itself does not answer
    #[arg(long, value_name = "HOST:PORT,...", value_delimiter = ',')]
    others: Vec<Address>,
    /// How long to wait for the others
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    wait: u64,
}

/// `assize install`.
#[derive(Clone, Debug, PartialEq, Args)]
pub struct InstallCommand {
    /// This host's bundle, or - for standard input
    bundle: PathBuf,
    /// Put all files below this folder, and set up no user and no service
    #[arg(long, value_name = "DIR")]
    prefix: Option<PathBuf>,
    /// What to do if the bundle needs a restart of the running replica
    #[arg(long, value_enum, value_name = "WHEN", default_value = "when-ready")]
    restart: Restart,
    /// How long to wait for the other voters
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    wait: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Restart {
    /// Restart it once all other voters are known to be ready
    WhenReady,
    /// Change nothing, and fail
    Never,
    /// Restart it without asking. That may take the majority down
    Now,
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

pub(crate) fn cluster(command: &ClusterCommand, domains: &DomainRegistry) -> Exit {
    end(match command {
        ClusterCommand::New(new) => {
            plan::Plan::write(new, domains).and_then(|plan| rollout::roll_out(&plan, new))
        }
        ClusterCommand::MayStop(question) => others::await_leave(question),
    })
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

/// Repeats an attempt, and now and then says what it waits for.
fn await_within<T>(
    patience: Duration,
    mut attempt: impl FnMut() -> Result<T, Obstacle>,
) -> Result<T, Failure> {
    let began = Instant::now();
    let mut said: Instant = began;
    let mut last_hope: Instant = began;
    loop {
        let obstacle: Obstacle = match attempt() {
            Ok(result) => return Ok(result),
            Err(obstacle) => obstacle,
        };
        if obstacle.may_pass {
            last_hope = Instant::now();
        }
        if began.elapsed() >= patience || last_hope.elapsed() >= BACK_WITHIN {
            return Err(Failure(Exit::Internal, obstacle.why));
        }
        if said.elapsed() > Duration::from_secs(10) {
            say(format_args!("waiting: {}", obstacle.why));
            said = Instant::now();
        }
        thread::sleep(Duration::from_millis(500));
    }
}

/// Replaces a file at once, since a replica may be reading it. `prepare` sees it before.
fn replace(path: &Path, text: &str, prepare: impl Fn(&File) -> std::io::Result<()>) -> Result<(), Failure> {
    let new: PathBuf = path.with_added_extension("new");
    let write = || {
        let mut file: File =
            File::options().write(true).create(true).truncate(true).mode(0o600).open(&new)?;
        prepare(&file)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&new, path)
    };
    Ok(write().map_err(|error| format!("writing {}: {error}", path.display()))?)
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

/// `install --restart never` fails with these words. A rollout of another release looks for them, so they stay.
const NEEDS_RESTART: &str = "the bundle needs a restart of the replica";

/// `install` fails with these words after all else is done. A rollout goes on, since a backup must not hold up the mend
/// of a cluster. Its last check names a follower that does not run.
const FOLLOWER_FAILED: &str = "the bundle is installed, but the follower of the archive has failed";

/// systemd restarts a replica within seconds, and a lost connection may come back as soon.
const BACK_WITHIN: Duration = Duration::from_secs(20);
