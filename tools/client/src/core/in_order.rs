//! Requests whose events take effect in their order where they share something.

use assize_domain::DomainRegistry;
use assize_wire::EventKey;
use assize_wire::event::EventError;
use assize_wire::limits::EVENT_PAYLOAD_BYTES_MAX;

use super::Core;
use crate::clock::Tick;
use crate::dependencies::Sequence;
use crate::error::ClientError;
use crate::event::{NewEvent, Ticket};

impl Core {
    /// Takes the events of one request in. Those that share an entity, as `domains` say, or a key take effect in their
    /// order. `draw` gives the keys that the caller did not choose.
    ///
    /// # Errors
    /// [`ClientError::Event`], before anything is taken in, or what `draw` says.
    ///
    /// # Panics
    /// Before the first welcome.
    pub fn enqueue_in_order(
        &mut self,
        events: &[NewEvent],
        domains: &DomainRegistry,
        now: Tick,
        mut draw: impl FnMut() -> Result<EventKey, ClientError>,
    ) -> Result<Vec<Ticket>, ClientError> {
        check_lengths(events)?;
        let (mut sequence, mut tickets) = (Sequence::new(domains), Vec::with_capacity(events.len()));
        for event in events {
            let touched = sequence.touched(event).map_err(ClientError::Event)?;
            let before = sequence.before(&touched);
            let mut key = event.key.map_or_else(&mut draw, Ok)?;
            // Drawn so that one shard owns it and the key of the event before it: both can go in one request.
            let nearest = before.first().and_then(|nearest| self.pending.events.get(&nearest.0));
            let shard = nearest.map(|nearest| nearest.shard).filter(|_| event.key.is_none());
            while shard.is_some_and(|shard| self.routing.is_some_and(|to| to.shard_of_key(key) != shard)) {
                key = draw()?;
            }
            let ticket = self.enqueue_after(event, key, &before, now).map_err(ClientError::Event)?;
            sequence.push(ticket, touched);
            tickets.push(ticket);
        }
        Ok(tickets)
    }
}

/// Whether all of them can be sent.
pub(crate) fn check_lengths(events: &[NewEvent]) -> Result<(), ClientError> {
    match events.iter().map(|event| event.payload.len()).find(|bytes| *bytes > EVENT_PAYLOAD_BYTES_MAX) {
        Some(bytes) => Err(ClientError::Event(EventError::PayloadTooLong { bytes })),
        None => Ok(()),
    }
}
