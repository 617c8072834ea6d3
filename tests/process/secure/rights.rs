//! Each identity may do what the list says, and its events and keys are its own.

use std::io::{BufRead, BufReader, Read, Write};

use assize_client::{ClientError, NewEvent};
use assize_http::ROUTES;
use assize_inventory::INVENTORY;
use assize_wire::EventKey;
use assize_wire::outcome::Status;
use serde_json::json;

use super::{Authority, LOOPBACK, Protocol, Stream, is_audited, replace, socket};
use crate::cluster::{Cluster, Running};
use crate::ctl::{ctl, ctl_document, ctl_json};
use crate::faces::{adjust_body, ask_with};
use crate::load::{adjust, item_of, quantities_of};
use crate::site::{Settings, Site, assize_load, assizectl, text};

const RIGHTS: [&str; 7] =
    ["submit inventory", "submit telemetry", "read", "follow", "watch", "report", "operate"];

/// Written down a second time, apart from `ROUTES`. "" is any identity, and none is anybody.
fn right_of(method: &str, path: &str) -> Option<&'static str> {
    Some(match path {
        "/" | "/assets/{name}" | "/healthz" | "/readyz" | "/v1/openapi.json" | "/v1/domains/{domain}" => {
            return None;
        }
        "/v1/whoami" => "",
        "/v1/members" if method == "GET" => "watch",
        "/metrics" | "/v1/status" | "/v1/cluster" | "/v1/sources" => "watch",
        "/v1/leadership" | "/v1/engine" | "/v1/purge" | "/v1/calls/resume" | "/v1/members" => "operate",
        "/v1/failed" | "/v1/failed/rerun" | "/v1/failed/drop" => "operate",
        "/v1/domains/{domain}/module" | "/v1/domains/{domain}/back" => "publish inventory",
        "/v1/domains/{domain}/logs" => "read",
        "/v1/kafka" => "report",
        "/v1/events" | "/v1/events/check" => "submit inventory",
        "/v1/entities/{domain}" | "/v1/entities/{domain}/{entity}" | "/v1/queries" => "read",
        "/v1/outcomes" => "follow",
        _ => panic!("which right does {path} need?"),
    })
}

#[test]
fn s4_s25_each_route_needs_its_right_and_no_secret_is_written_down() {
    let (authority, site) = (Authority::new(), Site::formatted(Settings::small()));
    let identities = RIGHTS
        .map(|right| (right, right.replace(' ', "-"), authority.grant(&right.replace(' ', "-"), &[right])));
    authority.secure(&site);
    let (engine, mut body) = (site.start(), adjust_body(1, 5));
    body["key"] = "a marked key".into();
    for (route, method, _) in ROUTES {
        let path = route
            .replace("{name}", "main.js")
            .replace("{domain}", "inventory")
            .replace("{entity}", "item:1:1");
        let request = format!("{method} {}", path.replace("outcomes", "outcomes?follow=false"));
        let (needs, body) =
            (right_of(method, route), if *method == "POST" { body.to_string() } else { String::new() });
        for stranger in ["authority", "assize_guessed"] {
            let answer = authority.ask(&engine, stranger, &request, &body);
            assert_eq!(answer.status, if needs.is_some() { 401 } else { 200 }, "{request}");
            assert_eq!(answer.head.contains("www-authenticate: bearer"), needs.is_some());
        }
        for (has, name, token) in &identities {
            for answer in [name, token].map(|who| authority.ask(&engine, who, &request, &body)) {
                match needs.filter(|needs| {
                    !needs.is_empty() && needs != has && (*needs, *has) != ("report", "operate")
                }) {
                    Some(needs) => assert!(
                        answer.status == 403
                            && answer.body.contains(&format!("{name} lacks the right `{needs}`")),
                        "{request}"
                    ),
                    None => assert!(
                        [200, 400, 404].contains(&answer.status),
                        "{name}, {request}: {}",
                        answer.body
                    ),
                }
            }
            let plain =
                ask_with(&engine, method, &path, &format!("authorization: Bearer {token}\r\n"), &body);
            assert_eq!(plain.status, if path.ends_with('z') { 200 } else { 401 }, "S20: {request}");
        }
    }
    let shown = ["GET /metrics", "GET /v1/status"]
        .map(|request| authority.ask(&engine, "watch", request, "").body)
        .concat();
    assert!(shown.contains("assize_certificate_expiry_timestamp_seconds{of=\"client\",name=\"follow\"}"));
    engine.terminate();
    let (said, key) = (engine.wait().1, authority.read("replica-0.pem"));
    assert!(
        is_audited(&said, ["login", "read", "http"], "token sha256:")
            && is_audited(&said, ["refused", "read", "http"], "`watch`")
    );
    let marked =
        ["assize_guessed", "a marked key", body["payload"].as_str().unwrap(), key.lines().nth(2).unwrap()];
    for secret in identities.iter().map(|(.., token)| token.as_str()).chain(marked) {
        assert!(!said.contains(secret) && !shown.contains(secret), "{secret}");
    }
}

