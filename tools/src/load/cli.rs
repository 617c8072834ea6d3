//! The command line of `assize-load`.

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};

use super::day::DAY_EVENTS_MAX;
use super::error::PlanError;
use super::flags::{LoadFlags, seconds};
use super::replay::{Order, ReplayPlan, Speed};
use crate::events::{Run, TableFlags};

/// Drives an Assize engine with random events, measures, and checks the books
#[derive(Clone, Debug, Parser)]
#[command(name = "assize-load", version, after_help = EXIT_CODES, args_conflicts_with_subcommands = true)]
pub struct Cli {
    /// What to do instead of a load.
    #[command(subcommand)]
    pub command: Option<Command>,
    /// The load.
    #[command(flatten)]
    pub load: LoadCommand,
}

/// What to do instead of a load.
#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// Compare two reports: results, percentiles, and differences of the set-up
    Compare(CompareCommand),
    /// Replay a file of events, and check each outcome against its line's `expect`
    Replay(Box<ReplayCommand>),
    /// Write a retailer's day to the standard output, as a file for `replay`: the same for the same numbers
    SampleDay(SampleDayCommand),
}

/// `assize-load` without a command.
#[derive(Args, Clone, Debug)]
pub struct LoadCommand {
    /// Which cluster.
    #[command(flatten)]
    pub cluster: ClusterArguments,
    /// What load.
    #[command(flatten)]
    pub load: LoadFlags,
    /// Send the events as JSON to these HTTP ports or proxies; set-up and books still use the client port
    #[arg(long, value_name = "ADDRESS,...", value_delimiter = ',')]
    pub http: Vec<String>,
    /// Draw events from this domain's schema, and keep no books [default: the first domain of a program without the
    /// inventory]
    #[arg(long, value_name = "NAME", conflicts_with_all = ["workload", "mix", "stock", "warehouse"])]
    pub domain: Option<String>,
    /// Which of its events are drawn; one that is named twice comes twice as often [default: all but inspect]
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    pub events: Vec<String>,
    /// Where the report goes.
    #[command(flatten)]
    pub output: OutputFlags,
}

/// `assize-load compare`.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXIT_CODES)]
pub struct CompareCommand {
    /// A report, as --json writes it
    #[arg(value_name = "A.json")]
    pub a: PathBuf,
    /// The second report. Ratios are B divided by A
    #[arg(value_name = "B.json")]
    pub b: PathBuf,
    /// Write both latency curves here, in one plot, as SVG; `-` is the standard output, and then the only thing there
    #[arg(long, value_name = "FILE")]
    pub svg: Option<PathBuf>,
}

/// `assize-load replay`.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXIT_CODES)]
pub struct ReplayCommand {
    /// The events: JSON, or a table (CSV) with --each-row; `-` is the standard input
    #[arg(value_name = "FILE")]
    pub file: String,
    /// How a table is read.
    #[command(flatten)]
    pub table: TableFlags,
    /// Whose keys events have that have none of their own: with the name of an earlier run they are the same events
    /// [default: a run of its own]
    #[arg(long, value_name = "NAME", value_parser = Run::named)]
    pub run: Option<Run>,
    /// Which cluster.
    #[command(flatten)]
    pub cluster: ClusterArguments,
    /// How many times faster than recorded, in open loop; 0 or `max` is as fast as answers come, in closed loop
    #[arg(long, default_value = "1", value_name = "TIMES|max")]
    pub speed: Speed,
    /// In which order lines are sent
    #[arg(long, value_enum, default_value_t = Order::Entities)]
    pub order: Order,
    /// The file was replayed before: every event that has a key must be a duplicate of what its line expects
    #[arg(long)]
    pub again: bool,
    /// Events in one request at most, 1 to 8190: those that may be sent to one shard at the same time
    #[arg(long, default_value_t = 1, value_name = "N")]
    pub batch: usize,
    /// Connections, spread over the shards
    #[arg(long, default_value_t = 64, value_name = "N")]
    pub connections: usize,
    /// Requests under way on one connection [default: 1 in closed loop, else 1024]
    #[arg(long, value_name = "N")]
    pub depth: Option<usize>,
    /// Seconds to wait for the last answers
    #[arg(long, default_value_t = 60.0, value_name = "SECONDS")]
    pub drain: f64,
    /// Where the report goes.
    #[command(flatten)]
    pub output: OutputFlags,
}

