//! Stream time while it is ahead of the clocks. All clocks may have been wrong for a moment, by days, and stream time
//! never moves back. If it stood still until they have caught up, no key would expire meanwhile. So it runs on, a
//! little slower than time does, and its lead shrinks.

use assize_wire::StreamTime;

/// When the last slot was seen, on a leader.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RunOn {
    tip: StreamTime,
    seen_ns: u64,
}

impl RunOn {
    /// The time of a slot that is formed now, after one of `tip`. It is never further ahead of both that one and the
    /// clock than clocks may differ: followers allow no more.
    pub(crate) fn next(
        &mut self,
        tip: StreamTime,
        clock: StreamTime,
        monotonic_ns: u64,
        skew_ns: u64,
    ) -> StreamTime {
        if self.tip != tip {
            *self = RunOn { tip, seen_ns: monotonic_ns };
        }
        if tip <= clock {
            return clock;
        }
        let passed_ns = monotonic_ns.saturating_sub(self.seen_ns);
        StreamTime(tip.0.saturating_add((passed_ns - passed_ns / SLOWER_PART).min(skew_ns)))
    }

    /// This replica formed a slot with this time.
    pub(crate) fn handle_formed(&mut self, time: StreamTime, monotonic_ns: u64) {
        *self = RunOn { tip: time, seen_ns: monotonic_ns };
    }
}

/// It runs slower by this part.
const SLOWER_PART: u64 = 8;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn p13_stream_time_that_is_ahead_runs_on_and_is_caught_up_with() {
        let (mut run_on, skew_ns) = (RunOn::default(), 500);
        // Ahead by 1,000, with a slot every 80.
        let (mut tip, mut now) = (StreamTime(9_000), 0);
        let mut caught_up_at = None;
        while caught_up_at.is_none() {
            let clock = StreamTime(8_000 + now);
            let next = run_on.next(tip, clock, now, skew_ns);
            assert!(next >= tip && next <= tip.max(clock).max(StreamTime(tip.0 + skew_ns)));
            assert!(now == 0 || next > tip || next == clock, "it stands still at {tip}");
            caught_up_at = (next == clock).then_some(now);
            run_on.handle_formed(next, now);
            (tip, now) = (next, now + 80);
        }
        assert_eq!(caught_up_at, Some(7_440));
    }

    #[test]
    fn p13_it_runs_on_by_no_more_than_clocks_may_differ() {
        let mut run_on = RunOn::default();
        assert_eq!(run_on.next(StreamTime(9_000), StreamTime(10), 0, 500), StreamTime(9_000));
        assert_eq!(run_on.next(StreamTime(9_000), StreamTime(5_010), 5_000, 500), StreamTime(9_500));
        assert_eq!(run_on.next(StreamTime(9_000), StreamTime(9_010), 9_000, 500), StreamTime(9_010));
    }
}
