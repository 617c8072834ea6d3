//! The times that calls took.

use std::time::Duration;

use hdrhistogram::Histogram;

/// They are counted in a histogram. A list would stop the load for up to half a second each time that it grows.
pub struct Times(Histogram<u64>);

impl Times {
    pub(crate) fn new() -> Times {
        Times(Histogram::new(3).expect("it can keep three digits"))
    }

    pub(crate) fn add(&mut self, time: Duration) {
        self.0.record(time.as_nanos() as u64).expect("it grows as needed");
    }

    pub(crate) fn count(&self) -> usize {
        self.0.len() as usize
    }

    /// The milliseconds within which this share of the calls has ended. None if there was no call.
    pub(crate) fn ms_at(&self, share: f64) -> Option<f64> {
        (!self.0.is_empty()).then(|| self.0.value_at_quantile(share) as f64 / 1e6)
    }
}
