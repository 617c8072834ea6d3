//! State that outgrows memory (G1 to G21): replicas with the least memory that they can be given, and many times as
//! much state.

use std::path::Path;
use std::time::{Duration, Instant};

use assize_client::{AnswerOwned, Client, NewEvent, Options};
use assize_inventory::InventoryEvent;
use assize_wire::EventKey;
use assize_wire::outcome::Status;
use rustix::thread::{Pid, sched_getaffinity};
use serde_json::{Value, json};

use crate::cluster::{Cluster, Running};
use crate::ctl::backup::{folder, path};
use crate::ctl::{ctl, ctl_document, ctl_json};
use crate::decay::decay;
use crate::engine::{DEADLINE, Engine, client_of};
use crate::faces::{ask, ask_until, post};
use crate::load::{WAREHOUSE, adjust, inventory, item_of, quantities_of};
use crate::site::{Settings, Site, text};

/// Each shard then holds 4,096 entities and 131,072 keys.
pub(crate) const LEAST: &str = "[memory]\nkeys = 0\nentities = 0\n";
const CACHED: u64 = 4096;
const RING: u64 = 128 << 10;

/// A site with the default capacities, and the least memory.
pub(crate) fn small_site(settings: Settings) -> Site {
    let site = Site::new(settings);
    site.more.replace(LEAST.to_owned());
    site.format(&[]);
    site
}

/// What was submitted and answered, and the stock that a plain loop has.
pub(crate) struct Shop {
    stock: Vec<u64>,
    sent: Vec<(NewEvent, AnswerOwned)>,
}

impl Shop {
    /// Brings so many items into being.
    pub(crate) fn open(client: &mut Client, items: u64) -> Shop {
        let mut shop = Shop { stock: (0..items).map(|item| 1000 + item % 7).collect(), sent: Vec::new() };
        shop.send(client, (0..items).map(|item| adjust(item, 1000 + item as i64 % 7)).collect());
        shop
    }

    /// So many transfers between items all over the shop.
    pub(crate) fn trade(&mut self, client: &mut Client, count: u64) {
        let (items, before) = (self.stock.len() as u64, self.sent.len() as u64);
        let transfer = |number: u64| {
            let from = number * 7919 % items;
            let to = (from + 1 + number * 104_729 % (items - 1)) % items;
            self.stock[from as usize] -= 1;
            self.stock[to as usize] += 1;
            inventory(&InventoryEvent::Transfer {
                source: item_of(from),
                destination: item_of(to),
                quantity: 1,
            })
        };
        let events = (before..before + count).map(transfer).collect();
        self.send(client, events);
    }

    /// Cheap events, until so many were sent in all.
    pub(crate) fn age(&mut self, client: &mut Client, keys: u64) {
        let count = keys - self.sent.len() as u64;
        self.stock[0] += count;
        self.send(client, (0..count).map(|_| adjust(0, 1)).collect());
    }

    fn send(&mut self, client: &mut Client, mut events: Vec<NewEvent>) {
        for (at, event) in events.iter_mut().enumerate() {
            event.key = Some(EventKey(1 + (self.sent.len() + at) as u128));
        }
        for events in events.chunks(8000) {
            let answers = client.submit_in_any_order(events).expect("they are answered");
            assert_eq!(answers.iter().find(|answer| !answer.took_effect()), None);
            self.sent.extend(events.iter().cloned().zip(answers));
        }
    }

    /// Keys of every age get their first answers, and every item holds what the loop has.
    pub(crate) fn check(&self, client: &mut Client) {
        let (events, first): (Vec<NewEvent>, Vec<AnswerOwned>) =
            self.sent.iter().step_by(499).cloned().unzip();
        for (again, first) in
            client.submit_in_any_order(&events).expect("they are answered").iter().zip(first)
        {
            assert_eq!((again.status, again.first_status), (Status::Duplicate, Status::Applied));
            assert_eq!((again.position, &again.response), (first.position, &first.response));
        }
        let items: Vec<u64> = (0..self.stock.len() as u64).collect();
        let found: Vec<u64> = items.chunks(1000).flat_map(|items| quantities_of(client, items)).collect();
        assert_eq!(found.iter().zip(&self.stock).position(|(found, expected)| found != expected), None);
    }
}

