//! Sweeps take no keys, go on where they were, and show how far they are.

use serde_json::{Value, json};

use super::reach::{cluster, put};
use super::{adjust, apply, inventory};
use crate::cluster::Running;
use crate::ctl::{ctl, ctl_json};
use crate::engine::Engine;
use crate::faces::{ask, ask_until, post};
use crate::memory::metric;
use crate::site::{Settings, Site, text};

/// The sweep's event for a ticket of this team is rejected.
const STUBBORN_TEAM: u64 = 98;

fn apply_all(engine: &Engine, events: impl Iterator<Item = Value>) {
    for piece in Vec::from_iter(events).chunks(2000) {
        apply(engine, &piece.into());
    }
}

fn tickets_status(status: &Value) -> Value {
    status["domains"].as_array().unwrap().iter().find(|domain| domain["name"] == "tickets").unwrap().clone()
}

fn await_version(engine: &Engine, version: u64) {
    ask_until(engine, "/v1/status", |status| tickets_status(&status.json())["version"] == version);
}

fn listed(engine: &Engine, more: &[&str]) -> Vec<Value> {
    ctl_json(&[&["list", "tickets", "--http", &engine.http()], more].concat(), 0)
}

/// The sources that count the events of a sweep's jobs, and the sum of those. The other sources' names are odd.
fn events_sources(engine: &Engine) -> (Vec<String>, u64) {
    let sources = ask_until(engine, "/v1/sources", |answer| answer.status == 200).json();
    let is_even = |source: &&Value| source["name"].as_str().unwrap().ends_with(['0', '2', '4', '6', '8']);
    let sources = sources["sources"].as_array().unwrap().iter().filter(is_even);
    let names = sources.clone().map(|source| source["name"].as_str().unwrap().to_owned());
    (names.collect(), sources.map(|source| source["taken"].as_u64().unwrap()).sum())
}

fn await_stuck(engine: &Engine) -> String {
    let status = ask_until(engine, "/v1/status", |status| status.body.contains("is stuck")).json();
    let mut troubles = status["troubles"].as_array().unwrap().iter().filter_map(Value::as_str);
    troubles.find(|trouble| trouble.contains("is stuck")).unwrap().to_owned()
}

#[test]
fn a20_a_sweep_of_more_entities_than_free_keys_ends_and_leaves_those_keys_to_clients() {
    let site = Site::new(Settings::small());
    site.application.set(Some("first-tickets"));
    site.format(&["--warden-capacity", "2510"]);
    let engine = site.start();
    apply_all(&engine, (0..2500).map(|ticket| put(ticket, 1, 0)));
    engine.stop();

    site.application.set(Some("tickets"));
    site.more.replace("[logic]\ntickets = 3\n".to_owned());
    let engine = site.start();
    await_version(&engine, 3);
    apply_all(&engine, (2500..2510).map(|ticket| put(ticket, 1, 0)));
    assert_eq!(listed(&engine, &["--index", "queue", "--equal", "1"]).len(), 2510);
    assert_eq!((metric(&engine, "live_keys"), events_sources(&engine).1), (2510, 2500));
}

#[test]
fn a20_what_older_logic_left_is_removed_at_a_full_table_of_keys() {
    let site = Site::new(Settings::small());
    site.format(&["--warden-capacity", "201"]);
    let engine = site.start();
    apply(&engine, &adjust("item:1:1", 1000));
    for number in 0..100 {
        let reservation = format!("reservation:{number}");
        let reserve = json!({"reserve": {"reservation": reservation, "item": "item:1:1", "quantity": 1}});
        let confirm = json!({"confirm": {"reservation": reservation, "item": "item:1:1"}});
        apply(&engine, &json!([inventory(reserve), inventory(confirm)]));
    }
    assert_eq!(post(&engine, None, &json!([adjust("item:1:1", 1)])).json()[0]["status"], "full");
    engine.stop();

    site.more.replace("[logic]\ninventory = 2\n".to_owned());
    let mut engine = site.start();
    engine.wait_until_said("removed what older logic left", 1);
    ask_until(&engine, "/v1/status", |status| status.json()["shards"][0]["entities"] == 1);
}

