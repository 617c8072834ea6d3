//! Restores, undos and dry runs keep indexes and sweeps exact.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::items::{FROZEN, Shop, apply, quantities};
use super::tools::{archived, beside, run};
use crate::ctl::{ctl, ctl_json};
use crate::engine::Engine;
use crate::site::{Settings, Site, assize, text};

/// Backups of a cluster with two shards.
struct History {
    site: Site,
    backups: String,
}

/// 20 items of 100 in four shops. An import drops 5. An index and a sweep follow, a sale, and another version.
fn import_and_publish(engine: &Engine) {
    Shop::plain().publish(engine);
    let items: Vec<String> = (0..20).map(|n| format!("{}:{n}", n % 4)).collect();
    for item in &items {
        apply(engine, "open", item, 100, item);
    }
    for item in &items[..5] {
        apply(engine, "drop", item, 0, item);
    }
    Shop::plain().indexed().sweeping().publish(engine);
    Shop::plain().indexed().sweeping().again().publish(engine);
    apply(engine, "add", "3:19", 1, "3:19");
}

impl History {
    fn of(events: impl FnOnce(&Engine)) -> History {
        let site = Site::formatted(shards(2));
        let engine = site.start();
        events(&engine);
        engine.kill();
        let backups = beside(&site, "backups");
        run(&format!("backup take {backups} --data {}", site.data().display()));
        History { site, backups }
    }

    /// What the sweeper of 0.4.0 wrote under engine version 9, during [`import_and_publish`]. Then the item `1:50` was
    /// opened with the twin `2:6`, and the index `of_twin` was published.
    fn released() -> History {
        let site = Site::new(shards(2));
        let archive =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/process/released/dc2637b-shop.tar.gz");
        let mut tar = Command::new("tar");
        assert!(tar.arg("-xzf").arg(archive).args(["-C", &beside(&site, "")]).status().unwrap().success());
        History { backups: beside(&site, "backups"), site }
    }

    /// The lines of `backup events` with events of this kind, those of sweeps included.
    fn lines(&self, kind: &str) -> Vec<Value> {
        let first = &run(&format!("backup list {}", self.backups))[0][0]["contents"]["first_slot"];
        let mut all = run(&format!("backup events {} --after {first} --ordered", self.backups));
        all.retain(|line| !line["event"][kind].is_null());
        all
    }

    fn file(&self, lines: &[Value]) -> String {
        let path = beside(&self.site, "import.ndjson");
        fs::write(&path, lines.iter().map(|line| format!("{line}\n")).collect::<String>()).unwrap();
        path
    }

    /// The new replica, and what the restore has said.
    #[track_caller]
    fn restore(&self, count: u16, options: &str, code: i32) -> (Site, String) {
        let site = Site::new(shards(count));
        let data = site.data().display().to_string();
        let line = format!("restore {} --replica 0 --shards {count} --data {data} {options}", self.backups);
        let said = text(&ctl(&line.split_whitespace().collect::<Vec<_>>(), code));
        (site, said)
    }

    /// That of the sale in [`import_and_publish`].
    fn end(&self) -> u64 {
        slot_of(self.lines("add").last().unwrap())
    }
}

fn shards(count: u16) -> Settings {
    Settings { cores: vec![(0..count).collect()], segment_bytes: "1MiB", ..Settings::small() }
}

fn slot_of(line: &Value) -> u64 {
    line["origin"]["position"].as_str().unwrap().split('.').next().unwrap().parse().unwrap()
}

#[track_caller]
fn expect(said: &str, all: &[&str]) {
    all.iter().for_each(|words| assert!(said.contains(words), "no `{words}` in: {said}"));
}

/// The list and the index both have these quantities.
#[track_caller]
fn expect_items(engine: &Engine, expected: &[u64]) {
    assert_eq!(quantities(engine, &[]), expected);
    let of_shop = |shop| quantities(engine, &["--index", "stock", "--equal", shop]);
    let mut indexed: Vec<u64> = ["0", "1", "2", "3"].into_iter().flat_map(of_shop).collect();
    indexed.sort_unstable();
    assert_eq!(indexed, expected);
}

