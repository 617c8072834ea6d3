//! A flood of one kind of request by HTTP keeps no events and no probes out, and takes little memory (B30 to B33).

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use assize_test_support::wait::wait_until;
use rustix::net::{RecvFlags, recv};
use serde_json::{Value, json};

use crate::cluster::{Cluster, Running};
use crate::engine::{DEADLINE, Engine};
use crate::faces::{Answer, adjust_body, ask, ask_until, ask_with, post, read_answer};
use crate::healing::limits::rise;
use crate::http_limits::{connect, held_open, limited};
use crate::site::{Settings, Site};

const JSON: &str = "content-type: application/json\r\n";
const ITEM: &str = "/v1/entities/inventory/item:1:1";

/// Asks, and leaves the answer in the socket. `line` is a method and a path.
fn begin(engine: &Engine, line: &str, body: &str) -> TcpStream {
    begin_on(connect(engine), line, body)
}

fn begin_on(mut stream: TcpStream, line: &str, body: &str) -> TcpStream {
    let request = format!(
        "{line} HTTP/1.1\r\nhost: assize\r\nconnection: close\r\n{JSON}content-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).expect("asking");
    stream
}

fn has_answer(stream: &TcpStream) -> bool {
    recv(stream, &mut [0], RecvFlags::PEEK | RecvFlags::DONTWAIT).is_ok_and(|(bytes, _)| bytes > 0)
}

/// The replica finds all these requests at once, in this order.
fn at_once(engine: &Engine, requests: &[(String, String)]) -> Vec<Answer> {
    engine.signal("STOP");
    let mut streams: Vec<TcpStream> = requests.iter().map(|(line, body)| begin(engine, line, body)).collect();
    engine.signal("CONT");
    streams.iter_mut().map(read_answer).collect()
}

fn add_one(item: u64) -> Value {
    json!({"domain": "inventory", "event": {"adjust": {"item": format!("item:1:{item}"), "delta": 1, "reason": 0}}})
}

fn submission() -> (String, String) {
    ("POST /v1/events".to_owned(), add_one(1).to_string())
}

fn reads(count: usize, consistency: &str) -> Vec<(String, String)> {
    vec![(format!("GET {ITEM}?consistency={consistency}"), String::new()); count]
}

#[test]
fn b30_reads_do_not_take_the_room_of_events() {
    let site = limited("waiting_max = 4");
    let engine = site.start();
    assert_eq!(post(&engine, None, &add_one(1)).status, 200);
    for consistency in ["linearizable", "verified"] {
        let answers = at_once(&engine, &[reads(20, consistency), vec![submission()]].concat());
        assert_eq!(answers[20].status, 200, "{consistency}: {}", answers[20].body);
    }
    engine.stop();
}

#[test]
fn b30_queries_that_get_no_turn_are_refused_and_keep_no_other_kind_out() {
    let mut cluster = Cluster::placed(&Settings::small(), [(&[&[0u16][..]][..], false); 3], |_, _| {});
    cluster.sites[0].settings.http = "request_timeout = \"1h\"\nconnections_max = 32".to_owned();
    cluster.format(0, &["--cluster", "c1", "--routing-seed", "5", "--body-seed", "6", "--replicas", "3"]);
    // Without its peers it answers no query.
    let mut engine = cluster.sites[0].spawn();
    engine.wait_until_said("\nhttp ", 1);
    ask_until(&engine, "/v1/status", |status| status.status == 200);
    let query = json!({"domain": "inventory", "entities": ["item:1:1"]}).to_string();
    let line = "POST /v1/queries";
    let mut streams: Vec<TcpStream> = (0..28).map(|_| begin_on(held_open(&engine), line, &query)).collect();
    // This connection crowds the replica. An earlier query that it has not read yet may be the one that it refuses.
    streams.push(begin(&engine, line, &query));
    let answered = wait_until(DEADLINE, || streams.iter().position(has_answer)).expect("one is refused");
    let refused = read_answer(&mut streams[answered]);
    assert_eq!(refused.json()["title"], "Too much under way", "{}", refused.body);
    assert_eq!(ask(&engine, "GET", "/v1/status").status, 200);
    assert_eq!(ask_with(&engine, "POST", "/v1/events/check", JSON, &add_one(1).to_string()).status, 200);
}

/// Sends all of a large body but its last byte, or as much as the replica takes.
fn nearly_all(mut stream: TcpStream, path: &str) -> TcpStream {
    const BYTES: usize = 4 << 20;
    stream.set_write_timeout(Some(Duration::from_millis(300))).expect("a time limit");
    write!(stream, "POST {path} HTTP/1.1\r\nhost: assize\r\n{JSON}content-length: {BYTES}\r\n\r\n")
        .expect("asking");
    let _ = stream.write_all(&vec![b' '; BYTES - 1]);
    stream
}

fn large_event() -> String {
    format!("{}{}", " ".repeat(100_000), adjust_body(1, 1))
}

#[test]
fn b31_unfinished_bodies_take_little_memory_and_keep_no_event_out() {
    let site = limited("");
    let engine = site.start();
    assert_eq!(post(&engine, None, &add_one(1)).status, 200);
    let risen = rise(&engine, || {
        let _unfinished: Vec<TcpStream> = std::thread::scope(|scope| {
            let send = |stream| scope.spawn(|| nearly_all(stream, "/v1/events/check"));
            let senders: Vec<_> = (0..40).map(|_| send(connect(&engine))).collect();
            senders.into_iter().map(|sender| sender.join().expect("it has sent")).collect()
        });
        assert_eq!(ask_with(&engine, "POST", "/v1/events", JSON, &large_event()).status, 200);
        // Until the replica reads no more of them.
        let unread = std::cell::Cell::new(u64::MAX);
        ask_until(&engine, "/healthz", |_| unread.replace(unread_at(&engine.http())) == unread.get());
    });
    assert!(risen < 60, "{risen} MiB for 160 MiB of bodies");
    engine.stop();
}

#[test]
fn b31_a_slow_caller_loses_its_connection_when_another_waits_for_room() {
    let site = limited("request_timeout = \"1h\"\nbody_bytes_max = \"16MiB\"");
    let engine = site.start();
    // The refusal repeats the name, so it is larger than the socket's buffers and than the room for answers.
    let unknown = json!({"domain": "x".repeat(9 << 20), "entities": []}).to_string();
    let mut deaf = begin(&engine, "POST /v1/queries", &unknown);
    deaf.read_exact(&mut [0; 12]).expect("the beginning of an answer");
    let mut unfinished = [(); 8].map(|()| nearly_all(connect(&engine), "/v1/events"));

    let mut event = begin(&engine, "POST /v1/events", &large_event());
    let shorter = json!({"domain": "x".repeat(20_000), "entities": []}).to_string();
    assert!(ask_with(&engine, "POST", "/v1/queries", JSON, &shorter).body.len() > 20_000);
    assert_eq!(read_answer(&mut event).status, 200);
    let mut rest = Vec::new();
    let _ = deaf.read_to_end(&mut rest);
    assert!(rest.len() < 9 << 20, "the replica kept the whole answer");
    assert_eq!(unfinished[0].read(&mut [0]).ok(), Some(0), "it is closed");
    engine.stop();
}

#[test]
fn b32_probes_are_answered_when_all_connections_are_taken() {
    let site = limited("connections_max = 2");
    let engine = site.start();
    let _open = [held_open(&engine), held_open(&engine)];
    assert_eq!(ask(&engine, "GET", "/v1/status").json()["title"], "Too many connections");
    assert_eq!(ask_until(&engine, "/healthz", |answer| answer.status == 200).body, "ok\n");
    assert_eq!(ask_until(&engine, "/readyz", |answer| answer.status == 200).body, "ready\n");
    engine.stop();
}

#[test]
fn b32_idle_readers_and_silent_connections_leave_places_for_events() {
    let site = limited("connections_max = 16\nrequest_timeout = \"1h\"");
    let engine = site.start();
    let _idle: Vec<TcpStream> = (0..20).map(|_| held_open(&engine)).collect();
    assert_eq!(post(&engine, None, &add_one(1)).status, 200);
    let _silent: Vec<TcpStream> = (0..4).map(|_| connect(&engine)).collect();
    ask_until(&engine, "/v1/whoami", |answer| answer.status == 200);
    engine.stop();
}

#[test]
fn b33_local_reads_take_few_of_a_cores_connections() {
    let site = Site::formatted(Settings { connections_max: 16, ..Settings::small() });
    let engine = site.start();
    assert_eq!(post(&engine, None, &add_one(1)).status, 200);
    ask_until(&engine, &format!("{ITEM}?consistency=local"), |read| read.status == 200);
    for answer in at_once(&engine, &reads(60, "local")) {
        assert_eq!(answer.status, 200, "{}", answer.body);
    }
    engine.stop();
}

/// Bytes that wait in the sockets of this address.
fn unread_at(address: &str) -> u64 {
    let port: u16 = address.rsplit_once(':').and_then(|(_, port)| port.parse().ok()).expect("a port");
    let sockets = std::fs::read_to_string("/proc/net/tcp").expect("the sockets");
    let rows = sockets.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let own = rows.filter(|row| row[1].ends_with(&format!(":{port:04X}")));
    own.map(|row| u64::from_str_radix(&row[4][9..], 16).expect("a number")).sum()
}

#[test]
fn b33_few_reads_lie_before_the_next_event_and_those_of_callers_that_left_are_not_sent() {
    let settings = Settings { http: "request_timeout = \"500ms\"".to_owned(), ..Settings::small() };
    let cluster = Cluster::placed(&settings, [(&[&[0u16][..]][..], false); 3], |_, _| {});
    for replica in 0..3 {
        cluster.format(
            replica,
            &["--cluster", "c1", "--routing-seed", "5", "--body-seed", "6", "--replicas", "3"],
        );
    }
    let mut running = Running::start(&cluster);
    let leader =
        ask_until(running.engine(0), "/v1/whoami", |own| own.json()["leader"].is_u64()).json()["leader"]
            .as_u64()
            .unwrap() as usize;
    let engines: Vec<&Engine> = running.engines.iter().flatten().collect();
    let (leading, following) = (engines[leader], engines[(leader + 1) % 3]);
    ask_until(following, ITEM, |read| read.status == 404);
    leading.signal("STOP");
    // They come one by one, so each of the first ones is a request of its own.
    let mut streams: Vec<TcpStream> =
        (0..600).map(|_| begin(following, &format!("GET {ITEM}"), "")).collect();
    for stream in &mut streams {
        let _ = stream.read_to_end(&mut Vec::new());
    }
    let unread = unread_at(leading.address());
    leading.signal("CONT");
    assert!(
        (1..600 * 32).contains(&unread),
        "{unread} bytes for 600 reads, of which each names its entity in 32"
    );
}

fn outcomes_after(engine: &Engine, position: &Value) -> Vec<Value> {
    let position = position.as_str().expect("a position");
    let path = format!("GET /v1/outcomes?from={position}&follow=false HTTP/1.0\r\nhost: assize\r\n\r\n");
    let mut stream = connect(engine);
    stream.write_all(path.as_bytes()).expect("asking");
    read_answer(&mut stream)
        .body
        .lines()
        .map(|line| serde_json::from_str(line).expect("an outcome"))
        .collect()
}

fn keeping_changes() -> Site {
    let site = Site::formatted(Settings { cores: vec![vec![0, 1, 2]], ..Settings::small() });
    site.more.replace("[outcomes]\nchanges = true\n".to_owned());
    site
}

#[test]
fn b34_a_read_through_the_log_says_where_to_follow_from() {
    let site = keeping_changes();
    let engine = site.start();
    assert_eq!(post(&engine, None, &add_one(1)).status, 200);
    let several = json!({"domain": "inventory", "entities": ["item:1:1", "item:1:2"]});
    let three =
        [submission(), reads(1, "verified").remove(0), ("POST /v1/queries".to_owned(), several.to_string())];
    let answers = at_once(&engine, &vec![three; 10].concat());
    let slot = post(&engine, None, &add_one(1)).json()["slot"].as_u64();
    ask_until(&engine, "/v1/status", |status| status.json()["slots"]["published"].as_u64() >= slot);
    for read in answers.iter().map(Answer::json).filter(|answer| answer["key"].is_null()) {
        let state = if read["entities"].is_array() { &read["entities"][0]["state"] } else { &read["state"] };
        let later = outcomes_after(&engine, &read["after"]);
        let changes = later.iter().filter(|outcome| outcome["changes"][0].is_object()).count();
        assert_eq!(state["quantity"].as_u64().unwrap() + changes as u64, 12, "{read}");
    }
    engine.stop();
}

#[test]
fn b34_a_list_and_the_outcomes_after_its_first_page_have_every_entity() {
    let site = keeping_changes();
    let engine = site.start();
    post(&engine, None, &(0..12).map(add_one).collect());
    let mut page = ask_until(&engine, "/v1/entities/inventory?limit=4", |page| page.status == 200).json();
    let after = page["after"].clone();
    let mut found: Vec<Value> = page["entities"].as_array().unwrap().clone();
    // Some of them lie where the walk has been.
    post(&engine, None, &(12..60).map(add_one).collect());
    while let Some(next) = page["next"].as_str() {
        page = ask(&engine, "GET", &format!("/v1/entities/inventory?from={next}")).json();
        found.extend(page["entities"].as_array().unwrap().clone());
    }
    assert!(found.len() < 60, "the list alone has them all");
    found.extend(outcomes_after(&engine, &after));
    let names: std::collections::BTreeSet<&str> =
        found.iter().filter_map(|it| it["entity"].as_str()).collect();
    assert_eq!(names.len(), 60, "{names:?}");
    engine.stop();
}
