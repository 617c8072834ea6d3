// The running totals of each currency in each set of books: its trial balance. No query could add up all accounts.
import type { Value } from "@assize/rules";

import { type Account, app, type Totals, type Tx } from "./schema.js";

export const SUM_MAX = 2n ** 128n - 1n;

type Both = [Value<typeof Account>, Value<typeof Account>];

export function countAccount(tx: Tx, books: number, currency: string): void {
    const totals = app.id("totals", { books, currency });
    if (!tx.find(totals)) {
        tx.create(totals, { accounts: 0, debit_balances: 0n, credit_balances: 0n, pending_debits: 0n, pending_credits: 0n });
    }
    tx.update(totals, (it) => (it.accounts += 1));
}

/** The two accounts of a transfer have changed. */
export function follow(tx: Tx, books: number, before: Both, after: Both): void {
    tx.update(app.id("totals", { books, currency: before[0].currency }), (totals) => {
        before.forEach((account) => add(totals, account, -1n));
        after.forEach((account) => add(totals, account, 1n));
        // If a change of the rules ever makes or loses money, its event is a fault, and changes nothing.
        if (totals.debit_balances !== totals.credit_balances || totals.pending_debits !== totals.pending_credits) {
            throw new Error("the balances or the reservations do not sum to zero");
        }
        tx.require(totals.debit_balances <= SUM_MAX && totals.pending_debits <= SUM_MAX, "overflow");
    });
}

function add(totals: Value<typeof Totals>, { debits, credits }: Value<typeof Account>, sign: bigint): void {
    if (debits.posted > credits.posted) {
        totals.debit_balances += sign * (debits.posted - credits.posted);
    } else {
        totals.credit_balances += sign * (credits.posted - debits.posted);
    }
    totals.pending_debits += sign * debits.pending;
    totals.pending_credits += sign * credits.pending;
}