fn undo_the_import(history: &History) {
    let to = history.end();
    let without = || format!("--to {to} --without {}", history.file(&history.lines("drop")));
    let (site, said) = history.restore(2, &without(), 0);
    assert!(!said.contains("DIFFERS") && !said.contains("other figures"), "{said}");
    expect_items(&site.start(), &[&[105; 19][..], &[106]].concat());

    let of_sweep = format!("--without {}", history.file(&history.lines("add")[..1]));
    expect(&history.restore(2, &of_sweep, 2).1, &["a backfill has sent its event"]);

    // Another replica evaluates the same with other memory (Y23).
    let word_after = |words: &str| said.split_once(words).unwrap().1.split([' ', ',', ';']).next().unwrap();
    let like = format!("{} --memory 1MiB --cluster {}", without(), word_after("new cluster "));
    expect(&history.restore(2, &like, 0).1, &[word_after("digest "), word_after("goes on with slot ")]);

    // The last items but one get other ids, so the log has events of the sweep for items that never exist.
    let mut corrected = history.lines("open")[14..19].to_vec();
    for (n, line) in (30..).zip(&mut corrected) {
        line["event"]["open"]["item"] = format!("1:{n}").into();
    }
    let (site, _) = history.restore(3, &format!("--to {to} --corrected {}", history.file(&corrected)), 0);
    expect_items(&site.start(), &[&[105; 14][..], &[106]].concat());
}

#[test]
fn y28_an_undo_fills_indexes_and_sweeps_anew() {
    undo_the_import(&History::of(import_and_publish));
}

#[test]
fn y28_an_undo_sweeps_anew_in_a_released_log() {
    undo_the_import(&History::released());
}

#[test]
fn y28_a_sweep_that_had_found_nothing_meets_what_comes_back() {
    let history = History::of(|engine| {
        Shop::plain().publish(engine);
        apply(engine, "open", "1:1", 100, "1:1");
        apply(engine, "drop", "1:1", 0, "1:1");
        Shop::plain().indexed().sweeping().publish(engine);
        Shop::plain().indexed().sweeping().again().publish(engine);
        apply(engine, "open", "1:2", 100, "1:2");
    });
    let (site, _) = history.restore(2, &format!("--without {}", history.file(&history.lines("drop"))), 0);
    expect_items(&site.start(), &[100, 105]);
}

#[test]
fn y28_an_undo_is_refused_if_a_publish_cannot_take_what_comes_back() {
    let history = History::of(|engine| {
        Shop::plain().publish(engine);
        apply(engine, "open", "1:1", FROZEN, "1:1");
        apply(engine, "open", "1:2", 100, "2:2");
        apply(engine, "open", "1:3", 100, "1:3");
        apply(engine, "drop", "1:1", 0, "1:1");
        apply(engine, "drop", "1:2", 0, "1:2");
        Shop::plain().indexed_by_twin().sweeping().publish(engine);
        Shop::plain().indexed_by_twin().sweeping().again().publish(engine);
    });
    let causes = [["version 3 of shop", "item:1:1", "frozen"], ["version 2 of shop", "item:1:2", "of_twin"]];
    for (line, words) in history.lines("drop").into_iter().zip(causes) {
        let (site, said) = history.restore(2, &format!("--without {}", history.file(&[line])), 11);
        expect(&said, &words);
        expect(&said, &["Nothing was restored"]);
        assert!(!site.data().exists());
    }
}

fn restore_within_the_sweep(history: &History) {
    let mut slots: Vec<u64> = history.lines("add").iter().map(slot_of).collect();
    slots.pop();
    for (to, count) in (slots[0]..=slots[slots.len() - 1] + 1).zip([3, 2, 1].into_iter().cycle()) {
        let (site, _) = history.restore(count, &format!("--to {to}"), 0);
        let engine = site.start();
        run(&format!("upgrade --http {}", engine.http()));
        Shop::plain().indexed().sweeping().again().publish(&engine);
        assert_eq!(quantities(&engine, &[]), [105; 15], "after slot {to}, on {count} shards");
    }
}

#[test]
fn y29_a_restored_cluster_goes_on_with_a_sweep() {
    restore_within_the_sweep(&History::of(import_and_publish));
}

