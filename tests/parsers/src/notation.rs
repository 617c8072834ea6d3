//! Domains in JSON and in bytes: the inventory with all its layouts, the telemetry, and a typed domain.

use std::sync::{Arc, LazyLock};

use assize_domain::notation::{Draw, ExactJson, moment};
use assize_domain::{
    DomainId, DomainRegistry, Entities, EntityId, Mention, Notation, Payload, StreamTime, Verdict,
};
use assize_inventory::{Named, ThirdEvent};
use assize_test_support::rng::Rng;
use assize_typed::{Data, Entity, Id, List, Logic, Reason, Text, Time, Tx, Typed};
use assize_wire::source::words;
use serde_json::{Value, json};

use crate::input;

pub(crate) fn notation(parser: u8, data: &[u8]) -> Option<()> {
    let notation = DOMAINS.notation(domain(parser % 3)).unwrap();
    match parser / 3 % 6 {
        0 => from_json(notation, data),
        1 => from_bytes(notation, data),
        2 => state(notation, data),
        3 => name(notation, str::from_utf8(data).ok()?),
        4 => third_layout(data),
        _ => {
            let time = moment::from_text(str::from_utf8(data).ok()?)?;
            assert_eq!(moment::from_text(&moment::to_text(time)), Some(time));
            Some(())
        }
    }
}

/// An event keeps its bytes on its way through JSON. No member of the request before it gets into it.
pub(crate) fn from_json(notation: &dyn Notation, text: &[u8]) -> Option<()> {
    let ExactJson(json) = serde_json::from_slice(text).ok()?;
    let spare = json!({"adjust": {"item": "sku:1:a", "delta": [1, 2], "reason": null}, "a": "b"});
    let reused = ExactJson::reusing(spare, &mut serde_json::Deserializer::from_slice(text));
    assert_eq!(reused.unwrap().0, json);
    let payload = notation.event_from_json(&json).ok()?;
    // The notation may write an event that the domain calls invalid.
    if let Some(again) = notation.event_to_json(payload.version, &payload.bytes) {
        assert_eq!(notation.event_from_json(&again), Ok(payload));
    }
    Some(())
}

/// The version and the payload. A replay of the JSON must submit the same bytes.
pub(crate) fn from_bytes(notation: &dyn Notation, data: &[u8]) -> Option<()> {
    let (&version, bytes) = data.split_first()?;
    let json = notation.event_to_json(version.into(), bytes)?;
    assert_eq!(
        notation.event_from_json(&json),
        Ok(Payload { version: version.into(), bytes: bytes.to_vec() }),
        "{json}"
    );
    Some(())
}

/// An id, and bytes that stand for its state and for a response. Every name that is shown leads back to the id.
pub(crate) fn state(notation: &dyn Notation, data: &[u8]) -> Option<()> {
    let ([low, high], bytes) = words(data)?;
    let id = EntityId(u128::from(high) << 64 | u128::from(low));
    assert_eq!(notation.entity_from_text(&notation.entity_to_text(id)), Ok(id));
    let _ = (notation.state_to_json(id, bytes), notation.owner(id, bytes), notation.inspected(bytes));
    for verdict in [Verdict::Applied, Verdict::Rejected(low as u16)] {
        let _ = notation.response_to_json(verdict, None, bytes);
    }
    for mention in [Mention::State(bytes), Mention::Response(bytes)] {
        let name = notation.name_in(id, mention);
        assert!(
            name.is_none_or(|name| notation.entity_from_text(&name).ok().is_none_or(|named| named == id))
        );
    }
    Some(())
}

pub(crate) fn name(notation: &dyn Notation, text: &str) -> Option<()> {
    let id = notation.entity_from_text(text).ok()?;
    for name in notation.name_in(id, Mention::Text(text)).into_iter().chain([notation.entity_to_text(id)]) {
        assert_eq!(notation.entity_from_text(&name), Ok(id), "{name}");
    }
    Some(())
}

