//! The command line of `assizectl`.

use std::path::PathBuf;
use std::time::Duration;

use assize_tools::events::{Run, TableFlags};
use clap::{Args, Parser, Subcommand, ValueEnum};

pub use crate::backup::Point;
use clap_complete::Shell;

use crate::backup::slot;
use crate::exit;
pub use crate::remote::calls::CallsCommand;
pub use crate::remote::failed::FailedCommand;
pub use crate::remote::members::MembersCommand;

/// Queries and operates a running cluster, and inspects a stopped replica.
#[derive(Clone, Debug, Parser)]
#[command(name = "assizectl", version, arg_required_else_help = true, after_help = exit::TABLE)]
pub struct Cli {
    /// Print one JSON document on each line
    #[arg(long, global = true)]
    pub json: bool,

    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// What to do.
#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// Show the state of each replica
    Status(StatusCommand),
    /// Exit with 0 if every replica of --http is ready. It needs no identity, so it suits a health check
    Ready(Where),
    /// Submit events. A repeat under the same key has no second effect
    Submit(SubmitCommand),
    /// Read an entity's state
    Get(GetCommand),
    /// List a domain's entities, or those of one entity, such as an item's open reservations
    List(ListCommand),
    /// Run a domain's query, or read several entities at one position
    Query(QueryCommand),
    /// Follow what is published
    Tail(TailCommand),
    /// Move the leadership to the named replica, or to the first that can lead
    TransferLeadership(TransferLeadershipCommand),
    /// Switch to a newer engine version, once every replica's program has it
    Upgrade(UpgradeCommand),
    /// Have every replica delete the files that hold the events so far, failed ones too. It takes at least one TTL
    Purge(Where),
    /// Lists the calls to the outside, decides about parked ones, or lets those of a restored cluster leave
    Calls(CallsCommand),
    /// Lists the events that have ended as `fault`, runs them again, or drops them
    Failed(FailedCommand),
    /// Show or change the members and the parameters of a running cluster
    Members(MembersCommand),
    /// Format the disk of a new member, on its machine
    #[command(mut_arg("http", |http| http.required(true)))]
    Join(RejoinCommand),
    /// Show the leader's latencies for each stage
    Latency(LatencyCommand),
    /// List or verify the logs of a stopped replica
    Wal(WalCommand),
    /// Show or verify the active checkpoint of a stopped replica
    Checkpoint(CheckpointCommand),
    /// Replay a stopped replica's log, and show the state after a slot
    Replay(ReplayCommand),
    /// Show each event that changed an entity, with the state before and after
    History(HistoryCommand),
    /// Print a stopped replica's state digest. All replicas have the same at one slot
    Digest(DigestCommand),
    /// Print the cluster's agreed parameters as options of `assize format`
    Agreed(AgreedCommand),
    /// Format a new disk for a replica that lost its own
    Rejoin(RejoinCommand),
    /// Show which replicas computed a different result
    Divergence(DivergenceCommand),
    /// Take and check backups
    Backup(BackupCommand),
    /// Make a replica of a new cluster from a backup
    Restore(RestoreCommand),
    /// Print a domain's types for the client in Python, TypeScript, Java or Go
    Generate(GenerateCommand),
    /// Print completions for a shell
    Completions(CompletionsCommand),
}

/// Which cluster is asked.
#[derive(Clone, Debug, Args)]
pub struct Where {
    /// HTTP addresses of one or more replicas; it uses the first that answers
    #[arg(
        long,
        global = true,
        value_name = "HOST:PORT,...",
        default_value = "localhost:7600",
        value_delimiter = ','
    )]
    pub http: Vec<String>,

    /// How long to wait for a replica before trying the next
    #[arg(long, global = true, value_name = "SECONDS", default_value = "5", value_parser = seconds)]
    pub timeout: Duration,

    /// Speak TLS with this key, certificate and authority [default: $ASSIZE_IDENTITY]
    #[arg(long, global = true, value_name = "FILE")]
    pub identity: Option<String>,
}

/// `assizectl status`.
#[derive(Clone, Debug, Args)]
pub struct StatusCommand {
    /// Which cluster.
    #[command(flatten)]
    pub at: Where,

    /// Ask again and again, until interrupted: every second, or as often as is said
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "1", value_parser = seconds)]
    pub watch: Option<Duration>,
}

/// `assizectl submit`.
#[derive(Clone, Debug, Args)]
pub struct SubmitCommand {
    /// Which cluster.
    #[command(flatten)]
    pub at: Where,

