//! Which events of one request must take effect one after the other: those that share an entity or a key. The others
//! are free, so that independent events cost nothing but the look-up.

use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use assize_domain::{Domain, DomainRegistry, Entities};
use assize_inventory::{InventoryDomain, SecondInventory};
use assize_telemetry::TelemetryDomain;
use assize_wire::event::{Event, EventError, encode_event};
use assize_wire::{DomainId, EntityId, EventKey, StreamTime};

use crate::event::{NewEvent, Ticket};

/// The domains that come with the engine.
#[must_use]
pub fn bundled_domains() -> DomainRegistry {
    let mut domains = DomainRegistry::new();
    let registered = domains
        .register(InventoryDomain)
        .and_then(|()| domains.register(SecondInventory))
        .and_then(|()| domains.register(TelemetryDomain));
    if let Err(error) = registered {
        panic!("the bundled domains go together: {error}");
    }
    domains
}

/// The events of one request so far.
pub(super) struct Sequence<'a> {
    domains: &'a DomainRegistry,
    /// For each thing the last event that touches it, of those since `wall`.
    last: HashMap<Thing, Ticket>,
    /// The last event of which nobody knows what it touches: it comes after all before it and before all after it.
    wall: Option<Ticket>,
    since_wall: Vec<Ticket>,
    entities: Entities,
    bytes: Vec<u8>,
}

/// What two events can have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Thing {
    Key(EventKey),
    Entity(DomainId, EntityId),
}

/// What an event touches.
pub(super) enum Touched {
    These(Vec<Thing>),
    Anything,
}

impl<'a> Sequence<'a> {
    pub(super) fn new(domains: &'a DomainRegistry) -> Sequence<'a> {
        Sequence {
            domains,
            last: HashMap::new(),
            wall: None,
            since_wall: Vec::new(),
            entities: Entities::new(),
            bytes: Vec::new(),
        }
    }

    /// What an event touches, by every version of its domain's logic, since any may be in force.
    pub(super) fn touched(&mut self, event: &NewEvent) -> Result<Touched, EventError> {
        self.bytes.clear();
        let key = event.key.unwrap_or(EventKey(0));
        encode_event(&mut self.bytes, key, StreamTime(0), event.domain, event.version, &event.payload)?;
        let (parsed, _) = Event::parse(&self.bytes)?;
        let mut things: Vec<Thing> = event.key.map(Thing::Key).into_iter().collect();
        let mut known = false;
        for domain in self.domains.iter().filter(|domain| domain.id() == event.domain) {
            known = true;
            let Some(entities) = entities_of(domain, &parsed, &mut self.entities) else {
                return Ok(Touched::Anything);
            };
            things.extend(entities.iter().map(|entity| Thing::Entity(event.domain, *entity)));
        }
        Ok(if known { Touched::These(things) } else { Touched::Anything })
    }

    /// The events after which one must come that touches this, the nearest first. Each of them comes after the earlier
    /// ones that it shares something with.
    pub(super) fn before(&self, touched: &Touched) -> Vec<Ticket> {
        let mut before: Vec<Ticket> = match touched {
            Touched::These(things) => {
                things.iter().filter_map(|thing| self.last.get(thing)).copied().collect()
            }
            Touched::Anything => self.since_wall.clone(),
        };
        if before.is_empty() {
            before.extend(self.wall);
        }
        before.sort_unstable_by(|one, other| other.cmp(one));
        before.dedup();
        before
    }

    /// The next event of the request, and what it touches.
    pub(super) fn push(&mut self, ticket: Ticket, touched: Touched) {
        match touched {
            Touched::These(things) => {
                self.since_wall.push(ticket);
                self.last.extend(things.into_iter().map(|thing| (thing, ticket)));
            }
            Touched::Anything => {
                self.wall = Some(ticket);
                self.since_wall.clear();
                self.last.clear();
            }
        }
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
    Some(if read.is_ok() { entities.as_slice() } else { &[] })
}

#[cfg(test)]
mod tests {
    use assize_inventory::{INVENTORY, InventoryEvent, VERSION, item_id};

    use super::*;

    fn adjust(sku: u64) -> NewEvent {
        let mut payload = Vec::new();
        InventoryEvent::Adjust { item: item_id(1, sku), delta: 1, reason: 0 }.encode_payload(&mut payload);
        NewEvent::new(INVENTORY, VERSION, payload)
    }

    /// For each event those after which it comes.
    fn order(events: &[NewEvent]) -> Vec<Vec<u64>> {
        let domains = bundled_domains();
        let mut sequence = Sequence::new(&domains);
        let next = |(at, event): (usize, &NewEvent)| {
            let touched = sequence.touched(event).expect("it fits");
            let before = sequence.before(&touched);
            sequence.push(Ticket(at as u64), touched);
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

    #[test]
    fn an_event_that_its_domain_cannot_read_touches_only_its_key() {
        let unreadable = NewEvent::new(INVENTORY, VERSION, vec![255; 3]);
        assert_eq!(order(&[adjust(1), unreadable, adjust(1)]), [vec![], vec![], vec![0]]);
    }
}
