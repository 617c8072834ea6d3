//! What became of an operator's order.

use alloc::vec::Vec;
use core::fmt;

use assize_consensus::HandOverRefused;
use assize_wire::{EngineVersion, ReplicaId};

/// What became of handing leadership over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandOverEnd {
    /// Nothing was done.
    Refused(HandOverRefused),
    /// Nothing was done: it is being handed over already.
    UnderWay,
    /// This replica is stopping, which hands over by itself.
    Stopping,
    /// The successor was told to take over, and somebody leads: the successor as a rule.
    Led {
        /// Who was told.
        to: ReplicaId,
        /// Who leads.
        by: ReplicaId,
    },
    /// This replica goes on leading under the ballot that it had.
    Kept {
        /// The successor did not have everything in time; or else could not lead any more.
        late: bool,
    },
    /// This replica lost leadership before anybody was told to take over.
    Lost,
    /// The successor was told to take over, and nobody is heard to lead.
    Unheard {
        /// Who was told.
        to: ReplicaId,
    },
}

impl fmt::Display for HandOverEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HandOverEnd::Refused(refused) => refused.fmt(f),
            HandOverEnd::UnderWay => f.write_str("leadership is being handed over already"),
            HandOverEnd::Stopping => f.write_str("this replica is stopping, and hands over by itself"),
            HandOverEnd::Led { to, by } if to == by => write!(f, "replica {to} has taken over"),
            HandOverEnd::Led { to, by } => {
                write!(f, "replica {to} was told to take over and did not: replica {by} leads")
            }
            HandOverEnd::Kept { late: true } => f.write_str(
                "the replica that was to take over did not have everything in time: this one goes on leading",
            ),
            HandOverEnd::Kept { late: false } => f.write_str(
                "the replica that was to take over is gone or could not lead any more: this one goes on leading",
            ),
            HandOverEnd::Lost => {
                f.write_str("this replica lost leadership before it could hand over: there is an election")
            }
            HandOverEnd::Unheard { to } => {
                write!(f, "replica {to} was told to take over, and nobody is heard to lead yet")
            }
        }
    }
}

/// What became of an order to switch to a version of the engine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SwitchEnd {
    /// This version is in force: the one that was ordered, or a higher one.
    InForce(EngineVersion),
    /// Nothing was done: this replica does not lead. Who does, as far as it knows.
    NotLeading(Option<ReplicaId>),
    /// Nothing was done: these replicas are not there, or do not have the version.
    Lacking(Vec<ReplicaId>),
    /// This replica lost leadership before it was decided: whoever leads next may find it in the log, or not.
    Lost,
}

impl fmt::Display for SwitchEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SwitchEnd::InForce(version) => write!(f, "version {version} is in force"),
            SwitchEnd::NotLeading(Some(leader)) => write!(f, "replica {leader} leads: order it there"),
            SwitchEnd::NotLeading(None) => f.write_str("this replica does not lead, and hears nobody who does"),
            SwitchEnd::Lacking(replicas) => {
                f.write_str("not connected, or without a program that has the version: replica")?;
                for (index, replica) in replicas.iter().enumerate() {
                    write!(f, "{} {replica}", if index == 0 { "" } else { "," })?;
                }
                Ok(())
            }
            SwitchEnd::Lost => f.write_str(
                "this replica lost leadership before it was decided: see which version is in force, and order it again",
            ),
        }
    }
}
