//! Counts the calls among the timers of a shard. Each call has one, also while it is parked.

use assize_domain::calls::PARKED;
use assize_wire::StreamTime;

/// Calls to the outside that have not ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CallCounts {
    /// Those that go on by themselves.
    pub open: u64,
    /// Those that wait for an operator.
    pub parked: u64,
}

impl CallCounts {
    pub(super) fn add(&mut self, due: StreamTime, calls: i64) {
        let count = if due == PARKED { &mut self.parked } else { &mut self.open };
        *count = count.saturating_add_signed(calls);
    }
}
