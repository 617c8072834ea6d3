//! A version moves entities to a new kind, whose nested struct has a further field.

use assize_kit::Sandbox;
use assize_typed::*;
use serde_json::{Value, json};

#[derive(Entity)]
#[entity(kind = 1, id = u32, partition = 0, sweep(2, moving))]
struct Former {
    city: Text<8>,
    points: u8,
}

#[derive(Entity)]
#[entity(kind = 2, id = u32, partition = 0)]
struct Customer {
    address: Address,
    points: u8,
}

#[derive(Data)]
struct Address {
    city: Text<8>,
    country: Text<2>,
}

#[derive(Data)]
enum Shop {
    Enrol {
        customer: Id<Former>,
        points: u8,
    },
    #[since(2)]
    Move {
        from: Id<Former>,
        to: Id<Customer>,
    },
}

#[derive(Reason)]
enum Refusal {
    TooMany,
}

fn moving(from: Id<Former>, it: &Former) -> Option<Shop> {
    (it.points > 0).then(|| Shop::Move { from, to: Customer::id(from.key()) })
}

impl Logic for Shop {
    const NAME: &str = "shop";
    const VERSIONS: Versions = 1..=3;
    type Response = ();
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<(), Refusal> {
        match self {
            Shop::Enrol { customer, points } => {
                tx.create(customer, Former { city: Text::truncated("Graz"), points }).map(drop)
            }
            Shop::Move { from, to } => {
                let Former { city, points } = tx.remove(from)?;
                require(points < 100, Refusal::TooMany)?;
                tx.create(to, Customer { address: Address { city, country: Text::truncated("AT") }, points })
                    .map(drop)
            }
        }
    }
}

fn swept(points: u8) -> Sandbox<Shop> {
    let mut shop = Sandbox::new();
    shop.switch_to(1);
    for (customer, points) in [("1", 0), ("2", points)] {
        shop.submit(&json!({"enrol": {"customer": customer, "points": points}}).to_string()).unwrap();
    }
    shop.switch_to(3);
    shop
}

#[test]
fn a13_a_sweep_moves_the_entities_that_its_function_names() {
    let shop = swept(7);
    assert_eq!(shop.get("customer:2")["address"], json!({"city": "Graz", "country": "AT"}));
    assert_eq!([shop.get("former:2"), shop.get("customer:1")], [Value::Null, Value::Null]);
    assert_eq!(shop.get("former:1")["points"], 0);
}

#[test]
#[should_panic(expected = "would never end")]
fn a_sweep_whose_event_is_rejected_fails_in_the_sandbox() {
    swept(100);
}
