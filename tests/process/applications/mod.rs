//! What applications need beyond single events.
//!
//! | file | asks |
//! |---|---|
//! | `transactions.rs` | all or none: by HTTP, over the wire, and past a killed leader |
//! | `invoices.rs` | the same from a table, with `--all-by` |
//! | `timers.rs` | holds that expire |
//! | `retries.rs` | `since`, `errors=each` and the headers that clients rely on |
//! | `joining.rs` | domains that join a cluster of released data, and wide ones |
//! | `cores.rs` | order under any keys, events that run at home, and carriers |
//! | `reach.rs` | TPC-C, the ledger, queries, and an index that is added |
//! | `sweeps.rs` | sweeps at a full table of keys, past a rejected event and past leaders |
//! | `pages.rs` | the cursors of an index, and its table |
//! | `queries.rs` | queries that a replica does not run |
//! | `readers.rs` | scans in a flood and through the log, and arrays with their own deadlines |
//! | `books.rs` | declined transfers by HTTP and in imports, and long chains |
//! | `audit.rs`, `bookkeeper.rs` | the ledger under kills, beside its rules in plain code |
//! | `history.rs` | the ledger's history on replicas with different memory, and shards that share memory |
//! | `resharding.rs` | a restore to another number of shards |
//! | `undo.rs` | an undo across a switch that sweeps |

#[cfg(feature = "long")]
mod audit;
mod bookkeeper;
mod books;
mod cores;
#[cfg(feature = "long")]
mod history;
mod invoices;
#[cfg(feature = "long")]
mod joining;
mod pages;
mod queries;
mod reach;
mod readers;
pub(crate) mod resharding;
mod retries;
#[cfg(feature = "long")]
mod sweeps;
mod timers;
mod transactions;
mod undo;

use serde_json::{Value, json};

use crate::cluster::{Cluster, Running};
use crate::ctl::ctl_json;
use crate::engine::Engine;
use crate::faces::{ask_until, post};
use crate::site::Settings;

const SETTINGS: &str = "[outcomes]\nchanges = true\n[logic]\ninventory = 3\n";

/// Three replicas with these many shards and inventory 3, which keep changes.
fn cluster(shards: u16, entities: u64) -> Cluster {
    let settings = Settings { segment_bytes: "16MiB", checkpoint_bytes: "256MiB", ..Settings::small() };
    let all: Vec<u16> = (0..shards).collect();
    let (low, high) = all.split_at(all.len() / 2);
    let (one, two): (&[&[u16]], &[&[u16]]) = (&[&all], &[high, low]);
    let cluster = Cluster::placed(&settings, [(two, false), (one, true), (one, false)], |_, _| {});
    let agreed = format!(
        "--cluster c1 --routing-seed 5 --body-seed 6 --replicas 3 --warden-capacity {} --entity-capacity {entities}",
        4 * entities
    );
    for (replica, site) in cluster.sites.iter().enumerate() {
        site.more.replace(SETTINGS.to_owned());
        cluster.format(replica, &agreed.split(' ').collect::<Vec<_>>());
    }
    cluster
}

fn start(cluster: &Cluster) -> Running<'_> {
    let mut running = Running::start(cluster);
    for replica in 0..3 {
        ask_until(running.engine(replica), "/v1/status", |status| {
            status.json()["domains"][0]["version"] == 3
        });
    }
    running
}

/// The HTTP addresses of those that run.
fn addresses(running: &Running<'_>) -> String {
    running.engines.iter().flatten().map(Engine::http).collect::<Vec<_>>().join(",")
}

fn inventory(event: Value) -> Value {
    json!({"domain": "inventory", "event": event})
}

fn count(item: &str, quantity: u64) -> Value {
    inventory(json!({"count": {"item": item, "quantity": quantity}}))
}

fn adjust(item: &str, delta: i64) -> Value {
    inventory(json!({"adjust": {"item": item, "delta": delta, "reason": 0}}))
}

fn apply(engine: &Engine, body: &Value) -> Value {
    let answer = post(engine, None, body).json();
    let each = answer.as_array().map_or(std::slice::from_ref(&answer), |all| all);
    assert!(each.iter().all(|answer| answer["status"] == "applied"), "{answer}");
    answer
}

fn state(engine: &Engine, entity: &str) -> Value {
    ask_until(engine, &format!("/v1/entities/{entity}"), |read| read.status < 500).json()["state"].take()
}

/// All outcomes that this replica has published.
fn outcomes(engine: &Engine) -> Vec<Value> {
    ctl_json(&["tail", "--from", "oldest", "--no-follow", "--http", &engine.http()], 0)
}
