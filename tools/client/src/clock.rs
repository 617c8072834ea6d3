//! The two clocks of a client: its own monotonic one, and stream time as the engine last told it.

use std::time::Duration;

use assize_wire::StreamTime;
use assize_wire::message::Welcome;

/// Monotonic nanoseconds since some start that the caller chose. The cores take it as an argument and never ask.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Tick(pub u64);

impl Tick {
    /// Never.
    pub const NEVER: Tick = Tick(u64::MAX);

    /// This much later.
    #[must_use]
    pub fn after(self, wait: Duration) -> Tick {
        Tick(self.0.saturating_add(nanos(wait)))
    }

    /// How long from `earlier` to this; zero if it lies ahead.
    #[must_use]
    pub fn since(self, earlier: Tick) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }
}

/// Stream time, as last told and aged by the local monotonic clock.
///
/// One replica's clock may be wrong by any amount, and that of the leader is not, since a majority confirms it. So what
/// the leader says counts, also if it is less than what was believed before.
#[derive(Clone, Copy, Debug, Default)]
pub struct StreamClock {
    told: StreamTime,
    at: Tick,
    /// Whether a leader or the log has told it. Until then it is the least that anybody told.
    proven: bool,
}

impl StreamClock {
    /// Takes what an `Answers` frame says, which was so in the log: it is as late as that or later.
    pub fn handle_told(&mut self, told: StreamTime, now: Tick) {
        if told > self.now(now) {
            *self = StreamClock { told, at: now, proven: true };
        }
    }

    /// Takes what a replica says at the beginning of a connection.
    pub fn handle_welcome(&mut self, welcome: &Welcome, now: Tick) {
        match welcome.leader == Some(welcome.replica) {
            true => self.handle_leader(welcome.stream_time, now),
            false => self.handle_follower(welcome.stream_time, now),
        }
    }

    /// A replica that leads told the time in its `Welcome`.
    pub fn handle_leader(&mut self, told: StreamTime, now: Tick) {
        *self = StreamClock { told, at: now, proven: true };
    }

    /// A replica that does not lead told the time in its `Welcome`.
    pub fn handle_follower(&mut self, told: StreamTime, now: Tick) {
        let known = self.told != StreamTime::default();
        if !self.proven && (!known || told < self.now(now)) {
            *self = StreamClock { told, at: now, proven: false };
        }
    }

    /// The log decided at `time` an event that was not sent before `sent`. So it was `time` at some moment since then.
    pub fn handle_decided(&mut self, time: StreamTime, sent: Tick, now: Tick) {
        self.handle_told(time, now);
        let latest = StreamTime(time.0.saturating_add(now.0.saturating_sub(sent.0)));
        if self.now(now) > latest {
            *self = StreamClock { told: latest, at: now, proven: true };
        }
    }

    /// Stream time now, as far as this client can know.
    #[must_use]
    pub fn now(&self, now: Tick) -> StreamTime {
        StreamTime(self.told.0.saturating_add(now.0.saturating_sub(self.at.0)))
    }

    /// When the local clock will show that stream time reached `time`.
    #[must_use]
    pub fn tick_of(&self, time: StreamTime) -> Tick {
        Tick(self.at.0.saturating_add(time.0.saturating_sub(self.told.0)))
    }

    /// The deadline of a key first sent now (W1): `lifetime` ahead, but at most 7/8 of the TTL, so that a local clock
    /// that runs ahead of stream time does not put it beyond what the Warden accepts.
    #[must_use]
    pub fn deadline(&self, now: Tick, lifetime: Duration, ttl_ns: u64) -> StreamTime {
        let ahead = nanos(lifetime).min(ttl_ns - ttl_ns / 8);
        StreamTime(self.now(now).0.saturating_add(ahead))
    }
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stream_time_ages_and_never_moves_back() {
        let mut clock = StreamClock::default();
        clock.handle_told(StreamTime(1000), Tick(10));
        assert_eq!(clock.now(Tick(15)), StreamTime(1005));
        clock.handle_told(StreamTime(900), Tick(20));
        assert_eq!(clock.now(Tick(20)), StreamTime(1010));
        clock.handle_told(StreamTime(2000), Tick(21));
        assert_eq!(clock.now(Tick(22)), StreamTime(2001));
        assert_eq!(clock.tick_of(StreamTime(2001)), Tick(22));
    }

    /// LeaderTellsTheTime
    #[test]
    fn what_a_leader_tells_replaces_what_others_told() {
        let mut clock = StreamClock::default();
        clock.handle_follower(StreamTime(90_000), Tick(0));
        clock.handle_follower(StreamTime(1_000), Tick(0));
        clock.handle_follower(StreamTime(80_000), Tick(0));
        assert_eq!(clock.now(Tick(5)), StreamTime(1_005), "of followers the least");
        clock.handle_leader(StreamTime(2_000), Tick(10));
        clock.handle_follower(StreamTime(90_000), Tick(10));
        clock.handle_follower(StreamTime(7), Tick(10));
        assert_eq!(clock.now(Tick(10)), StreamTime(2_000));
        clock.handle_leader(StreamTime(500), Tick(10));
        assert_eq!(clock.now(Tick(10)), StreamTime(500), "also if it is less");
    }

    /// DecisionTellsTheTime
    #[test]
    fn a_decision_bounds_the_time_from_both_sides() {
        let mut clock = StreamClock::default();
        clock.handle_leader(StreamTime(1_000), Tick(0));
        clock.handle_decided(StreamTime(1_003), Tick(0), Tick(5));
        assert_eq!(clock.now(Tick(5)), StreamTime(1_005), "both bounds allow it");
        clock.handle_decided(StreamTime(4_000), Tick(5), Tick(6));
        assert_eq!(clock.now(Tick(6)), StreamTime(4_000));
        // Stream time stood still.
        clock.handle_decided(StreamTime(4_000), Tick(900), Tick(910));
        assert_eq!(clock.now(Tick(910)), StreamTime(4_010));
    }

    #[test]
    fn a_deadline_stays_within_the_ttl() {
        let mut clock = StreamClock::default();
        clock.handle_told(StreamTime(1000), Tick(0));
        assert_eq!(clock.deadline(Tick(0), Duration::from_nanos(100), 800), StreamTime(1100));
        assert_eq!(clock.deadline(Tick(0), Duration::from_secs(9), 800), StreamTime(1700));
    }
}
