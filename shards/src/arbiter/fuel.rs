//! The fuel of modules counts as work, so that slow rules do not keep a core from its peers (Z9).

use assize_domain::modules::FuelGauge;

/// The fuel since one moment. Without modules that is always 0.
#[derive(Clone, Copy)]
pub(crate) struct Fuel {
    gauge: Option<FuelGauge>,
    from: u64,
}

impl Fuel {
    #[inline]
    pub(super) fn from_now(gauge: Option<FuelGauge>) -> Fuel {
        Fuel { gauge, from: gauge.map_or(0, |gauge| gauge()) }
    }

    #[inline]
    pub(crate) fn spent(self) -> u64 {
        self.gauge.map_or(0, |gauge| gauge() - self.from)
    }

    /// The same in plain events.
    #[inline]
    pub(crate) fn as_work(self) -> usize {
        (self.spent() / FUEL_OF_PLAIN_EVENT) as usize
    }

    /// Whether it ends a step of so many plain events. One event may do that, so a step asks after each.
    #[inline]
    pub(crate) fn ends_step(self, events: usize) -> bool {
        self.gauge.is_some() && self.as_work() >= events
    }
}

const FUEL_OF_PLAIN_EVENT: u64 = 256;
