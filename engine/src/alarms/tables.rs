//! Tells the operator that a table of keys or of entities fills up.

use assize_http::{Bulletin, Passing};
use assize_metrics::Readings;

use assize_shards::Budget;

use super::filling::{Filling, LEVELS, News};
use crate::config::FormatArgs;

/// Of the fullest shard. All have the same capacities.
pub(super) struct TableAlarm {
    keys: Filling,
    entities: Filling,
    /// What the indexes of the disk may take of this host's memory, where entities have no limit (G30).
    index_bytes_max: u64,
}

impl TableAlarm {
    pub(super) fn new() -> TableAlarm {
        TableAlarm {
            keys: Filling::new(LEVELS, 1..=60, 0),
            entities: Filling::new(&[80, 90, 100], 0..=0, 0),
            index_bytes_max: assize_setup::memory().map_or(u64::MAX, |bytes| bytes / 2),
        }
    }

    pub(super) fn look(&mut self, readings: &Readings, ttl_ns: u64, bulletin: &Bulletin) {
        let (ttl_s, shards) = ((ttl_ns / 1_000_000_000).max(1), readings.shards.iter().enumerate());
        // Keys that a start replays are no new load.
        if !readings.is_ready() {
            self.keys.forget_rate();
        }
        let keys = shards.clone().map(|(at, shard)| (shard.live_keys, at, shard.keys_capacity));
        let (used, shard, capacity) = keys.filter(|(.., capacity)| *capacity > 0).max().unwrap_or_default();
        match self.keys.look(used, capacity.saturating_sub(used), ttl_s) {
            Some(News::Fuller { level, left, .. }) => {
                let left =
                    left.map(|left| format!(", and is full in {left} at this rate")).unwrap_or_default();
                let text = format!(
                    "shard {shard} has used {level} % of its room for {capacity} keys{left}. It carries {} new events a \
                     second; a full shard refuses new keys. Let clients send less, or raise the capacity with \
                     `assizectl members set --warden-capacity`, which needs no stop",
                    capacity / ttl_s
                );
                tracing::warn!(code = %"keys-filling", "{text}");
                bulletin.alarm(text, Some(Passing::Keys));
            }
            Some(News::Over) => bulletin.over(Passing::Keys),
            None => {}
        }
        self.look_at_entities(readings, ttl_s, bulletin);
    }

    fn look_at_entities(&mut self, readings: &Readings, ttl_s: u64, bulletin: &Bulletin) {
        let shards = readings.shards.iter().enumerate();
        let entities = shards.map(|(at, shard)| (shard.entities, at, shard.entities_capacity));
        let (used, shard, capacity) =
            entities.filter(|(.., capacity)| *capacity > 0).max().unwrap_or_default();
        let is_unlimited = capacity == FormatArgs::UNLIMITED;
        let index_bytes: u64 = readings.shards.iter().map(|shard| shard.summary_bytes).sum();
        let (used, room) = if is_unlimited { (index_bytes, self.index_bytes_max) } else { (used, capacity) };
        let text = match self.entities.look(used, room.saturating_sub(used), ttl_s) {
            Some(News::Fuller { level, .. }) if is_unlimited => format!(
                "the indexes of what is stored on the disk have used {level} % of half of this host's memory. They \
                 grow by about {} bytes with each entity. Add memory before it runs out",
                Budget::COLD_ENTITY_BYTES
            ),
            Some(News::Fuller { level, .. }) => format!(
                "shard {shard} has used {level} % of its room for {capacity} entities. A full shard rejects events that \
                 create one. Remove entities, or raise the capacity with `assizectl members set --entity-capacity`"
            ),
            Some(News::Over) => return bulletin.over(Passing::Entities),
            None => return,
        };
        tracing::error!(code = %"entities-filling", "{text}");
        bulletin.alarm(text, Some(Passing::Entities));
    }
}

#[cfg(test)]
mod tests {
    use assize_metrics::ShardNumbers;

    use super::*;

    fn told(live: impl IntoIterator<Item = u64>) -> Vec<(String, bool)> {
        let (mut alarm, bulletin) = (TableAlarm::new(), Bulletin::new(Vec::new()));
        for live_keys in live {
            let shards = vec![ShardNumbers { live_keys, keys_capacity: 1 << 20, ..ShardNumbers::default() }];
            alarm.look(&Readings { shards, ..Readings::default() }, 86_400_000_000_000, &bulletin);
        }
        bulletin.read().alarms.into_iter().map(|alarm| (alarm.text, alarm.ended_at_ms.is_some())).collect()
    }

    #[test]
    fn a_table_that_fills_is_told_of_early_with_the_time_that_is_left() {
        let [(text, false)] = &told((0..530).map(|second| second * 1000))[..] else {
            panic!("one alarm stands")
        };
        assert!(
            text.contains("50 %") && text.contains("full in 8 minutes") && text.contains("carries 12 new"),
            "{text}"
        );
    }

    #[test]
    fn g30_entities_without_a_limit_raise_an_alarm_only_by_the_memory_of_their_indexes() {
        let (mut alarm, bulletin) =
            (TableAlarm { index_bytes_max: 1000, ..TableAlarm::new() }, Bulletin::new(Vec::new()));
        for (summary_bytes, alarms) in [(390, 0), (410, 1)] {
            let entities_capacity = FormatArgs::UNLIMITED;
            let shard = ShardNumbers {
                entities: 1 << 32,
                entities_capacity,
                summary_bytes,
                ..ShardNumbers::default()
            };
            alarm.look(&Readings { shards: vec![shard; 2], ..Readings::default() }, 1, &bulletin);
            assert_eq!(bulletin.read().alarms.len(), alarms);
        }
        assert!(bulletin.read().alarms[0].text.contains("80 % of half of this host's memory"));
    }

    #[test]
    fn a_table_that_stays_half_full_is_no_alarm_and_one_that_is_nearly_full_is() {
        assert_eq!(told([600_000; 100]), []);
        assert!(told([1_000_000; 2])[0].0.contains("95 % of its room for 1048576 keys. It"));
        assert!(told([1_000_000, 700_000])[0].1, "it is over");
    }
}
