//! Tells the operator that the disk or an outcome stream fills up, and how much time is left.

use std::path::PathBuf;

use assize_http::{Bulletin, Passing};
use assize_metrics::{LOGS, LogNumbers, Readings};

use super::filling::{Filling, LEVELS, News};
use crate::config::show_bytes;
use crate::doctor::free_bytes;

/// What the operator was told of both.
pub(crate) struct DiskAlarm {
    directory: PathBuf,
    disk: Filling,
    /// Of the fullest stream.
    outcomes: Filling,
}

impl DiskAlarm {
    pub(crate) fn new(directory: PathBuf) -> DiskAlarm {
        // Space is taken a segment at a time, so a rate needs minutes. Another program may fill the disk at any level.
        let filling = || Filling::new(LEVELS, 120..=1800, 600);
        DiskAlarm { directory, disk: filling(), outcomes: filling() }
    }

    /// Once a second.
    pub(crate) fn look(&mut self, readings: &Readings, ttl_ns: u64, bulletin: &Bulletin) {
        let ttl_s: u64 = ttl_ns / 1_000_000_000;
        let free: Option<u64> = free_bytes(&self.directory);
        if let Some(text) = free.and_then(|free| self.of_disk(readings, free, ttl_s)) {
            tracing::warn!(code = %"disk-filling", "{text}");
            bulletin.alarm(text, Some(Passing::Disk));
        } else if self.disk.is_calm() {
            bulletin.over(Passing::Disk);
        }
        if let Some(text) = self.of_outcomes(readings, ttl_s) {
            tracing::warn!(code = %"outcomes-filling", "{text}");
            bulletin.alarm(text, Some(Passing::Outcomes));
        } else if self.outcomes.is_calm() {
            bulletin.over(Passing::Outcomes);
        }
    }

    /// What others keep on the filesystem counts only as space that the logs cannot have.
    fn of_disk(&mut self, readings: &Readings, free: u64, ttl_s: u64) -> Option<String> {
        let runs = readings.shards.iter().map(|shard| shard.run_bytes);
        let used: u64 = readings.logs.iter().flatten().map(|log| log.bytes_used).chain(runs).sum();
        let News::Fuller { percent, left, .. } = self.disk.look(used, free, ttl_s)? else { return None };
        let left = left.map(|left| format!("; it is full in {left} at this rate")).unwrap_or_default();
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
        let News::Fuller { percent, left, .. } =
            self.outcomes.look(bytes_used, bytes_max.saturating_sub(bytes_used), ttl_s)?
        else {
            return None;
        };
        let left = left.map(|left| format!("; it is full in {left} at this rate")).unwrap_or_default();
        Some(format!(
            "the outcome stream fills up: core {core} has used {percent} % of {}{left}. A full stream answers busy until \
             its oldest outcomes expire. Raise [log] outcome_bytes_max, and restart each replica",
            show_bytes(bytes_max)
        ))
    }
}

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

    #[test]
    fn an_alarm_ends_when_there_is_space_again() {
        let mut filling = DiskAlarm::new("data".into()).disk;
        let calm = [85, 78, 40].map(|used| (filling.look(used, 100 - used, DAY_S), filling.is_calm()).1);
        assert_eq!(calm, [false, false, true]);
    }
}
