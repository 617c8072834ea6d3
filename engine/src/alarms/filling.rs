//! When a space that fills up is worth an alarm: a disk, an outcome stream, or a table of keys or entities.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

/// One space. It is looked at once a second.
pub(super) struct Filling {
    /// In percent, ascending.
    levels: &'static [u64],
    /// A forecast needs so many looks, and uses no more.
    looks: RangeInclusive<usize>,
    /// Less time than this is worth an alarm at any level.
    soon_s: u64,
    /// The highest level that was told, and whether it was told that little time is left.
    told: u64,
    told_soon: bool,
    /// What was free at the last looks.
    seen: VecDeque<u64>,
}

/// What a look has found.
pub(super) enum News {
    /// `left` is the time until it is full, in words.
    Fuller {
        level: u64,
        percent: u64,
        left: Option<String>,
    },
    Over,
}

impl Filling {
    pub(super) fn new(levels: &'static [u64], looks: RangeInclusive<usize>, soon_s: u64) -> Filling {
        Filling { levels, looks, soon_s, told: 0, told_soon: false, seen: VecDeque::new() }
    }

    /// The growth so far says nothing of the load.
    pub(super) fn forget_rate(&mut self) {
        self.seen.clear();
    }

    /// Whether nothing that was told still holds.
    pub(super) fn is_calm(&self) -> bool {
        self.told == 0 && !self.told_soon
    }

    /// A level is told again only after the use has fallen well below it, so that the alarm does not flap. What came a
    /// TTL ago is given up, so a longer forecast says nothing.
    pub(super) fn look(&mut self, used: u64, free: u64, ttl_s: u64) -> Option<News> {
        let has_all_looks = self.seen.len() > *self.looks.end();
        self.seen.drain(..usize::from(has_all_looks));
        self.seen.push_back(free);
        let percent = (u128::from(used) * 100).checked_div(u128::from(used) + u128::from(free))? as u64;
        let left_s = self.seconds_left().filter(|left_s| *left_s < ttl_s);
        let forecast = left_s.filter(|_| self.seen.len() > *self.looks.start());
        let is_reached = |level: &u64| *level <= percent && (*level > EARLY || forecast.is_some());
        let level = self.levels.iter().copied().rfind(is_reached).unwrap_or(0);
        let is_soon = forecast.is_some_and(|left_s| left_s < self.soon_s);
        let is_fuller = level > self.told || is_soon && !self.told_soon;
        let has_levelled = self.told == EARLY && has_all_looks && left_s.is_none();
        let is_over = percent + 5 < self.told.min(80) || has_levelled;
        self.told = match is_over {
            true => level,
            false if percent + 10 < self.told => level.max(80),
            false => level.max(self.told),
        };
        self.told_soon = is_soon || self.told_soon && left_s.is_some();
        if is_fuller {
            Some(News::Fuller { level, percent, left: left_s.map(span) })
        } else {
            is_over.then_some(News::Over)
        }
    }

    fn seconds_left(&self) -> Option<u64> {
        let (first, last): (u64, u64) = (*self.seen.front()?, *self.seen.back()?);
        last.saturating_mul(self.seen.len() as u64 - 1).checked_div(first.checked_sub(last)?)
    }
}

/// A time in words.
fn span(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7200 => format!("{} minutes", seconds / 60),
        _ => format!("{} hours", seconds / 3600),
    }
}

/// Half full is worth a word only while it goes on filling.
const EARLY: u64 = 50;

pub(super) const LEVELS: &[u64] = &[EARLY, 80, 90, 95];
