import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";

import { sandbox } from "@assize/rules/sandbox";

import { REGION_BYTES } from "./probes/statements.js";
import type zoo from "./zoo.js";

const open = () => sandbox<typeof zoo>("test/zoo.ts");

type Pen = NonNullable<Awaited<ReturnType<typeof penOf>>>;
const penOf = (box: Awaited<ReturnType<typeof open>>) => box.get("pen", "7");

const UUID = "123e4567-e89b-12d3-a456-426614174000";
const HIGHEST: Pen = {
    small: [255, 127, 65535, 32767, 2 ** 32 - 1, 2 ** 31 - 1],
    large: [2n ** 64n - 1n, 2n ** 63n - 1n, 2n ** 128n - 1n, 2n ** 127n - 1n],
    price: "-12.50",
    at: "1970-01-01T00:00:01.000000000Z",
    uuid: UUID,
    label: UUID,
    text: "\u{1f993}".repeat(75),
    flags: [true, false],
    moods: ["calm", { fed: { grams: 9 } }],
    keeper: null,
    age: 3,
};

async function withPen(state = HIGHEST) {
    const box = await open();
    await box.submit({ store: { pen: "7", state } });
    return box;
}

await test("z17_each_type_comes_through_the_rules_as_it_was_sent", async () => {
    const pens: Pen[] = [
        HIGHEST,
        { ...HIGHEST, small: [0, -128, 0, -32768, 0, -(2 ** 31)], large: [0n, -(2n ** 63n), 0n, -(2n ** 127n)], label: "cash", age: null },
        { ...HIGHEST, large: [2n ** 31n, -(2n ** 31n) - 1n, 2n ** 64n, -1n], keeper: "", age: null },
    ];
    for (const pen of pens) {
        const box = await withPen(pen);
        assert.deepEqual({ keeper: null, age: null, ...(await penOf(box)), id: "7" }, { ...pen, id: "7" });
        const inside = [7, ...pen.small, ...pen.large, -1250, 1e9, UUID, 150, pen.keeper, pen.age];
        assert.equal(await box.submit({ show: { pen: "7" } }), inside.map(String).join(" "));
    }
});

await test("z18_a_mistake_is_a_fault_that_names_its_remedy_and_its_line", async () => {
    const box = await withPen();
    const before = await penOf(box);
    const source = readFileSync("test/zoo.ts", "utf8").split("\n");
    const at = (text: string) => `test/zoo.ts:${1 + source.findIndex((line) => line.includes(text))}\\b`;
    const causes = {
        throws: `SyntaxError.*, at ${at("throws:")}, from ${at("MISTAKES[how]")}`,
        compared: `no locales.*, at ${at("compared:")}`,
        formatted: "no locales",
        turkish: "no locales",
        intl: "no locales. For a time zone",
        random: `let the client draw.*, at ${at("random:")}`,
        mixed: `has no fraction.*, at ${at("mixed:")}`,
        converted: "has no fraction",
        number: `\`price\` cannot be 12.5: it takes a bigint.*, at ${at("MISTAKES[how]")}`,
        fraction: "`age` cannot be 0.5: it takes a whole number",
        wide: "from 0 to 255",
        negative: "cannot be -1n: it has 64 bits and no sign",
        above64: "64 bits and no sign",
        above127: "128 bits and a sign",
        long: "0 to 4 bytes of UTF-8, and these are 6",
        cut: "cut in two",
        full: "at most 3 items",
        variant: "one of its variants",
        promise: "remove `async`",
        nested: "has changed an entity",
        copy: `only within tx.update, at ${at("copy:")}`,
        item: "only within tx.update",
        afterwards: "only within tx.update",
        misspelt: "only its declared fields",
        returned: "does not store what its function returns",
        ids: "\u20ac pen:7 bid:0:300 guest:Zo\u00eb!",
        loop: "used up their fuel",
        recursion: "too deep",
        memory: "memory of 16 MiB",
    };
    for (const [how, cause] of Object.entries(causes)) {
        await assert.rejects(box.submit({ err: { pen: "7", how } }), new RegExp(`is a fault: .*${cause}`));
    }
    assert.deepEqual(await penOf(box), before);
});

