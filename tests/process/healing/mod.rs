//! A cluster that is old and busy heals by itself (E1 to E16).

#[cfg(feature = "long")]
mod backups;
mod bad_blocks;
pub(crate) mod limits;
mod log_end;

use std::path::Path;

use assize_device::{Place, ReadOnlyDirectory, read_superblocks};
use assize_wal::RecordLocation;
use assize_wal::recovery::{Peers, scan_log};
use assize_wire::LogId;
use serde_json::{Value, json};

use crate::decay::decay;
use crate::engine::Engine;
use crate::faces::{Answer, ask_until, post};
use crate::site::{Settings, Site};

/// The logs of core 0 and shard 0.
const OUTCOMES: u16 = 1;
const PARTS: u16 = 2;
const KEYS: u16 = 3;
const RUNS: u16 = 1000;

const MORE: &str = "[memory]\nkeys = 0\nentities = 0\n[logic]\ninventory = 3\n";

/// Those of a log that have a payload, up to the first damaged one.
pub(crate) fn records(data: &Path, log: u16) -> Vec<RecordLocation> {
    let superblock = assize_wal::superblock::find(read_superblocks(data).unwrap()).unwrap().superblock;
    let scan =
        scan_log(&mut ReadOnlyDirectory::unlocked(data), &superblock, LogId(log), Peers::None).unwrap();
    scan.records
        .iter()
        .filter(|record| record.header.payload_bytes > 8)
        .map(|record| record.location)
        .collect()
}

/// Turns these bits of a byte of its payload over.
pub(crate) fn spoil(data: &Path, record: RecordLocation, bits: u8) {
    let segment = Place::Segment(record.log, record.segment).path(data);
    let at = record.offset + 135;
    decay(&segment, at..at + 1, |byte| byte[0] ^= bits);
}

fn single(settings: Settings, more: &str) -> (Site, Engine) {
    let site = Site::new(settings);
    site.more.replace(format!("{MORE}{more}"));
    site.format(&[]);
    let engine = site.start();
    await_logic(&engine);
    (site, engine)
}

fn await_logic(engine: &Engine) {
    ask_until(engine, "/v1/status", |status| {
        status.json()["domains"][0]["version"] == 3 && status.json()["engine"]["in_force"] == 10
    });
}

/// Its answer is too long for the table of keys, so a retry reads the outcomes.
fn delivery() -> Value {
    json!({"domain": "inventory", "event": {"adjust": {"item": "sku:leeds:85123A", "delta": 5, "reason": 0}}})
}

fn deliver(engine: &Engine) -> Answer {
    post(engine, Some("delivery"), &delivery())
}
