// Transfers and reversals. Each keeps its id for ever, so none is booked twice, however late a caller repeats it.
import { type Id, seconds, type Value } from "@assize/rules";

import { book, type Movement, total } from "./lines.js";
import { timeoutOf } from "./pending.js";
import { app, type Leg, type Reversal, type Transfer, type Tx } from "./schema.js";

type Stored = Value<typeof Transfer>;

/** Returns what it has moved or reserved. */
export function transfer(tx: Tx, leg: Value<typeof Leg>): bigint {
    const asked = ofLeg(tx, leg);
    // A transfer does not store its currency, so this comes first: else one in another currency could pass for a retry.
    if (leg.currency !== null) {
        tx.require((tx.find(leg.debit) ?? leg).currency === leg.currency, "other_currency");
    }
    requireNew(tx, leg.transfer, asked, leg.at);
    const { books } = app.key(leg.transfer);
    tx.require(app.key(leg.debit).books === books && app.key(leg.credit).books === books, "other_books");
    tx.require(leg.debit !== leg.credit, "same_account");
    tx.require(!leg.pending || leg.at === null, "dated_timeout");
    if (leg.balancing) {
        asked.amount = balanced(tx, leg);
    }
    record(tx, leg.transfer, asked, leg.pending === null ? "transfer" : "reservation", leg.at);
    if (leg.pending) {
        tx.create(timeoutOf(leg.transfer), { until: tx.now + seconds(leg.pending) });
    }
    return asked.amount;
}

/** As much of its amount as a balancing transfer can move. */
function balanced(tx: Tx, leg: Value<typeof Leg>): bigint {
    const debit = tx.find(leg.debit) ?? tx.reject("debit_not_found");
    const credit = tx.find(leg.credit) ?? tx.reject("credit_not_found");
    const limits = [leg.amount];
    if (leg.balancing !== "credit") limits.push(debit.credits.posted - total(debit.debits));
    if (leg.balancing !== "debit") limits.push(credit.debits.posted - total(credit.credits));
    const least = limits.reduce((one, other) => (one < other ? one : other));
    return least < 0n ? 0n : least;
}

export function reverse(tx: Tx, reversal: Value<typeof Reversal>): "done" {
    tx.require(app.key(reversal.transfer).books === app.key(reversal.of).books, "other_books");
    const original = tx.get(reversal.of);
    const asked = ofReversal(tx, reversal, original);
    requireNew(tx, reversal.transfer, asked, reversal.at);
    tx.require(original.state === "posted", "not_posted");
    tx.require(original.reversed_by === null, "already_reversed");
    tx.require(asked.amount > 0n, "nothing_to_reverse");
    tx.require(asked.amount <= original.posted, "exceeds_posted");
    record(tx, reversal.transfer, asked, "reversal", reversal.at);
    tx.update(reversal.of, (it) => (it.reversed_by = reversal.transfer));
    return "done";
}

/** It comes before the other checks, so that a retry hears the same whatever has become of the accounts. */
function requireNew(tx: Tx, id: Id<"transfer">, asked: Stored, at: bigint | null): void {
    const known = tx.find(id);
    if (known) {
        // `exists` promises that the transfer stays booked, and this rejection undoes its transaction.
        tx.require(tx.existed(id), "repeated_id");
        tx.require(known.state !== "declined", "failed_before");
        tx.reject(isAskedAgain(known, asked, at) ? "exists" : "exists_with_other_fields");
    }
}

/** Whether this leg is a retry. */
export function isBooked(tx: Tx, leg: Value<typeof Leg>): boolean {
    const known = tx.find(leg.transfer);
    return known !== null && known.state !== "declined" && isAskedAgain(known, ofLeg(tx, leg), leg.at);
}

/** Add each new field here that a caller chooses. */
const CHOSEN = ["debit", "credit", "pending", "balancing", "reverses", "reference", "user_data"] as const;

function isAskedAgain(known: Stored, asked: Stored, at: bigint | null): boolean {
    const hasAmount = (known.asked ?? known.amount) === asked.amount;
    return hasAmount && (at === null || at === known.at) && CHOSEN.every((field) => known[field] === asked[field]);
}

/** Books a new transfer, and stores it. */
function record(tx: Tx, id: Id<"transfer">, asked: Stored, kind: Movement["kind"], at: bigint | null): void {
    book(tx, { id, transfer: asked, kind, amount: asked.amount, at, reference: null });
    if (kind !== "reservation") {
        asked.state = "posted";
        asked.posted = asked.amount;
    }
    tx.create(id, asked);
}

/** The transfer that a leg asks for, before anything is decided. */
export function ofLeg(tx: Tx, leg: Value<typeof Leg>): Stored {
    return {
        debit: leg.debit,
        credit: leg.credit,
        amount: leg.amount,
        state: "pending",
        posted: 0n,
        at: leg.at ?? tx.now,
        pending: leg.pending,
        balancing: leg.balancing,
        asked: leg.balancing ? leg.amount : null,
        ended_by: null,
        reverses: null,
        reversed_by: null,
        reason: null,
        reference: leg.reference,
        user_data: leg.user_data,
    };
}

/** The same for a reversal. */
export function ofReversal(tx: Tx, reversal: Value<typeof Reversal>, original: Stored): Stored {
    const amount = reversal.amount ?? original.posted;
    const leg = { ...reversal, debit: original.credit, credit: original.debit, amount, pending: null, balancing: null, currency: null };
    return { ...ofLeg(tx, leg), reverses: reversal.of };
}
