//! [`Refusal`]

use crate::replica::Silent;

/// Why a publish has ended without its module.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Each change that would misread what is stored.
    #[error("it would misread what the cluster has stored:\n- {}", .0.join("\n- "))]
    Breaches(Vec<String>),
    /// The cluster cannot take it as it stands, and why.
    #[error("{0}")]
    Impossible(String),
    /// Another publish has come first.
    #[error("another version of this domain has come into force meanwhile")]
    Overtaken,
    /// The log has not taken its entities.
    #[error("the log has not taken the module: see whether shard 0 or a disk is full")]
    NotStored,
    /// The module is probably in force, but the log has not taken the event that shows it.
    #[error("the log takes no events, so the publish cannot be confirmed: see whether a disk is full")]
    Unconfirmed,
    /// This replica does not lead, or no longer. A switch that it has ordered may still be chosen.
    #[error("this replica does not lead, or has lost the lead during the publish")]
    NotLeading,
}

impl From<Silent> for Refusal {
    fn from(_: Silent) -> Refusal {
        Refusal::NotLeading
    }
}
