//! A timer takes effect once and never early, whoever sends its event and however often.

use assize_domain::{Domain, EntityId, Notation, Payload, StreamTime};
use assize_kit::{Sandbox, Status};
use serde_json::json;

use crate::{Bank, LONG, bank_with, newest, payload, submit};

/// Reserves 30, and returns the hold's timer as a leader would find it.
fn reserve(bank: &mut Sandbox<Bank>, name: &str, account: &str, seconds: u32) -> (StreamTime, Payload) {
    let reserve = json!({"reserve": {"hold": name, "account": account, "amount": 30, "seconds": seconds}});
    let [hold, account] = &bank.submit_bytes(&payload::<Bank>(reserve)).changes[..] else {
        panic!("two changes")
    };
    let (typed, state) = (newest::<Bank>(), hold.state.as_ref().unwrap());
    let timers = typed.timers().unwrap();
    assert_eq!(timers.due(account.entity, account.state.as_ref().unwrap()), None);
    (timers.due(hold.entity, state).unwrap(), timers.event(hold.entity, state).unwrap())
}

fn fire(bank: &mut Sandbox<Bank>, event: &Payload) -> Result<(), &'static str> {
    let ending = bank.submit_bytes(event);
    if ending.status == Status::Applied {
        Ok(())
    } else {
        Err(newest::<Bank>().reason(ending.reason).unwrap())
    }
}

#[test]
fn a_timer_fires_once_and_not_early() {
    for name in ["a", LONG] {
        let mut bank = bank_with(&[name]);
        let (due, event) = reserve(&mut bank, name, name, 10);
        assert_eq!(due, StreamTime(1_800_000_010_000_000_000));
        bank.pass_seconds(9);
        assert_eq!(fire(&mut bank, &event), Err("not_due"));
        bank.pass_seconds(1);
        assert_eq!(fire(&mut bank, &event), Err("not_due"), "a new leader sends it again");
        assert_eq!(bank.get(&format!("account:{name}"))["balance"], 100);
    }
}

#[test]
fn the_event_of_an_earlier_hold_leaves_a_new_one_alone() {
    let mut bank = bank_with(&["a", "b"]);
    let (_, old) = reserve(&mut bank, "h", "a", 0);
    assert_eq!(fire(&mut bank, &old), Ok(()));
    reserve(&mut bank, "h", "a", 5);
    assert_eq!(fire(&mut bank, &old), Err("not_due"), "the same event, and a later time");
    submit(&mut bank, json!({"release": {"hold": "h", "account": "a"}})).unwrap();
    let (_, new) = reserve(&mut bank, "h", "b", 0);
    assert_eq!(fire(&mut bank, &old), Err("not_due"), "its time has come, with another event");
    assert_eq!(fire(&mut bank, &new), Ok(()));
}

#[test]
fn a_due_timer_lets_no_other_event_in() {
    let mut bank = bank_with(&["a"]);
    let (_, event) = reserve(&mut bank, "h", "a", 0);
    let release = json!({"release": {"hold": "h", "account": "a"}});
    let shown = json!({"timer": {"entity": "hold:h", "event": release}});
    assert_eq!(newest::<Bank>().event_to_json(1, &event.bytes), Some(shown));
    for (entity, event) in
        [("hold:h", json!({"deposit": {"account": "a", "amount": 1}})), ("account:a", release)]
    {
        assert_eq!(submit(&mut bank, json!({"timer": {"entity": entity, "event": event}})), Err("not_due"));
    }
}

#[test]
fn a_state_that_is_none_has_no_timer() {
    assert_eq!(newest::<Bank>().timers().unwrap().due(EntityId(2 << 120), b"short"), None);
}
