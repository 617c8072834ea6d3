//! Rules that end or hang every process that evaluates them (D4, D7 to D9), and one that was edited (D10).

use std::thread;

use assize_client::NewEvent;
use assize_inventory::INVENTORY;
use assize_test_support::wait::wait_until;
use assize_wire::EventKey;
use assize_wire::outcome::Status;
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};
use serde_json::json;

use super::replicas::{Cluster, REPLICAS, Running};
use crate::ctl::backup::{folder, path};
use crate::ctl::{ctl, ctl_document};
use crate::engine::{DEADLINE, Engine};
use crate::faces::{Answer, ask_until, ask_with};
use crate::load::{adjust, item_of};
use crate::site::{Settings, Site, built, run_in, text};

/// The entries for `[faults] declared` that a replica has named.
fn entries_in(said: &str) -> Vec<String> {
    let entries = said.split("This one names `").skip(1);
    entries.filter_map(|rest| Some(rest.split_once('`')?.0.to_owned())).collect()
}

/// Stops all replicas and declares what they name, until `is_cured` says so. Returns how many stops that has taken.
fn cure(cluster: &Cluster, running: &mut Running<'_>, is_cured: impl Fn() -> bool) -> usize {
    let mut declared = Vec::new();
    let mut stops = 0;
    loop {
        // The last replica may never learn that the slot is chosen.
        let named = || {
            let each = running.engines.iter().flatten().map(|engine| entries_in(&engine.said()));
            let named: Vec<_> = each.filter(|entries| !entries.is_empty()).collect();
            (named.len() >= 2 || is_cured()).then(|| named.concat())
        };
        let entries = wait_until(DEADLINE, named).expect("two replicas name their entries");
        if is_cured() {
            running.wait_until_serving();
            return stops;
        }
        declared.extend(entries);
        stops += 1;
        running.engines.fill_with(|| None);
        cluster
            .sites
            .iter()
            .for_each(|site| drop(site.more.replace(format!("faults.declared = {declared:?}"))));
        running.spawn_all();
    }
}

fn months_body(rate: u64) -> String {
    json!({"domain": "loans", "event": {"months": {"loan": "1:1", "rate": rate}}}).to_string()
}

fn months(engine: &Engine, rate: u64) -> Answer {
    ask_with(engine, "POST", "/v1/queries", "Content-Type: application/json\r\n", &months_body(rate))
}

/// In the first moments of a cluster or a domain, a query fails or takes a slot of the log.
fn await_queries(engine: &Engine) {
    let slot = || Some(months(engine, 1)).filter(|answer| answer.status == 200)?.json()["slot"].as_u64();
    wait_until(DEADLINE, || slot().filter(|first| slot() == Some(*first)))
        .expect("queries run beside the log");
}

fn deadly_site() -> Site {
    let site = Site::new(Settings::on_fixed_ports(vec![vec![0]]));
    site.deadly.set(true);
    site.format(&["--warden-capacity", "16Ki", "--entity-capacity", "4Ki"]);
    site
}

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

#[test]
fn d9_one_stop_cures_all_events_of_a_variant_until_the_next_version() {
    let cluster = Cluster::formatted().with_quick_elections();
    cluster.sites.iter().for_each(|site| site.deadly.set(true));
    let mut running = Running::start(&cluster);
    let mut client = cluster.client();
    let before: Vec<NewEvent> = (0..20).map(|item| adjust(item, 5)).collect();
    assert!(client.submit(&before).unwrap().iter().all(|answer| answer.took_effect()));
    let mut deadly: Vec<NewEvent> = (0..40).map(|item| adjust(item, 13)).collect();
    deadly.push(NewEvent::all(&[adjust(2, 13), adjust(1, 1)]).unwrap());
    let submitted = thread::spawn(move || client.submit(&deadly));
    assert_eq!(cure(&cluster, &mut running, || submitted.is_finished()), 1);
    let answers = submitted.join().unwrap().expect("the cluster serves again");
    assert!(answers.iter().all(|answer| answer.first_status == Status::Fault), "{answers:?}");
    let mut client = cluster.client();
    assert_eq!(client.submit(&[adjust(1, 5)]).unwrap()[0].status, Status::Fault);
    running.settle();

    // This program would apply all of them, and its configuration declares nothing.
    for site in &cluster.sites {
        site.deadly.set(false);
        site.more.replace("logic.inventory = 2".to_owned());
    }
    let mut running = Running::start(&cluster);
    let mut client = cluster.client();
    let applied = || client.submit(&[adjust(39, 13)]).unwrap()[0].took_effect().then_some(());
    wait_until(DEADLINE, applied).expect("the next version evaluates the variant");
    for (item, quantity) in [(1, 5), (39, 13)] {
        let read = ask_until(running.engine(0), &format!("/v1/entities/inventory/item:7:{item}"), |it| {
            it.status == 200
        });
        assert_eq!(read.json()["state"]["quantity"], quantity);
    }
    let (_, digest) = running.settle();
    let replayed = ctl_document(&["digest", "--data", cluster.sites[0].data().to_str().expect("a path")], 0);
    assert_eq!(replayed["digest"], digest.as_str());
}

