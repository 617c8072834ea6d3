//! How many steps of a checkpoint a turn takes.
//!
//! A checkpoint shares its disk and its CPU with the events that come meanwhile. Taken as fast as possible, it leaves
//! them half of either for ten seconds or more. Taken too slowly, it is not over when the log is full, and a start has
//! much to evaluate again. So its steps are spread over somewhat fewer events than led to it: it is over when the next
//! one is due, and before half of the log's free space is used. Where hardly any events come, a step now and then costs
//! nobody anything. One that is to bound a replay takes a fifth of those events (G21). Where none come, or where it is
//! over in a moment anyway, it is taken at once.
//!
//! The events that come meanwhile may cost a replay far more than those that led to it, because they read the disk.
//! Then it hurries, since the next checkpoint cannot begin before its end.

use assize_shards::limits::{CHECKPOINT_STEP_ENTITIES, CHECKPOINT_STEP_KEYS};
use assize_wal::Log;

/// What is owed to the checkpoint that is being taken.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// Events that this core had executed at its last turn.
    executed: u64,
    /// And when the last checkpoint was begun.
    begun_at: u64,
    /// Executed since a checkpoint was begun, and not paid with a step. Steps that were taken early count.
    owed: i64,
    /// It is over in a moment.
    is_small: bool,
    /// A replay of the events since its beginning would already take long.
    is_late: bool,
    /// A step is owed for so many events: while records are written, and while they are read back.
    events_a_write: u64,
    events_a_read: u64,
    /// When events were last under way here.
    active_at: u64,
    /// When the last step was taken.
    stepped_at: u64,
}

/// What a core's log has taken since the last checkpoint, and what it may still take.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogUse {
    pub(crate) used: u64,
    pub(crate) free: u64,
}

impl LogUse {
    pub(super) fn of(log: &Log) -> LogUse {
        let used = log.bytes_used();
        let free = log.bytes_max().map_or(u64::MAX / 100, |max| max.saturating_sub(used));
        LogUse { used, free }
    }
}

impl Pace {
    /// Nothing is being taken.
    pub(super) fn rest(&mut self, executed: u64) {
        (self.executed, self.owed) = (executed, 0);
    }

    /// A checkpoint of so many entities is begun, and of the keys that came since the last one.
    /// `is_pressing`: it is to bound a replay.
    pub(super) fn begin(&mut self, entities: u64, log: LogUse, is_pressing: bool) {
        let events = self.executed - core::mem::replace(&mut self.begun_at, self.executed);
        // In hundredths of the events that led to it.
        let over = if is_pressing { PRESSING_HUNDREDTHS } else { OVER_HUNDREDTHS }
            .min(50 * log.free / log.used.max(1));
        let keys = events / CHECKPOINT_STEP_KEYS + 1;
        let entities = entities / u64::from(CHECKPOINT_STEP_ENTITIES);
        let steps = keys + entities;
        // What they cost. Most keys are written already, and only digested; read back, they are unpacked too.
        let (write, read) = (2 * keys + 4 * entities, 7 * keys + 2 * entities);
        let events_a_step = |part: u64| (events * over / 100 * part / (write + read) / steps).max(1);
        (self.events_a_write, self.events_a_read) = (events_a_step(write), events_a_step(read));
        self.is_small = steps <= SMALL_STEPS;
    }

    /// The events since its beginning come to so many hundredths of what asks for the next checkpoint (G21).
    pub(super) fn note_replay(&mut self, hundredths: u64) {
        self.is_late = hundredths >= LATE_HUNDREDTHS;
    }

    /// The steps of this turn, in which records are read back or else written. `busy`: events are under way.
    pub(super) fn steps(&mut self, executed: u64, reads: bool, busy: bool, now: u64) -> u64 {
        let new = executed - core::mem::replace(&mut self.executed, executed);
        if busy || new > 0 {
            self.active_at = now;
        }
        self.owed += new as i64;
        let events_a_step = if reads { self.events_a_read } else { self.events_a_write }.max(1) as i64;
        let steps = (self.owed / events_a_step).max(i64::from(now >= self.next_due())) as u64;
        self.owed -= steps as i64 * events_a_step;
        if steps > 0 {
            self.stepped_at = now;
        }
        if self.is_late { steps.max(URGENT_STEPS) } else { steps }
    }

    /// When a step is due although no event comes.
    pub(super) fn next_due(&self) -> u64 {
        if self.is_small {
            return 0;
        }
        (self.active_at + IDLE_NS).min(self.stepped_at + REST_NS)
    }
}

/// A checkpoint takes so many hundredths of the events that led to it.
const OVER_HUNDREDTHS: u64 = 90;
const PRESSING_HUNDREDTHS: u64 = 20;

/// Under a steady load a pressing checkpoint is over before this.
const LATE_HUNDREDTHS: u64 = 25;

/// Steps of each turn while a checkpoint is late, or a slot waits for it (G4).
pub(super) const URGENT_STEPS: u64 = 4;

