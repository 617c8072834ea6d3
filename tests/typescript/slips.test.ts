import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";

import { sandbox } from "@assize/rules/sandbox";

import { checkUpdates } from "../assize/node/updates.js";
import type slips from "./slips.js";

const open = () => sandbox<typeof slips>("test/slips.ts");

await test("z32_what_tx_throws_ends_the_event_although_it_is_caught", async () => {
    const box = await open();
    await box.submit({ open: { account: "1" } });
    const pay = (how: string, within: "nothing" | "attempt") => box.submit({ pay: { from: "1", how, within } });
    for (const [how, reason] of Object.entries({ absent: "not_found", exists: "exists", required: "closed", replaced: "other" })) {
        await assert.rejects(pay(how, "nothing"), { reason });
        assert.equal(await pay(how, "attempt"), JSON.stringify({ ok: false, reason }));
    }
    for (const how of ["misfit", "noId", "thrown", "attempted", "index"]) {
        await assert.rejects(pay(how, "nothing"), /is a fault: .*at test.slips.ts/);
        await assert.rejects(pay(how, "attempt"), /is a fault/);
    }
    assert.equal((await box.get("account", "1"))?.balance, 100n);
    await pay("sound", "nothing");
    assert.equal((await box.get("account", "1"))?.balance, 60n);
});

await test("z33_the_build_refuses_an_update_that_cannot_change_its_state", async () => {
    const idle = [
        "({ balance }) => { balance -= 1n; }",
        "({ balance, list }) => { balance--; list.push(1); }",
        "(it) => it.balance + 1n",
        "(it) => { it = { ...it, balance: 1n }; }",
        "(it) => { it = { ...it }; it.balance = 1n; }",
        "(it) => ({ ...it, balance: 1n })",
        "(it) => { let { balance } = it; balance -= 1n; }",
        "(it) => { const next = it.balance - 1n; tx.require(next > 0n, 'closed'); tx.get(it.owner); return next; }",
        "(it) => { it.list.concat(1); }",
        "function (it) { return [...it.list, 1]; }",
        "() => { other.balance = 1n; }",
        "(it) => { [other].forEach((it) => { it.balance = 1n; }); }",
        "(it) => { Object.assign({}, it, { balance: 1n }); }",
        "(it) => { credited(it); }",
        "(it) => { kept = it; }); tx.require(kept.balance > 0n, 'closed'); (kept.balance -= 1n",
        "plusOne",
    ];
    const sound = [
        "(it) => (it.balance -= 1n)",
        "(it) => { it['balance']++; }",
        "(it) => { [it.balance] = [1n]; }",
        "(it) => { ({ balance: it.balance } = other); }",
        "(it) => Object.assign(it, { balance: 1n })",
        "(it) => { credit(it); }",
        "(it) => { const same = it; same.balance = 1n; }",
        "(it) => { for (const leg of it.legs) leg.amount = 1n; }",
        "(it) => { it.legs.filter(Boolean).forEach((leg) => { leg.amount = 1n; }); }",
        "(it) => { let { balance } = it; balance -= 1n; it.balance = balance; }",
        "({ list }) => { list.push(1); }",
        "({ legs: [leg] }) => { if (leg) leg.amount = 1n; }",
        "(it) => { const get = () => { return it; }; get().balance = 1n; }",
        "(it) => { Object.assign(it, credited(it)); }",
        "(it) => { credited(it).list.push(1); }",
        "(it) => { read = it; it.balance++; }); tx.require(read.balance > 0n, 'closed'",
        "(it) => { copy = it; it.balance++; }); copy.balance = 0n; tx.create(id, copy",
        "credit",
    ];
    const head = `import { domain, type Id, t, type TxOf, type Value } from "@assize/rules";
        const State = { balance: t.u64, owner: t.id("account"), list: t.list(t.u8, 4), legs: t.list({ amount: t.u64 }, 2) };
        const app = domain("x", { entities: { account: { kind: 1, id: t.u64, state: State } }, events: {}, reasons: ["closed"] });
        declare const tx: TxOf<typeof app>, id: Id<"account">, other: Value<typeof State>;
        declare let kept: typeof other, read: typeof other, copy: typeof other;
        function credit(it: Value<typeof State>) { it.balance++; }
        function credited(it: Value<typeof State>) { return { ...it, balance: it.balance + 1n }; }
        ({ update: (key: string, next: (count: number) => number) => next }).update("no tx", (count) => count + 1);`.split("\n");
    const calls = [...sound, ...idle].map((change) => `tx.update(id, ${change});`);
    writeFileSync(".assize/updates.ts", [...head, ...calls].join("\n") + " const plusOne = (it: typeof other) => it.balance + 1n;");
    const named = (error: Error) => {
        const lines = Array.from(error.message.matchAll(/^.assize.updates.ts:(\d+): /gm), ([, line]) => Number(line) - head.length - 1);
        assert.deepEqual(lines.map((line) => [...sound, ...idle][line]), idle);
        return true;
    };
    assert.throws(() => checkUpdates([".assize/updates.ts"]), named);

    const template = readFileSync("src/rules.ts", "utf8");
    writeFileSync(".assize/idle.ts", template.replace("(it.balance += held.amount)", "it.balance + held.amount"));
    await assert.rejects(sandbox(".assize/idle.ts"), /idle.ts:\d+: this function of `update` cannot change its state/);
});

await test("z34_rules_have_a_calendar_and_the_time_of_their_event", async () => {
    const page = readFileSync(`${process.env.ASSIZE_DOCS ?? ""}/reference/typescript.md`, "utf8");
    for (const [, block = ""] of page.matchAll(/^```ts\n(.*?)^```$/gms)) {
        assert.ok(block.split("\n\n").every((part) => readFileSync("test/slips.ts", "utf8").includes(part)), block);
    }
    const box = await open();
    assert.equal(await box.submit({ subscribe: { plan: "1", monthly: true } }), "2027-01-15T08:00:00.000Z 1800000000000 0");
    await box.submit({ subscribe: { plan: "2", monthly: false } });
    const billed = async (plan: string) => (await box.get("plan", plan))?.billed.map((time) => time.slice(5, 16));
    await box.passSeconds(73 * 86_400);
    assert.deepEqual(await billed("1"), ["01-31T00:00", "02-28T00:00"]);
    assert.deepEqual(await billed("2"), ["03-26T01:30", "03-27T01:30", "03-28T01:30", "03-29T00:30"]);
    const tell = (clock: string) => box.submit({ tell: { plan: "1", clock } });
    assert.equal(await tell("2027-10-31T02:30"), "2027-10-31T00:30:00.000Z");
    assert.equal(await tell("2027-10-31T03:00"), "2027-10-31T02:00:00.000Z");
    assert.equal(await tell("1979-07-01T12:00"), "1979-07-01T11:00:00.000Z");
    await assert.rejects(tell("2100-06-01"), /known from 1970 to 2099/);
    await assert.rejects(tell("soon"), /this date is invalid/);
    await box.submit({ wind: { clock: "1" } });
    await assert.rejects(box.passSeconds(1), /only an event has a time/);
});
