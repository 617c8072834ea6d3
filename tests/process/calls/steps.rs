//! What each response means, and what rules may do to a call.

use assize_applications::payouts::Payouts;
use assize_domain::calls::{Calls, Heard, Request};
use assize_domain::{Domain, EntityId, Notation};
use assize_kit::{Sandbox, Status};
use assize_typed::Typed;
use assize_typed::modules::{Description, Types};
use serde_json::{Value, json};

use super::withdraw;

const RECEIPT: &str = r#"{"id": "r1", "more": [1]}"#;

/// An account of 100, and a payout of 30.
struct Bank {
    sandbox: Sandbox<Payouts>,
    domain: Typed<Payouts>,
    payout: EntityId,
}

impl Bank {
    fn new() -> Bank {
        let mut sandbox = Sandbox::new();
        sandbox.submit(r#"{"open": {"account": 1, "balance": 100}}"#).unwrap();
        sandbox.submit(&withdraw(1, "p", 30).to_string()).unwrap();
        let domain = Typed::of_version(1).unwrap();
        Bank { sandbox, payout: domain.entity_from_text("payout:p").unwrap(), domain }
    }

    /// After the longest pause.
    fn attempt(&mut self) -> Option<Request> {
        self.sandbox.pass_seconds(301);
        let ending = self.sandbox.submit_bytes(&self.domain.attempt(self.payout, 1000));
        self.domain.request(self.payout, self.domain.inspected(&ending.response)??)
    }

    fn report(&mut self, request: &Request, heard: Heard<'_>) -> Status {
        let report = self.domain.report(request, &heard);
        let json = self.domain.event_to_json(report.version, &report.bytes).unwrap();
        assert_eq!(self.domain.event_from_json(&json).unwrap(), report, "{json}");
        self.sandbox.submit_bytes(&report).status
    }

    fn hear(&mut self, heard: Heard<'_>) {
        let request = self.attempt().unwrap();
        assert_eq!(self.report(&request, heard), Status::Applied);
    }

    fn phase(&self) -> Value {
        self.sandbox.get("payout:p")["progress"]["phase"].take()
    }

    /// Once a hook that is due has run: the balance, and how often it has heard of a payment and of a refusal.
    fn books(&mut self) -> [u64; 3] {
        self.sandbox.pass_seconds(0);
        let account = self.sandbox.get("account:1");
        ["balance", "paid", "refused"].map(|field| account[field].as_u64().unwrap())
    }

    fn cancel(&mut self) -> Result<Value, &'static str> {
        self.sandbox.submit(r#"{"cancel": {"account": 1, "payout": "p"}}"#)
    }

    fn order(&mut self, mut step: Value) -> Result<Value, &'static str> {
        step["entity"] = "payout:p".into();
        self.sandbox.submit(&json!({"call": step}).to_string())
    }
}

fn response(status: u16, body: &str) -> Heard<'_> {
    Heard::Response { status, body: body.as_bytes() }
}

