//! Rejections with a response, and the notes that they keep (A16).

use assize_kit::{Kit, Sandbox, Status};
use assize_typed::*;
use serde_json::{Value, json};

use crate::reach::{agree, domains};
use crate::{payload, submit};

#[derive(Entity)]
#[entity(kind = 1, id = (branch: u8, number: u8), partition = branch)]
#[index(by_tries, equal(branch), order(wrong_tries))]
pub(crate) struct Card {
    balance: u32,
    wrong_tries: u8,
}

#[derive(Data)]
#[reach(kib = 1)]
pub(crate) enum Cards {
    Load {
        card: Id<Card>,
        amount: u16,
    },
    /// The right PIN is 0. Any other says what the note does.
    Pay {
        card: Id<Card>,
        to: Id<Card>,
        pin: u8,
    },
}

#[derive(Reason)]
pub(crate) enum Refusal {
    WrongPin,
    Empty,
}

const COUNTS: u8 = 1;
const GIVES_UP: u8 = 2;
const PANICS: u8 = 3;
const WRITES_TOO_MUCH: u8 = 4;
const IS_SWALLOWED: u8 = 5;

impl Logic for Cards {
    const NAME: &str = "cards";
    type Response = u32;
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<u32, Refusal> {
        match self {
            Cards::Load { card, amount } => {
                if tx.find(card).is_none() {
                    tx.create(card, Card { balance: 0, wrong_tries: 0 })?;
                }
                Ok(tx.update(card, |it| it.balance += u32::from(amount))?.balance)
            }
            Cards::Pay { card, to, pin } => {
                let amount = tx.get(card)?.balance;
                tx.update(card, |it| it.balance = 0)?;
                tx.update(to, |it| it.balance += amount)?;
                let wrong = || Cards::reject_with::<u32>(tx, Refusal::WrongPin, amount);
                match pin {
                    0 => require(amount > 0, Refusal::Empty).map(|()| amount),
                    IS_SWALLOWED => wrong().or_else(|_| reject(Refusal::Empty)),
                    _ => wrong(),
                }
            }
        }
    }

    fn keep_note(self, tx: &mut Tx, why: Rejection<Refusal>, _: u32) -> Result<(), Refusal> {
        let Cards::Pay { card, to, pin } = self else { unreachable!("only a payment has a note") };
        assert!(why.is(Refusal::WrongPin));
        for card in [card, to] {
            tx.update(card, |it| it.wrong_tries = it.wrong_tries.saturating_add(1))?;
        }
        assert!(pin != PANICS, "a note that panics");
        for number in (100..200).filter(|_| pin == WRITES_TOO_MUCH) {
            tx.create(Card::id(card.key().0, number), Card { balance: 0, wrong_tries: 0 })?;
        }
        require(pin != GIVES_UP, Refusal::Empty)
    }
}

pub(crate) fn load(card: &str, amount: u16) -> Value {
    json!({"load": {"card": card, "amount": amount}})
}

pub(crate) fn pay(card: &str, to: &str, pin: u8) -> Value {
    json!({"pay": {"card": card, "to": to, "pin": pin}})
}

/// Card 1 has 70, and card 2 has nothing.
fn two_cards() -> Sandbox<Cards> {
    let mut cards = Sandbox::new();
    submit(&mut cards, load("1:1", 70)).unwrap();
    submit(&mut cards, load("1:2", 0)).unwrap();
    cards
}

fn figures(cards: &Sandbox<Cards>) -> Value {
    ["card:1:1", "card:1:2"]
        .map(|card| json!([cards.get(card)["balance"], cards.get(card)["wrong_tries"]]))
        .into()
}

#[test]
fn a16_a_rejection_undoes_its_event_and_keeps_its_note() {
    let mut cards = two_cards();
    assert_eq!(submit(&mut cards, pay("1:1", "1:2", COUNTS)), Err("wrong_pin"));
    assert_eq!(cards.last_response(), 70);
    assert_eq!(figures(&cards), json!([[70, 1], [0, 1]]));
    cards.check_indexes().unwrap();
}

#[test]
fn a16_a_note_sees_nothing_of_its_transaction() {
    let mut cards = two_cards();
    let events = [load("1:1", 5), load("1:3", 9), pay("1:1", "1:2", COUNTS), load("1:2", 1)];
    assert_eq!(cards.submit_all(&events.map(|event| event.to_string())), Err((2, "wrong_pin")));
    assert_eq!(cards.last_response(), 75);
    assert_eq!(figures(&cards), json!([[70, 1], [0, 1]]));
    assert!(cards.get("card:1:3").is_null());
    cards.check_indexes().unwrap();
}

#[test]
fn a16_a_note_that_fails_leaves_nothing() {
    let mut cards = two_cards();
    assert_eq!(submit(&mut cards, pay("1:1", "1:2", GIVES_UP)), Err("wrong_pin"));
    assert_eq!(cards.last_response(), 70);
    assert_eq!(submit(&mut cards, pay("1:1", "1:2", WRITES_TOO_MUCH)), Err("too_much"));
    let fault = cards.submit_bytes(&payload::<Cards>(pay("1:1", "1:2", PANICS)));
    assert_eq!((fault.status, fault.response.len()), (Status::Fault, 0));
    assert_eq!(figures(&cards), json!([[70, 0], [0, 0]]));
}

#[test]
fn a16_a_rejection_that_the_rules_drop_has_neither_response_nor_note() {
    let mut cards = two_cards();
    assert_eq!(submit(&mut cards, pay("1:1", "1:2", IS_SWALLOWED)), Err("empty"));
    assert!(cards.last_response().is_null());
    assert_eq!(figures(&cards), json!([[70, 0], [0, 0]]));
}

#[test]
fn notes_come_to_the_same_on_any_number_of_shards() {
    agree::<Cards>(Kit::new(domains::<Cards>));
}
