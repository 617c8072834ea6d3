import assert from "node:assert/strict";
import { test } from "node:test";

import { sandbox } from "@assize/rules/sandbox";

import type rules from "../src/rules.js";

/** Alice has 100, and may spend no more. */
async function funded() {
    const box = await sandbox<typeof rules>();
    await box.submit({ open: { account: "cash", currency: "EUR", limit: "none" } });
    await box.submit({ open: { account: "alice", currency: "EUR", limit: "debits_within_credits" } });
    await box.submit({ transfer: { transfer: "in", debit: "cash", credit: "alice", amount: 100n } });
    return box;
}

const spend = (transfer: string, amount: bigint) => ({ transfer, debit: "alice", credit: "cash", amount });

await test("a declined transfer never succeeds later", async () => {
    const box = await funded();
    await assert.rejects(box.submit({ transfer: spend("rent", 150n) }), { reason: "exceeds_limit" });
    await box.submit({ transfer: { transfer: "more", debit: "cash", credit: "alice", amount: 100n } });
    await assert.rejects(box.submit({ transfer: spend("rent", 150n) }), { reason: "failed_before" });
});

await test("a reservation expires, and a balancing transfer takes what is left", async () => {
    const box = await funded();
    await box.submit({ transfer: { ...spend("taxi", 30n), pending: 60 } });
    assert.deepEqual(await box.submit({ transfer: { ...spend("rest", 500n), balancing: "debit" } }), { moved: { amount: 70n } });
    await box.passSeconds(60);
    const kinds = (await box.scan("line", "statement", ["alice"])).map((line) => line.kind);
    assert.deepEqual(kinds, ["transfer", "reservation", "transfer", "expiry"]);
    assert.equal((await box.get("account", "alice"))?.balance, 30n);
});

await test("a transaction is all or none", async () => {
    const box = await funded();
    const both = box.submitAll([{ transfer: spend("one", 60n) }, { transfer: spend("two", 60n) }]);
    await assert.rejects(both, { at: 1, response: { failed: { transfer: "two", reason: "exceeds_limit" } } });
    assert.equal((await box.get("account", "alice"))?.balance, 100n);
});
