//! What 0.2.0 and later releases stored opens whole, and takes more (V9). `make` says how each archive here was made,
//! and checks that it has the kinds of records that it is for. `cluster/released.rs` opens the first two releases.

mod ledger;
mod stock;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use assize_test_support::wait::wait_until;
use serde_json::Value;
use tempfile::TempDir;

use crate::cluster::Cluster;
use crate::ctl::backup::path;
use crate::ctl::{ctl, ctl_document};
use crate::engine::{DEADLINE, Engine};
use crate::faces::{ask, ask_until, ask_with, post};
use crate::memory::{LEAST, metric};
use crate::site::{Settings, Site};
use ledger::Ledger;
use stock::Stock;

#[test]
fn v9_three_replicas_and_a_backup_of_0_2_0_open_whole() {
    let stored = Stored::unpack("004e2ce", "64KiB");
    stored.opens(&[stored.restore("backup", 2, &[])], Stock::of(&stored));
    stored.opens(&stored.cluster(&[0, 1, 2]).sites, Stock::of(&stored));
}

#[test]
fn v9_a_log_with_switches_of_the_engine_opens_whole() {
    let stored = Stored::unpack("004e2ce-upgraded", "64KiB");
    stored.opens(&[stored.replica(2)], Stock::of(&stored));
}

#[test]
fn v9_three_replicas_of_0_3_0_open_whole() {
    let stored = Stored::unpack("f259669", "64KiB");
    stored.opens(&stored.cluster(&[0, 1]).sites, Stock::of(&stored));
}

#[test]
fn v9_runs_of_engine_version_7_open_whole() {
    let stored = Stored::unpack("dc2637b-engine-7", "64KiB");
    stored.opens(&[stored.replica(2)], Stock::of(&stored));
}

#[test]
fn v9_runs_and_cold_keys_of_0_4_0_open_whole() {
    let stored = Stored::unpack("dc2637b-keys", "256KiB");
    stored.opens(&[stored.replica(1)], Stock::of(&stored));
}

#[test]
fn v9_a_ledger_of_0_4_0_opens_whole() {
    let stored = Stored::unpack("dc2637b-ledger", "256KiB");
    stored.opens(&[stored.replica(1)], Ledger::stored());
}

#[test]
fn v9_a_backup_of_0_4_0_is_restored_whole() {
    let stored = Stored::unpack("dc2637b-ledger", "256KiB");
    stored.opens(&[stored.restore("backup", 1, &[])], Ledger::stored());
}

#[test]
fn v9_an_archive_of_0_4_0_is_restored_whole() {
    let stored = Stored::unpack("dc2637b-archive", "256KiB");
    let key = stored.file("key");
    stored.opens(&[stored.restore("archive", 2, &["--key-file", path(&key)])], Stock::of(&stored));
}

/// What a domain must hold.
trait Model {
    /// The domain and the name of an entity that exists.
    const ENTITY: &str;

    fn check(&self, engine: &Engine);

    /// Changes old entities, and creates new ones.
    fn write_more(&mut self, engine: &Engine);
}

/// An archive, unpacked.
struct Stored {
    folder: TempDir,
    /// Its file `expected.json`: what the release has answered.
    expected: Value,
    /// The largest stripe that its cluster has agreed on.
    stripe_bytes: &'static str,
}

