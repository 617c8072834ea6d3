//! The log records nothing of an event that it refuses as `full` or `expired`, so a later copy may still run. No later
//! event of its request may have run before that (N17).
//!
//! One slot judges events with equal deadlines alike. Two slots may not: in between keys expire, and a deadline that
//! lay too far ahead comes within the TTL. So events that the log may refuse go into one stripe, and the rest of their
//! request waits for its outcomes. A deadline that has passed needs no care, because stream time never falls.
//!
//! Invariant: each risk names a stripe that its seat has opened. The rest of its request would wait for ever otherwise.

use alloc::collections::BTreeMap;

use assize_wire::outcome::Status;
use assize_wire::{CoreId, StreamTime};

use super::open_stripe::Run;
use crate::messages::ConnectionRef;
use crate::standing::Standing;

/// What a shard's seat knows of the refusals of the log.
#[derive(Debug, Default)]
pub(super) struct Refusals {
    /// Keys that the shard could still take when it last published.
    keys_free: u64,
    /// By core and connection. A connection's requests enter one after the other, so each has one entry at most.
    risks: BTreeMap<(CoreId, u32), Risk>,
}

/// Events of a request that the log may refuse.
#[derive(Clone, Copy, Debug)]
struct Risk {
    /// The request's number among those of its core.
    serial: u64,
    /// The number that its client gave it.
    request: u64,
    /// The number of their stripe among those that the seat opened.
    stripe: u64,
    /// The log has refused one of them.
    is_refused: bool,
}

/// What becomes of the next events of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rest {
    Goes,
    /// Earlier ones may be refused yet.
    Waits,
    /// An earlier one was refused.
    IsBusy,
}

impl Refusals {
    /// The shard has published a stripe, or is about to get its first one from this leader.
    pub(super) fn note_keys_free(&mut self, keys_free: u64) {
        self.keys_free = keys_free;
    }

    /// A stripe with these runs is published. `statuses` are those of its events, in their order.
    pub(super) fn note_outcomes(&mut self, runs: &[Run], mut statuses: impl Iterator<Item = Status>) {
        // Outcomes are read only as far as a run is at risk: most stripes have none.
        let mut unread: usize = 0;
        for Run { connection: of, request, events, .. } in runs {
            let events: usize = *events as usize;
            match self.risks.get_mut(&(of.core, of.connection.index)).filter(|risk| risk.request == *request)
            {
                Some(risk) => {
                    let own = statuses.by_ref().skip(core::mem::take(&mut unread)).take(events);
                    risk.is_refused |=
                        own.filter(|it| matches!(it, Status::Full | Status::Expired)).count() > 0;
                }
                None => unread += events,
            }
        }
    }

    /// Whether one of so many unpublished events may find the table of keys full.
    pub(super) fn may_fill(&self, events: u64) -> bool {
        events > self.keys_free
    }

    /// Whether a slot to come may find this deadline beyond the TTL. No clock counts here, since it may be set back.
    pub(super) fn may_be_early(deadline: StreamTime, at: &Standing) -> bool {
        deadline.0 > at.chosen_time.0.saturating_add(at.ttl_ns())
    }

    /// Events that the log may refuse went into this stripe.
    pub(super) fn note_risk(&mut self, of: ConnectionRef, request: u64, serial: u64, stripe: u64) {
        self.risks
            .insert((of.core, of.connection.index), Risk { serial, request, stripe, is_refused: false });
    }

    /// `published`: the stripes up to this number are.
    pub(super) fn rest(&self, of: ConnectionRef, serial: u64, published: u64) -> Rest {
        match self.risks.get(&(of.core, of.connection.index)).filter(|risk| risk.serial == serial) {
            Some(risk) if risk.stripe > published => Rest::Waits,
            Some(risk) if risk.is_refused => Rest::IsBusy,
            _ => Rest::Goes,
        }
    }

    /// Panics when the invariant at the head of this file is broken. The seat has `opened` so many stripes.
    pub(super) fn check_invariants(&self, opened: u64) {
        for risk in self.risks.values() {
            assert!((1..=opened).contains(&risk.stripe), "N17: {risk:?} after {opened} stripes");
        }
    }
}
