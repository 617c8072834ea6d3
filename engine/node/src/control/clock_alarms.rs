//! When an operator hears of wrong clocks, and that they are right again (P13).

use super::clocks::{Agreement, Clocks};
use crate::limits::{CLOCK_PERIOD_NS, CLOCKS_APART_TOLD_NS, TIME_AHEAD_TOLD_NS};
use crate::messages::CoreMessage;
use crate::notices::Notice;
use crate::outbox::Outbox;
use crate::output::Output;
use crate::standing::{Now, Standing};

/// What is wrong with the clocks now.
#[derive(Default)]
pub(super) struct ClockAlarms {
    /// The clocks of a majority contradict this replica's.
    contradicted: bool,
    /// Since when a leap is held back, and whether the operator was told.
    leap: Option<(u64, bool)>,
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

    /// E10: peers tell the time that they go by, so a leap of all clocks at once confirms nothing.
    pub(super) fn watch_leap(&mut self, clocks: &Clocks, at: &Standing, out: &mut Outbox) {
        let Now { wall_ns, monotonic_ns: now } = at.now;
        if at.leap_ns == 0 {
            return self
                .leap
                .take()
                .filter(|(_, is_told)| *is_told)
                .into_iter()
                .for_each(|_| out.notify(Notice::ClockSteady));
        }
        let (since, is_told) = self.leap.get_or_insert((now, false));
        // A thread that loses its CPU between the two clocks sees a leap, too.
        if now < *since + CLOCK_PERIOD_NS {
            return;
        }
        if !core::mem::replace(is_told, true) {
            out.notify(Notice::ClockLeapt { ahead_ns: at.leap_ns });
        }
        let is_agreed = |wall_ns| clocks.agreement(wall_ns, now) == Agreement::Agreed;
        if !is_agreed(wall_ns) && is_agreed(wall_ns.saturating_add_signed(at.leap_ns)) {
            *since = now;
            out.send_all(at, || CoreMessage::LeapConfirmed);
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
        agreement: Agreement,
        timeout_ns: u64,
        at: &Standing,
        out: &mut Outbox,
    ) -> bool {
        let Now { wall_ns, monotonic_ns: now } = at.now;
        let apart = if agreement == Agreement::Agreed { None } else { clocks.apart(wall_ns, now) };
        let Some(clocks) = apart else {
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
