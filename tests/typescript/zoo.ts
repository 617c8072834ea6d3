// Every type and feature that the templates lack, and an author's usual mistakes.
import { divide, domain, type Id, query, reach, t, type TxOf, type Value } from "@assize/rules";
import { isInteger } from "lossless-json";

const Pen = {
    small: t.tuple(t.u8, t.i8, t.u16, t.i16, t.u32, t.i32),
    large: t.tuple(t.u64, t.i64, t.u128, t.i128),
    price: t.decimal(2),
    at: t.time,
    uuid: t.uuid,
    label: t.label(8),
    text: t.text(300),
    flags: t.array(t.bool, 2),
    moods: t.list(t.enum({ calm: t.unit, fed: { grams: t.u16 } }), 3),
    keeper: t.added(t.text(4)),
    age: t.added(t.u8),
};

const app = domain("zoo", {
    entities: {
        pen: { kind: 1, id: t.u64, state: Pen, compact: true },
        bid: {
            kind: 2,
            id: { market: t.u16, number: t.u32 },
            partition: "market",
            state: { price: t.i32, until: t.option(t.time) },
            indexes: { best: { equal: ["market"], order: ["-price", "number"] } },
        },
        // Its key is its whole name.
        visit: { kind: 3, id: { market: t.u16, day: t.u32, number: t.u64 }, partition: "market", compact: true, state: { fee: t.u128 } },
        named: { kind: 5, id: { name: t.verbatim(36) }, state: { other: t.verbatim(36) } },
        guest: { kind: 4, id: t.text(20), state: { visits: t.u32 } },
    },
    events: {
        store: { pen: t.id("pen"), state: Pen },
        show: { pen: t.id("pen") },
        err: { pen: t.id("pen"), how: t.text(20) },
        bid: { bid: t.id("bid"), price: t.i32, until: t.option(t.time) },
        lapse: { bid: t.id("bid") },
        range: query({ bid: t.id("bid") }),
        fill: reach({ bid: t.id("bid") }, { kib: 1 }),
        visit: { visit: t.id("visit") },
        leave: { visit: t.id("visit") },
        greet: reach({ pen: t.id("pen"), name: t.text(20) }),
        count: { pen: t.id("pen") },
        name: { guest: t.id("named"), other: t.verbatim(36) },
        crowd: reach({ pen: t.id("pen"), bid: t.id("bid"), taken: t.u32 }),
        branch: { pen: t.id("pen"), way: t.u8 },
        churn: { pen: t.id("pen"), taken: t.u32 },
    },
    response: t.option(t.text(900)),
    reasons: ["closed"],
});

function recur(depth: number): number {
    return depth === 0 ? 0 : 1 + recur(depth - 1);
}

/** QuickJS takes each of these frames over, at `delete`. */
function handedOver(depth: number, spare: { unused?: true } = {}): number {
    delete spare.unused;
    return depth === 0 ? 0 : 1 + handedOver(depth - 1);
}

const MISTAKES: Record<string, (pen: Value<typeof Pen>, tx: TxOf<typeof app>, id: Id<"pen">) => unknown> = {
    nested: (_, tx, id) => tx.remove(id),
    copy: (_, tx, id) => Object.assign(tx.get(id), { age: 1 }),
    item: (_, tx, id) => (tx.get(id).moods as string[]).push("calm"),
    misspelt: (pen) => Object.assign(pen, { aeg: 1 }),
    returned: (pen) => ({ ...pen, age: 1 }),
    ids: (_, __, id) => {
        const ids = [id, app.id("bid", { market: 0, number: 300 }), app.id("guest", "Zo\u00eb")];
        throw new Error(`\u20ac ${(ids as unknown as string[]).join(" ")}!`);
    },
    throws: () => JSON.parse("{") as unknown,
    compared: () => "a".localeCompare("B"),
    formatted: () => (1234.5).toLocaleString("en", { minimumFractionDigits: 2 }),
    turkish: () => "i".toLocaleUpperCase("tr"),
    intl: () => new Intl.DateTimeFormat(),
    random: () => Math.random(),
    mixed: (pen) => (pen.price as unknown as number) * 0.5,
    converted: (pen) => (pen.price = BigInt(12.5)),
    number: (pen) => (pen.price = 12.5 as never),
    fraction: (pen) => (pen.age = 0.5),
    wide: (pen) => (pen.age = 256),
    negative: (pen) => (pen.large[0] = -1n),
    above64: (pen) => (pen.large[0] = 2n ** 64n),
    above127: (pen) => (pen.large[3] = 2n ** 127n),
    long: (pen) => (pen.keeper = "\u00e4\u00f6\u00fc"),
    cut: (pen) => (pen.text = "\u{1f993}".slice(1)),
    full: (pen) => pen.moods.push("calm", "calm", "calm", "calm"),
    variant: (pen) => (pen.moods = ["fed" as never]),
    promise: async () => await Promise.resolve(),
    loop: () => {
        for (;;);
    },
    recursion: () => recur(-1),
    memory: () => new Uint8Array(20 << 20),
};

