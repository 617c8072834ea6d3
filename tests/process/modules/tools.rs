//! The stock tools, which have no file of the module.

use std::fs;
use std::path::Path;

use assize_test_modules::Tally;
use serde_json::{Value, json};

use super::{event, publish, submit};
use crate::ctl::{ctl, ctl_json};
use crate::engine::Engine;
use crate::faces::{ask, ask_until};
use crate::site::{Settings, Site, assize, assize_load, assizectl, text};

/// The documents of a command line that succeeds.
pub(super) fn run(line: &str) -> Vec<Value> {
    ctl_json(&line.split(' ').collect::<Vec<_>>(), 0)
}

fn refusal(line: &str) -> String {
    text(&ctl(&line.split(' ').collect::<Vec<_>>(), 2))
}

/// A path in the site's folder.
pub(super) fn beside(site: &Site, name: &str) -> String {
    site.data().with_file_name(name).to_str().unwrap().to_owned()
}

fn file(site: &Site, name: &str, content: impl ToString) -> String {
    let path = beside(site, name);
    fs::write(&path, content.to_string()).unwrap();
    path
}

/// That of counter 7 in a data directory.
fn total(data: &Path) -> Value {
    let replayed = run(&format!("replay --data {} --entity tally/counter:7", data.display()));
    replayed[0]["states"]["tally/counter:7"]["total"].clone()
}

#[test]
fn z14_the_tools_learn_a_module_from_a_replica() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    publish(&engine, &Tally::times(2));
    let http = engine.http();

    // So many rows go to the client port.
    let table = file(&site, "adds.csv", format!("counter,amount\n{}", "7,1\n".repeat(1001)));
    let answers = run(&format!("submit {table} --each-row tally/add --http {http}"));
    assert_eq!(answers[1000]["response"], 2002);
    // Only a tool that has the types can read the bytes of an earlier response.
    let mut again = event("add", 7, 3);
    again["origin"] = json!({"position": "1.0.0", "responses": ["000900000000000000"]});
    let events = file(&site, "adds.json", again);
    // The tool has no code to ask what the figures mean.
    assert_eq!(
        ctl_json(&["submit", &events, "--resend", "--http", &http], 11)[0]["differs"]["first_response"],
        9
    );
    assert!(
        run(&format!("generate python tally --http {http}"))[0]["source"].to_string().contains("Counter")
    );

    let load = |line: &str, code: i32| {
        let output = assize_load()
            .args(line.split(' '))
            .args([engine.address(), "--connections", "2"])
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(code), "{}", text(&output));
        text(&output)
    };
    assert!(load("--domain tally", 2).contains("--domains-from"));
    load(&format!("replay {events} --domains-from {http}"), 0);
    assert_eq!(run(&format!("get tally counter:7 --http {http}"))[0]["state"]["total"], 2014);
    load(
        &format!("--domain tally --events add --accounts 9 --rate 200 --seconds 0.2 --domains-from {http}"),
        0,
    );
    assert!(run(&format!("list tally --http {http}")).len() > 1);
    engine.stop();
}

#[test]
fn z14_the_tools_learn_a_domain_of_another_program() {
    let site = Site::new(Settings::small());
    site.more_domains.set(true);
    site.format(&["--warden-capacity", "1000", "--entity-capacity", "1000"]);
    let engine = site.start();
    let table = file(&site, "accounts.csv", "account\nalice\nbob\n");
    let http = engine.http();
    let line = format!(
        "replay {table} {} --each-row bank/open --connections 2 --domains-from {http}",
        engine.address()
    );
    let output = assize_load().args(line.split(' ')).output().unwrap();
    assert!(output.status.success(), "{}", text(&output));
    assert_eq!(run(&format!("list bank --kind account --http {http}")).len(), 2);
    engine.stop();
}

/// Counter 7 gets 1 and 2 under the first version, and 30 under the second, which has an index.
pub(super) fn publish_twice(engine: &Engine) {
    publish(engine, &Tally::times(1));
    submit(engine, "add", 7, 1);
    submit(engine, "add", 7, 2);
    publish(engine, &Tally::times(10).indexed());
    submit(engine, "add", 7, 3);
}

