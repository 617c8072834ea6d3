//! An event of the log with what came of it. A transaction counts as one.

use std::io::{self, Read, Write};
use std::iter;

use assize_domain::notation::moment;
use assize_domain::{DomainRegistry, Event};
use assize_shards::Published;
use assize_tools::events::Origin;
use assize_wire::outcome::Outcome;
use assize_wire::routing::Routing;
use assize_wire::source::{SourceId, carried, words};
use assize_wire::stripe::Stripe;
use assize_wire::submitters::{self, Submitter};
use assize_wire::transaction::{Summary, events_in};
use assize_wire::version::ENGINE;
use assize_wire::{EventKey, Position, ShardId, Slot, StreamTime};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Logged {
    pub(super) position: Position,
    pub(super) time: StreamTime,
    pub(super) by: Submitter,
    /// The bytes of the event, or those of a head and its members.
    pub(super) events: Vec<u8>,
    /// The bytes of an outcome for each of them. An event that an undo adds has none.
    pub(super) outcomes: Vec<u8>,
}

impl Logged {
    /// Those of a stripe, in their order.
    pub(super) fn all_in(stripe: &Stripe<'_>, published: &Published) -> Vec<Logged> {
        let events = stripe.events().map_while(Result::ok).zip(submitters::each(stripe.submitters));
        let mut all: Vec<Logged> = Vec::new();
        let mut members_left: u16 = 0;
        for (outcome, (event, by)) in published.outcomes.iter().zip(events) {
            if members_left > 0 {
                members_left -= 1;
            } else {
                members_left = Summary::of(&outcome).map_or(0, |summary| summary.count);
                let position =
                    Position { slot: published.slot, shard: published.shard, index: outcome.index };
                all.push(Logged {
                    position,
                    time: published.time,
                    by,
                    events: Vec::new(),
                    outcomes: Vec::new(),
                });
            }
            let last: &mut Logged = all.last_mut().expect("a head comes before its members");
            last.events.extend_from_slice(event.bytes());
            outcome.encode(&mut last.outcomes);
        }
        all
    }

