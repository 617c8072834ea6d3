//! Pages whose names follow from the names of their owners.
#![allow(clippy::duplicated_attributes, reason = "several indexes name the same field")]

use std::collections::BTreeSet;

use assize_domain::reach::{Call, Draft, Loaded, Source};
use assize_domain::{Domain, Entities, EntityId, Event, Notation, StreamTime};
use assize_typed::*;
use assize_wire::event::encode_event;
use assize_wire::outcome::Status;
use assize_wire::{EngineVersion, EventKey, LogicVersion};
use serde_json::json;

use crate::reach::domains;
use crate::{newest, payload};

#[derive(Entity)]
#[entity(kind = 1, id = (fleet: u16, name: Label<20>), partition = fleet)]
struct Truck {}

/// It owns a plain tree, too.
#[derive(Entity)]
#[entity(kind = 2, id = (fleet: u16, name: Label<20>), partition = fleet)]
struct Driver {}

#[derive(Entity)]
#[entity(kind = 3, id = (fleet: u16, number: u64), partition = fleet)]
#[index(logbook, equal(truck), order(number), numbered)]
#[index(distances, equal(truck), order(distance), appends)]
#[index(shifts, equal(driver), order(distance), appends)]
#[index(longest, equal(driver), order(desc(distance)))]
struct Trip {
    truck: Id<Truck>,
    driver: Id<Driver>,
    distance: u32,
}

#[derive(Data)]
#[reach]
enum Fleet {
    Drive { trip: Id<Trip>, truck: Id<Truck>, driver: Id<Driver> },
}

#[derive(Reason)]
enum Never {}

impl Logic for Fleet {
    const NAME: &str = "fleet";
    type Response = ();
    type Reason = Never;

    fn apply(self, tx: &mut Tx) -> Result<(), Never> {
        let Fleet::Drive { trip, truck, driver } = self;
        tx.create(trip, Trip { truck, driver, distance: 5 }).map(drop)
    }
}

struct Nothing;

impl Source for Nothing {
    fn load(&self, _: EntityId, _: &mut Vec<u8>) -> Option<Loaded> {
        Some(Loaded { is_present: false, has_room: true, token: 0 })
    }
}

/// The pages that the first trip of this truck makes. Its driver is always the same.
fn pages_of_first_trip(truck: &str) -> BTreeSet<EntityId> {
    let domain = newest::<Fleet>();
    let payload = payload::<Fleet>(json!({"drive": {"trip": "513:1", "truck": truck, "driver": "513:kim"}}));
    let mut bytes = Vec::new();
    encode_event(&mut bytes, EventKey(1), StreamTime(1), domain.id(), payload.version, &payload.bytes)
        .unwrap();
    let (event, _) = Event::parse(&bytes).unwrap();
    let mut named = Entities::new();
    domain.entities(&event, &mut named).unwrap();
    let domains = domains::<Fleet>();
    let call = Call {
        caller: Default::default(),
        reach: domain.reach().unwrap(),
        homes: domains.homes(LogicVersion { domain: domain.id(), version: 1 }),
        event,
        key: event.key(),
        named: named.as_slice(),
        now: StreamTime(1),
        engine: EngineVersion::V9,
        source: &Nothing,
        response_bytes_max: 0,
    };
    let mut draft = Draft::default();
    let guard = |body: &mut dyn FnMut()| {
        body();
        true
    };
    assert_eq!(draft.run(&call, guard), Some((Status::Applied, 0)));
    draft.result().1.filter(|change| change.is_page).map(|change| change.entity).collect()
}

#[test]
fn a32_the_pages_beside_an_owner_are_those_that_its_entries_change() {
    let domain = newest::<Fleet>();
    let beside = domain.reach().unwrap().pages_beside();
    assert_eq!(beside.iter().filter(|page| page.is_tail).count(), 1, "{beside:?}");
    let of_others = pages_of_first_trip("513:other");
    for truck in ["513:old", "513:123e4567-e89b-12d3-a456-426614174000"] {
        let owner = domain.entity_from_text(&format!("truck:{truck}")).unwrap();
        let expected = BTreeSet::from_iter(beside.iter().map(|page| page.of(owner).unwrap()));
        assert_eq!(expected.len(), 2);
        assert_eq!(&pages_of_first_trip(truck) - &of_others, expected);
    }
    let driver = domain.entity_from_text("driver:513:kim").unwrap();
    assert!(beside.iter().all(|page| page.of(driver).is_none()));
}
