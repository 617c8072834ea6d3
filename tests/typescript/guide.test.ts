// Carries out `engine/docs/coding/typescript.md`: each block of commands, and each diff.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { test } from "node:test";

import { Dev, freePort, hunks, pageAt, pattern, save } from "./pages.js";

const PROJECT = "../guide/bank";
const port = await freePort(22900);

await test("z20_the_guide_leads_from_new_to_publish", async ({ signal }) => {
    const { blocks, shell } = pageAt("coding/typescript.md", port, PROJECT);
    const serve = (...options: string[]) => new Dev(signal, PROJECT, "--http", port, ...options);
    mkdirSync("../guide");
    let dev: Dev | undefined;
    let printed = "";
    for (const { language, block } of blocks) {
        if (block.startsWith("assize new")) {
            shell(block, "../guide");
        } else if (block.startsWith("assize dev")) {
            dev = serve();
            await dev.says(/version 1 of bank is in force.*\nServing/);
        } else if (block.startsWith("npm test")) {
            // This test runs under that command, beside the template's own.
        } else if (language === "sh") {
            printed = shell(block);
        } else if (language === "diff") {
            save(PROJECT, hunks(block));
            await dev?.says(/is in force/);
        } else if (language === "text") {
            assert.match(printed, pattern(block));
        } else {
            assert.ok(shell("cat src/rules.ts test/rules.test.ts").includes(block), block);
        }
    }
    assert.ok(dev);
    await dev.says(/fault: .*let the client draw/);
    save(PROJECT, [["at: until", "at: until / 0n"]]);
    await dev.says(/is in force/);
    shell(`send taxi '{"reserve": {"hold": "taxi", "account": "alice", "amount": 1, "seconds": 1}}'`);
    await dev.says(/fault: a timer has failed: RangeError.*, at src.rules.ts:58/);
    save(PROJECT, [["const Account", "no script"]]);
    await dev.says(/src.rules.ts:4:.*\n.*the build has failed/);
    const second = spawnSync("assize", ["dev", "--reset", "--http", port], { cwd: PROJECT, encoding: "utf8" });
    assert.match(second.stderr, /another `assize dev` runs/);

    const alice = () => shell(`assizectl get bank account:alice --http 127.0.0.1:${port} 2>&1 || true`);
    await dev.interrupt();
    dev = serve("--forward", "36000d");
    await dev.says(/The clock is 36000d ahead.*Serving/s);
    shell(`send later '{"deposit": {"account": "alice", "amount": 1}}'`);
    const status = (await (await fetch(`http://127.0.0.1:${port}/v1/status`)).json()) as { stream_time: string };
    assert.ok(Date.parse(status.stream_time) > Date.now() + 35_999 * 86_400_000, status.stream_time);
    for (const options of [[], ["--reset"]]) {
        await dev.interrupt();
        dev = serve(...options);
        await dev.says(/Serving/);
        assert.equal(alice().includes("balance"), options.length === 0, alice());
    }
    await dev.interrupt();
});
