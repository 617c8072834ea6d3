//! An order book that uses only what the manual says, beside a sorted list.

use assize_kit::Sandbox;
use assize_typed::*;
use serde_json::json;

#[derive(Entity)]
#[entity(kind = 1, id = (symbol: Text<8>), partition = symbol)]
struct Market {
    orders: u64,
}

#[derive(Entity)]
#[entity(kind = 2, id = (symbol: Text<8>, number: u64), partition = symbol)]
#[index(book, equal(symbol, buys), order(rank, number))]
struct Order {
    buys: bool,
    /// The price, and below zero for a buyer, so that the best order of each side comes first.
    rank: Decimal<2>,
    left: u8,
}

#[derive(Data)]
#[reach]
enum Exchange {
    Open { market: Id<Market> },
    Place { market: Id<Market>, buys: bool, price: Decimal<2>, quantity: u8 },
    Cancel { order: Id<Order> },
}

#[derive(Reason)]
enum Refusal {
    NoPrice,
}

impl Logic for Exchange {
    const NAME: &str = "exchange";
    type Response = List<(Id<Order>, u8), 50>;
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<Self::Response, Refusal> {
        let mut fills = List::new();
        match self {
            Exchange::Open { market } => _ = tx.create(market, Market { orders: 0 })?,
            Exchange::Cancel { order } => _ = tx.remove(order)?,
            Exchange::Place { market, buys, price, quantity: mut left } => {
                require(price > Decimal(0), Refusal::NoPrice)?;
                let number = tx.update(market, |it| it.orders += 1)?.orders;
                let rank = if buys { Decimal(0) - price } else { price };
                for other in tx.scan(Order::book(market.key(), !buys), ..=(Decimal(0) - rank, u64::MAX)) {
                    let traded = left.min(tx.get(other)?.left);
                    if traded == 0 {
                        break;
                    }
                    left -= traded;
                    fills.push((other, traded))?;
                    if tx.update(other, |it| it.left -= traded)?.left == 0 {
                        tx.remove(other)?;
                    }
                }
                if left > 0 {
                    tx.create(Order::id(market.key(), number), Order { buys, rank, left })?;
                }
            }
        }
        Ok(fills)
    }
}

#[test]
fn orders_are_filled_by_price_and_then_by_time() {
    let mut exchange = Sandbox::<Exchange>::new();
    exchange.submit(r#"{"open": {"market": "TIN"}}"#).unwrap();
    let mut resting: Vec<(i64, i64, i64)> = Vec::new();
    for number in 1..=1000i64 {
        let (buys, cents, mut left) = (number * number % 7 < 2, 100 + number * 37 % 61, 1 + number * 11 % 40);
        let price = format!("1.{:02}", cents - 100);
        let order = json!({"place": {"market": "TIN", "buys": buys, "price": price, "quantity": left}});
        let (rank, mut fills) = (if buys { -cents } else { cents }, Vec::new());
        for other in resting.iter_mut().filter(|other| (other.0 > 0) == buys && other.0 <= -rank) {
            let traded = left.min(other.2);
            (left, other.2) = (left - traded, other.2 - traded);
            fills.extend((traded > 0).then(|| json!([format!("TIN:{}", other.1), traded])));
        }
        assert_eq!(exchange.submit(&order.to_string()).unwrap(), json!(fills), "order {number}");
        resting.push((rank, number, left));
        resting.retain(|order| order.2 > 0);
        resting.sort_unstable();
        if number % 10 == 0 {
            let gone = resting.remove(resting.len() / 2).1;
            exchange.submit(&json!({"cancel": {"order": format!("TIN:{gone}")}}).to_string()).unwrap();
        }
    }
    assert!(resting.len() > 100, "the book has several pages");
    assert_eq!(
        exchange.scan("book", &["TIN", "false"]).len(),
        resting.iter().filter(|order| order.0 > 0).count()
    );
    exchange.check_indexes().unwrap();
}
