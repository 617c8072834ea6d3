//! A sweep takes a fifth of the time while clients submit events, and all of it while they do not (A23).
//!
//! A batch of the sweep also waits behind the clients' events. So only the time for which it has held them up counts.

use std::time::Duration;

use assize_node::sweep::SMALL_BATCH_EVENTS;

/// What a sweep knows of the clients.
#[derive(Debug)]
pub(super) struct Pace {
    /// Their events in the last pauses, and the seconds of those. Older pauses weigh less.
    calm_events: f64,
    calm_seconds: f64,
    /// How long they have sent nothing.
    idle_for: Duration,
    batch_events: usize,
}

/// A batch or a pause, and what the replica has evaluated in that time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stretch {
    pub(super) time: Duration,
    pub(super) of_sweep: u64,
    pub(super) of_clients: u64,
}

impl Pace {
    pub(super) fn new() -> Pace {
        Pace {
            calm_events: 0.0,
            calm_seconds: 0.0,
            idle_for: Duration::ZERO,
            batch_events: SMALL_BATCH_EVENTS,
        }
    }

    pub(super) fn batch_events(&self) -> usize {
        self.batch_events
    }

    /// All of a batch that lies behind a failure is wasted.
    pub(super) fn note_failure(&mut self) {
        self.batch_events = SMALL_BATCH_EVENTS;
    }

    pub(super) fn note_pause(&mut self, pause: Stretch) {
        self.note_clients(pause);
        self.calm_events = self.calm_events * KEPT_OF_PAUSES + pause.of_clients as f64;
        self.calm_seconds = self.calm_seconds * KEPT_OF_PAUSES + pause.time.as_secs_f64();
    }

    /// Returns the pause that follows it.
    pub(super) fn note_batch(&mut self, batch: Stretch) -> Duration {
        self.note_clients(batch);
        if self.idle_for >= ACTIVE_FOR {
            self.resize(batch.time, BATCH_TIME_MAX);
            return Duration::ZERO;
        }
        let held_up = self.held_up_by(batch);
        // Clients that wait long for each other hardly notice a large batch.
        self.resize(held_up, ((batch.time - held_up) / 2).clamp(BATCH_TIME_MIN, BATCH_TIME_MAX));
        // Each pause must be long enough to show the clients' rate.
        (held_up * TIME_PER_WORK).saturating_sub(batch.time).max(batch.time / 4).min(PAUSE_MAX)
    }

    fn note_clients(&mut self, stretch: Stretch) {
        self.idle_for = if stretch.of_clients > 0 { Duration::ZERO } else { self.idle_for + stretch.time };
    }

    /// The larger of two estimates. The first misses a costly sweep, and the second one beside a few clients.
    fn held_up_by(&self, batch: Stretch) -> Duration {
        let of_clients = batch.of_clients as f64;
        let by_count = 1.0 - of_clients / (of_clients + batch.of_sweep as f64).max(1.0);
        let expected = self.calm_events / self.calm_seconds * batch.time.as_secs_f64();
        let by_rate = if expected > 0.0 { 1.0 - of_clients / expected } else { 1.0 };
        batch.time.mul_f64(by_count.max(by_rate)).min(batch.time)
    }

    fn resize(&mut self, taken: Duration, wanted: Duration) {
        let fitting = self.batch_events as f64 * wanted.div_duration_f64(taken).min(2.0);
        self.batch_events = (fitting as usize).clamp(SMALL_BATCH_EVENTS, BATCH_EVENTS_MAX);
    }
}

/// Clients keep 0.8 of their rate.
const TIME_PER_WORK: u32 = 5;

/// A batch that takes longer has mostly waited, for the disk or for a rejected entity.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// A client that waits behind a batch is not idle.
const ACTIVE_FOR: Duration = Duration::from_millis(250);

const KEPT_OF_PAUSES: f64 = 0.9;

/// For how long a batch should hold clients up.
const BATCH_TIME_MIN: Duration = Duration::from_millis(3);
const BATCH_TIME_MAX: Duration = Duration::from_millis(200);

/// With its last step it stays within the usual credit of a connection.
const BATCH_EVENTS_MAX: usize = 30_000;

#[cfg(test)]
mod tests {
    use super::*;

    /// A core whose clients keep so many events under way, of 5 µs each. Without any they are idle.
    struct Core {
        under_way: u64,
        sweep_event: Duration,
    }

    struct Outcome {
        share_of_sweep: f64,
        longest_batch: Duration,
    }

    impl Core {
        fn sweep(&self) -> Outcome {
            let client_event = Duration::from_micros(5);
            let mut pace = Pace::new();
            let mut worked = Duration::ZERO;
            let mut passed = Duration::ZERO;
            let mut longest_batch = Duration::ZERO;
            for turn in 0..2000 {
                let of_sweep = pace.batch_events() as u64;
                let work = self.sweep_event * of_sweep as u32;
                let time = work + client_event * self.under_way as u32;
                let pause = pace.note_batch(Stretch { time, of_sweep, of_clients: self.under_way });
                let of_clients = pause.div_duration_f64(client_event) as u64 * self.under_way.min(1);
                pace.note_pause(Stretch { time: pause, of_sweep: 0, of_clients });
                if turn >= 1000 {
                    worked += work;
                    passed += time + pause;
                    longest_batch = longest_batch.max(work);
                }
            }
            Outcome { share_of_sweep: worked.div_duration_f64(passed), longest_batch }
        }
    }

    #[test]
    fn a23_a_sweep_leaves_active_clients_four_fifths_of_the_time_and_idle_ones_none() {
        for sweep_event in [5, 50, 500].map(Duration::from_micros) {
            let smallest = sweep_event * SMALL_BATCH_EVENTS as u32;
            assert_eq!(Core { under_way: 0, sweep_event }.sweep().share_of_sweep, 1.0);
            for under_way in [1, 64, 8000, 32_000] {
                let Outcome { share_of_sweep, longest_batch } = Core { under_way, sweep_event }.sweep();
                assert!(
                    (0.19..0.21).contains(&share_of_sweep),
                    "{under_way}, {sweep_event:?}: {share_of_sweep}"
                );
                let waited = Duration::from_micros(5 * under_way);
                assert!(
                    longest_batch <= smallest.max(BATCH_TIME_MIN).max(waited),
                    "{under_way}: {longest_batch:?}"
                );
            }
        }
    }
}