impl Stored {
    fn unpack(name: &str, stripe_bytes: &'static str) -> Stored {
        let archive =
            Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../tests/process/released/{name}.tar.xz"));
        let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let status = Command::new("tar").arg("-xJf").arg(archive).arg("-C").arg(folder.path()).status();
        assert!(status.expect("running tar").success(), "tar needs xz to unpack {name}");
        let expected =
            serde_json::from_slice(&fs::read(folder.path().join("expected.json")).unwrap()).unwrap();
        Stored { folder, expected, stripe_bytes }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn replica(&self, shards: u16) -> Site {
        let site = Site::new(settings(shards));
        self.move_replica(0, &site.data());
        site
    }

    fn cluster(&self, shards: &[u16]) -> Cluster {
        let cores: &[&[u16]] = &[shards];
        Cluster::placed(&settings(1), [(cores, false); 3], |replica, data| self.move_replica(replica, data))
    }

    /// A replay goes by the stored times, so it finds the same keys at any date.
    fn move_replica(&self, replica: usize, data: &Path) {
        fs::rename(self.file(&format!("replica-{replica}")), data).unwrap();
        for what in ["wal", "checkpoint"] {
            ctl(&[what, "verify", "--data", path(data)], 0);
        }
        let slot = self.expected["slot"].to_string();
        let replayed = ctl_document(&["replay", "--to", &slot, "--data", path(data)], 0);
        assert!(contains(&replayed, &self.expected["replayed"]), "{replayed}");
    }

    /// A single replica from a backup or an archive.
    fn restore(&self, source: &str, shards: u16, options: &[&str]) -> Site {
        let site = Site::new(settings(shards));
        let source = self.file(source);
        let data = site.data();
        let shards = shards.to_string();
        let new = ["--replica", "0", "--replicas", "1", "--shards", &shards, "--data", path(&data)];
        ctl(&[&["restore", path(&source)], &new[..], options].concat(), 0);
        site
    }

    /// The first new checkpoint lists old runs beside new ones. A purge then merges them.
    fn opens<M: Model>(&self, sites: &[Site], mut model: M) {
        let limits = format!("[limits]\nstripe_bytes = {:?}\nstripe_events = 256\n", self.stripe_bytes);
        for site in sites {
            site.more.replace(format!("{LEAST}{limits}[modules]\ninterpret = true\n"));
        }
        let mut engines = self.start_and_check(sites, &model);
        for purges in [false, true] {
            model.write_more(&engines[0]);
            await_checkpoint(&engines, M::ENTITY, purges);
            engines.into_iter().for_each(Engine::kill);
            ctl(&["checkpoint", "verify", "--data", path(&sites[0].data())], 0);
            engines = self.start_and_check(sites, &model);
        }
    }

    fn start_and_check(&self, sites: &[Site], model: &impl Model) -> Vec<Engine> {
        let mut engines: Vec<Engine> = sites.iter().map(Site::spawn).collect();
        engines.iter_mut().for_each(Engine::wait_until_serving);
        for engine in &engines {
            ask_until(engine, "/readyz", |answer| answer.status == 200);
            ask_until(engine, "/v1/status", |answer| answer.json()["leader"].is_u64());
        }
        self.repeat_keys(&engines[0]);
        for engine in &engines {
            self.check_entities(engine);
            model.check(engine);
        }
        engines
    }

    /// Each key lives until its event's deadline at least. After that, the event must only have no second effect.
    fn repeat_keys(&self, engine: &Engine) {
        let keys = self.expected["keys"].as_array().unwrap();
        let answers = submit(engine, keys.iter().map(|key| key["sent"].clone()).collect());
        let now_ns = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos();
        for (key, answer) in keys.iter().zip(answers) {
            let is_over = u128::from(number(&key["sent"]["deadline_ns"])) < now_ns;
            if is_over && (answer["status"] == "expired" || answer["status"] == "unknown") {
                continue;
            }
            assert!(answer["duplicate"] == true && contains(&answer, &key["answer"]), "{key}: {answer}");
        }
    }

    /// Some come to their state only when a timer that was due has fired.
    fn check_entities(&self, engine: &Engine) {
        for (name, state) in self.expected["entities"].as_object().unwrap() {
            let (domain, entity) = name.split_once('/').unwrap();
            let path = format!("/v1/entities/{domain}/{}", escape(entity));
            ask_until(engine, &path, |answer| match state {
                Value::Null => answer.json()["title"] == "No such entity",
                _ => contains(&answer.json()["state"], state),
            });
        }
        if let Some(timers) = self.expected["timers"].as_u64() {
            let is_right = || (metric(engine, "timers") == timers).then_some(());
            wait_until(DEADLINE, is_right).expect("the timers that are not due are pending");
        }
    }
}

fn settings(shards: u16) -> Settings {
    let cores = vec![(0..shards).collect()];
    Settings {
        cores,
        segment_bytes: "1MiB",
        bytes_max: "128MiB",
        checkpoint_bytes: "1MiB",
        ..Settings::small()
    }
}

/// Verified reads fill the log, until each replica has a checkpoint with all that was answered.
fn await_checkpoint(engines: &[Engine], entity: &str, purges: bool) {
    let slot = |engine, name: &str| ask(engine, "GET", "/v1/status").json()["slots"][name].as_u64();
    let verify = || ask(&engines[0], "GET", &format!("/v1/entities/{entity}?consistency=verified"));
    assert_eq!(verify().status, 200);
    let published = slot(&engines[0], "published");
    for engine in engines {
        let has_come = || {
            if purges {
                ask_with(engine, "POST", "/v1/purge", "content-type: application/json\r\n", r#"{"slot": 1}"#);
            }
            verify();
            (slot(engine, "checkpoint") > published).then_some(())
        };
        wait_until(DEADLINE, has_come).expect("a checkpoint comes");
    }
}

/// The answers, in the order of the events.
fn submit(engine: &Engine, events: Vec<Value>) -> Vec<Value> {
    let count = events.len();
    let answer = post(engine, None, &events.into());
    let answers = answer.json().as_array().cloned().unwrap_or_default();
    assert_eq!(answers.len(), count, "{}", answer.body);
    answers
}

fn apply(engine: &Engine, events: Vec<Value>) {
    for answer in submit(engine, events) {
        assert_eq!(answer["status"], "applied", "{answer}");
    }
}

/// One member of each listed state, by the text at the JSON pointer `name`.
fn by_name(listed: &[Value], name: &str, member: &str) -> BTreeMap<String, u64> {
    let name = |entity: &Value| entity.pointer(name).and_then(Value::as_str).unwrap().to_owned();
    let found: BTreeMap<_, _> = listed.iter().map(|it| (name(it), number(&it["state"][member]))).collect();
    assert_eq!(found.len(), listed.len(), "an entity is listed twice");
    found
}

/// A later program may add members.
fn contains(found: &Value, expected: &Value) -> bool {
    match expected {
        Value::Object(members) => members.iter().all(|(name, value)| contains(&found[name], value)),
        _ => found == expected,
    }
}

/// JSON may have a large number as text.
fn number(value: &Value) -> u64 {
    value.as_u64().or_else(|| value.as_str()?.parse().ok()).unwrap_or_else(|| panic!("{value} is no number"))
}

fn escape(text: &str) -> String {
    let escaped = |byte: u8| match byte {
        b'a'..=b'z' | b'0'..=b'9' | b':' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(escaped).collect()
}
