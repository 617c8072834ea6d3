//! Labels, keys with a default, and indexes that descend, are sparse, or begin with an id.
#![allow(clippy::duplicated_attributes, reason = "two indexes may name the same field")]

use assize_domain::reach::IndexScan;
use assize_domain::{Notation, Payload};
use assize_kit::{Kit, Sandbox, Status};
use assize_typed::*;
use serde_json::{Value, json};

use crate::reach::{agree, domains};
use crate::{LONG, newest, payload, submit};

#[derive(Entity)]
#[entity(kind = 1, id = (hall: u16 = 0, name: Label<40>), partition = hall)]
struct Lot {
    bids: u32,
}

#[derive(Entity)]
#[entity(kind = 2, id = (hall: u16, number: u32), partition = hall, wide)]
#[index(best, equal(lot), order(desc(price), number))]
#[index(latest, equal(hall), order(desc(at)))]
#[index(by_agent, equal(hall, agent), order(desc(bidder)), sparse)]
struct Bid {
    lot: Id<Lot>,
    price: i32,
    at: Time,
    bidder: Label<8>,
    agent: Option<u8>,
}

#[derive(Data)]
#[reach]
enum Auction {
    List {
        lot: Id<Lot>,
    },
    Offer {
        bid: Id<Bid>,
        lot: Id<Lot>,
        price: i32,
        bidder: Label<8>,
        agent: Option<u8>,
    },
    Assign {
        bid: Id<Bid>,
        agent: Option<u8>,
    },
    /// The best bids from this price down.
    #[query]
    From {
        lot: Id<Lot>,
        price: i32,
    },
}

#[derive(Reason)]
enum Never {}

impl Logic for Auction {
    const NAME: &str = "auction";
    type Response = List<Id<Bid>, 3>;
    type Reason = Never;

    fn apply(self, tx: &mut Tx) -> Result<Self::Response, Never> {
        let mut bids = List::new();
        match self {
            Auction::List { lot } => _ = tx.create(lot, Lot { bids: 0 })?,
            Auction::Offer { bid, lot, price, bidder, agent } => {
                tx.create(bid, Bid { lot, price, at: tx.now(), bidder, agent })?;
            }
            Auction::Assign { bid, agent } => _ = tx.update(bid, |it| it.agent = agent)?,
            Auction::From { lot, price } => {
                tx.scan(Bid::best(lot), (price, 0)..).take(3).try_for_each(|bid| bids.push(bid))?;
            }
        }
        Ok(bids)
    }
}

fn offer(number: usize, price: i32, bidder: &str, agent: Option<u8>) -> Value {
    json!({"offer": {"bid": format!("0:{number}"), "lot": "vase", "price": price, "bidder": bidder, "agent": agent}})
}

fn members(states: &[Value], member: &str) -> Value {
    states.iter().map(|state| state[member].clone()).collect()
}

#[test]
fn a10_a_key_with_a_default_has_one_text_and_a_label_keeps_its_characters() {
    let raw = format!("~{:032}", 1);
    let in_hall_0 = format!("0:{raw}");
    for (given, shown) in [
        ("4100.00", "4100.00"),
        ("0:4100.00", "4100.00"),
        ("7:4100", "7:4100"),
        ("users:alice", "users:alice"),
        ("0:12:30", "0:12:30"),
        (":7", ":7"),
        (&raw, &in_hall_0),
        ("123E4567E89B12D3A456426614174000", LONG),
    ] {
        let event = payload::<Auction>(json!({"list": {"lot": given}}));
        assert_eq!(newest::<Auction>().event_to_json(1, &event.bytes).unwrap()["list"]["lot"], shown);
        assert_eq!(payload::<Auction>(json!({"list": {"lot": shown}})), event, "{given}");
    }
    for (given, words) in
        [("", "1 to 40 bytes"), ("7:", "1 to 40 bytes"), (&"x".repeat(41), "has 41"), ("70000:a", "65535")]
    {
        let error =
            newest::<Auction>().event_from_json(&json!({"list": {"lot": given}})).unwrap_err().to_string();
        assert!(error.contains(words), "{given}: {error}");
    }
}

