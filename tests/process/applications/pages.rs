//! The pages of an index: what their cursors keep, and their table.

use serde_json::{Value, json};

use super::apply;
use super::reach::{put, query, single};
use crate::engine::Engine;
use crate::faces::{Answer, ask, ask_until};
use crate::site::{assizectl, text};

/// The tickets of team 1 with an urgency from 8 down to 3, two in a page.
const REQUEST: &str = "index=queue&equal=1&after=2&until=8&reverse=true&limit=2";

fn list(engine: &Engine, parameters: &str) -> Answer {
    ask(engine, "GET", &format!("/v1/entities/tickets?{parameters}"))
}

#[track_caller]
fn urgencies(answer: &Answer) -> Value {
    assert_eq!(answer.status, 200, "{}", answer.body);
    answer.json()["entities"].as_array().unwrap().iter().map(|it| it["state"]["urgency"].clone()).collect()
}

fn next(answer: &Answer) -> String {
    answer.json()["next"].as_str().unwrap().to_owned()
}

#[test]
fn u32_the_next_of_an_index_keeps_its_request() {
    let site = single();
    let engine = site.start();
    apply(&engine, &(0..20).map(|ticket| put(ticket, 1 + ticket / 10, ticket as i64 % 10)).collect());
    let first = ask_until(&engine, &format!("/v1/entities/tickets?{REQUEST}"), |page| page.status == 200);
    assert_eq!(urgencies(&first), json!([8, 7]));
    let from = next(&first);

    for beside in ["", "&index=queue&equal=1", "&kind=ticket&until=8", &format!("&{REQUEST}")] {
        let second = list(&engine, &format!("from={from}{beside}"));
        assert_eq!(urgencies(&second), json!([6, 5]), "{beside}");
        let third = list(&engine, &format!("from={}", next(&second)));
        assert_eq!(urgencies(&third), json!([4, 3]), "{beside}");
        assert_eq!(third.json()["next"], Value::Null);
    }
    assert_eq!(urgencies(&list(&engine, &format!("from={from}&limit=3"))), json!([6, 5, 4]));
    let repeated = json!({"index": "queue", "kind": null, "equal": [1], "after": [2], "until": [8], "reverse": true, "from": from});
    for scan in [json!({"from": from}), repeated] {
        assert_eq!(urgencies(&query(&engine, json!({"domain": "tickets", "scan": scan}))), json!([6, 5]));
    }

    for other in ["index=other", "kind=other", "equal=2", "after=1", "until=9", "reverse=false"] {
        let refused = list(&engine, &format!("from={from}&{other}"));
        assert!(
            refused.status == 400 && refused.body.contains("leave these out"),
            "{other}: {}",
            refused.body
        );
    }
    for path in [format!("tpcc?from={from}"), format!("tickets?from={}", &from[..from.len() - 4])] {
        let refused = ask(&engine, "GET", &format!("/v1/entities/{path}"));
        assert!(refused.status == 400 && refused.body.contains("begin the list again"), "{}", refused.body);
    }
}

#[test]
fn the_table_of_an_index_has_only_the_columns_of_its_kind() {
    let site = single();
    let engine = site.start();
    let table = |words: &str, code: i32| {
        let mut command = assizectl();
        command.args(["list", "tpcc", "--csv", "--http", &engine.http()]).args(words.split(' '));
        let ended = command.output().unwrap();
        assert_eq!(ended.status.code(), Some(code), "{words}: {}", text(&ended));
        String::from_utf8(ended.stdout).unwrap()
    };
    let orders = table("--kind order", 0);
    assert!(orders.contains(",at,") && !orders.contains("balance"), "{orders}");
    assert_eq!(table("--index by_customer --equal 1 --equal 1 --equal 1", 0), orders);
    assert_eq!(table("--index by_costumer", 2), "");
    assert_eq!(table("--kind odrer", 2), "");
}
