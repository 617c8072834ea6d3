//! Applications that reach, on replicas with different memory.

use std::fs;

use assize_applications::company::Company;
use assize_applications::terminals::{self, Call};
use assize_applications::tpcc::{Money, Tpcc};
use assize_client::{Client, Options};
use serde_json::{Value, json};

use super::{apply, outcomes, state};
use crate::cluster::{Cluster, Running};
use crate::ctl::backup::{folder, path};
use crate::ctl::ctl_json;
use crate::engine::Engine;
use crate::faces::{Answer, ask, ask_until, ask_with, post};
use crate::memory::{LEAST, metric};
use crate::site::{Settings, Site, built, run_in, text};

pub(super) fn cluster(application: &'static str) -> Cluster {
    let cluster = Cluster::placed(
        &Settings::small(),
        [(&[&[0], &[1]], false), (&[&[0, 1]], true), (&[&[0, 1]], false)],
        |_, _| {},
    );
    for (replica, site) in cluster.sites.iter().enumerate() {
        site.application.set(Some(application));
        site.more.replace([LEAST, "[outcomes]\nchanges = true\n", LEAST][replica].to_owned());
        cluster.format(
            replica,
            &Vec::from_iter("--cluster c1 --routing-seed 5 --body-seed 6 --replicas 3".split(' ')),
        );
    }
    cluster
}

pub(super) fn single() -> Site {
    let site = Site::new(Settings { cores: vec![vec![0, 1]], ..Settings::small() });
    site.application.set(Some("all"));
    site.more.replace(format!("{LEAST}[outcomes]\nchanges = true\n"));
    site.format(&[]);
    site
}

pub(super) fn own_ctl(arguments: &[&str]) -> Value {
    let ended = run_in(None, &built("examples/applications"))
        .arg("ctl")
        .args(arguments)
        .arg("--json")
        .output()
        .unwrap();
    assert!(ended.status.success(), "{arguments:?}: {}", text(&ended));
    serde_json::Deserializer::from_slice(&ended.stdout).into_iter().last().unwrap().unwrap()
}

pub(super) fn query(engine: &Engine, body: Value) -> Answer {
    ask_with(engine, "POST", "/v1/queries", "Content-Type: application/json\r\n", &body.to_string())
}

#[test]
fn a8_both_applications_widen_no_record_of_the_bundled_domains() {
    let mut domains = assize_domain::DomainRegistry::new();
    for tpcc in [false, true] {
        assize_applications::register(&mut domains, tpcc).unwrap();
    }
    assert!(domains.state_bytes_max() <= 104, "{} bytes need a third cache line", domains.state_bytes_max());
}

#[cfg(feature = "long")]
#[test]
fn a4_tpcc_stays_consistent_past_a_killed_leader_a_take_over_and_a_restore() {
    let (mut cluster, mut company, mut sent) = (cluster("all"), Company::new(2, 2, 1), (0, Money::ZERO));
    let connect = |cluster: &Cluster| {
        Client::connect(&Vec::from_iter(cluster.sites.iter().map(Site::address)), Options::default()).unwrap()
    };
    let mut running = Running::start(&cluster);
    let (leader, mut client) = (cluster.leader(), connect(&cluster));
    company.populate(&mut client);
    let calls = (0..1200).map(|number| {
        if number == 500 {
            running.kill(leader);
        }
        let call = company.draw();
        match &call {
            Call::Applied(Tpcc::NewOrder { .. }) => sent.0 += 1,
            Call::Applied(Tpcc::Payment { amount, .. }) => sent.1 += *amount,
            _ => {}
        }
        call
    });
    terminals::run(&mut client, (100, None), calls);
    assert_eq!(company.audit(&mut client), sent);
    assert!(metric(running.engine(if leader == 0 { 2 } else { 0 }), "page_reads_total") > 0);

    assert!(cluster.sites[leader].run("rebuild", &[]).status.success());
    running.spawn(leader);
    running.wait_until_serving();
    running.settle();
    let (backup, mut told) = (folder(), Value::Null);
    own_ctl(&["backup", "take", path(backup.path()), "--data", path(&cluster.sites[leader].data())]);
    for (replica, site) in ["0", "1", "2"].into_iter().zip(&mut cluster.sites) {
        let data = site.data();
        fs::remove_dir_all(&data).unwrap();
        let mut restore = vec![
            "restore",
            path(backup.path()),
            "--data",
            path(&data),
            "--replica",
            replica,
            "--shards",
            "3",
        ];
        restore.extend(told["cluster"].as_str().into_iter().flat_map(|id| ["--cluster", id]));
        told = own_ctl(&restore);
        site.settings.cores[0].push(2);
    }
    let checked = own_ctl(&["checkpoint", "verify", "--data", path(&cluster.sites[0].data())]);
    assert_eq!(checked["verified"]["entities"], told["entities"]);
    let _running = Running::start(&cluster);
    assert_eq!(company.audit(&mut connect(&cluster)), sent);
}

