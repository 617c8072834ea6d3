//! A name that is gone from the state leaves the disks, too (U14).

use std::process::Command;

use serde_json::{Value, json};

use super::{SETTINGS, await_logic};
use crate::cluster::{Cluster, Running};
use crate::ctl::ctl;
use crate::faces::{adjust_body, ask, ask_until, post};
use crate::site::{Settings, Site};

const NAME: &str = "erase-me@example.org";

#[test]
fn u14_after_a_purge_no_file_of_any_replica_has_the_name() {
    let (one, two): (&[&[u16]], &[&[u16]]) = (&[&[0, 1]], &[&[0], &[1]]);
    let cluster = Cluster::placed(&Settings::small(), [(two, false), (one, true), (one, false)], |_, _| {});
    let agreed = "--cluster c1 --routing-seed 5 --body-seed 6 --replicas 3 --warden-capacity 1Ki --entity-capacity 1Ki --warden-ttl 5s";
    for (replica, site) in cluster.sites.iter().enumerate() {
        site.more.replace(SETTINGS.to_owned());
        cluster.format(replica, &agreed.split(' ').collect::<Vec<_>>());
    }
    let mut running = Running::start(&cluster);
    let engine = running.engine(0);
    await_logic(engine);
    let apply = |event: Value| {
        assert_eq!(
            post(engine, None, &json!({"domain": "inventory", "event": event})).json()["status"],
            "applied"
        )
    };
    let purged_has_it = || {
        ask_until(engine, "/v1/cluster", |seen| !seen.body.contains("\"http\":null"));
        ctl(&["purge", "--http", &engine.http()], 0);
        let search = |replica: usize| {
            Command::new("grep").args(["-rqF", NAME]).arg(cluster.sites[replica].data()).status()
        };
        [0, 1, 2].map(|replica| search(replica).unwrap().success())
    };
    let hold = format!("hold:{NAME}");
    apply(json!({"count": {"item": "sku:1:POT", "quantity": 9}}));
    apply(json!({"reserve": {"item": "sku:1:POT", "reservation": hold, "quantity": 1}}));
    assert_eq!(purged_has_it(), [true; 3], "an open hold stays");
    apply(json!({"confirm": {"item": "sku:1:POT", "reservation": hold}}));
    assert_eq!(purged_has_it(), [false; 3]);
    let stream = ask(engine, "GET", "/v1/outcomes?from=oldest&follow=false");
    assert!(stream.status == 200 && !stream.body.contains(NAME), "{}", stream.body);
    for replica in 0..3 {
        running.restart(replica);
        let read = ask_until(
            running.engine(replica),
            "/v1/entities/inventory/sku:1:POT?consistency=local",
            |read| read.status == 200,
        );
        assert_eq!(read.json()["state"]["quantity"], 8);
    }
}

#[test]
fn l13_a_purge_takes_the_logs_of_former_cores() {
    let (one, two) = (vec![vec![0, 1]], vec![vec![0], vec![1]]);
    let mut site = Site::new(Settings { cores: two.clone(), ..Settings::small() });
    site.format(&["--warden-capacity", "1Ki", "--entity-capacity", "1Ki", "--warden-ttl", "2s"]);
    let add_to_all = |site: &Site| {
        let engine = site.start();
        let answers = post(&engine, None, &(0..20).map(|item| adjust_body(item, 1)).collect()).json();
        (engine, answers[19]["response"]["quantity"].clone())
    };
    add_to_all(&site).0.stop();

    site.settings.cores = one;
    let (engine, _) = add_to_all(&site);
    let files_of = |log: &str| std::fs::read_dir(site.data().join(log)).unwrap().count();
    assert!(files_of("log-00004") > 0 && files_of("log-00005") > 0);
    ctl(&["purge", "--http", &engine.http()], 0);
    assert_eq!(["log-00004", "log-00005"].map(files_of), [0; 2]);
    let stream = ask(&engine, "GET", "/v1/outcomes?from=oldest&follow=false");
    assert!(stream.status == 200 && !stream.body.contains("problem"), "{}", stream.body);
    let folder = crate::ctl::backup::folder();
    let backup = folder.path().join("backup");
    ctl(&["backup", "take", backup.to_str().unwrap(), "--data", site.data().to_str().unwrap()], 0);
    engine.kill();

    site.settings.cores = two;
    for quantity in [3, 4] {
        let (engine, answered) = add_to_all(&site);
        assert_eq!(answered, quantity);
        engine.kill();
    }
}
