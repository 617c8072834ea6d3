// The queries: a balance at any time, and a period's statement.
import type { Id, Value } from "@assize/rules";

import { type Answer, app, type Figures, type Period, type Tx } from "./schema.js";

const HIGHEST = 2n ** 64n - 1n;

const BEFORE_FIRST_LINE = { debits: 0n, credits: 0n, pending_debits: 0n, pending_credits: 0n, balance: 0n, lines: 0n, last: null };

/** After all lines of that time. Without a time, after the last one. */
export function figuresAt(tx: Tx, account: Id<"account">, at: bigint | null): Value<typeof Figures> {
    const [id] = tx.scan("line", "statement", { account }, { through: { at: at ?? HIGHEST, number: HIGHEST }, reverse: true });
    if (!id) {
        // An unknown account is an error, and not an empty one.
        tx.get(account);
        return BEFORE_FIRST_LINE;
    }
    const { debits, credits, pending_debits, pending_credits, balance, transfer } = tx.get(id);
    return { debits, credits, pending_debits, pending_credits, balance, lines: app.key(id).number, last: transfer };
}

export function statement(tx: Tx, { account, after, until }: Value<typeof Period>): Value<typeof Answer> {
    tx.require(after === null || until === null || after <= until, "empty_period");
    const closing = figuresAt(tx, account, until);
    const opening = after === null ? BEFORE_FIRST_LINE : figuresAt(tx, account, after);
    return {
        statement: {
            opening,
            closing,
            debits: closing.debits - opening.debits,
            credits: closing.credits - opening.credits,
            lines: closing.lines - opening.lines,
        },
    };
}