pub(super) fn uuid(number: u64) -> String {
    format!("00000000-0000-0000-0000-{number:012}")
}

pub(super) fn ledger(event: Value) -> Value {
    json!({"domain": "ledger", "event": event})
}

pub(super) fn leg(number: u64, pending: Option<u32>) -> Value {
    json!({"transfer": uuid(number), "debit": uuid(1), "credit": uuid(2), "amount": number, "pending": pending})
}

pub(super) fn open_accounts(engine: &Engine) {
    apply(
        engine,
        &(1..=2)
            .map(|at| ledger(json!({"open": {"account": uuid(at), "currency": "EUR", "limit": "none"}})))
            .collect(),
    );
}

#[test]
fn a6_queries_and_statements_by_http_and_ctl() {
    let site = single();
    let engine = site.start();
    open_accounts(&engine);
    apply(&engine, &(1..=600).map(|number| ledger(json!({"transfer": leg(number, None)}))).collect());
    let (events, http, account) = (metric(&engine, "live_keys"), engine.http(), uuid(1));
    let amounts = |more: &[&str]| {
        let lines = ctl_json(
            &[&["list", "ledger", "--index", "statement", "--equal", &account, "--http", &http], more]
                .concat(),
            0,
        );
        Vec::from_iter(lines.iter().map(|line| line["state"]["amount"].as_u64().unwrap()))
    };
    assert_eq!(
        (amounts(&[]), amounts(&["--reverse", "--limit", "2"])),
        ((1..=600).collect(), vec![600, 599])
    );
    let at = state(&engine, &format!("ledger/transfer:{}", uuid(598)))["at"].take();
    assert_eq!(amounts(&["--after", at.as_str().unwrap(), "--after", "598"]), [599, 600]);
    assert_eq!(
        ctl_json(&["list", "ledger", "--http", &http], 0).len(),
        2 + 2 + 3 * 600,
        "a list hides the pages"
    );
    assert!(metric(&engine, "live_keys") <= events.max(602), "queries take no keys");

    let balance = json!({"balance": {"account": account}}).to_string();
    for consistency in ["linearizable", "local", "verified"] {
        let found =
            ctl_json(&["query", "ledger", &balance, "--consistency", consistency, "--http", &http], 0);
        let expected = json!({
            "debits": 180_300, "credits": 0, "last": uuid(600), "pending_debits": 0, "pending_credits": 0, "balance": -180_300,
            "lines": 600,
        });
        assert_eq!(found[0]["response"]["balance"], expected);
    }
    let names = [2, 9, 1].map(|at| format!("account:{}", uuid(at)));
    let found = query(&engine, json!({"domain": "ledger", "entities": names})).json();
    assert_eq!([&found["entities"][0]["entity"], &found["entities"][1]["entity"]], [&names[0], &names[2]]);
    for (body, status, words) in [
        (ledger(json!({"balance": {"account": uuid(9)}})), 422, "not_found"),
        (ledger(json!({"void": {"transfer": uuid(9)}})), 400, "/v1/events"),
        (json!({"domain": "ledger", "scan": {"index": "statements"}}), 400, "statement (of line)"),
        (json!({"domain": "ledger", "scan": {"index": "statement"}}), 400, "[account]"),
        (
            json!({"domain": "ledger", "scan": {"index": "statement", "equal": [account], "from": "AAAA"}}),
            400,
            "is no `next`",
        ),
    ] {
        let answer = query(&engine, body);
        assert!(answer.status == status && answer.body.contains(words), "{}", answer.body);
    }
    apply(&engine, &ledger(json!({"transfer": leg(601, Some(1))})));
    ask_until(&engine, &format!("/v1/entities/ledger/transfer:{}", uuid(601)), |it| {
        it.json()["state"]["state"] == "expired"
    });
    engine.stop();
}

