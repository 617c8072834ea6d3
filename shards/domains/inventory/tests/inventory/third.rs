//! Version 3 of the logic: text names, `create` and `count`.

use assize_domain::{Domain, DomainRegistry, Entities, Mention, Notation, Payload, Verdict};
use assize_inventory::{
    Action, INVENTORY, InventoryDomain, InventoryEvent, NameReason, Named, NamedHold, NamedResponse, Reason,
    SecondInventory, ThirdEvent, ThirdInventory, item_id,
};
use assize_kit::{Dice, Draft, Kit};
use serde_json::{Value, json};

use crate::books::Books;

const UUID: &str = "f81d4fae-7dec-11d0-a765-00a0c91e6bf6";

fn bytes(event: &Value) -> Payload {
    InventoryDomain.event_from_json(event).unwrap()
}

fn run_raw(books: &mut Books, payload: &Payload) -> (Verdict, Vec<u8>) {
    books.run_by(&ThirdInventory, payload.version, &payload.bytes).unwrap()
}

/// The response of an applied event, or the reason.
fn run(books: &mut Books, event: &Value) -> Result<Value, u16> {
    let payload = bytes(event);
    assert_eq!(InventoryDomain.event_to_json(payload.version, &payload.bytes).as_ref(), Some(event));
    match run_raw(books, &payload) {
        (Verdict::Rejected(reason), _) => Err(reason),
        (verdict, response) => Ok(InventoryDomain
            .response_to_json(verdict, Some((payload.version, &payload.bytes)), &response)
            .unwrap()),
    }
}

fn count(item: &str, quantity: u64) -> Value {
    json!({"count": {"item": item, "quantity": quantity}})
}

