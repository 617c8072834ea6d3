//! Stripes with *carriers*: events that give another event both a number of a source and a key (K34, K35).
//!
//! A carrier takes its number only if its event ends for good. That depends on the key and on room for entities, and
//! the next event of the source depends on that. So such a stripe is *serial*: each event is decided only when all
//! events before it are committed. The examination has named the entities of every event that may run.
//!
//! The carrier of a sweep takes its number only if its event is applied, and its source then keeps its place (A21).

use alloc::vec::Vec;

use assize_domain::{EngineReason, SourceReason};
use assize_wire::canary::{self, Canary};
use assize_wire::event::{EVENT_HEADER_BYTES, Event};
use assize_wire::outcome::Status;
use assize_wire::routing::body_hash;
use assize_wire::source::{COMMAND_VERSION, Command, SourceId, SweepNote, SweptPlace, carried};
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EventKey};

use super::asks::Asks;
use super::piece::PieceAt;
use super::rules::Rules;
use super::sheet::{Decision, Reply, Sheet, Step, Unrun};
use super::stripe::{ChosenStripe, event_at};
use crate::sources::{Ending, Sources};
use crate::warden::Seen;

/// Decides the events of a serial stripe, one after the other.
pub(super) struct Serial<'a> {
    pub(super) rules: &'a Rules,
    pub(super) stripe: &'a ChosenStripe,
    pub(super) sheet: &'a mut Sheet,
    pub(super) asks: &'a mut Asks,
    pub(super) sources: &'a mut Sources,
}

/// An event whose key and number are not taken yet.
#[must_use]
pub(super) struct Decided {
    pub(super) index: usize,
    pub(super) is_carrier: bool,
    new_key: Option<Seen>,
    number: Option<SourceNumber>,
}

/// The next number of a source.
#[derive(Clone, Copy)]
struct SourceNumber {
    source: EventKey,
    number: u64,
    /// The hash of the event's body. A carried event has none here, because its key covers that.
    body: Option<u64>,
    /// Only the carrier of a sweep has one.
    place: Option<SweptPlace>,
}

impl Decided {
    /// Whether the next event of its source depends on how this one ends, also where all homes have room.
    pub(super) fn is_of_sweep(&self) -> bool {
        self.number.is_some_and(|number| number.place.is_some())
    }
}

