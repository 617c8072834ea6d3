//! Ordered requests stay whole, events run at home, and a source's event may have a key.

use std::collections::BTreeSet;

use assize_client::{Sender, SenderTurn, SourceError};
use assize_wire::event::encode_event;
use assize_wire::message::Answers;
use assize_wire::outcome::Status;
use assize_wire::{EventKey, StreamTime};
use serde_json::{Value, json};

use super::{adjust, apply, cluster, count, start};
use crate::faces::ask_until;
use crate::load::{self, quantities_of};
use crate::memory::metric;
use crate::raw::{self, Raw};
use crate::site::{Settings, Site};

fn keyed(at: i64, mut event: Value) -> Value {
    event["key"] = json!(format!("sale-{at}"));
    event
}

#[test]
fn w8_x14_an_ordered_array_stays_whole_and_borrows_nothing() {
    let cluster = cluster(8, 4096);
    let mut running = start(&cluster);
    let engine = running.engine(cluster.leader());
    apply(engine, &count("sku:1:a", 0));
    let sales: Vec<Value> = (1..=200).map(|at| keyed(at, adjust("sku:1:a", 1))).collect();
    let first = apply(engine, &json!(sales));
    let first = first.as_array().unwrap();
    assert!(first.iter().map(|answer| answer["response"]["quantity"].as_u64().unwrap()).eq(1..=200));
    let slots: BTreeSet<Option<u64>> = first.iter().map(|answer| answer["slot"].as_u64()).collect();
    assert!(slots.len() <= 2, "{slots:?}");
    ask_until(engine, "/readyz", |_| metric(engine, "events_hosted_total") >= 201);
    assert_eq!(metric(engine, "stripes_borrowing_total"), 0);
    assert!(metric(engine, "stripes_asking_total") > 0);

    // Each retry goes to the shard of its key. The responses of a transaction lie in the outcomes of another core.
    let orders: Vec<Value> =
        (300..340).map(|at| keyed(at, json!({"all": vec![adjust("sku:1:a", 1); 20]}))).collect();
    let ordered = apply(engine, &json!(orders));
    for (event, first) in
        sales.iter().zip(first).step_by(7).chain(orders.iter().zip(ordered.as_array().unwrap()))
    {
        let again = apply(engine, event);
        assert_eq!(again["duplicate"], true);
        for field in ["slot", "shard", "index", "response", "responses"] {
            assert_eq!(again[field], first[field], "{field}");
        }
    }
    running.settle();
}

#[test]
fn w14_a_duplicate_says_whether_the_first_was_a_copy_of_it() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let mut client = engine.client();
    let (event, deadline) =
        (load::adjust(1, 1).with_key(EventKey(7)), client.stream_time().0 + 600_000_000_000);
    assert!(client.submit(&[event.clone().with_deadline(StreamTime(deadline))]).unwrap()[0].took_effect());
    let mut raw = Raw::welcomed(engine.address());
    let told = [0, 1, 1_000, 1_000_000].map(|later| {
        let mut bytes = Vec::new();
        encode_event(
            &mut bytes,
            EventKey(7),
            StreamTime(deadline + later),
            event.domain,
            event.version,
            &event.payload,
        )
        .unwrap();
        raw.send(&raw::submit(later + 1, 1, &bytes));
        let frame = raw.read().unwrap();
        let answer = Answers::parse(&frame.payload).unwrap().next().unwrap().unwrap();
        assert_eq!(answer.status, Status::Duplicate);
        answer.is_another_caller
    });
    assert_eq!(told, [false, true, true, true]);
    engine.stop();
}

#[test]
fn k34_k35_a_carrier_takes_its_number_only_if_its_event_ends() {
    let site = Site::new(Settings { cores: vec![vec![0, 2], vec![1]], ..Settings::small() });
    site.format(&["--warden-capacity", "4Ki", "--entity-capacity", "64"]);
    let engine = site.start();
    let mut client = engine.client();
    client.submit(&[load::adjust(1, 5).with_key(EventKey(1))]).unwrap();
    for round in 1..=20 {
        client.submit(&(0..50).map(|at| load::adjust(round * 50 + at, 1)).collect::<Vec<_>>()).unwrap();
    }
    let (mut link, deadline) = (client.source_link(), StreamTime(client.stream_time().0 + 600_000_000_000));
    let mut sender: Sender = link.sender("orders", 0).unwrap();
    link.flush(&mut [SenderTurn::of(&mut sender)]).unwrap();
    assert!(link.takes_carriers());
    let mut send = |events: &[(u64, u128, u64, i64)]| {
        for &(number, key, item, delta) in events {
            let event = load::adjust(item, delta);
            sender
                .push_carried(
                    number,
                    Some((EventKey(key), deadline)),
                    (event.domain, event.version),
                    &event.payload,
                )
                .unwrap();
        }
        let mut turns = [SenderTurn::of(&mut sender)];
        link.flush(&mut turns).unwrap();
        let mut statuses: Vec<Status> = turns[0].decided.iter().map(|answer| answer.status).collect();
        if let Some(SourceError::Refused { status, .. }) = turns[0].refused {
            statuses.push(status);
            sender.take_back();
        }
        statuses
    };
    assert_eq!(
        send(&[(1, 1, 1, 5), (2, 2, 1, 10), (3, 1, 1, 6), (4, 3, 1, 1)]),
        [Status::Duplicate, Status::Applied, Status::Conflict]
    );
    assert_eq!(send(&[(3, 4, 9999, 1), (4, 3, 1, 1)]), [Status::Full]);
    assert_eq!(send(&[(3, 4, 1, 100)]), [Status::Applied], "the number and the key are still free");
    assert_eq!(
        client.submit(&[load::adjust(1, 10).with_key(EventKey(2))]).unwrap()[0].status,
        Status::Duplicate
    );
    assert_eq!(quantities_of(&mut client, &[1]), [115]);
    engine.stop();
}