let calls = 0;

export default app.rules(
    {
        store: (tx, { pen, state }) => tx.create(pen, state).label,
        show(tx, { pen }) {
            const { small, large, price, at, uuid, text, keeper, age } = tx.get(pen);
            return [app.key(pen), ...small, ...large, price, at, uuid, text.length, keeper, age].map(String).join(" ");
        },
        err(tx, { pen, how }) {
            const updated = tx.update(pen, (it) => MISTAKES[how]?.(it, tx, pen));
            return how === "afterwards" ? Object.assign(updated, { text: "" }).text : null;
        },
        bid: (tx, { bid, price, until }) => String(tx.create(bid, { price, until }).price),
        lapse: (tx, { bid }) => String(tx.remove(bid).price),
        range(tx, { bid }) {
            const { market, number } = app.key(bid);
            const at = { price: tx.get(bid).price, number };
            const ranges = [{}, { from: at }, { after: at }, { before: at }, { through: at, reverse: true }];
            return ranges.map((range) => [...tx.scan("bid", "best", { market }, range)].map((id) => app.key(id).number).join("")).join(" ");
        },
        fill(tx, { bid }) {
            const tried = tx.attempt(() => {
                tx.create(bid, { price: 1, until: null });
                tx.reject("closed");
            });
            let number = 0;
            while (tx.fits("bid")) {
                tx.create(app.id("bid", { ...app.key(bid), number: number++ }), { price: 0, until: 2n ** 63n });
            }
            return `${JSON.stringify(tried)} ${number}`;
        },
        visit: (tx, { visit }) => String(tx.create(visit, { fee: app.key(visit).number }).fee),
        leave: (tx, { visit }) => String(tx.remove(visit).fee),
        greet(tx, { pen, name }) {
            const guest = app.id("guest", name);
            tx.create(guest, { visits: 0 });
            return String(tx.update(guest, (it) => (it.visits = tx.get(pen).small[0])).visits);
        },
        name: (tx, { guest, other }) => `${app.key(guest).name} ${tx.create(guest, { other }).other}`,
        crowd(tx, { pen, bid, taken }) {
            const padding = new ArrayBuffer(taken);
            const before = tx.get(pen);
            const after = tx.update(pen, (it) => {
                it.moods = [...before.moods].reverse();
                tx.attempt(() => tx.reject("closed"));
            });
            const ids = [...tx.scan("bid", "best", { market: 1 }, { after: { price: 9, number: 2 } })];
            const prices = ids.map((id) => tx.update(id, (it) => (it.until = null)).price);
            const states = [before.large, after.moods, after.label, Object.isFrozen(after.small), ids.includes(bid), prices];
            tx.update(pen, (it) => it.moods.reverse());
            return JSON.stringify([states, padding.byteLength === taken], (_, it: unknown) => (typeof it === "bigint" ? String(it) : it));
        },
        // A statement drops the result, and so does the end of this `switch`.
        branch(tx, { pen, way }) {
            const changed = () => {
                switch (way) {
                    case 0:
                        return tx.update(pen, (it) => (it.age = 9));
                    default:
                        return tx.get(pen);
                }
            };
            tx.get(pen);
            return String(changed().age);
        },
        churn(_, { taken }) {
            let sum = new ArrayBuffer(taken).byteLength - taken + handedOver(80);
            for (let turn = 0; turn < 3000; turn++) {
                sum += { list: [turn, `turn ${turn}`] }.list.length;
            }
            return String(sum);
        },
        count: () => [++calls, isInteger("12"), recur(30), divide(5n, 2n), divide(-5n, 2n), divide(5n, -2n), divide(4n, 3n)].join(" "),
    },
    {
        timers: { bid: (bid, { until }) => (until === null ? null : { at: until, event: { lapse: { bid } } }) },
        sweeps: { visit: { 2: (visit, { fee }) => (fee > 5n ? { leave: { visit } } : null) } },
    },
);
