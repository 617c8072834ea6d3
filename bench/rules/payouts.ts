// The job of `bench/run calls`: debit an account, call a provider, and store its answer.
import { call, domain, t } from "@assize/rules";

const app = domain("payouts", {
    entities: {
        account: { kind: 1, id: t.u64, state: { balance: t.u64, paid: t.u64, receipt: t.text(40) } },
        payout: call({
            kind: 2,
            id: t.u64,
            to: "payments",
            body: { payout: t.u64, amount: t.u64 },
            keep: { account: t.id("account") },
            reply: { id: t.text(40) },
        }),
    },
    events: { pay: { account: t.id("account"), payout: t.id("payout"), amount: t.u64 } },
    reasons: ["insufficient_funds"],
});

export default app.rules(
    {
        pay(tx, { account, payout, amount }) {
            if (!tx.find(account)) tx.create(account, { balance: 1_000_000n, paid: 0n, receipt: "" });
            tx.require(tx.get(account).balance >= amount, "insufficient_funds");
            tx.update(account, (it) => (it.balance -= amount));
            tx.create(payout, { body: { payout: app.key(payout), amount }, keep: { account } });
        },
    },
    {
        answers: {
            payout(tx, { body, keep }, result) {
                if ("ok" in result) tx.update(keep.account, (it) => Object.assign(it, { paid: it.paid + 1n, receipt: result.ok.id }));
                else tx.update(keep.account, (it) => (it.balance += body.amount));
            },
        },
    },
);