/// An event of the inventory has one encoding among all three layouts (O1).
fn third_layout(data: &[u8]) -> Option<()> {
    let ((&version, bytes), mut entities) = (data.split_first()?, Entities::new());
    let event = ThirdEvent::parse(version.into(), bytes, &mut entities).ok()?;
    let names: Vec<Named<'_>> = event.named(entities.as_slice()).collect();
    assert_eq!(event.action.payload(&names), Payload { version: version.into(), bytes: bytes.to_vec() });
    Some(())
}

pub(crate) static DOMAINS: LazyLock<Arc<DomainRegistry>> = LazyLock::new(|| {
    let mut domains = assize_client::bundled_domains();
    domains.register(Typed::<Post>::of_version(1).unwrap()).unwrap();
    Arc::new(domains)
});

fn domain(number: u8) -> DomainId {
    DOMAINS.named(NAMES[usize::from(number)]).unwrap()
}

/// Valid events of each kind, each with the place of its domain in [`NAMES`].
pub(crate) fn events() -> Vec<(u8, Value, Payload)> {
    let (mut events, mut choices, mut entities) = (Vec::new(), Rng::seeded(1), Rng::seeded(2));
    let (below, entity) = (&mut |bound| choices.below(bound), &mut || entities.below(1000));
    let mut draw = Draw { below, entity, now: StreamTime(1 << 60) };
    for number in 0..3 {
        let notation = DOMAINS.notation(domain(number)).unwrap();
        for kind in notation.schema().unwrap().events.chunks(1) {
            let drawn = draw.event(kind);
            let named = drawn.to_string().replace("\"item:", "\"sku:a").replace("\"reservation:", "\"hold:a");
            for json in [drawn, serde_json::from_str(&named).unwrap()] {
                let payload = notation.event_from_json(&json).ok();
                let valid = payload
                    .filter(|payload| notation.event_to_json(payload.version, &payload.bytes).is_some());
                events.extend(valid.map(|payload| (number, json, payload)));
            }
        }
    }
    events.dedup();
    events
}

pub(crate) fn payloads() -> Vec<Vec<u8>> {
    events().into_iter().map(|(_, _, payload)| payload.bytes).collect()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = vec![input(15, &[moment::to_text(1 << 60).as_bytes()])];
    for (number, json, Payload { version, bytes }) in events() {
        seeds.push(input(number, &[json.to_string().as_bytes()]));
        seeds.push(input(3 + number, &[&[version as u8], &bytes]));
        seeds.extend((number == 0).then(|| input(12, &[&[version as u8], &bytes])));
    }
    let long = "parcel:a-name-that-is-too-long-for-an-id";
    for (number, name) in [(0, "sku:a:b"), (0, "hold:a"), (0, "item:1:2"), (2, "van:7"), (2, long)] {
        let id = DOMAINS.notation(domain(number)).unwrap().entity_from_text(name).unwrap();
        let text = name.split_once(':').unwrap().1;
        seeds.push(input(6 + number, &[&id.0.to_le_bytes(), &[text.len() as u8], text.as_bytes(), &[0; 32]]));
        seeds.push(input(9 + number, &[name.as_bytes()]));
    }
    seeds
}

pub(crate) const NAMES: [&str; 3] = ["inventory", "telemetry", "post"];

#[derive(Entity)]
#[entity(kind = 1, id = Text<40>)]
struct Parcel {
    van: Option<Id<Van>>,
    note: Text<12>,
}

#[derive(Entity)]
#[entity(kind = 2, id = u64)]
struct Van {
    stops: List<Time, 3>,
}

#[derive(Data)]
struct Size {
    grams: u128,
    degrees: i16,
}

/// It has every kind of member.
#[derive(Data)]
enum Post {
    Label { parcel: Id<Parcel>, note: Text<12>, size: Option<Size>, is_urgent: bool },
    Load { van: Id<Van>, parcels: List<Id<Parcel>, 3>, at: Time, cost: i64 },
}

#[derive(Reason)]
enum Never {}

impl Logic for Post {
    const NAME: &str = "post";
    type Response = Van;
    type Reason = Never;

    fn apply(self, _: &mut Tx<'_>) -> assize_typed::Result<Van, Never> {
        unreachable!("only the notation is fuzzed")
    }
}
