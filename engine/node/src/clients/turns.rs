//! Whose events a core takes next. What it does not take yet waits with its client: the request stays in the socket's
//! buffer, and nothing more is received on that connection (B11 to B13).
//!
//! *Inside* are the events that the core took from its clients and that are not answered. Their number has a limit, so
//! an event enters when another one leaves, whatever is in the way of answers just then. Connections whose request does
//! not fit stand in a ring. Each gets the same part of the limit at its turn, so who sends much and who sends little
//! both hear something in every round.
//!
//! A story that this is about. Formerly an event that did not fit was told `busy`:
//! 1. 256 clients send 8,190 events each. Most are told to come back.
//! 2. The clients sort these out and send them again, behind newcomers that were lucky.
//! 3. Most of the work is refusing, and whoever was refused most waits longest: 9 seconds and more.

use alloc::collections::VecDeque;

use crate::limits::UsherLimits;
use crate::messages::ConnectionId;

/// The ring, and the limit.
#[derive(Debug)]
pub(crate) struct Turns {
    ring: VecDeque<ConnectionId>,
    /// Whose turn it is, and how many events it may bring.
    given: Option<(ConnectionId, u32)>,
    /// Events that were answered to clients of this core.
    answered: Pace,
    /// Events that shards of this core published: of a follower, too, so that a new leader begins with the right limit.
    published: Pace,
    /// The least and the most that the limit may be.
    bounds: (u32, u32),
    /// How many were given.
    count: u64,
    bucket: Option<Bucket>,
    /// The limit is no higher while the rules of a module are new, or slow. Each answer raises it by one (Z9).
    pub(super) trusted: u32,
}

/// A token bucket, while clients are slowed down for a peer (E5).
#[derive(Debug)]
struct Bucket {
    /// Events a second before that began, and now.
    full_rate: u32,
    rate: u32,
    tokens: u32,
    filled_at: u64,
}

impl Turns {
    pub(crate) fn new(limits: &UsherLimits) -> Turns {
        // However slow a core is, one stripe is filled while others are written, ordered and evaluated. More than what
        // a window of them takes only wait inside, where nobody is fair.
        let least = limits.inside_events_min.max(4 * limits.stripe_events);
        let most = (limits.window as u32).saturating_mul(limits.stripe_events);
        Turns {
            ring: VecDeque::new(),
            given: None,
            answered: Pace::default(),
            published: Pace::default(),
            bounds: (least, most.max(least)),
            count: 0,
            bucket: None,
            trusted: u32::MAX,
        }
    }

    /// Stripes have another size from now on.
    pub(super) fn resize(&mut self, limits: &UsherLimits) {
        self.bounds = Turns::new(limits).bounds;
    }

    /// What the core got done in the best of the last ten seconds (B18): so that what is inside waits for a second or
    /// so on a slow machine, and a short stall changes nothing.
    fn limit(&self) -> u32 {
        let best = self.answered.best().max(self.published.best());
        best.clamp(self.bounds.0, self.bounds.1).min(self.trusted)
    }

    /// Each request asks this, and most need no look at the last seconds.
    fn is_within_limit(&self, events: u32) -> bool {
        events <= self.bounds.0.min(self.trusted) || events <= self.limit()
    }

    /// The rate that clients had is halved so often.
    pub(crate) fn throttle(&mut self, halvings: u32, now: u64) {
        let full_rate = self
            .bucket
            .take()
            .map_or(self.answered.best().max(self.published.best()), |bucket| bucket.full_rate);
        self.bucket = (halvings > 0).then(|| Bucket {
            full_rate,
            rate: (full_rate >> halvings).max(100),
            tokens: 0,
            filled_at: now,
        });
    }

    pub(crate) fn handle_time(&mut self, now: u64) {
        if let Some(bucket) = self.bucket.as_mut().filter(|bucket| now >= bucket.filled_at + REFILL_NS) {
            let new = u64::from(bucket.rate) * (now - bucket.filled_at).min(10 * REFILL_NS) / 1_000_000_000;
            (bucket.tokens, bucket.filled_at) = ((bucket.tokens + new as u32).min(bucket.rate / 10), now);
        }
    }

