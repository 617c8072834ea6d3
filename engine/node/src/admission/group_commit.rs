//! When small stripes wait for more events (B25).
//!
//! A flush writes a whole block however few events it has, and disks allow only so many flushes a second. So under a
//! steady stream of single events, stripes keep a distance. It grows while the disk stalls, as a throttled one does.
//!
//! Invariants:
//! 1. The distance is at least the configured one, and at most eight times that.
//! 2. Events wait until some time just while more are awaited, and those are fewer than fill a block.

/// The pace of one core.
#[derive(Debug, Default)]
pub(crate) struct GroupCommit {
    /// As configured, and as the disk has made it. With 0 nothing waits.
    least_ns: u64,
    interval_ns: u64,
    /// When the stripes so far would have been sealed at that distance.
    paced_until: u64,
    /// The most events that were under way at once, in this period and the one before it.
    peaks: [u64; 2],
    period_ends: u64,
    /// Whether events had to wait in this period, and for how long the disk stalled.
    has_waited: bool,
    stalled_ns: u64,
    /// While events wait: until when, and for how many more.
    pub(super) due: Option<u64>,
    pub(crate) awaited: u64,
}

impl GroupCommit {
    pub(crate) fn new(interval_ns: u64) -> GroupCommit {
        GroupCommit { least_ns: interval_ns, interval_ns, ..GroupCommit::default() }
    }

    /// Whether the events that are `waiting` may be sealed, of all that are `inside`.
    pub(super) fn allows(&mut self, waiting: u64, inside: u64, now: u64) -> bool {
        if now >= self.period_ends {
            self.end_period(now);
        }
        self.peaks[0] = self.peaks[0].max(inside);
        // Callers that wait for their answers send no more than they ever had under way.
        let enough: u64 = self.peaks[0].max(self.peaks[1]).min(BLOCK_EVENTS);
        let may_gather: bool = (1..enough).contains(&waiting);
        self.due = Some(self.paced_until.saturating_sub(BURST * self.interval_ns))
            .filter(|due| may_gather && now < *due);
        self.awaited = self.due.map_or(0, |_| enough - waiting);
        self.has_waited |= self.due.is_some();
        self.due.is_none()
    }

    pub(crate) fn note_sealed(&mut self, now: u64) {
        self.paced_until = self.paced_until.clamp(now, now + BURST * self.interval_ns) + self.interval_ns;
    }

    /// A stripe took so long to become durable.
    pub(crate) fn note_durable(&mut self, took_ns: u64) {
        self.stalled_ns += if took_ns > 4 * self.interval_ns { took_ns } else { 0 };
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        assert!((self.least_ns..=8 * self.least_ns).contains(&self.interval_ns), "B25: {self:?}");
        assert!(self.due.is_some() == (self.awaited > 0) && self.awaited < BLOCK_EVENTS, "B25: {self:?}");
    }

    /// The time of the stalls is spread over all stripes, and is taken back slowly.
    fn end_period(&mut self, now: u64) {
        let stalled_ns: u64 = if self.has_waited { self.stalled_ns.min(PERIOD_NS / 8) } else { 0 };
        let interval_ns: u64 =
            self.interval_ns + self.interval_ns * stalled_ns / PERIOD_NS - self.interval_ns / 128;
        self.interval_ns = interval_ns.clamp(self.least_ns, 8 * self.least_ns);
        self.peaks = [0, if now < self.period_ends + PERIOD_NS { self.peaks[0] } else { 0 }];
        (self.period_ends, self.has_waited, self.stalled_ns) = (now + PERIOD_NS, false, 0);
    }
}

/// About so many events fill a block.
const BLOCK_EVENTS: u64 = 32;
/// So many stripes may follow each other at once.
const BURST: u64 = 4;
const PERIOD_NS: u64 = 100_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    /// Flushes in the fifth second, in ticks of 50 µs. `arrive` gets the tick and the events inside. A flush takes
    /// three ticks, and the disk allows `quota` of them in 100 ms. Also returns the ticks that it stalled.
    fn flushes(quota: u64, arrive: impl Fn(u64, u64) -> u64) -> (u64, u64) {
        let (mut pace, mut found) = (GroupCommit::new(500_000), (0, 0));
        let (mut waiting, mut flying, mut sealed, mut used) = (0, 0, 0, 0);
        for tick in 0..100_000 {
            used *= u64::from(tick % 2_000 > 0);
            found.1 += u64::from(tick >= 80_000 && used > quota);
            if flying > 0 && tick >= sealed + 3 && used <= quota {
                pace.note_durable((tick - sealed) * 50_000);
                flying = 0;
            }
            waiting += arrive(tick, waiting + flying);
            if pace.allows(waiting, waiting + flying, tick * 50_000) && flying == 0 && waiting > 0 {
                pace.note_sealed(tick * 50_000);
                (flying, waiting, sealed, used) = (waiting, 0, tick, used + 1);
                found.0 += u64::from(tick >= 80_000);
            }
            pace.check_invariants();
        }
        found
    }

    #[test]
    fn b25_a_stream_is_gathered_and_callers_who_await_their_answers_are_not_held_up() {
        assert_eq!(flushes(u64::MAX, |tick, _| tick % 2), (2_000, 0));
        for callers in [1, 4] {
            assert_eq!(flushes(u64::MAX, |_, inside| callers - inside).0, 6_667);
        }
        let (count, stalled) = flushes(100, |tick, _| tick % 2);
        assert!(
            (900..=1_010).contains(&count) && stalled < 1_000,
            "{count} flushes stalled for {stalled} ticks"
        );
    }
}
