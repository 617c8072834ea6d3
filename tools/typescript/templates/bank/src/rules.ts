// Accounts, holds on their money that expire, and payouts.
import { call, domain, type Id, internal, seconds, type StateOf, t, type TxOf } from "@assize/rules";

const Account = { balance: t.u64 };

const app = domain("bank", {
    entities: {
        account: { kind: 1, id: t.text(40), state: Account },
        hold: { kind: 2, id: t.text(40), state: { account: t.id("account"), amount: t.u64, until: t.time } },
        // A call to a payment provider. The operator says where `payments` is.
        payout: call({
            kind: 3,
            id: t.text(40),
            to: "payments",
            path: "/v1/payouts",
            body: { iban: t.text(34), amount: t.u64 },
            keep: { account: t.id("account") },
        }),
    },
    events: {
        open: { account: t.id("account") },
        deposit: { account: t.id("account"), amount: t.u64 },
        transfer: { from: t.id("account"), to: t.id("account"), amount: t.u64 },
        reserve: { hold: t.id("hold"), account: t.id("account"), amount: t.u64, seconds: t.u32 },
        expire: internal({ hold: t.id("hold"), account: t.id("account") }),
        withdraw: { payout: t.id("payout"), account: t.id("account"), iban: t.text(34), amount: t.u64 },
    },
    response: Account,
    reasons: ["insufficient_funds"],
});

export default app.rules(
    {
        open: (tx, { account }) => tx.create(account, { balance: 0n }),
        deposit: (tx, { account, amount }) => tx.update(account, (it) => (it.balance += amount)),
        transfer(tx, { from, to, amount }) {
            debit(tx, from, amount);
            tx.update(to, (it) => (it.balance += amount));
            return tx.get(from);
        },
        reserve(tx, { hold, account, amount, seconds: lasts }) {
            tx.create(hold, { account, amount, until: tx.now + seconds(lasts) });
            return debit(tx, account, amount);
        },
        expire(tx, { hold, account }) {
            const held = tx.remove(hold);
            return tx.update(account, (it) => (it.balance += held.amount));
        },
        withdraw(tx, { payout, account, iban, amount }) {
            tx.create(payout, { body: { iban, amount }, keep: { account } });
            return debit(tx, account, amount);
        },
    },
    {
        timers: {
            hold: (hold, { account, until }) => ({ at: until, event: { expire: { hold, account } } }),
        },
        answers: {
            payout(tx, { body, keep }, result) {
                if ("refused" in result) tx.update(keep.account, (it) => (it.balance += body.amount));
            },
        },
    },
);

function debit(tx: TxOf<typeof app>, account: Id<"account">, amount: bigint): StateOf<typeof app, "account"> {
    return tx.update(account, (it) => {
        tx.require(it.balance >= amount, "insufficient_funds");
        it.balance -= amount;
    });
}
