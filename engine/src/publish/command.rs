//! The command line of `assize publish`.

use std::path::PathBuf;
use std::time::Duration;

use assize_node::access::ModuleName;
use clap::Args;

/// `assize publish`.
#[derive(Clone, Debug, PartialEq, Args)]
pub struct PublishCommand {
    /// A .wasm file [default: builds the crate in this folder]
    #[arg(conflicts_with_all = ["back", "domain", "from"])]
    pub file: Option<PathBuf>,

    /// HTTP addresses of one or more replicas; it finds the leader from any of them
    #[arg(long, value_name = "HOST:PORT,...", default_value = "localhost:7600", value_delimiter = ',')]
    pub http: Vec<String>,

    /// How long to wait for a replica before trying the next
    #[arg(long, value_name = "SECONDS", default_value = "5", value_parser = seconds)]
    pub timeout: Duration,

    /// Speak TLS with this key, certificate and authority; a token is in $ASSIZE_TOKEN [default: $ASSIZE_IDENTITY]
    #[arg(long, value_name = "FILE")]
    pub identity: Option<String>,

    /// Put the previous rules in force again, as a new version. It builds nothing
    #[arg(long)]
    pub back: bool,

    /// The domain that goes back [default: that of the crate in this folder]
    #[arg(long, value_name = "NAME", requires = "back", value_parser = name)]
    pub domain: Option<String>,

    /// Go back only while this version is in force, so that a second run cannot go back twice
    #[arg(long, value_name = "VERSION", requires = "back")]
    pub from: Option<u16>,

    /// Build and check the module, write it to this file, and publish nothing
    #[arg(long, value_name = "FILE", conflicts_with_all = ["file", "http", "back", "domain", "from"])]
    pub output: Option<PathBuf>,
}

fn seconds(text: &str) -> Result<Duration, &'static str> {
    let seconds = text.parse().ok().filter(|seconds| (0.001..=86_400.0).contains(seconds));
    seconds.map(Duration::from_secs_f64).ok_or("must be from 0.001 to 86400")
}

fn name(text: &str) -> Result<String, &'static str> {
    let expected = "must have at most 64 lower-case letters, digits, - and _, and begin with a letter";
    ModuleName::of(text).map(|_| text.to_owned()).ok_or(expected)
}
