//! Two typed domains join the cluster that `5507424` wrote, while it is under load.

use serde_json::{Value, json};

use super::{addresses, apply, outcomes, state};
use crate::cluster::{Running, released_cluster};
use crate::ctl::ctl;
use crate::engine::Engine;
use crate::faces::{ask_until, post};
use crate::load::Load;
use crate::rng::Rng;
use crate::site::{program_with_more_domains, text};

fn bank(event: Value) -> Value {
    json!({"domain": "bank", "event": event})
}

fn parcels(event: Value) -> Value {
    json!({"domain": "post", "event": event})
}

fn own_ctl(arguments: &[&str]) -> Value {
    let ended = crate::site::run_in(None, &program_with_more_domains())
        .arg("ctl")
        .args(arguments)
        .arg("--json")
        .output()
        .unwrap();
    assert!(ended.status.success(), "{arguments:?}: {}", text(&ended));
    serde_json::Deserializer::from_slice(&ended.stdout).into_iter().last().unwrap().unwrap()
}

/// D6: states of 232 bytes, and events of 60 entities.
fn use_both(engine: &Engine) {
    let label = |parcel: u64| parcels(json!({"label": {"parcel": parcel, "address": "ü".repeat(115)}}));
    apply(engine, &(0..60).map(label).collect());
    let scan = |times: u8| parcels(json!({"scan": {"parcels": (0..60).collect::<Vec<_>>(), "times": times}}));
    let deposit = bank(json!({"deposit": {"account": "alice", "amount": 50}}));
    apply(engine, &json!({"all": [bank(json!({"open": {"account": "alice"}})), deposit, scan(1)]}));
    // O12: a panic in any place changes nothing.
    for place in 0..3 {
        let mut all = vec![deposit.clone(), scan(1)];
        all.insert(place, scan(255));
        let answer = post(engine, None, &json!([{"all": all}])).json()[0].take();
        assert_eq!((&answer["status"], &answer["failed"]), (&json!("fault"), &json!(place)), "{answer}");
    }
}

fn check_both(engine: &Engine) {
    ask_until(engine, "/v1/entities/post/parcel:59?consistency=local", |read| {
        read.status == 200 && read.json()["state"]["scans"] == 1
    });
    assert_eq!(state(engine, "post/parcel:7?consistency=verified")["address"], "ü".repeat(115));
    assert_eq!(state(engine, "post/parcel:59")["scans"], 1);
    ask_until(engine, "/v1/entities/bank/account:alice", |read| {
        read.status == 200 && read.json()["state"]["balance"] == 50
    });
    assert_eq!(state(engine, "inventory/item:1:4")["quantity"].as_u64().map(|it| it > 0), Some(true));
}

/// D6: the room for changes follows the widest domain.
#[test]
fn d6_outcomes_have_all_changes_of_wide_events() {
    program_with_more_domains();
    let cluster = super::cluster(4, 4096);
    for site in &cluster.sites {
        site.more_domains.set(true);
        site.more.borrow_mut().push_str("bank = 1\npost = 1\n");
    }
    let mut running = super::start(&cluster);
    let engine = running.engine(cluster.leader());
    use_both(engine);
    let scan = parcels(json!({"scan": {"parcels": (0..60).collect::<Vec<_>>(), "times": 0}}));
    apply(engine, &vec![scan.clone(); 300].into());
    // 8,160 uses, and one event more is too many.
    let slot = apply(engine, &json!({"all": vec![scan.clone(); 136]}))["slot"].as_u64();
    assert_eq!(post(engine, None, &json!([{"all": vec![scan; 137]}])).json()[0]["reason"], 65313);
    ask_until(engine, "/v1/status", |status| status.json()["slots"]["published"].as_u64() >= slot);
    let is_scan = |line: &&Value| line["status"] == "applied" && line["changes"][59]["state"]["scans"] == 1;
    assert_eq!(outcomes(engine).iter().filter(is_scan).count(), 1 + 300 + 136);
    running.settle();
}

/// R5
#[test]
fn domains_join_released_data_under_load_and_survive_restart_rebuild_rejoin_and_restore() {
    let mut rng = Rng::announced("joining");
    program_with_more_domains();
    let cluster = released_cluster("5507424");
    let mut running = Running::start(&cluster);
    let all = json!({"all": [super::adjust("item:1:1", 1)]});
    assert_eq!(post(running.engine(0), None, &all).status, 200, "a transaction waits for the switch (V14)");
    let leader = cluster.leader();
    let install = |running: &mut Running<'_>, replica: usize| {
        cluster.sites[replica].more_domains.set(true);
        cluster.sites[replica].more.replace("[logic]\nbank = 1\npost = 1\n".to_owned());
        running.restart(replica);
    };
    install(&mut running, (leader + 1) % 3);
    let open = bank(json!({"open": {"account": "early"}}));
    assert_eq!(post(running.engine((leader + 1) % 3), None, &open).status, 422, "the others lack the domain");
    install(&mut running, leader);
    running.wait_until_connected();
    ctl(&["transfer-leadership", "--to", &leader.to_string(), "--http", &addresses(&running)], 0);
    let load = Load::one_by_one(&cluster.sites[leader].address(), 1, &mut rng);
    load.wait_for_answers(20);
    install(&mut running, (leader + 2) % 3);
    ask_until(running.engine(0), "/v1/status", |status| {
        status.json()["domains"].as_array().unwrap().iter().filter(|domain| domain["version"] == 1).count()
            == 4
    });
    use_both(running.engine(0));
    drop(load.finish());

    // A hold's timer outlives all that follows, and gives the money back.
    let hold = bank(json!({"reserve": {"hold": "h", "account": "alice", "amount": 20, "seconds": 3}}));
    apply(running.engine(0), &hold);
    let folder = tempfile::tempdir().unwrap();
    let (backup, data) = (folder.path().to_str().unwrap(), cluster.sites[0].data());
    ask_until(running.engine(0), "/v1/entities/bank/hold:h?consistency=local", |read| read.status == 200);
    own_ctl(&["backup", "take", backup, "--data", data.to_str().unwrap()]);
    running.restart(0);
    running.engines[1].take().unwrap().stop();
    assert!(cluster.sites[1].run("rebuild", &[]).status.success());
    running.spawn(1);
    running.wait_until_serving();
    check_both(running.engine(1));
    running.kill(2);
    std::fs::remove_dir_all(cluster.sites[2].data()).unwrap();
    own_ctl(&[
        "rejoin",
        "--config",
        cluster.sites[2].config().to_str().unwrap(),
        "--from",
        data.to_str().unwrap(),
    ]);
    running.spawn(2);
    running.wait_until_serving();
    (0..3).for_each(|replica| check_both(running.engine(replica)));
    running.settle();

    let mut same: Vec<String> = Vec::new();
    for (replica, site) in cluster.sites.iter().enumerate() {
        std::fs::remove_dir_all(site.data()).unwrap();
        let (replica, data) = (replica.to_string(), site.data());
        let mut restore = vec!["restore", backup, "--data", data.to_str().unwrap(), "--replica", &replica];
        restore.extend(same.iter().map(String::as_str));
        same = vec!["--cluster".to_owned(), own_ctl(&restore)["cluster"].as_str().unwrap().to_owned()];
    }
    let mut running = Running::start(&cluster);
    check_both(running.engine(0));
    running.settle();
}
