//! Tells the operator that the disk or an outcome stream fills up, and how much time is left.

use std::collections::VecDeque;
use std::path::PathBuf;

use assize_http::Bulletin;
use assize_metrics::{LOGS, LogNumbers, Readings};

use crate::config::show_bytes;
use crate::doctor::free_bytes;
use crate::key_alarm::span;

/// What the operator was told of both.
pub(crate) struct DiskAlarm {
    directory: PathBuf,
    disk: Filling,
    /// Of the fullest stream.
    outcomes: Filling,
}

impl DiskAlarm {
    pub(crate) fn new(directory: PathBuf) -> DiskAlarm {
        DiskAlarm { directory, disk: Filling::default(), outcomes: Filling::default() }
    }

    /// Once a second.
    pub(crate) fn look(&mut self, readings: &Readings, ttl_ns: u64, bulletin: &Bulletin) {
        let ttl_s: u64 = ttl_ns / 1_000_000_000;
        let free: Option<u64> = free_bytes(&self.directory);
        if let Some(text) = free.and_then(|free| self.of_disk(readings, free, ttl_s)) {
            tracing::warn!(code = %"disk-filling", "{text}");
            bulletin.alarm(text, None);
        }
        if let Some(text) = self.of_outcomes(readings, ttl_s) {
            tracing::warn!(code = %"outcomes-filling", "{text}");
            bulletin.alarm(text, None);
        }
    }

    /// What others keep on the filesystem counts only as space that the logs cannot have.
    fn of_disk(&mut self, readings: &Readings, free: u64, ttl_s: u64) -> Option<String> {
        let runs = readings.shards.iter().map(|shard| shard.run_bytes);
        let used: u64 = readings.logs.iter().flatten().map(|log| log.bytes_used).chain(runs).sum();
        let (percent, left) = self.disk.look(used, free, ttl_s)?;
        Some(format!(
            "the disk fills up: the logs take {percent} % of the space that they can have, and {} is free in {}{left}. On a \
             full disk events are answered busy, and nothing is lost. Free space or grow the filesystem",
            show_bytes(free),
            self.directory.display()
        ))
    }

    fn of_outcomes(&mut self, readings: &Readings, ttl_s: u64) -> Option<String> {
        let at: usize = LOGS.iter().position(|name| *name == "outcomes")?;
        let streams = readings.logs.iter().map(|logs| logs[at]).enumerate();
        let (core, LogNumbers { bytes_used, bytes_max, .. }) =
            streams.filter(|(_, log)| log.bytes_max > 0).max_by_key(|(_, log)| log.bytes_used)?;
        let (percent, left) = self.outcomes.look(bytes_used, bytes_max.saturating_sub(bytes_used), ttl_s)?;
        Some(format!(
            "the outcome stream fills up: core {core} has used {percent} % of {}{left}. A full stream answers busy until \
             its oldest outcomes expire. Raise [log] outcome_bytes_max, and restart each replica",
            show_bytes(bytes_max)
        ))
    }
}

/// One space that may fill.
#[derive(Default)]
struct Filling {
    /// The highest level that was told, in percent.
    told: u64,
    /// It was told that little time is left.
    told_soon: bool,
    /// The free bytes at the last looks.
    seen: VecDeque<u64>,
}

impl Filling {
    /// At each new level: the percent used, and the time left in words. A level is told again only after the use has
    /// fallen well below it. What was written a TTL ago is given up, so a longer time says nothing.
    fn look(&mut self, used: u64, free: u64, ttl_s: u64) -> Option<(u64, String)> {
        if self.seen.len() > LOOKS_MAX {
            self.seen.pop_front();
        }
        self.seen.push_back(free);
        let percent: u64 = (u128::from(used) * 100).checked_div(u128::from(used) + u128::from(free))? as u64;
        let left_s: Option<u64> = self.seconds_left().filter(|left_s| *left_s < ttl_s);
        let is_steady: bool = self.seen.len() > LOOKS_MIN;
        let is_reached = |level: &u64| *level <= percent && (*level > EARLY || is_steady && left_s.is_some());
        let level: u64 = LEVELS.into_iter().rfind(is_reached).unwrap_or(0);
        let is_soon: bool = is_steady && left_s.is_some_and(|left_s| left_s < SOON_S);
        let is_news: bool = level > self.told || is_soon && !self.told_soon;
        self.told = if percent + 10 < self.told { level } else { self.told.max(level) };
        self.told_soon = is_soon || self.told_soon && left_s.is_some();
        let in_words = |left_s: u64| format!("; it is full in {} at this rate", span(left_s));
        is_news.then(|| (percent, left_s.map(in_words).unwrap_or_default()))
    }

    fn seconds_left(&self) -> Option<u64> {
        let (first, last): (u64, u64) = (*self.seen.front()?, *self.seen.back()?);
        last.saturating_mul(self.seen.len() as u64 - 1).checked_div(first.checked_sub(last)?)
    }
}

/// Half full is worth a word only while it goes on filling.
const EARLY: u64 = 50;
const LEVELS: [u64; 4] = [EARLY, 80, 90, 95];

/// So little time is worth a word at any level: another program may fill the disk.
const SOON_S: u64 = 600;

/// Space is taken a segment at a time, so the rate is that of so many seconds.
const LOOKS_MIN: usize = 120;
const LOOKS_MAX: usize = 1800;

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_S: u64 = 86_400;
    const MIB: u64 = 1 << 20;

    /// The alarms about a disk with these used and free MiB, second by second.
    fn told(seconds: impl Iterator<Item = (u64, u64)>) -> Vec<String> {
        let mut alarm = DiskAlarm::new("data".into());
        let look = |(used, free): (u64, u64)| {
            let mut readings = Readings { logs: vec![Default::default()], ..Readings::default() };
            readings.logs[0][1].bytes_used = used * MIB;
            alarm.of_disk(&readings, free * MIB, DAY_S)
        };
        seconds.filter_map(look).collect()
    }

    #[test]
    fn a_disk_that_fills_is_told_of_at_each_level_with_the_time_that_is_left() {
        let told: Vec<String> = told((0..40_000).map(|second| (second, 40_000 - second)));
        let expected =
            [(50, "5 hours"), (80, "2 hours"), (90, "66 minutes"), (95, "33 minutes"), (98, "9 minutes")];
        assert_eq!(told.len(), expected.len(), "{told:?}");
        for (text, (percent, left)) in told.iter().zip(expected) {
            assert!(text.contains(&format!("take {percent} %")) && text.contains(left), "{text}");
        }
    }

    #[test]
    fn a_disk_that_stays_half_full_is_no_alarm_and_one_that_is_nearly_full_is_one() {
        assert_eq!(told((0..5_000).map(|_| (600, 400))), [""; 0]);
        assert_eq!(told((0..100).map(|second| (780 + second % 2 * 40, 220 - second % 2 * 40))).len(), 1);
        assert_eq!(told([(850, 150), (500, 500), (850, 150)].into_iter()).len(), 2);
    }

    #[test]
    fn a_disk_that_another_program_fills_is_told_of() {
        let told: Vec<String> = told((0..900).map(|second| (10, 100_000 - 100 * second)));
        assert!(told.len() == 1 && told[0].contains("full in 9 minutes"), "{told:?}");
    }
}
