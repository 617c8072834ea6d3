//! Scans in a flood and through the log, and arrays whose events have their own deadlines.

use std::collections::BTreeSet;
use std::io::Write;

use assize_client::{IndexScan, NewEvent};
use assize_domain::Domain;
use assize_inventory::INVENTORY;
use assize_typed::Typed;
use assize_wire::event::{Event, encode_event};
use assize_wire::frame::FrameKind;
use assize_wire::message::{Consistency, EntityRef, Query, Read};
use assize_wire::{EntityId, EventKey, StreamTime};
use serde_json::json;

use super::apply;
use super::reach::{ledger, leg, open_accounts, put, query, single, uuid};
use crate::engine::Engine;
use crate::healing::limits::rise;
use crate::raw::{Raw, frame};
use crate::site::{Settings, Site};

/// Makes so many transfers, and returns a scan of so many lines of the payer's statement.
fn statement(engine: &Engine, transfers: u64, limit: u16) -> NewEvent {
    open_accounts(engine);
    apply(engine, &(1..=transfers).map(|number| ledger(json!({"transfer": leg(number, None)}))).collect());
    let scan =
        IndexScan { index: "statement".into(), equal: vec![uuid(1).into()], limit, ..IndexScan::default() };
    let domain = Typed::<ledger::Ledger>::of_version(1).unwrap();
    let scan = domain.reach().unwrap().scan(&scan).unwrap();
    NewEvent::new(domain.id(), scan.version, scan.bytes)
}

#[test]
fn b26_twenty_thousand_scans_at_once_take_little_memory_and_keep_no_event_out() {
    let site = single();
    // All in memory, so that the scans are quick.
    site.more.take();
    let engine = site.start();
    let scan = statement(&engine, 600, 0);
    let mut event = Vec::new();
    encode_event(&mut event, EventKey(0), StreamTime(0), scan.domain, scan.version, &scan.payload).unwrap();
    let mut payload = Vec::new();
    Query { consistency: Consistency::Linearizable, event: Event::parse(&event).unwrap().0 }
        .encode(&mut payload);
    let frames: Vec<u8> = (0..20_000).flat_map(|request| frame(FrameKind::Read, request, &payload)).collect();

    let mut raw = Raw::welcomed(engine.address());
    let mut sending = raw.stream.try_clone().unwrap();
    let mib = rise(&engine, || {
        std::thread::scope(|scope| {
            scope.spawn(move || sending.write_all(&frames));
            for number in 1..=3 {
                for _ in 0..100 {
                    assert_eq!(raw.read().expect("an answer").kind, FrameKind::States);
                }
                apply(&engine, &ledger(json!({"transfer": leg(600 + number, None)})));
            }
            raw.stream.shutdown(std::net::Shutdown::Both).unwrap();
        });
    });
    assert!(mib < 60, "{mib} MiB more");
    drop(raw);
    engine.stop();
}

#[test]
fn b26_many_connections_with_a_large_read_each_take_little_memory() {
    let site = Site::formatted(Settings { cores: vec![vec![0]], connections_max: 1000, ..Settings::small() });
    let engine = site.start();
    let entities: Vec<_> = (0..8190).map(|entity| EntityRef::new(INVENTORY, EntityId(entity))).collect();
    let mut payload = Vec::new();
    Read { consistency: Consistency::Local, entities: &entities }.encode(&mut payload);
    let read = frame(FrameKind::Read, 1, &payload);
    let mut all: Vec<Raw> = (0..CONNECTIONS).map(|_| Raw::welcomed(engine.address())).collect();
    let mib = rise(&engine, || {
        // Each has begun its frame before any is whole.
        all.iter_mut().for_each(|raw| raw.send(&read[..1000]));
        std::thread::scope(|scope| {
            for raw in &mut all {
                scope.spawn(|| {
                    raw.send(&read[1000..]);
                    assert_eq!(raw.read().expect("an answer").kind, FrameKind::States);
                });
            }
        });
    });
    assert!(mib < CONNECTIONS / 4 * 2 / 3, "{mib} MiB more, and their frames have {}", CONNECTIONS / 4);
    engine.stop();
}

const CONNECTIONS: u64 = 240;

#[test]
fn a18_a_page_that_goes_through_the_log_has_four_kib() {
    let site = single();
    let engine = site.start();
    let scan = statement(&engine, 60, 60);
    let request = json!({"index": "statement", "equal": [uuid(1)]});
    let page = query(&engine, json!({"domain": "ledger", "scan": request, "consistency": "verified"})).json();
    assert!(page["entities"].as_array().unwrap().len() > 15 && page["next"].is_string(), "{page}");

    // Their answers would not fit one frame, nor their outcomes one record.
    let answers = engine.client().submit(&vec![scan; 1200]).unwrap();
    let lengths: BTreeSet<usize> = answers.iter().map(|answer| answer.response.len()).collect();
    assert!(lengths.iter().all(|length| (3800..=4096).contains(length)), "{lengths:?}");
    engine.stop();
}

#[test]
fn n18_an_ordered_array_with_deadlines_of_its_own_takes_two_slots() {
    let site = single();
    let engine = site.start();
    let now_ns = std::time::UNIX_EPOCH.elapsed().unwrap().as_nanos() as u64;
    for (item, seconds) in
        [|at: u64| Some(at), |at| Some(30 - at), |at| Some(at * 7 % 30), |at| (at % 2 == 0).then_some(at)]
            .into_iter()
            .enumerate()
    {
        let events = (0..30).map(|at| {
            let mut event = put(item as u64, 1, at as i64);
            if let Some(seconds) = seconds(at) {
                event["deadline_ns"] = (now_ns + (600 + seconds) * 1_000_000_000).into();
            }
            event
        });
        let answers = apply(&engine, &events.collect());
        let slots: BTreeSet<u64> =
            answers.as_array().unwrap().iter().map(|it| it["slot"].as_u64().unwrap()).collect();
        assert!(slots.len() <= 2, "array {item} took {slots:?}");
        assert_eq!(super::state(&engine, &format!("tickets/ticket:{item}"))["urgency"], (0..30).sum::<u64>());
    }
}
