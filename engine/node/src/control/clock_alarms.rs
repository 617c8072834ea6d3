//! When an operator hears of wrong clocks, and that they are right again (P13).

use super::clocks::Clocks;
use crate::limits::{CLOCKS_APART_TOLD_NS, TIME_AHEAD_TOLD_NS};
use crate::notices::Notice;
use crate::outbox::Outbox;
use crate::output::Output;
use crate::standing::{Now, Standing};

/// What is wrong with the clocks now.
#[derive(Default)]
pub(super) struct ClockAlarms {
    /// The clocks of a majority contradict this replica's.
    contradicted: bool,
    /// Since when no majority of clocks agrees, and when an operator was last told.
    apart: Option<(u64, Option<u64>)>,
    /// Since when stream time is too far ahead of the clocks, and when an operator was last told.
    time_ahead: Option<(u64, Option<u64>)>,
}

impl ClockAlarms {
    pub(super) fn are_apart(&self) -> bool {
        self.apart.is_some()
    }

    pub(super) fn note_contradicted(&mut self, contradicted: bool, out: &mut Outbox) {
        if contradicted != self.contradicted {
            self.contradicted = contradicted;
            out.tell(Output::ClockContradicted(contradicted));
        }
    }

    /// All clocks were ahead for a while: keys live longer than they should until that is made up for.
    pub(super) fn watch_stream_time(
        &mut self,
        ahead_ns: u64,
        clocks: &Clocks,
        at: &Standing,
        out: &mut Outbox,
    ) -> bool {
        let now = at.now.monotonic_ns;
        if ahead_ns <= 2 * clocks.skew_ns() {
            if let Some((_, Some(_told))) = self.time_ahead.take() {
                out.notify(Notice::StreamTimeRight);
            }
            return false;
        }
        let (since, told) = self.time_ahead.get_or_insert((now, None));
        if now < told.unwrap_or(*since) + TIME_AHEAD_TOLD_NS {
            return false;
        }
        *told = Some(now);
        out.notify(Notice::StreamTimeAhead { ahead_ns });
        true
    }

    /// While no majority of clocks agrees nothing is ordered, and nobody else would say why (P13). A message that was
    /// held up makes a clock look wrong for a moment.
    pub(super) fn watch_clocks(
        &mut self,
        clocks: &Clocks,
        timeout_ns: u64,
        at: &Standing,
        out: &mut Outbox,
    ) -> bool {
        let Now { wall_ns, monotonic_ns: now } = at.now;
        let Some(clocks) = clocks.apart(wall_ns, now) else {
            if let Some((_, Some(_told))) = self.apart.take() {
                out.notify(Notice::ClocksTogether);
            }
            return false;
        };
        let (since, told) = self.apart.get_or_insert((now, None));
        let due = told.map_or(*since + 2 * timeout_ns, |told| told + CLOCKS_APART_TOLD_NS);
        if now < due {
            return false;
        }
        *told = Some(now);
        out.notify(Notice::ClocksApart(clocks));
        true
    }
}
