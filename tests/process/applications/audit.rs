//! Three replicas with the least memory keep the ledger while each of them is killed in turn. The bookkeeper then goes
//! through the log, and must come to the same outcomes, lines, transfers and totals.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use assize_client::{AnswerOwned, NewEvent};
use assize_domain::notation::moment;
use assize_domain::{DomainId, DomainRegistry};
use assize_test_support::wait::wait_until;
use assize_wire::EventKey;
use serde_json::{Value, json};

use super::bookkeeper::{Bookkeeper, books_of};
use super::outcomes;
use super::reach::cluster;
use crate::cluster::Running;
use crate::ctl::ctl_json;
use crate::engine::{DEADLINE, Engine};
use crate::faces::{ask, ask_with};
use crate::memory::{LEAST, metric};
use crate::rng::Rng;

/// The prefixes of the sets of books. The last one gets mostly dated history.
const BOOKS: [&str; 4] = ["", "1:", "2:", "3:"];
const ACCOUNTS: u64 = 6;

/// Draws events that mostly make sense, and often do not.
struct Customers {
    rng: Rng,
    /// Each `transfer` event so far.
    legs: Vec<Value>,
    day: u64,
}

impl Customers {
    fn one_in(&mut self, count: u64) -> bool {
        self.rng.below(count) == 0
    }

    fn account(&mut self, books: &str) -> String {
        let books = if self.one_in(200) { "9:" } else { books };
        format!("{books}account {}", if self.one_in(100) { ACCOUNTS } else { self.rng.below(ACCOUNTS) })
    }

    fn recent_leg(&mut self) -> Value {
        let behind = self.rng.below(self.legs.len().min(30) as u64) as usize;
        self.legs[self.legs.len() - 1 - behind].clone()
    }

    /// History is dated, now and then wrongly. Nothing else is, except by mistake.
    fn dated(&mut self, mut body: Value) -> Value {
        if body["transfer"].as_str().unwrap().starts_with(BOOKS[3]) || self.one_in(100) {
            self.day += self.rng.below(2);
            let day = [self.day.saturating_sub(20), 99_000]
                .get(self.rng.below(30) as usize)
                .copied()
                .unwrap_or(self.day);
            body["at"] = moment::to_text(day * 86_400_000_000_000).into();
        }
        body
    }

    fn leg(&mut self) -> Value {
        let books = BOOKS[self.rng.below(4) as usize];
        let mut leg = json!({
            "transfer": format!("{books}transfer {}", self.legs.len()),
            "debit": self.account(books),
            "credit": self.account(books),
            "amount": self.rng.below(100),
        });
        if self.one_in(3) {
            leg["pending"] = self.rng.below(2).into();
        }
        if self.one_in(10) {
            leg["balancing"] = ["debit", "credit", "both"][self.rng.below(3) as usize].into();
        }
        if self.one_in(4) {
            leg["reference"] = format!("invoice {}", self.rng.below(3)).into();
        }
        let leg = self.dated(leg);
        self.legs.push(leg.clone());
        leg
    }

    fn event(&mut self) -> Value {
        if self.legs.is_empty() || self.one_in(2) {
            return json!({"transfer": self.leg()});
        }
        let mut leg = self.recent_leg();
        let id = leg["transfer"].as_str().unwrap().to_owned();
        let part = self.one_in(2).then(|| self.rng.below(60));
        match self.rng.below(40) {
            0..12 => json!({"post": self.dated(json!({"transfer": id, "amount": part}))}),
            12..18 => json!({"void": self.dated(json!({"transfer": id}))}),
            18..26 => {
                let own = format!("{id} back {}", self.rng.below(2));
                json!({"reverse": self.dated(json!({"transfer": own, "of": id, "amount": part}))})
            }
            26..30 => json!({"transfer": leg}),
            30..34 => {
                leg["amount"] = self.rng.below(3).into();
                json!({"transfer": leg})
            }
            34 => json!({"close": {"account": leg["debit"]}}),
            _ => json!({"reopen": {"account": leg["debit"]}}),
        }
    }

    /// One event, or those of a transaction.
    fn request(&mut self) -> Vec<Value> {
        let count = if self.one_in(4) { 2 + self.rng.below(3) } else { 1 };
        (0..count).map(|_| self.event()).collect()
    }
}