    /// When those who wait get more tokens.
    pub(crate) fn next_due(&self) -> Option<u64> {
        self.bucket.as_ref().filter(|_| !self.ring.is_empty()).map(|bucket| bucket.filled_at + REFILL_NS)
    }

    fn tokens(&self) -> u32 {
        self.bucket.as_ref().map_or(u32::MAX, |bucket| bucket.tokens)
    }

    pub(crate) fn note_answered(&mut self, events: u32, now: u64) {
        self.answered.note(events, now);
        self.trusted = self.trusted.saturating_add(events);
    }

    pub(crate) fn note_published(&mut self, events: u32, now: u64) {
        self.published.note(events, now);
    }

    /// How many of `events` a connection may bring now: at its turn its part, else all if nobody waits and all fit.
    pub(crate) fn allowed(&self, id: ConnectionId, events: u32, inside: u32) -> u32 {
        match self.given {
            Some((of, left)) if of == id => events.min(left),
            _ if self.ring.is_empty()
                && self.is_within_limit(inside.saturating_add(events))
                && events <= self.tokens() =>
            {
                events
            }
            _ => 0,
        }
    }

    /// It has brought so many.
    pub(crate) fn note_taken(&mut self, id: ConnectionId, events: u32) {
        self.bucket.iter_mut().for_each(|bucket| bucket.tokens = bucket.tokens.saturating_sub(events));
        if let Some((of, left)) = &mut self.given
            && *of == id
        {
            // A transaction enters whole, however little is left of the turn.
            *left = left.saturating_sub(events);
        }
    }

    /// A connection has a request of which something waits.
    pub(crate) fn wait(&mut self, id: ConnectionId) {
        self.ring.push_back(id);
    }

    /// The next connection has its turn, if there is room for it. `all`: everybody has, and brings all.
    pub(crate) fn next(&mut self, inside: u32, all: bool) -> Option<ConnectionId> {
        let waiting = self.ring.len() as u32;
        if waiting == 0 {
            return None;
        }
        let limit = self.limit();
        let part = (limit / waiting).max(TURN_MIN);
        let free = limit.saturating_sub(inside);
        // Not each time that a few events have left: a turn costs a look at the request, and its answers a frame.
        if !all && (free < part.min(limit / TURNS_MAX).max(1) || self.tokens() == 0) {
            return None;
        }
        let id = self.ring.pop_front()?;
        self.count += 1;
        self.given = Some((id, if all { u32::MAX } else { part.min(free).min(self.tokens()) }));
        Some(id)
    }

    /// The turn is over, whatever was brought.
    pub(crate) fn end(&mut self) {
        self.given = None;
    }

    /// Turns that were given since this start.
    pub(crate) fn count(&self) -> u64 {
        self.count
    }
}

/// Events in each of the last seconds.
#[derive(Debug, Default)]
struct Pace {
    seconds: [u32; PACE_SECONDS],
    /// The present one, counted by the clock.
    now: u64,
}

impl Pace {
    fn note(&mut self, events: u32, now_ns: u64) {
        let now = now_ns / 1_000_000_000;
        for second in now.min(self.now + 1).max(now.saturating_sub(PACE_SECONDS as u64 - 1))..=now {
            if second > self.now {
                self.seconds[second as usize % PACE_SECONDS] = 0;
            }
        }
        self.now = now;
        let second = &mut self.seconds[now as usize % PACE_SECONDS];
        *second = second.saturating_add(events);
    }

    fn best(&self) -> u32 {
        self.seconds.into_iter().max().unwrap_or(0)
    }
}

/// How many seconds are remembered.
const PACE_SECONDS: usize = 10;

const REFILL_NS: u64 = 10_000_000;

/// Events of one turn at least.
const TURN_MIN: u32 = 32;

