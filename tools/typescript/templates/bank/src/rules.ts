// Accounts, and holds on their money that expire.
import { domain, type Id, seconds, type StateOf, t, type TxOf } from "@assize/rules";

const Account = { balance: t.u64 };

const app = domain("bank", {
    entities: {
        account: { kind: 1, id: t.text(40), state: Account },
        hold: { kind: 2, id: t.text(40), state: { account: t.id("account"), amount: t.u64, until: t.time } },
    },
    events: {
        open: { account: t.id("account") },
        deposit: { account: t.id("account"), amount: t.u64 },
        transfer: { from: t.id("account"), to: t.id("account"), amount: t.u64 },
        reserve: { hold: t.id("hold"), account: t.id("account"), amount: t.u64, seconds: t.u32 },
        release: { hold: t.id("hold"), account: t.id("account") },
    },
    response: Account,
    reasons: ["insufficient_funds", "other_account"],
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
        release(tx, { hold, account }) {
            const held = tx.remove(hold);
            tx.require(held.account === account, "other_account");
            return tx.update(account, (it) => (it.balance += held.amount));
        },
    },
    {
        timers: {
            hold: (hold, { account, until }) => ({ at: until, event: { release: { hold, account } } }),
        },
    },
);

function debit(tx: TxOf<typeof app>, account: Id<"account">, amount: bigint): StateOf<typeof app, "account"> {
    return tx.update(account, (it) => {
        tx.require(it.balance >= amount, "insufficient_funds");
        it.balance -= amount;
    });
}
