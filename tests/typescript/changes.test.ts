// Carries out `engine/docs/coding/changes.md`.
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { test } from "node:test";

import { Dev, freePort, hunks, pageAt, pattern, save } from "./pages.js";

const PROJECT = "../changes/bank";
const port = await freePort(22950);

const skip = process.env.ASSIZE_QUICK ? "NOT RUN: it is one of the long tests" : false;

await test("z47_the_manual_takes_the_bank_through_each_kind_of_change", { skip }, async ({ signal }) => {
    const { blocks, shell } = pageAt("coding/changes.md", port, PROJECT);
    mkdirSync("../changes");
    // Nobody saves the rules of this project, so it only gives the page its replica.
    const dev = new Dev(signal, ".", "--http", port);
    process.env.DATA = resolve(".assize/data");
    let printed = "";
    for (const { language, block } of blocks) {
        if (block.startsWith("assize new")) {
            shell(block, "../changes");
            await dev.says(/Serving/);
        } else if (language === "sh") {
            printed = shell(block);
        } else if (language === "diff") {
            save(PROJECT, hunks(block));
        } else if (language === "text") {
            assert.match(printed, pattern(block.trimEnd()));
        }
    }

    // The replica knows no destination, so this call stays open.
    shell(`send out '{"withdraw": {"payout": "out", "account": "alice", "iban": "DE1", "amount": 4}}'`);
    const former = '{ body: { iban: t.text(64), amount: t.u64 }, keep: { account: t.id("account") }, reply: t.unit }';
    const migration = `from(1, ${former}, (old) => ({ ...old, body: { ...old.body, currency: "EUR" } }))`;
    save(PROJECT, [
        ["t.text(64), amount: t.u64 },", "t.text(64), amount: t.u64, currency: t.text(3) }, reply: { id: t.u32 }, layout: 2,"],
        ["        }),\n    },\n    events", `}).${migration} }, events`],
        ["body: { iban, amount }", 'body: { iban, amount, currency: "EUR" }'],
    ]);
    assert.match(shell("publish 2>&1"), /is open keeps its key/);
    const read = (name: string) => shell(`assizectl get bank ${name} --http 127.0.0.1:${port}`);
    assert.match(read("payout:out"), /"amount":4,"currency":"EUR".*"phase":/s);
    assert.match(read("account:alice"), /balance +40\n.*"overdraft":11\b/s);
    await dev.interrupt();
});
