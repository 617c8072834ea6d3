//! What a replica says of itself by HTTP, and that it says it while it works.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Instant;

use assize_domain::Notation;
use assize_inventory::{INVENTORY, InventoryDomain, ItemState, VERSION};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::engine::{DEADLINE, Engine};
use crate::load::{adjust, item_of, quantities_of};
use crate::site::{Settings, Site};

/// An answer: its status, its head in small letters, and its body.
pub(crate) struct Answer {
    pub status: u16,
    pub head: String,
    pub body: String,
}

impl Answer {
    /// Its body.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.body))
    }
}

pub(crate) fn ask(engine: &Engine, method: &str, path: &str) -> Answer {
    ask_with(engine, method, path, "", "")
}

pub(crate) fn ask_with(engine: &Engine, method: &str, path: &str, headers: &str, body: &str) -> Answer {
    read_answer(&mut send(engine, method, path, headers, body))
}

/// Sends a request, and does not wait for its answer.
pub(crate) fn send(engine: &Engine, method: &str, path: &str, headers: &str, body: &str) -> TcpStream {
    let mut stream = TcpStream::connect(engine.http()).expect("a connection");
    stream.set_read_timeout(Some(DEADLINE)).expect("a time limit");
    let length = body.len();
    let head = format!("{method} {path} HTTP/1.1\r\nhost: assize\r\nconnection: close\r\n{headers}");
    stream.write_all(format!("{head}content-length: {length}\r\n\r\n{body}").as_bytes()).expect("a request");
    stream
}

/// What comes until the other side closes.
pub(crate) fn read_answer(stream: &mut impl Read) -> Answer {
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("an answer");
    let (head, body) = answer.split_once("\r\n\r\n").expect("a head");
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
    Answer { status, head: head.to_lowercase(), body: body.to_owned() }
}

/// Asks until it is so: what a core writes comes at the end of its turn. Each question must be answered (H5).
pub(crate) fn ask_until(engine: &Engine, path: &str, so: impl Fn(&Answer) -> bool) -> Answer {
    let until = Instant::now() + DEADLINE;
    loop {
        let answer = ask(engine, "GET", path);
        if so(&answer) {
            return answer;
        }
        assert!(Instant::now() < until, "it never came; the last answer was {}", answer.body);
        assize_test_support::wait::pause();
    }
}

#[test]
fn what_was_done_shows_in_the_status_and_in_the_metrics() {
    let site = Site::formatted(Settings { cores: vec![vec![0], vec![1]], ..Settings::small() });
    let engine = site.start();
    ask_until(&engine, "/readyz", |answer| answer.status == 200);
    assert_eq!(ask(&engine, "GET", "/healthz").status, 200);
    let mut client = engine.client();
    let events: Vec<_> = (1..=40).map(|account| adjust(account, 1)).collect();
    client.submit(&events).expect("answers");
    client.submit(&events[..3]).expect("answers");
    let sum = |status: &Value, field: &str| -> u64 {
        status["shards"].as_array().expect("shards").iter().filter_map(|shard| shard[field].as_u64()).sum()
    };
    let answer = ask_until(&engine, "/v1/status", |answer| sum(&answer.json(), "events") == 43);
    let status = answer.json();
    assert!(answer.head.contains("content-type: application/json"), "{}", answer.head);
    assert_eq!(
        (sum(&status, "entities"), status["leads"].as_bool(), status["replica"].as_u64()),
        (40, Some(true), Some(0))
    );
    assert!(status["slots"]["published"].as_u64() >= Some(2), "{status}");
    let metrics = ask_until(&engine, "/metrics", |answer| {
        answer.body.contains("assize_stage_seconds_count{stage=\"accepted_to_published\"} 43\n")
    });
    assert!(metrics.head.contains("application/openmetrics-text"), "{}", metrics.head);
    for line in ["assize_ready 1\n", "assize_leads 1\n", "assize_connections{core=\"0\"} ", "# EOF\n"] {
        assert!(metrics.body.contains(line), "{line} in {}", metrics.body);
    }
    engine.stop();
}

#[test]
fn what_is_not_there_is_a_problem_document() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    for (method, path, status) in [("GET", "/v2/status", 404), ("DELETE", "/v1/status", 405)] {
        let answer = ask(&engine, method, path);
        assert_eq!(answer.status, status, "{method} {path}");
        assert!(answer.head.contains("content-type: application/problem+json"), "{}", answer.head);
        assert_eq!(answer.json()["status"].as_u64(), Some(status.into()));
        assert!(
            answer.json()["detail"].as_str().is_some_and(|detail| detail.contains(path)),
            "{}",
            answer.body
        );
    }
    let answer = ask(&engine, "GET", "/assets/%FF");
    assert_eq!(answer.status, 400, "{}", answer.body);
    assert!(answer.head.contains("content-type: application/problem+json"), "{}", answer.head);
    engine.stop();
}