    /// Events in JSON, or a file of them: one, an array, one to a line, or a table (CSV, xlsx, xls, ods) with
    /// --each-row. The file may be packed with gzip; - reads standard input
    #[arg(value_name = "FILE|JSON|-")]
    pub events: String,

    /// How a table is read.
    #[command(flatten)]
    pub table: TableFlags,

    /// Rows with equal cells in this column are one transaction: all take effect, or none. In --set, {#} is a row's
    /// number within it
    #[arg(long, value_name = "COLUMN", requires = "each_row")]
    pub all_by: Option<String>,

    /// Reuse the keys of that run for events without a key [default: the run that this command left unfinished, or
    /// else a new one]
    #[arg(long, value_name = "NAME", value_parser = Run::named)]
    pub run: Option<Run>,

    /// Send the good rows of a table that has bad ones; the exit code is then 11. Not with --order-by, whose rows
    /// could not follow later in their places
    #[arg(long, requires = "each_row", conflicts_with = "order_by")]
    pub skip_bad: bool,
    /// Write bad and rejected rows to this CSV file, which you can correct and send with the same options
    #[arg(long, value_name = "FILE", requires = "each_row", conflicts_with = "accepted")]
    pub rejects: Option<PathBuf>,
    /// What it means if several rows count one item [default: refuse]
    #[arg(long, value_enum, requires = "each_row", conflicts_with = "all_by")]
    pub repeated: Option<assize_tools::events::Repeated>,
    /// Repeat a command that ended with 11, and give only its rejected events another try
    #[arg(long, conflicts_with = "accepted")]
    pub retry_rejected: bool,
    /// Send dated rows also behind one that is rejected, which can then never get its date. It is much faster
    #[arg(long, requires = "each_row")]
    pub keep_going: bool,
    /// Send all events without a key as new ones, although an earlier command has sent them
    #[arg(long, conflicts_with_all = ["run", "retry_rejected"])]
    pub again: bool,
    /// Take lines of `backup events`. They get today's time, so their outcomes may change
    #[arg(long)]
    pub resend: bool,
    /// The idempotency key of an event that is given alone and has none
    #[arg(long, value_name = "TEXT")]
    pub key: Option<String>,

    /// Return once the events are accepted, without their outcomes
    #[arg(long)]
    pub accepted: bool,
}

/// `assizectl generate`.
#[derive(Clone, Debug, Args)]
pub struct GenerateCommand {
    /// Which cluster.
    #[command(flatten)]
    pub at: Where,

    /// The client's language
    #[arg(value_enum)]
    pub language: Language,

    /// The domain's name, such as inventory
    pub domain: String,

    /// The file's package, in Java and Go [default: the domain's name]
    #[arg(long, value_name = "NAME")]
    pub package: Option<String>,
}

/// A language that has a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[allow(missing_docs, reason = "the help would repeat each name")]
pub enum Language {
    Python,
    Typescript,
    Java,
    Go,
}

/// `assizectl get`.
#[derive(Clone, Debug, Args)]
pub struct GetCommand {
    /// Which cluster.
    #[command(flatten)]
    pub at: Where,

    /// The domain's name or number
    #[arg(value_name = "DOMAIN")]
    pub domain: String,

    /// The entity's name, such as item:1:1001, or its id in hexadecimal, such as 0x3e9
    #[arg(value_name = "ENTITY")]
    pub entity: String,

    /// How it is read
    #[arg(long, value_enum, default_value = "linearizable")]
    pub consistency: Consistency,
}

/// `assizectl list`.
#[derive(Clone, Debug, Args)]
pub struct ListCommand {
    /// Which cluster.
    #[command(flatten)]
    pub at: Where,
    /// The domain's name or number
    #[arg(value_name = "DOMAIN")]
    pub domain: String,
    /// Only what belongs to this entity, such as item:1:1001
    #[arg(long, value_name = "ENTITY")]
    pub of: Option<String>,
    /// Only entities of this kind, such as reservation
    #[arg(long, value_name = "KIND")]
    pub kind: Option<String>,
    /// Only names that begin so, from their start or behind their first colon: leeds: is one warehouse
    #[arg(long, value_name = "TEXT")]
    pub prefix: Option<String>,

    /// In the order of this index
    #[arg(long, value_name = "NAME", conflicts_with_all = ["of", "prefix"])]
    pub index: Option<String>,

