/* eslint-disable eqeqeq -- The loose comparison is one of those under test. */
import { Draws, type Probes } from "./draws.js";

const LONG = "x".repeat(600);
const NUMBERS = [0, -0, 1, -1, 7, 0.5, -1000.5, 2 ** 31, -(2 ** 31), -5e9, Number.MIN_SAFE_INTEGER, 2 ** 64, 1e21, 5e-324, -Infinity, NaN];
const BIGINTS = [0n, -5n, -500n, -5000n, 2n ** 31n, -(2n ** 31n) - 1n, -5n * 10n ** 9n, -9n * 10n ** 12n, 2n ** 64n + 1n, -(2n ** 127n)];
const OTHERS = ["", "7", "-5000", "1e3", `ref:${LONG}`, ["ref:", LONG].join(""), true, null, undefined];
const EDGES = [...NUMBERS, ...BIGINTS, ...OTHERS] as number[];

const PIECES = ["a", "B", "\u00df", "\u00e9", "e\u0301", "\u0130", "\u03a3", "\u{1f993}", "\ud83e", " ", "\u00a0", "\n", "%", "1", "."];
const DATES = [
    ...["2027-01-31", "2027-02-30", "2027-13-01", "2027-01", "2027-01-31T23:59", "2027-01-31T24:00:00Z", "2027-01-31 08:00:00"],
    ...["2027-01-31T08:00:00.123456789+05:30", "2027-01-31T08:00:00+0530", "Sun, 31 Jan 2027 08:00:00 GMT", "January 31, 2027 8:00 PM"],
    ...["01/31/2027", "31/01/2027", "31.01.2027", "2027/01/31", "", "soon", "2027-01-15 08:00 CET", "2027-01-15 08:00 PST"],
];

export default {
    operators: {
        count: EDGES.length ** 2,
        run(seed) {
            const [a, b] = [EDGES[seed % EDGES.length], EDGES[Math.floor(seed / EDGES.length)]] as [number, number];
            const shift = (typeof b === "bigint" ? (b as bigint) % 100n : b) as number;
            return [
                ...[() => a < b, () => a <= b, () => a > b, () => a >= b, () => a == b, () => a === b, () => Object.is(a, b)],
                ...[() => a + b, () => a - b, () => a * b, () => a / b, () => a % b, () => a & b, () => a | b, () => a ^ b],
                ...[() => a << shift, () => a >> shift, () => a >>> shift, () => -a, () => ~a, () => BigInt(a), () => Math.max(a, b)],
            ];
        },
    },
    numbers: {
        count: 200,
        run(seed) {
            const draws = new Draws(seed);
            const amount = (draws.below(2_000_000) - 1_000_000) / draws.of([1, 8, 100, 1000, 3e9, 1e-18]);
            const digits = draws.below(8);
            return [
                ...[() => amount, () => amount.toFixed(digits), () => amount.toPrecision(digits + 1), () => amount.toExponential(digits)],
                ...[() => Math.round(amount), () => Math.fround(amount), () => Math.sqrt(amount), () => parseFloat(`${amount}EUR`)],
                ...[() => 10 ** digits, () => BigInt.asIntN(digits * 9, BigInt(Math.trunc(amount))), () => parseInt(String(amount))],
            ];
        },
    },
    frozen: {
        count: 4,
        run(seed) {
            const items = Object.freeze(Array.from({ length: seed }, (_, at) => at)) as number[];
            return [() => ({ ...("abc".slice(seed) as unknown as object) }), () => items.sort()];
        },
    },
    sorting: {
        count: 60,
        run(seed) {
            const draws = new Draws(seed);
            const bids = Array.from({ length: seed < 50 ? seed : 90 }, (_, name) => ({ name, price: BigInt(draws.below(5)) }));
            const comparisons: ((one: bigint, other: bigint) => number)[] = [
                (one, other) => (one < other ? -1 : 1),
                (one, other) => (one > other ? 1 : -1),
                (one, other) => Number(one > other),
                (one, other) => Number(other - one),
            ];
            const compare = draws.of(comparisons);
            const names = Uint8Array.from(bids, (bid) => bid.name);
            return [
                () => bids.toSorted((one, other) => compare(one.price, other.price)).map((bid) => bid.name),
                () => names.sort((one, other) => compare(BigInt(one % 3), BigInt(other % 3))).join(),
                () => bids.map((bid) => bid.name).sort(),
            ];
        },
    },
    texts: {
        count: 200,
        run(seed) {
            const draws = new Draws(seed);
            const drawn = (most: number) => Array.from({ length: draws.below(most) }, () => draws.of(PIECES)).join("");
            const text = drawn(6);
            const other = drawn(2);
            return [
                ...[() => text.toUpperCase(), () => text.toLowerCase(), () => text.normalize(), () => text.normalize("NFKD")],
                ...[() => text.trim(), () => text.split(other), () => text.replaceAll(other, "$&$&"), () => text.padStart(9, other)],
                ...[() => text < other, () => Number(text), () => encodeURIComponent(text), () => text.match(/\p{L}+|\s/giu)],
                () => btoa(text),
                () => new TextEncoder().encode(text).join(),
                () => new TextDecoder().decode(new TextEncoder().encode(text)),
                () => structuredClone({ text, at: new Date(seed), list: [new Map([[other, 1n]]).size] }),
            ];
        },
    },
    dates: {
        count: 100,
        run(seed) {
            const draws = new Draws(seed);
            const date = new Date(Date.UTC(1900 + draws.below(300), draws.below(15), draws.below(40), draws.below(30), 0, 0, seed));
            return [
                ...[() => date.toISOString(), () => date.toUTCString(), () => date.toString(), () => date.toTimeString()],
                () => date.getDay(),
                ...[() => date.getTimezoneOffset(), () => date.setMonth(date.getMonth() + 1, 0), () => new Date(2027, seed, 31).getTime()],
                () => Date.parse(DATES[seed % DATES.length] ?? ""),
            ];
        },
    },
} satisfies Probes;
