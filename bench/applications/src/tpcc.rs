//! The five transactions of TPC-C 5.11, each as one event or query. `bench/README.md` lists the differences.
#![allow(missing_docs, clippy::large_enum_variant, reason = "the specification describes the fields")]

use assize_typed::*;

pub type Money = Decimal<2>;

#[derive(Data, Clone, Copy)]
pub struct Address {
    pub streets: [Text<20>; 2],
    pub city: Text<20>,
    pub state: Text<2>,
    pub zip: Text<9>,
}

#[derive(Entity)]
#[entity(kind = 1, id = (w: u16), partition = w)]
pub struct Warehouse {
    pub name: Text<10>,
    pub address: Address,
    pub tax: Decimal<4>,
    pub ytd: Money,
}

#[derive(Entity)]
#[entity(kind = 2, id = (w: u16, d: u8), partition = w)]
pub struct District {
    pub name: Text<10>,
    pub address: Address,
    /// In hundredths of a percent. With a decimal this state would add a cache line to every record.
    pub tax: u16,
    pub ytd: Money,
    pub orders: u32,
}

#[derive(Entity)]
#[entity(kind = 3, id = (w: u16, d: u8, c: u32), partition = w, large)]
#[index(by_name, equal(w, d, last), order(first))]
pub struct Customer {
    pub first: Text<16>,
    pub middle: Text<2>,
    pub last: Text<16>,
    pub address: Address,
    pub phone: Text<16>,
    pub since: Time,
    pub credit: Text<2>,
    pub limit: Money,
    pub discount: Decimal<4>,
    pub balance: Money,
    pub ytd: Money,
    pub payments: u32,
    pub deliveries: u32,
    pub data: Text<500>,
}

#[derive(Entity)]
#[entity(kind = 4, id = (w: u16, d: u8, c: u32, payment: u32), partition = w, history)]
pub struct History {
    district: Id<District>,
    at: Time,
    amount: Money,
    data: Text<24>,
}

#[derive(Entity)]
#[entity(kind = 5, id = (w: u16, d: u8, o: u32), partition = w)]
#[index(by_customer, equal(w, d, c), order(o))]
pub struct Order {
    c: u32,
    at: Time,
    carrier: Option<u8>,
    lines: u8,
    is_local: bool,
}

#[derive(Entity)]
#[entity(kind = 6, id = (w: u16, d: u8, o: u32), partition = w)]
#[index(waiting, equal(w, d), order(o))]
pub struct NewOrder {}

#[derive(Entity)]
#[entity(kind = 7, id = (w: u16, d: u8, o: u32, n: u8), partition = w)]
pub struct Line {
    pub stock: Id<Stock>,
    pub delivered: Option<Time>,
    pub quantity: u8,
    pub amount: Money,
    pub info: Text<24>,
}

#[derive(Entity)]
#[entity(kind = 8, id = (w: u16, i: u32), partition = w)]
pub struct Item {
    pub image: u32,
    pub name: Text<24>,
    pub price: Money,
    pub data: Text<50>,
}

#[derive(Entity)]
#[entity(kind = 9, id = (w: u16, i: u32), partition = w, large)]
pub struct Stock {
    pub quantity: i16,
    pub infos: [Text<24>; 10],
    pub ytd: u32,
    pub orders: u32,
    pub remote: u32,
    pub data: Text<50>,
}

#[derive(Data)]
pub enum Who {
    Number(Id<Customer>),
    Name { district: Id<District>, last: Text<16> },
}

