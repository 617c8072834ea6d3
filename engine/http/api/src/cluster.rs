//! The answers about the cluster: its replicas, its members, its sources, and who asks.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Status;

/// The caller, and the little that every tool must know of the replica. A status has that little, too.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Caller {
    /// Who the caller is; `null` where no proof is needed.
    pub identity: Option<String>,
    /// Its rights, as the access list spells them.
    #[serde(default)]
    pub may: Vec<String>,
    /// The cluster's id, in hexadecimal.
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub cluster: Option<String>,
    /// The number of the replica that answers.
    pub replica: u8,
    /// How long a key is known after its event, in milliseconds of stream time.
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub keys_live_ms: Option<u64>,
    /// Whether the replica stands where the cluster does.
    #[cfg_attr(feature = "schemas", schemars(with = "bool"))]
    pub ready: Option<bool>,
    /// Where the members are asked by HTTP, as `HOST:PORT`, as far as this replica knows.
    #[serde(default)]
    pub addresses: Vec<String>,
    /// The names of the program's domains and of the cluster's modules.
    #[serde(default)]
    pub domain_names: Vec<String>,
    /// Who leads; `null` if nobody is heard.
    pub leader: Option<u8>,
}

impl Caller {
    /// Whether the replica says that it is not ready, or hears no leader. A release that tells one tells both.
    #[must_use]
    pub fn ails(&self) -> bool {
        self.ready.is_some_and(|ready| !ready || self.leader.is_none())
    }
}

/// All replicas, as one of them sees them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ClusterStatus<S = Status> {
    /// Which one.
    pub seen_by: u8,
    /// The members, ascending by number.
    pub replicas: Vec<ReplicaSeen<S>>,
}

impl ClusterStatus {
    /// However many look on, a replica asks the others no more often than that. Until then it repeats what they said.
    pub const ASKED_EVERY: Duration = Duration::from_millis(400);

    /// The replica of this number.
    #[must_use]
    pub fn replica(&self, number: u8) -> Option<&ReplicaSeen> {
        self.replicas.iter().find(|seen| seen.replica == number)
    }
}

/// A replica, as another sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ReplicaSeen<S = Status> {
    /// Its number.
    pub replica: u8,
    /// Its role in the list of the replica that looks.
    #[serde(default)]
    pub role: Role,
    /// Where it is asked by HTTP, as `host:port`; `null` if that is not known, or nowhere.
    pub http: Option<String>,
    /// Where its clients connect; `null` if that is not known.
    pub client: Option<String>,
    /// Whether it answered.
    #[serde(default)]
    pub reached: bool,
    /// How long ago it said `status`, in milliseconds; `null` if it never did.
    pub age_ms: Option<u64>,
    /// Why it was not reached.
    pub problem: Option<String>,
    /// The last status that it said; `null` if it never did. A replica of an earlier release has fewer members.
    pub status: Option<S>,
}

impl ReplicaSeen {
    /// Its status, if it answered when it was last asked.
    #[must_use]
    pub fn current(&self) -> Option<&Status> {
        self.status.as_ref().filter(|_| self.reached)
    }
}

/// What a member does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// It votes, and may lead.
    #[default]
    Voter,
    /// It only follows the log.
    Learner,
}

/// What an operator has ordered for a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Wish {
    /// It is to vote.
    #[default]
    Vote,
    /// It is to be a learner.
    Learn,
    /// It is to leave.
    Go,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl fmt::Display for Wish {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// A replica's newest list of the members and the parameters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Members {
    /// The cluster's id, in hexadecimal.
    pub cluster: String,
    /// The number of the replica that answers.
    pub seen_by: u8,
    /// Who leads; `null` if nobody is heard.
    pub leader: Option<u8>,
    /// The list's number; 0 before the first change.
    pub list: u32,
    /// Voters and learners.
    pub members: Vec<Member>,
    /// How many voters must compute the same before it is published.
    pub copies: u8,
    /// Whether that is the majority of the voters, however many they become.
    pub copies_follow_voters: bool,
    /// How many voters may be lost.
    pub survives: usize,
    /// How long a key is known after its event, in milliseconds of stream time.
    pub keys_live_ms: u64,
    /// The keys that one shard holds.
    pub warden_capacity: u32,
    /// The entities that one shard holds.
    pub entity_capacity: u32,
    /// Why the wishes wait. Only the leader says.
    pub waits: Option<String>,
    /// The list as it is stored, in hexadecimal, for `assizectl join`; `null` before the first change.
    pub manifest: Option<String>,
}

/// A member of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Member {
    /// Its number.
    pub id: u8,
    /// Where the other replicas reach it, as `host:port`.
    pub address: String,
    /// What it does now.
    pub role: Role,
    /// What it is to do.
    pub wish: Wish,
    /// When it joined; `null` if the cluster began with it.
    pub joined: Option<String>,
}

/// Leadership was handed over.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct LeadershipAnswer {
    /// The number of the replica that led.
    pub led_before: u8,
    /// The number of the one that leads.
    pub leader: u8,
}

/// The cluster has switched to another version of the engine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct UpgradeAnswer {
    /// The version that is in force.
    pub in_force: u16,
}

/// How far a replica's purge is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PurgeAnswer {
    /// Whether it has ended. If not, ask again.
    pub done: bool,
}

/// The ordered sources, as a replica has them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Sources {
    /// The list holds at this slot, or a later one.
    pub slot: u64,
    /// All of them.
    pub sources: Vec<Source>,
}

/// An ordered source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Source {
    /// Its name.
    pub name: String,
    /// The last number that is taken.
    pub taken: u64,
    /// What its sender gave as the origin of its events, in hexadecimal.
    pub origin: String,
}
