//! The answer of `/v1/status`.

use serde::{Deserialize, Serialize};

use crate::Role;

/// What a replica says of itself. Slots are those of the replicated log. Counts begin at the replica's start.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Status {
    /// The cluster's id, in hexadecimal.
    pub cluster: String,
    /// Which replica this is, from 0.
    pub replica: u8,
    /// How many vote.
    pub replicas: u8,
    /// Whether this one does.
    pub role: Role,
    /// The number of its newest list of members.
    pub list: u64,
    /// How many must have computed the same before it is published.
    pub copies: u8,
    /// The program's version.
    pub version: String,
    /// The versions of the engine.
    #[cfg_attr(feature = "schemas", schemars(with = "EngineStatus"))]
    pub engine: Option<EngineStatus>,
    /// How long a key is known after its event, in milliseconds of stream time.
    pub keys_live_ms: u64,
    /// Seconds since the program began.
    pub uptime_s: f64,
    /// What it does, in a word.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = STATES)))]
    pub state: String,
    /// Whether it stands where the cluster does.
    pub ready: bool,
    /// Why it is not ready, in words.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub not_ready: Option<String>,
    /// Whether it answers nobody until it is rebuilt.
    pub quarantined: bool,
    /// Whether it is the leader.
    pub leads: bool,
    /// Who leads; `null` if nobody is heard.
    pub leader: Option<u8>,
    /// The other replicas that it is connected to, by number.
    pub connected: Vec<u8>,
    /// The replicas to which some core has had no connection for a while.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unreached: Vec<u8>,
    /// It rises with every election, and by 2^32 with every list.
    pub ballot_round: u64,
    /// How far the log has come here.
    pub slots: Slots,
    /// The highest published stream time.
    pub stream_time_ns: u64,
    /// The same as a text, to the nanosecond.
    #[cfg_attr(feature = "schemas", schemars(with = "crate::schemas::Moment"))]
    pub stream_time: String,
    /// Results found to differ that ought to be the same, of this replica or of another.
    pub divergences: u64,
    /// What is amiss though it may be ready, in words: damaged records, overdue timers, or a copy under way.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub troubles: Vec<String>,
    /// The sweeps that are under way.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sweeps: Vec<SweepStatus>,
    /// What looks wrong, but may be meant.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The members that do not have the role yet that is wished for them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changing: Vec<crate::Member>,
    /// Why that waits. Only the leader says.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub change_waits: Option<String>,
    /// Its checkpoints.
    pub checkpoints: Checkpoints,
    /// Why it is quarantined, in words.
    pub quarantine: Option<String>,
    /// What an operator was told last, the newest last.
    pub alarms: Vec<Alarm>,
    /// Only with `[kafka]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kafka: Option<KafkaStatus>,
    /// Only with `[backup]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupStatus>,
    /// By core.
    pub cores: Vec<CoreStatus>,
    /// By shard.
    pub shards: Vec<ShardStatus>,
    /// By domain.
    pub domains: Vec<DomainStatus>,
    /// By stage of an event's way.
    pub stages: Vec<StageStatus>,
}

/// Versions of the engine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct EngineStatus {
    /// What the cluster goes by, at the last slot that this replica knows to be chosen.
    pub in_force: u64,
    /// The lowest that the program has.
    pub lowest: u16,
    /// The highest that it has.
    pub highest: u16,
}

/// The last slot at each step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Slots {
    /// This replica has proposed it, as the leader.
    pub formed: u64,
    /// This replica has it on its disk.
    pub accepted: u64,
    /// A majority has it.
    pub chosen: u64,
    /// Its outcomes may be told.
    pub published: u64,
    /// The newest checkpoint holds the state after it.
    pub checkpoint: u64,
}

/// A replica's checkpoints.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Checkpoints {
    /// How many were completed.
    pub taken: u64,
    /// How many were given up.
    pub failed: u64,
    /// Whether one is being written.
    pub running: bool,
}

/// What an operator was told.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Alarm {
    /// When, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// In words.
    pub text: String,
    /// When it ended, if it did and the replica can tell.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ended_at_ms: Option<u64>,
    /// It holds now, and will say when it is over.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub standing: bool,
    /// It only warns: a space fills up, or a caller was refused as a peer. `assizectl status` does not fail for it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub advisory: bool,
}

/// What `assize-kafka` has reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct KafkaStatus {
    /// Whether it has not reported lately.
    pub silent: bool,
    /// What it works on; none while it is silent.
    pub tasks: Vec<KafkaTask>,
}

/// What `assizectl backup follow` has reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct BackupStatus {
    /// Whether it has not reported lately. The other members are old then.
    pub silent: bool,
    /// The last slot of the archive.
    pub slot: u64,
    /// For how long this replica has had outcomes that the archive lacks, in milliseconds.
    pub behind_ms: u64,
    /// Whether this replica's follower wrote the last slots.
    pub writes: bool,
    /// The last slot of the newest base; `null` before the first one.
    pub base_slot: Option<u64>,
    /// The end of a gap that no base has followed yet; else `null`.
    pub gap_through: Option<u64>,
    /// Why its last attempt failed; else `null`.
    pub last_error: Option<String>,
    /// The last slot with a change that this replica has published. The replica says this itself, so it is never old.
    pub published_slot: u64,
    /// The newest slot that can be restored, as the follower has read it back; `null` if it knows of none.
    pub restorable_slot: Option<u64>,
    /// When the follower last found all objects of that restore, in milliseconds since the Unix epoch; else `null`.
    pub proven_at_ms: Option<u64>,
    /// What is lost or spoiled, until a new base has healed it; else `null`.
    pub damage: Option<String>,
    /// How often the follower has found the archive damaged since its start.
    pub damages: u64,
    /// Why it could not delete old objects; else `null`. Backups go on all the same.
    pub prune_error: Option<String>,
}

