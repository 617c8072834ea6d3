//! Which events must take effect one after the other: those that share an entity or a key. The others are free, so that
//! independent events cost nothing but the look-up.

use std::num::NonZeroU64;
use std::panic::{AssertUnwindSafe, catch_unwind};

use assize_domain::{Domain, DomainRegistry, Entities};
use assize_wire::event::Event;
use assize_wire::{DomainId, EntityId, EventKey};
use smallvec::SmallVec;

use crate::event::Ticket;
use crate::unfinished::Map;

/// The domains that come with the engine.
#[cfg(feature = "bundled-domains")]
#[must_use]
pub fn bundled_domains() -> DomainRegistry {
    use assize_inventory::{FourthInventory, InventoryDomain, SecondInventory, ThirdInventory};
    use assize_telemetry::{SecondTelemetry, TelemetryDomain, ThirdTelemetry};

    let mut domains = DomainRegistry::new();
    let registered = domains
        .register(InventoryDomain)
        .and_then(|()| domains.register(SecondInventory))
        .and_then(|()| domains.register_default(ThirdInventory))
        .and_then(|()| domains.register_default(FourthInventory))
        .and_then(|()| domains.register(TelemetryDomain))
        .and_then(|()| domains.register_default(SecondTelemetry))
        .and_then(|()| domains.register_default(ThirdTelemetry));
    if let Err(error) = registered {
        panic!("the bundled domains go together: {error}");
    }
    domains
}

/// Events that keep their order where they share something, also across calls: see
/// [`Client::enqueue_in_sequence`](crate::Client::enqueue_in_sequence). It belongs to one client.
#[derive(Debug, Default)]
pub struct Sequence {
    /// For each entity and each key the last event that has it, of those since `wall`. Apart, the few entities stay in
    /// the cache while the keys pass.
    last_of_entity: Map<(DomainId, EntityId), Ticket>,
    last_of_key: Map<EventKey, Ticket>,
    /// The last event of which nobody knows what it touches: it comes after all before it and before all after it.
    wall: Option<Ticket>,
    since_wall: Vec<Ticket>,
    /// What the client knows it by, unless it ends with one call.
    pub(super) number: Option<NonZeroU64>,
    is_total: bool,
    /// Scratch of one event.
    touched: Vec<(DomainId, EntityId)>,
    entities: Entities,
}

impl Sequence {
    /// One in which each event comes after the one before it, whatever they share. That costs the client least where
    /// long stretches of keys belong to one shard, and a round trip for each change of shard or deadline.
    #[must_use]
    pub fn total() -> Sequence {
        Sequence { is_total: true, ..Sequence::default() }
    }

    /// Adds the next event, with its key if the caller chose that. Returns the events after which it must come, the
    /// nearest first. Each of them comes after the earlier ones that it shares something with. Several `events` are one
    /// transaction, which touches all that they do.
    pub(super) fn push<'e>(
        &mut self,
        ticket: Ticket,
        mut events: impl Iterator<Item = Event<'e>>,
        key: Option<EventKey>,
        domains: &DomainRegistry,
    ) -> SmallVec<[Ticket; 2]> {
        let (mut before, wall) = (SmallVec::<[Ticket; 2]>::new(), self.wall);
        self.touched.clear();
        if !self.is_total && events.all(|event| self.find_entities(&event, domains)) {
            before.extend(key.and_then(|key| self.last_of_key.insert(key, ticket)));
            for entity in &self.touched {
                before.extend(self.last_of_entity.insert(*entity, ticket).filter(|last| *last != ticket));
            }
            self.since_wall.push(ticket);
        } else {
            before.extend(self.since_wall.drain(..));
            self.wall = Some(ticket);
            self.last_of_entity.clear();
            self.last_of_key.clear();
        }
        if before.is_empty() {
            before.extend(wall);
        }
        before.sort_unstable_by(|one, other| other.cmp(one));
        before.dedup();
        before
    }

    /// Forgets events that are done with, once they outnumber the `open` ones.
    pub(super) fn prune(&mut self, open: usize, is_open: impl Fn(Ticket) -> bool) {
        if self.since_wall.len() > 2 * open + 4096 {
            self.since_wall.retain(|ticket| is_open(*ticket));
            self.last_of_entity.retain(|_, ticket| is_open(*ticket));
            self.last_of_key.retain(|_, ticket| is_open(*ticket));
        }
    }

    /// Lists what an event touches, by every version of its domain's logic that reads it, since any may be in force.
    /// False if nobody here knows.
    fn find_entities(&mut self, event: &Event<'_>, domains: &DomainRegistry) -> bool {
        let mut known = false;
        for domain in
            domains.iter().filter(|known| known.id() == event.domain() && known.reads(event.version()))
        {
            known = true;
            let Some(entities) = entities_of(domain, event, &mut self.entities) else { return false };
            let before: usize = self.touched.len();
            for name in entities.iter().map(|entity| (event.domain(), *entity)) {
                // Versions mostly name the same. Any other repetition only costs a look-up.
                if !self.touched[before.saturating_sub(entities.len())..before].contains(&name) {
                    self.touched.push(name);
                }
            }
        }
        known
    }
}

