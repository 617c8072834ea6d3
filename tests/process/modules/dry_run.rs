//! `assize publish --try`.

use std::fs;

use assize_test_modules::{DOOMED, Tally};
use assize_test_support::rng::Rng;
use assize_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::tools::{archived, beside, publish_twice, restored_from_archive, run, with_archive};
use super::{event, publish, submit};
use crate::ctl::ctl_document;
use crate::engine::DEADLINE;
use crate::faces::{ask, ask_with, post};
use crate::site::{Settings, Site, assize, text};

/// What it says, with single spaces.
#[track_caller]
fn tried(site: &Site, tally: &Tally, options: &str, code: i32) -> String {
    let file = beside(site, "new.wasm");
    fs::write(&file, tally.file()).unwrap();
    let output = assize().args(["publish", &file, "--try"]).args(options.split(' ')).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{}", text(&output));
    text(&output).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn expect(said: &str, all: &[&str]) {
    all.iter().for_each(|words| assert!(said.contains(words), "no `{words}` in: {said}"));
}

fn back_up(site: &Site) -> String {
    let backups = beside(site, "backups");
    run(&format!("backup take {backups} --data {}", site.data().display()));
    backups
}

/// `custom` does this, and then returns the total of the counter whose id lies at 1025.
fn reading(first: &str) -> Tally {
    Tally { custom: format!("{first} (drop (call $exists)) (i64.load (i32.const 64))"), ..Tally::times(1) }
}

fn three_shards() -> Site {
    Site::formatted(Settings { cores: vec![vec![0, 1, 2]], ..Settings::small() })
}

/// Each answer shows the state that its event has found, so the same rules give it again only on the same state.
#[test]
fn z21_new_rules_find_the_states_that_each_event_found() {
    let site = three_shards();
    let engine = site.start();
    let mut rng = Rng::seeded(1);
    let mut drawn =
        || event(["add", "add", "custom", "drop"][rng.below(4) as usize], rng.below(8), rng.below(6));
    let mut runs = 0;
    for (version, tally) in [reading(""), reading("").indexed()].iter().enumerate() {
        publish(&engine, tally);
        let mut events = Vec::new();
        for number in 0..300 {
            let mut one = if number % 3 == 0 { json!({"all": [drawn(), drawn(), drawn()]}) } else { drawn() };
            one["key"] = format!("{version}-{number}").into();
            events.extend(std::iter::repeat_n(one, 1 + usize::from(number % 7 == 0)));
        }
        // So a slot has stripes of all shards.
        let body = Value::from(events).to_string();
        let answers =
            ask_with(&engine, "POST", "/v1/events?order=any", "content-type: application/json\r\n", &body)
                .json();
        let answers = answers.as_array().unwrap();
        assert!(answers.iter().any(|answer| answer["failed"] == 2), "no member was undone");
        for answer in answers.iter().filter(|answer| answer["duplicate"] == false) {
            let whole = answer["responses"].as_array().map_or(1, Vec::len) as u64;
            runs += answer["failed"].as_u64().map_or(whole, |failed| failed + 1);
        }
    }
    engine.kill();
    expect(
        &tried(&site, &reading("").indexed(), &back_up(&site), 0),
        &[&format!(" 0 of {runs} events of tally")],
    );
}

#[test]
fn z21_new_rules_may_reach_an_entity_that_the_old_ones_never_used() {
    let site = three_shards();
    let engine = site.start();
    publish(&engine, &reading(""));
    submit(&engine, "add", 9, 40);
    submit(&engine, "custom", 1, 0);
    let all = [event("add", 9, 1), event("custom", 1, 0), event("add", 9, 1)];
    assert_eq!(post(&engine, Some("all"), &json!({"all": all})).json()["responses"], json!([41, 0, 42]));
    engine.kill();
    let mut new = reading("(i32.store8 (i32.const 1025) (i32.const 9))");
    new.description["events"][6]["reach"] = 1.into();
    let said = tried(&site, &new, &back_up(&site), 11);
    expect(&said, &["new applied 40", "in a transaction old applied 0 new applied 41", "2 of 5 events"]);
}

#[test]
fn z22_a_dry_run_succeeds_only_if_all_was_tried_and_nothing_differs() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    publish(&engine, &Tally::times(1));
    submit(&engine, "add", 7, 1);
    let second = submit(&engine, "add", 7, 2)["slot"].clone();
    // The two backups overlap.
    back_up(&site);
    submit(&engine, "custom", 7, 5);
    submit(&engine, "spin", 7, 5000);
    let last = submit(&engine, "drop", 7, 0)["slot"].clone();
    engine.kill();
    let backups = back_up(&site);
    let check = |tally: &Tally, options: &str, code: i32, words: &[&str]| {
        expect(&tried(&site, tally, &format!("{backups}{options}"), code), words);
    };
    check(&Tally::times(1), "", 0, &["0 of 5 events", "spin 1 0 0 0 0 0 500"]);
    // The first result is dropped, so the second event finds 1.
    check(&Tally::times(10), "", 11, &["old applied 3 new applied 21", "add 0 0 2 0 0 0"]);
    check(&Tally::times(10), &format!(" --after {second}"), 0, &["0 of 3 events"]);
    check(&Tally::times(10), &format!(" --to {second}"), 11, &["2 of 2 events"]);
    check(&Tally::times(1), &format!(" --after {last}"), 2, &["no event of tally in that period"]);
    check(&Tally::times(1), " --to 99999", 11, &["0 of 5 events", "which is before slot 99999"]);
    check(&Tally::times(1), " --after 9 --to 8", 2, &["--after must be before --to"]);
    check(&Tally::times(1), " --to 1", 2, &["had no domain tally then"]);
    check(&Tally::times(0), "", 11, &["new fault: the rules have used up their fuel", "add 0 2 0 0 0 2"]);

    let silent =
        Tally { custom: "(drop (call $add (local.get $amount))) i64.const 0".into(), ..Tally::times(1) };
    check(&silent, "", 11, &[r#"new counter {"id":7,"total":8}"#, "custom 0 0 0 1 0 0"]);

    let mut scanning = Tally::times(1).indexed();
    scanning.items =
        r#"(import "assize" "scan" (func $scan (type $import))) (data (i32.const 60000) "\08by_total")"#
            .into();
    scanning.custom =
        "(drop (call $scan (i32.const 1) (i32.const 60000) (i32.const 11) (i32.const 0))) i64.const 0".into();
    check(
        &scanning,
        "",
        11,
        &["0 of 4 events of tally would differ, and 1 more could not be tried", "index by_total"],
    );

    let mut renamed = Tally::times(1);
    renamed.description["reasons"][0] = "zero".into();
    check(&renamed, "", 1, &["the reason `nothing` was removed or renamed"]);
    check(&Tally::times(1), " --http 127.0.0.1:1", 2, &["cannot be used with"]);
    let without_try = assize().args(["publish", "none.wasm", "--after", "1"]).output().unwrap();
    expect(&text(&without_try), &["required", "--try"]);
}

#[test]
fn z22_a_gap_in_the_period_fails_a_dry_run() {
    let site = Site::formatted(Settings::with_checkpoints(vec![vec![0]]));
    let engine = site.start();
    let tally = Tally::times(1);
    publish(&engine, &tally);
    let first = submit(&engine, "add", 7, 1)["slot"].as_u64().unwrap();
    let backups = back_up(&site);
    let listed = || ctl_document(&["backup", "list", &backups], 0);
    let saved = listed()[0]["contents"]["slot"].as_u64().unwrap();
    wait_until(DEADLINE, || {
        submit(&engine, "add", 7, 1);
        (ask(&engine, "GET", "/v1/status").json()["slots"]["checkpoint"].as_u64() > Some(saved + 1))
            .then_some(())
    })
    .expect("a checkpoint");
    submit(&engine, "add", 7, 1);
    engine.kill();
    back_up(&site);
    expect(
        &tried(&site, &tally, &backups, 11),
        &[&format!("no backup has those after slot {saved},"), " 0 of "],
    );
    tried(&site, &tally, &format!("{backups} --after {}", saved + 1), 11);
    tried(&site, &tally, &format!("{backups} --to {}", saved + 1), 11);
    let within_gap = tried(&site, &tally, &format!("{backups} --after {saved} --to {}", saved + 1), 11);
    expect(&within_gap, &["no backup has those after", "0 of 0 events"]);
    tried(&site, &tally, &format!("{backups} --to {first}"), 0);
    tried(&site, &tally, &format!("{backups} --after {}", listed()[1]["contents"]["first_slot"]), 0);
}

#[test]
fn z22_another_timer_is_a_difference() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let mut tally = Tally::times(1);
    publish(&engine, &tally);
    submit(&engine, "add", 1, DOOMED);
    submit(&engine, "add", 2, 1);
    engine.kill();
    tally.description["kinds"][0]["timer"] = true.into();
    let said = tried(&site, &tally, &back_up(&site), 11);
    expect(&said, &["old the counter is never due new the counter is due at 1970", "1 of 2 events"]);
}

#[test]
fn z21_an_archive_is_tried_across_its_publishes() {
    let site = archived(publish_twice);
    let archive = format!("{} --key-file {}", beside(&site, "archive"), beside(&site, "key"));
    expect(
        &tried(&site, &Tally::times(1).indexed(), &archive, 11),
        &["old applied 133 new applied 106", " add 2 0 "],
    );
}

#[test]
fn z22_the_archive_of_a_restored_cluster_names_its_parent() {
    let restored = restored_from_archive(|engine| drop(publish(engine, &Tally::times(5))));
    let site = with_archive(restored, |_| {});
    let archive = format!("{} --key-file {}", beside(&site, "archive"), beside(&site, "key"));
    expect(&tried(&site, &Tally::times(100), &archive, 0), &["restored from its parent", "0 of 1 events"]);
}
