//! What the commands do when something is amiss. A scripted replica gives answers that a real one gives only by chance.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, channel};
use std::{fs, thread};

use assize_test_modules::Tally;
use serde_json::{Value, json};

use crate::desk::Desk;

#[test]
fn z15_a_refresh_replaces_only_the_libraries() {
    let desk = Desk::new();
    desk.run(".", "assize new shop --module; echo '// mine' >> shop/src/lib.rs; cp -r shop before");
    desk.run(
        "shop",
        "rm -r assize/wire; touch assize/kit/src/old.rs; assize new --refresh; diff -r . ../before",
    );
    desk.run(".", "mkdir -p other/assize; touch other/assize/mine");
    desk.expect("other", "assize new --refresh", 2, "top folder of a crate");
    desk.expect(".", "assize new other --module", 2, "other/assize exists");
    assert!(desk.path("other/assize/mine").exists());
}

#[test]
fn z15_a_build_says_what_it_lacks() {
    let desk = Desk::new();
    desk.run(".", "assize new shop --module; assize new program");
    desk.run(".", r"printf '#!/bin/sh\npwd\n' > bare-rustc; chmod +x bare-rustc");
    let build = "$ASSIZE_BIN/assize publish --output shop.wasm";
    desk.expect("program", build, 2, "is not a module's crate");
    desk.expect("shop", &format!("PATH=$PWD {build}"), 1, "cargo cannot be run");
    desk.expect(
        "shop",
        &format!("RUSTC=$PWD/../bare-rustc {build}"),
        1,
        "lacks the target for modules: run `rustup",
    );
}

#[test]
fn z15_a_publish_goes_on_until_its_rules_are_in_force() {
    let replica = Scripted::start(vec![problem(409, "Not leading"), answer(false), LOST, answer(true)], None);
    replica.expect("tally.wasm", 0, "40 %, 7 events\nversion 1 of tally is in force after slot 9");
    assert_eq!(replica.bodies.try_iter().count(), 4);
}

#[test]
fn z15_rules_are_not_called_old_after_a_lost_answer() {
    let unchanged = Some((200, json!({"domain": "tally", "version": 1, "slot": null, "done": true})));
    Scripted::start(vec![unchanged.clone()], None).expect("tally.wasm", 0, "is in force already\n");
    Scripted::start(vec![LOST, unchanged], None).expect("tally.wasm", 0, "is in force\n");
}

#[test]
fn z15_a_publish_ends_with_the_cause() {
    let stuck = Scripted::start(vec![answer(false); 2], Some("the table is full"));
    stuck.expect("tally.wasm", 1, "a backfill is stuck: the table is full");
    let old = Scripted::start(vec![problem(404, "No such path")], None);
    old.expect("<(echo text)", 1, "is refused");
    assert_eq!(old.bodies.try_iter().count(), 0);
    old.expect("tally.wasm", 1, "its release takes no modules");
    old.expect(&format!("tally.wasm --http {}", stuck.address), 1, "different clusters");
}

#[test]
fn z12_a_repeat_names_the_same_version_to_go_back_from() {
    let replica = Scripted::start(vec![LOST, answer(true)], None);
    replica.expect("--back --domain tally", 0, "with the earlier rules");
    assert_eq!(Vec::from_iter(replica.bodies.try_iter()), [br#"{"from":1}"#; 2]);
}

/// A status and a document.
type Answer = Option<(u16, Value)>;

const LOST: Answer = None;

fn answer(done: bool) -> Answer {
    Some((if done { 200 } else { 202 }, json!({"domain": "tally", "version": 1, "slot": 9, "done": done})))
}

fn problem(status: u16, title: &str) -> Answer {
    Some((status, json!({"type": "", "status": status, "title": title, "detail": ""})))
}

/// The leader of a cluster of its own. Its version rises with each order.
struct Scripted {
    address: String,
    /// Those of the orders.
    bodies: Receiver<Vec<u8>>,
}

impl Scripted {
    fn start(answers: Vec<Answer>, stuck: Option<&str>) -> Scripted {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (sender, bodies) = channel();
        let caller = json!({"cluster": address, "replica": 0, "leader": 0, "ready": true});
        let status = json!({"sweeps": [{"domain": "tally", "percent": 40, "events": 7, "stuck": stuck}]});
        thread::spawn(move || {
            let mut orders = 0;
            for mut stream in listener.incoming().map_while(Result::ok) {
                let (path, body) = request(&stream);
                let answer = match path.as_str() {
                    "/v1/whoami" => Some((200, caller.clone())),
                    "/v1/status" => Some((200, status.clone())),
                    "/v1/domains/tally" => {
                        Some((200, json!({"name": "tally", "id": 700, "versions": [orders + 1]})))
                    }
                    _ => {
                        sender.send(body).unwrap();
                        orders += 1;
                        answers[orders - 1].clone()
                    }
                };
                if let Some((status, document)) = answer {
                    let _ = stream.write_all(
                        format!("HTTP/1.1 {status} -\r\nconnection: close\r\n\r\n{document}").as_bytes(),
                    );
                }
            }
        });
        Scripted { address, bodies }
    }

    #[track_caller]
    fn expect(&self, arguments: &str, code: u8, words: &str) {
        let desk = Desk::new();
        fs::write(desk.path("tally.wasm"), Tally::times(1).file()).unwrap();
        desk.expect(".", &format!("assize publish --http {} {arguments}", self.address), code, words);
    }
}

/// Its path and its body.
fn request(stream: &TcpStream) -> (String, Vec<u8>) {
    let mut reader = BufReader::new(stream);
    let head: Vec<String> =
        reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body).unwrap();
    (head[0].split(' ').nth(1).unwrap().to_owned(), body)
}
