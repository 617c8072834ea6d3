// A service rates what its subscribers use, and spends their credits first. `metering.sql` is the same in PostgreSQL.
import { domain, type Id, reach, type StateOf, t, type TxOf } from "@assize/rules";

const Meter = t.enum("requests", "storage", "traffic");
const Counters = { requests: t.u64, storage: t.u64, traffic: t.u64 };

/** Prices are in millionths of the currency. */
const Plan = {
    title: t.text(40),
    currency: t.text(3),
    weights: Counters,
    tiers: t.list({ upTo: t.option(t.u64), price: t.u64 }, 6),
};

const Subscription = {
    plan: t.id("plan"),
    company: t.text(60),
    email: t.text(60),
    region: t.text(16),
    costCentre: t.option(t.text(20)),
    status: t.enum("trial", "active", "suspended", "cancelled"),
    started: t.time,
    periodEnd: t.time,
    used: Counters,
    units: t.u64,
    charged: t.u64,
    credited: t.u64,
    budget: t.option(t.u64),
    alertPercents: t.list(t.u8, 4),
    alertsSent: t.u8,
    records: t.u64,
    lastSeen: t.option(t.time),
};

const Grant = { subscription: t.id("subscription"), priority: t.u8, expires: t.time, left: t.u64, note: t.text(40) };
const Reading = { subscription: t.id("subscription"), meter: Meter, quantity: t.u64, source: t.text(32) };
const Charge = { charged: t.u64, credited: t.u64 };

const app = domain("metering", {
    entities: {
        plan: { kind: 1, id: t.text(24), state: Plan },
        subscription: { kind: 2, id: t.text(40), state: Subscription },
        grant: { kind: 3, id: t.text(40), state: Grant, indexes: { open: { equal: ["subscription"], order: ["priority", "expires"] } } },
        usage: {
            kind: 4,
            id: t.text(40),
            history: true,
            state: { ...Reading, at: t.time, ...Charge },
            indexes: { ofSubscription: { equal: ["subscription"], order: ["at"], appends: true } },
        },
    },
    events: {
        offer: { plan: t.id("plan"), details: Plan },
        subscribe: { subscription: t.id("subscription"), details: Subscription },
        grant: { grant: t.id("grant"), details: Grant },
        record: reach({ usage: t.id("usage"), ...Reading }, { kib: 2 }),
    },
    response: t.option(Charge),
    reasons: ["not_active", "period_over"],
});

const min = (one: bigint, other: bigint): bigint => (one < other ? one : other);

class Tariff {
    constructor(private readonly plan: StateOf<typeof app, "plan">) {}

    /** What so many further units cost. */
    between(before: bigint, after: bigint): bigint {
        return this.through(after) - this.through(before);
    }

    private through(units: bigint): bigint {
        let sum = 0n;
        let from = 0n;
        for (const { upTo, price } of this.plan.tiers) {
            const until = min(upTo ?? units, units);
            sum += (until - from) * price;
            from = until;
        }
        return sum;
    }
}

class Wallet {
    constructor(
        private readonly tx: TxOf<typeof app>,
        private readonly subscription: Id<"subscription">,
    ) {}

    /** Returns what the credits have paid of the amount. */
    spend(amount: bigint): bigint {
        const { tx, subscription } = this;
        let paid = 0n;
        for (const id of tx.scan("grant", "open", { subscription })) {
            const grant = tx.get(id);
            const taken = grant.expires > tx.now ? min(grant.left, amount - paid) : 0n;
            paid += taken;
            if (taken === grant.left || grant.expires <= tx.now) {
                tx.remove(id);
            } else {
                tx.update(id, (it) => (it.left -= taken));
            }
            if (paid === amount) {
                break;
            }
        }
        return paid;
    }
}

export default app.rules({
    offer(tx, { plan, details }) {
        tx.create(plan, details);
        return null;
    },
    subscribe(tx, { subscription, details }) {
        tx.create(subscription, details);
        return null;
    },
    grant(tx, { grant, details }) {
        tx.create(grant, details);
        return null;
    },
    record(tx, { usage, ...reading }) {
        const { subscription, meter, quantity } = reading;
        const before = tx.get(subscription);
        tx.require(["trial", "active"].includes(before.status), "not_active");
        tx.require(tx.now < before.periodEnd, "period_over");
        const plan = tx.get(before.plan);
        const units = before.units + quantity * plan.weights[meter];
        const cost = new Tariff(plan).between(before.units, units);
        const credited = new Wallet(tx, subscription).spend(cost);
        const charge = { charged: cost - credited, credited };
        tx.update(subscription, (it) => {
            it.used = { ...it.used, [meter]: it.used[meter] + quantity };
            it.units = units;
            it.charged += charge.charged;
            it.credited += charge.credited;
            it.records += 1n;
            it.lastSeen = tx.now;
            const { budget } = it;
            if (budget !== null) {
                it.alertsSent = it.alertPercents.filter((percent) => it.charged * 100n >= budget * BigInt(percent)).length;
            }
        });
        tx.create(usage, { ...reading, at: tx.now, ...charge });
        return charge;
    },
});