/// The sum of a metric over all shards.
pub(crate) fn metric(engine: &Engine, name: &str) -> u64 {
    let page = ask_until(engine, "/metrics", |answer| answer.status == 200).body;
    let of_shards = page.lines().filter(|line| line.starts_with(&format!("assize_shard_{name}{{")));
    of_shards.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

/// The most memory that the process has held.
pub(crate) fn peak_kib(engine: &Engine) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", engine.id())).unwrap();
    status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1).unwrap().parse().unwrap()
}

fn wait_until_in_force(engine: &Engine) {
    ask_until(engine, "/v1/status", |status| status.json()["engine"]["in_force"] == 10);
}

#[test]
fn g1_state_beyond_memory_survives_kills_other_cores_and_other_budgets() {
    const ITEMS: u64 = 12 * CACHED;
    let maps = Settings::on_each_core_map();
    let mut site = small_site(Settings { checkpoint_bytes: "4MiB", ..maps[0].clone() });
    let engine = site.start();
    let mut shop = Shop::open(&mut engine.client(), ITEMS);
    shop.trade(&mut engine.client(), 10_000);
    shop.age(&mut engine.client(), 2 * RING + 20_000);
    shop.check(&mut engine.client());
    assert!(metric(&engine, "cold_keys") > 0 && metric(&engine, "key_reads_total") > 0);
    assert!(metric(&engine, "merges_total") > 0 && metric(&engine, "page_reads_total") > ITEMS / 2);
    assert!(metric(&engine, "cached_entities") < 4 * CACHED, "the caches hold about their budget");
    engine.kill();

    for (map, memory) in maps[1..].iter().zip([LEAST, "", LEAST]) {
        (site.settings.cores, site.settings.control_apart) = (map.cores.clone(), map.control_apart);
        site.more.replace(memory.to_owned());
        let engine = site.start();
        shop.trade(&mut engine.client(), 2000);
        shop.check(&mut engine.client());
        engine.kill();
    }

    // The offline commands come to the state that the replica had.
    let engine = site.start();
    engine.terminate();
    let (slot, digest) = engine.wait_for_digest();
    let found = ctl_document(&["digest", "--data", path(&site.data())], 0);
    assert_eq!((&found["slot"], &found["digest"]), (&json!(slot), &json!(digest)));
    ctl(&["wal", "verify", "--data", path(&site.data())], 0);
}

fn until_some<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(began.elapsed() < DEADLINE, "it never came that {what}");
        std::thread::yield_now();
    }
}

#[test]
fn g41_a_helper_on_a_spare_cpu_takes_the_pages_of_the_next_keys() {
    let cpus = assize::doctor::allowed_cpus();
    let cpu = cpus.first().unwrap().0;
    let site = small_site(Settings::with_checkpoints(vec![vec![0]]));
    let core = format!("pin = true\ncontrol = {cpu}\nassignments = [{{ cpu = {cpu}, shards = [0] }}]");
    site.more.replace(format!("[memory]\nkeys = \"24MiB\"\n[cores]\n{core}\n"));
    let engine = site.start();
    let mut shop = Shop::open(&mut engine.client(), 100);
    if cpus.len() > 1 {
        let read = |task: &Path, file: &str| std::fs::read_to_string(task.join(file)).unwrap_or_default();
        let helper = until_some("the helper has left its core's CPU", || {
            let tasks = std::fs::read_dir(format!("/proc/{}/task", engine.id())).unwrap();
            let mut tasks = tasks.map(|task| task.unwrap().path());
            let helper = tasks.find(|task| read(task, "comm") == "fresh-pages\n")?;
            let thread = Pid::from_raw(helper.file_name()?.to_str()?.parse().ok()?);
            (!sched_getaffinity(thread).unwrap().is_set(cpu as usize)).then_some(helper)
        });
        let page_faults = || read(&helper, "stat").split(' ').nth(9).unwrap().parse::<u32>().unwrap();
        let before = page_faults();
        // These keys fill half of the ring. So at least two huge pages ahead of them are left for the helper.
        shop.age(&mut engine.client(), 190_000);
        until_some("it has taken those pages", || (page_faults() >= before + 2).then_some(()));
    }
    engine.stop();
}

