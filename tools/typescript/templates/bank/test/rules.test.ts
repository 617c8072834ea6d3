import assert from "node:assert/strict";
import { test } from "node:test";

import { sandbox } from "@assize/rules/sandbox";

import type rules from "../src/rules.js";

await test("a hold keeps money until it expires", async () => {
    const box = await sandbox<typeof rules>();
    await box.submit({ open: { account: "alice" } });
    await box.submit({ deposit: { account: "alice", amount: 50n } });
    const taxi = { hold: "taxi", account: "alice", amount: 30n, seconds: 60 };
    assert.equal((await box.submit({ reserve: taxi })).balance, 20n);
    await assert.rejects(box.submit({ reserve: { ...taxi, hold: "hotel" } }), { reason: "insufficient_funds" });
    await box.passSeconds(59);
    assert.equal((await box.get("account", "alice"))?.balance, 20n);
    await box.passSeconds(1);
    assert.equal((await box.get("account", "alice"))?.balance, 50n);
    assert.equal(await box.get("hold", "taxi"), null);
});

await test("a refused payout comes back", async () => {
    const box = await sandbox<typeof rules>();
    await box.submit({ open: { account: "alice" } });
    await box.submit({ deposit: { account: "alice", amount: 50n } });
    assert.equal((await box.submit({ withdraw: { payout: "rent", account: "alice", iban: "DE02", amount: 30n } })).balance, 20n);
    assert.equal((await box.calls())[0]?.body.iban, "DE02");
    await box.answer("payout", "rent", { refused: { status: 402 } });
    assert.equal((await box.get("account", "alice"))?.balance, 50n);
});