fn openings() -> impl Iterator<Item = Vec<Value>> {
    let limits =
        ["none", "none", "debits_within_credits", "debits_within_credits", "credits_within_debits", "none"];
    BOOKS.into_iter().flat_map(move |books| {
        (0..).zip(limits).map(move |(number, limit)| {
            let currency = if number == 5 && books.is_empty() { "USD" } else { "EUR" };
            vec![json!({"open": {"account": format!("{books}account {number}"), "currency": currency, "limit": limit}})]
        })
    })
}

/// The requests, each under the key of its place, from 1, and their answers.
struct Sent {
    domains: DomainRegistry,
    ledger: DomainId,
    requests: Vec<Vec<Value>>,
    answers: Vec<AnswerOwned>,
}

impl Sent {
    fn encoded(&self, at: usize) -> NewEvent {
        let encode = |event: &Value| {
            let payload = self.domains.event_from_json(self.ledger, event).unwrap().unwrap();
            NewEvent::new(self.ledger, payload.version, payload.bytes)
        };
        let mut events: Vec<NewEvent> = self.requests[at].iter().map(encode).collect();
        let whole = if events.len() == 1 { events.remove(0) } else { NewEvent::all(&events).unwrap() };
        whole.with_key(EventKey(at as u128 + 1))
    }

    /// Goes through the log, and compares what each caller was told. Gives the reasons that it has met.
    fn replay(&self, log: &[Value], bookkeeper: &mut Bookkeeper) -> BTreeSet<&'static str> {
        let mut reasons = BTreeSet::new();
        let mut count = 0;
        let is_first =
            |line: &&Value| line["transaction"]["event"].is_null() && line["status"] != "duplicate";
        for line in log.iter().filter(is_first) {
            let now_ns = line["time_ns"].as_u64().unwrap();
            if line["timer"] == true {
                let states = line["changes"].as_array().into_iter().flatten().map(|change| &change["state"]);
                for expired in states.filter(|state| state["state"] == "expired") {
                    bookkeeper.transact(&[json!({"expire": {"timeout": expired["id"]}})], now_ns).unwrap();
                }
                continue;
            }
            let at = usize::from_str_radix(line["key"].as_str().unwrap(), 16).unwrap() - 1;
            let expected = bookkeeper.transact(&self.requests[at], now_ns);
            reasons.extend(expected.as_ref().err().map(|(_, reason)| *reason));
            assert_eq!(
                self.told(at),
                expected.map_err(|(at, reason)| (at, reason.to_owned())),
                "{:?}",
                self.requests[at]
            );
            count += 1;
        }
        assert_eq!(count, self.requests.len(), "each request has one outcome");
        reasons
    }

    fn told(&self, at: usize) -> Result<Vec<Value>, (usize, String)> {
        let event = self.encoded(at);
        let telling = event.telling(&self.answers[at]);
        if !self.answers[at].took_effect() {
            return Err((
                telling.failed.unwrap_or(0),
                telling.reason_name(&self.domains).unwrap_or_default(),
            ));
        }
        let each: Vec<_> =
            if event.is_transaction() { event.tellings(&self.answers[at]).collect() } else { vec![telling] };
        Ok(each.iter().map(|telling| telling.response_json(&self.domains).unwrap()).collect())
    }
}

fn list(engine: &Engine, options: &[&str]) -> Vec<Value> {
    let lines = ctl_json(&[&["list", "ledger", "--http", &engine.http()], options].concat(), 0);
    lines.into_iter().map(|mut line| line["state"].take()).collect()
}