    /// The value of a field of the index's `equal`; once for each. An empty one stands for null
    #[arg(long, value_name = "VALUE", requires = "index", allow_negative_numbers = true)]
    pub equal: Vec<String>,

    /// Only where the first field of its `order` is above this; again for the next field
    #[arg(long, value_name = "VALUE", requires = "index", allow_negative_numbers = true)]
    pub after: Vec<String>,

    /// Only where it is not above this. A date is the end of that day, in UTC or as in 2026-12-31+01:00
    #[arg(long, value_name = "VALUE", requires = "index", allow_negative_numbers = true)]
    pub until: Vec<String>,

    /// The last comes first
    #[arg(long, requires = "index")]
    pub reverse: bool,
    /// At most so many
    #[arg(long, value_name = "N")]
    pub limit: Option<std::num::NonZeroUsize>,
    /// Print a table (CSV) with a column for each member of the states, which `submit` reads back
    #[arg(long)]
    pub csv: bool,
}

/// `assizectl query`.
#[derive(Clone, Debug, Args)]
pub struct QueryCommand {
    /// Which cluster.
    #[command(flatten)]
    pub at: Where,

    /// The domain's name or number
    #[arg(value_name = "DOMAIN")]
    pub domain: String,

    /// A query in JSON, or the names of entities
    #[arg(value_name = "JSON|ENTITY", required = true)]
    pub what: Vec<String>,

    /// How it is read
    #[arg(long, value_enum, default_value = "linearizable")]
    pub consistency: Consistency,
}

/// How a state is read (C8).
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Consistency {
    /// The leader answers. It includes every event that was answered before
    Linearizable,
    /// The asked replica answers, and may be behind
    Local,
    /// The read is an event, so replicas compare its result
    Verified,
}

/// `assizectl tail`.
#[derive(Clone, Debug, Args)]
pub struct TailCommand {
    /// Which cluster.
    #[command(flatten)]
    pub at: Where,

    /// Start after this position: SLOT.SHARD.INDEX, SLOT, oldest or now
    #[arg(long, value_name = "PLACE", default_value = "now")]
    pub from: String,

    /// End after so many outcomes
    #[arg(long, value_name = "N")]
    pub limit: Option<u64>,

    /// The submitted events, as JSON or a file. Their outcomes then show your keys and entities
    #[arg(long, value_name = "FILE|JSON")]
    pub events: Option<String>,

    /// How a table is read.
    #[command(flatten)]
    pub table: TableFlags,

    /// The run that they were submitted in, for those without a key
    #[arg(long, value_name = "NAME", value_parser = Run::named, requires = "events")]
    pub run: Option<Run>,

    /// End at what is published by now
    #[arg(long)]
    pub no_follow: bool,
}

/// `assizectl transfer-leadership`.
#[derive(Clone, Debug, Args)]
pub struct TransferLeadershipCommand {
    /// Which cluster.
    #[command(flatten)]
    pub at: Where,

    /// The replica that is to lead [default: the first that could and has everything]
    #[arg(long, value_name = "REPLICA", value_parser = replica)]
    pub to: Option<u8>,
}

/// `assizectl upgrade`.
#[derive(Clone, Debug, Args)]
pub struct UpgradeCommand {
    /// Which cluster.
    #[command(flatten)]
    pub at: Where,

    /// The version that is to be in force [default: the newest that any replica has]
    #[arg(long, value_name = "VERSION")]
    pub to: Option<u16>,
}

/// `assizectl latency`.
#[derive(Clone, Debug, Args)]
pub struct LatencyCommand {
    /// Which cluster.
    #[command(flatten)]
    pub at: Where,

    /// Write the distribution of each stage as HdrHistogram's tools read it: DIR/STAGE.hgrm
    #[arg(long, value_name = "DIR")]
    pub hgrm: Option<PathBuf>,

    /// Measure the next so many seconds, instead of the time since the start
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    pub over: Option<Duration>,
}

/// Which stopped replica is looked into.
#[derive(Clone, Debug, Args)]
pub struct Data {
    /// The data directory of a replica that does not run
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,
}

/// `assizectl wal`.
#[derive(Clone, Debug, Args)]
pub struct WalCommand {
    /// What about them.
    #[command(subcommand)]
    pub what: Wal,
}

