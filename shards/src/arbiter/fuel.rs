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

    /// How many of these events may run before the next look at the fuel.
    #[inline]
    pub(crate) fn between_looks(self, events: u32) -> u32 {
        if self.gauge.is_some() { events.min(BETWEEN_LOOKS) } else { events }
    }
}

const FUEL_OF_PLAIN_EVENT: u64 = 256;
const BETWEEN_LOOKS: u32 = 16;
