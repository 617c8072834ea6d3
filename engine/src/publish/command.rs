//! The command lines of `assize publish`, `generate`, `logs` and `dev`.

use std::path::PathBuf;
use std::time::Duration;

use assize_ctl::Point;
use assize_ctl::cli::Language;
use assize_node::access::ModuleName;
use clap::Args;

/// `assize publish`.
#[derive(Clone, Debug, PartialEq, Args)]
pub struct PublishCommand {
    /// A .wasm file [default: builds the rules in this folder]
    #[arg(conflicts_with_all = ["back", "domain", "from"])]
    pub file: Option<PathBuf>,

    /// The cluster.
    #[command(flatten)]
    pub cluster: ClusterOptions,

    /// Put the previous rules in force again, as a new version. It builds nothing
    #[arg(long)]
    pub back: bool,

    /// The domain that goes back [default: that of the rules in this folder]
    #[arg(long, value_name = "NAME", requires = "back", value_parser = name)]
    pub domain: Option<String>,

    /// Go back only while this version is in force. It is needed to leave a version that --back has made
    #[arg(long, value_name = "VERSION", requires = "back")]
    pub from: Option<u16>,

    /// Build and check the module, write it to this file, and publish nothing
    #[arg(long, value_name = "FILE", conflicts_with_all = ["file", "http", "back", "domain", "from"])]
    pub output: Option<PathBuf>,

    /// Publish nothing, and compare the types with those in published-types.json. It needs no cluster
    #[arg(long, conflicts_with_all = ["http", "output", "back", "domain", "from"])]
    pub check: bool,

    /// A dry run.
    #[command(flatten)]
    pub dry_run: DryRunOptions,
}

/// `assize publish --try`.
#[derive(Clone, Debug, PartialEq, Args)]
#[group(conflicts_with_all = ["http", "output", "check", "back", "domain", "from"], requires = "place")]
pub struct DryRunOptions {
    /// Publish nothing, and show which events of this backup, folder of backups or archive would differ
    #[arg(long = "try", value_name = "BACKUP|URL")]
    pub place: Option<PathBuf>,

    /// Try the events after this slot, or after this time, such as 2026-03-02T09:14:00Z [default: all]
    #[arg(long, value_name = "SLOT|TIME")]
    pub after: Option<Point>,

    /// Try none after this one
    #[arg(long, value_name = "SLOT|TIME")]
    pub to: Option<Point>,

    /// The file with the key of that archive
    #[arg(long, value_name = "FILE", default_value = "backup-key")]
    pub key_file: PathBuf,
}

/// `assize generate`.
#[derive(Clone, Debug, PartialEq, Args)]
pub struct GenerateCommand {
    /// The client's language
    #[arg(value_enum)]
    pub language: Language,

    /// A .wasm file [default: builds the rules in this folder]
    pub file: Option<PathBuf>,

    /// The file's package, in Java and Go [default: the domain's name]
    #[arg(long, value_name = "NAME")]
    pub package: Option<String>,
}

/// `assize logs`.
#[derive(Clone, Debug, PartialEq, Args)]
pub struct LogsCommand {
    /// The domain [default: that of the rules in this folder]
    #[arg(value_parser = name)]
    pub domain: Option<String>,

    /// The cluster.
    #[command(flatten)]
    pub cluster: ClusterOptions,

    /// Print the lines that the leader keeps, and wait for no more
    #[arg(long)]
    pub no_follow: bool,
}

/// `assize dev`.
#[derive(Clone, Debug, PartialEq, Args)]
pub struct DevCommand {
    /// The port for HTTP and the dashboard, on 127.0.0.1
    #[arg(long, value_name = "PORT", default_value_t = 7600, value_parser = port)]
    pub http: u16,

    /// Delete the entities and the versions of earlier runs in this folder
    #[arg(long)]
    pub reset: bool,

    /// Move the clock forward by so much, such as 31d. It stays ahead until --reset
    #[arg(long, value_name = "DURATION", value_parser = crate::config::duration_ns)]
    pub forward: Option<u64>,
}

/// How a command reaches a cluster.
#[derive(Clone, Debug, PartialEq, Args)]
pub struct ClusterOptions {
    /// HTTP addresses of one or more replicas; it finds the leader from any of them
    #[arg(long, value_name = "HOST:PORT,...", default_value = "localhost:7600", value_delimiter = ',')]
    pub http: Vec<String>,

    /// How long to wait for a replica before trying the next
    #[arg(long, value_name = "SECONDS", default_value = "5", value_parser = seconds)]
    pub timeout: Duration,

    /// Speak TLS with this key, certificate and authority; a token is in $ASSIZE_TOKEN [default: $ASSIZE_IDENTITY]
    #[arg(long, value_name = "FILE")]
    pub identity: Option<String>,
}

/// The other commands take a whole address, so this one does, too.
fn port(text: &str) -> Result<u16, &'static str> {
    let port = text.trim_start_matches("127.0.0.1:").trim_start_matches("localhost:");
    port.parse()
        .ok()
        .filter(|port| *port > 0)
        .ok_or("must be a port from 1 to 65535: it listens only on 127.0.0.1")
}

fn seconds(text: &str) -> Result<Duration, &'static str> {
    let seconds = text.parse().ok().filter(|seconds| (0.001..=86_400.0).contains(seconds));
    seconds.map(Duration::from_secs_f64).ok_or("must be from 0.001 to 86400")
}

fn name(text: &str) -> Result<String, &'static str> {
    let expected = "must have at most 64 lower-case letters, digits, - and _, and begin with a letter";
    ModuleName::of(text).map(|_| text.to_owned()).ok_or(expected)
}