impl ReplayCommand {
    /// The plan that it makes.
    ///
    /// # Errors
    /// [`PlanError`] names the value and what is accepted.
    pub fn plan(&self) -> Result<ReplayPlan, PlanError> {
        let mut plan = ReplayPlan::new(self.cluster.addresses.clone());
        plan.speed = self.speed;
        plan.order = self.order;
        plan.again = self.again;
        plan.batch = self.batch;
        plan.connections = self.connections;
        plan.depth = self.depth;
        plan.drain_limit = seconds("drain", self.drain)?;
        plan.check()?;
        Ok(plan)
    }
}

/// `assize-load sample-day`.
#[derive(Args, Clone, Copy, Debug)]
#[command(after_help = EXIT_CODES)]
pub struct SampleDayCommand {
    /// Lines of the file
    #[arg(long, default_value_t = 1000, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(DAY_EVENTS_MAX)))]
    pub events: u32,
    /// Seed of all that is drawn; a day of another seed, or of another length, has other items and other keys
    #[arg(long, default_value_t = 1, value_name = "N")]
    pub seed: u64,
}

/// Which cluster.
#[derive(Args, Clone, Debug)]
pub struct ClusterArguments {
    /// Where the replicas listen, host:port. Name each of them, because the leader is found among these
    #[arg(default_value = "localhost:7400", value_name = "ADDRESS,...", value_delimiter = ',', value_parser = address)]
    pub addresses: Vec<String>,

    /// Speak TLS with this key, certificate and authority [default: $ASSIZE_IDENTITY]
    #[arg(long, value_name = "FILE")]
    pub identity: Option<String>,

    /// Learn modules, and other domains that this program lacks, at this HTTP port of a replica
    #[arg(long, value_name = "ADDRESS")]
    pub domains_from: Option<String>,
}

/// Where a report goes, besides the standard output.
#[derive(Args, Clone, Debug)]
pub struct OutputFlags {
    /// Write the JSON object here, for programs and for `compare`; `-` is the standard output
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
    /// Write the percentile distribution here, as HdrHistogram's tools read it
    #[arg(long, value_name = "FILE")]
    pub hgrm: Option<PathBuf>,
    /// Write the HdrHistogram interval log here
    #[arg(long, value_name = "FILE")]
    pub interval_log: Option<PathBuf>,
    /// Write the latency plot here, as SVG
    #[arg(long, value_name = "FILE")]
    pub svg: Option<PathBuf>,
}

fn address(text: &str) -> Result<String, String> {
    let port = text.rsplit_once(':').filter(|(host, _)| !host.is_empty());
    match port.map(|(_, port)| port.parse::<u16>()) {
        Some(Ok(_)) => Ok(text.to_owned()),
        _ => {
            Err("expected HOST:PORT, such as localhost:7400, or a command that --help lists, before all else"
                .to_owned())
        }
    }
}

/// How the process ends, as `--help` lists it. Codes that `assize` or `assizectl` have mean the same here.
pub const EXIT_CODES: &str = "\
Exit codes:
   0  success
   1  a run failed, or a file could not be written; the message says why
   2  the command line or a file is wrong; the message says where and why
   5  the books do not balance: an answered event is missing or counted twice
  11  a replayed line has another outcome than it expects or has `failed`, a load has `errors`, or the table of keys was full";

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Result<Cli, String> {
        let words = format!("assize-load {line}");
        Cli::try_parse_from(words.split_whitespace()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_load_needs_no_command_and_a_command_no_load() {
        let load = parsed("a:1,b:2 --seconds 5").unwrap();
        assert!(load.command.is_none());
        assert_eq!(load.load.cluster.addresses, ["a:1", "b:2"]);
        assert_eq!(load.load.load.seconds, 5.0);
        let Some(Command::Compare(compare)) = parsed("compare x.json y.json").unwrap().command else {
            panic!("a comparison")
        };
        assert_eq!((compare.a, compare.b, compare.svg), ("x.json".into(), "y.json".into(), None));
    }

    #[test]
    fn what_is_neither_an_address_nor_a_command_is_refused_in_words() {
        for (line, words) in [
            ("compair a b", "a command that --help lists"),
            ("localhost", "HOST:PORT"),
            ("compare a.json", "B.json"),
            ("--seconds 5 compare a b", "before all else"),
        ] {
            let error = parsed(line).unwrap_err();
            assert!(error.contains(words), "{line}: {error}");
        }
    }
}
