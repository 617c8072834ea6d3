//! The rules hold, every replica computes the same, and no locked version has changed.

use assize_kit::Sandbox;
use bank::Bank;

#[test]
fn replicas_agree_and_locked_versions_stay() {
    assize_kit::check::<Bank>();
}

#[test]
fn a_hold_keeps_money_until_it_expires() {
    let mut sandbox = Sandbox::<Bank>::new();
    sandbox.submit(r#"{"open": {"account": "alice"}}"#).unwrap();
    sandbox.submit(r#"{"deposit": {"account": "alice", "amount": 50}}"#).unwrap();
    let reserve = r#"{"reserve": {"hold": "taxi", "account": "alice", "amount": 30, "seconds": 60}}"#;
    assert_eq!(sandbox.submit(reserve).unwrap()["balance"], 20);
    assert_eq!(sandbox.submit(&reserve.replace("taxi", "hotel")), Err("insufficient_funds"));
    sandbox.pass_seconds(59);
    assert_eq!(sandbox.get("account:alice")["balance"], 20);
    sandbox.pass_seconds(1);
    assert_eq!(sandbox.get("account:alice")["balance"], 50);
    assert!(sandbox.get("hold:taxi").is_null());
}

#[test]
fn a_refused_payout_comes_back() {
    let mut sandbox = Sandbox::<Bank>::new();
    sandbox.submit(r#"{"open": {"account": "alice"}}"#).unwrap();
    sandbox.submit(r#"{"deposit": {"account": "alice", "amount": 50}}"#).unwrap();
    let withdraw = r#"{"withdraw": {"payout": "rent", "account": "alice", "iban": "DE02", "amount": 30}}"#;
    assert_eq!(sandbox.submit(withdraw).unwrap()["balance"], 20);
    assert_eq!(sandbox.calls()[0]["body"]["iban"], "DE02");
    sandbox.answer("payout:rent", 402, "no such account");
    assert_eq!(sandbox.get("account:alice")["balance"], 50);
}
