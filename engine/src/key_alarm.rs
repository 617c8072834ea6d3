//! Tells the operator that a table of keys fills up, and how much time is left.

use std::collections::VecDeque;

use assize_http::{Bulletin, Passing};
use assize_metrics::Readings;

/// What the operator was told of the fullest shard, in percent of its capacity.
pub(crate) struct KeyAlarm {
    ttl_s: u64,
    told: u64,
    /// The live keys of the fullest shard at the last looks, which are a second apart.
    seen: VecDeque<u64>,
}

impl KeyAlarm {
    pub(crate) fn new(ttl_ns: u64) -> KeyAlarm {
        KeyAlarm { ttl_s: (ttl_ns / 1_000_000_000).max(1), told: 0, seen: VecDeque::new() }
    }

    pub(crate) fn set_ttl(&mut self, ttl_ns: u64) {
        self.ttl_s = KeyAlarm::new(ttl_ns).ttl_s;
    }

    /// Raises the alarm at each new level, and ends it well below that level, so that it does not flap.
    pub(crate) fn look(&mut self, readings: &Readings, bulletin: &Bulletin) {
        let shards = readings.shards.iter().enumerate().filter(|(_, shard)| shard.keys_capacity > 0);
        let Some((shard, numbers)) = shards.max_by_key(|(_, shard)| shard.live_keys) else { return };
        let (live, capacity) = (numbers.live_keys, numbers.keys_capacity);
        // Keys that a start replays are no new load.
        if self.seen.len() > LOOKS || !readings.is_ready() {
            self.seen.drain(..if readings.is_ready() { 1 } else { self.seen.len() });
        }
        self.seen.push_back(live);
        let (used, left_s) = (live * 100 / capacity, self.seconds_left(capacity));
        let reached =
            |level: &u64| (self.told + 1..=used).contains(level) && (*level > EARLY || left_s.is_some());
        if let Some(level) = LEVELS.into_iter().rfind(reached) {
            self.told = level;
            let left =
                left_s.map_or(String::new(), |left| format!(", and is full in {} at this rate", span(left)));
            let text = format!(
                "shard {shard} has used {level} % of its room for {capacity} keys{left}. It carries {} new events a \
                 second; a full shard refuses new keys. Let clients send less, or raise the capacity with `assizectl members \
                 set --warden-capacity`, which needs no stop",
                capacity / self.ttl_s
            );
            tracing::warn!(code = %"keys-filling", "{text}");
            bulletin.alarm(text, Some(Passing::Keys));
        } else if self.told > 0
            && (used + 5 < self.told.min(80) || self.told == EARLY && self.has_levelled(left_s))
        {
            self.told = 0;
            bulletin.over(Passing::Keys);
        }
    }

    /// None if keys run out before the table is full at the present rate.
    fn seconds_left(&self, capacity: u64) -> Option<u64> {
        let (first, last) = (*self.seen.front()?, *self.seen.back()?);
        let left = (capacity.saturating_sub(last) * (self.seen.len() as u64 - 1))
            .checked_div(last.checked_sub(first)?)?;
        (left < self.ttl_s).then_some(left)
    }

    fn has_levelled(&self, left_s: Option<u64>) -> bool {
        left_s.is_none() && self.seen.len() > LOOKS
    }
}

/// A time in words.
pub(crate) fn span(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7200 => format!("{} minutes", seconds / 60),
        _ => format!("{} hours", seconds / 3600),
    }
}

/// A table that is half full is worth a word only while it goes on filling.
const EARLY: u64 = 50;
const LEVELS: [u64; 4] = [EARLY, 80, 90, 95];

/// The rate is that of so many seconds.
const LOOKS: usize = 60;

#[cfg(test)]
mod tests {
    use assize_metrics::ShardNumbers;

    use super::*;

    fn told(live: impl IntoIterator<Item = u64>) -> Vec<(String, bool)> {
        let (mut alarm, bulletin) = (KeyAlarm::new(86_400_000_000_000), Bulletin::new(Vec::new()));
        for live_keys in live {
            let shards = vec![ShardNumbers { live_keys, keys_capacity: 1 << 20, ..ShardNumbers::default() }];
            alarm.look(&Readings { shards, ..Readings::default() }, &bulletin);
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
