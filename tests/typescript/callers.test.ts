import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";

import { sandbox } from "@assize/rules/sandbox";

import type callers from "./callers.js";

const open = () => sandbox<typeof callers>("test/callers.ts");

await test("s36_the_sandbox_submits_as_anybody_and_a_timer_as_nobody", async () => {
    const box = await open();
    const longest = "z".repeat(32);
    await box.as(longest).submit({ sign: { page: "1" } });
    await box.submit({ sign: { page: "2" } });
    assert.deepEqual([(await box.get("page", "1"))?.by, (await box.get("page", "2"))?.by], [longest, null]);
    await assert.rejects(box.as("guest").as("vandal").submitAll([{ sign: { page: "3" } }]), { reason: "unwelcome" });
    await assert.rejects(box.as("two words").submit({ sign: { page: "3" } }), /is no identity/);
    await box.as("guest").passSeconds(5);
    assert.deepEqual(await box.get("page", "1"), { id: "1", by: null, until: null });
});

await test("s35_no_caller_sends_an_internal_event_and_a_misplaced_mark_fails_the_build", async () => {
    const box = await open();
    const page = { page: "1" };
    for (const event of [{ fade: page }, { one: page }, { other: page }]) {
        await assert.rejects(box.submit(event), { reason: "internal" });
    }
    const source = readFileSync("test/callers.ts", "utf8");
    writeFileSync("test/misplaced.mts", source.replace("sign: page", 'sign: { page: internal(t.id("page")) }'));
    await assert.rejects(sandbox("test/misplaced.mts"), /goes around a whole event/);
});

await test("a_backfill_whose_function_fails_names_the_cause", async () => {
    const box = await open();
    await box.submit({ sign: { page: "1" } });
    await assert.rejects(box.sweep(), /function fails.*only an event has a time/s);
});

await test("i13_the_sandbox_keeps_a_fault_and_reruns_it_as_its_first_caller", async () => {
    const box = await open();
    await assert.rejects(box.as("early").submit({ sign: { page: "1" } }), /too early/);
    const [failed] = await box.failed();
    assert.deepEqual([failed?.events, failed?.by], [[{ sign: { page: "1" } }], "early"]);
    assert.match(failed?.cause ?? "", /too early/);
    await box.passSeconds(1);
    await box.rerun(0);
    assert.equal((await box.get("page", "1"))?.by, "early");
    assert.deepEqual(await box.failed(), []);
});