    /// The event as the stripe has it, which may be a head or a carrier.
    pub(super) fn head(&self) -> Event<'_> {
        events_in(&self.events).next().expect("it has an event")
    }

    /// Its own key, also within a carrier.
    pub(super) fn key(&self) -> EventKey {
        carried(&self.head()).unwrap_or(self.head()).key()
    }

    /// What its domains evaluate: the event itself, or the members of its transaction.
    pub(super) fn members(&self) -> impl Iterator<Item = Event<'_>> {
        let events = events_in(&self.events).filter(|event| !event.is_head());
        events.map(|event| carried(&event).unwrap_or(event))
    }

    /// Whether it stores or removes a part of a module.
    pub(super) fn is_of_catalog(&self, domains: &DomainRegistry) -> bool {
        self.members().any(|event| domains.is_catalog(event.domain()))
    }

    /// Whether a sweep has sent it.
    pub(super) fn is_of_sweep(&self) -> bool {
        let head: Event<'_> = self.head();
        head.number().is_some() && SourceId::in_key(head.key()).0.is_of_sweep()
    }

    /// Whether it is the engine's own, so that nobody may send it again or undo it.
    pub(super) fn is_of_engine(&self, domains: &DomainRegistry) -> bool {
        self.is_of_catalog(domains) || self.members().any(|event| event.domain() == ENGINE)
    }

    /// The outcome of the event, or that of the head and then those of its members.
    pub(super) fn outcomes(&self) -> impl Iterator<Item = Outcome<'_>> {
        let mut rest: &[u8] = &self.outcomes;
        iter::from_fn(move || {
            let (outcome, after) = Outcome::parse(rest).ok()?;
            rest = after;
            Some(outcome)
        })
    }

    /// The outcome of each of its [members](Logged::members).
    pub(super) fn outcomes_of_members(&self) -> impl Iterator<Item = Outcome<'_>> {
        self.outcomes().skip(self.head().is_head().into())
    }

    /// As a line of a file of events.
    pub(super) fn line(&self, routing: Routing, domains: &DomainRegistry) -> Value {
        let mut members: Vec<Value> = self.members().map(|member| given(&member, domains)).collect();
        let mut line: Value = if self.head().is_head() { json!({"all": members}) } else { members.remove(0) };
        let origin = Origin {
            position: self.position,
            responses: Some(self.outcomes_of_members().map(|outcome| outcome.response.to_vec()).collect()),
            is_timer: routing.is_timer_key(self.key()),
        };
        line["key"] = format!("{}{}", assize_api::HASHED_KEY, self.key()).into();
        line["origin"] = origin.to_json();
        line["origin"]["time"] = moment::to_text(self.time.0).into();
        line["origin"]["by"] = self.by.name().into();
        line
    }

    /// Appends it to a file that only this process reads.
    pub(super) fn write(&self, out: &mut impl Write) -> io::Result<()> {
        let name: &str = self.by.name().unwrap_or_default();
        let numbers: [u64; NUMBERS] = [
            self.position.slot.0,
            self.position.shard.0.into(),
            self.position.index.into(),
            self.time.0,
            self.by.private_keys.into(),
            name.len() as u64,
            self.events.len() as u64,
            self.outcomes.len() as u64,
        ];
        for part in
            [numbers.map(u64::to_le_bytes).as_flattened(), name.as_bytes(), &self.events, &self.outcomes]
        {
            out.write_all(part)?;
        }
        Ok(())
    }

    /// Reads what [`Logged::write`] wrote.
    pub(super) fn read(input: &mut impl Read) -> io::Result<Logged> {
        let mut take = |length: u64| {
            let mut bytes: Vec<u8> = vec![0; length as usize];
            input.read_exact(&mut bytes).map(|()| bytes)
        };
        let numbers: Vec<u8> = take(8 * NUMBERS as u64)?;
        let ([slot, shard, index, time, has_private_keys, name_bytes, event_bytes, outcome_bytes], _) =
            words(&numbers).expect("so many were read");
        let name: Vec<u8> = take(name_bytes)?;
        let by: Submitter =
            str::from_utf8(&name).ok().and_then(Submitter::named).ok_or(io::ErrorKind::InvalidData)?;
        Ok(Logged {
            position: Position { slot: Slot(slot), shard: ShardId(shard as u16), index: index as u32 },
            time: StreamTime(time),
            by: by.with_private_keys(has_private_keys == 1),
            events: take(event_bytes)?,
            outcomes: take(outcome_bytes)?,
        })
    }
}

/// An event in its domain's words, if those give the same bytes again. Else a caller's retry would be a conflict.
fn given(event: &Event<'_>, domains: &DomainRegistry) -> Value {
    let domain: Value =
        domains.newest_of(event.domain()).map_or(event.domain().0.into(), |domain| domain.name().into());
    let words: Option<Value> =
        domains.notation(event.domain()).and_then(|it| it.event_to_json(event.version(), event.payload()));
    match words.as_ref().and_then(|words| domains.event_from_json(event.domain(), words)?.ok()) {
        Some(again) if (again.version, &again.bytes[..]) == (event.version(), event.payload()) => {
            json!({"domain": domain, "event": words})
        }
        _ => {
            json!({"domain": domain, "version": event.version(), "payload": STANDARD.encode(event.payload())})
        }
    }
}

const NUMBERS: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn y20_an_event_keeps_its_place_its_time_and_its_submitter_in_the_file() {
        let logged = Logged {
            position: Position { slot: Slot(812), shard: ShardId(1), index: 3 },
            time: StreamTime(77),
            by: Submitter::named("till-7").expect("a name").with_private_keys(true),
            events: vec![1, 2, 3],
            outcomes: vec![4, 5],
        };
        let mut file: Vec<u8> = Vec::new();
        logged.write(&mut file).expect("memory takes it");
        assert_eq!(Logged::read(&mut &file[..]).expect("it is whole"), logged);
    }
}
