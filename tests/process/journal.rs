//! Journals (J7 to J11) in the page cache, which outlives a process as persistent memory does. `tests/lab/` has DAX.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use assize_device::{JournalFile, Place, read_superblocks};
use assize_wal::Superblock;
use assize_wal::superblock::find;

use crate::ctl::backup::{folder, path};
use crate::ctl::{ctl, ctl_document, ctl_json};
use crate::load::{Load, adjust, check_journal, quantities_of};
use crate::rng::Rng;
use crate::site::{Settings, Site, text};

fn superblock(site: &Site) -> Superblock {
    find(read_superblocks(&site.data()).unwrap()).unwrap().superblock
}

fn journals(site: &Site) -> Vec<JournalFile> {
    assize_setup::journals_of(&superblock(site))
}

/// Has the next start keep journals of this size in a directory beside the data.
fn keep_journals(site: &mut Site, name: &str, bytes: &str) -> PathBuf {
    let directory = site.data().with_file_name(name);
    site.settings.log = format!("journal_directory = {directory:?}\njournal_bytes = {bytes:?}\n").leak();
    site.settings.volatile_journals = true;
    directory
}

pub(crate) fn site_with_journals(settings: Settings) -> Site {
    let mut site = Site::formatted(settings);
    keep_journals(&mut site, "journals", "1MiB");
    site
}

/// Kills the replica after two answered events, and leaves all that it wrote since its start in the journals alone.
/// Returns the stock of item 1.
fn kill_ahead_of_the_disk(site: &Site) -> u64 {
    let engine = site.start();
    let mut client = engine.client();
    assert!(client.submit_in_any_order(&[adjust(1, 1)]).unwrap()[0].took_effect());
    let stock = quantities_of(&mut client, &[1])[0] + 1;
    assert!(client.submit_in_any_order(&[adjust(1, 1)]).unwrap()[0].took_effect());
    engine.kill();
    let mut held = 0;
    for journal in journals(site) {
        move_head_back(&journal);
        for record in journal.read(false).unwrap().records {
            let segment = Place::Segment(journal.log, record.segment).path(&site.data());
            let segment = File::options().write(true).open(segment).unwrap();
            segment.lock().unwrap();
            segment.write_all_at(&vec![0; record.bytes.len()], record.offset).unwrap();
            segment.sync_all().unwrap();
            held += 1;
        }
    }
    assert!(held >= 2, "each event has a record of its own, but the journals have {held}");
    stock
}

/// As if no flush had ended since the start (J4). On a busy host no kill comes within the 5 ms before one.
fn move_head_back(journal: &JournalFile) {
    let file = File::options().read(true).write(true).open(&journal.path).unwrap();
    for at in [64, 128] {
        let mut cell = [0; 64];
        file.read_exact_at(&mut cell, at).unwrap();
        cell[40..48].fill(0);
        let checksum = xxhash_rust::xxh3::xxh3_64(&cell[..56]);
        cell[56..].copy_from_slice(&checksum.to_le_bytes());
        file.write_all_at(&cell, at).unwrap();
    }
}

fn stock_at_a_start(site: &Site) -> u64 {
    let engine = site.start();
    let stock = quantities_of(&mut engine.client(), &[1])[0];
    engine.stop();
    stock
}

#[test]
fn j7_j10_a_start_a_backup_and_the_offline_commands_see_what_only_the_journal_has() {
    let (site, backups) = (site_with_journals(Settings::small()), folder());
    let stock = kill_ahead_of_the_disk(&site);
    let offline = ctl_document(&["digest", "--data", path(&site.data())], 0);
    let taken =
        ctl_json(&["backup", "take", path(backups.path()), "--data", path(&site.data())], 0).pop().unwrap();
    assert_eq!(taken["digest"], offline["digest"]);
    assert_eq!(stock_at_a_start(&site), stock);

    fs::remove_dir_all(site.data().with_file_name("journals")).unwrap();
    fs::remove_dir_all(site.data()).unwrap();
    ctl(&["restore", path(backups.path()), "--data", path(&site.data()), "--replica", "0"], 0);
    assert_eq!(stock_at_a_start(&site), stock);
}

#[test]
fn j8_a_journal_that_is_missing_damaged_or_old_is_a_lost_disk() {
    let mut site = site_with_journals(Settings::small());
    site.start().stop();
    let file = journals(&site)[0].path.clone();
    let old = fs::read(&file).unwrap();
    let stock = kill_ahead_of_the_disk(&site);
    let whole = fs::read(&file).unwrap();
    let damaged: Vec<u8> =
        whole[..4096].iter().copied().chain(whole[4096..].iter().map(|byte| byte ^ 1)).collect();
    // Taking the key out of the configuration must not be a way round it.
    site.settings.log = "";
    for (bytes, words) in
        [(None, "is missing"), (Some(old), "is older than"), (Some(damaged), "has a damaged entry")]
    {
        bytes.map_or_else(|| fs::remove_file(&file), |bytes| fs::write(&file, bytes)).unwrap();
        let (status, said) = site.spawn().wait();
        assert!(status.code() == Some(4) && said.contains(words) && said.contains("lost disk"), "{said}");
        assert!(text(&ctl(&["wal", "verify", "--data", path(&site.data())], 4)).contains(words));
    }
    fs::write(&file, whole).unwrap();
    assert_eq!(stock_at_a_start(&site), stock, "the refusals changed nothing");
}