#[test]
fn b35_a_further_thread_leaves_most_identities_to_the_first() {
    let cpus: Vec<u32> = assize::doctor::allowed_cpus().iter().take(2).map(|cpu| cpu.0).collect();
    let site = Site::formatted(Settings { http: format!("cpus = {cpus:?}"), ..Settings::small() });
    let authority = Authority::new();
    let tokens: Vec<String> =
        (0..7).map(|till| authority.grant(&format!("till{till}"), &["submit inventory"])).collect();
    authority.secure(&site);
    let engine = site.start();
    let identity = authority.identity("authority");
    // Each thread gets one of two connections.
    let mut both = [(); 2].map(|()| {
        BufReader::new(Stream::tls(socket(&engine.http()), &identity, (0, LOOPBACK), Protocol::Http).unwrap())
    });
    let body = adjust_body(1, 1).to_string();
    for token in &tokens {
        for stream in &mut both {
            let head = "POST /v1/events HTTP/1.1\r\nhost: assize\r\ncontent-type: application/json";
            let request = format!(
                "{head}\r\nauthorization: Bearer {token}\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
            stream.get_mut().write_all(request.as_bytes()).unwrap();
            let head: Vec<String> =
                stream.lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
            assert!(head[0].starts_with("HTTP/1.1 200"), "{head:?}");
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
            stream.read_exact(&mut vec![0; length.parse().unwrap()]).unwrap();
        }
    }
    let tasks = std::fs::read_dir(format!("/proc/{}/task", engine.id())).unwrap();
    let names = tasks.filter_map(|task| std::fs::read_to_string(task.ok()?.path().join("comm")).ok());
    let gateways = names.filter(|name| name == "gateway\n").count();
    assert_eq!(gateways, if cpus.len() == 2 { 7 + 4 } else { 7 });
    drop(both);
    engine.stop();
}

#[test]
fn z13_only_its_author_publishes_a_module_and_the_audit_log_names_it() {
    let authority = Authority::new();
    let site = Site::formatted(Settings::small());
    authority.grant("author", &["publish tally"]);
    authority.grant("neighbour", &["publish bank", "submit bank"]);
    authority.grant("chief", &["publish *"]);
    authority.grant("till", &["submit tally"]);
    authority.secure(&site);
    site.without_certificate.set(Some("loopback"));
    let engine = site.start();
    let put = |who: &str, domain: &str, factor: u64| {
        let file = assize_test_modules::Tally::times(factor).file();
        let web = assize_client::Stream::tls(
            super::socket(&engine.http()),
            &authority.identity(who),
            (0, crate::site::LOOPBACK),
            assize_tls::Protocol::Http,
        );
        let mut stream = web.unwrap();
        let head = format!(
            "PUT /v1/domains/{domain}/module HTTP/1.1\r\nconnection: close\r\ncontent-length: {}\r\n\r\n",
            file.len()
        );
        stream.write_all(&[head.as_bytes(), &file].concat()).unwrap();
        crate::faces::read_answer(&mut stream)
    };
    for who in ["authority", "operator", "till", "neighbour"] {
        assert_eq!(put(who, "tally", 1).status, 403, "{who}");
    }
    assert_eq!(put("neighbour", "bank", 1).status, 422);
    assert_eq!(put("chief", "tally", 1).status, 200);
    let published = put("author", "tally", 2).json();
    let add = json!({"domain": "tally", "event": {"add": {"counter": 7, "amount": 1}}}).to_string();
    for (who, status) in [("till", 200), ("client", 200), ("author", 403), ("neighbour", 403)] {
        assert_eq!(authority.ask(&engine, who, "POST /v1/events", &add).status, status, "{who}");
    }
    engine.terminate();
    let words =
        format!("version 2 after slot {}, hash {}", published["slot"], published["hash"].as_str().unwrap());
    assert!(is_audited(&engine.wait().1, ["result", "author", "http"], &words));
}

#[test]
fn a24_only_an_operator_and_the_engine_may_touch_the_source_of_a_sweep() {
    let (authority, site) = (Authority::new(), Site::formatted(Settings::small()));
    authority.grant("till", &["submit *", "sources"]);
    authority.grant("admin", &["submit *", "sources", "operate"]);
    authority.secure(&site);
    let engine = site.start();
    let [till, admin] = ["till", "admin"].map(|name| authority.client(name, &[engine.address()]));
    for name in ["assize-sweep/0", "assize-sweep/4294967295"] {
        let said = till.source(name).expect_err(name).to_string();
        assert!(said.contains("lacks the right `operate`"), "{said}");
        admin.source(name).unwrap();
    }
    till.source("assize-sweeper/0").unwrap();

    for event in [
        json!({"adjust": {"item": "item:1:1", "delta": 5, "reason": 0}}),
        json!({"reserve": {"reservation": "reservation:1", "item": "item:1:1", "quantity": 1}}),
        json!({"confirm": {"reservation": "reservation:1", "item": "item:1:1"}}),
    ] {
        let body = json!({"domain": "inventory", "event": event}).to_string();
        assert_eq!(authority.ask(&engine, "till", "POST /v1/events", &body).json()["status"], "applied");
    }
    engine.stop();
    site.more.borrow_mut().push_str("[logic]\ninventory = 2\n");
    site.start().wait_until_said("removed what older logic left", 1);
}

#[test]
fn s4_s18_the_client_port_names_a_missing_right_and_a_removed_identity_is_cut_off() {
    let (authority, site) = (Authority::new(), Site::formatted(Settings::small()));
    authority.grant("till", &["submit inventory", "sources"]);
    let without = authority.read("access.toml");
    let token = authority.grant("orders", &["submit inventory", "follow"]);
    authority.secure(&site);
    let mut engine = site.start();
    let [mut orders, till, mut operator] =
        ["orders", "till", "operator"].map(|name| authority.client(name, &[engine.address()]));
    let other = NewEvent::new(assize_telemetry::TELEMETRY, 1, vec![0; 16]);
    for (said, lacks) in [
        (
            orders.submit_in_any_order(&[adjust(1, 100), other.clone()]).unwrap_err().to_string(),
            "submit telemetry",
        ),
        (orders.read(INVENTORY, &[item_of(1)]).unwrap_err().to_string(), "read"),
        (orders.source("till").unwrap_err().to_string(), "sources"),
        (till.source("till").unwrap().send(&[other]).unwrap_err().to_string(), "submit telemetry"),
    ] {
        assert!(said.contains(&format!("lacks the right `{lacks}`")), "{said}");
    }
    assert!(
        orders.submit(&[adjust(1, 1)]).unwrap()[0].took_effect(),
        "a refusal does not spoil the next call"
    );
    assert!(till.source("till").unwrap().send(&[adjust(1, 2)]).unwrap()[0].took_effect());
    assert_eq!(quantities_of(&mut operator, &[1]), [3]);
    let load = |identity: &str| {
        assize_load()
            .args([engine.address(), "--seconds", "1", "--connections", "2"])
            .env("ASSIZE_IDENTITY", identity)
            .output()
            .unwrap()
    };
    assert!(text(&load("")).contains("this port speaks TLS"));
    assert!(
        text(&load(&authority.path("operator.pem"))).contains("operator lacks the right `submit inventory`")
    );
    assert!(load(&authority.path("client.pem")).status.success());

    let mut outcomes = authority.send(&engine, &token, "GET /v1/outcomes?from=now", "");
    outcomes.read_exact(&mut [0; 12]).unwrap();
    replace(authority.path("access.toml"), &without);
    engine.wait_until_said("\"event\":\"cut\"", 2);
    outcomes.read_to_end(&mut Vec::new()).expect("the stream ends");
    let refused = orders.submit(&[adjust(1, 100)]).unwrap_err();
    assert!(
        matches!(refused, ClientError::Refused(_)) && refused.to_string().contains("no identity lists"),
        "{refused}"
    );
    assert_eq!(quantities_of(&mut operator, &[1]), [3]);
    assert!(is_audited(&engine.said(), ["refused", "orders", "client"], "`sources`"));
}

#[test]
fn s5_to_s8_events_and_keys_belong_to_their_identity_at_every_replica() {
    let (authority, cluster) = (Authority::new(), Cluster::formatted());
    let token = authority.grant("orders", &["submit inventory"]);
    cluster.sites.iter().for_each(|site| authority.secure(site));
    let mut running = Running::start(&cluster);
    let event =
        json!({"domain": "inventory", "event": {"adjust": {"item": "item:9:9", "delta": 7, "reason": 0}}})
            .to_string();
    let keyed = [NewEvent { key: Some(EventKey(77)), ..adjust(1, 1) }];
    let submit = |name| authority.client(name, &cluster.addresses()).submit(&keyed).unwrap().remove(0);
    let first = submit("orders");
    let [operator, client, trusting] =
        ["operator", "client", "authority"].map(|name| authority.path(&format!("{name}.pem")));
    for replica in 0..3 {
        let http = running.engine(replica).http();
        let submitted = ["submit", &event, "--key", "k", "--http", &http, "--identity"];
        let own = assizectl().args(submitted).arg(&trusting).env("ASSIZE_TOKEN", &token).output().unwrap();
        assert!(
            own.status.success() && text(&own).contains("applied before") == (replica > 0),
            "{}",
            text(&own)
        );
        let other = assizectl().args(submitted).arg(&client).output().unwrap();
        assert!(!other.status.success() && text(&other).contains("another identity"), "{}", text(&other));
        let at = ["--http", &http, "--identity", &operator];
        let tail = ctl_json(&[&["tail", "--from", "oldest", "--limit", "3"], &at[..]].concat(), 0);
        assert_eq!(
            tail.iter().map(|outcome| &outcome["by"]).collect::<Vec<_>>(),
            ["orders", "orders", "client"]
        );
        let local =
            ctl_document(&[&["get", "inventory", "item:9:9", "--consistency", "local"], &at[..]].concat(), 0);
        assert_eq!(local["state"]["quantity"], 7);
    }
    let seen = authority.ask(running.engine(0), "operator", "GET /v1/cluster", "").json();
    assert!((0..3).all(|replica| seen["replicas"][replica]["reached"] == true), "{seen}");
    ctl(&["upgrade", "--to", "6", "--http", &running.engine(0).http(), "--identity", &client], 2);
    let status = authority.ask(running.engine(0), "operator", "POST /v1/leadership", "{\"to\": 1}").status;
    running.engine(0).wait_until_said(&format!("POST /v1/leadership to 1: {status}"), 1);
    assert!(is_audited(
        &running.engine(0).said(),
        ["command", "operator", "http"],
        "POST /v1/leadership to 1"
    ));

    (0..3).for_each(|replica| running.kill(replica));
    let data = cluster.sites[2].data();
    assert_eq!(
        ctl_json(&["history", "inventory/item:9:9", "--data", data.to_str().unwrap()], 0)[1]["by"],
        "orders"
    );
    let _running = Running::start(&cluster);
    let (own, other) = (submit("orders"), submit("client"));
    assert_eq!((own.status, own.response), (Status::Duplicate, first.response));
    assert_eq!((other.status, other.response), (Status::Conflict, Vec::new()));
}
