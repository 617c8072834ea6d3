//! Tells the operator that a table of entities fills up, before it is full.

use assize_http::{Bulletin, Passing};
use assize_metrics::Board;

/// What the operator was told of the fullest shard, in percent of its capacity.
#[derive(Default)]
pub(crate) struct EntityAlarm {
    told: u64,
}

impl EntityAlarm {
    /// Raises the alarm at each new level, and ends it well below the first, so that it does not flap.
    pub(crate) fn look(&mut self, board: &Board, bulletin: &Bulletin) {
        let shards = board.read().shards;
        let percent =
            |shard: usize| (shards[shard].entities * 100).checked_div(shards[shard].entities_capacity);
        let Some((used, shard)) = (0..shards.len()).filter_map(|shard| Some((percent(shard)?, shard))).max()
        else {
            return;
        };
        if let Some(level) = LEVELS.into_iter().rfind(|level| (self.told + 1..=used).contains(level)) {
            self.told = level;
            let text = format!(
                "shard {shard} has used {level} % of its room for {} entities. A full shard rejects events that create \
                 one. Remove entities, or raise the capacity with `assizectl members set --entity-capacity`",
                shards[shard].entities_capacity
            );
            tracing::error!("{text}");
            bulletin.alarm(text, Some(Passing::Entities));
        } else if used < OVER_BELOW && std::mem::take(&mut self.told) > 0 {
            bulletin.over(Passing::Entities);
        }
    }
}

const LEVELS: [u64; 3] = [80, 90, 100];
const OVER_BELOW: u64 = 75;
