// The history. Whatever moves, reserves or releases money goes through `book`, which adds a line to both accounts.
//
// No rule changes or removes a line, and an account's lines never go back in time. So the last line before some time
// has the balance at that time, and a period that has ended keeps its lines.
import type { Id, Value } from "@assize/rules";

import { requireUnlocked } from "./accounts.js";
import { type Account, app, type LineKind, type Sums, type Transfer, type Tx } from "./schema.js";
import { follow, SUM_MAX } from "./totals.js";

/** One step in the life of a transfer. */
export interface Movement {
    id: Id<"transfer">;
    transfer: Value<typeof Transfer>;
    kind: Value<typeof LineKind>;
    amount: bigint;
    /** The caller's date, if this is imported history. */
    at: bigint | null;
    /** That of a post or a void. */
    reference: string | null;
}

/** Changes both accounts and their currency's totals, and adds the two lines. */
export function book(tx: Tx, movement: Movement): void {
    const { id, transfer, kind, at } = movement;
    const { books } = app.key(id);
    const debit = tx.find(transfer.debit) ?? tx.reject("debit_not_found");
    const credit = tx.find(transfer.credit) ?? tx.reject("credit_not_found");
    // A caller's mistakes come first, because the refusals behind them use up the transfer's id.
    tx.require(debit.currency === credit.currency, "other_currency");
    if (at !== null) {
        tx.require(at <= tx.now, "date_in_future");
        tx.require(!debit.is_live && !credit.is_live, "account_is_live");
        requireUnlocked(tx, app.id("chart", { books }), at);
        tx.require(at >= debit.settled && at >= credit.settled, "date_out_of_order");
    }
    // A closed account still gets its reservations back.
    if (kind !== "void" && kind !== "expiry") {
        tx.require(debit.closed === null, "debit_closed");
        tx.require(credit.closed === null, "credit_closed");
    }
    const debitAfter = addLine(tx, books, movement, "debit");
    const creditAfter = addLine(tx, books, movement, "credit");
    tx.require(isWithinLimit(debitAfter), "exceeds_limit");
    tx.require(isWithinLimit(creditAfter), "credit_exceeds_limit");
    follow(tx, books, [debit, credit], [debitAfter, creditAfter]);
}

export function total({ pending, posted }: Value<typeof Sums>): bigint {
    return pending + posted;
}

/** What is pending counts against a limit, and never for it. */
function isWithinLimit({ limit, debits, credits }: Value<typeof Account>): boolean {
    if (limit === "debits_within_credits") return total(debits) <= credits.posted;
    if (limit === "credits_within_debits") return total(credits) <= debits.posted;
    return true;
}

/** Returns the account as the line leaves it. */
function addLine(tx: Tx, books: number, movement: Movement, side: "debit" | "credit"): Value<typeof Account> {
    const { transfer, kind, amount } = movement;
    const at = movement.at ?? tx.now;
    const account = tx.update(transfer[side], (it) => {
        const sums = side === "debit" ? it.debits : it.credits;
        move(sums, movement);
        // Both fit together, so no later post can overflow the account.
        tx.require(total(sums) <= SUM_MAX, "overflow");
        const balance = it.credits.posted - it.debits.posted;
        it.balance = BigInt.asIntN(128, balance) === balance ? balance : null;
        it.lines += 1n;
        it.settled = at;
        it.is_live ||= movement.at === null;
    });
    tx.create(app.id("line", { books, account_number: account.number, number: account.lines }), {
        account: transfer[side],
        at,
        kind,
        side,
        amount,
        transfer: movement.id,
        other: side === "debit" ? transfer.credit : transfer.debit,
        reference: movement.reference ?? transfer.reference,
        debits: account.debits.posted,
        credits: account.credits.posted,
        pending_debits: account.debits.pending,
        pending_credits: account.credits.pending,
        balance: account.balance,
    });
    return account;
}

function move(sums: Value<typeof Sums>, { kind, amount, transfer }: Movement): void {
    if (kind === "transfer" || kind === "reversal" || kind === "post") sums.posted += amount;
    if (kind === "reservation") sums.pending += amount;
    // A post of a part, too, releases the whole reservation.
    if (kind === "post" || kind === "void" || kind === "expiry") sums.pending -= transfer.amount;
}