/// RFC 9110 and 9457, and what a browser needs.
#[test]
fn answers_keep_to_the_standards_of_the_web() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    ask_until(&engine, "/readyz", |answer| answer.status == 200);
    for path in [
        "/v1/status",
        "/v1/cluster",
        "/healthz",
        "/readyz",
        "/metrics",
        "/v1/outcomes?follow=false",
        "/nothing",
    ] {
        assert!(ask(&engine, "GET", path).head.contains("cache-control: no-store"), "{path}");
    }
    assert!(ask(&engine, "GET", "/").head.contains("cache-control: no-cache"), "it has a tag");
    let absent = ask(&engine, "GET", "/nothing").json();
    assert_eq!(absent["type"], "urn:problem-type:assize:no-such-path");
    let plain = ask_with(&engine, "GET", "/metrics", "accept: text/plain\r\n", "");
    assert!(plain.head.contains("content-type: text/plain; version=0.0.4") && !plain.body.contains("# EOF"));
    let answer = post(&engine, None, &adjust_body(1, 5)).json();
    assert!(answer["deadline"].as_str().is_some_and(|deadline| deadline.len() == 30), "{answer}");
    // What reads uses no key; whoever wants it verified says so by POST.
    let keys = || -> u64 {
        let status = ask(&engine, "GET", "/v1/status").json();
        status["shards"][0]["live_keys"].as_u64().expect("a number")
    };
    ask_until(&engine, "/v1/status", |status| status.json()["shards"][0]["live_keys"] == 1);
    let path = format!("/v1/entities/{}/{:032x}", INVENTORY.0, item_of(1).0);
    assert_eq!(ask(&engine, "GET", &path).status, 200);
    assert_eq!(keys(), 1);
    let verified = ask(&engine, "POST", &path);
    assert_eq!(
        (verified.status, &verified.json()["consistency"]),
        (200, &json!("verified")),
        "{}",
        verified.body
    );
    engine.stop();
}

/// A page elsewhere that has its own name resolved to this machine gets nothing to read.
#[test]
fn a_request_for_another_host_is_refused() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let asked = |host: &str| {
        let mut stream = TcpStream::connect(engine.http()).expect("connecting");
        stream.set_read_timeout(Some(DEADLINE)).expect("a time limit");
        write!(stream, "GET /v1/status HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n")
            .expect("asking");
        read_answer(&mut stream).status
    };
    assert_eq!(["localhost:7600", "127.0.0.1", "page.example"].map(asked), [200, 200, 421]);
    engine.stop();
}

/// A 503 would end an `EventSource` for ever.
#[test]
fn an_event_source_that_comes_too_early_is_told_to_come_back() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    ask_until(&engine, "/readyz", |answer| answer.status == 200);
    let _places: Vec<TcpStream> = (0..64).map(|_| follower(&engine)).collect();
    let accept = "accept: text/event-stream\r\n";
    assert_eq!(ask_with(&engine, "GET", "/v1/outcomes", accept, "").status, 503);
    let browser = format!("{accept}cache-control: no-cache\r\n");
    let told = ask_with(&engine, "GET", "/v1/outcomes", &browser, "");
    assert_eq!(told.status, 200, "{}", told.body);
    assert!(
        told.body.contains("retry: 5000\n") && told.body.contains("event: problem\ndata: {"),
        "{}",
        told.body
    );
    engine.stop();
}

/// Follows the outcomes, and has its place.
fn follower(engine: &Engine) -> TcpStream {
    let mut stream = TcpStream::connect(engine.http()).expect("connecting");
    stream.set_read_timeout(Some(DEADLINE)).expect("a time limit");
    write!(stream, "GET /v1/outcomes HTTP/1.1\r\nhost: assize\r\n\r\n").expect("asking");
    stream.read_exact(&mut [0; 12]).expect("the beginning of an answer");
    stream
}

pub(crate) fn post(engine: &Engine, key: Option<&str>, body: &Value) -> Answer {
    let key = key.map_or_else(String::new, |key| format!("idempotency-key: \"{key}\"\r\n"));
    let headers = format!("{key}content-type: application/json\r\n");
    ask_with(engine, "POST", "/v1/events", &headers, &body.to_string())
}

