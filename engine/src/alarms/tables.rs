//! Tells the operator that a table of keys or of entities fills up.

use assize_http::{Bulletin, Passing};
use assize_metrics::Readings;

use super::filling::{Filling, LEVELS, News};

/// Of the fullest shard. All have the same capacities.
pub(super) struct TableAlarm {
    keys: Filling,
    entities: Filling,
}

impl TableAlarm {
    pub(super) fn new() -> TableAlarm {
        TableAlarm { keys: Filling::new(LEVELS, 1..=60, 0), entities: Filling::new(&[80, 90, 100], 0..=0, 0) }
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
        let entities = shards.map(|(at, shard)| (shard.entities, at, shard.entities_capacity));
        let (used, shard, capacity) =
            entities.filter(|(.., capacity)| *capacity > 0).max().unwrap_or_default();
        match self.entities.look(used, capacity.saturating_sub(used), ttl_s) {
            Some(News::Fuller { level, .. }) => {
                let text = format!(
                    "shard {shard} has used {level} % of its room for {capacity} entities. A full shard rejects events that \
                     create one. Remove entities, or raise the capacity with `assizectl members set --entity-capacity`"
                );
                tracing::error!(code = %"entities-filling", "{text}");
                bulletin.alarm(text, Some(Passing::Entities));
            }
            Some(News::Over) => bulletin.over(Passing::Entities),
            None => {}
        }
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
    fn a_table_that_stays_half_full_is_no_alarm_and_one_that_is_nearly_full_is() {
        assert_eq!(told([600_000; 100]), []);
        assert!(told([1_000_000; 2])[0].0.contains("95 % of its room for 1048576 keys. It"));
        assert!(told([1_000_000, 700_000])[0].1, "it is over");
    }
}
