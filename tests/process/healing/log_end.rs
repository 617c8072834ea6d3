//! Damage in the last records of a single replica, which was killed before it wrote another one (E24, E25).

use std::fs;

use assize_device::{Place, ReadOnlyDirectory, read_superblocks};
use assize_wal::recovery::{Peers, scan_log};
use assize_wal::superblock::find;
use assize_wal::{Entry, RecordLocation};
use assize_wire::Slot;

use crate::ctl::backup::{folder, path};
use crate::ctl::ctl;
use crate::decay::decay;
use crate::engine::Engine;
use crate::faces::ask_until;
use crate::load::{adjust, quantities_of};
use crate::site::{Settings, Site, text};

/// A replica that has answered 100 for an item, and then 1 in its last slot.
struct Killed {
    site: Site,
    slot: Slot,
    /// It encloses the event.
    accept: RecordLocation,
}

impl Killed {
    fn new() -> Killed {
        let site = Site::formatted(Settings::small());
        let engine = site.start();
        for delta in [100, 1] {
            engine.client().submit(&[adjust(1, delta)]).expect("an answer");
        }
        engine.kill();
        let superblock = find(read_superblocks(&site.data()).unwrap()).unwrap().superblock;
        let mut directory = ReadOnlyDirectory::unlocked(&site.data());
        let mut records = Vec::new();
        for cut in &superblock.cuts {
            records.extend(scan_log(&mut directory, &superblock, cut.log, Peers::None).unwrap().records);
        }
        let last = records.iter().rfind(|record| !record.enclosed.is_empty()).expect("a small slot");
        let Entry::Accept { slot, .. } = last.header.entry else { panic!("{last:?}") };
        let killed = Killed { site, slot, accept: last.location };
        // As if the kill had come before anything else was written.
        for record in records.iter().filter(|record| record.header.mark.slot >= slot) {
            killed.change(record.location, |bytes| bytes.fill(0));
        }
        killed
    }

    fn change(&self, record: RecordLocation, change: impl FnOnce(&mut [u8])) {
        let segment = Place::Segment(record.log, record.segment).path(&self.site.data());
        decay(&segment, record.offset..record.offset + u64::from(record.bytes), change);
    }

    /// What a command for a stopped replica says.
    fn ctl(&self, command: &[&str], code: i32) -> String {
        text(&ctl(&[command, &["--data", path(&self.site.data())]].concat(), code))
    }
}

fn stock(engine: &Engine) -> u64 {
    quantities_of(&mut engine.client(), &[1])[0]
}

#[test]
fn e24_one_wrong_bit_in_the_last_answered_event_is_repaired() {
    let (killed, backups) = (Killed::new(), folder());
    killed.change(killed.accept, |bytes| bytes[300] ^= 4);
    let told = killed.ctl(&["wal", "verify"], 11);
    assert!(told.contains("has one wrong bit") && !told.contains("LOST"), "{told}");
    for command in [&["digest"][..], &["backup", "take", path(backups.path())]] {
        let told = killed.ctl(command, 4);
        assert!(told.contains("A start may repair this"), "{told}");
    }
    let mut engine = killed.site.start();
    assert_eq!(stock(&engine), 101);
    engine.wait_until_said("block-repaired", 1);
    engine.stop();
    killed.ctl(&["wal", "verify"], 0);
}

#[test]
fn e25_a_last_slot_beyond_repair_is_kept_and_named_until_the_operator_has_looked() {
    let (killed, backups) = (Killed::new(), folder());
    let mut damaged = Vec::new();
    killed.change(killed.accept, |bytes| {
        bytes[300] ^= 0xff;
        damaged = bytes.to_vec();
    });
    let words = format!("slot {} may have been answered", killed.slot);
    let take = ["backup", "take", path(backups.path())];
    for (command, code) in [(&["wal", "verify"][..], 11), (&["digest"], 11), (&["replay"], 11), (&take, 0)] {
        let told = killed.ctl(command, code);
        assert!(told.contains(&words), "{command:?}: {told}");
    }
    killed.ctl(&["wal", "dump"], 11);
    killed.site.start().stop();

    let engine = killed.site.start();
    assert_eq!(stock(&engine), 100);
    let told = text(&ctl(&["status", "--http", &engine.http()], 11));
    assert!(told.contains(&words), "{told}");
    let mut files = fs::read_dir(killed.site.data().join("cut-off")).unwrap();
    let file = files.next().unwrap().unwrap().path();
    assert!(files.next().is_none() && fs::read(&file).unwrap() == damaged);
    fs::remove_file(file).unwrap();
    ask_until(&engine, "/v1/status", |status| status.json().get("troubles").is_none());
    ctl(&["status", "--http", &engine.http()], 0);
}

#[test]
fn e25_no_backup_ends_in_silence_before_a_record_that_later_ones_call_durable() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    for delta in [100, 1, 1] {
        engine.client().submit(&[adjust(1, delta)]).expect("an answer");
    }
    engine.kill();
    let superblock = find(read_superblocks(&site.data()).unwrap()).unwrap().superblock;
    let mut directory = ReadOnlyDirectory::unlocked(&site.data());
    let mut accepts = Vec::new();
    for cut in &superblock.cuts {
        let records = scan_log(&mut directory, &superblock, cut.log, Peers::None).unwrap().records;
        accepts.extend(records.into_iter().filter(|record| !record.enclosed.is_empty()));
    }
    let damaged = accepts[1].location;
    let segment = Place::Segment(damaged.log, damaged.segment).path(&site.data());
    decay(&segment, damaged.offset..damaged.offset + u64::from(damaged.bytes), |bytes| bytes[0] ^= 3);
    ctl(&["backup", "take", path(folder().path()), "--data", path(&site.data())], 4);
}