#[derive(Data)]
#[reach(History, Order, NewOrder, Line, Item)]
pub enum Tpcc {
    NewOrder {
        customer: Id<Customer>,
        lines: List<(Id<Stock>, u8), 15>,
    },
    Payment {
        district: Id<District>,
        customer: Who,
        amount: Money,
    },
    #[reach(kib = 20)]
    Delivery {
        warehouse: Id<Warehouse>,
        carrier: u8,
    },
    #[query]
    OrderStatus(Who),
    #[query]
    StockLevel {
        district: Id<District>,
        below: i16,
    },
    /// What the consistency conditions need of 100 orders from this one on.
    #[query]
    Audit(Id<Order>),
    AddWarehouse((Id<Warehouse>, Warehouse)),
    AddDistrict((Id<District>, District)),
    AddCustomer((Id<Customer>, Customer)),
    AddItem((Id<Stock>, Item, Stock)),
    AddOrder((Id<Customer>, Option<u8>, List<Line, 15>)),
}

#[derive(Data)]
pub struct Sold {
    name: Text<24>,
    left: i16,
    is_brand: bool,
    price: Money,
    amount: Money,
}

#[derive(Data)]
pub enum Screen {
    Added,
    Order {
        order: u32,
        at: Time,
        last: Text<16>,
        credit: Text<2>,
        discount: Decimal<4>,
        taxes: [Decimal<4>; 2],
        total: Money,
        lines: List<Sold, 15>,
    },
    Payment {
        at: Time,
        addresses: [Address; 2],
        customer: (Id<Customer>, Customer),
    },
    Delivery([Option<u32>; 10]),
    Status {
        name: (Text<16>, Text<2>, Text<16>),
        balance: Money,
        order: (Id<Order>, Order),
        lines: List<Line, 15>,
    },
    Low(u16),
    /// Of each order that exists: whether it waits, its count of lines, and the lines that it has.
    Audit((Warehouse, District, List<(bool, u8, u8), 100>)),
}

#[derive(Reason)]
pub enum Refusal {
    ItemNotValid,
    NoSuchCustomer,
    NoOrder,
    NoSuchDistrict,
}

impl Logic for Tpcc {
    const NAME: &str = "tpcc";
    type Response = Screen;
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<Screen, Refusal> {
        match self {
            Tpcc::NewOrder { customer, lines } => return new_order(tx, customer, &lines),
            Tpcc::Payment { district, customer, amount } => return payment(tx, district, customer, amount),
            Tpcc::Delivery { warehouse, carrier } => return delivery(tx, warehouse.key(), carrier),
            Tpcc::OrderStatus(customer) => return order_status(tx, customer),
            Tpcc::StockLevel { district, below } => return stock_level(tx, district.key(), below),
            Tpcc::Audit(first) => return audit(tx, first.key()),
            Tpcc::AddWarehouse((id, it)) => _ = tx.create(id, it)?,
            Tpcc::AddDistrict((id, it)) => _ = tx.create(id, it)?,
            Tpcc::AddCustomer((id, it)) => _ = tx.create(id, it)?,
            Tpcc::AddItem((id, item, stock)) => {
                _ = (tx.create(Item::id(id.key().0, id.key().1), item)?, tx.create(id, stock)?)
            }
            Tpcc::AddOrder((customer, carrier, lines)) => _ = enter(tx, customer, carrier, lines)?,
        }
        Ok(Screen::Added)
    }
}

