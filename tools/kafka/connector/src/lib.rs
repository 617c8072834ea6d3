//! `assize-kafka` runs beside each replica, as an ordinary client. It reads events from topics and writes outcomes to
//! topics, each exactly once. It keeps nothing on disk, and never trusts a committed offset.
//!
//! | file | is |
//! |---|---|
//! | `group.rs` | the consumer group, which says who runs which task |
//! | `task.rs` | a task, and its figures |
//! | `input/` | from records to events |
//! | `output/` | from outcomes to records, in transactions |
//! | `brokers.rs`, `native.rs`, `topics.rs`, `words.rs` | Kafka's clients and topics, errors in plain words |
//! | `replicas.rs` | the cluster |
//! | `check.rs`, `moving.rs` | the commands `check` and `move` |
//!
//! This crate is internal, and may change in any commit. `engine/docs/reference/stable.md` lists what does not.
#![cfg(feature = "kafka")]
#![deny(unsafe_code)]

mod brokers;
mod check;
mod group;
mod input;
mod moving;
mod native;
mod output;
mod replicas;
mod task;
mod topics;
mod words;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use assize_domain::DomainRegistry;
use assize_setup::config::{ConfigFile, Kafka, KafkaOutput};
use assize_tools::aside;
use clap::{CommandFactory, Parser, Subcommand};

use brokers::Brokers;
use native::Fetcher;
use replicas::Replicas;
use words::Failure;

/// Reads events from Apache Kafka and writes outcomes to it, exactly once.
#[derive(Parser)]
#[command(name = "assize-kafka", version, after_help = EXIT_CODES)]
struct Cli {
    /// The configuration of the replica on this host
    #[arg(long, value_name = "FILE", global = true, default_value = "/etc/assize/replica.toml")]
    config: PathBuf,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Read and write until SIGTERM
    Serve,
    /// Check the brokers, the topics and the rights, and say what is wrong
    Check,
    /// Set where reading or writing goes on
    Move(moving::Move),
    /// Write the state of every entity to `states`, and wait until that is done
    Fill,
}

/// What all tasks share.
struct Bridge {
    config: Kafka,
    domains: Arc<DomainRegistry>,
    brokers: Brokers,
    replicas: Replicas,
    /// The largest batch that no output topic has refused.
    batch_bytes: AtomicUsize,
}

/// Runs `assize-kafka` with these domains, and returns its exit code.
#[must_use]
pub fn run(domains: DomainRegistry) -> ExitCode {
    run_with(domains, std::env::args_os().collect())
}

/// The same with this command line, for a program that has the connector as one of its commands.
#[must_use]
pub fn run_with(domains: DomainRegistry, arguments: Vec<std::ffi::OsString>) -> ExitCode {
    let ended = |code: u8, failure: Failure| {
        aside::say(format_args!("assize-kafka: {failure}"));
        ExitCode::from(code)
    };
    assize_tools::host::raise_limits();
    let cli = match assize_tools::command_line::parse::<Cli>(Cli::command(), arguments) {
        Ok(cli) => cli,
        Err(error) => {
            aside::say_of_command_line(&error);
            return ExitCode::from(if error.use_stderr() { 2 } else { 0 });
        }
    };
    let bridge = match Bridge::new(&cli.config, domains) {
        Ok(bridge) => Arc::new(bridge),
        Err(failure) => return ended(2, failure),
    };
    let (code, done) = match cli.command {
        Command::Serve => (1, group::serve(&bridge)),
        Command::Check => (11, check::check(&bridge)),
        Command::Move(command) => (1, command.carry_out(&bridge)),
        Command::Fill => (1, output::fill::fill(&bridge)),
    };
    done.map_or_else(|failure| ended(code, failure), |()| ExitCode::SUCCESS)
}

impl Bridge {
    fn new(path: &Path, domains: DomainRegistry) -> Result<Bridge, Failure> {
        let file = ConfigFile::load(path)?;
        file.check_kafka()?;
        let config = file.config.kafka.clone().ok_or_else(|| format!("{} has no [kafka]", path.display()))?;
        for input in &config.inputs {
            input::record::Reading::of(input, &domains)?;
        }
        Ok(Bridge {
            brokers: Brokers::new(&config)?,
            replicas: Replicas::new(&file.config)?,
            config,
            domains: Arc::new(domains),
            batch_bytes: topics::BATCH_BYTES_MAX.into(),
        })
    }

    fn out(&self) -> Result<&KafkaOutput, Failure> {
        Ok(self.config.out.as_ref().ok_or("the configuration has no [kafka.out]")?)
    }

    /// A consumer for partitions that are assigned by hand. It needs a group's name, and does not join the group.
    fn fetcher(&self, more: &[(&str, &str)]) -> Result<Rc<Fetcher>, Failure> {
        let group = self.group().unwrap_or_else(|_| "assize".to_owned());
        Ok(Fetcher::new(
            self.brokers
                .consumer(&[&[("group.id", &group[..]), ("enable.partition.eof", "true")], more].concat())?,
        ))
    }

    /// Those for outcomes first, then those for states.
    fn output_topics(&self) -> Vec<String> {
        let patterns = self.config.out.iter().flat_map(|out| [&out.outcomes].into_iter().chain(&out.states));
        patterns.flat_map(|pattern| self.topics(pattern)).collect()
    }

    fn group(&self) -> Result<String, Failure> {
        self.config.group.clone().map_or_else(|| Ok(format!("assize-{}", self.replicas.cluster()?)), Ok)
    }

    /// The topics that a name with `{domain}` in it stands for.
    fn topics(&self, pattern: &str) -> Vec<String> {
        let mut topics: Vec<String> =
            self.domains.iter().map(|domain| pattern.replace("{domain}", domain.name())).collect();
        topics.dedup();
        topics
    }
}

const EXIT_CODES: &str = "Exit codes:
  0   done
  1   it failed; the message says why
  2   the command line or the configuration is wrong
  11  `check` found something wrong";
