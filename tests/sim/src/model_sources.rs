//! Ordered sources in the serial model, as far as the simulated senders use them.

use std::collections::BTreeMap;

use assize_domain::SourceReason;
use assize_wire::event::Event;
use assize_wire::outcome::Status;
use assize_wire::source::{Command, Progress, SourceId};
use assize_wire::version::ENGINE;

/// Each source, with the body of its last event.
#[derive(Clone, Default)]
pub(crate) struct ModelSources(BTreeMap<SourceId, (Progress, Vec<u8>)>);

impl ModelSources {
    /// Takes the number of a carrier, or says why it is not the next.
    pub(crate) fn take_carried(&mut self, carrier: &Event<'_>, event: &Event<'_>) -> Option<(Status, u16)> {
        let ((id, sender), number) = (SourceId::in_key(carrier.key()), carrier.number()?);
        let (at, _) = self.0.entry(id).or_default();
        match event.number() {
            Some(_) => self.submit(event, number).map(|(status, reason, _)| (status, reason)),
            None if at.sender != sender => Some((Status::Invalid, SourceReason::OtherSender as u16)),
            None if number <= at.taken => Some((Status::Duplicate, 0)),
            None if number > at.taken + 1 => Some((Status::Invalid, SourceReason::Gap as u16)),
            None => {
                at.taken = number;
                None
            }
        }
    }

    /// Status, reason and response of an event of a source; none if it is to be evaluated.
    pub(crate) fn submit(&mut self, event: &Event<'_>, number: u64) -> Option<(Status, u16, Vec<u8>)> {
        let (id, sender) = SourceId::in_key(event.key());
        let (at, last_body) = self.0.entry(id).or_default();
        let command = (event.domain() == ENGINE).then(|| Command::parse(event.payload()).unwrap());
        let (status, reason) = match command {
            Some(Command::Open { replaces, .. }) if at.sender == sender || at.sender == replaces => {
                at.sender = sender;
                return Some((Status::Applied, 0, at.encode().into()));
            }
            Some(Command::Open { .. }) => {
                return Some((Status::Rejected, SourceReason::OtherSender as u16, at.encode().into()));
            }
            _ if at.sender != sender => (Status::Invalid, SourceReason::OtherSender as u16),
            _ if number == at.last && last_body != event.body() => (Status::Conflict, 0),
            _ if number <= at.taken => (Status::Duplicate, 0),
            _ if number > at.taken + 1 => (Status::Invalid, SourceReason::Gap as u16),
            Some(Command::Skip { through }) => {
                at.taken = through;
                (Status::Applied, 0)
            }
            Some(Command::Bad) => {
                at.taken = number;
                (Status::Rejected, SourceReason::Bad as u16)
            }
            Some(other) => panic!("no simulated sender sends {other:?}"),
            None => {
                (at.taken, at.last, *last_body) = (number, number, event.body().to_vec());
                return None;
            }
        };
        Some((status, reason, Vec::new()))
    }
}
