//! A data directory is replaced by an older copy of itself, and an answered event is missing there (N7 to N13).

use std::fs;
use std::process::Command;

use assize_inventory::{INVENTORY, ItemState};

use super::replicas::{Cluster, REPLICAS, Running};
use crate::ctl::{ctl, ctl_json};
use crate::load::{adjust, item_of};
use crate::site::{Settings, text};

#[test]
fn n11_a_disk_that_was_set_back_has_no_vote_until_it_has_rejoined() {
    let cluster = Cluster::formatted();
    let mut running = set_back_while_one_is_away(&cluster);
    running.spawn_all();
    running.engine(1).wait_until_said("this disk was set back to an older copy", 1);
    running.engine(0).wait_until_said("the disk of replica 1 was set back", 1);
    assert_eq!(stock(&cluster), 11);
    running.kill(1);
    refuses_to_be_rebuilt(&cluster, 1);
    set_aside(&cluster, 1);
    cluster.format(1, &["--rejoin"]);
    running.spawn(1);
    running.engine(1).wait_until_said("has its vote again", 1);
    running.kill(0);
    assert_eq!(stock(&cluster), 11);
}

/// The two that know nothing go on, for one event or beyond checkpoints. The third then has the only copy.
#[test]
fn n12_the_only_copy_of_an_answered_event_is_kept_and_can_be_restored() {
    for checkpoints in [0, 2] {
        let cluster = Cluster::of(&Settings::small(), 64 << 10, |_| {});
        let mut running = set_back_while_one_is_away(&cluster);
        running.spawn(1);
        running.spawn(2);
        let mut client = cluster.client();
        client.submit(&[adjust(1, 100)]).expect("two of three serve");
        while running.engine(2).said().matches("a checkpoint is active").count() < checkpoints {
            client.submit(&vec![adjust(2, 1); 100]).expect("two of three serve");
        }
        running.spawn(0);
        running.engine(1).wait_until_said("this disk was set back to an older copy", 1);
        running.engine(0).wait_until_said("this disk may hold the only copy of answered events", 1);
        running.engines.iter_mut().for_each(|engine| engine.take().expect("it runs").stop());
        refuses_to_be_rebuilt(&cluster, 0);
        restore_all_from(&cluster, 0);
        let _running = Running::start(&cluster);
        assert_eq!(stock(&cluster), 11);
    }
}

/// One unit is booked by all, ten more by replicas 0 and 1. Then all are down, and 1 has forgotten the ten.
fn set_back_while_one_is_away(cluster: &Cluster) -> Running<'_> {
    let mut running = Running::start(cluster);
    cluster.client().submit(&[adjust(1, 1)]).expect("it serves");
    // It stores its outcomes now, so that it has nothing to write behind its last accept later.
    running.engines[0].take().expect("it runs").stop();
    running.kill(2);
    running.kill(1);
    let data = cluster.sites[1].data();
    let copy = data.with_file_name("copy");
    assert!(Command::new("cp").arg("-a").arg(&data).arg(&copy).status().expect("running cp").success());
    running.spawn(0);
    running.spawn(1);
    cluster.client().submit(&[adjust(1, 10)]).expect("two of three serve");
    running.kill(0);
    running.kill(1);
    fs::remove_dir_all(&data).and_then(|()| fs::rename(&copy, &data)).expect("putting the copy back");
    running
}

fn restore_all_from(cluster: &Cluster, replica: usize) {
    let data = |replica: usize| cluster.sites[replica].data().to_str().expect("a path").to_owned();
    let backup = format!("{}-backup", data(replica));
    ctl(&["backup", "take", &backup, "--data", &data(replica)], 0);
    let mut same = Vec::new();
    for replica in 0..REPLICAS {
        set_aside(cluster, replica);
        let (data, number) = (data(replica), replica.to_string());
        let mut restore = vec!["restore", &backup, "--data", &data, "--replica", &number];
        restore.extend(same.iter().map(String::as_str));
        let restored = ctl_json(&restore, 0).pop().expect("it says what it did");
        same = vec!["--cluster".to_owned(), restored["cluster"].as_str().expect("an id").to_owned()];
    }
}

fn set_aside(cluster: &Cluster, replica: usize) {
    let data = cluster.sites[replica].data();
    fs::rename(&data, data.with_file_name("kept")).expect("moving it away");
}

fn refuses_to_be_rebuilt(cluster: &Cluster, replica: usize) {
    let output = cluster.sites[replica].run("rebuild", &[]);
    assert!(output.status.code() == Some(4) && text(&output).contains("Keep it"), "{}", text(&output));
}

fn stock(cluster: &Cluster) -> u64 {
    let states = cluster.client().read(INVENTORY, &[item_of(1)]).expect("it serves");
    states[0].as_deref().and_then(ItemState::parse).expect("an item").quantity
}
