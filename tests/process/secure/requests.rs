//! Requests that a web page can send, and bodies that are made to end a replica.

use std::io::Write;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::socket;
use crate::cluster::namespaces::{in_namespaces, sh};
use crate::engine::Engine;
use crate::faces::{adjust_body, ask, ask_with, post, read_answer};
use crate::site::{Settings, Site};

const JSON: &str = "content-type: application/json\r\n";

#[test]
fn s31_without_tls_a_foreign_name_is_refused_at_every_address() {
    in_namespaces("secure::requests::s31_without_tls_a_foreign_name_is_refused_at_every_address", || {
        sh("ip address add 192.0.2.1/32 dev lo");
        let site = Site::formatted(Settings { host: "192.0.2.1".to_owned(), ..Settings::small() });
        site.without_certificate.set(Some("everybody"));
        let engine = site.start();
        for (host, path, status) in [
            ("page.example:7600", "/v1/status", 421),
            ("page.example:7600", "/healthz", 200),
            ("localhost:7600", "/v1/status", 200),
            ("replica-0:7600", "/v1/status", 200),
        ] {
            let mut stream = socket(&engine.http());
            write!(stream, "GET {path} HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n").unwrap();
            assert_eq!(read_answer(&mut stream).status, status, "{host}{path}");
        }
        engine.stop();
    });
}

#[test]
fn s31_a_page_of_another_site_reaches_no_route_that_acts() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    assert_eq!(post(&engine, None, &adjust_body(1, 1)).status, 200);
    let item = "/v1/entities/inventory/item:1:1";
    let verified = format!("{item}?consistency=verified");
    for header in [
        "origin: http://page.example",
        "origin: null",
        "sec-fetch-site: cross-site",
        "sec-fetch-site: same-site",
    ] {
        let headers = format!("{header}\r\ncontent-type: text/plain\r\n");
        for (method, path) in [("POST", item), ("GET", &verified), ("POST", "/v1/leadership")] {
            let answer = ask_with(&engine, method, path, &headers, "{}");
            assert_eq!(answer.status, 403, "{header}: {method} {path}: {}", answer.body);
        }
        assert_eq!(ask_with(&engine, "GET", "/", &headers, "").status, 200, "a link to the dashboard");
    }
    // The second one is the dashboard behind a proxy.
    for own in ["origin: http://assize\r\n", "origin: https://a.example\r\nsec-fetch-site: same-origin\r\n"] {
        assert!(ask_with(&engine, "POST", item, own, "").json()["slot"].is_u64(), "{own}");
    }
    engine.stop();
}

/// RUSTSEC-2026-0650: serde_json parsed the text under this key anew, with a fresh limit on its depth.
fn nested_in_texts(times: usize) -> String {
    (0..times).fold("1".to_owned(), |inner, _| {
        let text = inner.replace('\\', "\\u005c").replace('"', "\\u0022");
        format!(r#"{{"$serde_json::private::RawValue":"{}{text}{}"}}"#, "[".repeat(100), "]".repeat(100))
    })
}

fn send(engine: &Engine, path: &str, headers: &str, body: &[u8]) -> u16 {
    let mut stream = socket(&engine.http());
    let length = body.len();
    let head =
        format!("POST {path} HTTP/1.1\r\nconnection: close\r\n{headers}content-length: {length}\r\n\r\n");
    stream.write_all(&[head.as_bytes(), body].concat()).unwrap();
    read_answer(&mut stream).status
}

#[test]
fn s32_no_depth_and_no_number_in_a_request_ends_a_replica() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let nested = |open: &str, close: &str, times| open.repeat(times) + &close.repeat(times);
    let values = [
        nested_in_texts(150),
        nested("[", "]", 100_000),
        nested("[", "]", 120),
        nested(r#"{"all":["#, "]}", 20_000),
        nested(r#"{"all":["#, "]}", 62),
        "9".repeat(200_000),
        "1e999999999999".to_owned(),
    ];
    for value in &values {
        let event = format!(r#"{{"domain":"inventory","event":{{"adjust":{{"delta":{value}}}}}}}"#);
        let scan = format!(r#"{{"domain":"inventory","scan":{{"equal":[{value}]}}}}"#);
        let copies = format!(r#"{{"set":{{"copies":{value}}}}}"#);
        for (path, body) in [
            ("/v1/events", value.as_bytes()),
            ("/v1/events", &[value.as_bytes(), &[0xff]].concat()),
            ("/v1/events", event.as_bytes()),
            ("/v1/queries", scan.as_bytes()),
            ("/v1/leadership", value.as_bytes()),
            ("/v1/members", copies.as_bytes()),
        ] {
            assert_eq!(send(&engine, path, JSON, body), 400, "{path}: {value:.60}");
        }
        assert_eq!(send(&engine, "/v1/leadership", "content-type: text/plain\r\n", value.as_bytes()), 415);
        let each = format!("[{{\"other\":1}},{value}]");
        let status = send(&engine, "/v1/events/check?errors=each", JSON, each.as_bytes());
        assert!([200, 400].contains(&status), "{status}: {value:.60}");
    }
    assert_eq!(ask(&engine, "GET", "/readyz").status, 200);
    engine.stop();
}

#[test]
fn s32_no_cursor_of_a_scan_ends_a_replica() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let tally = assize_test_modules::Tally::times(1).indexed();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, tally.file()).unwrap();
    let mut publish = crate::site::assize();
    assert!(
        publish.arg("publish").arg(file.path()).args(["--http", &engine.http()]).status().unwrap().success()
    );
    let kept = URL_SAFE_NO_PAD.encode(format!(r#"{{"equal":[{}]}}"#, nested_in_texts(150)));
    let query = format!(r#"{{"domain":"tally","scan":{{"from":"AA.{kept}"}}}}"#);
    let answer = ask_with(&engine, "POST", "/v1/queries", JSON, &query);
    assert!(answer.status == 400 && answer.body.contains("begin the list again"), "{}", answer.body);
    engine.stop();
}
