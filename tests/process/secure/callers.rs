//! Rights for one event or one domain, internal events, and the caller that a rule sees.

use std::fs;
use std::path::Path;

use assize_client::{Client, NewEvent};
use assize_domain::{EngineReason, TIMER_TAG};
use assize_inventory::INVENTORY;
use assize_test_modules::{DOMAIN, DOOMED, Tally};
use assize_test_support::wait::wait_until;
use assize_wire::{DomainId, EntityId};
use serde_json::{Value, json};

use super::Authority;
use crate::engine::{DEADLINE, Engine};
use crate::faces::{Answer, read_answer};
use crate::load::{adjust, item_of};
use crate::site::{Settings, Site, assize, assizectl, text};

const TALLY: DomainId = DomainId(DOMAIN);
const KINDS: [&str; 7] = ["add", "drop", "count", "spin", "recur", "hoard", "custom"];

/// A replica with two shards and the module `tally`. Each identity may use ordered sources.
struct Shop {
    authority: Authority,
    site: Site,
    engine: Engine,
}

impl Shop {
    fn open(identities: &[(&str, &[&str])], tally: &Tally) -> Shop {
        let authority = Authority::new();
        authority.grant("author", &["publish tally", "submit *", "read", "follow", "sources", "operate"]);
        for (name, may) in identities {
            authority.grant(name, &[may, &["sources"][..]].concat());
        }
        let site = Site::formatted(Settings { cores: vec![vec![0, 1]], ..Settings::small() });
        authority.secure(&site);
        let shop = Shop { engine: site.start(), authority, site };
        shop.publish(tally);
        shop
    }

    fn publish(&self, tally: &Tally) {
        let answer = read_answer(&mut self.authority.send(
            &self.engine,
            "author",
            "PUT /v1/domains/tally/module",
            tally.file(),
        ));
        assert_eq!(answer.status, 200, "{}", answer.body);
    }

    fn get(&self, who: &str, path: &str) -> Answer {
        self.authority.ask(&self.engine, who, &format!("GET {path}"), "")
    }

    fn post(&self, who: &str, path: &str, body: &Value) -> Answer {
        self.authority.ask(&self.engine, who, &format!("POST {path}"), &body.to_string())
    }

    fn client(&self, who: &str) -> Client {
        self.authority.client(who, &[self.engine.address()])
    }

