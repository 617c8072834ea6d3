//! By how long calls are postponed. Each gets a time of its own, so that it is not postponed again and again.

use std::time::{Duration, Instant};

pub(super) struct Backlog {
    /// The shortest delay.
    least: Duration,
    /// Between two calls.
    distance: Duration,
    at_once: u32,
    /// When the last postponed call is due.
    end: Option<Instant>,
}

impl Backlog {
    /// For a destination that has no turn left.
    pub(super) fn of_queue(at_once: u16) -> Backlog {
        Backlog {
            least: Duration::from_secs(1),
            distance: Duration::ZERO,
            at_once: at_once.into(),
            end: None,
        }
    }

    /// For calls that wait for an operator.
    pub(super) fn of_barred() -> Backlog {
        Backlog { least: Duration::from_secs(2), distance: Duration::from_millis(1), at_once: 1, end: None }
    }

    /// A turn has lasted so long. Postponed calls come back at twice the rate of turns, so that none stays free.
    pub(super) fn note_turn(&mut self, lasted: Duration) {
        self.distance = (self.distance * 15 + lasted / (2 * self.at_once)) / 16;
    }

    /// The delay of one more call.
    pub(super) fn postpone(&mut self, now: Instant) -> Duration {
        let left = self.end.map_or(Duration::ZERO, |end| end.saturating_duration_since(now));
        let delay = (left + self.distance).clamp(self.least, DELAY_MAX);
        self.end = Some(now + delay);
        delay
    }
}

const DELAY_MAX: Duration = Duration::from_secs(300);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn postponed_calls_come_back_one_after_the_other_within_five_minutes() {
        let mut backlog = Backlog::of_queue(5);
        (0..1000).for_each(|_| backlog.note_turn(Duration::from_secs(1)));
        let now = Instant::now();
        let delays: Vec<Duration> = (0..4000).map(|_| backlog.postpone(now)).collect();
        assert_eq!([0, 1, 100, 3999].map(|at| delays[at].as_millis().div_ceil(100)), [10, 11, 110, 3000]);
        assert_eq!(backlog.postpone(now + DELAY_MAX), Duration::from_secs(1));
    }
}
