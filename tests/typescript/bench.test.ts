// Builds the applications of `bench/rules/` for the benchmarks.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";

import { sandbox } from "@assize/rules/sandbox";

import { bundle } from "../assize/node/bundle.js";
import { snapshot } from "../assize/node/snapshot.js";
import type bonus from "../bench/bonus.js";

await test("the rules of the benchmarks build", async () => {
    const wider = "layout(2, { balance: t.u128 }).from(1, { balance: t.u64 }, (old) => old)";
    const bank = readFileSync("src/rules.ts", "utf8");
    writeFileSync("bench/wider.ts", bank.replace("{ balance: t.u64 }", wider).replace("internal,", "internal, layout,"));
    for (const name of ["orders", "metering", "bonus", "payouts", "wider"]) {
        writeFileSync(`../../modules/${name}-typescript.wasm`, await snapshot(await bundle(`bench/${name}.ts`)));
    }
    const box = await sandbox<typeof bonus>("bench/bonus.ts");
    await box.submit({ open: { account: "alice" } });
    await box.sweep();
    assert.equal((await box.get("account", "alice"))?.balance, 1n);
});