/// None if the domain fails on it. An event that it cannot read touches nothing.
fn entities_of<'e>(
    domain: &dyn Domain,
    event: &Event<'_>,
    entities: &'e mut Entities,
) -> Option<&'e [EntityId]> {
    entities.clear();
    let read = catch_unwind(AssertUnwindSafe(|| domain.entities(event, entities))).ok()?;
    // This shows a wide event's entities. An invalid event waits for those that it has.
    let _ = entities.is_valid_for(domain);
    Some(if read.is_ok() { entities.as_slice() } else { &[] })
}

#[cfg(test)]
mod tests {
    use assize_inventory::{INVENTORY, InventoryEvent, VERSION, item_id};
    use assize_wire::StreamTime;
    use assize_wire::event::encode_event;

    use super::*;
    use crate::event::NewEvent;

    fn adjust(sku: u64) -> NewEvent {
        let mut payload = Vec::new();
        InventoryEvent::Adjust { item: item_id(1, sku), delta: 1, reason: 0 }.encode_payload(&mut payload);
        NewEvent::new(INVENTORY, VERSION, payload)
    }

    /// For each event those after which it comes.
    fn order(events: &[NewEvent]) -> Vec<Vec<u64>> {
        let domains = bundled_domains();
        let mut sequence = Sequence::default();
        let next = |(at, event): (usize, &NewEvent)| {
            let mut bytes = Vec::new();
            encode_event(&mut bytes, EventKey(0), StreamTime(0), event.domain, event.version, &event.payload)
                .unwrap();
            let before = sequence.push(
                Ticket(at as u64),
                assize_wire::transaction::events_in(&bytes),
                event.key,
                &domains,
            );
            before.into_iter().map(|ticket| ticket.0).collect()
        };
        events.iter().enumerate().map(next).collect()
    }

    /// OrderWithinARequest
    #[test]
    fn an_event_comes_after_the_last_one_that_shares_an_entity_or_its_key() {
        let keyed = |sku| adjust(sku).with_key(EventKey(9));
        let events = [adjust(1), adjust(2), adjust(1), keyed(3), keyed(4), adjust(3), adjust(1)];
        assert_eq!(order(&events), [vec![], vec![], vec![0], vec![], vec![3], vec![3], vec![2]]);
    }

    /// OrderWithinARequest
    #[test]
    fn what_nobody_knows_comes_after_all_before_it_and_before_all_after_it() {
        let unknown = NewEvent::new(DomainId(77), 1, vec![1]);
        let events = [adjust(1), adjust(2), unknown.clone(), adjust(1), adjust(2), unknown.clone(), unknown];
        let expected: [Vec<u64>; 7] = [vec![], vec![], vec![1, 0], vec![2], vec![2], vec![4, 3], vec![5]];
        assert_eq!(order(&events), expected);
    }

    /// OrderWithinARequest: the cluster may have a newer logic than the client.
    #[test]
    fn an_event_of_an_unknown_layout_may_touch_anything() {
        let newer = NewEvent::new(INVENTORY, 99, vec![1]);
        assert_eq!(order(&[adjust(1), newer, adjust(2)]), [vec![], vec![0], vec![1]]);
    }

    #[test]
    fn an_event_that_its_domain_cannot_read_touches_only_its_key() {
        let unreadable = NewEvent::new(INVENTORY, VERSION, vec![255; 3]);
        assert_eq!(order(&[adjust(1), unreadable, adjust(1)]), [vec![], vec![], vec![0]]);
    }
}