await test("z3_each_event_finds_the_variables_as_the_build_has_left_them", async () => {
    const box = await open();
    const count = { count: { pen: "7" } };
    assert.deepEqual(await box.submitAll([count, count]), Array(2).fill("1 true 30 3 -3 -3 1"));
});

await test("z17_rules_scan_attempt_and_make_ids", async () => {
    const box = await withPen();
    await box.submitAll([5, -1, 9, 5].map((price, number) => ({ bid: { bid: `1:${number}`, price } })));
    assert.equal(await box.submit({ range: { bid: "1:0" } }), "2031 031 31 2 02");
    // Each takes 13 bytes, and 22 more of the KiB.
    assert.equal(await box.submit({ fill: { bid: "2:0" } }), '{"ok":false,"reason":"closed"} 29');
    await box.submit({ greet: { pen: "7", name: "Zo\u00eb" } });
    assert.equal((await box.get("guest", "Zo\u00eb"))?.visits, 255);
    await assert.rejects(box.submit({ greet: { pen: "7", name: "" } }), { reason: "wrong_id" });
});

await test("z37_tx_gives_the_same_wherever_the_region_ends", async () => {
    const box = await withPen();
    await box.submitAll([5, -1, 9, 5].map((price, number) => ({ bid: { bid: `1:${number}`, price } })));
    const before = await penOf(box);
    const states = [HIGHEST.large.map(String), HIGHEST.moods.toReversed(), UUID, true, true, [5, 5, -1]];
    for (let left = 0; left < 16_000; left += 24) {
        assert.equal(await box.submit({ crowd: { pen: "7", bid: "1:0", taken: REGION_BYTES - left } }), JSON.stringify([states, true]));
    }
    assert.deepEqual(await penOf(box), before);
    assert.deepEqual(await box.submitAll([1, 0, 1].map((way) => ({ branch: { pen: "7", way } }))), ["3", "9", "9"]);
});

await test("z37_a_long_event_has_its_depth_and_its_fuel_on_both_sides_of_the_regions_end", async () => {
    const box = await open();
    assert.deepEqual(await box.submitAll([0, REGION_BYTES].map((taken) => ({ churn: { pen: "7", taken } }))), ["6080", "6080"]);
});

await test("z17_timers_and_sweeps_get_each_form_of_id", async () => {
    const box = await open();
    await box.submitAll([null, "2027-01-15T08:00:05Z"].map((until, price) => ({ bid: { bid: `3:${price}`, price, until } })));
    await box.passSeconds(5);
    assert.deepEqual(await box.scan("bid", "best", [3]), [{ id: "3:0", price: 0, until: null }]);
    await box.submitAll([{ visit: { visit: "3:4:5" } }, { visit: { visit: "3:4:6" } }]);
    await box.sweep();
    assert.equal((await box.get("visit", "3:4:5"))?.fee, 5n);
    assert.equal(await box.get("visit", "3:4:6"), null);
});

await test("z18_a_wrong_declaration_fails_the_build", async () => {
    const mistakes: [string, string, RegExp][] = [
        ['t.id("hold")', 't.id("holt")', /names no entity; the domain has: account, hold, payout$/],
        ["kind: 1,", "kind: 1, partiton: 0,", /cannot have `partiton`/],
        ["open: (tx", "// open: (tx", /`open` has no rule$/],
        ["export default", "", /must end with `export default/],
        ["const Account", 'import "@assize/rules/zones/Europe/Bonn"; const Account', /`Europe.Bonn` is no time zone/],
        ["const Account", 'import { sample } from "lodash-es"; sample([1]); const Account', /at the package lodash-es, from .*wrong.*ts:4/],
        ["const Account", 'import "node:fs"; const Account', /Could not resolve "node:fs"/],
    ];
    for (const [number, [right, wrong, cause]] of mistakes.entries()) {
        writeFileSync(`.assize/wrong-${number}.ts`, readFileSync("src/rules.ts", "utf8").replace(right, wrong));
        await assert.rejects(sandbox(`.assize/wrong-${number}.ts`), cause);
    }
});

await test("z35_an_id_keeps_its_characters", async () => {
    const box = await open();
    for (const name of [UUID, UUID.toUpperCase(), UUID.replaceAll("-", ""), "cash"]) {
        assert.equal(await box.submit({ name: { guest: name, other: name } }), `${name} ${name}`);
        assert.deepEqual(await box.get("named", name), { id: name, other: name });
    }
});
