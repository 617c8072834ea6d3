//! `tools/examples/mirror.py` keeps an SQLite table current, although it and the replicas are killed.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Instant;

use serde_json::{Value, json};

use super::{addresses, adjust, apply, cluster, count, inventory, start};
use crate::ctl::ctl_json;
use crate::engine::DEADLINE;
use crate::rng::Rng;

struct Mirror(Child);

impl Mirror {
    fn start(file: &Path, replicas: &str) -> Mirror {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tools/examples/mirror.py");
        let mut python = Command::new("python3");
        Mirror(python.arg(script).arg(file).args(replicas.split(',')).stderr(Stdio::null()).spawn().unwrap())
    }
}

impl Drop for Mirror {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

/// Waits until the table is so. Every transaction keeps the stock, so each state on the way must have all of it.
fn wait_until(file: &Path, is_so: impl Fn(&BTreeMap<String, Value>) -> bool) {
    const READ: &str = "import json, sqlite3, sys\n\
        rows = sqlite3.connect(sys.argv[1]).execute('SELECT entity, state FROM entities')\n\
        print(json.dumps({entity: json.loads(state) for entity, state in rows}))";
    let until = Instant::now() + DEADLINE;
    loop {
        let read = Command::new("python3").args(["-c", READ]).arg(file).output().unwrap();
        let table: BTreeMap<String, Value> = serde_json::from_slice(&read.stdout).unwrap_or_default();
        let items = table.iter().filter(|(name, _)| name.starts_with("sku:"));
        let stock: u64 = items.map(|(_, state)| state["quantity"].as_u64().unwrap()).sum();
        assert!(table.is_empty() || stock == 20_000, "half of a transaction: {table:?}");
        if is_so(&table) {
            return;
        }
        assert!(Instant::now() < until, "the table stays behind: {table:?}");
    }
}

#[test]
fn a_table_follows_the_changes_across_crashes_on_both_sides() {
    if Command::new("python3").args(["-c", "import sqlite3"]).status().is_err() {
        assert!(std::env::var_os("CI").is_none(), "python3 is missing");
        return println!("not run: python3 is missing");
    }
    let mut rng = Rng::announced("mirror");
    let cluster = cluster(4, 4096);
    let mut running = start(&cluster);
    let item = |at: u64| format!("sku:1:Käse {at}");
    apply(running.engine(0), &(0..20).map(|at| count(&item(at), 1000)).collect());
    let folder = tempfile::tempdir().unwrap();
    let (file, all) = (folder.path().join("shop.db"), addresses(&running));
    for round in 0..6 {
        let mirror = Mirror::start(&file, &all);
        wait_until(&file, |table| !table.is_empty());
        let hold = |round: u64| json!({"item": item(0), "reservation": format!("hold:r{round}")});
        let mut reserve = hold(round);
        reserve["quantity"] = 1.into();
        let mut events = vec![inventory(json!({"reserve": reserve}))];
        events.extend(round.checked_sub(1).map(|before| inventory(json!({"release": hold(before)}))));
        for _ in 0..20 {
            let moves = (0..40).map(|at| adjust(&item(rng.below(20)), if at < 20 { 1 } else { -1 }));
            events.push(json!({"all": moves.collect::<Vec<_>>()}));
        }
        apply(running.engine(2), &events.into());
        wait_until(&file, |table| table.contains_key(&format!("hold:r{round}")));
        if round == 3 {
            running.kill(0);
            let listed = ctl_json(&["list", "inventory", "--http", &all], 0);
            wait_until(&file, |table| {
                listed.iter().all(|it| table.get(it["entity"].as_str().unwrap()) == Some(&it["state"]))
            });
        }
        drop(mirror);
    }
    let _mirror = Mirror::start(&file, &all);
    let listed = ctl_json(&["list", "inventory", "--http", &all], 0);
    let expected =
        listed.iter().map(|it| (it["entity"].as_str().unwrap().to_owned(), it["state"].clone())).collect();
    wait_until(&file, |table| *table == expected);
    assert_eq!(listed.len(), 21);
}
