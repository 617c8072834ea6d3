//! R6: a replica that runs and cannot serve says so, names the cause, and is ready again when it can.

use serde_json::Value;

use super::proxy::Proxy;
use super::replicas::{Cluster, CoreMap, PORTS, Running};
use crate::ctl::ctl;
use crate::faces::{adjust_body, ask, ask_until, post};
use crate::site::{LOOPBACK, free_ports};

fn standing(status: &Value) -> String {
    let alarms = status["alarms"].as_array().into_iter().flatten();
    alarms.filter(|alarm| alarm["ended_at_ms"].is_null()).filter_map(|alarm| alarm["text"].as_str()).collect()
}

/// Replica 2 dials both others. It reaches them through these.
fn ways_of_last(cluster: &mut Cluster) -> Vec<Proxy> {
    let peers = cluster.sites[2].settings.peers.as_mut().expect("it has peers");
    let way = |address: &mut String| {
        let proxy = Proxy::start(address.rsplit(':').next().unwrap().parse().unwrap(), PORTS);
        *address = format!("{LOOPBACK}:{}", proxy.port);
        proxy
    };
    peers.addresses[..2].iter_mut().map(way).collect()
}

#[test]
fn r6_a_replica_that_is_cut_off_is_not_ready_until_it_has_caught_up() {
    let mut cluster = Cluster::formatted().with_quick_elections();
    let ways = ways_of_last(&mut cluster);
    let mut running = Running::start(&cluster);
    ways.iter().for_each(|way| way.stall(true));
    assert_eq!(post(running.engine(0), None, &adjust_body(1, 14)).status, 200);
    let refusal = ask_until(running.engine(2), "/readyz", |answer| {
        answer.status == 503 && answer.body.contains("hears no leader")
    });
    assert!(refusal.head.contains("retry-after: 1"), "{}", refusal.head);
    ask_until(running.engine(2), "/v1/status", |answer| {
        standing(&answer.json()).contains("replica 0 is not connected")
    });
    let all = [2, 0, 1].map(|replica| running.engine(replica).http()).join(",");
    let got = ctl(&["get", "inventory", "item:7:1", "--http", &all], 0);
    assert!(String::from_utf8_lossy(&got.stdout).contains("14"), "{got:?}");
    assert!(!String::from_utf8_lossy(&ctl(&["status", "--http", &all], 11).stdout).contains("nobody leads"));

    ways.iter().for_each(|way| way.stall(false));
    ask_until(running.engine(2), "/readyz", |answer| answer.status == 200);
    let local = ask(running.engine(2), "GET", "/v1/entities/inventory/item:7:1?consistency=local");
    assert_eq!(local.json()["state"]["quantity"], 14);
    ask_until(running.engine(2), "/v1/status", |answer| standing(&answer.json()).is_empty());
}

#[test]
fn r6_the_closed_port_of_one_core_is_named() {
    let two_cores: [CoreMap; 3] = [(&[&[0], &[1]], false); 3];
    let mut cluster =
        Cluster::placed(&crate::site::Settings::small(), two_cores, |_, _| {}).with_quick_elections();
    // The others reach the first core of replica 0 alone.
    let port =
        cluster.sites[0].settings.peers.as_ref().unwrap().listen.rsplit(':').next().unwrap().parse().unwrap();
    let way = Proxy::at(free_ports(2), LOOPBACK, port, 1);
    for site in &mut cluster.sites[1..] {
        site.settings.peers.as_mut().unwrap().addresses[0] = format!("{LOOPBACK}:{}", way.port);
    }
    let agreed = "--cluster c1 --routing-seed 5 --body-seed 6 --replicas 3 --warden-capacity 16Ki --entity-capacity 4Ki";
    cluster.sites.iter().for_each(|site| site.format(&agreed.split(' ').collect::<Vec<_>>()));
    let engines: Vec<_> = cluster.sites.iter().map(|site| site.spawn()).collect();
    let mut running = Running { cluster: &cluster, engines: engines.into_iter().map(Some).collect() };
    running.wait_until_serving();
    ask_until(running.engine(0), "/readyz", |answer| {
        answer.status == 503 && answer.body.contains("core 1 reaches too few")
    });
    let closed = format!("no connection to {LOOPBACK}:{}. ", way.port + 1);
    ask_until(running.engine(1), "/v1/status", |answer| standing(&answer.json()).contains(&closed));
    for item in 1..8 {
        assert_eq!(post(running.engine(1), None, &adjust_body(item, 1)).status, 200);
    }
    ctl(&["status", "--http", &running.engine(1).http()], 11);
}

/// The copy that a former leader refuses, and the one that would go to a leader that is gone, are not the first.
#[test]
fn of_two_callers_with_one_key_only_the_first_hears_that_it_is() {
    let cluster = Cluster::formatted().with_quick_elections();
    let mut running = Running::start(&cluster);
    for (round, freezes) in [false, true].into_iter().enumerate() {
        let leader = cluster.leader();
        let [first, second] = [1, 2].map(|further| (leader + further) % 3);
        assert_eq!(post(running.engine(second), None, &adjust_body(1, 1)).status, 200);
        if freezes {
            running.engine(leader).signal("STOP");
        } else {
            ctl(
                &[
                    "transfer-leadership",
                    "--to",
                    &first.to_string(),
                    "--http",
                    &running.engine(leader).http(),
                ],
                0,
            );
        }
        let key = format!("order-{round}");
        let told = [first, second]
            .map(|at| post(running.engine(at), Some(&key), &adjust_body(2, 1)).json()["duplicate"].clone());
        assert_eq!(told, [false, true], "round {round}");
        running.engine(leader).signal("CONT");
    }
}