#[test]
fn z14_a_backup_is_read_restored_and_undone_across_publishes() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    publish_twice(&engine);
    engine.kill();
    let data = site.data();
    let history = run(&format!("history --data {} tally/counter:7", data.display()));
    assert_eq!(history[2]["after"], json!({"id": 7, "total": 3}));
    assert_eq!(history[2]["event"]["add"]["amount"], 2);

    let backups = beside(&site, "backups");
    run(&format!("backup take {backups} --data {}", data.display()));
    run(&format!("backup verify {backups}"));
    let mut events = run(&format!("backup events {backups} --after 0"));
    assert_eq!(
        events.iter().map(|line| line["event"]["add"]["amount"].clone()).collect::<Value>(),
        json!([1, 2, 3])
    );

    let restore = |name: &str, options: &str| {
        format!("restore {backups} --replica 0 --data {} {options}", beside(&site, name))
    };
    let restored = |name: &str, options: &str| {
        run(&restore(name, options));
        total(beside(&site, name).as_ref())
    };
    let slot: u64 =
        events[0]["origin"]["position"].as_str().unwrap().split('.').next().unwrap().parse().unwrap();
    assert_eq!(restored("first", &format!("--to {slot}")), 1);
    assert_eq!(restored("undone", &format!("--without {}", file(&site, "bad.json", &events[0]))), 32);
    events[0]["event"]["add"]["amount"] = json!(100);
    let changed = file(&site, "changed.json", &events[0]);
    assert!(
        refusal(&restore("none", &format!("--without {changed}")))
            .contains("is not the one that the log has")
    );
    assert_eq!(restored("corrected", &format!("--corrected {changed}")), 132);

    // The switch and the event that confirms it lie between the seal and the first event.
    let sealed = slot - 3;
    events[0]["origin"]["position"] = json!(format!("{sealed}.0.0"));
    let of_catalog = file(&site, "catalog.json", &events[0]);
    assert!(
        refusal(&restore("none", &format!("--corrected {of_catalog}"))).contains("the log has another event")
    );
    run(&restore("before", &format!("--to {sealed}")));
    let said = refusal(&format!("replay --data {} --entity tally/counter:7", beside(&site, "before")));
    assert!(said.contains("no domain tally") && !said.contains("modules"), "{said}");

    let wider = Site::new(Settings { cores: vec![vec![0, 1, 2]], ..Settings::small() });
    run(&format!("restore {backups} --replica 0 --shards 3 --data {}", wider.data().display()));
    let engine = wider.start();
    assert_eq!(submit(&engine, "add", 7, 1)["response"], 43);
    assert_eq!(
        run(&format!("list tally --index by_total --http {}", engine.http()))[0]["state"]["total"],
        43
    );
    engine.stop();
}

/// A site with an archive. Its base has the first version and a total of 100, and its slots what `then` does.
pub(super) fn archived(then: impl FnOnce(&Engine)) -> Site {
    with_archive(Site::formatted(Settings::small()), then)
}

pub(super) fn with_archive(site: Site, then: impl FnOnce(&Engine)) -> Site {
    let archive = beside(&site, "archive");
    let key = beside(&site, "key");
    fs::create_dir(&archive).unwrap();
    assert!(assize().args(["secret", &key]).output().unwrap().status.success());
    site.more.replace(format!("[backup]\nto = {archive:?}\nkey_file = {key:?}\n"));
    let engine = site.start();
    publish(&engine, &Tally::times(100));
    submit(&engine, "add", 7, 1);
    let mut follow = assizectl();
    follow.args(["backup", "follow", "--config"]).arg(site.config());
    let follower = Engine::spawn(follow);
    ask_until(&engine, "/v1/status", |status| status.json()["backup"]["base_slot"].is_u64());
    then(&engine);
    follower.terminate();
    let (ended, said) = follower.wait();
    assert!(ended.success(), "{said}");
    engine.stop();
    site
}

pub(super) fn restored_from_archive(then: impl FnOnce(&Engine)) -> Site {
    let site = archived(then);
    let [archive, key] = ["archive", "key"].map(|name| beside(&site, name));
    let restored = Site::new(Settings::small());
    run(&format!("restore {archive} --key-file {key} --replica 0 --data {}", restored.data().display()));
    restored
}

#[test]
fn z14_the_archive_has_the_modules_of_its_base_and_of_its_slots() {
    assert_eq!(total(&restored_from_archive(publish_twice).data()), 133);
}

#[test]
fn z16_the_archive_has_a_publish_that_no_client_follows() {
    let site = restored_from_archive(|engine| drop(publish(engine, &Tally::times(5))));
    let engine = site.start();
    assert_eq!(submit(&engine, "add", 7, 1)["response"], 105);
    engine.stop();
}

#[test]
fn z36_status_names_a_module_with_the_interpreter_of_0_4() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let status = || text(&ctl(&["status", "--http", &engine.http()], 0));
    publish(&engine, &Tally::times(1));
    assert!(!status().contains("--refresh"), "{}", status());
    let words =
        r#"(data (i32.const 60000) "this is the interpreter alone: run `assize publish` in the folder")"#;
    publish(&engine, &Tally { items: words.to_owned(), ..Tally::times(1) });
    assert!(status().contains("warning: module tally: its interpreter compares"), "{}", status());
}

#[test]
fn s35_a_large_file_with_an_internal_event_is_refused_whole() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    publish(&engine, &Tally::times(1).with_callers());
    let file = beside(&site, "events.ndjson");
    let adds = format!("{}\n", event("add", 1, 1)).repeat(1005);
    fs::write(&file, format!("{adds}{}\n", event("drop", 1, 0))).unwrap();
    let said = text(&ctl(&["submit", &file, "--http", &engine.http()], 2));
    assert!(said.contains("1006") && said.contains("only the engine sends it"), "{said}");
    assert_eq!(ask(&engine, "GET", "/v1/entities/tally/counter:1").status, 404);
    engine.stop();
}