/// A checkpoint whose records are written in so many steps is taken at once.
const SMALL_STEPS: u64 = 64;

/// A core without events for this long is idle, in nanoseconds.
const IDLE_NS: u64 = 100_000_000;

/// One that is not takes a step after this long, in nanoseconds, though few events come.
const REST_NS: u64 = 10_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    const MILLISECOND: u64 = 1_000_000;

    /// A log with plenty of room.
    const ROOMY: LogUse = LogUse { used: 1, free: 100 };

    /// After how many events a checkpoint is over that so many led to, with turns of so many.
    fn takes(pace: &mut Pace, led: u64, entities: u64, turn: u64, log: LogUse) -> u64 {
        pace.begin(entities, log, false);
        let records = led.div_ceil(CHECKPOINT_STEP_KEYS) + entities / u64::from(CHECKPOINT_STEP_ENTITIES);
        let (begun, mut steps) = (pace.executed, 0);
        while steps < 2 * records {
            // A turn takes no time: no step is due for that.
            steps += pace.steps(pace.executed + turn, steps >= records, true, 0);
        }
        pace.executed - begun
    }

    /// StepsKeepPace: whatever the size of the turns and the number of entities.
    #[test]
    fn l6_a_checkpoint_is_spread_over_the_events_that_come_meanwhile() {
        const KEYS: u64 = 3_000_000;
        for (turn, entities) in [(1, 0), (100, 5000), (512, 1_000_000), (8190, 9_000_000), (65_520, 10)] {
            let mut pace = Pace::default();
            pace.rest(0);
            pace.rest(KEYS);
            let near = |took: u64, hundredths: u64| {
                let wanted = KEYS / 100 * hundredths;
                assert!(took <= wanted + KEYS / 50 + 2 * turn, "{turn} a turn: {took}, not {wanted}");
                assert!(took >= wanted * 9 / 10, "{turn} a turn: {took}, not {wanted}");
            };
            near(takes(&mut pace, KEYS, entities, turn, ROOMY), 90);
            // A log that is three quarters full.
            pace.rest(pace.executed);
            pace.rest(pace.executed + KEYS);
            let full = LogUse { used: 3, free: 1 };
            let led = pace.executed - pace.begun_at;
            assert!(takes(&mut pace, led, entities, turn, full) <= led / 6 + KEYS / 50 + 2 * turn);
        }
    }

    #[test]
    fn g21_a_checkpoint_that_bounds_a_replay_takes_a_fifth_of_the_events_that_led_to_it() {
        let mut pace = Pace::default();
        pace.rest(500_000);
        pace.begin(20_000, ROOMY, true);
        let steps = 500_000 / CHECKPOINT_STEP_KEYS + 20_000 / u64::from(CHECKPOINT_STEP_ENTITIES);
        assert!((90_000..=100_000).contains(&(steps * (pace.events_a_write + pace.events_a_read))));
    }

    #[test]
    fn g21_a_checkpoint_after_many_cheap_events_hurries_when_a_few_costly_ones_follow() {
        let mut pace = Pace::default();
        pace.rest(13_000_000);
        pace.begin(20_000, ROOMY, false);
        let mut left = 2 * 13_000_000 / CHECKPOINT_STEP_KEYS;
        // Each event loads two entities, so 2,600 of them are a hundredth.
        let mut costly = 0;
        while left > 0 {
            costly += 50;
            pace.note_replay(costly / 2600);
            left = left.saturating_sub(pace.steps(13_000_000 + costly, false, true, 0));
        }
        assert!((25..100).contains(&(costly / 2600)), "it is over after {costly} events");
    }

    #[test]
    fn few_events_owe_few_steps_and_none_let_it_run() {
        let mut pace = Pace::default();
        pace.rest(1_000_000);
        pace.begin(0, ROOMY, false);
        assert_eq!(pace.steps(1_000_000, false, true, 50 * MILLISECOND), 1);
        assert_eq!(pace.steps(1_000_001, false, false, 51 * MILLISECOND), 0);
        assert_eq!(pace.next_due(), 60 * MILLISECOND);
        assert_eq!(pace.steps(1_000_001, false, false, 60 * MILLISECOND), 1);
        assert_eq!(pace.steps(1_000_901, false, false, 61 * MILLISECOND), 0, "steps were taken early");
        for idle in 0..5 {
            let now = 200 * MILLISECOND + idle;
            assert_eq!(pace.steps(1_000_901, true, false, now), 1);
            assert!(pace.next_due() <= now);
        }
    }

    #[test]
    fn a_small_checkpoint_is_taken_at_once() {
        let mut pace = Pace::default();
        pace.rest(50_000);
        pace.begin(20_000, ROOMY, false);
        for turn in 1..50 {
            assert_eq!(pace.steps(50_000 + turn, false, true, 50 * MILLISECOND), 1);
        }
    }
}