#[test]
fn i1_a_call_commits_with_its_event_and_its_hook_runs_once() {
    let mut bank = Bank::new();
    assert_eq!(bank.sandbox.submit(&withdraw(1, "q", 71).to_string()), Err("insufficient_funds"));
    let body = json!({"iban": "p", "amount": 30});
    let open = json!({"kind": "payout", "id": "p", "to": "payments", "path": "/v1/payouts", "body": body});
    assert_eq!(bank.sandbox.calls(), [open]);
    bank.sandbox.answer("payout:p", 201, RECEIPT);
    assert_eq!((bank.books(), bank.sandbox.calls()), ([70, 1, 0], vec![]));
    assert_eq!(bank.sandbox.get("account:1")["receipt"], "r1");

    bank.sandbox.submit(r#"{"notify": {"notice": 1, "text": "a"}}"#).unwrap();
    bank.sandbox.answer("notice:1", 204, "");
    assert_eq!(bank.sandbox.get("notice:1"), Value::Null);
}

#[test]
fn i3_a_refusal_counts_only_if_no_attempt_can_have_taken_effect() {
    let harmless = [401, 403, 408, 429].map(|status| response(status, ""));
    let unknown = [409, 500, 503].map(|status| response(status, ""));
    for before in harmless.into_iter().chain([Heard::Unsent]) {
        let mut bank = Bank::new();
        bank.hear(before);
        bank.hear(response(402, "no\0 funds"));
        assert_eq!(bank.books(), [100, 0, 1], "{before:?}");
        assert_eq!(bank.sandbox.get("account:1")["receipt"], "402 no funds");
    }
    for before in unknown.into_iter().chain([Heard::Silence]).map(Some).chain([None]) {
        let mut bank = Bank::new();
        match before {
            Some(heard) => bank.hear(heard),
            None => drop(bank.attempt()),
        }
        bank.hear(Heard::Unsent);
        bank.hear(response(402, ""));
        assert_eq!((bank.books(), bank.phase()), ([70, 0, 0], json!("parked")), "{before:?}");
        assert_eq!(bank.attempt(), None);
    }
}

#[test]
fn i4_an_operator_answers_a_call_whose_attempt_nobody_has_reported() {
    let mut bank = Bank::new();
    let answer = json!({"step": "answer", "answer": {"ok": {"id": "by hand"}}});
    bank.attempt().unwrap();
    assert_eq!(bank.order(answer.clone()), Err("not_due"));
    bank.sandbox.pass_seconds(3);
    bank.order(answer).unwrap();
    assert_eq!((bank.books(), bank.attempt()), ([70, 1, 0], None));
}

#[test]
fn i4_what_cannot_be_read_or_takes_23_hours_is_parked_for_an_operator() {
    for heard in [response(200, "<html>"), response(200, "{}"), response(307, RECEIPT)] {
        let mut bank = Bank::new();
        bank.hear(heard);
        assert_eq!((bank.phase(), bank.cancel()), (json!("parked"), Err("call_sent")), "{heard:?}");
        bank.order(json!({"step": "answer", "answer": {"ok": {"id": "by hand"}}})).unwrap();
        assert_eq!(bank.order(json!({"step": "answer", "answer": {"ok": {"id": "again"}}})), Err("not_due"));
        assert_eq!(bank.books(), [70, 1, 0]);
    }
    let mut bank = Bank::new();
    let first = bank.attempt().unwrap();
    assert_eq!(bank.order(json!({"step": "retry"})), Err("not_due"));
    bank.sandbox.pass_seconds(23 * 3600 - 603);
    assert!(bank.attempt().is_some());
    bank.sandbox.pass_seconds(1);
    assert_eq!((bank.attempt(), bank.phase()), (None, json!("parked")));
    bank.order(json!({"step": "retry"})).unwrap();
    assert_eq!(bank.attempt(), Some(Request { attempt: 3, ..first }));
}

#[test]
fn i5_a_late_or_repeated_report_changes_no_answer() {
    let mut bank = Bank::new();
    let first = bank.attempt().unwrap();
    let second = bank.attempt().unwrap();
    assert_eq!(bank.report(&first, response(402, "")), Status::Rejected);
    assert_eq!(bank.report(&Request { key: 1, ..second.clone() }, response(200, RECEIPT)), Status::Rejected);
    assert_eq!(bank.report(&first, response(200, RECEIPT)), Status::Applied);
    assert_eq!(bank.report(&second, response(200, RECEIPT)), Status::Rejected);
    assert_eq!(bank.books(), [70, 1, 0]);
    assert_eq!(bank.report(&second, response(200, RECEIPT)), Status::Rejected);
}

#[test]
fn i6_rules_cancel_a_call_only_while_it_cannot_have_taken_effect() {
    let mut bank = Bank::new();
    let request = bank.attempt().unwrap();
    assert_eq!((bank.cancel(), bank.books()), (Err("call_sent"), [70, 0, 0]));
    bank.report(&request, Heard::Unsent);
    assert_eq!((bank.cancel(), bank.books()), (Ok(Value::Null), [100, 0, 0]));
}

#[test]
fn i7_a_description_cannot_lead_a_call_elsewhere() {
    let described = Typed::<Payouts>::of_version(1).unwrap().description().unwrap();
    let check = |old: &str, new: &str| {
        assert!(described.contains(old));
        Types::of(Description::from_json(described.replacen(old, new, 1).as_bytes()).unwrap()).err()
    };
    assert_eq!(check("/v1/payouts", "/v1/payouts?mode=a&b"), None);
    for path in
        ["@elsewhere", ".elsewhere", "//elsewhere", "/../admin", "/%2e%2e/", r"/a\r\nx: y", "/a b", "/a#"]
    {
        assert!(check("/v1/payouts", path).unwrap().contains("`path`"), "{path}");
    }
    assert!(check("payments", "https://elsewhere").unwrap().contains("is no URL"));
    assert!(check("in_doubt", "other").unwrap().contains("in this order"));
    assert!(check(r#"{"text":34}"#, r#"{"id":1}"#).unwrap().contains("only `keep`"));
    assert!(check(r#""cancel""#, r#""call""#).unwrap().contains("another name"));
}