/// Adds `delta` to the quantity of an item.
pub(crate) fn adjust_body(item: u64, delta: i64) -> Value {
    let payload = STANDARD.encode(adjust(item, delta).payload);
    json!({ "domain": INVENTORY.0, "version": VERSION, "payload": payload })
}

/// W2: what is sent again under its key takes effect once, and gets the first outcome.
#[test]
fn events_that_come_by_http_take_effect_once_under_their_keys() {
    let site = Site::formatted(Settings { cores: vec![vec![0], vec![1]], ..Settings::small() });
    let engine = site.start();
    ask_until(&engine, "/v1/status", |answer| answer.json()["leads"] == true);
    let first = post(&engine, Some("order 7"), &adjust_body(1, 5));
    assert_eq!(first.status, 200, "{}", first.body);
    let (first, again) = (first.json(), post(&engine, Some("order 7"), &adjust_body(1, 5)).json());
    assert_eq!((first["status"].as_str(), first["duplicate"].as_bool()), (Some("applied"), Some(false)));
    assert_eq!(again["duplicate"].as_bool(), Some(true));
    for field in ["key", "status", "slot", "response", "response_bytes"] {
        assert_eq!(first[field], again[field], "{field}");
    }
    let other = post(&engine, Some("order 7"), &adjust_body(1, 6));
    assert_eq!(
        (other.status, other.json()["title"].as_str().map(str::to_owned)),
        (422, Some("Key in use".to_owned()))
    );
    let mut keyed = adjust_body(2, 3);
    keyed["key"] = json!("order 8");
    let several = post(&engine, None, &json!([keyed, keyed, adjust_body(3, 1)]));
    assert_eq!(several.status, 200, "{}", several.body);
    let statuses: Vec<bool> = several
        .json()
        .as_array()
        .expect("answers")
        .iter()
        .filter_map(|one| one["duplicate"].as_bool())
        .collect();
    assert_eq!(statuses.iter().filter(|duplicate| **duplicate).count(), 1, "{}", several.body);
    assert_eq!(quantities_of(&mut engine.client(), &[1, 2, 3]), [5, 3, 1]);
    engine.stop();
}

#[test]
fn events_that_cannot_be_are_refused_and_nothing_of_them_is_submitted() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    ask_until(&engine, "/v1/status", |answer| answer.json()["leads"] == true);
    let mut garbled = adjust_body(1, 1);
    garbled["payload"] = json!("not base64");
    let mut long = adjust_body(1, 1);
    long["payload"] = json!(STANDARD.encode([0; 5000]));
    let mut unread = adjust_body(1, 1);
    unread["payload"] = json!(STANDARD.encode([0xff; 16]));
    let mut without_key = adjust_body(1, 1);
    without_key["key"] = json!("");
    let cases = [
        (post(&engine, None, &json!({ "domain": 1 })), 400),
        (post(&engine, None, &garbled), 400),
        (post(&engine, None, &long), 400),
        (post(&engine, None, &unread), 422),
        (post(&engine, None, &json!({ "domain": "inventry", "event": {} })), 400),
        (
            post(
                &engine,
                None,
                &json!({ "domain": "inventory", "event": { "adjust": { "item": "item:1:1" } } }),
            ),
            400,
        ),
        (post(&engine, Some("of all"), &json!([adjust_body(1, 1)])), 400),
        (post(&engine, Some(""), &adjust_body(1, 1)), 400),
        (post(&engine, Some("of one"), &without_key), 400),
        (ask_with(&engine, "POST", "/v1/events", "content-type: application/json\r\n", "{"), 400),
    ];
    for (answer, status) in cases {
        assert_eq!(answer.status, status, "{}", answer.body);
        assert!(answer.head.contains("content-type: application/problem+json"), "{}", answer.head);
    }
    assert_eq!(post(&engine, None, &adjust_body(1, 5)).status, 200);
    assert_eq!(quantities_of(&mut engine.client(), &[1]), [5]);
    engine.stop();
}

