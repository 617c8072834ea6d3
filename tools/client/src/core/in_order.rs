//! Events that take effect in their order where they share something.

use std::num::NonZeroU64;

use assize_domain::DomainRegistry;
use assize_wire::limits::STRIPE_EVENTS_MAX;
use assize_wire::transaction::events_in;
use assize_wire::{EventKey, ShardId};

use super::Core;
use crate::clock::Tick;
use crate::dependencies::Sequence;
use crate::error::ClientError;
use crate::event::{NewEvent, Ticket};
use crate::prepared::PreparedEvent;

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
        draw: impl FnMut() -> Result<EventKey, ClientError>,
    ) -> Result<Vec<Ticket>, ClientError> {
        self.enqueue_ordered(&mut Sequence::default(), events, domains, now, draw)
    }

    /// The same, and after the events that `sequence` has had before.
    ///
    /// # Errors
    /// As [`Core::enqueue_in_order`].
    ///
    /// # Panics
    /// Before the first welcome.
    pub fn enqueue_in_sequence(
        &mut self,
        sequence: &mut Sequence,
        events: &[NewEvent],
        domains: &DomainRegistry,
        now: Tick,
        draw: impl FnMut() -> Result<EventKey, ClientError>,
    ) -> Result<Vec<Ticket>, ClientError> {
        sequence.number = sequence.number.or_else(|| NonZeroU64::new(self.draw_id()));
        self.enqueue_ordered(sequence, events, domains, now, draw)
    }

    /// As [`Core::enqueue_in_order`], for events that may have been sent before.
    ///
    /// # Errors
    /// As [`Core::enqueue_in_order`].
    ///
    /// # Panics
    /// Before the first welcome.
    pub fn enqueue_prepared(
        &mut self,
        events: &[PreparedEvent],
        domains: &DomainRegistry,
        now: Tick,
        draw: impl FnMut() -> Result<EventKey, ClientError>,
    ) -> Result<Vec<Ticket>, ClientError> {
        let ttl_ns: u64 = self.welcome.as_ref().expect("an event before the first welcome").warden_ttl_ns;
        let dated: Vec<NewEvent> = events.iter().map(|event| event.dated(ttl_ns)).collect();
        let tickets: Vec<Ticket> = self.enqueue_in_order(&dated, domains, now, draw)?;
        for (Ticket(ticket), prepared) in tickets.iter().zip(events) {
            self.pending.events.get_mut(*ticket).expect("it was just taken in").since = Some(prepared.since);
        }
        Ok(tickets)
    }

    fn enqueue_ordered(
        &mut self,
        sequence: &mut Sequence,
        events: &[NewEvent],
        domains: &DomainRegistry,
        now: Tick,
        mut draw: impl FnMut() -> Result<EventKey, ClientError>,
    ) -> Result<Vec<Ticket>, ClientError> {
        check_lengths(events)?;
        let routing = self.routing.expect("an event before the first welcome");
        sequence.prune(self.pending.events.len(), |Ticket(ticket)| self.pending.is_open(ticket));
        let (is_broken, mut tickets) = (
            sequence.number.is_some_and(|number| self.pending.broken.contains(&number)),
            Vec::with_capacity(events.len()),
        );
        for block in events.chunks(DRAWN_KEYS_OF_ONE_SHARD) {
            let mut shard_of_block: Option<ShardId> = None;
            for event in block {
                let key = event.key.map_or_else(&mut draw, Ok)?;
                let mut pending = self.prepare(event, key, now).map_err(ClientError::Event)?;
                let ticket = Ticket(self.draw_id());
                pending.via = *shard_of_block.get_or_insert(pending.shard);
                let parsed = events_in(&pending.bytes).skip((pending.members > 0).into());
                let before = sequence.push(ticket, parsed, event.key, domains);
                if event.key.is_none() {
                    // Events of one shard ask no other.
                    let nearest = before.first().and_then(|nearest| self.pending.events.get(nearest.0));
                    let follows = nearest.filter(|nearest| !nearest.key_drawn).map(|nearest| nearest.shard);
                    let shard = follows.unwrap_or(pending.via);
                    let mut keys = (0..).map(|step| EventKey(key.0.wrapping_add(step << 64)));
                    let key = keys.find(|key| routing.shard_of_key(*key) == shard);
                    pending.rekey(key.expect("every shard owns keys"), shard);
                }
                (pending.stranded, pending.sequence) = (is_broken, sequence.number);
                self.take_in(ticket, pending, &before);
                tickets.push(ticket);
            }
        }
        Ok(tickets)
    }
}

/// One shard owns this many drawn keys in a row, and then chance picks another. Each change costs a round trip. Without
/// changes, a long request would fill one shard's table of keys and leave the others empty. A call that fits
/// one request is not split: after a `full` its rest would stay unsent, and end without an answer.
const DRAWN_KEYS_OF_ONE_SHARD: usize = STRIPE_EVENTS_MAX;

/// Whether all of them can be sent.
pub(crate) fn check_lengths(events: &[NewEvent]) -> Result<(), ClientError> {
    events.iter().try_for_each(NewEvent::check).map_err(ClientError::Event)
}
