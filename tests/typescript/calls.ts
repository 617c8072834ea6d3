// Rules with calls. `bench/applications/src/payouts.rs` has nearly the same in Rust.
import { call, domain, t } from "@assize/rules";

const account = t.id("account");
const payout = t.id("payout");

const app = domain("payouts", {
    entities: {
        account: { kind: 1, id: t.u64, state: { balance: t.u64, paid: t.u64, refused: t.u64, receipt: t.text(20), frozen: t.bool } },
        payout: call({
            kind: 2,
            id: t.text(40),
            to: "payments",
            path: "/v1/payouts",
            body: { iban: t.text(34), amount: t.u64 },
            keep: { account },
            reply: { id: t.text(20) },
        }),
        notice: call({ kind: 3, id: t.u64, to: "shop", body: t.text(40) }),
    },
    events: {
        open: { account, balance: t.u64 },
        withdraw: { account, payout, iban: t.text(34), amount: t.u64 },
        cancel: { account, payout },
        freeze: { account, frozen: t.bool },
        notify: { notice: t.id("notice"), text: t.text(40) },
    },
    reasons: ["insufficient_funds", "frozen"],
});

export default app.rules(
    {
        open: (tx, { account, balance }) => tx.create(account, { balance, paid: 0n, refused: 0n, receipt: "", frozen: false }),
        withdraw(tx, { account, payout, iban, amount }) {
            tx.create(payout, { body: { iban, amount }, keep: { account } });
            tx.require(tx.get(account).balance >= amount, "insufficient_funds");
            tx.update(account, (it) => (it.balance -= amount));
        },
        cancel(tx, { account, payout }) {
            const { amount } = tx.remove(payout).body;
            tx.update(account, (it) => (it.balance += amount));
        },
        freeze: (tx, { account, frozen }) => tx.update(account, (it) => (it.frozen = frozen)),
        notify: (tx, { notice, text }) => tx.create(notice, { body: text }),
    },
    {
        answers: {
            notice(tx, _, result) {
                tx.require("ok" in result, "frozen");
            },
            payout(tx, { body, keep }, result) {
                const { frozen } = tx.update(keep.account, (it) => {
                    if ("ok" in result) {
                        it.paid += 1n;
                        it.receipt = result.ok.id;
                    } else {
                        it.refused += 1n;
                        it.balance += body.amount;
                        it.receipt = `${String(result.refused.status)} ${result.refused.text}`.slice(0, 20);
                    }
                });
                tx.require(!frozen, "frozen");
            },
        },
    },
);
