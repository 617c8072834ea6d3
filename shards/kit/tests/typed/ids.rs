//! Ids as texts, and what a careless or hostile sender does with them.

use assize_domain::{Domain, EntityId, Mention, Notation};
use assize_kit::Status;
use serde_json::json;

use crate::{Bank, LONG, bank_with, newest, payload, submit};

#[test]
fn a_transfer_to_oneself_makes_no_money() {
    for name in ["alice", LONG] {
        let transfer = json!({"transfer": {"from": name, "to": name, "amount": 60}});
        assert_eq!(submit(&mut bank_with(&[name]), transfer), Ok(json!({"balance": 100})));
    }
}

#[test]
fn a_rejection_undoes_what_the_rules_did_before_it() {
    let mut bank = bank_with(&["alice"]);
    assert_eq!(
        submit(&mut bank, json!({"transfer": {"from": "alice", "to": "bob", "amount": 5}})),
        Err("not_found")
    );
    assert_eq!(submit(&mut bank, json!({"open": {"account": "alice"}})), Err("exists"));
    assert_eq!(bank.get("account:alice"), json!({"id": "alice", "balance": 100}));
}

#[test]
fn an_overflow_is_a_fault() {
    let mut bank = bank_with(&["alice"]);
    let deposit = payload::<Bank>(json!({"deposit": {"account": "alice", "amount": u64::MAX}}));
    assert_eq!(bank.submit_bytes(&deposit).status, Status::Fault);
}

/// With the entity present this is a collision: the same hash, and another text.
#[test]
fn a_text_that_is_not_the_hashed_one_is_rejected() {
    let notation = newest::<Bank>();
    for (accounts, event) in [
        (&[][..], json!({"open": {"account": LONG}})),
        (&[LONG], json!({"deposit": {"account": LONG, "amount": 1}})),
    ] {
        let mut forged = payload::<Bank>(event);
        forged.bytes[20] ^= 1;
        let ending = bank_with(accounts).submit_bytes(&forged);
        assert_eq!((ending.status, notation.reason(ending.reason)), (Status::Rejected, Some("wrong_id")));
        assert_eq!(payload::<Bank>(notation.event_to_json(1, &forged.bytes).unwrap()), forged);
    }
}

#[test]
fn the_raw_form_reaches_an_entity_and_creates_none_without_its_text() {
    let notation = newest::<Bank>();
    let name = notation.entity_to_text(notation.entity_from_text(&format!("account:{LONG}")).unwrap());
    let raw = name.strip_prefix("account:").unwrap();
    let mut bank = bank_with(&[LONG]);
    submit(&mut bank, json!({"deposit": {"account": raw, "amount": 1}})).unwrap();
    assert_eq!(bank.get(&name), json!({"id": LONG, "balance": 101}));
    // Then: no text, a NUL inside, no UTF-8, and a tilde in front.
    let [empty, nul, broken, tilde] = [0, 0x61_0061, 0xff, 0x7e].map(|low: u128| format!("~01{low:030x}"));
    for raw in [raw, &empty, &nul, &broken, &tilde] {
        assert_eq!(submit(&mut bank_with(&[]), json!({"open": {"account": raw}})), Err("wrong_id"), "{raw}");
    }
}

#[test]
fn every_text_names_its_own_entity_and_is_shown_again() {
    let (notation, mut bank) = (newest::<Bank>(), bank_with(&[]));
    let long = [15, 16, 40].map(|bytes| "x".repeat(bytes));
    for text in
        ["7", "07", "a:b", "a/b c", "Müller", "a~="].into_iter().chain(long.iter().map(String::as_str))
    {
        let name = format!("account:{text}");
        let entity = notation.entity_from_text(&name).unwrap();
        let state =
            bank.submit_bytes(&payload::<Bank>(json!({"open": {"account": text}}))).changes.remove(0).state;
        assert_eq!(bank.get(&name)["id"], text);
        let read = bank.submit_bytes(&notation.inspection(entity).unwrap()).response;
        let of_change = |mention: Mention<'_>| {
            notation.name_in(entity, mention).unwrap_or_else(|| notation.entity_to_text(entity))
        };
        assert_eq!(
            of_change(Mention::State(&state.unwrap())),
            of_change(Mention::Response(&[0])),
            "as its tombstone"
        );
        for mention in [Mention::Text(&name), Mention::Response(&read)] {
            assert_eq!(notation.name_in(entity, mention).as_ref(), Some(&name));
        }
        let in_path = notation.entity_to_text(entity);
        assert!(in_path.is_ascii() && !in_path.contains(['/', ' ']), "{in_path}");
        assert_eq!(
            (notation.entity_from_text(&in_path), notation.kind_of(entity)),
            (Ok(entity), Some("account"))
        );
    }
    let foreign = EntityId(9 << 120);
    assert_eq!(
        (notation.entity_from_text(&notation.entity_to_text(foreign)), notation.kind_of(foreign)),
        (Ok(foreign), None)
    );
}

#[test]
fn what_is_no_id_is_refused_in_words() {
    let hold = format!("~02{:030x}", 0x61);
    for (id, words) in [
        (json!(""), "1 to 40 bytes"),
        (json!("x".repeat(41)), "this text has 41 bytes"),
        (json!("a\0"), "no NUL"),
        (json!("~alice"), "raw form"),
        (json!(hold), "no account id"),
        (json!(7), "not a text"),
    ] {
        let error =
            newest::<Bank>().event_from_json(&json!({"open": {"account": id}})).unwrap_err().to_string();
        assert!(error.starts_with("open.account: ") && error.contains(words), "{error}");
    }
}
