//! A sweep works a fifth of the time while clients submit events, and all the time while they do not (A23).

use std::time::{Duration, Instant};

/// What a sweep knows of the clients.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// The highest count of their events so far. It seems to fall while the shards have yet to count the sweep's own.
    events_max: u64,
    active_at: Option<Instant>,
}

impl Pace {
    /// The pause after a batch. `events` counts all that the replica has evaluated, less those of the sweep.
    pub(super) fn pause_after(&mut self, began: Instant, now: Instant, events: u64) -> Duration {
        if events > self.events_max {
            self.events_max = events;
            self.active_at = Some(now);
        }
        match self.active_at {
            Some(at) if now < at + ACTIVE_FOR => PAUSE_MAX.min(PAUSE_PER_WORK * (now - began)),
            _ => Duration::ZERO,
        }
    }
}

/// Clients keep 0.8 of their rate even if a batch holds them up for as long as it takes.
const PAUSE_PER_WORK: u32 = 4;

/// A batch that takes longer has mostly waited, for the disk or for a rejected entity.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// A client that waits behind a batch is not idle.
const ACTIVE_FOR: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a23_a_sweep_leaves_active_clients_four_fifths_of_the_time_and_idle_ones_none() {
        let start = Instant::now();
        let mut pace = Pace::default();
        let mut pause_ms = |began_ms, ended_ms, events| {
            let at = |ms| start + Duration::from_millis(ms);
            pace.pause_after(at(began_ms), at(ended_ms), events).as_millis()
        };
        assert_eq!(pause_ms(0, 10, 5000), 40);
        assert_eq!(pause_ms(50, 55, 4000), 20, "the clients may have waited behind this batch");
        assert_eq!(pause_ms(1010, 1020, 4000), 0);
        assert_eq!(pause_ms(1020, 1030, 5000), 0, "the shards have only counted the sweep's events late");
        assert_eq!(pause_ms(1030, 1040, 5001), 40);
        assert_eq!(pause_ms(1080, 61_080, 5002), 2000);
    }
}