/// The reader of a partition, the writer, or the member of the group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct KafkaTask {
    /// Bad records, or gaps in what was written.
    pub bad: u64,
    /// Records not taken yet, or slots not written yet.
    pub lag: u64,
    /// Its last error.
    pub last_error: Option<String>,
    /// Which task it is.
    pub name: String,
    /// Records a second.
    pub rate: u64,
    /// Records taken, or outcomes written.
    pub records: u64,
    /// Whether an error holds it up.
    pub stopped: bool,
}

/// One core.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CoreStatus {
    /// Its number.
    pub core: usize,
    /// Whether it stands where the cluster does.
    pub ready: bool,
    /// The clients that are connected to it.
    pub connections: u64,
    /// Their events that wait for an answer.
    pub unanswered_events: u64,
    /// Its log of events.
    pub log: LogStatus,
    /// Its log of outcomes.
    pub outcomes: LogStatus,
}

/// One log on the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct LogStatus {
    /// The bytes that were written to it.
    pub bytes_written: u64,
    /// The writes that took.
    pub writes: u64,
    /// How often it was flushed.
    pub flushes: u64,
    /// The room that it takes now.
    pub bytes_used: u64,
    /// The room that it may take.
    pub bytes_max: u64,
}

/// One shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ShardStatus {
    /// Its number.
    pub shard: usize,
    /// The last slot that it has executed.
    pub executed_slot: u64,
    /// The keys that it remembers.
    pub live_keys: u64,
    /// How many it can remember.
    pub keys_capacity: u64,
    /// The entities that it holds.
    pub entities: u64,
    /// How many it can hold.
    pub entities_capacity: u64,
    /// The shipped events that ran here, at the home of their entities.
    pub events_hosted: u64,
    /// All events that it has evaluated.
    pub events: u64,
    /// Those that took effect.
    pub applied: u64,
    /// Those that their domain rejected.
    pub rejected: u64,
    /// Those whose key it knew.
    pub duplicates: u64,
    /// The stripes that it has run. A stripe is a shard's part of a slot.
    pub stripes: u64,
    /// The entities that other shards have lent to it.
    pub entities_borrowed: u64,
    /// The entities that it has lent to them.
    pub entities_lent: u64,
    /// Stripes that were published because enough replicas had computed the same.
    pub copies_matched: u64,
    /// Stripes that ran here and wait for that.
    pub outcomes_held: u64,
    /// The timers that are set.
    pub timers: u64,
    /// For how many seconds the first of them has been due.
    pub timers_overdue_s: u64,
    /// Calls to the outside that have not ended, and go on by themselves.
    #[serde(default)]
    pub calls_open: u64,
    /// Those that wait for an operator.
    #[serde(default)]
    pub calls_parked: u64,
    /// Events that have ended as `fault`, and wait for an operator.
    #[serde(default)]
    pub failed_events: u64,
}

/// One domain, over all shards.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct DomainStatus {
    /// Its number.
    pub id: u16,
    /// Its name.
    pub name: String,
    /// The newest version of its logic that is in force in some shard.
    pub version: u64,
    /// Its events that took effect.
    pub applied: u64,
    /// Those that it rejected.
    pub rejected: u64,
    /// Those on which its logic failed.
    pub faults: u64,
    /// The fuel that an event has used on average under that version, if that is a module and has run one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mean_fuel: Option<u64>,
    /// The most that one has used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub most_fuel: Option<u64>,
    /// The code of that version, if it was published as a module.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub module: Option<crate::ModuleStatus>,
}

/// A version of a domain's logic sweeps the entities.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SweepStatus {
    /// The domain's name.
    pub domain: String,
    /// That version.
    pub version: u16,
    /// How far it is. Each shard counts the same, however many entities it has.
    pub percent: u8,
    /// The events that all leaders have submitted for it.
    pub events: u64,
    /// Why it does not go on. Only the leader says.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stuck: Option<String>,
}

/// How long events took for one stage, over the life of the process. For the time between two requests, subtract their
/// `counts`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct StageStatus {
    /// Which stage.
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = STAGES)))]
    pub stage: String,
    /// How many events were measured.
    pub events: u64,
    /// Their mean, in microseconds.
    pub mean_us: f64,
    /// Their median. A percentile is at most an eighth too high.
    pub p50_us: f64,
    /// The 99th percentile.
    pub p99_us: f64,
    /// The 99.9th percentile.
    pub p999_us: f64,
    /// The longest.
    pub max_us: f64,
    /// Of the buckets that have events: the highest time in nanoseconds, and how many.
    pub counts: Vec<(u64, u64)>,
}

#[cfg(feature = "schemas")]
const STATES: [&str; 6] = ["quarantined", "stopping", "rejoining", "leading", "following", "recovering"];

#[cfg(feature = "schemas")]
const STAGES: [&str; 6] = ["sealed", "durable", "chosen", "evaluated", "published", "accepted_to_published"];
