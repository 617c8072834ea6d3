// A wholesaler takes orders on credit, and ships the lots that expire first. `orders.sql` is the same in PostgreSQL.
import { divide, domain, type Id, reach, type StateOf, t, type TxOf } from "@assize/rules";

const Address = { street: t.text(60), city: t.text(40), postcode: t.text(10), country: t.text(2) };

const Customer = {
    company: t.text(60),
    contact: t.text(40),
    email: t.text(60),
    phone: t.option(t.text(20)),
    vatNumber: t.option(t.text(16)),
    address: Address,
    tier: t.enum("standard", "silver", "gold"),
    isBlocked: t.bool,
    paymentDays: t.u16,
    creditLimit: t.u64,
    owed: t.u64,
    turnover: t.u64,
    points: t.u64,
    orders: t.u32,
    since: t.time,
    lastOrder: t.option(t.time),
};

const Product = {
    title: t.text(60),
    category: t.enum("food", "drink", "hardware"),
    price: t.u64,
    bulkFrom: t.u32,
    bulkPrice: t.u64,
    grams: t.u32,
    isListed: t.bool,
};

const Lot = { product: t.id("product"), expires: t.time, quantity: t.u32, cost: t.u64 };
const Amounts = { net: t.u64, tax: t.u64 };
const inShop = { partition: "shop" } as const;

const app = domain("orders", {
    entities: {
        customer: { kind: 1, id: { shop: t.u16, name: t.text(24) }, ...inShop, state: Customer },
        product: { kind: 2, id: { shop: t.u16, sku: t.text(16) }, ...inShop, state: Product },
        lot: {
            kind: 3,
            id: { shop: t.u16, number: t.u32 },
            ...inShop,
            state: Lot,
            indexes: { stock: { equal: ["product"], order: ["expires"] } },
        },
        order: {
            kind: 4,
            id: { shop: t.u16, reference: t.text(24) },
            ...inShop,
            history: true,
            state: {
                customer: t.id("customer"),
                at: t.time,
                shipTo: Address,
                ...Amounts,
                grams: t.u32,
                picks: t.list({ lot: t.id("lot"), quantity: t.u32 }, 16),
            },
            indexes: { ofCustomer: { equal: ["customer"], order: ["at"], appends: true } },
        },
    },
    events: {
        register: { customer: t.id("customer"), details: Customer },
        list: { product: t.id("product"), details: Product },
        receive: { lot: t.id("lot"), details: Lot },
        place: reach(
            { order: t.id("order"), customer: t.id("customer"), lines: t.list({ product: t.id("product"), quantity: t.u32 }, 8) },
            { kib: 3 },
        ),
    },
    response: t.option(Amounts),
    reasons: ["blocked", "not_listed", "out_of_stock", "over_limit"],
});

type Tx = TxOf<typeof app>;

const DISCOUNTS = { standard: 0n, silver: 3n, gold: 7n };
const TAXES = { food: 7n, drink: 19n, hardware: 19n };

class Money {
    static readonly ZERO = new Money(0n);

    constructor(readonly cents: bigint) {}

    plus(other: Money): Money {
        return new Money(this.cents + other.cents);
    }

    percent(rate: bigint): Money {
        return new Money(divide(this.cents * rate, 100n));
    }
}

class Pricing {
    constructor(private readonly customer: StateOf<typeof app, "customer">) {}

    of(product: StateOf<typeof app, "product">, quantity: number): { net: Money; tax: Money } {
        const each = quantity >= product.bulkFrom ? product.bulkPrice : product.price;
        const net = new Money(each * BigInt(quantity)).percent(100n - DISCOUNTS[this.customer.tier]);
        return { net, tax: this.isExport ? Money.ZERO : net.percent(TAXES[product.category]) };
    }

    private get isExport(): boolean {
        return this.customer.address.country !== "DE" && this.customer.vatNumber !== null;
    }
}

function pick(tx: Tx, product: Id<"product">, wanted: number): { lot: Id<"lot">; quantity: number }[] {
    const picks = [];
    let left = wanted;
    for (const lot of tx.scan("lot", "stock", { product }, { after: { expires: tx.now } })) {
        const inLot = tx.get(lot).quantity;
        const quantity = Math.min(left, inLot);
        if (quantity === inLot) {
            tx.remove(lot);
        } else {
            tx.update(lot, (it) => (it.quantity -= quantity));
        }
        picks.push({ lot, quantity });
        left -= quantity;
        if (left === 0) {
            return picks;
        }
    }
    return tx.reject("out_of_stock");
}

export default app.rules({
    register(tx, { customer, details }) {
        tx.create(customer, details);
        return null;
    },
    list(tx, { product, details }) {
        tx.create(product, details);
        return null;
    },
    receive(tx, { lot, details }) {
        tx.create(lot, details);
        return null;
    },
    place(tx, { order, customer, lines }) {
        const buyer = tx.get(customer);
        tx.require(!buyer.isBlocked, "blocked");
        const pricing = new Pricing(buyer);
        const priced = lines.map((line) => {
            const product = tx.get(line.product);
            tx.require(product.isListed, "not_listed");
            return { ...line, ...pricing.of(product, line.quantity), grams: product.grams * line.quantity };
        });
        const amounts = {
            net: priced.reduce((sum, line) => sum.plus(line.net), Money.ZERO).cents,
            tax: priced.reduce((sum, line) => sum.plus(line.tax), Money.ZERO).cents,
        };
        tx.update(customer, (it) => {
            it.owed += amounts.net + amounts.tax;
            tx.require(it.owed <= it.creditLimit, "over_limit");
            it.turnover += amounts.net;
            it.points += amounts.net / 100n;
            it.orders += 1;
            it.lastOrder = tx.now;
        });
        tx.create(order, {
            customer,
            at: tx.now,
            shipTo: { ...buyer.address },
            ...amounts,
            grams: priced.reduce((sum, line) => sum + line.grams, 0),
            picks: priced.flatMap((line) => pick(tx, line.product, line.quantity)),
        });
        return amounts;
    },
});