    /// What each way in says of an event: nothing if it was applied.
    fn submit_each_way(&self, who: &str, sent: &Sent) -> [Option<String>; 7] {
        let of_http = |path: &str, body: Value| {
            let answer = self.post(who, path, &body);
            (answer.status != 200 || answer.body.contains(r#""status":"invalid""#)).then_some(answer.body)
        };
        let of_wire = |answered: Result<u16, String>| match answered {
            Ok(0) => None,
            Ok(reason) => Some(EngineReason::from_number(reason).unwrap().words().to_owned()),
            Err(said) => Some(said),
        };
        let events = std::slice::from_ref(&sent.bytes);
        let mut client = self.client(who);
        let alone = client.submit(events).map(|answers| answers[0].reason).map_err(|error| error.to_string());
        let member = client.transact(&NewEvent::all(events).unwrap());
        let member =
            member.map(|answer| answer.members().next().unwrap().reason).map_err(|error| error.to_string());
        let numbered =
            client.source(who).and_then(|mut source| source.send(events)).map(|answers| answers[0].reason);
        let numbered = match numbered {
            Err(assize_client::SourceError::Refused { reason, .. }) => Ok(reason),
            other => other.map_err(|error| error.to_string()),
        };
        [
            of_wire(alone),
            of_wire(member),
            of_wire(numbered),
            of_http("/v1/events", sent.json.clone()),
            of_http("/v1/events", json!([sent.json])),
            of_http("/v1/events", json!({"all": [sent.json]})),
            of_http("/v1/events/check", sent.json.clone()),
        ]
    }

    fn outcomes(&self, who: &str) -> Vec<Value> {
        let identity = self.authority.path(&format!("{who}.pem"));
        let mut tail = assizectl();
        tail.args([
            "tail",
            "--from",
            "oldest",
            "--no-follow",
            "--json",
            "--http",
            &self.engine.http(),
            "--identity",
            &identity,
        ]);
        let printed = tail.output().unwrap();
        assert!(printed.status.success(), "{}", text(&printed));
        String::from_utf8(printed.stdout)
            .unwrap()
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }
}

#[test]
fn i8_only_an_operator_takes_a_step_of_a_call() {
    let authority = Authority::new();
    authority.grant("teller", &["submit *", "read", "sources"]);
    authority.grant("keeper", &["operate"]);
    let site = Site::new(Settings::small());
    site.application.set(Some("payouts"));
    site.format(&["--warden-capacity", "4Ki", "--entity-capacity", "4Ki"]);
    authority.secure(&site);
    let engine = site.start();
    let post = |who: &str, event: &Value| {
        authority.ask(
            &engine,
            who,
            "POST /v1/events",
            &json!({"domain": "payouts", "event": event}).to_string(),
        )
    };
    assert_eq!(post("teller", &json!({"notify": {"notice": 1, "text": "a"}})).status, 200);
    let step = json!({"call": {"entity": "notice:1", "step": "answer", "answer": "ok"}});
    for event in [&step, &json!({"timer": {"entity": "notice:1", "event": step}})] {
        let denied = post("teller", event);
        assert!(denied.status == 403 && denied.body.contains("`operate`"), "{}", denied.body);
    }
    assert_eq!(authority.ask(&engine, "teller", "POST /v1/calls/resume", "{}").status, 403);
    // The engine itself needs no entry in the list to postpone it.
    let state =
        || authority.ask(&engine, "teller", "GET /v1/entities/payouts/notice:1", "").json()["state"].take();
    let first = state();
    assert!(wait_until(DEADLINE, || (state() != first).then_some(())).is_some());
    assert_eq!(post("keeper", &step).json()["status"], "applied");
    engine.terminate();
    assert!(super::is_audited(
        &engine.wait().1,
        ["command", "keeper", "http"],
        "answer of a call of payouts"
    ));
}

/// One event in both forms.
struct Sent {
    bytes: NewEvent,
    json: Value,
}

fn counter(number: u64) -> EntityId {
    EntityId(1 << 120 | u128::from(number))
}

fn of_tally(kind: &str, number: u64, amount: u64) -> Sent {
    let first = KINDS.iter().position(|known| *known == kind).unwrap() as u8;
    let payload = [&[first][..], &counter(number).0.to_le_bytes(), &amount.to_le_bytes()].concat();
    let json = json!({"domain": "tally", "event": {kind: {"counter": number, "amount": amount}}});
    Sent { bytes: NewEvent::new(TALLY, 1, payload), json }
}

/// The same as the timer of its counter would send it.
fn as_timer(sent: &Sent, number: u64) -> Sent {
    let payload = [&[TIMER_TAG][..], &counter(number).0.to_le_bytes(), &sent.bytes.payload].concat();
    let event = json!({"timer": {"entity": format!("counter:{number}"), "event": sent.json["event"]}});
    Sent { bytes: NewEvent::new(TALLY, 1, payload), json: json!({"domain": "tally", "event": event}) }
}

fn of_inventory() -> Sent {
    let event = json!({"adjust": {"item": "item:1:1", "delta": 1, "reason": 0}});
    Sent { bytes: adjust(1, 1), json: json!({"domain": "inventory", "event": event}) }
}

/// What `custom` returns to this caller.
fn seen(name: &str) -> u64 {
    name.bytes().take(8).rev().fold(0, |number, byte| number << 8 | u64::from(byte))
}

#[test]
fn s34_s35_each_right_to_submit_holds_on_each_way_in() {
    let identities: [(&str, &[&str]); 4] = [
        ("all", &["submit *"]),
        ("domain", &["submit tally"]),
        ("event", &["submit tally.add", "submit tally.drop"]),
        ("compiled", &["submit inventory.adjust", "read tally", "follow tally"]),
    ];
    let shop = Shop::open(&identities, &Tally::times(1).with_callers());
    let internal = Some("only the engine sends it");
    let no_tally = Some("lacks the right `submit tally`");
    let no_inventory = Some("lacks the right `submit inventory`");
    let table = [
        (of_tally("add", 1, 1), [None, None, None, no_tally]),
        (of_tally("count", 1, 1), [None, None, Some("lacks the right `submit tally.count`"), no_tally]),
        (of_tally("drop", 1, 0), [internal, internal, internal, no_tally]),
        (as_timer(&of_tally("drop", 1, 0), 1), [internal, internal, no_tally, no_tally]),
        (of_inventory(), [None, no_inventory, no_inventory, None]),
    ];
    for (sent, refusals) in &table {
        for ((who, _), refusal) in identities.iter().zip(refusals) {
            for (way, said) in shop.submit_each_way(who, sent).iter().enumerate() {
                let is_right = said
                    .as_ref()
                    .zip(*refusal)
                    .map_or(said.is_none() && refusal.is_none(), |(said, words)| said.contains(words));
                assert!(is_right, "{who}, {}, way {way}: {said:?}", sent.json);
            }
        }
    }
    assert_eq!(shop.get("author", "/v1/entities/tally/counter:1").json()["state"]["total"], 3 * 6);
    let mixed = json!({"all": [of_tally("add", 2, 1).json, of_inventory().json]});
    assert_eq!(shop.post("event", "/v1/events", &mixed).status, 403);
    assert_eq!(shop.get("author", "/v1/entities/tally/counter:2").status, 404);
    let offered = shop.get("all", "/v1/openapi.json").body;
    assert!(offered.contains(r#""hoard""#) && !offered.contains(r#""drop""#));
    shop.engine.stop();
}

#[test]
fn s34_each_right_to_read_holds_on_each_way_in() {
    let identities: [(&str, &[&str]); 3] =
        [("all", &["read"]), ("one", &["read tally"]), ("other", &["read inventory"])];
    let mut tally = Tally::times(1).indexed();
    tally.description["events"][6]["reach"] = 0.into();
    let shop = Shop::open(&identities, &tally);
    shop.post("author", "/v1/events", &of_tally("add", 1, 1).json);
    let query = of_tally("custom", 1, 0);
    let inspect = json!({"domain": "tally", "event": {"inspect": {"entity": "counter:1"}}});
    for (who, _) in identities {
        let of_http = [
            shop.get(who, "/v1/entities/tally"),
            shop.get(who, &format!("/v1/entities/{DOMAIN}")),
            shop.get(who, "/v1/entities/tally?index=by_total"),
            shop.get(who, "/v1/entities/tally/counter:1"),
            shop.get(who, "/v1/entities/tally/counter:1?consistency=local"),
            shop.get(who, "/v1/entities/tally/counter:1?consistency=verified"),
            shop.post(who, "/v1/entities/tally/counter:1", &json!({})),
            shop.get(who, "/v1/domains/tally/logs"),
            shop.post(who, "/v1/queries", &query.json),
            shop.post(who, "/v1/queries", &json!({"domain": "tally", "entities": ["counter:1"]})),
            shop.post(who, "/v1/events", &query.json),
            shop.post(who, "/v1/events", &inspect),
        ];
        assert_eq!(
            of_http.map(|answer| answer.status),
            [if who == "other" { 403 } else { 200 }; 12],
            "{who}"
        );
        let mut client = shop.client(who);
        let of_wire = [
            client.read(TALLY, &[counter(1)]).is_ok(),
            client.query(&query.bytes).is_ok(),
            client.submit(std::slice::from_ref(&query.bytes)).is_ok(),
        ];
        assert_eq!(of_wire, [who != "other"; 3], "{who}");
        assert_eq!(client.read(INVENTORY, &[item_of(1)]).is_ok(), who != "one", "{who}");
        assert_eq!(shop.post(who, "/v1/events", &of_tally("add", 1, 1).json).status, 403);
    }
    assert!(shop.get("other", "/v1/entities/tally").body.contains("other lacks the right `read tally`"));
    let mut client = shop.client("other");
    client.enqueue_reads([(INVENTORY, item_of(1)), (TALLY, counter(1))]);
    let refused = wait_until(DEADLINE, || client.poll(DEADLINE / 100).err()).expect("the read is refused");
    assert!(refused.to_string().contains("`read tally`"), "{refused}");
    shop.engine.stop();
}

#[test]
fn s34_a_follower_gets_only_its_domains_and_whole_transactions() {
    let shop = Shop::open(&[("audit", &["follow tally"])], &Tally::times(1));
    for body in [
        of_inventory().json,
        of_tally("add", 1, 1).json,
        json!({"all": [of_inventory().json]}),
        json!({"all": [of_inventory().json, of_tally("add", 1, 2).json]}),
    ] {
        assert_eq!(shop.post("author", "/v1/events", &body).status, 200);
    }
    shop.client("author").source("till").unwrap();
    let lines = shop.outcomes("audit");
    let shown: Vec<Value> = lines
        .iter()
        .map(|line| json!([line["domain"], line["transaction"]["event"], line["response"]]))
        .collect();
    assert_eq!(
        shown,
        [
            json!(["tally", null, 1]),
            json!([null, null, null]),
            json!([null, 0, null]),
            json!(["tally", 1, 3])
        ]
    );
    assert!(
        lines[2]["response_bytes"] == "" && lines[2]["kind"].is_null() && lines[2]["entity"].is_null(),
        "{}",
        lines[2]
    );
    assert_eq!(shop.outcomes("author").iter().filter(|line| line["domain"] == "inventory").count(), 3);
    let of_item = shop.get("audit", "/v1/outcomes?from=oldest&follow=false&entity=inventory/item:1:1");
    assert!(of_item.status == 403 && of_item.body.contains("`follow inventory`"), "{}", of_item.body);
    shop.engine.stop();
}

#[test]
fn s35_timers_and_sweeps_send_internal_events() {
    let mut tally = Tally::times(1).with_callers();
    tally.description["kinds"][0]["timer"] = true.into();
    let shop = Shop::open(&[], &tally);
    let is_gone =
        |number: u64| shop.get("author", &format!("/v1/entities/tally/counter:{number}")).status == 404;
    for (number, amount) in [(1, DOOMED), (2, 3), (3, 4)] {
        assert_eq!(shop.post("author", "/v1/events", &of_tally("add", number, amount).json).status, 200);
    }
    wait_until(DEADLINE, || is_gone(1).then_some(())).expect("the timer has dropped its counter");
    tally.description["kinds"][0]["sweeps"] = json!([2]);
    shop.publish(&tally);
    wait_until(DEADLINE, || is_gone(2).then_some(())).expect("the sweep has dropped the odd total");
    assert!(!is_gone(3));
    shop.engine.stop();
}

#[test]
fn s36_a_query_sees_its_caller_at_each_consistency() {
    let mut tally = Tally::times(1).with_callers();
    tally.description["events"][6]["reach"] = 0.into();
    tally.description["kinds"][0]["partitioned"] = true.into();
    let shop = Shop::open(&[("north", &["read tally"]), ("south", &["read tally"])], &tally);
    let mut query = of_tally("custom", 1, 0);
    for who in ["north", "south", "north"] {
        for consistency in ["local", "linearizable", "verified"] {
            query.json["consistency"] = consistency.into();
            assert_eq!(
                shop.post(who, "/v1/queries", &query.json).json()["response"],
                seen(who),
                "{consistency}"
            );
        }
        assert_eq!(shop.client(who).query(&query.bytes).unwrap().response[1..], seen(who).to_le_bytes());
    }
    shop.engine.stop();
}

#[test]
fn s36_a_start_a_dry_run_and_an_undo_see_the_recorded_caller() {
    let mut tally = Tally::times(1).with_callers();
    tally.custom += " (drop (call $add)) (drop (call $exists)) (i64.load (i32.const 64))";
    let Shop { authority, site, engine } = {
        let shop = Shop::open(&[("a", &["submit tally"]), ("b", &["submit tally"])], &tally);
        for (who, key) in [("a", "first"), ("b", "second"), ("a", "third")] {
            let mut body = of_tally("custom", 1, 0).json;
            body["key"] = key.into();
            assert_eq!(shop.post(who, "/v1/events", &body).status, 200);
        }
        shop
    };
    let total = |engine: &Engine| {
        authority.ask(engine, "author", "GET /v1/entities/tally/counter:1", "").json()["state"]["total"]
            .clone()
    };
    engine.kill();
    let engine = site.start();
    assert_eq!(total(&engine), 2 * seen("a") + seen("b"));
    engine.stop();

    let folder = tempfile::tempdir().unwrap();
    let ctl = |words: &str, data: &Path| {
        let done =
            assizectl().current_dir(&folder).args(words.split(' ')).arg("--data").arg(data).output().unwrap();
        assert!(done.status.success(), "{}", text(&done));
        text(&done)
    };
    ctl("backup take backups", &site.data());
    fs::write(folder.path().join("same.wasm"), tally.file()).unwrap();
    let tried =
        assize().current_dir(&folder).args(["publish", "same.wasm", "--try", "backups"]).output().unwrap();
    assert!(tried.status.success(), "{}", text(&tried));
    let events =
        assizectl().current_dir(&folder).args(["backup", "events", "backups", "--after", "0"]).output();
    let events = String::from_utf8(events.unwrap().stdout).unwrap();
    let first = events.lines().find(|line| line.contains("\"custom\"")).unwrap();
    fs::write(folder.path().join("undone.ndjson"), first).unwrap();
    fs::remove_dir_all(site.data()).unwrap();
    ctl("restore backups --without undone.ndjson --replica 0", &site.data());
    let engine = site.start();
    assert_eq!(total(&engine), seen("a") + seen("b"));
    engine.stop();
}

#[test]
fn i14_only_an_operator_settles_a_failed_event_which_runs_as_its_first_caller() {
    let mended = Tally::times(1).with_callers();
    let broken = Tally { custom: "unreachable".into(), ..mended.clone() };
    let shop = Shop::open(&[("teller", &["submit *", "read"])], &broken);
    let event = json!({"domain": "tally", "event": {"custom": {"counter": 1, "amount": 0}}});
    assert_eq!(shop.post("teller", "/v1/events", &event).status, 500);
    let kept = shop.get("author", "/v1/failed").json()["events"][0].take();
    assert_eq!(kept["by"], "teller");

    let drop = NewEvent::new(DomainId(0), assize_wire::failed::ORDER_VERSION, Vec::new());
    let denied = shop.client("teller").submit(&[drop]).unwrap_err().to_string();
    assert!(denied.contains("`operate`"), "{denied}");
    shop.publish(&mended);
    let settled =
        shop.post("author", "/v1/failed/rerun", &json!({"ids": [kept["id"]], "confirmed": true})).json();
    let name = u64::from_le_bytes(*b"teller\0\0");
    assert_eq!(settled[0]["answer"]["response"], name, "{settled}");
    assert_eq!(shop.outcomes("author").last().unwrap()["by"], "teller");
}