#[test]
fn j9_a_start_moves_resizes_and_gives_up_journals_that_are_not_empty() {
    let maps = Settings::on_each_core_map();
    let mut site = site_with_journals(maps[0].clone());
    let count = |directory: &PathBuf| fs::read_dir(directory).unwrap().count();
    kill_ahead_of_the_disk(&site);
    let first = keep_journals(&mut site, "journals", "2MiB");
    let stock = kill_ahead_of_the_disk(&site);
    assert_eq!((count(&first), fs::metadata(&journals(&site)[1].path).unwrap().len()), (2, 2 << 20));

    site.settings.cores = maps[1].cores.clone();
    let second = keep_journals(&mut site, "else/where", "1MiB");
    assert_eq!((stock_at_a_start(&site), count(&first), count(&second)), (stock, 0, 1));
    let stock = kill_ahead_of_the_disk(&site);
    assert_eq!(superblock(&site).parameters[4], 3);

    site.settings.log = "";
    assert_eq!((stock_at_a_start(&site), count(&second), superblock(&site).parameters[4]), (stock, 0, 2));
}

#[test]
fn j6_j10_load_goes_on_through_checkpoints_kills_and_backups() {
    let (site, mut rng) =
        (site_with_journals(Settings::with_checkpoints(vec![vec![0], vec![1]])), Rng::announced("journals"));
    let (mut engine, backups) = (site.start(), folder());
    let load = Load::start(&site.address(), 3, &mut rng);
    for _ in 0..3 {
        load.wait_for_answers(3000);
        ctl(&["backup", "take", path(backups.path()), "--data", path(&site.data())], 0);
        engine.kill();
        engine = site.start();
        load.check_some(&mut rng);
    }
    check_journal(&mut engine.client(), &load.finish().journal);
    engine.stop();
    assert!(superblock(&site).checkpoint.is_some());
    assert!(journals(&site).iter().all(|journal| journal.read(false).unwrap().records.is_empty()));
}

#[test]
fn j11_a_host_without_persistent_memory_is_told_so() {
    let mut site = site_with_journals(Settings::small());
    site.settings.volatile_journals = false;
    for command in ["serve", "doctor"] {
        let output = site.run(command, &[]);
        assert!(
            output.status.code() == Some(3) && text(&output).contains("not persistent memory"),
            "{}",
            text(&output)
        );
    }
    assert!(journals(&site).is_empty() && !site.data().with_file_name("journals").exists());
    (site.settings.log, site.settings.volatile_journals) = ("journal_directory = \"pmem\"\n", true);
    assert!(text(&site.run("serve", &[])).contains("an absolute path"));
}

#[test]
fn j8_a_backup_saves_the_disk_alone_on_request() {
    let (site, backups) = (site_with_journals(Settings::small()), folder());
    let (stock, data) = (kill_ahead_of_the_disk(&site), site.data());
    site.start().stop();
    assert_eq!(journals(&site)[0].read(false).unwrap().stamp.failed_saves, u64::MAX, "the stop closed it");
    fs::remove_file(&journals(&site)[0].path).unwrap();
    let take = ["backup", "take", path(backups.path()), "--data", path(&data), "--without-journals"];
    assert!(text(&ctl(&take[..5], 4)).contains(take[5]));
    ctl(&take, 0);
    fs::remove_dir_all(&data).unwrap();
    ctl(&["restore", path(backups.path()), "--data", path(&data), "--replica", "0"], 0);
    assert_eq!(stock_at_a_start(&site), stock);
}

#[test]
fn l3_a_bus_error_in_a_journal_is_a_failed_write() {
    let site = site_with_journals(Settings::small());
    let engine = site.start();
    let options =
        assize_client::Options { call_timeout: std::time::Duration::from_secs(2), ..Default::default() };
    let mut client = assize_client::Client::connect(&[engine.address()], options).unwrap();
    File::create(&journals(&site)[0].path).unwrap();
    assert!(client.submit_in_any_order(&[adjust(1, 1)]).is_err());
    let (status, said) = engine.wait();
    assert!(
        status.code() == Some(6) && said.contains("the memory of a journal has failed"),
        "{status}: {said}"
    );
}
