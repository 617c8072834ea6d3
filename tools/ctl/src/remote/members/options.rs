//! The command line of `assizectl members`, and the order that it stands for.

use assize_setup::config::{FormatArgs, Peer, count, duration_ns};
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::cli::{Where, replica};

/// `assizectl members`.
#[derive(Clone, Debug, Args)]
pub struct MembersCommand {
    /// Which cluster.
    #[command(flatten)]
    pub at: Where,
    /// Wait until every member has its requested role
    #[arg(long, global = true)]
    pub watch: bool,
    /// Go ahead though the cluster then survives or promises less, or may lose the only copy of something
    #[arg(long, global = true)]
    pub confirm: bool,
    /// What is to change. Without it the members are shown.
    #[command(subcommand)]
    pub change: Option<Change>,
}

/// What is to change.
#[derive(Clone, Debug, Subcommand)]
pub enum Change {
    /// Add members. They begin as learners, and vote once they have caught up
    Add {
        /// Where the others reach each one's listen.federation
        #[arg(value_name = "HOST:PORT", required = true, value_delimiter = ',')]
        addresses: Vec<String>,
        /// Keep them without a vote. This also takes the vote of a member at such an address
        #[arg(long)]
        learner: bool,
    },
    /// Have a new member take the role of an old one, which then goes
    Replace {
        /// The old one
        #[arg(value_name = "ID", value_parser = replica)]
        member: u8,
        /// Where the others reach the new one's listen.federation
        #[arg(value_name = "HOST:PORT")]
        address: String,
    },
    /// Remove members. Each ends with exit code 8, and keeps its files
    Remove {
        /// Their ids
        #[arg(value_name = "ID", required = true, value_delimiter = ',', value_parser = replica)]
        members: Vec<u8>,
    },
    /// Add and remove members until they are those of this list, as `[federation] replicas` has it
    Match {
        /// All members to be
        #[arg(value_name = "ID=HOST:PORT", required = true, value_delimiter = ',', value_parser = peer)]
        members: Vec<Peer>,
    },
    /// Give a member another address
    Move {
        /// Its id
        #[arg(value_name = "ID", value_parser = replica)]
        member: u8,
        /// Where the others reach its listen.federation from now on
        #[arg(value_name = "HOST:PORT")]
        address: String,
    },
    /// Raise a capacity, or change the TTL or the number of matching replicas (copies)
    #[command(group = clap::ArgGroup::new("parameter").required(true).multiple(true))]
    Set {
        /// The entities that one shard holds, such as 20M, or `unlimited`
        #[arg(long, value_name = "COUNT", value_parser = entity_capacity, group = "parameter")]
        entity_capacity: Option<u64>,
        /// The idempotency keys that one shard remembers
        #[arg(long, value_name = "COUNT", value_parser = count, group = "parameter")]
        warden_capacity: Option<u64>,
        /// How long a key lives, such as 48h
        #[arg(long, value_name = "TIME", value_parser = duration_ns, group = "parameter")]
        warden_ttl: Option<u64>,
        /// How many voters must compute the same before it is answered
        #[arg(long, value_name = "N|majority", value_parser = copies, group = "parameter")]
        copies: Option<Value>,
    },
}

fn entity_capacity(text: &str) -> Result<u64, String> {
    if text == "unlimited" {
        Ok(FormatArgs::UNLIMITED)
    } else {
        count(text).map_err(|error| error.to_string())
    }
}

impl Change {
    /// As `POST /v1/members` takes it.
    pub(super) fn order(&self) -> Value {
        match self {
            Change::Add { addresses, learner } => json!({"add": addresses, "learner": learner}),
            Change::Replace { member, address } => json!({"replace": {"member": member, "address": address}}),
            Change::Match { .. } => unreachable!("it is ordered as other changes"),
            Change::Remove { members } => json!({"remove": members}),
            Change::Move { member, address } => json!({"move": {"member": member, "address": address}}),
            Change::Set { entity_capacity, warden_capacity, warden_ttl, copies } => json!({"set": {
                "entity_capacity": entity_capacity,
                "warden_capacity": warden_capacity,
                "keys_live_ms": warden_ttl.map(|ns| ns / 1_000_000),
                "copies": copies,
            }}),
        }
    }

    /// The addresses of machines that may have to be set up.
    pub(super) fn newcomers(&self) -> &[String] {
        match self {
            Change::Add { addresses, .. } => addresses,
            Change::Replace { address, .. } => std::slice::from_ref(address),
            Change::Remove { .. } | Change::Match { .. } | Change::Move { .. } | Change::Set { .. } => &[],
        }
    }
}

fn copies(text: &str) -> Result<Value, String> {
    match text.parse::<u8>() {
        Ok(copies) => Ok(copies.into()),
        Err(_) if text == "majority" => Ok(text.into()),
        Err(_) => Err("expected a number, or majority".to_owned()),
    }
}

fn peer(text: &str) -> Result<Peer, String> {
    Peer::try_from(text.to_owned()).map_err(|why| why.to_string())
}
