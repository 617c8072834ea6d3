//! A shop's tables go in: text names, long files, and what may happen on the way.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::{Child, ChildStdout, Command, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;

use super::{ctl, ctl_document, ctl_json};
use crate::cluster::{Cluster, Running};
use crate::engine::Engine;
use crate::faces::{ask, ask_until, post};
use crate::rng::Rng;
use crate::site::{Settings, Site, assizectl, text};

const LOGIC: &str = "[logic]\ninventory = 3\n";

/// Sales whose order decides which are rejected, and what a plain loop makes of them.
struct Shop {
    folder: TempDir,
    http: String,
    rows: usize,
    stock: BTreeMap<String, i64>,
    rejected: usize,
}

impl Shop {
    /// Writes the sales, and counts every SKU to 500.
    fn open(http: String, rows: usize) -> Shop {
        let skus: Vec<String> = (0..60)
            .map(|at| ["", "0", "Käse ", "m"][at % 4].to_owned() + &(at / 4 + 1).to_string())
            .collect();
        let (stock, folder) =
            (skus.iter().map(|sku| (sku.clone(), 500)).collect(), tempfile::tempdir().unwrap());
        let (mut shop, mut rng) = (Shop { folder, http, rows, stock, rejected: 0 }, Rng::announced("sales"));
        let mut sales = String::from("Row,StockCode,Quantity\n");
        for row in 0..rows {
            let (sku, sold) = (&skus[rng.below(60) as usize], [1, 7, 90, 300, -390][rng.below(5) as usize]);
            sales.push_str(&format!("{row},{sku},{sold}\n"));
            match shop.stock.get_mut(sku).filter(|stock| **stock >= sold) {
                Some(stock) => *stock -= sold,
                None => shop.rejected += 1,
            }
        }
        fs::write(shop.folder.path().join("sales.csv"), sales).unwrap();
        fs::write(shop.folder.path().join("stock.csv"), format!("StockCode\n{}", skus.join("\n"))).unwrap();
        shop.count();
        shop
    }

    fn submit(&self, file: &str, event: &str) -> Command {
        let mut command = assizectl();
        command.current_dir(&self.folder).env("XDG_STATE_HOME", self.folder.path());
        command.args([
            "submit",
            file,
            "--http",
            &self.http,
            "--each-row",
            event,
            "--set",
            "item=sku:1:{StockCode}",
        ]);
        command
    }

    fn count(&self) {
        let counted = self
            .submit("stock.csv", "inventory/count")
            .args(["--set", "quantity=500", "--again"])
            .output()
            .unwrap();
        assert!(counted.status.success(), "{}", text(&counted));
    }

    fn sales(&self, file: &str, options: &[&str]) -> Command {
        let mut command = self.submit(file, "inventory/adjust");
        command.args(["--set", "delta=-{Quantity}", "--set", "reason=0"]).args(options);
        command
    }

    /// Returns at the first answer. The pipe is not read, so the command cannot come to its end.
    fn begin(&self, options: &[&str]) -> (Child, BufReader<ChildStdout>) {
        let mut child =
            self.sales("sales.csv", options).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let mut answers = BufReader::new(child.stdout.take().unwrap());
        assert!(!answers.fill_buf().unwrap().is_empty(), "{}", text(&child.wait_with_output().unwrap()));
        (child, answers)
    }

    fn listed(&self) -> BTreeMap<String, i64> {
        let entry = |entity: &Value| {
            let sku = entity["entity"].as_str().unwrap().splitn(3, ':').nth(2).unwrap();
            (sku.to_owned(), entity["state"]["quantity"].as_i64().unwrap())
        };
        ctl_json(&["list", "inventory", "--http", &self.http], 0).iter().map(entry).collect()
    }

    /// The command has sent the whole file, and its last line says so. Returns what it said.
    fn check(&self, child: Child) -> String {
        let ended = child.wait_with_output().unwrap();
        let said = String::from_utf8(ended.stderr).unwrap();
        let counted = format!(
            "{} events: {} applied, {} rejected",
            self.rows,
            self.rows - self.rejected,
            self.rejected
        );
        assert!(ended.status.code() == Some(11) && said.lines().last().unwrap().contains(&counted), "{said}");
        assert_eq!(self.listed(), self.stock);
        said
    }
}

