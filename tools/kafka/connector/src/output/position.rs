//! The writer's bookmark in `positions` (K24).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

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

/// The place of an outcome, or one behind all outcomes of a slot.
pub(crate) fn place_after(position: &str) -> Place {
    let mut numbers = position.split('.').map(|number| number.parse().unwrap_or(0));
    [numbers.next().unwrap_or(0), numbers.next().unwrap_or(u16::MAX.into()), numbers.next().unwrap_or(0), 0]
}

/// The reverse.
pub(crate) fn position_of([slot, shard, index, _]: Place) -> String {
    if shard == u64::from(u16::MAX) { slot.to_string() } else { format!("{slot}.{shard}.{index}") }
}
