//! Keys, UUIDs, decimals and arrays of a domain that reaches; its scans and their pages; queries and their answers.

use std::sync::LazyLock;

use assize_domain::notation::Draw;
use assize_domain::reach::{IndexScan, Reach};
use assize_domain::{Domain, DomainId, Entities, Event, Notation, StreamTime};
use assize_test_support::rng::Rng;
use assize_typed::{Data, Decimal, Entity, Id, Logic, Reason, Text, Time, Tx, Typed, Uuid};
use assize_wire::EventKey;
use assize_wire::event::encode_event;
use assize_wire::message::{Consistency, Query, QueryAnswer};

use crate::{input, notation, written};

pub(crate) fn reach(parser: u8, data: &[u8]) -> Option<()> {
    let domain: &Typed<Books> = &DOMAIN;
    match parser % 8 {
        0 => notation::from_json(domain, data),
        1 => notation::from_bytes(domain, data),
        2 => notation::state(domain, data),
        3 => notation::name(domain, str::from_utf8(data).ok()?),
        4 => {
            // A scan that the notation writes is one that a core admits.
            let (equal, after, until, from) = serde_json::from_slice(data).ok()?;
            let scan = domain
                .scan(&IndexScan { index: "by".into(), equal, after, until, from, ..IndexScan::default() })
                .ok()?;
            assert!(admit(&query(&scan.bytes)).is_some());
            Some(())
        }
        5 => admit(data),
        6 => domain.page(data).map(drop),
        _ => QueryAnswer::parse(data).map(drop),
    }
}

/// No guard catches a panic of `scope`.
fn admit(data: &[u8]) -> Option<()> {
    let Query { event, .. } = Query::parse(data)?;
    DOMAIN.scope(event.payload());
    DOMAIN.entities(&event, &mut Entities::new()).ok()
}

fn query(payload: &[u8]) -> Vec<u8> {
    let event = written(|out| {
        encode_event(out, EventKey(0), StreamTime(0), DomainId(Books::ID), 1, payload).unwrap()
    });
    written(|out| {
        Query { consistency: Consistency::Local, event: Event::parse(&event).unwrap().0 }.encode(out)
    })
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let (mut rng, name) = (Rng::seeded(1), "line:1:a");
    let json = Draw { below: &mut |bound| rng.below(bound), entity: &mut || 1, now: StreamTime(1 << 60) }
        .event(&DOMAIN.schema().unwrap().events[..1]);
    let scan = DOMAIN
        .scan(&IndexScan { index: "by".into(), equal: vec![1.into(), "a".into()], ..IndexScan::default() })
        .unwrap();
    vec![
        input(0, &[json.to_string().as_bytes()]),
        input(1, &[&[1], &DOMAIN.event_from_json(&json).unwrap().bytes]),
        input(2, &[&DOMAIN.entity_from_text(name).unwrap().0.to_le_bytes(), &[4, 1, 0, 1, b'a'], &[0; 17]]),
        input(3, &[name.as_bytes()]),
        input(4, &[br#"[[1, "a"], ["1.50"], ["2", "2027-01-15T08:00:00Z"], []]"#]),
        input(5, &[&query(&scan.bytes)]),
    ]
}

static DOMAIN: LazyLock<Typed<Books>> = LazyLock::new(|| Typed::of_version(1).unwrap());

#[derive(Entity)]
#[entity(kind = 1, id = (shop: u16, code: Text<20>), partition = shop)]
#[index(by, equal(shop, note), order(price, at))]
struct Line {
    note: Text<8>,
    price: Decimal<2>,
    at: Time,
}

#[derive(Data)]
#[reach]
enum Books {
    Enter { line: Id<Line>, by: Uuid, price: Decimal<2>, sizes: [i8; 2], pair: (u8, Text<300>) },
}

#[derive(Reason)]
enum Never {}

impl Logic for Books {
    const NAME: &str = "books";
    type Response = Line;
    type Reason = Never;

    fn apply(self, _: &mut Tx<'_>) -> assize_typed::Result<Line, Never> {
        unreachable!("only the parsers are fuzzed")
    }
}
