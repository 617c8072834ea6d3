// What rules import as `@assize/rules`.
import type { KindName, Reason, Schema, State } from "./schema.js";
import type { Tx } from "./tx.js";
import type { Frozen } from "./types.js";

export { domain } from "./domain.js";
export { Rejection } from "./tx.js";
export { type Frozen, type Id, query, reach, t, type Value } from "./types.js";

/** For the signatures of your own functions, as in `TxOf<typeof bank>`. */
export type TxOf<D extends { schema: Schema }> = Tx<D["schema"]>;
export type StateOf<D extends { schema: Schema }, K extends KindName<D["schema"]>> = Frozen<State<D["schema"], K>>;
export type ReasonOf<D extends { schema: Schema }> = Reason<D["schema"]>;

/** So many whole seconds, to add to a time. */
export function seconds(count: number | bigint): bigint {
    return BigInt(count) * 1_000_000_000n;
}

/** The quotient, with a half rounded away from zero. `/` cuts the fraction off. */
export function divide(dividend: bigint, divisor: bigint): bigint {
    const half = (divisor < 0n ? -divisor : divisor) / 2n;
    return (dividend < 0n ? dividend - half : dividend + half) / divisor;
}
