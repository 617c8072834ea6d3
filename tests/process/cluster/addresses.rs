//! Replicas that move to other addresses, or that their peers reach only in part.

use super::namespaces::{in_namespaces, sh};
use super::replicas::{Cluster, PORTS, REPLICAS, Running};
use crate::ctl::ctl;
use crate::faces::{adjust_body, ask_until, post};
use crate::site::{LOOPBACK, free_ports, text};

fn lead(running: &mut Running<'_>, replica: usize) {
    running.wait_until_connected();
    let all: Vec<String> = (0..REPLICAS).map(|at| running.engine(at).http()).collect();
    ctl(&["transfer-leadership", "--to", &replica.to_string(), "--http", &all.join(",")], 0);
}

/// LeaderResolved
#[test]
fn h4_events_by_http_follow_the_leader_to_its_new_address() {
    in_namespaces("cluster::addresses::h4_events_by_http_follow_the_leader_to_its_new_address", || {
        sh(
            "mount -t tmpfs none /run && echo 127.0.0.2 mover > /run/hosts && mount --bind /run/hosts /etc/hosts",
        );
        let mut cluster = Cluster::formatted();
        for (replica, site) in cluster.sites.iter_mut().enumerate() {
            let peers = site.settings.peers.as_mut().unwrap();
            peers.addresses[2] = peers.addresses[2].replace(LOOPBACK, "mover");
            peers.listen.clone_from(&peers.addresses[replica]);
        }
        cluster.sites[2].settings.host = "mover".to_owned();
        let mut running = Running::start(&cluster);
        assert_eq!(post(running.engine(0), None, &adjust_body(1, 5)).status, 200);
        running.kill(2);
        sh("echo 127.0.0.3 mover > /run/hosts");
        running.spawn(2);
        running.wait_until_serving();
        lead(&mut running, 2);
        assert_eq!(post(running.engine(0), None, &adjust_body(1, 2)).json()["response"]["quantity"], 7);

        // H6: the same name beside a peer on another host.
        let site = &cluster.sites[2];
        let mut doctor = site.command("doctor");
        std::fs::write(site.config(), site.config_text().replace(LOOPBACK, "192.0.2.1")).unwrap();
        let output = doctor.output().unwrap();
        assert!(
            output.status.code() == Some(3) && text(&output).contains("remote peers cannot"),
            "{}",
            text(&output)
        );
    });
}

/// LeaderPortMissed, LeaderPortReached
#[test]
fn h4_a_replica_that_cannot_reach_the_client_port_of_the_leader_is_not_ready() {
    let mut cluster = Cluster::formatted().with_quick_elections();
    cluster.sites[2].settings.host = "127.0.0.2".to_owned();
    let mut running = Running::start(&cluster);
    lead(&mut running, 2);
    let closed = format!("replica 2 at {LOOPBACK}:{}", cluster.sites[2].settings.port);
    ask_until(running.engine(0), "/readyz", |answer| answer.status == 503 && answer.body.contains(&closed));
    ctl(&["status", "--http", &running.engine(0).http()], 11);
    running.kill(2);
    ask_until(running.engine(0), "/readyz", |answer| answer.status == 200);
    assert_eq!(post(running.engine(0), None, &adjust_body(1, 1)).status, 200);
}

#[test]
fn m19_all_cores_of_a_cluster_meet_again_at_new_addresses() {
    let mut cluster = Cluster::formatted();
    let mut running = Running::start(&cluster);
    running.wait_until_connected();
    ctl(&["members", "set", "--entity-capacity", "8Ki", "--http", &running.engine(0).http()], 0);
    running.settle();
    let moved = [(); REPLICAS].map(|()| format!("{LOOPBACK}:{}", free_ports(PORTS)));
    for (site, own) in cluster.sites.iter_mut().zip(&moved) {
        let peers = site.settings.peers.as_mut().unwrap();
        peers.listen.clone_from(own);
        peers.addresses = moved.iter().enumerate().map(|(id, address)| format!("{id}={address}")).collect();
    }
    let mut running = Running::start(&cluster);
    for item in 0..12 {
        assert_eq!(post(running.engine(item % REPLICAS), None, &adjust_body(item as u64, 1)).status, 200);
    }
}
