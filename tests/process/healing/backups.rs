//! Backups beside damage, and what a restore keeps.

use std::path::Path;

use serde_json::Value;

use super::{KEYS, OUTCOMES, deliver, records, single, spoil};
use crate::ctl::backup::{folder, path};
use crate::ctl::{ctl, ctl_json};
use crate::engine::Engine;
use crate::faces::{ask, ask_until};
use crate::memory::Shop;
use crate::site::{Settings, Site, text};

fn take(site: &Site, backups: &Path) -> Value {
    ctl_json(&["backup", "take", path(backups), "--data", path(&site.data())], 0).pop().unwrap()
}

fn restored(site: &Site, backups: &Path) -> Engine {
    std::fs::remove_dir_all(site.data()).unwrap();
    ctl(&["restore", path(backups), "--data", path(&site.data()), "--replica", "0"], 0);
    site.start()
}

/// Its first segments of outcomes and keys are finished.
fn aged() -> (Site, Engine, Shop) {
    let (site, engine) = single(Settings::with_checkpoints(vec![vec![0]]), "");
    assert_eq!(deliver(&engine).status, 200);
    let mut shop = Shop::open(&mut engine.client(), 100);
    shop.age(&mut engine.client(), 200_000);
    (site, engine, shop)
}

#[test]
fn e7_lost_outcomes_fail_only_those_who_need_them_and_a_backup_names_them() {
    let ((site, engine, shop), backups) = (aged(), folder());
    spoil(&site.data(), records(&site.data(), OUTCOMES)[0], 0xff);
    let outcomes = "/v1/outcomes?from=oldest&limit=1&follow=false";
    assert!(!ask(&engine, "GET", outcomes).body.contains("applied"));
    ask_until(&engine, "/v1/status", |status| status.body.contains("damaged records without a copy"));
    ctl(&["status", "--http", &engine.http()], 11);
    assert_ne!(deliver(&engine).status, 200);
    assert!(take(&site, backups.path())["lacks"][0].as_str().unwrap().contains("the outcomes of shard 0"));
    engine.stop();
    let engine = restored(&site, backups.path());
    shop.check(&mut engine.client());
    assert_eq!(ask(&engine, "GET", "/v1/entities/inventory/sku:leeds:85123A").json()["state"]["quantity"], 5);
    let gap = ask(&engine, "GET", outcomes).body;
    assert!(gap.contains("lacked the outcomes"), "{gap}");
}

#[test]
fn a_bad_block_in_a_backup_spoils_no_later_one() {
    let ((site, engine, mut shop), backups) = (aged(), folder());
    let first = take(&site, backups.path());
    let first = Path::new(first["path"].as_str().unwrap());
    spoil(first, records(first, KEYS)[0], 1);
    shop.trade(&mut engine.client(), 10);
    engine.stop();
    let said = text(&ctl(&["backup", "take", path(backups.path()), "--data", path(&site.data())], 0));
    assert!(said.contains(&format!("{} is damaged, and the replica is not", first.display())), "{said}");
    shop.check(&mut restored(&site, backups.path()).client());
}

#[test]
fn a_restore_keeps_the_changes_of_outcomes_that_were_not_stored() {
    let ((site, engine), backups) = (single(Settings::small(), "[outcomes]\nchanges = true\n"), folder());
    assert_eq!(deliver(&engine).status, 200);
    engine.kill();
    // As if the kill had torn them.
    records(&site.data(), OUTCOMES).into_iter().for_each(|record| spoil(&site.data(), record, 0xff));
    take(&site, backups.path());
    let engine = restored(&site, backups.path());
    let line =
        ask_until(&engine, "/v1/outcomes?from=oldest&limit=1&follow=false", |it| it.body.contains("applied"))
            .body;
    assert!(line.contains("\"changes\""), "{line}");
}