fn new_order(
    tx: &mut Tx,
    buyer: Id<Customer>,
    wanted: &List<(Id<Stock>, u8), 15>,
) -> Result<Screen, Refusal> {
    let ((w, d, _), mut sold, mut lines) = (buyer.key(), List::new(), List::new());
    require((1..=10).contains(&d), Refusal::NoSuchDistrict)?;
    wanted.iter().for_each(|(stock, _)| tx.expect(Item::id(w, stock.key().1)));
    let Customer { last, credit, discount, .. } = tx.get(buyer)?;
    for &(stock, quantity) in wanted {
        let Item { name, price, data, .. } =
            tx.find(Item::id(w, stock.key().1)).ok_or(Refusal::ItemNotValid)?;
        let after = tx.update(stock, |it| {
            it.quantity -= i16::from(quantity);
            it.quantity += if it.quantity < 10 { 91 } else { 0 };
            (it.ytd, it.orders) = (it.ytd + u32::from(quantity), it.orders + 1);
            it.remote += u32::from(stock.key().0 != w);
        })?;
        let (amount, info) = (price * quantity, after.infos[usize::from(d - 1)]);
        let is_brand = data.contains("ORIGINAL") && after.data.contains("ORIGINAL");
        sold.push(Sold { name, left: after.quantity, is_brand, price, amount })?;
        lines.push(Line { stock, delivered: None, quantity, amount, info })?;
    }
    let District { orders: order, tax, .. } = enter(tx, buyer, None, lines)?;
    let taxes = [tx.get(Warehouse::id(w))?.tax, Decimal(tax.into())];
    let sum: Money = sold.iter().map(|it| it.amount).sum();
    let total = sum.times(Decimal::ONE - discount).times(Decimal::ONE + taxes[0] + taxes[1]);
    Ok(Screen::Order { order, at: tx.now(), last, credit, discount, taxes, total, lines: sold })
}

/// Gives an order the next number of its district.
fn enter(
    tx: &mut Tx,
    buyer: Id<Customer>,
    carrier: Option<u8>,
    lines: List<Line, 15>,
) -> Result<District, Refusal> {
    let (w, d, c) = buyer.key();
    let district = tx.update(District::id(w, d), |it| it.orders += 1)?;
    let (o, is_local) = (district.orders, lines.iter().all(|line| line.stock.key().0 == w));
    lines_of((w, d, o), lines.len() as u8).for_each(|line| tx.expect(line));
    tx.create(Order::id(w, d, o), Order { c, at: tx.now(), carrier, lines: lines.len() as u8, is_local })?;
    if carrier.is_none() {
        tx.create(NewOrder::id(w, d, o), NewOrder {})?;
    }
    (1..).zip(lines).try_for_each(|(n, line)| tx.create(Line::id(w, d, o, n), line).map(drop))?;
    Ok(district)
}

/// Of those with one last name, the one in the middle.
fn find(tx: &Tx, who: Who) -> Result<Id<Customer>, Refusal> {
    let ((w, d), last) = match who {
        Who::Number(customer) => return Ok(customer),
        Who::Name { district, last } => (district.key(), last),
    };
    let all: Vec<Id<Customer>> = tx.scan(Customer::by_name(w, d, last), ..).collect();
    Ok(*all.get(all.len().saturating_sub(1) / 2).ok_or(Refusal::NoSuchCustomer)?)
}

fn payment(tx: &mut Tx, district: Id<District>, who: Who, amount: Money) -> Result<Screen, Refusal> {
    let ((w, d), at) = (district.key(), tx.now());
    let warehouse = tx.update(Warehouse::id(w), |it| it.ytd += amount)?;
    let (office, id) = (tx.update(district, |it| it.ytd += amount)?, find(tx, who)?);
    let (cw, cd, c) = id.key();
    let mut customer = tx.update(id, |it| {
        (it.balance, it.ytd, it.payments) = (it.balance - amount, it.ytd + amount, it.payments + 1);
        if it.credit == "BC" {
            it.data = Text::truncated(format_args!("{c} {cd} {cw} {d} {w} {amount} {}", it.data));
        }
    })?;
    let data = Text::truncated(format_args!("{}    {}", warehouse.name, office.name));
    tx.create(History::id(cw, cd, c, customer.payments), History { district, at, amount, data })?;
    let shown: usize = if customer.credit == "BC" { 200 } else { 0 };
    customer.data = Text::truncated(format_args!("{:.shown$}", customer.data));
    Ok(Screen::Payment { at, addresses: [warehouse.address, office.address], customer: (id, customer) })
}

