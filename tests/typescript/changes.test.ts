// Carries out `engine/docs/coding/changes.md`.
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { test } from "node:test";

import { Dev, freePort, hunks, pageAt, pattern, save } from "./pages.js";

const PROJECT = "../changes/bank";
const port = await freePort(22950);

await test("z47_the_manual_takes_the_bank_through_each_kind_of_change", async ({ signal }) => {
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
    assert.match(shell("assizectl get bank account:alice --http 127.0.0.1:" + port), /"balance": ?44\b.*"overdraft": ?11\b/s);
    await dev.interrupt();
});
