//! What `expired` proves about an event that may have been sent before.
//!
//! The log says only that this copy came too late, or too early, and that its key is not live. An earlier copy may
//! have taken effect, and its key have run out since. `since` tells when the first copy left, and so rules that out.

use assize_wire::StreamTime;

/// How long keys live.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ttl {
    pub(crate) ns: u64,
    /// The cluster has had other parameters, so a key may have lived for less.
    pub(crate) may_have_changed: bool,
}

impl Ttl {
    /// The deadline of an event that was first sent then.
    pub(crate) fn deadline(self, since: StreamTime) -> StreamTime {
        StreamTime(since.0.saturating_add((self.ns / 2).min(HOUR_NS)))
    }

    /// Whether no copy took effect or will, if one ended as `expired` between `sent` and `answered`.
    pub(crate) fn proves_never(
        self,
        (since, deadline): (StreamTime, StreamTime),
        (sent, answered): (StreamTime, StreamTime),
    ) -> bool {
        let has_passed: bool = deadline <= answered && deadline.0 <= sent.0.saturating_add(self.ns);
        // A client's deadline lies at most half of its TTL ahead.
        let of_client: u64 = deadline.0.saturating_sub(since.0).saturating_mul(2);
        let lived_ns: u64 = if self.may_have_changed { self.ns.min(of_client) } else { self.ns };
        // A quarter is left for a `since` that was ahead of stream time.
        has_passed && answered.0 < since.0.saturating_add(lived_ns / 4 * 3)
    }
}

const HOUR_NS: u64 = 3_600_000_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expired_is_proof_only_while_an_earlier_copy_would_be_remembered() {
        let proves = |ns, may_have_changed, deadline, now| {
            let now = StreamTime(now);
            Ttl { ns, may_have_changed }.proves_never((StreamTime(1000), StreamTime(deadline)), (now, now))
        };
        assert!(proves(100, false, 1050, 1051) && proves(100, false, 1050, 1074));
        assert!(!proves(100, false, 1050, 1075), "its key may have run out");
        assert!(!proves(100, false, 1050, 900), "it is too early, and may take effect later");
        assert!(proves(8000, false, 1050, 2000) && !proves(8000, true, 1050, 2000), "the TTL was raised");
    }
}