/// So many turns together may bring all that may be inside, unless so many wait that each has less.
const TURNS_MAX: u32 = 16;

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    const LIMITS: UsherLimits = UsherLimits {
        stripe_bytes: 1 << 20,
        stripe_events: 100,
        window: 8,
        inside_events_min: 1,
        credit_events: 1 << 16,
        connections_max: 1,
        event_payload_bytes_max: 1024,
        agreed_stripe_bytes: 2 << 20,
        agreed_stripe_events: 8190,
        event_entities_max: 16,
        annex_bytes: 0,
    };

    const SECOND: u64 = 1_000_000_000;

    fn connection(index: u32) -> ConnectionId {
        ConnectionId { index, generation: 0 }
    }

    /// A core that got so many events done in its first second.
    fn turns(done: u32) -> Turns {
        let mut turns = Turns::new(&LIMITS);
        turns.note_published(done, 0);
        turns
    }

    /// RequestHeld, TurnGiven: each of those who wait brings the same, and between two turns of one every other has
    /// one.
    #[test]
    fn b12_turns_go_round_in_equal_parts() {
        let mut turns = turns(u32::MAX);
        let mut wants = [8000, 700, 8000, 1, 300];
        (0..5).for_each(|index| turns.wait(connection(index)));
        let mut brought = Vec::new();
        while wants.iter().any(|left| *left > 0) {
            let id = turns.next(0, false).expect("there is room");
            let left = &mut wants[id.index as usize];
            let events = turns.allowed(id, *left, 0);
            turns.note_taken(id, events);
            *left -= events;
            brought.push((id.index, events));
            let newcomer = turns.allowed(connection(9), 1, 0);
            assert_eq!(newcomer, u32::from(turns.ring.is_empty()), "a newcomer waits if others do");
            if *left > 0 {
                turns.wait(id);
            }
            turns.end();
        }
        // 800 may be inside.
        assert_eq!(brought[..5], [(0, 160), (1, 160), (2, 160), (3, 1), (4, 200)]);
        assert_eq!(brought[5..9], [(0, 200), (1, 200), (2, 200), (4, 100)]);
        assert_eq!(turns.allowed(connection(9), 800, 0), 800, "nobody waits any more");
    }

    /// B12: nobody has a turn for a few events; a core that has answered all gives one in any case.
    #[test]
    fn a_turn_waits_until_it_is_worth_it() {
        let mut turns = turns(u32::MAX);
        turns.wait(connection(0));
        assert_eq!(turns.next(800, false), None);
        assert_eq!(turns.next(751, false), None);
        assert_eq!(turns.next(750, false), Some(connection(0)));
        assert_eq!(turns.allowed(connection(0), 8000, 750), 50);
        turns.end();
        turns.wait(connection(1));
        // B17: everybody, with all there is.
        assert_eq!(turns.next(800, true), Some(connection(1)));
        assert_eq!(turns.allowed(connection(1), 8000, 800), 8000);
    }

    /// B18: the best of ten seconds counts, within its bounds.
    #[test]
    fn b18_the_limit_follows_what_gets_done() {
        let mut turns = Turns::new(&LIMITS);
        let fits = |turns: &Turns, events| turns.allowed(connection(0), events, 0) == events;
        assert!(fits(&turns, 400) && !fits(&turns, 401), "four stripes at least");
        turns.note_answered(350, 0);
        turns.note_answered(350, SECOND - 1);
        turns.note_published(500, SECOND);
        assert!(fits(&turns, 700) && !fits(&turns, 701));
        turns.note_answered(1, 9 * SECOND);
        assert!(fits(&turns, 700), "a stall changes nothing at once");
        turns.note_answered(1, 10 * SECOND);
        assert!(fits(&turns, 500) && !fits(&turns, 501));
        turns.note_published(1, 200 * SECOND);
        turns.note_answered(1, 200 * SECOND);
        assert!(fits(&turns, 400) && !fits(&turns, 401));
        turns.note_published(u32::MAX, 200 * SECOND);
        assert!(fits(&turns, 800) && !fits(&turns, 801), "a window of stripes at most");
    }
}
