//! The writer's bookmark in `positions`, and whether this cluster may go on from it (K24).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::replicas::Refusal;
use crate::{Bridge, Failure};

/// The value of the last record in `positions`. Release 0.1.1 writes the first four members, and ignores the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Position {
    pub(crate) cluster: String,
    /// Rises with each `move`. Places compare only within a run.
    pub(crate) run: u64,
    /// All outcomes through here are written: `SLOT.SHARD.INDEX` or `SLOT`.
    pub(crate) after: String,
    /// The stream time there; 0 if it is not known.
    pub(crate) time_ns: u64,
    /// The output topics as the writer uses them (K30).
    #[serde(default)]
    pub(crate) topics: BTreeMap<String, Layout>,
    #[serde(default)]
    pub(crate) states: States,
    /// The cluster whose backup this one is. That one must not take the position back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) restored_from: Option<String>,
}

/// An output topic.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Layout {
    pub(crate) id: String,
    pub(crate) partitions: usize,
}

/// Whether `states` has every entity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum States {
    #[default]
    Whole,
    Lacking,
    /// An operator has asked for all of them.
    Filling,
}

/// A record's place in the order of writing: slot, shard, index, and which of the event's changes it is.
pub(crate) type Place = [u64; 4];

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

/// The place of an outcome, or one behind all outcomes of a slot.
pub(crate) fn place_after(position: &str) -> Place {
    let mut numbers = position.split('.').map(|number| number.parse().unwrap_or(0));
    [numbers.next().unwrap_or(0), numbers.next().unwrap_or(u16::MAX.into()), numbers.next().unwrap_or(0), 0]
}

/// The reverse.
pub(crate) fn position_of([slot, shard, index, _]: Place) -> String {
    if shard == u64::from(u16::MAX) { slot.to_string() } else { format!("{slot}.{shard}.{index}") }
}
