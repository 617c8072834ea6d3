//! Rules that are published to stock replicas. The module is `tests/modules/`.

mod changes;
mod cluster;
mod drawn_changes;
#[cfg(feature = "long")]
mod dry_run;
mod failed;
mod http;
mod items;
#[cfg(feature = "long")]
mod limits;
mod sweeps;
mod tools;
#[cfg(feature = "long")]
mod undo;

use std::io::Write;
use std::net::TcpStream;

use assize_test_modules::Tally;
use serde_json::{Value, json};

use crate::engine::Engine;
use crate::faces::{Answer, ask_with, post, read_answer};

/// Sends a file as the module of a domain.
fn put(engine: &Engine, domain: &str, file: &[u8]) -> Answer {
    read_answer(&mut send(engine, domain, file))
}

fn send(engine: &Engine, domain: &str, file: &[u8]) -> TcpStream {
    let address = engine.http();
    let mut stream = TcpStream::connect(&address).unwrap();
    let head = format!(
        "PUT /v1/domains/{domain}/module HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\
         content-type: application/wasm\r\ncontent-length: {}\r\n\r\n",
        file.len()
    );
    stream.write_all(&[head.as_bytes(), file].concat()).unwrap();
    stream
}

/// Brings a module into force at the leader, and returns the last answer.
fn publish(leader: &Engine, tally: &Tally) -> Value {
    loop {
        let answer = put(leader, "tally", &tally.file());
        assert!([200, 202].contains(&answer.status), "{}", answer.json());
        if answer.status == 200 {
            return answer.json();
        }
        crate::faces::ask_until(leader, "/v1/status", |status| status.json()["sweeps"][0].is_null());
    }
}

fn back(leader: &Engine, from: u64) -> Answer {
    let body = json!({"from": from}).to_string();
    ask_with(leader, "POST", "/v1/domains/tally/back", "content-type: application/json\r\n", &body)
}

/// The body for one event of `tally`.
fn event(kind: &str, counter: u64, amount: u64) -> Value {
    json!({"domain": "tally", "event": {kind: {"counter": counter, "amount": amount}}})
}

/// The answer to that event, under a new key.
fn submit(engine: &Engine, kind: &str, counter: u64, amount: u64) -> Value {
    post(engine, Some(&new_key()), &event(kind, counter, amount)).json()
}

fn new_key() -> String {
    static NEXT: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);
    format!("tally-{}", NEXT.fetch_add(1, std::sync::atomic::Ordering::Relaxed))
}
