//! A core pauses around each long step of its shards (X12): it sends what it has said, and takes in what has come.
//! Without the pause before such a step:
//! 1. The leader learns that a slot is chosen, and seals the next stripe.
//! 2. It evaluates the slot. The news and the stripe wait in its buffers, so the followers and the disk are idle.
//!
//! Only events that run on borrowed entities go on without one, because other cores wait for them. The Docket and the
//! ring get their turn after a millisecond all the same.
//!
//! Short queries follow each other without a pause for a moment, so that their answers leave together (B29).

use assize_wire::canary::{self, Canary};

use crate::limits::{QUERIES_WITHOUT_PAUSE_MAX, QUERIES_WITHOUT_PAUSE_NS};

/// When the core paused, and whether it wants to now.
#[derive(Debug, Default)]
pub(crate) struct Pause {
    /// When it last asked for one.
    at: u64,
    /// The core has done something since.
    is_busy: bool,
    /// The shards have waited for a pause since their last step. Something may come in every pause.
    has_waited: bool,
    is_wanted: bool,
    queries: Option<Burst>,
}

/// Queries that follow each other without a pause.
#[derive(Debug)]
struct Burst {
    since: u64,
    runs: u32,
}

impl Pause {
    /// A step of the core begins.
    pub(crate) fn begin_step(&mut self) {
        self.is_wanted = false;
    }

    /// The step did something else than the shards' work.
    pub(crate) fn note_busy(&mut self) {
        self.is_busy = true;
    }

    /// Whether urgent work may go before all else.
    pub(super) fn may_hurry(&self, now: u64) -> bool {
        now < self.at + HURRY_NS
    }

    /// The core has nothing else to do. Says whether the shards take their long step now. A pause follows in any case.
    pub(super) fn lets_work(&mut self, now: u64) -> bool {
        self.has_waited = core::mem::take(&mut self.is_busy) && !self.has_waited;
        (self.at, self.is_wanted) = (now, true);
        !self.has_waited
    }

    /// The core has nothing else to do. Says whether a query runs now. If not, a pause follows.
    pub(super) fn lets_query(&mut self, now: u64) -> bool {
        let is_busy = core::mem::take(&mut self.is_busy);
        let runs = match &mut self.queries {
            Some(burst) => {
                burst.runs += 1;
                burst.runs <= QUERIES_WITHOUT_PAUSE_MAX && now < burst.since + QUERIES_WITHOUT_PAUSE_NS
            }
            None => !is_busy || self.has_waited,
        };
        self.has_waited = !runs;
        if runs {
            self.queries.get_or_insert(Burst { since: now, runs: 1 });
        } else {
            self.queries = None;
            self.at = now;
            self.is_wanted = !canary::armed(Canary::QueriesWithoutPause);
        }
        runs
    }

    pub(crate) fn is_wanted(&self) -> bool {
        self.is_wanted
    }
}

const HURRY_NS: u64 = 1_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn x12_a_long_step_waits_for_one_pause_after_other_work_and_never_for_two() {
        let mut pause = Pause::default();
        let works = [false, true, false, true, true, true, true].map(|is_busy| {
            pause.begin_step();
            if is_busy {
                pause.note_busy();
            }
            assert!(!pause.is_wanted());
            (pause.lets_work(0), pause.is_wanted())
        });
        assert_eq!(works, [true, false, true, false, true, false, true].map(|works| (works, true)));
    }

    #[test]
    fn b29_queries_follow_each_other_for_a_moment_and_never_wait_for_two_pauses() {
        let mut pause = Pause::default();
        let mut runs_at = |now: u64| {
            pause.begin_step();
            pause.note_busy();
            let runs = pause.lets_query(now);
            assert_eq!(pause.is_wanted(), !runs);
            runs
        };
        let slow = [0, 0, 1, 9, 9, 10].map(|tenths| runs_at(tenths * QUERIES_WITHOUT_PAUSE_NS / 10));
        assert_eq!(slow, [false, true, true, true, true, false]);
        let quick = (0..).take_while(|_| runs_at(QUERIES_WITHOUT_PAUSE_NS)).count();
        assert_eq!(quick, QUERIES_WITHOUT_PAUSE_MAX as usize);
    }

    #[test]
    fn x12_urgent_work_goes_first_for_a_millisecond() {
        let mut pause = Pause::default();
        pause.lets_work(5);
        assert!(pause.may_hurry(HURRY_NS + 4) && !pause.may_hurry(HURRY_NS + 5));
    }
}