/// What about the logs.
#[derive(Clone, Debug, Subcommand)]
pub enum Wal {
    /// List every whole record
    Dump {
        /// Which replica.
        #[command(flatten)]
        at: Data,
        /// Of this log alone
        #[arg(long, value_name = "N")]
        log: Option<u16>,
    },
    /// Read all logs as a start does, and report any damage
    Verify {
        /// Which replica.
        #[command(flatten)]
        at: Data,
    },
}

/// `assizectl checkpoint`.
#[derive(Clone, Debug, Args)]
pub struct CheckpointCommand {
    /// What about it.
    #[command(subcommand)]
    pub what: Checkpoint,
}

/// What about the checkpoint.
#[derive(Clone, Debug, Subcommand)]
pub enum Checkpoint {
    /// Tell what it holds, shard by shard
    List(Data),
    /// Read every entity and key of it and compare them with its digests
    Verify(Data),
}

/// `assizectl replay`.
#[derive(Clone, Debug, Args)]
pub struct ReplayCommand {
    /// Which replica.
    #[command(flatten)]
    pub at: Data,

    /// Through this slot [default: the last that is known to be committed]
    #[arg(long, value_name = "SLOT", value_parser = slot)]
    pub to: Option<u64>,

    /// Tell an entity's state there, too: its domain and its name
    #[arg(long, value_name = "DOMAIN/ENTITY")]
    pub entity: Vec<String>,
}

/// `assizectl history`.
#[derive(Clone, Debug, Args)]
pub struct HistoryCommand {
    /// Which replica.
    #[command(flatten)]
    pub at: Data,

    /// Its domain and its name, such as inventory/item:1:1001
    #[arg(value_name = "DOMAIN/ENTITY")]
    pub entity: String,

    /// Through this slot [default: the last that is known to be committed]
    #[arg(long, value_name = "SLOT", value_parser = slot)]
    pub to: Option<u64>,
}

/// `assizectl digest`.
#[derive(Clone, Debug, Args)]
pub struct DigestCommand {
    /// Which replica.
    #[command(flatten)]
    pub at: Data,

    /// After this slot [default: the last that is known to be committed]
    #[arg(long, value_name = "SLOT", value_parser = slot)]
    pub to: Option<u64>,
}

/// `assizectl agreed`.
#[derive(Clone, Debug, Args)]
pub struct AgreedCommand {
    /// The data directory of any replica of the cluster, whether it runs or not
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,
}

/// `assizectl rejoin` and `assizectl join`.
#[derive(Clone, Debug, Args)]
#[command(group = clap::ArgGroup::new("source").required(true).args(["from", "agreed"]))]
pub struct RejoinCommand {
    /// The replica's configuration, with its id; its data directory holds no replica, or is not there
    #[arg(long, value_name = "FILE")]
    pub config: PathBuf,

    /// What was agreed is taken from the data directory of another replica, which may run
    #[arg(long, value_name = "DIR")]
    pub from: Option<PathBuf>,

    /// What was agreed is taken from a file that `assizectl agreed --json` wrote
    #[arg(long, value_name = "FILE")]
    pub agreed: Option<PathBuf>,

    /// Where the other replicas are asked by HTTP first: for their members, and whether the replica is gone
    #[arg(long, value_name = "HOST:PORT,...", value_delimiter = ',')]
    pub http: Vec<String>,

    /// Speak TLS with this key, certificate and authority [default: $ASSIZE_IDENTITY]
    #[arg(long, value_name = "FILE")]
    pub identity: Option<String>,

    /// Then wait until the replica votes and has caught up
    #[arg(long, requires = "http")]
    pub watch: bool,
}

/// `assizectl divergence`.
#[derive(Clone, Debug, Args)]
pub struct DivergenceCommand {
    /// What about it.
    #[command(subcommand)]
    pub what: Divergence,
}

/// What about a divergence.
#[derive(Clone, Debug, Subcommand)]
pub enum Divergence {
    /// Show the divergences of a running cluster or a stopped replica
    Show {
        /// Which cluster.
        #[command(flatten)]
        at: Where,
        /// The data directory of a replica that does not run, instead of a cluster
        #[arg(long, value_name = "DIR", conflicts_with = "http")]
        data: Option<PathBuf>,
    },
}

/// `assizectl backup`.
#[derive(Clone, Debug, Args)]
pub struct BackupCommand {
    /// What about backups.
    #[command(subcommand)]
    pub what: Backup,
}

