//! Clients that reach each replica at one port only, under another number: `docker -p`, `ssh -L`.

use assize_client::{Client, Options};
use assize_wire::outcome::Status;

use super::proxy::Proxy;
use crate::load::adjust;
use crate::site::{LOOPBACK, Settings, Site, assize_load, text};

#[test]
fn clients_work_through_the_given_address_and_leave_another_cluster_alone() {
    let settings = Settings::on_fixed_ports(vec![vec![0], vec![1]]);
    let inside = Site::formatted(Settings { host: "127.0.0.2".to_owned(), ..settings.clone() });
    // Of the two ports that the replica tells, one is another cluster's here and one is nobody's.
    let other = Site::formatted(Settings { cores: vec![vec![0]], ..settings });
    let engines = [inside.start(), other.start()];
    let published = format!("{LOOPBACK}:{}", Proxy::to("127.0.0.2", inside.settings.port, 1).port);

    let mut client = Client::connect(&[&published], Options::default()).expect("a welcome");
    let answers = client.submit(&(0..50).map(|sku| adjust(sku, 1)).collect::<Vec<_>>()).expect("answers");
    assert!(answers.iter().all(|answer| answer.status == Status::Applied));
    let load = [&published, "--seconds", "1", "--connections", "4", "--accounts", "100"];
    let output = assize_load().args(load).output().expect("running assize-load");
    assert!(output.status.success(), "{}", text(&output));
    assert_eq!(crate::faces::ask(&engines[1], "GET", "/v1/status").json()["shards"][0]["events"], 0);
}
