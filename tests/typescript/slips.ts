// Half a transfer within a `try`, and timers that need a calendar.
import { dateOf, domain, type Id, reach, t, timeOf, type TxOf } from "@assize/rules";
import berlin from "@assize/rules/zones/Europe/Berlin";

const app = domain("slips", {
    entities: {
        account: { kind: 1, id: t.u64, state: { balance: t.u64 } },
        plan: { kind: 2, id: t.u64, state: { monthly: t.bool, due: t.time, billed: t.list(t.time, 4) } },
        clock: { kind: 3, id: t.u64, state: { unused: t.bool } },
    },
    events: {
        open: { account: t.id("account") },
        pay: reach({ from: t.id("account"), how: t.text(20), within: t.enum("nothing", "attempt") }),
        subscribe: { plan: t.id("plan"), monthly: t.bool },
        bill: { plan: t.id("plan") },
        tell: { plan: t.id("plan"), clock: t.text(20) },
        wind: { clock: t.id("clock") },
    },
    response: t.option(t.text(80)),
    reasons: ["closed", "other"],
});

type Tx = TxOf<typeof app>;

const CREDITS: Record<string, (tx: Tx, from: Id<"account">) => unknown> = {
    absent: (tx) => tx.update(app.id("account", 2n), (it) => (it.balance += 40n)),
    exists: (tx, from) => tx.create(from, { balance: 40n }),
    required: (tx) => tx.require(false, "closed"),
    misfit: (tx) => tx.create(app.id("account", 2n), { balance: -40n }),
    noId: (tx) => tx.find("2" as never),
    thrown: (tx, from) => tx.update(from, (it) => (it.balance += BigInt("forty"))),
    attempted: (tx) => tx.attempt(() => BigInt("forty")),
    index: (tx) => tx.scan("account", "none" as never, {} as never),
    replaced(tx) {
        try {
            tx.reject("closed");
        } catch {
            tx.reject("other");
        }
    },
};

function endOfMonthAfter(time: bigint): bigint {
    const tomorrow = dateOf(time);
    tomorrow.setDate(tomorrow.getDate() + 1);
    return timeOf(Date.UTC(tomorrow.getFullYear(), tomorrow.getMonth() + 1, 0));
}

function nextNightInBerlin(time: bigint): bigint {
    const clock = berlin.clockAt(time);
    clock.setDate(clock.getDate() + 1);
    return berlin.timeAt(clock.setHours(2, 30, 0, 0));
}

const BUILT = Date.now();

export default app.rules(
    {
        open: (tx, { account }) => String(tx.create(account, { balance: 100n }).balance),
        pay(tx, { from, how, within }) {
            const pay = (): void => {
                try {
                    tx.update(from, (it) => (it.balance -= 40n));
                    CREDITS[how]?.(tx, from);
                } catch {
                    // The slip under test.
                }
            };
            if (within === "attempt") {
                return JSON.stringify(tx.attempt(pay));
            }
            pay();
            // Neither of these may hide what was caught.
            tx.attempt(() => null);
            tx.require(how === "sound", "other");
            return null;
        },
        subscribe(tx, { plan, monthly }) {
            tx.create(plan, { monthly, due: monthly ? endOfMonthAfter(tx.now) : nextNightInBerlin(tx.now), billed: [] });
            return `${new Date().toISOString()} ${Date.now()} ${BUILT}`;
        },
        bill(tx, { plan }) {
            tx.update(plan, (it) => {
                it.billed = [...it.billed.slice(-3), it.due];
                it.due = it.monthly ? endOfMonthAfter(it.due) : nextNightInBerlin(it.due);
            });
            return null;
        },
        tell: (_, { clock }) => dateOf(berlin.timeAt(new Date(clock))).toISOString(),
        wind: (tx, { clock }) => String(tx.create(clock, { unused: false }).unused),
    },
    {
        timers: {
            plan: (plan, { due }) => ({ at: due, event: { bill: { plan } } }),
            clock: (clock) => ({ at: timeOf(Date.now()), event: { wind: { clock } } }),
        },
    },
);
