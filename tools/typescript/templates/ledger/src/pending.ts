// A reservation ends once: by a post, by a void, or when its time is over. Each end adds a line of its own.
import type { Id, Value } from "@assize/rules";

import { book, type Movement } from "./lines.js";
import { app, type Posting, type Transfer, type Tx, type Voiding } from "./schema.js";

export function timeoutOf(transfer: Id<"transfer">): Id<"timeout"> {
    return app.id("timeout", app.key(transfer));
}

export function post(tx: Tx, { transfer: id, amount: part, at, reference }: Value<typeof Posting>): "done" {
    const transfer = tx.get(id);
    const amount = part ?? transfer.amount;
    const wasPosted = transfer.pending !== null && transfer.state === "posted";
    const isRetry = amount === transfer.posted && reference === transfer.ended_by;
    tx.require(!wasPosted || isRetry, "posted_otherwise");
    requirePending(tx, transfer);
    tx.require(!isOver(tx, id), "expired");
    tx.require(amount <= transfer.amount, "exceeds_pending");
    return end(tx, { id, transfer, kind: "post", amount, at, reference }, "posted");
}

export function release(tx: Tx, { transfer: id, at, reference }: Value<typeof Voiding>): "done" {
    const transfer = tx.get(id);
    requirePending(tx, transfer);
    tx.require(!isOver(tx, id), "expired");
    return end(tx, { id, transfer, kind: "void", amount: transfer.amount, at, reference }, "voided");
}

export function expire(tx: Tx, timeout: Id<"timeout">): "done" {
    const id = app.id("transfer", app.key(timeout));
    const transfer = tx.get(id);
    requirePending(tx, transfer);
    tx.require(isOver(tx, id), "not_expired");
    return end(tx, { id, transfer, kind: "expiry", amount: transfer.amount, at: null, reference: null }, "expired");
}

/** The refusal says how the transfer has ended. */
function requirePending(tx: Tx, { state, pending }: Value<typeof Transfer>): void {
    tx.require(state !== "posted", pending === null ? "not_pending" : "already_posted");
    tx.require(state !== "voided", "already_voided");
    tx.require(state !== "expired", "expired");
    tx.require(state !== "declined", "failed_before");
}

/** The timer may be late, so the time decides. */
function isOver(tx: Tx, transfer: Id<"transfer">): boolean {
    const timeout = tx.find(timeoutOf(transfer));
    return timeout !== null && timeout.until <= tx.now;
}

function end(tx: Tx, movement: Movement, state: "posted" | "voided" | "expired"): "done" {
    book(tx, movement);
    const timeout = timeoutOf(movement.id);
    if (tx.find(timeout)) {
        tx.remove(timeout);
    }
    tx.update(movement.id, (transfer) => {
        transfer.state = state;
        transfer.ended_by = movement.reference;
        transfer.posted = state === "posted" ? movement.amount : 0n;
    });
    return "done";
}
