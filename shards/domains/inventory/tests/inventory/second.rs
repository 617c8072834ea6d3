//! Version 2 of the logic, on the states that version 1 left.

use assize_domain::{Domain, Notation, Verdict};
use assize_inventory::{InventoryDomain, Reason, SecondEvent, SecondInventory, item_id, reservation_id};
use serde_json::{Value, json};

use crate::books::Books;

fn run(books: &mut Books, logic: &dyn Domain, event: &Value) -> (Verdict, Value) {
    let payload = InventoryDomain.event_from_json(event).unwrap();
    assert_eq!(InventoryDomain.event_to_json(payload.version, &payload.bytes).as_ref(), Some(event));
    let (verdict, response) = books.run_by(logic, payload.version, &payload.bytes).unwrap();
    let event = Some((payload.version, &payload.bytes[..]));
    (verdict, InventoryDomain.response_to_json(verdict, event, &response).unwrap())
}

fn event(kind: &str, number: u8, quantity: Option<u64>) -> Value {
    let mut members = json!({"item": "item:1:1", "reservation": format!("reservation:{number}")});
    if let Some(quantity) = quantity {
        members["quantity"] = quantity.into();
    }
    json!({kind: members})
}

/// An item of 100, with reservations 1 to 3 of 10 each.
fn reserved() -> Books {
    let mut books = Books::default();
    run(&mut books, &InventoryDomain, &json!({"adjust": {"item": "item:1:1", "delta": 100, "reason": 0}}));
    for number in 1..=3 {
        run(&mut books, &InventoryDomain, &event("reserve", number, Some(10)));
    }
    books
}

#[test]
fn a_reservation_is_gone_when_it_is_settled_in_whole_or_in_part() {
    for (settlement, quantity) in [
        (event("confirm", 1, None), 90),
        (event("release", 1, None), 100),
        (event("confirm", 1, Some(7)), 93),
        (event("confirm", 1, Some(10)), 90),
        (event("confirm", 1, Some(0)), 100),
    ] {
        let mut books = reserved();
        let answer = json!({"quantity": quantity, "reserved": 20});
        assert_eq!(run(&mut books, &SecondInventory, &settlement), (Verdict::Applied, answer));
        assert_eq!((books.len(), books.reservation(reservation_id(1))), (3, None));
        let again = run(&mut books, &SecondInventory, &settlement).0;
        assert_eq!(again, Verdict::Rejected(Reason::UnknownReservation.number()));
    }
}

#[test]
fn more_than_was_reserved_is_not_confirmed() {
    let mut books = reserved();
    let verdict = run(&mut books, &SecondInventory, &event("confirm", 1, Some(11))).0;
    assert_eq!((verdict, books), (Verdict::Rejected(Reason::InsufficientStock.number()), reserved()));
}

#[test]
fn only_what_version_1_has_settled_is_forgotten() {
    let mut books = reserved();
    run(&mut books, &InventoryDomain, &event("confirm", 1, None));
    let forget = json!({"forget": {"reservations": ["reservation:1", "reservation:2", "reservation:9"]}});
    assert_eq!(run(&mut books, &SecondInventory, &forget), (Verdict::Applied, json!({"removed": 1})));
    assert_eq!([1, 2].map(|number| books.reservation(reservation_id(number)).is_some()), [false, true]);
}

#[test]
fn each_event_has_one_encoding_and_version_1_reads_none() {
    let ids = [reservation_id(5).0.to_le_bytes()];
    let part = SecondEvent::ConfirmPart { item: item_id(1, 1), reservation: reservation_id(5), quantity: 2 };
    for event in [part, SecondEvent::Forget { reservations: &ids }] {
        let payload = event.payload();
        assert!(Books::default().run_by(&InventoryDomain, payload.version, &payload.bytes).is_err());
        for bit in 0..payload.bytes.len() * 8 {
            let mut bytes = payload.bytes.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(SecondEvent::parse(&bytes).ok().is_none_or(|other| other.payload().bytes == bytes));
            assert!(SecondEvent::parse(&bytes[..bit / 8]).is_err());
        }
    }
}