/// C8: what is read was published, and the answer says at which slot.
#[test]
fn an_entity_is_read_as_of_a_published_slot() {
    let site = Site::formatted(Settings { cores: vec![vec![0], vec![1]], ..Settings::small() });
    let engine = site.start();
    let answered = post(&engine, None, &adjust_body(1, 5)).json();
    let path = format!("/v1/entities/{}/{:032x}", INVENTORY.0, item_of(1).0);
    for consistency in ["", "?consistency=linearizable", "?consistency=local", "?consistency=verified"] {
        let read = ask(&engine, "GET", &format!("{path}{consistency}"));
        assert_eq!(read.status, 200, "{}", read.body);
        let read = read.json();
        assert!(read["slot"].as_u64() >= answered["slot"].as_u64(), "{read} after {answered}");
        let state = STANDARD.decode(read["state_bytes"].as_str().expect("a state")).expect("base64");
        assert_eq!(ItemState::parse(&state).map(|item| item.quantity), Some(5));
        // By name it is the same; only a verified read takes a slot.
        let (domain, entity) =
            (read["domain"].as_str().expect("a name"), read["entity"].as_str().expect("a name"));
        let named = ask(&engine, "GET", &format!("/v1/entities/{domain}/{entity}{consistency}")).json();
        assert_eq!((&named["state"], &named["entity"]), (&read["state"], &read["entity"]));
        assert_eq!(read["state"]["quantity"], 5, "{read}");
    }
    for consistency in ["linearizable", "local", "verified"] {
        let path = format!("/v1/entities/inventory/item:7:7?consistency={consistency}");
        let absent = ask(&engine, "GET", &path);
        assert_eq!(absent.status, 404, "{}", absent.body);
        // Its shard may have had no part in any slot yet; only an event of its own has a place after all others.
        let slot = absent.json()["slot"].as_u64().expect("a slot");
        let at_least =
            if consistency == "verified" { answered["slot"].as_u64().expect("a slot") + 1 } else { 0 };
        assert!(slot >= at_least, "{}", absent.body);
    }
    for path in [
        "/v1/entities/x/1",
        "/v1/entities/1/xyz",
        "/v1/entities/1/1?consistency=some",
        "/v1/entities/1/1?a=b",
    ] {
        assert_eq!(ask(&engine, "GET", path).status, 400, "{path}");
    }
    engine.stop();
}

#[test]
fn an_event_that_is_only_to_be_accepted_is_decided_all_the_same() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let headers = "idempotency-key: \"later\"\r\ncontent-type: application/json\r\n";
    let body = adjust_body(1, 5).to_string();
    let accepted = ask_with(&engine, "POST", "/v1/events?wait=accepted", headers, &body);
    assert_eq!(accepted.status, 202, "{}", accepted.body);
    let mut again = adjust_body(1, 5);
    again["deadline_ns"] = accepted.json()["deadline_ns"].clone();
    let decided = post(&engine, Some("later"), &again).json();
    assert_eq!((decided["status"].as_str(), &decided["key"]), (Some("applied"), &accepted.json()["key"]));
    assert_eq!(quantities_of(&mut engine.client(), &[1]), [5]);
    assert_eq!(ask_with(&engine, "POST", "/v1/events?wait=for_ever", headers, &body).status, 400);
    engine.stop();
}

/// AskAfterDeadline, W1: who was not there at the deadline is told all the same what became of the event; and a new one
/// is not evaluated any more.
#[test]
fn what_became_of_an_event_is_told_after_its_deadline_too() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let mut late = adjust_body(1, 5);
    late["deadline_ns"] = json!(1);
    let refused = post(&engine, Some("in time"), &late);
    assert_eq!((refused.status, refused.json()["title"].as_str()), (422, Some("Deadline passed")));
    let first = post(&engine, Some("in time"), &adjust_body(1, 5)).json();
    assert_eq!((first["status"].as_str(), first["duplicate"].as_bool()), (Some("applied"), Some(false)));
    let again = post(&engine, Some("in time"), &late).json();
    assert_eq!((again["duplicate"].as_bool(), &again["slot"]), (Some(true), &first["slot"]), "{again}");
    assert_eq!(quantities_of(&mut engine.client(), &[1]), [5]);
    engine.stop();
}

/// An event in its domain's own words is the same event as its bytes.
#[test]
fn an_event_may_be_written_in_the_words_of_its_domain() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let event = json!({ "adjust": { "item": "item:1:1001", "delta": 5, "reason": 0 } });
    let answer = post(&engine, Some("in words"), &json!({ "domain": "inventory", "event": event }));
    assert_eq!(answer.status, 200, "{}", answer.body);
    let (first, payload) = (answer.json(), InventoryDomain.event_from_json(&event).expect("an event"));
    let same = json!({
        "domain": INVENTORY.0, "version": payload.version, "payload": STANDARD.encode(payload.bytes),
    });
    let again = post(&engine, Some("in words"), &same).json();
    assert_eq!((again["duplicate"].as_bool(), &again["response"]), (Some(true), &first["response"]));
    let taken = json!({ "adjust": { "item": "item:1:1001", "delta": -6, "reason": 0 } });
    let refused = post(&engine, None, &json!({ "domain": "inventory", "event": taken })).json();
    assert_eq!(refused["status"], "rejected", "{refused}");
    assert!(refused["reason_text"].is_string(), "{refused}");
    engine.stop();
}