#[test]
fn d9_the_named_entries_change_no_answer_to_a_harmless_event_of_the_variant() {
    let cluster = Cluster::formatted().with_quick_elections();
    cluster.sites.iter().for_each(|site| site.deadly.set(true));
    let mut running = Running::start(&cluster);
    let mut client = cluster.client();
    // Some shards may publish these in the slot of a deadly event, or after it.
    let harmless = (1..5).map(|number| {
        let mut client = cluster.client();
        let items = 100 * number..100 * number + 8;
        thread::spawn(move || {
            Vec::from_iter(
                items.map(|item| (item, client.submit(&[adjust(item, 1)]).unwrap()[0].took_effect())),
            )
        })
    });
    let harmless: Vec<_> = harmless.collect();
    let deadly = [adjust(1, 1), adjust(2, 13), adjust(3, 1), adjust(4, 13)];
    let submitted = thread::spawn(move || client.submit(&deadly));
    cure(&cluster, &mut running, || submitted.is_finished());
    let answers = submitted.join().unwrap().expect("the cluster serves again");
    assert_eq!([answers[1].first_status, answers[3].first_status], [Status::Fault; 2]);
    let mut client = cluster.client();
    for (item, took_effect) in harmless.into_iter().flat_map(|thread| thread.join().unwrap()) {
        assert_eq!(
            client.read(INVENTORY, &[item_of(item)]).unwrap()[0].is_some(),
            took_effect,
            "item {item}"
        );
    }
    running.settle();
}

#[test]
fn d9_a_restored_cluster_keeps_its_declared_variants_also_on_other_shards() {
    let mut site = deadly_site();
    site.more.replace("faults.declared = ['inventory.v1.adjust@1']".to_owned());
    let engine = site.start();
    assert_eq!(engine.client().submit(&[adjust(1, 5)]).unwrap()[0].status, Status::Fault);
    engine.stop();
    let (backup, data) = (folder(), site.data());
    let own_ctl = |arguments: &[&str]| {
        let ended =
            run_in(None, &built("examples/deadly_event")).arg("ctl").args(arguments).output().unwrap();
        assert!(ended.status.success(), "{}", text(&ended));
    };
    own_ctl(&["backup", "take", path(backup.path()), "--data", path(&data)]);
    std::fs::remove_dir_all(&data).unwrap();
    own_ctl(&["restore", path(backup.path()), "--data", path(&data), "--replica", "0", "--shards", "2"]);
    site.settings.cores[0].push(1);
    for more in ["", "faults.declared = ['inventory.v1.adjust@1']"] {
        site.more.replace(more.to_owned());
        let engine = site.start();
        assert_eq!(engine.client().submit(&[adjust(1, 5)]).unwrap()[0].status, Status::Fault, "{more}");
        engine.stop();
    }
}

#[test]
fn h10_a_leader_that_is_short_of_files_hands_over() {
    let cluster = Cluster::formatted();
    let mut running = Running::start(&cluster);
    let leader = cluster.leader();
    let pid = Pid::from_raw(running.engine(leader).id() as i32);
    let few = Rlimit { current: Some(3), ..getrlimit(Resource::Nofile) };
    let before = prlimit(pid, Resource::Nofile, few).unwrap();
    ask_until(running.engine(leader), "/readyz", |answer| answer.status == 503);
    ask_until(running.engine((leader + 1) % REPLICAS), "/v1/status", |status| {
        status.json()["leader"].as_u64().is_some_and(|now| now != leader as u64)
    });
    prlimit(pid, Resource::Nofile, before).unwrap();
    running.wait_until_serving();
    running.settle();
}

