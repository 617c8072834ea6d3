//! TPC-C's population (clause 4.3), its mix of transactions (2.4 to 2.8) and its consistency conditions (3.3.2).

use std::ops::RangeInclusive;

use assize_client::Client;
use assize_typed::{Decimal, Id, List, Text, Time};
use fastrand::Rng;

use crate::terminals::{Call, ask, submit};
use crate::tpcc::{
    Address, Customer, District, Item, Line, Money, Order, Screen, Stock, Tpcc, Warehouse, Who,
};

/// The size of the company, and the dice.
pub struct Company {
    warehouses: u16,
    items: u32,
    /// Of each district, with an order each.
    customers: u32,
    dice: Rng,
}

impl Company {
    /// With so many percent of the items and customers that the specification has.
    #[must_use]
    pub fn new(warehouses: u16, percent: u32, seed: u64) -> Company {
        Company { warehouses, items: 1000 * percent, customers: 30 * percent, dice: Rng::with_seed(seed) }
    }

    /// Creates all of it.
    pub fn populate(&mut self, client: &mut Client) {
        for w in 1..=self.warehouses {
            let (name, address, tax) = self.office();
            submit(
                client,
                [Tpcc::AddWarehouse((
                    Warehouse::id(w),
                    Warehouse { name, address, tax, ytd: Decimal(30_000_000) },
                ))],
            );
            submit(client, (1..=self.items).map(|i| self.item(w, i)));
            for d in 1..=10 {
                let (name, address, tax) = self.office();
                submit(
                    client,
                    [Tpcc::AddDistrict((
                        District::id(w, d),
                        District { name, address, tax: tax.0 as u16, ytd: Decimal(3_000_000), orders: 0 },
                    ))],
                );
                submit(
                    client,
                    (1..=self.customers)
                        .map(|c| Tpcc::AddCustomer((Customer::id(w, d, c), self.customer(c)))),
                );
                let mut buyers: Vec<u32> = (1..=self.customers).collect();
                self.dice.shuffle(&mut buyers);
                let (delivered, waiting) = buyers.split_at(buyers.len() * 7 / 10);
                submit(client, delivered.iter().map(|c| self.order(Customer::id(w, d, *c), Some(1))));
                submit(client, waiting.iter().map(|c| self.order(Customer::id(w, d, *c), None)));
            }
        }
    }

    fn text<const N: usize>(&mut self, least: usize) -> Text<N> {
        Text::truncated((0..self.dice.usize(least..=N)).map(|_| self.dice.alphanumeric()).collect::<String>())
    }

    fn office(&mut self) -> (Text<10>, Address, Decimal<4>) {
        let address = Address {
            streets: [self.text(10), self.text(10)],
            city: self.text(10),
            state: self.text(2),
            zip: self.text(9),
        };
        (self.text(6), address, Decimal(self.dice.i64(0..=2000)))
    }

    fn data(&mut self) -> Text<50> {
        Text::truncated(format_args!(
            "{}{}",
            if self.chance(10) { "ORIGINAL" } else { "" },
            self.text::<50>(26)
        ))
    }

    fn item(&mut self, w: u16, i: u32) -> Tpcc {
        // Each warehouse has the same catalogue.
        let mut all = Company::new(1, 1, i.into());
        let item = Item {
            image: all.dice.u32(1..=10_000),
            name: all.text(14),
            price: Decimal(all.dice.i64(100..=10_000)),
            data: all.data(),
        };
        let (quantity, infos) = (self.dice.i16(10..=100), std::array::from_fn(|_| self.text(24)));
        Tpcc::AddItem((
            Stock::id(w, i),
            item,
            Stock { quantity, infos, ytd: 0, orders: 0, remote: 0, data: self.data() },
        ))
    }

    fn customer(&mut self, c: u32) -> Customer {
        Customer {
            first: self.text(8),
            middle: Text::truncated("OE"),
            last: if c <= self.customers / 3 { last_name(c - 1) } else { self.name() },
            address: self.office().1,
            phone: self.text(16),
            since: Time(0),
            credit: Text::truncated(if self.chance(10) { "BC" } else { "GC" }),
            limit: Decimal(5_000_000),
            discount: Decimal(self.dice.i64(0..=5000)),
            balance: Decimal(-1000),
            ytd: Decimal(1000),
            payments: 1,
            deliveries: 0,
            data: self.text(300),
        }
    }

    fn order(&mut self, customer: Id<Customer>, carrier: Option<u8>) -> Tpcc {
        let lines = (0..self.dice.u8(5..=15)).map(|_| Line {
            stock: Stock::id(customer.key().0, self.dice.u32(1..=self.items)),
            delivered: carrier.map(|_| Time(0)),
            quantity: 5,
            amount: Decimal(carrier.map_or(self.dice.i64(1..1_000_000), |_| 0)),
            info: self.text(24),
        });
        Tpcc::AddOrder((customer, carrier, list(lines)))
    }

    fn chance(&mut self, percent: u8) -> bool {
        self.dice.u8(0..100) < percent
    }