fn delivery(tx: &mut Tx, w: u16, carrier: u8) -> Result<Screen, Refusal> {
    let oldest = |at: usize| tx.scan(NewOrder::waiting(w, at as u8 + 1), ..).next().map(|it| it.key().2);
    let (orders, now): ([Option<u32>; 10], _) = (std::array::from_fn(oldest), Some(tx.now()));
    let due = (1..).zip(orders).filter_map(|(d, o)| Some((d, o?)));
    // Old orders lie on the disk. This loads those of all districts at once.
    for (d, o) in due.clone() {
        tx.expect(NewOrder::id(w, d, o));
        let Some(order) = tx.find(Order::id(w, d, o)) else { continue };
        tx.expect(Customer::id(w, d, order.c));
        lines_of((w, d, o), order.lines).for_each(|line| tx.expect(line));
    }
    for (d, o) in due {
        tx.remove(NewOrder::id(w, d, o))?;
        let order = tx.update(Order::id(w, d, o), |it| it.carrier = Some(carrier))?;
        let deliver = |line| Ok(tx.update(line, |it: &mut Line| it.delivered = now)?.amount);
        let sum: Money = lines_of((w, d, o), order.lines).map(deliver).sum::<Result<_, _>>()?;
        let charge = |it: &mut Customer| (it.balance, it.deliveries) = (it.balance + sum, it.deliveries + 1);
        tx.update(Customer::id(w, d, order.c), charge)?;
    }
    Ok(Screen::Delivery(orders))
}

fn lines_of((w, d, o): (u16, u8, u32), count: u8) -> impl Iterator<Item = Id<Line>> {
    (1..=count).map(move |n| Line::id(w, d, o, n))
}

fn order_status(tx: &Tx, who: Who) -> Result<Screen, Refusal> {
    let customer = find(tx, who)?;
    let (Customer { first, middle, last, balance, .. }, (w, d, c)) = (tx.get(customer)?, customer.key());
    let id = tx.scan(Order::by_customer(w, d, c), ..).next_back().ok_or(Refusal::NoOrder)?;
    let (order, mut lines) = (tx.get(id)?, List::new());
    lines_of(id.key(), order.lines).for_each(|line| tx.expect(line));
    lines_of(id.key(), order.lines).filter_map(|line| tx.find(line)).try_for_each(|it| lines.push(it))?;
    Ok(Screen::Status { name: (first, middle, last), balance, order: (id, order), lines })
}

fn stock_level(tx: &Tx, (w, d): (u16, u8), below: i16) -> Result<Screen, Refusal> {
    let last_orders = (1..=tx.get(District::id(w, d))?.orders).rev().take(20);
    last_orders.clone().for_each(|o| tx.expect(Order::id(w, d, o)));
    let lines = last_orders.filter_map(|o| Some(lines_of((w, d, o), tx.find(Order::id(w, d, o))?.lines)));
    let lines: Vec<Id<Line>> = lines.flatten().collect();
    lines.iter().for_each(|line| tx.expect(*line));
    let mut items: Vec<u32> = lines.into_iter().filter_map(|it| Some(tx.find(it)?.stock.key().1)).collect();
    items.sort_unstable();
    items.dedup();
    items.iter().for_each(|i| tx.expect(Stock::id(w, *i)));
    items.retain(|i| tx.find(Stock::id(w, *i)).is_some_and(|it| it.quantity < below));
    Ok(Screen::Low(items.len() as u16))
}

fn audit(tx: &Tx, (w, d, first): (u16, u8, u32)) -> Result<Screen, Refusal> {
    let mut orders = List::new();
    for (o, order) in (first..).take(100).filter_map(|o| Some((o, tx.find(Order::id(w, d, o))?))) {
        let lines = lines_of((w, d, o), 16).filter_map(|line| tx.find(line)).count() as u8;
        orders.push((tx.scan(NewOrder::waiting(w, d), o..=o).next().is_some(), order.lines, lines))?;
    }
    Ok(Screen::Audit((tx.get(Warehouse::id(w))?, tx.get(District::id(w, d))?, orders)))
}