#[test]
fn a21_a22_a_sweep_waits_at_a_rejected_entity_names_it_and_goes_on_there_under_each_leader() {
    const TICKETS: u64 = 6000;
    let cluster = cluster("first-tickets");
    let mut running = Running::start(&cluster);
    apply_all(running.engine(0), (0..TICKETS).map(|ticket| put(ticket, 1, 0)));
    // A list goes in the order of the walk.
    let all = listed(running.engine(cluster.leader()), &[]);
    let last = all.last().unwrap()["entity"].as_str().unwrap();
    let ticket: u64 = last.strip_prefix("ticket:").unwrap().parse().unwrap();
    apply(running.engine(0), &put(ticket, STUBBORN_TEAM, 0));
    let restart_all = |running: &mut Running<'_>, version: u16| {
        for (replica, site) in cluster.sites.iter().enumerate() {
            running.kill(replica);
            site.application.set(Some("tickets"));
            let more = site.more.take();
            site.more
                .replace(format!("{}[logic]\ntickets = {version}\n", more.split("[logic]").next().unwrap()));
        }
        running.spawn_all();
        running.wait_until_serving();
    };
    restart_all(&mut running, 2);

    let first = cluster.leader();
    let stuck = await_stuck(running.engine(first));
    assert!(stuck.starts_with("the backfill of tickets 2 is stuck at "), "{stuck}");
    assert!(stuck.ends_with(&format!("its event for {last} ends as `rejected` (no_team)")), "{stuck}");
    running.engine(first).wait_until_said("sweep-repeated", 1);
    assert!(!running.engine(first).said().contains(last), "S33: the log names no entity");
    let told = text(&ctl(&["status", "--http", &running.engine(first).http()], 11));
    assert!(told.contains(&stuck), "{told}");
    let labels = "{domain=\"tickets\",version=\"2\"}";
    let metrics = ask(running.engine(first), "GET", "/metrics").body;
    assert!(metrics.contains(&format!("assize_sweep_stuck{labels} 1\n")), "{metrics}");
    let percent = stuck.split(' ').nth(8).unwrap();
    assert!((50..100).contains(&percent.parse::<u8>().unwrap()), "{stuck}");
    let follower = running.engine((first + 1) % 3);
    ask_until(follower, "/metrics", |it| {
        it.body.contains(&format!("assize_sweep_done_percent{labels} {percent}\n"))
    });
    let sweep = ask(follower, "GET", "/v1/status").json()["sweeps"][0].take();
    assert!(
        sweep["domain"] == "tickets" && sweep["version"] == 2 && sweep["events"].as_u64() > Some(0),
        "{sweep}"
    );
    let told = text(&ctl(&["status", "--http", &follower.http()], 11));
    assert!(told.contains(&format!("the backfill of tickets 2 is under way: {percent} % done")), "{told}");
    let of_leader = ask(running.engine(first), "GET", "/v1/status").json()["sweeps"][0].take();
    assert!(stuck.ends_with(of_leader["stuck"].as_str().unwrap()), "{of_leader}");

    running.kill(first);
    let second = cluster.leader();
    assert!(await_stuck(running.engine(second)).contains(last));
    // That ends the sweeper's try, as a time-out does.
    for name in events_sources(running.engine(second)).0 {
        cluster.client().source(&name).unwrap();
    }
    apply(running.engine(second), &put(ticket, 1, 0));
    running.engine(second).wait_until_said("the backfill is complete", 1);
    let events = events_sources(running.engine(second)).1;
    assert!(events < 2 * TICKETS, "a sweep has begun again: {events} events");

    running.spawn(first);
    restart_all(&mut running, 3);
    let engine = running.engine(cluster.leader());
    await_version(engine, 3);
    assert_eq!(events_sources(engine).1, events, "a complete sweep is repeated");
    assert_eq!(listed(engine, &["--index", "queue", "--equal", "1"]).len() as u64, TICKETS);
    assert!(!ask(engine, "GET", "/metrics").body.contains("assize_sweep_done_percent{"));
    assert!(
        running.engines.iter().flatten().all(|engine| !engine.said().contains("the backfill is complete"))
    );
}
