//! Events that may have been sent before, perhaps by a program that has crashed since.

use std::time::Duration;

use assize_wire::StreamTime;

use crate::event::NewEvent;

/// An event that says when it was first sent. Store it before you send it. With its key, it never takes effect twice,
/// however late you submit it again.
///
/// It ends as `expired` only with proof that no copy took effect, or will. Once its key may be forgotten there is no
/// such proof, and it ends as [`Outcome::Unknown`](crate::Outcome::Unknown).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PreparedEvent {
    /// The event. Without a deadline, that is an hour after `since`, or half a TTL if that is less.
    pub event: NewEvent,
    /// [`Client::stream_time`](crate::Client::stream_time) before its first sending.
    pub since: StreamTime,
}

impl NewEvent {
    /// First sent at this stream time. Submit it with [`Client::submit_prepared`](crate::Client::submit_prepared).
    #[must_use]
    pub fn with_since(self, since: StreamTime) -> PreparedEvent {
        PreparedEvent { event: self, since }
    }
}

impl PreparedEvent {
    /// The deadline depends on no option and no clock, so that every program gives each copy the same one.
    pub(crate) fn dated(&self, ttl_ns: u64) -> NewEvent {
        let lifetime: u64 = (ttl_ns / 2).min(LIFETIME_MAX.as_nanos() as u64);
        let deadline = self.event.deadline.unwrap_or(StreamTime(self.since.0.saturating_add(lifetime)));
        self.event.clone().with_deadline(deadline)
    }
}

const LIFETIME_MAX: Duration = Duration::from_secs(3600);