/// What about backups.
#[derive(Clone, Debug, Subcommand)]
pub enum Backup {
    /// Copy the directory of a replica, running or not, evaluate the copy and keep it
    Take(BackupTake),
    /// Send a replica's slots and bases to the archive of its `[backup]`, until SIGTERM
    Follow {
        /// The replica's configuration
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
    },
    /// List the backups of a folder, or an archive's full backups (bases) and the objects that it lacks. The column
    /// "base of" is the time of each full backup
    List(BackupList),
    /// Read a whole archive, and restore its last slot into a temporary folder (TMPDIR, or /var/tmp)
    Verify(BackupVerify),
    /// Delete the archive URL/ID of a cluster that a later one has replaced
    Remove(BackupList),
    /// Print the events that were applied after a time or a slot, as a file for `restore --without`
    Events(BackupEvents),
}

/// `assizectl backup take`.
#[derive(Clone, Debug, Args)]
pub struct BackupTake {
    /// The folder that backups of this cluster are kept in
    #[arg(value_name = "BACKUPS")]
    pub backups: PathBuf,

    /// The replica's data directory
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,

    /// Take what the disk has, if the journals are lost; the last answered events may be missing
    #[arg(long)]
    pub without_journals: bool,
}

/// `assizectl backup list`.
#[derive(Clone, Debug, Args)]
pub struct BackupList {
    /// The folder, s3://BUCKET/PREFIX or az://CONTAINER/PREFIX
    #[arg(value_name = "BACKUPS|URL")]
    pub backups: PathBuf,
    /// Of an archive.
    #[command(flatten)]
    pub key: KeyFile,
}

/// `assizectl backup verify`.
#[derive(Clone, Debug, Args)]
pub struct BackupVerify {
    /// Where it is.
    #[command(flatten)]
    pub of: BackupList,
    /// Read only the newest base and the slots that follow it
    #[arg(long)]
    pub newest: bool,
    /// Memory for keys and entities, as for `restore`
    #[arg(long, value_name = "SIZE", default_value = "256MiB", value_parser = assize_setup::config::bytes)]
    pub memory: u64,
}

/// The key of an archive.
#[derive(Clone, Debug, Args)]
pub struct KeyFile {
    /// The file with the key of an archive
    #[arg(long, value_name = "FILE", default_value = "backup-key")]
    pub key_file: PathBuf,
}

/// `assizectl backup events`.
#[derive(Clone, Debug, Args)]
pub struct BackupEvents {
    /// Where they are.
    #[command(flatten)]
    pub of: BackupList,
    /// Begin after this slot, or after this time, such as 2026-03-02T09:14:00Z
    #[arg(long, value_name = "SLOT|TIME")]
    pub after: Point,
    /// End with this one [default: the last]
    #[arg(long, value_name = "SLOT|TIME")]
    pub to: Option<Point>,
    /// If slots are lost, or end before --to, print the events before them and succeed
    #[arg(long)]
    pub allow_loss: bool,
    /// Also list those of Kafka and other ordered sources.
    #[arg(long)]
    pub ordered: bool,
    /// List the rejected events in place of the applied ones. `restore --without` then drops their notes and their keys
    #[arg(long)]
    pub rejected: bool,
}

/// `assizectl restore`.
#[derive(Clone, Debug, Args)]
pub struct RestoreCommand {
    /// A backup, a folder of them, or an archive: s3://BUCKET/PREFIX, az://CONTAINER/PREFIX or its folder
    #[arg(value_name = "BACKUP|URL")]
    pub backup: PathBuf,
    /// Of an archive.
    #[command(flatten)]
    pub key: KeyFile,

    /// The data directory to be made
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,

    /// Which replica it becomes
    #[arg(long, value_name = "N")]
    pub replica: u8,

    /// How many replicas the new cluster has [default: as many as voted in the old one]
    #[arg(long, value_name = "1|3|5", value_parser = voters)]
    pub replicas: Option<u8>,
    /// The new cluster's id, as the first replica's restore printed it, 32 hexadecimal digits
    /// [default: drawn at random]
    #[arg(long, value_name = "HEX", value_parser = cluster_id)]
    pub cluster: Option<u128>,

