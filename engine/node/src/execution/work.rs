//! The shards of a core work in short steps, the most urgent work first (X12).
//!
//! Nobody knows beforehand how long a query takes. So each is a step of its own, taken only when the core is at
//! rest (B29).

use assize_shards::{Shard, Work};

use super::Execution;
use crate::outbox::Outbox;
use crate::standing::Standing;

impl Execution {
    /// The most urgent work of any shard, and whose it is. A replica in doubt runs nothing (C5).
    pub(crate) fn due(&self, at: &Standing) -> Option<(Work, usize)> {
        let due = self.shards.iter().zip(0..).filter_map(|(shard, seat)| Some((shard.due()?, seat)));
        due.min().filter(|_| at.quarantine.is_none())
    }

    /// Whether a slot is under way whose events take longer than the system calls of a pause.
    pub(crate) fn is_long(&self) -> bool {
        self.shards.iter().any(|shard| shard.executed() < self.long_through)
    }

    /// Does the work of short slots at once. True if there was any.
    pub(crate) fn work_briefly(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        !self.is_long() && self.work(Work::Divide, at, out)
    }

    /// Passes entities on, and runs events that other cores may wait for. True if the core's step is over with that.
    pub(crate) fn hurry(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        if at.quarantine.is_some() || !self.is_long() || !self.pause.may_hurry(at.now.monotonic_ns) {
            return false;
        }
        (0..self.shards.len()).fold(false, |any, seat| self.send(seat, at, out) | any)
            || self.work(Work::Run, at, out)
    }

    /// The core has nothing else to do: the shards take a step, or it pauses before that. True if any is due.
    pub(crate) fn work_at_rest(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let Some((work, _)) = self.due(at) else { return false };
        if work.is_query() {
            if self.pause.lets_query(at.now.monotonic_ns) {
                self.run_query(work);
            }
        } else if self.pause.lets_work(at.now.monotonic_ns) {
            self.work(Work::Divide, at, out);
        }
        true
    }

    /// Runs one query of the next shard that has this kind of work due.
    fn run_query(&mut self, work: Work) {
        let mut seats = (self.queries_from..self.shards.len()).chain(0..self.queries_from);
        let seat = seats.find(|seat| self.shards[*seat].due() == Some(work)).expect("a query is due");
        self.queries_from = seat + 1;
        self.shards[seat].step(self.step_events);
    }

    /// One step's worth of work that is at least so urgent, up to the next query. True if there was any.
    fn work(&mut self, least: Work, at: &Standing, out: &mut Outbox) -> bool {
        let mut spent = 0;
        while spent < self.step_events
            && let Some((_, seat)) = self.due(at).filter(|(work, _)| *work <= least && !work.is_query())
        {
            let fuel = self.shards[seat].fuel_spent();
            spent += self.shards[seat].step(self.step_events - spent);
            // Under slow rules a few events take long, too, and peers must hear of this core between them (Z9).
            if self.shards[seat].fuel_spent() >= fuel + LONG_STEP_FUEL {
                self.long_through = self.long_through.max(at.chosen);
            }
            // Whoever waits for a message gets it soon; one on this core before anything is divided for want of it.
            if self.send(seat, at, out) && (out.has_to_self() || 4 * spent >= self.step_events) {
                break;
            }
        }
        spent > 0
    }

    /// The core halts: no shard stays in the middle of a stripe that it can finish.
    pub(crate) fn finish(&mut self) {
        self.shards.iter_mut().for_each(Shard::run);
    }
}

const LONG_STEP_FUEL: u64 = 32_000;
