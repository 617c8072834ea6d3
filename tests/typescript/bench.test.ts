// Builds the applications of `bench/rules/` for the benchmarks.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";

import { sandbox } from "@assize/rules/sandbox";

import { bundle } from "../assize/node/bundle.js";
import { snapshot } from "../assize/node/snapshot.js";
import type bonus from "../bench/bonus.js";

await test("the rules of the benchmarks build", async () => {
    for (const name of ["orders", "metering", "bonus", "payouts"]) {
        writeFileSync(`../../modules/${name}-typescript.wasm`, await snapshot(await bundle(`bench/${name}.ts`)));
    }
    const box = await sandbox<typeof bonus>("bench/bonus.ts");
    await box.submit({ open: { account: "alice" } });
    await box.sweep();
    assert.equal((await box.get("account", "alice"))?.balance, 1n);
});