    /// Raise the entities that one shard holds, such as 10M [default: as in the backup]
    #[arg(long, value_name = "COUNT", value_parser = assize_setup::config::count)]
    pub entity_capacity: Option<u64>,
    /// Raise the idempotency keys that one shard remembers [default: as in the backup]
    #[arg(long, value_name = "COUNT", value_parser = assize_setup::config::count)]
    pub warden_capacity: Option<u64>,
    /// Deal the data to this many shards. The capacities keep their totals [default: as in the backup]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..=64))]
    pub shards: Option<u16>,
    /// Restore through this slot, or this time, such as 2026-03-02T09:14:00Z [default: the last of the last backup]
    #[arg(long, value_name = "SLOT|TIME")]
    pub to: Option<Point>,
    /// If slots are lost, or end before --to, restore the last one before them and succeed
    #[arg(long)]
    pub allow_loss: bool,
    /// Give up the later events of these clusters, which the archive's place also has
    #[arg(long, value_name = "HEX,...", value_parser = cluster_id, value_delimiter = ',')]
    pub instead_of: Vec<u128>,
    /// Undo the events of this file, which are lines of `backup events`. All others keep their times and their keys
    #[arg(long, value_name = "FILE")]
    pub without: Option<PathBuf>,
    /// Evaluate the events of this file in the place of undone ones. A line with an origin replaces the event there
    #[arg(long, value_name = "FILE")]
    pub corrected: Option<PathBuf>,
    /// If nobody reads the exit code: the name of the undo that may give other outcomes.
    #[arg(skip)]
    pub accepted: Option<String>,
    /// Memory for keys and entities. More is faster if the events use many different entities
    #[arg(long, value_name = "SIZE", default_value = "256MiB", value_parser = assize_setup::config::bytes)]
    pub memory: u64,
}

impl RestoreCommand {
    /// Restores replica 0 to the last slot, with the defaults of all options.
    #[must_use]
    pub fn new(backup: PathBuf, key: KeyFile, data: PathBuf) -> RestoreCommand {
        RestoreCommand {
            backup,
            key,
            data,
            replica: 0,
            replicas: None,
            cluster: None,
            entity_capacity: None,
            warden_capacity: None,
            shards: None,
            to: None,
            allow_loss: false,
            instead_of: Vec::new(),
            without: None,
            corrected: None,
            accepted: None,
            memory: 256 << 20,
        }
    }
}

/// `assizectl completions`.
#[derive(Clone, Debug, Args)]
pub struct CompletionsCommand {
    /// For which shell
    #[arg(value_enum)]
    pub shell: Shell,
}

fn cluster_id(text: &str) -> Result<u128, String> {
    let digits = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let id = digits.then(|| u128::from_str_radix(text, 16).ok()).flatten();
    id.ok_or_else(|| "expected 32 hexadecimal digits".to_owned())
}

pub(crate) fn replica(text: &str) -> Result<u8, String> {
    text.parse().map_err(|_| "expected a replica's number, such as 2".to_owned())
}

fn voters(text: &str) -> Result<u8, String> {
    text.parse().ok().filter(|count| [1, 3, 5].contains(count)).ok_or_else(|| "expected 1, 3 or 5".to_owned())
}

fn seconds(text: &str) -> Result<Duration, String> {
    let accepted = || "expected seconds from 0.1 to 86400".to_owned();
    let seconds: f64 = text.parse().map_err(|_| accepted())?;
    if (0.1..=86_400.0).contains(&seconds) { Ok(Duration::from_secs_f64(seconds)) } else { Err(accepted()) }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_description_of_the_command_line_holds_together() {
        Cli::command().debug_assert();
    }

    #[test]
    fn what_is_no_number_is_answered_with_what_is_accepted() {
        let refused = |arguments: &[&str]| Cli::try_parse_from(arguments).expect_err("refused").to_string();
        let said = refused(&["assizectl", "transfer-leadership", "--to", "x"]);
        assert!(said.contains("expected a replica's number"), "{said}");
        let said = refused(&["assizectl", "replay", "--data", "d", "--to", "x"]);
        assert!(said.contains("expected the number of a slot"), "{said}");
        let said = refused(&["assizectl", "status", "--timeout", "x"]);
        assert!(said.contains("expected seconds"), "{said}");
    }

    #[test]
    fn a_watch_may_say_how_often() {
        let watch = |arguments: &[&str]| match Cli::parse_from(arguments).command {
            Command::Status(command) => command.watch,
            other => panic!("{other:?}"),
        };
        assert_eq!(watch(&["assizectl", "status"]), None);
        assert_eq!(watch(&["assizectl", "status", "--watch"]), Some(Duration::from_secs(1)));
        assert_eq!(watch(&["assizectl", "status", "--watch", "0.5"]), Some(Duration::from_millis(500)));
        assert!(Cli::try_parse_from(["assizectl", "status", "--watch", "0"]).is_err());
    }
}
