//! How long keys live while the TTL changes (V12).

use assize_wire::StreamTime;
use assize_wire::canary::{self, Canary};

/// The TTL, and what is left of a longer one before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyLifetime {
    /// A deadline lies at most so far ahead.
    pub ttl_ns: u64,
    /// Before `kept_until` keys live for so long. An older deadline may lie that far ahead, and a late copy of its
    /// event must still find the key.
    pub(crate) kept_ns: u64,
    pub(crate) kept_until: StreamTime,
}

impl KeyLifetime {
    /// Of a TTL that has not changed.
    #[must_use]
    pub fn of(ttl_ns: u64) -> KeyLifetime {
        KeyLifetime { ttl_ns, kept_ns: ttl_ns, kept_until: StreamTime(0) }
    }

    /// At this time a key is live if it is younger than that.
    #[must_use]
    pub fn at(&self, now: StreamTime) -> u64 {
        if now < self.kept_until { self.kept_ns } else { self.ttl_ns }
    }

    /// After a list of this time has named that TTL.
    #[must_use]
    pub fn changed_to(self, ttl_ns: u64, now: StreamTime) -> KeyLifetime {
        if ttl_ns == self.ttl_ns {
            return self;
        }
        if ttl_ns >= self.at(now) || canary::armed(Canary::ShorterTtlAtOnce) {
            return KeyLifetime::of(ttl_ns);
        }
        let last_deadline = StreamTime(now.0.saturating_add(self.ttl_ns));
        KeyLifetime { ttl_ns, kept_ns: self.at(now), kept_until: self.kept_until.max(last_deadline) }
    }
}