/// One replica with three shards on two cores.
fn replica(keys: &str) -> (Site, Engine) {
    let site = Site::new(Settings {
        cores: vec![vec![0, 2], vec![1]],
        checkpoint_bytes: "256MiB",
        ..Settings::small()
    });
    site.more.replace(LOGIC.to_owned());
    site.format(&["--warden-capacity", keys, "--entity-capacity", "4Ki"]);
    let engine = site.start();
    ask_until(&engine, "/v1/status", |status| status.json()["domains"][0]["version"] == 3);
    (site, engine)
}

fn slot(engine: &Engine) -> u64 {
    ask(engine, "GET", "/v1/entities/inventory/item:1:1?consistency=verified").json()["slot"]
        .as_u64()
        .unwrap()
}

#[test]
fn o5_a_name_comes_back_as_it_was_written() {
    let ((site, engine), item, hold) = (replica("1Ki"), "sku:leeds:50% off/ü #1", "hold:536365/1");
    let http = engine.http();
    let events = [
        json!({"count": {"item": item, "quantity": 9}}),
        json!({"reserve": {"item": item, "reservation": hold, "quantity": 2}}),
        json!({"adjust": {"item": item, "delta": -8, "reason": 0}}),
    ];
    let events =
        Value::from_iter(events.map(|event| json!({"domain": "inventory", "event": event}))).to_string();
    let answers = ctl_json(&["submit", &events, "--run", "a", "--http", &http], 11);
    assert_eq!(answers[0]["response"], json!({"previous": 0, "quantity": 9}));
    let again = ctl_json(&["submit", &events, "--run", "a", "--http", &http], 11);
    assert_eq!(
        (&again[1]["duplicate"], &again[1]["response"]),
        (&json!(true), &json!({"quantity": 9, "reserved": 2}))
    );
    for consistency in ["linearizable", "verified"] {
        let read =
            ctl_document(&["get", "inventory", hold, "--consistency", consistency, "--http", &http], 0);
        assert_eq!((&read["entity"], &read["state"]["item"]), (&json!(hold), &json!(item)));
    }
    assert_eq!(ctl_document(&["list", "inventory", "--of", item, "--http", &http], 0)["entity"], hold);
    assert!(text(&ctl(&["get", "inventory", "sku:1:absent", "--http", &http], 11)).contains("sku:1:absent"));
    let outcomes = ctl_json(&["tail", "--from", "oldest", "--limit", "3", "--http", &http], 0);
    assert!(outcomes.iter().all(|outcome| outcome["response"]["item"] == item), "{outcomes:?}");
    engine.stop();
    let (asked, data) = (format!("inventory/{item}"), site.data());
    let history = ctl_json(&["history", &asked, "--data", data.to_str().unwrap()], 0);
    assert_eq!(
        (&history[0]["entity"], &history[2]["event"]["reserve"]["reservation"]),
        (&json!(asked), &json!(hold))
    );
}

/// OrderWithinARequest
#[cfg(feature = "long")]
#[test]
fn n15_a_long_file_keeps_its_order_when_the_leader_is_killed() {
    let cluster = Cluster::for_events(0);
    cluster.sites.iter().for_each(|site| drop(site.more.replace(LOGIC.to_owned())));
    let mut running = Running::start(&cluster);
    ask_until(running.engine(0), "/v1/status", |status| status.json()["domains"][0]["version"] == 3);
    for (options, rows) in [(&[][..], 60_000), (&["--set", "key=row-{Row}"], 50_000)] {
        let shop = Shop::open(
            (0..3).map(|replica| running.engine(replica).http()).collect::<Vec<_>>().join(","),
            rows,
        );
        let (child, answers) = shop.begin(options);
        running.kill(cluster.leader());
        assert_eq!(answers.lines().count(), rows);
        shop.check(child);
        running.spawn_all();
        running.wait_until_serving();
    }
    running.settle();
}