#[test]
fn y29_a_restored_cluster_goes_on_with_a_released_sweep() {
    restore_within_the_sweep(&History::released());
}

#[test]
fn y30_a_restore_names_an_entity_that_an_index_lacks() {
    let history = History::released();
    let words = ["shop", "of_twin", "item:1:50"];
    let (site, said) = history.restore(2, "", 11);
    expect(&said, &words);
    expect(&text(&ctl(&["backup", "verify", &history.backups], 11)), &words);
    let said = text(&ctl(&["checkpoint", "verify", "--data", site.data().to_str().unwrap()], 11));
    expect(&said, &words);
    assert!(!said.contains("program"), "{said}");
    assert_eq!(quantities(&site.start(), &[]).len(), 16);
}

#[test]
fn y22_other_figures_differ_unless_the_domain_says_what_they_mean() {
    for (effect, code, kind) in [(0, 11, "outcome"), (1, 11, "outcome"), (2, 0, "figures")] {
        let history = History::of(|engine| {
            Shop { effect, ..Shop::plain() }.publish(engine);
            for kind in ["open", "add", "add"] {
                apply(engine, kind, "1:1", 7, "1:1");
            }
        });
        let without = history.file(&history.lines("add")[..1]);
        let data = beside(&history.site, "undone");
        let line = ["restore", &history.backups, "--replica", "0", "--data", &data, "--without", &without];
        let told = ctl_json(&line, code);
        assert_eq!(told.iter().find_map(|line| line["differs"]["in"].as_str()), Some(kind));
    }
}

#[test]
fn y31_empty_replicas_wait_until_the_differences_are_accepted() {
    let mut opened = 0;
    let old = archived(|engine| {
        Shop { effect: 0, ..Shop::plain() }.publish(engine);
        [opened, _, _] = ["open", "add", "add"].map(|kind| apply(engine, kind, "1:1", 7, "1:1"));
    });
    let archive = fs::read_dir(beside(&old, "archive")).unwrap().next().unwrap().unwrap().path();
    let key = beside(&old, "key");
    let lines = run(&format!("backup events {} --key-file {key} --after {opened}", archive.display()));
    let without = beside(&old, "import.ndjson");
    fs::write(&without, lines[0].to_string()).unwrap();

    let site = Site::new(Settings::small());
    fs::create_dir(site.data()).unwrap();
    let order =
        format!("{}[cluster]\nrestore = {archive:?}\nrestore_without = {without:?}\n", old.more.borrow());
    let mut advice = String::new();
    for accepted in ["", "restore_accept = \"of-another-undo\"\n"] {
        site.more.replace(format!("{order}{accepted}"));
        let mut waiting = site.spawn();
        waiting.wait_until_said("restore_accept = ", 1);
        let said = waiting.said();
        expect(&said, &["DIFFERS"]);
        advice = said.split_once("restore_accept = ").unwrap().1.split('"').nth(1).unwrap().to_owned();
        waiting.kill();
    }
    site.more.replace(format!("{order}restore_accept = {advice:?}\n"));
    assert_eq!(quantities(&site.start(), &[]), [14]);
}

#[test]
fn z22_a_dry_run_tries_a_new_sweep_and_a_new_index_on_the_last_states() {
    let history = History::of(|engine| {
        Shop::plain().publish(engine);
        apply(engine, "open", "1:1", FROZEN, "1:1");
        apply(engine, "open", "1:2", 100, "2:2");
    });
    let tried = |shop: Shop, options: &[&str], code: i32| {
        let file = beside(&history.site, "new.wasm");
        fs::write(&file, shop.file()).unwrap();
        let output =
            assize().args(["publish", &file, "--try", &history.backups]).args(options).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{}", text(&output));
        text(&output)
    };
    tried(Shop::plain().indexed(), &[], 0);
    let said = tried(Shop::plain().sweeping(), &[], 11);
    expect(
        &said,
        &[
            "would change states with 1 of its 2 events",
            "item:1:2",
            "105",
            "would wait at item:1:1",
            "frozen",
        ],
    );
    expect(&tried(Shop::plain().indexed_by_twin(), &[], 11), &["`of_twin` has no place for item:1:2"]);
}