#[test]
fn d7_an_event_that_hangs_is_named_also_in_a_replay_and_sigterm_ends_the_process() {
    let site = deadly_site();
    let mut engine = site.start();
    let mut client = engine.client();
    let key = EventKey(0xabc);
    let submitted = thread::spawn(move || client.submit(&[NewEvent { key: Some(key), ..adjust(1, 14) }]));
    let mut slot = String::new();
    for is_replay in [false, true] {
        if is_replay {
            engine = site.spawn();
        }
        engine.wait_until_said(
            "a rule hangs on core 0 while it evaluates an event (domain inventory, variant adjust, slot ",
            1,
        );
        for path in ["/healthz", "/readyz"] {
            ask_until(&engine, path, |answer| {
                answer.status == 503 && answer.body.contains(&format!("key {key}"))
            });
        }
        ask_until(&engine, "/v1/status", |answer| {
            answer.json()["alarms"].to_string().contains("variant adjust")
        });
        slot = engine.said().split_once("--slot ").unwrap().1.split(' ').next().unwrap().to_owned();
        engine.terminate();
        wait_until(DEADLINE, || (!engine.is_running()).then_some(())).expect("SIGTERM ends it");
    }
    let (status, said) = engine.wait();
    assert!(status.code() == Some(9) && !said.contains("Check the device"), "{said}");
    site.more.replace("faults.declared = ['inventory.v1.adjsut@1']".to_owned());
    let refused = site.run("serve", &[]);
    assert!(
        refused.status.code() == Some(2) && text(&refused).contains("a variant of inventory"),
        "{}",
        text(&refused)
    );
    site.more.replace(format!("faults.declared = ['{key}@{slot}']"));
    let engine = site.start();
    assert_eq!(submitted.join().unwrap().unwrap()[0].first_status, Status::Fault);
    assert!(engine.client().submit(&[adjust(1, 5)]).unwrap()[0].took_effect());
    engine.stop();
}

#[test]
fn d8_a_query_that_hangs_costs_one_replica_one_restart() {
    let cluster = Cluster::formatted().with_quick_elections();
    for site in &cluster.sites {
        site.deadly.set(true);
        site.more.replace("logic.loans = 1".to_owned());
    }
    let mut running = Running::start(&cluster);
    (0..REPLICAS).for_each(|replica| await_queries(running.engine(replica)));
    let leader = cluster.leader();
    let follower = (leader + 1) % REPLICAS;
    let lost = months(running.engine(follower), 0);
    assert!(lost.status == 422 && lost.body.contains("query_lost"), "{}", lost.body);
    let (status, said) = running.engines[leader].take().unwrap().wait();
    assert!(status.code() == Some(9) && said.contains("a query (domain loans, variant months)"), "{said}");
    assert_eq!(months(running.engine(follower), 1).status, 200);
    running.spawn(leader);
    running.wait_until_serving();

    // One that overflows the stack, and that is meant for the log.
    let leader = cluster.leader();
    let follower = running.engine((leader + 1) % REPLICAS);
    let verified = months_body(13).replacen('{', r#"{"consistency":"verified","#, 1);
    let lost = ask_with(follower, "POST", "/v1/queries", "Content-Type: application/json\r\n", &verified);
    assert!(lost.status == 422 && lost.body.contains("query_lost"), "{}", lost.body);
    assert_eq!(months(follower, 1).status, 200);
    let (_, said) = running.engines[leader].take().unwrap().wait();
    assert!(said.contains("evaluated a query (domain loans, variant months)"), "{said}");
    running.spawn(leader);
    running.wait_until_serving();
    running.settle();
}

#[test]
fn d8_a_query_that_overflows_the_stack_is_named_and_no_fault_is_to_be_declared() {
    let site = deadly_site();
    let engine = site.start();
    await_queries(&engine);
    let query = r#"{"months": {"loan": "1:1", "rate": 13}}"#;
    let lost = text(&ctl(&["query", "loans", query, "--http", &engine.http()], 2));
    assert!(lost.contains("query_lost"), "{lost}");
    let (_, said) = engine.wait();
    assert!(
        said.contains("evaluated a query (domain loans, variant months)") && !said.contains("declare"),
        "{said}"
    );
    site.start().stop();
}

#[test]
fn d10_an_edited_rule_is_named_and_the_former_program_brings_the_replica_back() {
    let cluster = Cluster::formatted();
    let mut running = Running::start(&cluster);
    assert!(cluster.client().submit(&[adjust(1, 15)]).unwrap()[0].took_effect());
    ask_until(running.engine(2), "/v1/entities/inventory/item:7:1?consistency=local", |answer| {
        answer.status == 200
    });
    running.engines[2].take().unwrap().stop();
    cluster.sites[2].deadly.set(true);
    // The same program stays quarantined.
    for _ in 0..2 {
        let mut edited = cluster.sites[2].spawn();
        edited.wait_until_said("has changed since this slot was evaluated. Check the rules first", 1);
        assert!(!edited.said().contains("replays its log again"), "{}", edited.said());
        assert!(cluster.client().submit(&[adjust(1, 1)]).unwrap()[0].took_effect());
        edited.stop();
    }
    cluster.sites[2].deadly.set(false);
    running.spawn(2);
    running.wait_until_serving();
    running.settle();
}
