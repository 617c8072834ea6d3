//! The wall clock without its passing faults (E10).
//!
//! A wall clock keeps its distance from the monotonic clock, or drifts slowly. If it leaps, the core goes on at the old
//! distance. It follows once the leap has lasted, or a majority of replicas has the new time.

use assize_wire::canary::{self, Canary};

use crate::standing::Now;

/// What counts as a leap, and for how long one is held back.
#[derive(Clone, Copy, Debug, Default)]
pub struct LeapGuard {
    /// A smaller change is followed at once.
    pub leap_ns: u64,
    /// With 0 every change is.
    pub hold_ns: u64,
}

#[derive(Debug, Default)]
pub(crate) struct SteadyClock {
    pub(crate) guard: LeapGuard,
    /// The wall clock minus the monotonic clock, as it is believed, and when that was last adjusted.
    believed: Option<(i64, u64)>,
    /// The same of a leap, and since when it holds.
    leap: Option<(i64, u64)>,
}

impl SteadyClock {
    /// The time to go by.
    pub(crate) fn steadied(&mut self, now: Now) -> Now {
        let (Now { monotonic_ns, wall_ns }, LeapGuard { leap_ns, hold_ns }) = (now, self.guard);
        let shown = (wall_ns.wrapping_sub(monotonic_ns) as i64, monotonic_ns);
        let (believed, adjusted) = *self.believed.get_or_insert(shown);
        if shown.0.abs_diff(believed) <= leap_ns {
            // No time service slews by more than an eighth. Many small steps thus add up to a leap.
            let slew = ((monotonic_ns - adjusted) / 8) as i64;
            (self.believed, self.leap) =
                (Some((believed + (shown.0 - believed).clamp(-slew, slew), monotonic_ns)), None);
            return now;
        }
        let (_, since) = *self
            .leap
            .insert(self.leap.filter(|(leap, _)| shown.0.abs_diff(*leap) <= leap_ns).unwrap_or(shown));
        if monotonic_ns - since >= hold_ns || canary::armed(Canary::LeapBelieved) {
            (self.believed, self.leap) = (Some(shown), None);
            return now;
        }
        Now { monotonic_ns, wall_ns: monotonic_ns.saturating_add_signed(believed) }
    }

    /// By how much the wall clock is ahead of the time that the core goes by.
    pub(crate) fn leap_ns(&self) -> i64 {
        self.leap.zip(self.believed).map_or(0, |(leap, believed)| leap.0.saturating_sub(believed.0))
    }

    /// The leap is right.
    pub(crate) fn confirm(&mut self) {
        self.believed = self.leap.take().or(self.believed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For each monotonic time and error of the wall clock, the error that is believed.
    fn believed<const N: usize>(readings: [(u64, i64); N]) -> [i64; N] {
        let mut clock =
            SteadyClock { guard: LeapGuard { leap_ns: 100, hold_ns: 5_000 }, ..SteadyClock::default() };
        readings.map(|(monotonic_ns, error)| {
            let right = 1_000_000 + monotonic_ns;
            clock.steadied(Now { monotonic_ns, wall_ns: right.saturating_add_signed(error) }).wall_ns as i64
                - right as i64
        })
    }

    #[test]
    fn e10_a_leap_counts_only_once_it_has_lasted() {
        assert_eq!(believed([(0, 0), (1, 900), (5_000, 900), (5_001, 0), (5_002, -900), (5_003, 0)]), [0; 6]);
        assert_eq!(believed([(0, 0), (1, 900), (5_001, 900), (5_002, 900)]), [0, 0, 900, 900]);
        assert_eq!(believed([(0, 0), (1, 900), (5_001, 70_000)]), [0; 3], "another leap begins anew");
        assert_eq!(believed([(0, 0), (1, 90), (2, 180), (3, 270)]), [0, 90, 0, 0]);
        assert_eq!(
            believed([(0, 0), (1_000, 90), (2_000, 180), (3_000, 270)]),
            [0, 90, 180, 270],
            "that is drift"
        );
    }
}