#[test]
fn a9_wide_outcomes_keep_their_changes_and_large_responses_come_again() {
    let site = single();
    let engine = site.start();
    open_accounts(&engine);
    let chain = |at: u64| {
        ledger(json!({"chain": Vec::from_iter((12 * at..12 * at + 12).map(|number| leg(number, Some(999))))}))
    };
    apply(&engine, &(0..100).map(chain).collect());
    apply(&engine, &json!({"all": Vec::from_iter((100..150).map(chain))}));
    assert_eq!(
        post(&engine, None, &json!([{"all": Vec::from_iter((0..500).map(chain))}])).json()[0]["reason"],
        65313
    );
    ask_until(&engine, "/v1/status", |status| {
        status.json()["shards"]
            .as_array()
            .unwrap()
            .iter()
            .map(|it| it["events"].as_u64().unwrap())
            .sum::<u64>()
            > 152
    });
    state(&engine, &format!("ledger/account:{}", uuid(1)));
    assert_eq!(
        outcomes(&engine)
            .iter()
            .filter(|line| line["changes"].as_array().is_some_and(|all| all.len() == 3 + 4 * 12))
            .count(),
        150
    );

    Company::new(1, 1, 1).populate(&mut engine.client());
    let order = json!({"key": "o", "domain": "tpcc", "event": {"new_order": {"customer": "1:1:1", "lines": vec![json!(["1:7", 1]); 15]}}});
    let first = apply(&engine, &order)["response"].take();
    engine.kill();
    assert_eq!((&apply(&site.start(), &order)["response"], &first["order"]["order"]), (&first, &json!(31)));
}

pub(super) fn put(ticket: u64, team: u64, urgency: i64) -> Value {
    json!({"domain": "tickets", "event": {"put": {"ticket": ticket, "team": team, "urgency": urgency}}})
}

#[test]
fn d4_the_log_says_why_an_event_was_a_fault_at_a_bounded_rate() {
    let site = single();
    let mut engine = site.start();
    let answers = post(&engine, None, &vec![put(1, 1, i32::MAX.into()); 500].into()).json();
    engine.wait_until_said("attempt to add with overflow, at bench/applications/src/tickets.rs:", 10);
    let said = engine.said();
    assert!(
        said.contains(answers[1]["key"].as_str().unwrap()) && said.matches("domain-fault").count() < 499,
        "{said}"
    );
}

#[test]
fn a13_an_index_is_added_under_load_and_is_never_scanned_half_filled() {
    let cluster = cluster("first-tickets");
    let mut running = Running::start(&cluster);
    apply(
        running.engine(0),
        &(0..1500).map(|ticket| put(ticket, 1 + ticket % 2, -(ticket as i64))).collect(),
    );
    // The sweep closes these, or the two lists below would differ.
    apply(running.engine(0), &(2000..2100).map(|ticket| put(ticket, 99, 0)).collect());
    for replica in 0..3 {
        cluster.sites[replica].application.set(Some("all"));
        cluster.sites[replica].more.borrow_mut().push_str("[logic]\ntickets = 3\n");
        running.restart(replica);
    }
    let leader = cluster.leader();
    running.engine(leader).wait_until_said("backfilling for a new version", 1);
    running.kill(leader);
    let engine = running.engine((leader + 1) % 3);
    let moves = (0..100_000).find(|at| {
        apply(engine, &put(at * 7 % 1600, 1 + at % 2, 3));
        ask(engine, "GET", "/v1/entities/tickets?index=queue&equal=1").status == 200
    });
    let list = |more: &[&str]| {
        let lines = ctl_json(&[&["list", "tickets", "--http", &engine.http()], more].concat(), 0);
        Vec::from_iter(
            lines.iter().map(|line| ["team", "urgency"].map(|field| line["state"][field].as_i64().unwrap())),
        )
    };
    let (indexed, mut all) =
        (["1", "2"].map(|team| list(&["--index", "queue", "--equal", team])).concat(), list(&[]));
    all.sort_unstable();
    assert!(all.len() >= 1500 && indexed == all, "{} of {} after {moves:?} moves", indexed.len(), all.len());
}
