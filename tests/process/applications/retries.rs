//! What a client needs to send an event again without doubt.

use assize_client::ClientError;
use assize_domain::notation::moment;
use serde_json::{Value, json};

use super::adjust;
use crate::engine::Engine;
use crate::faces::{Answer, ask, ask_until, ask_with, post};
use crate::site::{Settings, Site};

const SECOND: u64 = 1_000_000_000;

fn header<'a>(answer: &'a Answer, name: &str) -> &'a str {
    answer.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")).unwrap()
}

fn time_of(answer: &Answer) -> u64 {
    moment::from_text(&header(answer, "assize-time").to_uppercase()).unwrap()
}

fn sent_at(since: u64, key: &str) -> Value {
    let mut event = adjust("item:1:1", 1);
    (event["since"], event["key"]) = (moment::to_text(since).into(), key.into());
    event
}

fn replica(ttl: &str) -> (Site, Engine) {
    let site = Site::new(Settings::small());
    site.format(&["--warden-capacity", "4Ki", "--entity-capacity", "4Ki", "--warden-ttl", ttl]);
    let engine = site.start();
    (site, engine)
}

/// N3
#[test]
fn an_applied_event_is_never_called_expired_and_never_applies_twice() {
    let (_site, engine) = replica("4s");
    let since = time_of(&ask(&engine, "GET", "/v1/whoami"));
    let event = json!([sent_at(since, "once")]);
    assert_eq!(post(&engine, None, &event).json()[0]["status"], "applied");
    // The time goes on though nothing happens.
    ask_until(&engine, "/v1/whoami", |answer| time_of(answer) > since + 6 * SECOND);
    assert_eq!(post(&engine, None, &event).json()[0]["status"], "unknown");
    assert_eq!(ask(&engine, "GET", "/v1/entities/inventory/item:1:1").json()["state"]["quantity"], 1);
    engine.stop();
}

/// N3
#[test]
fn a_prepared_event_of_the_rust_client_is_never_called_expired_once_it_is_applied() {
    let (_site, engine) = replica("4s");
    let mut client = engine.client();
    let prepared = [client.prepare(crate::load::adjust(1, 1)).unwrap()];
    assert!(client.submit_prepared(&prepared).unwrap()[0].took_effect());
    ask_until(&engine, "/v1/whoami", |answer| time_of(answer) > prepared[0].since.0 + 6 * SECOND);
    let again = engine.client().submit_prepared(&prepared);
    assert!(matches!(again, Err(ClientError::OutcomeUnknown { unknown: 1, .. })), "{again:?}");
    engine.stop();
}

#[test]
fn expired_needs_proof_and_a_bad_event_ends_alone() {
    let (_site, engine) = replica("24h");
    let first = ask(&engine, "GET", "/v1/whoami");
    let (now, hour) = (time_of(&first), 3600 * SECOND);
    let events = json!([
        {"domain": "inventory", "evnet": {}},
        sent_at(now - 2 * hour, "late"),
        sent_at(now - 20 * hour, "too late to tell"),
        7,
        sent_at(now + 48 * hour, "early"),
        adjust("item:1:2", -1),
        sent_at(now, "in time"),
        adjust("no item", 1),
    ]);
    let head = |cluster: &str| format!("content-type: application/json\r\nassize-cluster: {cluster}\r\n");
    let send = |cluster: &str| {
        ask_with(&engine, "POST", "/v1/events?errors=each&order=any", &head(cluster), &events.to_string())
    };
    assert_eq!(send(&"0".repeat(32)).json()["title"], "Another cluster");
    let answers = send(header(&first, "assize-cluster")).json();
    let statuses: Vec<&Value> = answers.as_array().unwrap().iter().map(|answer| &answer["status"]).collect();
    assert_eq!(
        statuses,
        ["malformed", "expired", "unknown", "malformed", "unknown", "rejected", "applied", "malformed"]
    );
    assert_eq!(
        (&answers[5]["reason_name"], &answers[6]["duplicate"]),
        (&json!("unknown_item"), &json!(false))
    );
    assert_eq!(post(&engine, None, &events).status, 400);
    assert_eq!(ask(&engine, "GET", "/v1/outcomes?heartbeat_ms=1").status, 400);
    engine.stop();
}