    /// NURand.
    fn skewed(&mut self, bits: u32, range: RangeInclusive<u32>) -> u32 {
        ((self.dice.u32(0..=bits) | self.dice.u32(range.clone())) + 42) % (range.end() - range.start() + 1)
            + range.start()
    }

    fn name(&mut self) -> Text<16> {
        last_name(self.skewed(255, 0..=self.customers / 3 - 1))
    }

    /// This warehouse, or in so many percent another.
    fn near(&mut self, w: u16, percent: u8) -> u16 {
        if self.warehouses > 1 && self.chance(percent) {
            (w - 1 + self.dice.u16(1..self.warehouses)) % self.warehouses + 1
        } else {
            w
        }
    }

    fn who(&mut self, w: u16, d: u8) -> Who {
        match self.chance(60) {
            true => Who::Name { district: District::id(w, d), last: self.name() },
            false => Who::Number(Customer::id(w, d, self.skewed(1023, 1..=self.customers))),
        }
    }

    /// The next transaction of the full mix.
    pub fn draw(&mut self) -> Call<Tpcc> {
        let (w, d): (u16, u8) = (self.dice.u16(1..=self.warehouses), self.dice.u8(1..=10));
        match self.dice.u8(0..100) {
            0..45 => {
                let (customer, count, fails) = (
                    Customer::id(w, d, self.skewed(1023, 1..=self.customers)),
                    self.dice.u8(5..=15),
                    self.chance(1),
                );
                let lines = list((1..=count).map(|n| {
                    let i: u32 = if fails && n == count { 0 } else { self.skewed(8191, 1..=self.items) };
                    (Stock::id(self.near(w, 1), i), self.dice.u8(1..=10))
                }));
                (if fails { Call::Rejected } else { Call::Applied })(Tpcc::NewOrder { customer, lines })
            }
            45..88 => {
                let (home, elsewhere): (u16, u8) = (self.near(w, 15), self.dice.u8(1..=10));
                let (customer, amount) = (
                    self.who(home, if home == w { d } else { elsewhere }),
                    Decimal(self.dice.i64(100..=500_000)),
                );
                Call::Applied(Tpcc::Payment { district: District::id(w, d), customer, amount })
            }
            88..92 => {
                Call::Applied(Tpcc::Delivery { warehouse: Warehouse::id(w), carrier: self.dice.u8(1..=10) })
            }
            92..96 => Call::Query(Tpcc::OrderStatus(self.who(w, d))),
            _ => {
                Call::Query(Tpcc::StockLevel { district: District::id(w, d), below: self.dice.i16(10..=20) })
            }
        }
    }

    /// Checks the conditions 1 to 4 while nothing else runs. Returns the orders and the payments since the population.
    ///
    /// # Panics
    /// When one does not hold.
    pub fn audit(&self, client: &mut Client) -> (u32, Money) {
        let (mut ordered, mut paid): (u32, Money) = Default::default();
        for w in 1..=self.warehouses {
            let districts: Vec<(Warehouse, District)> =
                (1..=10).map(|d| audit_district(client, w, d)).collect();
            assert_eq!(
                districts[0].0.ytd,
                districts.iter().map(|(_, it)| it.ytd).sum(),
                "condition 1 in warehouse {w}"
            );
            ordered += districts.iter().map(|(_, it)| it.orders - self.customers).sum::<u32>();
            paid += districts[0].0.ytd - Decimal(30_000_000);
        }
        (ordered, paid)
    }
}

fn audit_district(client: &mut Client, w: u16, d: u8) -> (Warehouse, District) {
    let (mut all, mut first): (Vec<(bool, u8, u8)>, u32) = (Vec::new(), 1);
    loop {
        let Screen::Audit((warehouse, district, orders)) = ask(client, &Tpcc::Audit(Order::id(w, d, first)))
        else {
            panic!("no audit")
        };
        all.extend(orders);
        first += 100;
        if first > district.orders + 1 {
            assert_eq!(all.len() as u32, district.orders, "condition 2 in district {w}:{d}");
            assert!(all.is_sorted_by_key(|(waits, ..)| *waits), "conditions 2 and 3 in district {w}:{d}");
            assert!(
                all.iter().all(|(_, counted, found)| counted == found),
                "condition 4 in district {w}:{d}"
            );
            return (warehouse, district);
        }
    }
}

fn list<T>(items: impl Iterator<Item = T>) -> List<T, 15> {
    let mut list: List<T, 15> = List::new();
    items.for_each(|item| assert!(list.push::<()>(item).is_ok(), "an order has 15 lines at most"));
    list
}

fn last_name(number: u32) -> Text<16> {
    const SYLLABLES: [&str; 10] =
        ["BAR", "OUGHT", "ABLE", "PRI", "PRES", "ESE", "ANTI", "CALLY", "ATION", "EING"];
    Text::truncated([100, 10, 1].map(|place| SYLLABLES[(number / place % 10) as usize]).concat())
}
