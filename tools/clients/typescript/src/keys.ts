import { randomBytes } from "node:crypto";

const KEY_DIGITS = 32;
const KEYS_DRAWN_AT_ONCE = 256;

let digits = "";
let used = 0;

/** Returns 128 bits of the system's randomness. `randomUUID` joins 20 strings for each key, which costs more. */
export function drawKey(): string {
    if (used === digits.length) {
        digits = randomBytes((KEYS_DRAWN_AT_ONCE * KEY_DIGITS) / 2).toString("hex");
        used = 0;
    }
    used += KEY_DIGITS;
    return digits.slice(used - KEY_DIGITS, used);
}
