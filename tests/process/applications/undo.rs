//! An undo across a switch of logic that is compiled in.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use super::apply;
use super::reach::put;
use crate::ctl::ctl_json;
use crate::faces::ask_until;
use crate::site::{Settings, Site, built, text};

/// Version 2 adds an index, and its sweep closes the tickets of team 99.
#[test]
fn y28_an_undo_sweeps_anew_for_a_domain_that_is_compiled_in() {
    let site = Site::new(Settings { cores: vec![vec![0, 1]], ..Settings::small() });
    site.application.set(Some("first-tickets"));
    site.format(&["--warden-capacity", "1000"]);
    let engine = site.start();
    apply(&engine, &(0..20).map(|ticket| put(ticket, [1, 99][ticket as usize % 2], 0)).collect());
    let close = |ticket: u64| json!({"domain": "tickets", "event": {"close": {"ticket": ticket}}});
    apply(&engine, &(0..6).map(close).collect());
    engine.stop();
    site.application.set(Some("tickets"));
    site.more.replace("[logic]\ntickets = 3\n".to_owned());
    let engine = site.start();
    let is_last = |domain: &Value| domain["name"] == "tickets" && domain["version"] == 3;
    ask_until(&engine, "/v1/status", |status| {
        status.json()["domains"].as_array().unwrap().iter().any(is_last)
    });
    apply(&engine, &put(20, 1, 0));
    engine.kill();

    let folder = site.data().with_file_name("");
    let ctl = |line: &str| {
        let mut program = Command::new(built("examples/applications"));
        program.env("APPLICATION", "tickets").current_dir(&folder).arg("ctl").args(line.split(' '));
        let output = program.output().unwrap();
        assert!(output.status.success(), "{line}: {}", text(&output));
        String::from_utf8(output.stdout).unwrap()
    };
    ctl("backup take backups --data data");
    let later = ctl("backup events backups --after 0");
    let import: Vec<&str> = later.lines().filter(|line| line.contains("\"close\"")).collect();
    fs::write(folder.join("import.ndjson"), import.join("\n")).unwrap();
    fs::remove_dir_all(site.data()).unwrap();
    ctl("restore backups --without import.ndjson --data data --replica 0");

    let engine = site.start();
    let listed =
        |more: &[&str]| ctl_json(&[&["list", "tickets", "--http", &engine.http()], more].concat(), 0).len();
    assert_eq!((listed(&[]), listed(&["--index", "queue", "--equal", "1"])), (11, 11));
}