#[test]
fn dependent_events_under_drawn_keys_take_few_slots() {
    let (_site, engine) = replica("64Ki");
    let shop = Shop::open(engine.http(), 20_000);
    let before = slot(&engine);
    let mut child = shop
        .sales("-", &[])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(&fs::read(shop.folder.path().join("sales.csv")).unwrap()).unwrap();
    shop.check(child);
    assert!(slot(&engine) - before <= 80, "they fill 40 stripes, and each item has 300 rows");

    let transfer = |at: u64| {
        let (source, destination) = (format!("sku:1:m{}", at % 7 + 1), format!("sku:1:0{}", at % 11 + 1));
        json!({"domain": "inventory", "event": {"transfer": {"source": source, "destination": destination, "quantity": 1}}})
    };
    let answers = post(&engine, None, &(0..500).map(transfer).collect()).json();
    assert!(answers.as_array().unwrap().iter().all(|answer| answer["slot"] == answers[0]["slot"]));
    engine.stop();
}

/// UnfinishedRunResumed
#[test]
fn a_command_that_was_killed_and_is_repeated_applies_each_row_once() {
    let (_site, engine) = replica("128Ki");
    let shop = Shop::open(engine.http(), 60_000);
    let (mut child, _answers) = shop.begin(&[]);
    child.kill().unwrap();
    child.wait().unwrap();
    assert_ne!(shop.listed(), shop.stock, "it was killed on the way");
    let spawn = || shop.sales("sales.csv", &[]).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    assert!(shop.check(spawn()).contains("had been sent before"));
    // It has ended with 11, so only an option makes it a new import (U10).
    shop.count();
    let again = shop.sales("sales.csv", &["--again"]).stdout(Stdio::null()).stderr(Stdio::piped()).spawn();
    assert!(!shop.check(again.unwrap()).contains("had been sent before"));
    engine.stop();
}

/// UnfinishedRunResumed
#[test]
fn a_file_of_one_invoice_that_was_killed_and_is_repeated_applies_once() {
    let (_site, engine) = replica("1Ki");
    let shop = Shop::open(engine.http(), 0);
    fs::write(shop.folder.path().join("one.csv"), "Invoice,StockCode,Quantity\nA,1,7\nA,2,7\n").unwrap();
    let invoice = || shop.sales("one.csv", &["--all-by", "Invoice"]);
    // The command cannot print its answer to a full socket, and so cannot come to its end.
    let (mut full, _unread) = UnixStream::pair().unwrap();
    full.set_nonblocking(true).unwrap();
    while full.write(&[0]).is_ok() {}
    full.set_nonblocking(false).unwrap();
    let mut child = invoice().stdout(OwnedFd::from(full)).spawn().unwrap();
    ask_until(&engine, "/v1/entities/inventory/sku:1:1", |item| item.json()["state"]["quantity"] == 493);
    child.kill().unwrap();
    child.wait().unwrap();
    for (options, code, left) in [(&[][..], 0, 493), (&[], 2, 493), (&["--again"], 0, 486)] {
        let ended = invoice().args(options).output().unwrap();
        assert_eq!((ended.status.code(), shop.listed()["1"]), (Some(code), left), "{}", text(&ended));
    }
    engine.stop();
}

#[test]
fn a_closed_pipe_does_not_stop_an_import() {
    let (_site, engine) = replica("64Ki");
    let shop = Shop::open(engine.http(), 20_000);
    let (child, answers) = shop.begin(&[]);
    drop(answers);
    shop.check(child);
    engine.stop();
}

