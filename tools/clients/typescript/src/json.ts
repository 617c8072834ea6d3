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

export function isObject(value: unknown): value is Record<string, unknown> {
    return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isSafe(value: bigint): boolean {
    return -SAFE_MAX <= value && value <= SAFE_MAX;
}
