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
//! | `domains.rs` | the domains that it describes |
//! | `check.rs`, `moving.rs` | the commands `check` and `move` |
//!
//! This crate is internal, and may change in any commit. `engine/docs/reference/stable.md` lists what does not.
#![cfg(feature = "kafka")]
#![deny(unsafe_code)]

mod brokers;
mod check;
mod domains;
mod group;
mod input;
mod moving;
mod native;
mod output;
mod replicas;
mod rights;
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
use assize_tools::described::may_differ;
use clap::{CommandFactory, Parser, Subcommand};

use brokers::Brokers;
use domains::Domains;
use input::record::Reading;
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
    domains: Domains,
    brokers: Brokers,
    replicas: Replicas,
    /// The largest batch that no output topic has refused.
    batch_bytes: AtomicUsize,
}

/// Runs `assize-kafka` with these domains. It returns an exit code if it cannot begin, and otherwise ends the process.
#[must_use]
pub fn run(domains: DomainRegistry) -> ExitCode {
    run_with(domains, std::env::args_os().collect())
}

/// The same with this command line, for a program that has the connector as one of its commands.
#[must_use]
pub fn run_with(domains: DomainRegistry, arguments: Vec<std::ffi::OsString>) -> ExitCode {
    let say = |failure: Failure| aside::say(format_args!("assize-kafka: {failure}"));
    let ended = |code: u8, failure: Failure| {
        say(failure);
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
    // A connector that starts with its host must wait for the replicas, so `serve` checks this later.
    if !matches!(cli.command, Command::Serve) {
        let learnt = bridge.learn_inputs();
        if let Err(Failure(why)) = bridge.check_inputs() {
            let cause = learnt.err().map(|failure| format!("; {failure}")).unwrap_or_default();
            return ended(2, Failure(why + &cause));
        }
    }
    let (code, done) = match cli.command {
        Command::Serve => match group::serve(&bridge) {
            Ok(group::End::Stopped) => (0, Ok(())),
            Ok(group::End::UnknownDomain(failure)) => (2, Err(failure)),
            Err(failure) => (1, Err(failure)),
        },
        Command::Check => (11, check::check(&bridge)),
        Command::Move(command) => (1, command.carry_out(&bridge)),
        Command::Fill => (1, output::fill::fill(&bridge)),
    };
    leave(if done.map_err(say).is_ok() { 0 } else { code })
}

/// Ends the process by `_exit` (K37). `exit` would run OpenSSL's clean-up under the threads of librdkafka.
fn leave(code: i32) -> ! {
    let _ = std::io::Write::flush(&mut std::io::stdout());
    signal_hook::low_level::exit(code)
}

impl Bridge {
    fn new(path: &Path, domains: DomainRegistry) -> Result<Bridge, Failure> {
        let file = ConfigFile::load(path)?;
        file.check_kafka()?;
        let config = file.config.kafka.clone().ok_or_else(|| format!("{} has no [kafka]", path.display()))?;
        let domains = Domains::new(domains);
        for input in &config.inputs {
            // Any other name may be that of a module, which only the cluster knows.
            if domains.own.named(&input.domain).is_some() || !may_differ(&domains.own, &input.domain) {
                Reading::of(input, &domains.own)?;
            }
        }
        Ok(Bridge {
            brokers: Brokers::new(&config)?,
            replicas: Replicas::new(&file.config)?,
            config,
            domains,
            batch_bytes: topics::BATCH_BYTES_MAX.into(),
        })
    }

    /// Asks the cluster for the domains of the inputs.
    fn learn_inputs(&self) -> Result<(), Failure> {
        self.config.inputs.iter().try_for_each(|input| self.domains.learn(&input.domain, &self.replicas))
    }

    /// Refuses an input whose domain this program neither has nor has learnt.
    fn check_inputs(&self) -> Result<(), Failure> {
        for input in &self.config.inputs {
            Reading::of(input, &self.domains.get())?;
        }
        Ok(())
    }

    /// The domains that have output topics. A publish adds one, so a writer keeps the list that it began with.
    fn output_domains(&self) -> Result<Vec<String>, Failure> {
        let mut names = self.domains.own_names();
        if self.output_patterns().any(|pattern| pattern.contains("{domain}")) {
            let all = self.replicas.domain_names()?;
            names.extend(all.into_iter().filter(|name| self.domains.own.named(name).is_none()));
            return Ok(self.replicas.rights()?.followed(names));
        }
        Ok(names)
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
    fn output_topics(&self, domains: &[String]) -> Vec<String> {
        self.output_patterns().flat_map(|pattern| topics::named(pattern, domains)).collect()
    }

    fn output_patterns(&self) -> impl Iterator<Item = &String> {
        self.config.out.iter().flat_map(|out| [&out.outcomes].into_iter().chain(&out.states))
    }

    fn group(&self) -> Result<String, Failure> {
        self.config.group.clone().map_or_else(|| Ok(format!("assize-{}", self.replicas.cluster()?)), Ok)
    }
}

const EXIT_CODES: &str = "Exit codes:
  0   done
  1   it failed; the message says why
  2   the command line or the configuration is wrong
  11  `check` found something wrong";