impl Serial<'_> {
    /// Asks an event's source and its key. `None` if there is nothing to run and nothing to commit.
    pub(super) fn decide(&mut self, index: usize) -> Option<Decided> {
        let step = &self.sheet.steps[index];
        if matches!(step.decision, Decision::Unreadable | Decision::Member { .. } | Decision::UnrunMember) {
            return None;
        }
        let outer = event_at(self.stripe.bytes(), step);
        let inner = carried(&outer);
        let number = match outer.number().map(|number| self.ask_source(&outer, inner, number)).transpose() {
            Ok(number) => number,
            Err(decision) => {
                self.stop(index, decision);
                return None;
            }
        };
        if let Some(inner) = inner {
            // From here on the step is that of the carried event.
            let step = &mut self.sheet.steps[index];
            *step = of_carried(step, inner.domain());
        }
        let new_key = self.asks.decide_key(index, self.rules, self.sheet);
        Some(Decided { index, is_carrier: inner.is_some(), new_key, number })
    }

    /// How many events behind this sweep's carrier would run if it and each of them were applied. It decides nothing.
    /// They need the same homes, so each of those sees a failure among them.
    pub(super) fn count_successors(&self, carrier: &Decided) -> usize {
        let first = &self.sheet.steps[carrier.index];
        let Some(SourceNumber { source, number, .. }) = carrier.number.filter(|_| first.runs()) else {
            return 0;
        };
        let span_of = |step: &Step| self.sheet.span_of(step, self.rules.all_shards());
        let version = self.stripe.versions.get(first.domain);
        let succeeds = |(step, number): &(&Step, u64)| {
            if step.decision != Decision::RunUnrecorded || span_of(step) != span_of(first) {
                return false;
            }
            let outer = event_at(self.stripe.bytes(), step);
            (outer.key(), outer.number()) == (source, Some(*number))
                && SweepNote::of(&outer).is_some_and(|note| Some(note.version.get()) == version)
                && carried(&outer).is_some_and(|inner| inner.domain() == first.domain)
        };
        let numbers = (number..u64::MAX).map(|before| before + 1);
        self.sheet.steps[carrier.index + 1..].iter().zip(numbers).take_while(succeeds).count()
    }

    /// Takes the event's key and number, unless its piece says that a carried event has found no room (K35).
    pub(super) fn commit(&mut self, decided: Decided, piece: PieceAt) {
        if decided.is_carrier && piece.reason == EngineReason::NoRoom.number() {
            return self.stop(decided.index, of_source((Status::Full, piece.reason)));
        }
        if decided.is_of_sweep() && piece.status != Status::Applied && !canary::armed(Canary::FailedStepTaken)
        {
            return;
        }
        if let Some(seen) = decided.new_key {
            self.asks.record(seen);
        }
        let is_refused = matches!(
            self.sheet.steps[decided.index].decision,
            Decision::Unrun(Unrun::Conflict | Unrun::Full | Unrun::Expired | Unrun::Invalid(_))
        );
        if let Some(SourceNumber { source, number, body, place }) = decided.number
            && !is_refused
        {
            let source = self.sources.expecting(source, number, body).expect("it was asked before");
            source.take(number, body);
            source.place = place.or(source.place);
        }
    }

    /// The number that a numbered event may take, or what becomes of the event instead.
    fn ask_source(
        &mut self,
        outer: &Event<'_>,
        inner: Option<Event<'_>>,
        number: u64,
    ) -> Result<SourceNumber, Decision> {
        if let Some(decision) =
            carry_out_command(self.rules, outer, self.sources, &mut self.sheet.replies, inner.is_some())
        {
            return Err(decision);
        }
        let event = inner.unwrap_or(*outer);
        let note = SweepNote::of(outer);
        // A module that mends a sweep, or goes back, must not run what the sweep before it has made.
        if note.is_some_and(|note| self.stripe.versions.get(event.domain()) != Some(note.version.get())) {
            return Err(of_source((Status::Invalid, SourceReason::OtherSender.number())));
        }
        let body = event.number().map(|_| body_hash(&event, self.rules.body_seed));
        let source = self.sources.expecting(outer.key(), number, body).map_err(of_source)?;
        let place = note.map(|note| note.place);
        if place.is_some() {
            source.check_keeps_place().map_err(of_source)?;
        }
        Ok(SourceNumber { source: outer.key(), number, body, place })
    }

    fn stop(&mut self, index: usize, decision: Decision) {
        let step = &mut self.sheet.steps[index];
        step.decision = decision;
        step.claimed_uses = 0;
    }
}

/// The step of the event of this domain that a carrier has.
pub(super) fn of_carried(carrier: &Step, domain: DomainId) -> Step {
    Step { offset: carrier.offset + EVENT_HEADER_BYTES as u32, domain, ..*carrier }
}

/// Whether one of these events is a carrier.
pub(super) fn has_carriers(mut events: &[u8]) -> bool {
    while let Ok((event, rest)) = Event::parse(events) {
        if carried(&event).is_some() {
            return true;
        }
        events = rest;
    }
    false
}

/// Carries a numbered event out if it is a command, or refuses it if its source is another shard's. `None` for any
/// other event.
pub(super) fn carry_out_command(
    rules: &Rules,
    event: &Event<'_>,
    sources: &mut Sources,
    replies: &mut Vec<Reply>,
    is_carrier: bool,
) -> Option<Decision> {
    let number = event.number().expect("it is of a source");
    let key = event.key();
    if SourceId::in_key(key).0.shard(rules.routing.shards) != rules.shard {
        return Some(Decision::Unrun(Unrun::Invalid(EngineReason::WrongShard.number())));
    }
    if event.domain() != ENGINE || is_carrier {
        return None;
    }
    let Some(command) = Command::parse(event.payload()).filter(|_| event.version() == COMMAND_VERSION) else {
        return Some(Decision::Unrun(Unrun::Invalid(EngineReason::Unreadable.number())));
    };
    let (status, reason) = sources.command(key, number, body_hash(event, rules.body_seed), command);
    let mut reply = None;
    if matches!(command, Command::Open { .. }) {
        reply = Some(replies.len() as u16);
        replies.push(sources.progress(key).encode());
    }
    Some(Decision::OfSource { status, reason, reply })
}

/// An event of a source ends so, without running and without a response.
pub(super) fn of_source((status, reason): Ending) -> Decision {
    Decision::OfSource { status, reason, reply: None }
}