fn compare_states(engine: &Engine, bookkeeper: &Bookkeeper) {
    let mut totals: BTreeMap<String, [i64; 3]> = BTreeMap::new();
    for (id, account) in &bookkeeper.accounts {
        let mut lines = list(engine, &["--index", "statement", "--equal", id]);
        for line in &mut lines {
            line.as_object_mut().unwrap().remove("id");
        }
        let expected: Vec<&Value> = bookkeeper.lines.iter().filter(|line| line["account"] == **id).collect();
        assert_eq!(lines.len(), expected.len(), "{id}");
        assert_eq!(lines.iter().zip(expected).find(|(line, expected)| line != expected), None);
        let total =
            totals.entry(format!("{}:{}", books_of(id), account.currency()).replace("0:", "")).or_default();
        total[0] += (-account.balance()).max(0);
        total[1] += account.balance().max(0);
        total[2] += account.debits.pending;
    }
    let figures = |state: &Value| {
        ["debit_balances", "credit_balances", "pending_credits"].map(|it| state[it].as_i64().unwrap())
    };
    let id = |state: &Value| state["id"].as_str().unwrap().to_owned();
    assert_eq!(
        BTreeMap::from_iter(list(engine, &["--kind", "totals"]).iter().map(|it| (id(it), figures(it)))),
        totals
    );

    let states = BTreeMap::from_iter(
        list(engine, &["--kind", "transfer"]).iter().map(|it| (id(it), it["state"].clone())),
    );
    assert!(
        states
            .iter()
            .map(|(id, state)| (id, state.as_str().unwrap()))
            .eq(bookkeeper.transfers.iter().map(|(id, it)| (id, it.state)))
    );
    let found: BTreeSet<String> =
        list(engine, &["--index", "reference", "--equal", "2", "--equal", "invoice 1"])
            .iter()
            .map(id)
            .collect();
    let referring = bookkeeper
        .transfers
        .iter()
        .filter(|(id, it)| books_of(id) == "2" && it.leg["reference"] == "invoice 1");
    assert_eq!(found, referring.map(|(id, _)| id.clone()).collect());
}

#[test]
fn a16_the_books_agree_with_a_plain_bookkeeper_under_kills_and_with_the_least_memory() {
    let cluster = cluster("ledger");
    for site in &cluster.sites {
        site.more.replace(format!("{LEAST}[outcomes]\nchanges = true\n"));
    }
    let mut running = Running::start(&cluster);
    let mut domains = DomainRegistry::new();
    assize_applications::register(&mut domains, false).unwrap();
    let ledger = domains.named("ledger").unwrap();
    let mut sent = Sent { domains, ledger, requests: openings().collect(), answers: Vec::new() };
    let mut customers = Customers { rng: Rng::announced("the events"), legs: Vec::new(), day: 10_000 };
    let mut client = cluster.client();
    for round in 0..ROUNDS {
        sent.requests.extend((0..1500).map(|_| customers.request()));
        let events: Vec<NewEvent> =
            (sent.answers.len()..sent.requests.len()).map(|at| sent.encoded(at)).collect();
        let victim = (cluster.leader() + round % 2) % 3;
        let before = metric(running.engine(victim), "events_hosted_total");
        std::thread::scope(|scope| {
            let answers = scope.spawn(|| client.submit(&events).expect("two replicas answer"));
            let mut has_begun =
                || answers.is_finished() || metric(running.engine(victim), "events_hosted_total") > before;
            wait_until(PATIENCE, || has_begun().then_some(())).expect("the round begins");
            running.kill(victim);
            running.spawn(victim);
            sent.answers.extend(answers.join().unwrap());
        });
        running.wait_until_serving();
        // So little history fills no batch. It reaches the disk with the checkpoint that a purge asks for.
        if round == ROUNDS / 2 {
            let json = "content-type: application/json\r\n";
            for replica in 0..3 {
                let engine = running.engine(replica);
                // A replica takes no order until it is ready, nor while it starts again from a peer's checkpoint. So
                // this repeats the order, as `assizectl purge` does.
                wait_until(DEADLINE, || {
                    let ordered = ask_with(engine, "POST", "/v1/purge", json, r#"{"slot": 1}"#);
                    if ordered.status == 503 {
                        return None;
                    }
                    assert!(ordered.status < 300, "{}", ordered.body);
                    let status = ask(engine, "GET", "/v1/status").json();
                    (status["slots"]["checkpoint"].as_u64() > Some(1)).then_some(())
                })
                .expect("the purge brings a checkpoint");
            }
        }
    }
    let engine = running.engine(cluster.leader());
    wait_until(PATIENCE, || list(engine, &["--kind", "timeout"]).is_empty().then_some(()))
        .expect("all timers fire");

    let mut bookkeeper = Bookkeeper::default();
    let reasons = sent.replay(&outcomes(engine), &mut bookkeeper);
    assert!(reasons.len() >= 24, "the events have met only {reasons:?}");
    assert!(bookkeeper.lines.iter().any(|line| line["kind"] == "expiry"));
    compare_states(engine, &bookkeeper);
    assert!(metric(engine, "page_reads_total") > 0, "the books have outgrown the memory");
    running.settle();
}

const ROUNDS: usize = 6;
const PATIENCE: Duration = Duration::from_secs(120);
