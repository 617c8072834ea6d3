//! What the HTTP interface says of modules. `secure/rights.rs` has the rights of identities.

use assize_module::MODULE_BYTES_MAX;
use assize_test_modules::Tally;
use serde_json::{Value, json};

use super::{event, publish, put, submit};
use crate::cluster::{Cluster, Running};
use crate::ctl::{ctl, ctl_json};
use crate::faces::{ask, ask_until, ask_with, post};
use crate::site::{Settings, Site, text};

const JSON: &str = "content-type: application/json\r\n";

#[test]
fn z6_callers_see_the_module_and_not_the_catalog() {
    let site = Site::formatted(Settings::small());
    site.more.replace("[outcomes]\nchanges = true\n[modules]\ninterpret = true\n".to_owned());
    let engine = site.start();
    let hash = publish(&engine, &Tally::times(1))["hash"].take();
    submit(&engine, "add", 7, 5);

    let get = |path: &str| ask(&engine, "GET", path);
    assert_eq!(get("/v1/whoami").json()["domain_names"], json!(["inventory", "telemetry", "tally"]));
    assert!(get("/v1/openapi.json").json()["components"]["schemas"]["tally.state.counter"].is_object());
    for path in ["/v1/domains/modules", "/v1/entities/modules", "/v1/entities/255/0"] {
        let answer = get(path);
        assert!(
            answer.status == 400 && answer.body.contains("telemetry (2), tally (700)"),
            "{}",
            answer.body
        );
    }
    let domains = get("/v1/status").json()["domains"].take();
    assert_eq!(domains[2]["module"], json!({"hash": hash, "runtime": "interpreter"}));
    assert!(domains[0].get("module").is_none() && domains.get(3).is_none(), "{domains}");
    let status = text(&ctl(&["status", "--http", &engine.http()], 0));
    let line =
        format!("module tally: version 1, hash {:.16}, interpreter on replica 0", hash.as_str().unwrap());
    assert!(status.contains(&line), "{status}");
    assert!(
        status.contains(&format!("domain inventory: version {} on replica 0", domains[0]["version"])),
        "{status}"
    );

    ask_until(&engine, "/v1/outcomes?from=oldest&follow=false", |lines| lines.body.contains("counter:7"));
    let mut outcomes = ctl_json(&["tail", "--from", "oldest", "--no-follow", "--http", &engine.http()], 0);
    assert_eq!(outcomes.pop().unwrap()["changes"][0]["state"], json!({"id": 7, "total": 5}));
    assert!(!outcomes.is_empty(), "the events of the publish keep their positions");
    for outcome in outcomes {
        assert!(
            ["domain", "timer", "entity"].iter().all(|member| outcome.get(member).is_none()),
            "{outcome}"
        );
        assert_eq!(outcome["changes"][0], Value::Null, "{outcome}");
    }
    engine.stop();
}

#[test]
fn z13_no_proxy_and_no_page_publishes_without_a_certificate_and_no_file_is_too_large() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    for header in ["origin: http://assize", "x-forwarded-for: 10.0.0.7"] {
        for (method, route) in [("PUT", "module"), ("POST", "back")] {
            let path = format!("/v1/domains/tally/{route}");
            let answer = ask_with(&engine, method, &path, &format!("{header}\r\n{JSON}"), r#"{"from": 1}"#);
            assert!(answer.status == 403 && answer.body.contains("no proxy"), "{}", answer.body);
        }
    }
    assert_eq!(put(&engine, "tally", &vec![0; MODULE_BYTES_MAX]).status, 422);
    let large = format!("expect: 100-continue\r\ncontent-length: {}\r\n", MODULE_BYTES_MAX + 1);
    let mut stream = std::net::TcpStream::connect(engine.http()).unwrap();
    let head = format!("PUT /v1/domains/tally/module HTTP/1.1\r\nconnection: close\r\n{large}\r\n");
    std::io::Write::write_all(&mut stream, head.as_bytes()).unwrap();
    let answer = crate::faces::read_answer(&mut stream);
    assert!(answer.status == 413 && answer.body.contains("a module has at most 4 MiB"), "{}", answer.body);
    engine.stop();
}

#[test]
fn z14_a_replica_that_has_missed_a_publish_refuses_nothing_for_good() {
    let cluster = Cluster::formatted();
    let mut running = Running::start(&cluster);
    let leader = cluster.leader();
    let late = (leader + 1) % 3;
    running.kill(late);
    publish(running.engine(leader), &Tally::times(1));
    running.kill(leader);
    running.kill((leader + 2) % 3);

    running.spawn(late);
    let engine = running.engine(late);
    engine.wait_until_said("http ", 1);
    ask_until(engine, "/v1/status", |status| status.status == 200);
    let add = event("add", 7, 5);
    assert_eq!(post(engine, None, &add).status, 503);
    assert_eq!(
        ask_with(engine, "POST", "/v1/events?errors=each", JSON, &json!([add]).to_string()).status,
        503
    );
    assert_eq!(ask(engine, "GET", "/v1/entities/tally/counter:7").status, 503);
    assert_eq!(post(engine, None, &json!({"domain": "inventory", "event": {"add": {}}})).status, 400);
}

#[test]
fn z14_a_replica_names_the_version_in_force_only_when_it_has_caught_up() {
    let cluster = Cluster::formatted();
    let mut running = Running::start(&cluster);
    for factor in 1..=6 {
        publish(running.engine(cluster.leader()), &Tally::times(factor));
    }
    (0..3).for_each(|replica| running.kill(replica));
    running.spawn(0);
    let first = running.engine(0);
    first.wait_until_said("\nhttp ", 1);
    ask_until(first, "/v1/status", |answer| answer.status == 200);
    let alone = ask(first, "GET", "/v1/openapi.json").status;
    let mut tool = crate::site::assizectl();
    tool.args(["generate", "python", "tally", "--timeout", "90", "--http", &first.http()]);
    let tool = std::thread::spawn(move || tool.output().unwrap());
    running.spawn_all();
    let answer = ask_until(running.engine(0), "/v1/domains/tally", |answer| answer.status == 200).json();
    assert_eq!((alone, answer["versions"].as_array().unwrap().last()), (503, Some(&json!(6))));
    let generated = tool.join().unwrap();
    assert!(generated.status.success(), "{}", text(&generated));
}

#[test]
fn s33_the_text_of_a_fault_stays_out_of_the_log_and_ends_with_a_purge() {
    let site = Site::new(Settings::small());
    site.format(&["--warden-capacity", "1Mi", "--entity-capacity", "16Ki", "--warden-ttl", "2s"]);
    let mut engine = site.start();
    publish(&engine, &Tally::times(0));
    submit(&engine, "add", 7, 1);
    engine.wait_until_said("domain-fault", 1);
    ask_until(&engine, "/v1/domains/tally/logs", |lines| lines.body.contains("used up their fuel"));
    ctl(&["purge", "--http", &engine.http()], 0);
    let lines = ask(&engine, "GET", "/v1/domains/tally/logs").json()["lines"].to_string();
    assert_eq!((lines.as_str(), engine.said().contains("used up their fuel")), ("[]", false));
    engine.stop();
}
