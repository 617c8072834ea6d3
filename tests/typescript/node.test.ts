// Runs the same code in a rule and in Node.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";

import { sandbox } from "@assize/rules/sandbox";

import { type Probes, resultsOf } from "./probes/draws.js";
import type { rulesFor } from "./probes/rules.js";
import { REGION_BYTES } from "./probes/statements.js";

process.env.TZ = "UTC";

await test("z31_a_rule_computes_what_node_computes", () => compare(["language", "money", "calendars", "validation"]));

await test("z37_a_rule_computes_the_same_wherever_its_region_ends", async () => {
    assert.match(readFileSync("assize/interpreter/region.h", "utf8"), new RegExp(`REGION_BYTES = ${REGION_BYTES >> 10} << 10`));
    await compare(["statements"]);
});

async function compare(files: string[]) {
    for (const file of files) {
        const { default: probes } = (await import(`./probes/${file}.js`)) as { default: Probes };
        writeFileSync(
            `.assize/${file}.ts`,
            `import probes from "../test/probes/${file}.js";
             import { rulesFor } from "../test/probes/rules.js";
             export default rulesFor(probes);`,
        );
        const box = await sandbox<ReturnType<typeof rulesFor>>(`.assize/${file}.ts`);
        const differences: string[] = [];
        for (const [name, { count, run }] of Object.entries(probes)) {
            for (let seed = 0; seed < count; seed++) {
                const inRule = (await box.submit({ run: { probe: "1", name, seed } })).split("\n");
                for (const [step, inNode] of resultsOf(run(seed)).entries()) {
                    if (inRule[step] !== inNode) {
                        differences.push(`${name}, seed ${seed}, step ${step}: ${inRule[step] ?? "nothing"}, and in Node ${inNode}`);
                    }
                }
            }
        }
        assert.deepEqual(differences.slice(0, 20), []);
    }
}
