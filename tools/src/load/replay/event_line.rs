//! One event of a file, in the bytes that a client submits, with its time, its key and what is expected of it.

use assize_domain::{DomainRegistry, Entities, Payload};
use assize_wire::event::{Event, encode_event};
use assize_wire::{DomainId, EntityId, EventKey, StreamTime};

use super::expected::Expected;
use crate::events::{GivenEvent, Run};

/// A line, read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// Its number in the file, from 1.
    pub number: u64,
    /// When it is sent, in nanoseconds since the file begins.
    pub at_ns: u64,
    /// Its key, in the file's words or in those of a run that was named; none of a run that nobody has named before.
    pub key_text: Option<String>,
    /// The key.
    pub key: EventKey,
    /// Until when it may be evaluated, if the file says it.
    pub deadline: Option<StreamTime>,
    /// The domain that evaluates it.
    pub domain: DomainId,
    /// The version of the domain's event layout.
    pub version: u16,
    /// The domain's own bytes.
    pub payload: Vec<u8>,
    /// What it touches.
    pub entities: Vec<EntityId>,
    /// What is expected to become of it.
    pub expected: Option<Expected>,
}

impl Line {
    /// An event of a file under this key; the error says what is wrong, and what is accepted.
    pub(super) fn of(
        given: &GivenEvent,
        key_text: String,
        run: &Run,
        domains: &DomainRegistry,
    ) -> Result<Line, String> {
        let key = EventKey::of_text(&key_text);
        let is_known = given.key.is_some() || !run.is_drawn();
        let (domain, Payload { version, bytes }) = given.encode(domains)?;
        let mut line = Line {
            number: given.line,
            at_ns: (given.at_ms.unwrap_or_default() * NS_PER_MS).round() as u64,
            key_text: is_known.then_some(key_text),
            key,
            deadline: given.deadline_ns.map(StreamTime),
            domain,
            version,
            payload: bytes,
            entities: Vec::new(),
            expected: Expected::parse(given.expect.as_deref(), given.reason)?,
        };
        line.entities = line.touched(domains)?;
        Ok(line)
    }

    /// Appends the event as a client submits it, until this deadline if it has none of its own. It was found to fit
    /// when it was read.
    pub(super) fn encode(&self, deadline: StreamTime, out: &mut Vec<u8>) {
        let deadline = self.deadline.unwrap_or(deadline);
        encode_event(out, self.key, deadline, self.domain, self.version, &self.payload)
            .expect("it was encoded when it was read");
    }

    /// What it touches; nothing if its domain cannot read it, which the engine's answer will say.
    fn touched(&self, domains: &DomainRegistry) -> Result<Vec<EntityId>, String> {
        let mut bytes = Vec::new();
        encode_event(&mut bytes, self.key, StreamTime(0), self.domain, self.version, &self.payload)
            .map_err(|error| format!("\"event\": {error}"))?;
        let (event, _) = Event::parse(&bytes).expect("it was encoded here");
        let mut reading =
            domains.iter().filter(|known| known.id() == self.domain && known.reads(self.version));
        let mut entities = Entities::new();
        let read = reading.next().is_some_and(|domain| {
            domain.entities(&event, &mut entities).is_ok() && entities.is_valid_for(domain)
        });
        Ok(if read { entities.as_slice().to_vec() } else { Vec::new() })
    }
}

const NS_PER_MS: f64 = 1e6;