#[test]
fn g18_a_backup_of_state_beyond_memory_is_restored() {
    let (site, backups) = (small_site(Settings::with_checkpoints(vec![vec![0]])), folder());
    let engine = site.start();
    let mut shop = Shop::open(&mut engine.client(), 10 * CACHED);
    shop.trade(&mut engine.client(), 5000);
    shop.age(&mut engine.client(), RING + 10_000);
    assert!(metric(&engine, "cold_keys") > 0);
    engine.stop();
    ctl(&["backup", "take", path(backups.path()), "--data", path(&site.data())], 0);
    std::fs::remove_dir_all(site.data()).unwrap();
    ctl(&["restore", path(backups.path()), "--data", path(&site.data()), "--replica", "0"], 0);
    let engine = site.start();
    shop.check(&mut engine.client());
    assert!(metric(&engine, "cached_entities") < 2 * CACHED && metric(&engine, "cold_keys") > 0);
}

/// SurplusSegmentDeleted, OrderedRowsSkipTheCache.
#[cfg(feature = "long")]
#[test]
fn g35_g40_a_restored_replica_reads_nothing_for_new_items_and_frees_the_room_of_its_parts() {
    const ITEMS: u64 = 150_000;
    let site = small_site(Settings { segment_bytes: "1MiB", ..Settings::small() });
    let backups = folder();
    let engine = site.start();
    let shop = Shop::open(&mut engine.client(), ITEMS);
    engine.stop();
    ctl(&["backup", "take", path(backups.path()), "--data", path(&site.data())], 0);
    std::fs::remove_dir_all(site.data()).unwrap();
    ctl(&["restore", path(backups.path()), "--data", path(&site.data()), "--replica", "0"], 0);
    let segments_of_parts = || std::fs::read_dir(site.data().join("log-00002")).unwrap().count();
    assert!(segments_of_parts() > 5, "{} segments show too little", segments_of_parts());

    let engine = site.start();
    let new: Vec<NewEvent> = (ITEMS..ITEMS + 8000).map(|item| adjust(item, 1)).collect();
    assert!(engine.client().submit_in_any_order(&new).unwrap().iter().all(AnswerOwned::took_effect));
    let reads = metric(&engine, "page_reads_total");
    assert!(reads < 80, "{reads} reads for 8,000 new items");
    ask_until(&engine, "/v1/status", |_| segments_of_parts() <= 5);
    shop.check(&mut engine.client());
}

#[test]
fn g10_a_list_under_load_has_each_entity_once_and_a_cold_hold_expires() {
    const ITEMS: u64 = 10 * CACHED;
    let site = small_site(Settings::with_checkpoints(vec![vec![0]]));
    site.more.replace(format!("{LEAST}[logic]\ninventory = 3\n"));
    let mut engine = site.start();
    ask_until(&engine, "/v1/status", |status| status.json()["domains"][0]["version"] == 3);
    let event = |event: Value| post(&engine, None, &json!({"domain": "inventory", "event": event})).status;
    assert_eq!(event(json!({"count": {"item": "item:1:1", "quantity": 5}})), 200);
    let mut shop = Shop::open(&mut engine.client(), ITEMS);
    let address = site.address();
    let listed = std::thread::scope(|scope| {
        scope.spawn(|| shop.trade(&mut client_of(&address), 10_000));
        ctl_json(&["list", "inventory", "--http", &engine.http()], 0)
    });
    let mut names: Vec<&str> = listed.iter().map(|found| found["entity"].as_str().unwrap()).collect();
    names.retain(|name| name.starts_with(&format!("item:{WAREHOUSE}:")));
    let all = names.len() as u64;
    names.sort_unstable();
    names.dedup();
    assert_eq!((all, names.len() as u64), (ITEMS, ITEMS));

    let hold = json!({"item": "item:1:1", "reservation": "hold:a", "quantity": 2, "expires_in_s": 10});
    assert_eq!(event(json!({"reserve": hold})), 200);
    let item = "/v1/entities/inventory/item:1:1";
    assert_eq!(ask(&engine, "GET", item).json()["state"]["reserved"], 2);
    // The hold lies in a run that a checkpoint lists, and the start must find its timer there.
    let active = engine.said().matches("a checkpoint is active").count();
    shop.age(&mut engine.client(), ITEMS + 50_000);
    engine.wait_until_said("a checkpoint is active", active + 2);
    engine.kill();
    let engine = site.start();
    ask_until(&engine, item, |read| read.status == 200 && read.json()["state"]["reserved"] == 0);
}

