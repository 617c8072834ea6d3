// Double-entry books: every transfer debits one account and credits another by the same amount.
//
// This file says which function decides each event. `lines.ts` has the only one that moves money. A rule may reject its
// event after it has changed something. The engine undoes all of it then.
import { type Id, type ReasonOf, Rejection, type Value } from "@assize/rules";

import * as accounts from "./accounts.js";
import * as pending from "./pending.js";
import { usesUpId } from "./reasons.js";
import * as reports from "./reports.js";
import { type Answer, app, type Leg, type Tx } from "./schema.js";
import * as transfers from "./transfers.js";

export default app.rules(
    {
        open: accounts.open,
        transfer(tx, leg) {
            const amount = blaming(tx, leg.transfer, () => transfers.transfer(tx, leg));
            return leg.balancing ? { moved: { amount } } : "done";
        },
        chain,
        post: pending.post,
        void: pending.release,
        expire: (tx, { timeout }) => pending.expire(tx, timeout),
        balance: (tx, { account, at }) => ({ balance: reports.figuresAt(tx, account, at) }),
        statement: reports.statement,
        reverse: (tx, reversal) => blaming(tx, reversal.transfer, () => transfers.reverse(tx, reversal)),
        close: (tx, { account, if_empty }) => accounts.close(tx, account, if_empty ?? false),
        reopen: (tx, { account }) => accounts.reopen(tx, account),
        lock: (tx, { books, through }) => accounts.lock(tx, books, through),
    },
    {
        timers: { timeout: (timeout, { until }) => ({ at: until, event: { expire: { timeout } } }) },

        // The engine calls this after `fail`, once it has undone the event and its transaction. What it writes stays.
        note(tx, event, reason, answer) {
            if (answer === "done" || !("failed" in answer) || !usesUpId(reason)) {
                return;
            }
            const id = answer.failed.transfer;
            let declined;
            if ("transfer" in event) {
                declined = transfers.ofLeg(tx, event.transfer);
            } else if ("chain" in event) {
                const leg = event.chain.find((it) => it.transfer === id);
                declined = leg && transfers.ofLeg(tx, leg);
            } else if ("reverse" in event) {
                // If the undone transaction had made the original, there is nothing to note.
                const original = tx.find(event.reverse.of);
                declined = original && transfers.ofReversal(tx, event.reverse, original);
            }
            if (declined) {
                tx.create(id, { ...declined, state: "declined", reason: answer.failed.reason });
            }
        },

        // If the undo of an import lets a balancing transfer move another amount, the operator must hear of that.
        tellsEffect: (answer) => answer !== "done" && ("moved" in answer || "moved_each" in answer),
    },
);

function chain(tx: Tx, legs: Value<typeof Leg>[]): Value<typeof Answer> {
    // `exists` must say that the whole chain is booked, because a caller takes it for success.
    const booked = legs.find((leg) => transfers.isBooked(tx, leg));
    if (booked && !legs.every((leg) => transfers.isBooked(tx, leg))) {
        fail(tx, booked.transfer, "partly_booked");
    }
    const amounts = legs.map((leg) => blaming(tx, leg.transfer, () => transfers.transfer(tx, leg)));
    return legs.some((leg) => leg.balancing) ? { moved_each: { amounts } } : "done";
}

/** If these rules reject the event, its response names the transfer. */
function blaming<T>(tx: Tx, transfer: Id<"transfer">, rules: () => T): T {
    try {
        return rules();
    } catch (thrown) {
        if (thrown instanceof Rejection) {
            fail(tx, transfer, thrown.reason as ReasonOf<typeof app>);
        }
        throw thrown;
    }
}

function fail(tx: Tx, transfer: Id<"transfer">, reason: ReasonOf<typeof app>): never {
    tx.reject(reason, { failed: { transfer, reason: reason.slice(0, 24) } });
}
