//! An event that ends every process that evaluates it (D4).

use std::thread;

use assize_wire::outcome::Status;

use super::replicas::{Cluster, REPLICAS, Running};
use crate::ctl::ctl_document;
use crate::load::adjust;
use crate::site::text;

#[test]
fn d4_an_event_that_ends_the_process_is_named_and_declared_a_fault() {
    let cluster = Cluster::formatted();
    cluster.sites.iter().for_each(|site| site.deadly.set(true));
    let mut running = Running::start(&cluster);
    let (leader, mut client) = (cluster.leader(), cluster.client());
    let submitted = thread::spawn(move || client.submit(&[adjust(1, 5), adjust(1, 13), adjust(1, 7)]));
    let (_, said) = running.engines[leader].take().expect("it runs").wait();
    let (_, advice) =
        said.split_once("assize declare-fault --config FILE").unwrap_or_else(|| panic!("{said}"));
    let options: Vec<&str> = advice.split_whitespace().take(4).collect();
    for replica in 0..REPLICAS {
        drop(running.engines[replica].take());
        let declared = cluster.sites[replica].run("declare-fault", &options);
        assert!(declared.status.success(), "{}", text(&declared));
    }
    let running = Running::start(&cluster);
    let answers = submitted.join().expect("the client").expect("the cluster serves again");
    let ended: Vec<Status> = answers.iter().map(|answer| answer.first_status).collect();
    assert_eq!(ended, [Status::Applied, Status::Fault, Status::Applied]);
    let (_, digest) = running.settle();
    // This program's inventory would apply the event.
    let replayed = ctl_document(&["digest", "--data", cluster.sites[0].data().to_str().expect("a path")], 0);
    assert_eq!(replayed["digest"], digest.as_str());
}