/// Two bits of every block of a log turn over.
fn decay_everywhere(site: &Site, log: &str) {
    for segment in std::fs::read_dir(site.data().join(log)).unwrap() {
        let segment = segment.unwrap();
        decay(&segment.path(), 0..segment.metadata().unwrap().len(), |bytes| {
            bytes.iter_mut().skip(300).step_by(4096).for_each(|byte| *byte ^= 3);
        });
    }
}

#[test]
fn g3_a_damaged_page_or_record_of_keys_is_never_taken_for_absent() {
    for (log, items, keys) in [("log-01000", 3 * CACHED, 3 * CACHED), ("log-00003", 10, RING + 10_000)] {
        let site = small_site(Settings { checkpoint_bytes: "256MiB", ..Settings::small() });
        let engine = site.start();
        let mut shop = Shop::open(&mut engine.client(), items);
        shop.age(&mut engine.client(), keys);
        let options = Options { call_timeout: Duration::from_secs(3), ..Options::default() };
        let mut client = Client::connect(&[engine.address()], options).unwrap();
        decay_everywhere(&site, log);
        // New keys for the same items, or the oldest keys again.
        let event =
            |(event, _): &(NewEvent, _)| NewEvent { key: event.key.filter(|_| items == 10), ..event.clone() };
        let events: Vec<NewEvent> = shop.sent.iter().take(500).map(event).collect();
        assert!(client.submit_in_any_order(&events).is_err(), "{log}: all were answered");
        let (status, said) = engine.wait();
        assert!(status.code() == Some(4) && said.contains("shard 0 is damaged: log"), "{log}: {said}");
    }
}

#[test]
fn g22_replicas_with_other_budgets_agree_and_take_cold_state_over() {
    let cores: [(&[&[u16]], bool); 3] = [(&[&[0]], false); 3];
    let cluster = Cluster::placed(&Settings::small(), cores, |_, _| {});
    for (site, memory) in cluster.sites.iter().zip([LEAST, LEAST, ""]) {
        site.more.replace(memory.to_owned());
        site.format(&["--cluster", "c1", "--routing-seed", "5", "--body-seed", "6", "--replicas", "3"]);
    }
    let mut running = Running::start(&cluster);
    wait_until_in_force(running.engine(0));
    let mut shop = Shop::open(&mut cluster.client(), 5 * CACHED);
    shop.trade(&mut cluster.client(), 5000);
    shop.age(&mut cluster.client(), RING + 10_000);
    // A small replica is rebuilt from a small one and a whole one.
    running.engines[1].take().expect("it runs").stop();
    let rebuild = cluster.sites[1].run("rebuild", &[]);
    assert!(rebuild.status.success(), "{}", text(&rebuild));
    running.spawn(1);
    running
        .engine(1)
        .wait_until_said("starting again from the checkpoint that the state transfer brought", 1);
    // Nothing is answered without it now.
    running.kill(2);
    shop.trade(&mut cluster.client(), 1000);
    shop.check(&mut cluster.client());
    assert!(metric(running.engine(1), "cached_entities") < 2 * CACHED);
    running.spawn(2);
    running.wait_until_serving();
    running.settle();
}
