//! What a backup holds of the last moment, where it can be restored to, and what readers of outcomes hear afterwards.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::Path;

use serde_json::{Value, json};

use super::backup::{folder, last, number, path};
use super::{ctl, ctl_json};
use crate::cluster::namespaces::{in_namespaces, sh};
use crate::cluster::{Cluster, Running};
use crate::engine::Engine;
use crate::faces::{adjust_body, ask, ask_until, post};
use crate::site::{Settings, Site, text};

/// Adds one so many times, each in a slot of its own. Returns the last slot.
fn add(engine: &Engine, times: usize) -> u64 {
    (0..times).map(|_| number(&post(engine, None, &adjust_body(1, 1)).json(), "slot")).max().unwrap()
}

fn take(backups: &Path, data: &Path) -> Value {
    last(ctl_json(&["backup", "take", path(backups), "--data", path(data)], 0))
}

fn restore_all(backups: &Path, sites: &[Site]) -> Value {
    let mut told = Value::Null;
    for (replica, site) in sites.iter().enumerate() {
        fs::remove_dir_all(site.data()).unwrap();
        let (replica, data) = (replica.to_string(), site.data());
        let mut restore = vec!["restore", path(backups), "--data", path(&data), "--replica", &replica];
        restore.extend(told["cluster"].as_str().into_iter().flat_map(|id| ["--cluster", id]));
        told = last(ctl_json(&restore, 0));
    }
    told
}

fn quantity(engine: &Engine) -> Value {
    ask(engine, "GET", "/v1/entities/inventory/item:7:1").json()["state"]["quantity"].clone()
}

#[test]
fn a_backup_has_every_answered_event_that_the_disk_has() {
    let (cluster, backups) = (Cluster::formatted(), folder());
    let mut running = Running::start(&cluster);
    let leader = cluster.leader();
    // With one follower away, the disk of the other has every event before it is answered.
    let [follower, away] = [1, 2].map(|further| (leader + further) % 3);
    running.kill(away);
    let answered = add(running.engine(leader), 5);
    assert!(number(&take(backups.path(), &cluster.sites[follower].data()), "slot") >= answered);
    let answered = add(running.engine(leader), 5);
    [follower, leader].into_iter().for_each(|replica| running.kill(replica));
    let taken = take(backups.path(), &cluster.sites[follower].data());
    assert!(number(&taken, "slot") >= answered && taken["chosen_slot"].is_u64(), "{taken}");

    let told = restore_all(backups.path(), &cluster.sites);
    let mut running = Running::start(&cluster);
    assert_eq!(quantity(running.engine(0)), 10);
    // A disk that is lost after a restore comes back as any other, and knows of the restore.
    let agreed = backups.path().join("agreed.json");
    fs::write(&agreed, ctl(&["agreed", "--data", path(&cluster.sites[0].data()), "--json"], 0).stdout)
        .unwrap();
    assert!(add(running.engine(0), 1) >= number(&told, "next_slot"));
    running.kill(2);
    fs::remove_dir_all(cluster.sites[2].data()).unwrap();
    ctl(&["rejoin", "--config", path(&cluster.sites[2].config()), "--agreed", path(&agreed)], 0);
    running.spawn(2);
    running.wait_until_serving();
    let undone = format!("/v1/outcomes?follow=false&from={}", number(&told, "slot") + 1);
    ask_until(running.engine(2), &undone, |answer| answer.status == 409);
}

#[test]
fn a_reader_hears_that_a_restore_has_undone_its_outcomes() {
    let (site, backups) =
        (Site::formatted(Settings { cores: vec![vec![0, 1]], ..Settings::small() }), folder());
    let engine = site.start();
    add(&engine, 5);
    let kept = number(&take(backups.path(), &site.data()), "slot");
    let mut undone = vec![add(&engine, 20)];
    engine.stop();
    // The second restore gives up the history of the first.
    for _ in 0..2 {
        assert_eq!(number(&restore_all(backups.path(), std::slice::from_ref(&site)), "slot"), kept);
        let engine = site.start();
        let newest = add(&engine, 30);
        let from =
            |position: &str| ask(&engine, "GET", &format!("/v1/outcomes?follow=false&from={position}"));
        for position in undone
            .iter()
            .flat_map(|slot| [format!("{slot}"), format!("{slot}.1.0")])
            .chain([format!("{}.0.0", kept + 1)])
        {
            let answer = from(&position);
            assert_eq!((answer.status, &answer.json()["slot"]), (409, &json!(kept)), "{position}");
        }
        for (position, outcomes) in
            [(kept.to_string(), 30), ("oldest".to_owned(), 35), (newest.to_string(), 0)]
        {
            assert_eq!(from(&position).body.matches("\"position\"").count(), outcomes, "{position}");
        }
        undone.push(newest);
        engine.stop();
    }
}

/// As root, for a service of another user.
#[test]
fn a_restore_works_inside_a_volume_and_keeps_its_owner() {
    in_namespaces("ctl::restored::a_restore_works_inside_a_volume_and_keeps_its_owner", || {
        const USER: u32 = 65_534;
        let (site, backups) = (Site::formatted(Settings::small()), folder());
        let engine = site.start();
        add(&engine, 3);
        engine.stop();
        take(backups.path(), &site.data());
        // The user reaches nothing below the build's folder, so all that it needs lies in a /run of this process's own.
        let program = crate::site::built("assize").to_str().unwrap().to_owned();
        sh(&format!(
            "mount -t tmpfs -o mode=755 none /run && cd /run && mkdir volume roots && touch assize && mount --bind '{program}' assize \
             && mount -t tmpfs -o uid={USER},mode=750 none volume && mkdir volume/lost+found && ln -s volume link"
        ));
        let serve = |data: &str| {
            fs::write("/run/replica.toml", site.config_text().replace(path(&site.data()), data)).unwrap();
            fs::set_permissions("/run/replica.toml", fs::Permissions::from_mode(0o644)).unwrap();
            let mut command = std::process::Command::new("/run/assize");
            command.args(["serve", "--config", "/run/replica.toml"]).current_dir("/run").uid(USER).gid(USER);
            command
        };
        let restore = |data: &str| {
            last(ctl_json(&["restore", path(backups.path()), "--data", data, "--replica", "0"], 0))
        };
        assert_eq!(restore("/run/roots/data")["owner"], "root");
        let said = text(&serve("/run/roots/data").output().unwrap());
        assert!(said.contains("belongs to root") && said.contains("chown -R"), "{said}");

        restore("/run/link");
        let volume = fs::metadata("/run/volume").unwrap();
        assert_eq!((volume.uid(), volume.mode() & 0o777), (USER, 0o750));
        let engine = Engine::start(serve("/run/volume"));
        add(&engine, 1);
        assert_eq!(quantity(&engine), 4);
        engine.stop();
    });
}
