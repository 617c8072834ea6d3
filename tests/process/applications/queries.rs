//! Queries that a replica does not run.

use serde_json::json;

use super::reach::{cluster, query, single};

#[test]
fn a6_a_query_does_not_go_through_the_log_because_its_replica_has_just_started() {
    let mut cluster = cluster("all");
    cluster.sites[0].settings.http = "request_timeout = \"1s\"".to_owned();
    // Without its peers it never gets further than its start.
    let mut engine = cluster.sites[0].spawn();
    engine.wait_until_said("\nhttp ", 1);
    let scan = json!({"index": "queue", "equal": [1]});
    // 504 is the answer to what was submitted and may still take effect.
    for (consistency, status) in [("linearizable", 503), ("local", 503), ("verified", 504)] {
        let answer = query(&engine, json!({"domain": "tickets", "scan": scan, "consistency": consistency}));
        assert_eq!(answer.status, status, "{consistency}: {}", answer.body);
    }
}

#[test]
fn a_query_of_no_entities_is_refused_in_its_own_words() {
    let site = single();
    let engine = site.start();
    let answer = query(&engine, json!({"domain": "tickets", "entities": []}));
    assert_eq!(answer.status, 400);
    assert_eq!(answer.json()["detail"], "`entities` is empty: name at least one entity");
}

#[test]
fn a_query_of_too_many_entities_is_told_to_ask_for_fewer() {
    let site = single();
    let engine = site.start();
    let ask = |count: u32| {
        let names: Vec<String> = (0..count).map(|at| format!("account:a{at}")).collect();
        query(&engine, json!({"domain": "ledger", "entities": names}))
    };
    assert_eq!(ask(1400).status, 200);
    let answer = ask(2048);
    assert_eq!(answer.status, 422);
    let detail = answer.json()["detail"].to_string();
    assert!(detail.starts_with("\"too_large: ask for fewer entities"), "{detail}");
}
