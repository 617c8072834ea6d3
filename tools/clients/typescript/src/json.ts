// Exact numbers in both directions. JSON carries a whole number above 2^53 - 1 as a text of its digits.

import { isInteger, parse } from "lossless-json";
import type { Value } from "./types.js";

const SAFE_MAX = BigInt(Number.MAX_SAFE_INTEGER);

/**
 * Returns a copy that `JSON.stringify` can write, and throws a `RangeError` for a `number` that may have lost digits.
 * A replacer would take `JSON.stringify` off its fast path.
 */
export function exact(value: unknown): unknown {
    if (typeof value === "bigint") return isSafe(value) ? Number(value) : value.toString();
    if (typeof value === "number" && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER)) {
        throw new RangeError(`${value} is not an exact number; pass a bigint`);
    }
    if (Array.isArray(value)) return value.map(exact);
    if (!isObject(value)) return value;
    if (typeof value.toJSON === "function") return exact((value as { toJSON(): unknown }).toJSON());
    if (Symbol.iterator in value || value instanceof Promise) throw new TypeError(`JSON has no form for a ${value.constructor.name}`);
    const copy = { ...value };
    for (const member of Object.keys(copy)) copy[member] = exact(copy[member]);
    return copy;
}

/** Turns the whole numbers in freshly parsed JSON into `bigint`, in place. A text stays: it may be a name. */
export function revive(json: unknown): Value {
    if (typeof json === "number") return Number.isInteger(json) ? BigInt(json) : json;
    if (Array.isArray(json)) return json.map(revive);
    if (isObject(json)) for (const member of Object.keys(json)) json[member] = revive(json[member]);
    return (json ?? null) as Value;
}

/** Reads JSON from other languages, which write large numbers bare. `JSON.parse` would round them. */
export function parseExactly(text: string): unknown {
    return parse(text, null, (digits) => (isInteger(digits) ? BigInt(digits) : Number(digits)));
}

/** Lets `JSON.stringify` write an object that holds a `bigint`. Comparisons and loops do not see the method. */
export function printable<T>(value: T): T {
    return typeof value === "object" && value !== null && !("toJSON" in value) ? Object.defineProperty(value, "toJSON", TO_JSON) : value;
}

const TO_JSON: PropertyDescriptor = {
    value(this: object): unknown {
        return exact(Array.isArray(this) ? this : { ...this });
    },
};

/** JavaScript has no compiler that would find a misspelt name, and a key that is dropped lets an event apply twice. */
export function checkMembers(what: string, value: unknown, known: readonly string[]): void {
    if (!isObject(value)) throw new TypeError(`${what} must be an object, with the members ${known.join(", ")}`);
    for (const name of Object.keys(value)) {
        if (value[name] === undefined || known.includes(name)) continue;
        throw new TypeError(`${what} cannot have the member "${name}"; the members are ${known.join(", ")}`);
    }
}

export function isObject(value: unknown): value is Record<string, unknown> {
    return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isSafe(value: bigint): boolean {
    return -SAFE_MAX <= value && value <= SAFE_MAX;
}