#[test]
fn a10_a_label_has_one_encoding() {
    assert_eq!(payload::<Auction>(json!({"list": {"lot": "7:ab"}})).bytes, [0, 7, 0, 2, b'a', b'b']);
    let uuid = payload::<Auction>(json!({"list": {"lot": LONG}})).bytes;
    assert_eq!(uuid, [&[0; 4][..], &Uuid::parse(LONG).unwrap().0.to_be_bytes()].concat());
    let as_text = Payload { version: 1, bytes: [&[0, 0, 0, 36], LONG.as_bytes()].concat() };
    assert_eq!(Sandbox::<Auction>::new().submit_bytes(&as_text).status, Status::Invalid);
    assert_eq!(Label::<40>::new(LONG), Some(Uuid::parse(LONG).unwrap().into()));
}

#[test]
fn a17_a_field_that_descends_puts_the_highest_first_and_bounds_follow_the_index() {
    let mut auction = Sandbox::<Auction>::new();
    let prices: Vec<i32> = (0..200).map(|number| number * 37 % 41 - 20).collect();
    for (number, price) in prices.iter().enumerate() {
        submit(&mut auction, offer(number, *price, "x", None)).unwrap();
    }
    let mut sorted: Vec<usize> = (0..prices.len()).collect();
    sorted.sort_by_key(|number| (-prices[*number], *number));
    let ids = |keep: &dyn Fn(i32) -> bool| -> Vec<Value> {
        sorted
            .iter()
            .filter(|number| keep(prices[**number]))
            .map(|number| format!("0:{number}").into())
            .collect()
    };
    assert_eq!(members(&auction.scan("best", &["vase"]), "id"), json!(ids(&|_| true)));
    let from = submit(&mut auction, json!({"from": {"lot": "vase", "price": -3}})).unwrap();
    assert_eq!(from, json!(ids(&|price| price <= -3)[..3]));
    let range = IndexScan {
        index: "best".into(),
        equal: vec!["vase".into()],
        after: vec![5.into()],
        until: vec![(-2).into()],
        ..IndexScan::default()
    };
    assert_eq!(members(&auction.scan_range(range), "id"), json!(ids(&|price| (-2..5).contains(&price))));
    auction.check_indexes().unwrap();
}

#[test]
fn a17_a_date_bounds_a_time_that_descends_by_its_whole_day() {
    let mut auction = Sandbox::<Auction>::new();
    for day in 15..20 {
        submit(&mut auction, offer(day, 1, "x", None)).unwrap();
        auction.pass_seconds(86_400);
    }
    let range = IndexScan {
        index: "latest".into(),
        equal: vec![0.into()],
        after: vec!["2027-01-19".into()],
        until: vec!["2027-01-16".into()],
        ..IndexScan::default()
    };
    assert_eq!(members(&auction.scan_range(range), "id"), json!(["0:18", "0:17", "0:16"]));
}

#[test]
fn a17_a_sparse_index_has_only_entities_with_a_value() {
    let mut auction = Sandbox::<Auction>::new();
    for (number, bidder) in ["ann", LONG, "bo", "annie"].into_iter().enumerate() {
        submit(&mut auction, offer(number, 1, bidder, Some(7))).unwrap();
    }
    submit(&mut auction, offer(9, 1, "zoe", None)).unwrap();
    assert_eq!(
        members(&auction.scan("by_agent", &["0", "7"]), "bidder"),
        json!(["bo", "annie", "ann", LONG])
    );
    submit(&mut auction, json!({"assign": {"bid": "0:9", "agent": 7}})).unwrap();
    submit(&mut auction, json!({"assign": {"bid": "0:2"}})).unwrap();
    assert_eq!(
        members(&auction.scan("by_agent", &["0", "7"]), "bidder"),
        json!(["zoe", "annie", "ann", LONG])
    );
    assert_eq!(auction.scan("by_agent", &["0", ""]).len(), 0);
    auction.check_indexes().unwrap();
}

#[test]
fn a17_an_entity_outside_the_partition_of_its_index_is_a_fault() {
    let offer = |lot: &str| {
        payload::<Auction>(json!({"offer": {"bid": "3:1", "lot": lot, "price": 1, "bidder": "x"}}))
    };
    let statuses = ["3:vase", "4:vase"].map(|lot| Sandbox::<Auction>::new().submit_bytes(&offer(lot)).status);
    assert_eq!(statuses, [Status::Applied, Status::Fault]);
    agree::<Auction>(Kit::new(domains::<Auction>));
}
