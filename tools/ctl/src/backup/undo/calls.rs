//! A call that has left does not leave again under the key that an undo gives it (I16).

use assize_domain::calls::{Amendment, is_step};
use assize_domain::{DomainRegistry, Payload};
use assize_wire::event::encode_event;
use assize_wire::outcome::Outcome;
use assize_wire::{EventKey, StreamTime};

use crate::backup::logged::Logged;
use crate::difference::{Difference, Kind};

/// What follows from an attempt that has found another call than at first.
pub(super) struct Amended {
    /// It runs right behind the attempt.
    pub(super) step: Logged,
    pub(super) difference: Option<Difference>,
}

/// None for any other event.
pub(super) fn amend(event: &Logged, now: &Outcome<'_>, domains: &DomainRegistry) -> Option<Amended> {
    let attempt = event.head();
    let first = event.outcomes().next()?;
    let calls = domains.newest_of(attempt.domain())?.calls()?;
    let (Payload { version, bytes }, difference) =
        match calls.amend(attempt.payload(), first.response, now.response)? {
            Amendment::KeepKey(step) => (step, None),
            Amendment::Park(step) => (step, Some(Difference::new(Kind::Outcome, PARKED))),
        };
    let key = EventKey::of_text(&format!("undo of {}", attempt.key()));
    let mut events: Vec<u8> = Vec::new();
    encode_event(&mut events, key, StreamTime(event.time.0 + 1), attempt.domain(), version, &bytes)
        .expect("a step is short");
    Some(Amended { step: Logged { events, outcomes: Vec::new(), ..*event }, difference })
}

/// Whether an event has let a call leave. No other step has a response.
pub(super) fn is_attempt(event: &Logged, domains: &DomainRegistry) -> bool {
    let head = event.head();
    is_step(head.payload(), || domains.newest_of(head.domain()))
        && event.outcomes().any(|first| !first.response.is_empty())
}

const PARKED: &str = "this call has left with another body, so it is parked";
