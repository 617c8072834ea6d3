// Each seed leaves another rest of the interpreter's region, so that this ends at every step of these statements.
import type { Probes } from "./draws.js";

export const REGION_BYTES = 512 << 10;

class Shape {
    readonly tags: string[] = [];
    #secret = 2n ** 40n;

    constructor(readonly sides: number) {}

    get secret() {
        return (this.#secret += 3n);
    }

    describe(...words: string[]) {
        return [this.sides, ...words].join();
    }
}

class Polygon extends Shape {}

class Square extends Polygon {
    constructor(readonly name = "square") {
        super(4);
    }

    override describe() {
        return `${this.name} ${super.describe("equal", "sides")}`;
    }
}

function* counted(log: string[]) {
    try {
        yield* [1, 2, 3].map((number) => ({ number }));
    } finally {
        log.push("closed");
    }
}

function classes() {
    const square = new Square();
    square.tags.push(String(square.secret), String(square.secret), square.describe());
    return [square, square instanceof Shape, "sides" in square, new Polygon(3).describe(), typeof square.describe];
}

function spreads() {
    const wide = Object.fromEntries(Array.from("abcdefghijklmnopqrs", (letter, at) => [letter, { at }]));
    const { a, c: { at } = { at: -1 }, ...rest } = wide;
    const odd = {
        2: "two",
        get late() {
            return "got";
        },
    };
    const copy: Record<string, unknown> = { first: 1, ...rest, b: a, ...odd, [`k${at}`]: null, ...(undefined as object | undefined) };
    delete copy.d;
    copy.last = { ...Object.freeze({ ...copy }), first: 2 }.first;
    return [Object.keys(copy).join(""), copy.b, copy.last, Object.values({ ...(new Shape(3) as object) }).join()];
}

function closures() {
    const counters: ((by?: bigint) => bigint)[] = [];
    for (let start = 0; start < 4; start++) {
        let count = BigInt(start) << 31n;
        counters.push((by = 1n) => (count = count * 3n - by / 2n + (count % 7n)));
    }
    return counters.flatMap((next) => [next(), next(-9n), next(2n ** 62n), next.name]).join();
}

function exceptions() {
    const log: string[] = [];
    for (const { number } of counted(log)) {
        try {
            [number].forEach((it) => {
                throw new RangeError(`at ${it}`);
            });
        } catch (error) {
            log.push((error as Error).message);
            if (number === 2) break;
        } finally {
            log.push(String(log.length));
        }
    }
    return log;
}

/** The collector of cycles runs, and must leave what the region's values hold. */
function collected() {
    const kept: { text: string; next?: unknown }[] = [];
    const holder = { kept, named: new Map<string, unknown>() };
    for (let round = 0; round < 30; round++) {
        const cycle = { bytes: new ArrayBuffer(1 << 20), self: {} };
        cycle.self = cycle;
        kept.push({ text: `round ${round}`.repeat(2) });
        Object.assign(holder, { [`field${round % 7}`]: [round] }).named.set(String(round % 3), () => round);
    }
    return [JSON.stringify(holder).slice(-200), [...holder.named.values()].map((it) => (it as () => number)())];
}

const after = (bytes: number) => () => new ArrayBuffer(REGION_BYTES - bytes).byteLength;

export default {
    classes: { count: 300, run: (seed) => [after(3000 + 32 * seed), classes] },
    spreads: { count: 400, run: (seed) => [after(3000 + 72 * seed), spreads] },
    closures: { count: 200, run: (seed) => [after(3000 + 32 * seed), closures] },
    exceptions: { count: 300, run: (seed) => [after(3000 + 40 * seed), exceptions] },
    collected: { count: 8, run: (seed) => [after(3000 + 4000 * seed), collected] },
} satisfies Probes;
