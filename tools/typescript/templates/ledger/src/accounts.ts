// Accounts, and the chart that counts them and locks their past. No account is ever removed.
import type { Id, Value } from "@assize/rules";

import { app, type NewAccount, type Tx } from "./schema.js";
import { countAccount } from "./totals.js";

export function open(tx: Tx, { account, currency, limit, at, reference, user_data }: Value<typeof NewAccount>): "done" {
    const known = tx.find(account);
    if (known) {
        tx.require(tx.existed(account), "repeated_id");
        const isSame =
            known.currency === currency &&
            known.limit === limit &&
            (at === null || at === known.opened) &&
            known.reference === reference &&
            known.user_data === user_data;
        tx.reject(isSame ? "exists" : "exists_with_other_fields");
    }
    tx.require(at === null || at <= tx.now, "date_in_future");
    const { books } = app.key(account);
    tx.create(account, {
        currency,
        limit,
        debits: { pending: 0n, posted: 0n },
        credits: { pending: 0n, posted: 0n },
        balance: 0n,
        opened: at ?? tx.now,
        closed: null,
        number: nextNumber(tx, books),
        lines: 0n,
        settled: at ?? 0n,
        is_live: false,
        reference,
        user_data,
    });
    countAccount(tx, books, currency);
    return "done";
}

export function close(tx: Tx, account: Id<"account">, ifEmpty: boolean): "done" {
    const { closed, debits, credits } = tx.get(account);
    tx.require(closed === null, "already_closed");
    // A reservation that is voided later would leave its money in the closed account.
    const isEmpty = debits.posted === credits.posted && debits.pending === 0n && credits.pending === 0n;
    tx.require(isEmpty || !ifEmpty, "not_empty");
    tx.update(account, (it) => (it.closed = tx.now));
    return "done";
}

export function reopen(tx: Tx, account: Id<"account">): "done" {
    tx.require(tx.get(account).closed !== null, "not_closed");
    tx.update(account, (it) => (it.closed = null));
    return "done";
}

/** A lock never goes back. It lies in the past, so a line with the engine's time always comes behind it. */
export function lock(tx: Tx, chart: Id<"chart">, through: bigint): "done" {
    tx.require(through < tx.now, "date_in_future");
    requireUnlocked(tx, chart, through);
    tx.update(chart, (it) => (it.locked = through));
    return "done";
}

export function requireUnlocked(tx: Tx, chart: Id<"chart">, at: bigint): void {
    const { locked } = tx.get(chart);
    tx.require(locked === null || at > locked, "period_locked");
}

function nextNumber(tx: Tx, books: number): number {
    const chart = app.id("chart", { books });
    if (!tx.find(chart)) {
        tx.create(chart, { accounts: 0, locked: null });
    }
    return tx.update(chart, (it) => (it.accounts += 1)).accounts;
}