fn reserve(item: &str, hold: &str, quantity: u64) -> Value {
    json!({"reserve": {"item": item, "reservation": hold, "quantity": quantity}})
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// NamesAreExact
#[test]
fn o2_only_plain_decimals_are_the_old_numbers() {
    let id = |text: &str| InventoryDomain.entity_from_text(text).unwrap();
    assert_eq!([id("sku:1:4200"), id("item:1:04200")], [item_id(1, 4200); 2]);
    assert_eq!(id("hold:77"), id("reservation:77"));
    let texts = [
        "1:4200", "1:04200", "01:4200", "1:+4200", "1:4200 ", "1:0x1068", "1:a", "1:A", "1:a:b", "1:0",
        "1:00",
    ];
    let too_large = ["1:18446744073709551616", "9223372036854775808:1"];
    let ids: std::collections::BTreeSet<_> =
        texts.iter().chain(&too_large).map(|text| id(&format!("sku:{text}"))).collect();
    assert_eq!(ids.len(), texts.len() + too_large.len());
}

#[test]
fn o1_an_event_that_an_older_layout_can_express_keeps_those_bytes() {
    assert_eq!(bytes(&reserve("sku:1:7", "hold:9", 1)), bytes(&reserve("item:1:7", "reservation:9", 1)));
    let mut transfer = json!({"transfer": {"source": "sku:1:7", "destination": "sku:2:7", "quantity": 1}});
    let plain = bytes(&transfer);
    transfer["transfer"]["create"] = false.into();
    assert_eq!((plain.version, bytes(&transfer)), (1, plain));
    assert_eq!(
        bytes(&json!({"confirm": {"item": "sku:1:7", "reservation": "hold:9", "quantity": 1}})).version,
        2
    );
}

#[test]
fn o1_a_refusal_says_what_to_write() {
    let longest = format!("sku:{UUID}:{UUID}");
    assert!(Named::parse(&longest).is_ok() && Named::parse(&format!("hold:{UUID}")).is_ok());
    for (text, words) in [
        ("item:1:85123A", "write sku:1:85123A"),
        ("item:leeds:7", "write sku:leeds:7"),
        (&format!("reservation:{UUID}"), "write hold:f81d"),
        (&format!("{longest}x"), "share 72 bytes"),
        (&format!("hold:{UUID}x"), "at most 36 bytes"),
        ("sku:85123A", "lacks its warehouse"),
        ("sku::a", "lacks its warehouse"),
        ("sku:1:", "or its SKU"),
        ("hold:", "is empty"),
        ("sku:1:a\0", "NUL"),
    ] {
        let said = Named::parse(text).unwrap_err().to_string();
        assert!(said.contains(words), "{text}: {said}");
    }
}

/// CreateEmptyItem, CountItem
#[test]
fn o6_create_leaves_an_item_alone_and_count_respects_its_limits() {
    for item in ["sku:1:BANK CHARGES", "item:1:7"] {
        let (mut books, create) = (Books::default(), json!({"create": {"item": item}}));
        assert_eq!(run(&mut books, &create), Ok(json!({"quantity": 0})));
        assert_eq!(books.len(), 1);
        assert_eq!(run(&mut books, &count(item, 8)), Ok(json!({"previous": 0, "quantity": 8})));
        assert_eq!(run(&mut books, &create), Ok(json!({"quantity": 8})));
        run(&mut books, &reserve(item, "hold:a", 3)).unwrap();
        run(&mut books, &json!({"set_limits": {"item": item, "floor": 2, "ceiling": 10}})).unwrap();
        for (quantity, reason) in
            [(2, Reason::InsufficientStock), (4, Reason::BelowFloor), (11, Reason::AboveCeiling)]
        {
            assert_eq!(run(&mut books, &count(item, quantity)), Err(reason.number()));
        }
        assert_eq!(run(&mut books, &count(item, 5)), Ok(json!({"previous": 8, "quantity": 5})));
        assert_eq!(run(&mut Books::default(), &count(item, 0)), Ok(json!({"previous": 0, "quantity": 0})));
    }
}

#[test]
fn o6_a_transfer_creates_its_destination_only_if_it_says_so_and_applies() {
    let mut books = Books::default();
    run(&mut books, &count("sku:1:04200", 7)).unwrap();
    let mut transfer =
        json!({"transfer": {"source": "sku:1:04200", "destination": "sku:leeds:04200", "quantity": 8}});
    assert_eq!(run(&mut books, &transfer), Err(Reason::UnknownItem.number()));
    transfer["transfer"]["create"] = true.into();
    assert_eq!((run(&mut books, &transfer), books.len()), (Err(Reason::InsufficientStock.number()), 1));
    transfer["transfer"]["quantity"] = 5.into();
    assert_eq!(run(&mut books, &transfer), Ok(json!({"source": 2, "destination": 5})));
}

#[test]
fn o4_an_event_with_another_name_or_none_is_rejected() {
    let (mut books, item) = (Books::default(), Named::parse("sku:1:a").unwrap());
    let adjust = Action::First(InventoryEvent::Adjust { item: item.id, delta: 1, reason: 0 });
    let (forged, by_number) = (adjust.payload(&[Named { name: "1:b", ..item }]), adjust.payload(&[]));
    let other_name = Verdict::Rejected(NameReason::OtherName.number());
    assert_eq!(run_raw(&mut books, &forged).0, other_name, "the id is not its name's hash");
    run(&mut books, &count("sku:1:a", 1)).unwrap();
    assert_eq!([&forged, &by_number].map(|event| run_raw(&mut books, event).0), [other_name; 2]);
    let (_, response) = run_raw(&mut books, &InventoryDomain.inspection(item.id).unwrap());
    assert_eq!(InventoryDomain.inspected(&response), Some(books.state(item.id)));
    let mut taken = Books::default();
    run_raw(&mut taken, &by_number);
    assert_eq!(run(&mut taken, &count("sku:1:a", 1)), Err(NameReason::OtherName.number()));
}

/// Each pair of lengths, since some give a state or a response the length of an old one.
#[test]
fn o5_names_of_every_length_come_back_from_states_and_responses() {
    let items = (1..=71).map(|length| format!("sku:1:{}", "s".repeat(length))).chain(["item:1:7".to_owned()]);
    for item in items {
        for hold in
            (1..=36).map(|length| format!("hold:{}", "h".repeat(length))).chain(["reservation:9".to_owned()])
        {
            let mut books = Books::default();
            let (item_id, hold_id) = (Named::parse(&item).unwrap().id, Named::parse(&hold).unwrap().id);
            let name = |id, mention| {
                InventoryDomain.name_in(id, mention).unwrap_or(InventoryDomain.entity_to_text(id))
            };
            run(&mut books, &count(&item, 9)).unwrap();
            run(&mut books, &reserve(&item, &hold, 2)).unwrap();
            let (stock, held) =
                (books.state(item_id).unwrap().to_vec(), books.state(hold_id).unwrap().to_vec());
            assert_eq!(
                [&name(item_id, Mention::State(&stock)), &name(hold_id, Mention::State(&held))],
                [&item, &hold]
            );
            assert_eq!(InventoryDomain.owner(hold_id, &held), Some(item_id));
            let state = json!({"state": {"item": item, "quantity": 2, "status": "open"}});
            assert_eq!(run(&mut books, &json!({"inspect": {"entity": hold}})), Ok(state));
            let confirm = bytes(&json!({"confirm": {"item": item, "reservation": hold}}));
            let [(applied, settled), (_, rejected)] = [(); 2].map(|()| run_raw(&mut books, &confirm));
            assert_eq!((applied, books.len()), (Verdict::Applied, 1));
            assert_eq!(NamedResponse::parse(&settled).unwrap().values, [7u64.to_le_bytes(), [0; 8]].concat());
            for response in [&settled, &rejected] {
                let named =
                    [item_id, hold_id].map(|id| InventoryDomain.name_in(id, Mention::Response(response)));
                let texts = [&item, &hold]
                    .map(|text| InventoryDomain.name_in(Named::parse(text).unwrap().id, Mention::Text(text)));
                assert_eq!(named, texts);
                assert_eq!(named[0].is_some(), item.starts_with("sku"));
            }
        }
    }
}

/// Logs and checkpoints hold these bytes.
#[test]
fn the_bytes_are_frozen() {
    let mut books = Books::default();
    let (item, hold) = (Named::parse("sku:1:A").unwrap().id, Named::parse("hold:h").unwrap().id);
    let [item_hex, hold_hex] = [item, hold].map(|id| hex(&id.0.to_le_bytes()));
    assert_eq!(
        [&item_hex, &hold_hex],
        ["0779193284fbb13949dd253c382e057f", "c3af7b114121534b19203c45ca316cff"]
    );
    let (counted, reserved) = (bytes(&count("sku:1:A", 9)), bytes(&reserve("sku:1:A", "hold:h", 2)));
    assert_eq!(hex(&counted.bytes), format!("0c000000000000000900000000000000{item_hex}03313a41"));
    assert_eq!(
        hex(&reserved.bytes),
        format!("05000000000000000200000000000000{item_hex}{hold_hex}03313a410168")
    );
    run_raw(&mut books, &counted);
    let (verdict, response) = run_raw(&mut books, &reserved);
    assert_eq!(hex(&response), "09000000000000000200000000000000313a4168030100");
    let told = json!({"quantities": [9, 2], "item": "sku:1:A", "reservation": "hold:h"});
    assert_eq!(InventoryDomain.response_to_json(verdict, None, &response), Some(told));
    let stock = "03313a41090000000000000002000000000000000000000000000000ffffffffffffffff";
    assert_eq!(hex(books.state(item).unwrap()), stock);
    assert_eq!(hex(books.state(hold).unwrap()), "016803313a4102000000000000000000000000000000");
    assert_eq!(
        NamedHold::parse(books.state(hold).unwrap()).unwrap().item(),
        Named::parse("sku:1:A").unwrap()
    );
}

/// An event over few entities, with `names` as the SKUs and `holds` as the reservations.
fn draw(dice: &mut Dice, skus: [&str; 4], holds: [&str; 4], kinds: u64) -> Value {
    let [item, other, third] = [(); 3].map(|()| format!("sku:1:{}", dice.one_of(&skus)));
    let (hold, quantity) = (format!("hold:{}", dice.one_of(&holds)), dice.below(9));
    let line = |source: &str, destination: &str| json!({"source": source, "destination": destination, "quantity": quantity});
    match dice.below(kinds) {
        0..3 => json!({"adjust": {"item": item, "delta": quantity as i64 * 3 - 8, "reason": 0}}),
        3 => json!({"set_limits": {"item": item, "floor": dice.below(3), "ceiling": quantity * 9}}),
        4 => json!({"transfer": line(&item, &other)}),
        5 => json!({"transfer_lines": {"lines": [line(&item, &other), line(&other, &third)]}}),
        6 | 7 => reserve(&item, &hold, quantity),
        8 => json!({"confirm": {"item": item, "reservation": hold}}),
        9 => json!({"confirm": {"item": item, "reservation": hold, "quantity": quantity / 2}}),
        10 => json!({"release": {"item": item, "reservation": hold}}),
        11 => json!({"inspect": {"entity": item}}),
        12 => json!({"inspect": {"entity": hold}}),
        13 => json!({"create": {"item": item}}),
        14 => count(&item, quantity),
        _ => {
            json!({"transfer": {"source": item, "destination": other, "quantity": quantity, "create": true}})
        }
    }
}

const SKUS: [&str; 4] = ["7", "07", "Käse", "BANK CHARGES"];
const HOLDS: [&str; 4] = ["1", "536365/1", UUID, "ab"];

#[test]
fn named_events_do_what_version_2_does_with_numbers() {
    let (mut named, mut numbered) = (Books::default(), Books::default());
    for seed in 0..5000 {
        let event = bytes(&draw(&mut Dice::new(seed), SKUS, HOLDS, 11));
        let twin = bytes(&draw(&mut Dice::new(seed), ["1", "2", "3", "4"], ["1", "2", "3", "4"], 11));
        let (verdict, response) = run_raw(&mut named, &event);
        let expected = numbered.run_by(&SecondInventory, twin.version, &twin.bytes).unwrap();
        assert_eq!(
            (verdict, NamedResponse::parse(&response).unwrap().values.to_vec()),
            expected,
            "seed {seed}"
        );
    }
}

#[test]
fn each_event_has_one_encoding_and_older_versions_read_none() {
    for seed in 0..200 {
        let payload = bytes(&draw(&mut Dice::new(seed), SKUS, HOLDS, 16));
        let is_read = Books::default().run_by(&SecondInventory, payload.version, &payload.bytes).is_ok();
        assert_eq!(is_read, payload.version < 3);
        for bit in 0..payload.bytes.len() * 8 {
            let mut bytes = payload.bytes.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(
                ThirdEvent::parse(payload.version, &payload.bytes[..bit / 8], &mut Entities::new()).is_err()
            );
            let mut entities = Entities::new();
            if let Ok(event) = ThirdEvent::parse(3, &bytes, &mut entities) {
                let again = event.action.payload(&event.named(entities.as_slice()).collect::<Vec<_>>());
                assert_eq!(again, Payload { version: 3, bytes });
                run_raw(&mut Books::default(), &again);
            }
        }
    }
}

#[test]
fn d1_named_events_come_to_the_same_everywhere() {
    let domains = || {
        let mut domains = DomainRegistry::new();
        domains.register(ThirdInventory).unwrap();
        domains
    };
    let draft = |dice: &mut Dice, _| {
        Draft::from_json(&ThirdInventory as &dyn Domain, &draw(dice, SKUS, HOLDS, 16)).unwrap()
    };
    let report = Kit::new(domains).check(draft).unwrap();
    assert!(report.rejected(INVENTORY, Reason::OtherItem.number()) > 0, "{report}");
}
