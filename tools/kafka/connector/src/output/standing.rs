//! Whether this cluster may go on from the bookmark in `positions` (K24).

use super::position::{Position, place_after};
use crate::replicas::Refusal;
use crate::{Bridge, Failure};

/// What a position is to this cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    Own,
    /// Its own, and no replica has come so far.
    Ahead,
    /// Another cluster's, and the log has that very outcome: this one is restored from it.
    Inherited,
    /// Another cluster's, beyond the slot that a restore has kept.
    Undone(u64),
    /// Another cluster's, and nothing tells whether this one is restored from it.
    Unproven,
    Foreign,
}

impl Position {
    pub(crate) fn standing(&self, bridge: &Bridge) -> Result<Standing, Failure> {
        let (cluster, place) = (bridge.replicas.cluster()?, place_after(&self.after));
        let is_reached = place[0] <= bridge.replicas.look()?;
        if self.cluster == cluster {
            return Ok(if is_reached { Standing::Own } else { Standing::Ahead });
        }
        if !is_reached || self.restored_from.as_ref() == Some(&cluster) {
            return Ok(Standing::Foreign);
        }
        Ok(match bridge.replicas.resolve(&self.after)? {
            Err(Refusal::Undone(restored)) => Standing::Undone(restored),
            _ if self.time_ns == 0 || !self.after.contains('.') => Standing::Unproven,
            Err(Refusal::Gone(_)) => Standing::Unproven,
            // No two clusters give a slot the same nanosecond.
            Ok(_) => match bridge.replicas.outcome_at(place)? {
                Some(line) if line.time_ns == self.time_ns => Standing::Inherited,
                _ => Standing::Foreign,
            },
        })
    }

    /// Whether the writer goes on. It does not guess.
    pub(crate) fn allows(&self, standing: Standing) -> Result<(), Failure> {
        let Position { cluster, after, .. } = self;
        let to = "`assize kafka move --outcomes --to";
        Err(match standing {
            Standing::Own | Standing::Inherited => return Ok(()),
            Standing::Ahead => {
                format!("no replica has reached {after}, which is written. If that stays so, decide with {to} POSITION --repeat`")
            }
            Standing::Undone(restored) => format!(
                "Kafka has the outcomes of cluster {cluster} through {after}, and the restore kept only those through slot \
                 {restored}. Have the consumers take the later ones back, then go on with {to} {restored}`"
            ),
            Standing::Unproven => format!(
                "`positions` belongs to cluster {cluster}, and stands at {after}. If this cluster is restored from that one, go \
                 on with {to} {after}`. If not, give it `positions` of its own"
            ),
            Standing::Foreign => format!(
                "`positions` belongs to cluster {cluster}, and stands at {after}. Give each cluster its own. If that cluster is gone \
                 for good, take over with {to} oldest`"
            ),
        }
        .into())
    }
}
