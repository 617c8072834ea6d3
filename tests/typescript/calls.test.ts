import assert from "node:assert/strict";
import { test } from "node:test";

import { sandbox } from "@assize/rules/sandbox";

import type calls from "./calls.js";

const payout = "an id of more than 15 bytes";

async function withPayout() {
    const box = await sandbox<typeof calls>("test/calls.ts");
    await box.submit({ open: { account: "1", balance: 100n } });
    await box.submit({ withdraw: { account: "1", payout, iban: "DE1", amount: 30n } });
    return box;
}

await test("i1_a_hook_gets_the_reply_or_the_refusal", async () => {
    const box = await withPayout();
    const body = { iban: "DE1", amount: 30n };
    assert.deepEqual(await box.calls(), [{ kind: "payout", id: payout, to: "payments", path: "/v1/payouts", body }]);
    await box.answer("payout", payout, { ok: { id: "r1", more: true } });
    assert.deepEqual(await box.get("account", "1"), { id: "1", balance: 70n, paid: 1n, refused: 0n, receipt: "r1", frozen: false });
    await box.submit({ withdraw: { account: "1", payout, ...body } });
    await box.answer("payout", payout, { refused: { status: 402, text: "no" } });
    assert.deepEqual(await box.get("account", "1"), { id: "1", balance: 70n, paid: 1n, refused: 1n, receipt: "402 no", frozen: false });
    await box.submit({ notify: { notice: "1", text: "a" } });
    await box.answer("notice", "1", { ok: null });
    assert.deepEqual(await box.calls(), []);
});

await test("i6_a_rule_cancels_only_a_call_that_has_not_left", async () => {
    const cancel = { cancel: { account: "1", payout } };
    await (await withPayout()).submit(cancel);
    const box = await withPayout();
    await box.calls();
    await assert.rejects(box.submit(cancel), { reason: "call_sent" });
});

await test("a_test_hears_of_a_response_that_ends_no_call_and_of_a_hook_that_fails", async () => {
    await assert.rejects((await withPayout()).answer("payout", payout, { ok: {} }), /does not end/);
    await assert.rejects((await withPayout()).answer("payout", payout, { refused: { status: 503 } }), /does not end/);
    const box = await withPayout();
    await box.submit({ freeze: { account: "1", frozen: true } });
    await assert.rejects(box.answer("payout", payout, { ok: { id: "r" } }), /has failed.*frozen/);
    await box.submit({ freeze: { account: "1", frozen: false } });
    await box.passSeconds(1);
    assert.equal((await box.get("account", "1"))?.paid, 1n);
});
