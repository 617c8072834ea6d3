//! A restored cluster holds all calls until an operator resumes them (I9). An ordered source records that.
//! It is named after the cluster's id, so a restore of that cluster holds them again.

use alloc::format;
use alloc::string::String;

use assize_wire::source::{SWEEP_SOURCES, SourceId, fingerprint};

use super::bookmark::state;
use super::{Cluster, Halt, Sender};
use crate::agreed::Agreed;

/// Whether no call may leave, as far as this replica's shards know.
///
/// # Errors
/// [`Halt`]
pub async fn are_calls_held(cluster: &mut impl Cluster, agreed: &Agreed) -> Result<bool, Halt> {
    Ok(agreed.cluster.is_restored() && state(cluster, &source(agreed), agreed.shard_count).await?.is_empty())
}

/// Lets calls leave from now on. This replica must lead.
///
/// # Errors
/// [`Halt`]
pub async fn resume_calls(cluster: &mut impl Cluster, agreed: &Agreed) -> Result<(), Halt> {
    if are_calls_held(cluster, agreed).await? {
        let name = source(agreed);
        Sender::open(cluster, &name, 0, SourceId::of(&name).key_from(1, agreed.routing())).await?;
    }
    Ok(())
}

/// It has the name of a sweep's source, because only an operator may move those (A24).
fn source(agreed: &Agreed) -> String {
    format!("{SWEEP_SOURCES}/{}", fingerprint(&agreed.cluster.0.to_le_bytes()) as u32)
}