/// `--accepted` goes by HTTP, however long the file is.
#[test]
fn http_keeps_the_order_and_gives_a_run_the_keys_and_answers_of_the_wire() {
    let (_site, engine) = replica("64Ki");
    let shop = Shop::open(engine.http(), 9000);
    let accepted = shop.sales("sales.csv", &["--accepted"]).output().unwrap();
    let said = String::from_utf8(accepted.stderr).unwrap();
    assert!(accepted.status.success() && said.ends_with("9000 events: 9000 accepted\n"), "{said}");
    let run = said.split_once("--run ").unwrap().1.lines().next().unwrap();
    let (child, mut answers) = shop.begin(&["--run", run, "--json"]);
    let mut lines = String::new();
    answers.read_to_string(&mut lines).unwrap();
    shop.check(child);
    let answers = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let mut rejected = answers.filter(|answer| answer["status"] == "rejected");
    let by_wire = rejected.next().unwrap();
    let row = fs::read_to_string(shop.folder.path().join("sales.csv")).unwrap();
    let row: Vec<&str> =
        row.lines().nth(by_wire["line"].as_u64().unwrap() as usize - 1).unwrap().split(',').collect();
    let adjust = json!({"item": format!("sku:1:{}", row[1]), "delta": format!("-{}", row[2]), "reason": 0});
    let event = json!({"key": by_wire["key_text"], "deadline_ns": by_wire["deadline_ns"], "domain": 1, "event": {"adjust": adjust}});
    let mut by_http = ctl_document(&["submit", &event.to_string(), "--http", &shop.http], 11);
    by_http["line"] = by_wire["line"].clone();
    assert_eq!(by_http, by_wire);
    engine.stop();
}

/// UndecidedStops
#[test]
fn a_full_table_of_keys_stops_an_import_and_it_says_where() {
    let (_site, engine) = replica("3000");
    let shop = Shop::open(engine.http(), 20_000);
    let ended = shop.sales("sales.csv", &[]).output().unwrap();
    let said = text(&ended);
    assert_eq!(ended.status.code(), Some(11), "{said}");
    assert!(said.contains("the cluster's table of keys is full") && said.contains("--run run-"), "{said}");
    assert_eq!(
        ended.stdout.lines().count(),
        4096,
        "the next block has a shard with room, and would overtake"
    );
    engine.stop();
}

#[test]
fn a_cluster_without_inventory_3_gets_no_row_of_a_table_with_text() {
    let site = Site::formatted(Settings::small());
    let (engine, table) = (site.start(), site.data().with_file_name("list.csv"));
    let rows: String = (1..40).map(|sku| format!("sku:1:{sku},1,0\n")).collect();
    fs::write(&table, format!("item,delta,reason\n{rows}sku:1:85123A,1,0\n")).unwrap();
    let refused = text(&ctl(
        &["submit", table.to_str().unwrap(), "--each-row", "inventory/adjust", "--http", &engine.http()],
        2,
    ));
    assert!(refused.contains("line 41") && refused.contains("inventory = 3"), "{refused}");
    assert!(ctl_json(&["list", "inventory", "--http", &engine.http()], 0).is_empty());
    engine.stop();
}

/// The short file goes by HTTP, and the long ones begin by the wire protocol.
#[test]
fn rows_behind_an_expired_one_are_applied_once_and_reported_as_new() {
    let site = Site::formatted(Settings { cores: vec![vec![0, 1]], ..Settings::small() });
    let (engine, file) = (site.start(), site.config().with_file_name("rows.ndjson"));
    for (warehouse, rows, items) in [(1, 200, 50), (2, 1200, 1200), (3, 3000, 50)] {
        let item = |row: usize| format!("item:{warehouse}:{}", row % items);
        let line = |row: usize| {
            let event = json!({"adjust": {"item": item(row), "delta": 1, "reason": 0}});
            let deadline = if [3, 103].contains(&row) { r#", "deadline_ns": 1"# } else { "" };
            format!("{{\"domain\": \"inventory\", \"event\": {event}{deadline}}}\n")
        };
        fs::write(&file, (0..rows).map(line).collect::<String>()).unwrap();
        let told = ctl_json(&["submit", file.to_str().unwrap(), "--http", &engine.http()], 11);
        assert_eq!(told.len(), rows);
        let mut stock = BTreeMap::new();
        for (row, answer) in told.iter().enumerate() {
            if [3, 103].contains(&row) {
                assert_eq!(answer["status"], "expired");
                continue;
            }
            let quantity = *stock.entry(item(row)).and_modify(|count| *count += 1).or_insert(1);
            assert!(answer["duplicate"] == false && answer["response"]["quantity"] == quantity, "{answer}");
        }
    }
    let refused = ctl_document(&["submit", "{", "--http", &engine.http()], 2);
    assert!(
        refused.to_string().contains(r#""type":"urn:problem-type:assize:malformed-request""#),
        "{refused}"
    );
}
