// Carries out `engine/docs/coding/typescript.md`: each block of commands, and each diff.
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { test } from "node:test";

const PROJECT = "../guide/bank";
const RULES = `${PROJECT}/src/rules.ts`;

/** Below the ports that the system gives to connections. */
async function freePort(port = 22900): Promise<string> {
    const server = createServer().listen(port, "127.0.0.1");
    try {
        await once(server, "listening");
    } catch {
        return freePort(port + 1);
    }
    await once(server.close(), "close");
    return String(port);
}

const port = await freePort();

class Dev {
    private said = "";
    private readonly news = new EventEmitter();
    private readonly process;

    constructor(signal: AbortSignal, ...options: string[]) {
        this.process = spawn("assize", ["dev", "--http", port, ...options], { cwd: PROJECT });
        signal.addEventListener("abort", () => this.process.kill());
        for (const output of [this.process.stdout, this.process.stderr]) {
            output.on("data", (bytes) => this.news.emit("said", (this.said += String(bytes))));
        }
        this.process.on("close", () => this.news.emit("said"));
    }

    /** Waits for these words behind the last ones that were awaited. */
    async says(words: RegExp) {
        let found;
        while (!(found = words.exec(this.said))) {
            assert.equal(this.process.exitCode ?? this.process.signalCode, null, this.said);
            await once(this.news, "said", { signal: AbortSignal.timeout(300_000) }).catch(() => assert.fail(this.said));
        }
        this.said = this.said.slice(found.index + found[0].length);
    }

    async interrupt() {
        this.process.kill("SIGINT");
        await once(this.process, "close");
    }
}

function save(changes: [string, string][]) {
    let text = readFileSync(RULES, "utf8");
    for (const [before, after] of changes) {
        assert.equal(text.split(before).length, 2, before);
        text = text.replace(before, after);
    }
    writeFileSync(`${PROJECT}/saved`, text);
    renameSync(`${PROJECT}/saved`, RULES);
}

const side = (hunk: string, other: string) => hunk.replace(new RegExp(`^\\${other}.*\n`, "gm"), "").replace(/^./gm, "");
const pattern = (shown: string) => new RegExp(shown.replace(/[^\w\s]/g, "\\$&").replaceAll("\\.\\.\\.", ".*"));
const shell = (script: string, cwd = PROJECT) => execFileSync("bash", ["-ec", script], { cwd, encoding: "utf8" });

await test("z20_the_guide_leads_from_new_to_publish", async ({ signal }) => {
    const page = readFileSync(`${process.env.ASSIZE_DOCS ?? ""}/coding/typescript.md`, "utf8").replaceAll("7600", port);
    const functions = page.match(/^\w+\(\) \{.*\n/gm)?.join("") ?? "";
    mkdirSync("../guide");
    let dev: Dev | undefined;
    let printed = "";
    for (const [, language, block = ""] of page.matchAll(/^```(\w+)\n(.*?)^```$/gms)) {
        if (block.startsWith("assize new")) {
            shell(block, "../guide");
        } else if (block.startsWith("assize dev")) {
            dev = new Dev(signal);
            await dev.says(/version 1 of bank is in force.*\nServing/);
        } else if (block.startsWith("npm test")) {
            // This test runs under that command, beside the template's own.
        } else if (language === "sh") {
            printed = shell(functions + block);
        } else if (language === "diff") {
            save(block.split("@@\n").map((hunk) => [side(hunk, "+"), side(hunk, "-")]));
            await dev?.says(/is in force/);
        } else if (language === "text") {
            assert.match(printed, pattern(block));
        } else {
            assert.ok(shell("cat src/rules.ts test/rules.test.ts").includes(block), block);
        }
    }
    assert.ok(dev);
    await dev.says(/fault: .*let the client draw/);
    save([["at: until", "at: until / 0n"]]);
    await dev.says(/is in force/);
    shell(`${functions} send taxi '{"reserve": {"hold": "taxi", "account": "alice", "amount": 1, "seconds": 1}}'`);
    await dev.says(/fault: a timer has failed: RangeError.*, at src.rules.ts:58/);
    save([["const Account", "no script"]]);
    await dev.says(/src.rules.ts:4:.*\n.*the build has failed/);
    const second = spawnSync("assize", ["dev", "--reset", "--http", port], { cwd: PROJECT, encoding: "utf8" });
    assert.match(second.stderr, /another `assize dev` runs/);

    const alice = () => shell(`assizectl get bank account:alice --http 127.0.0.1:${port} 2>&1 || true`);
    await dev.interrupt();
    dev = new Dev(signal, "--forward", "36000d");
    await dev.says(/The clock is 36000d ahead.*Serving/s);
    shell(`${functions} send later '{"deposit": {"account": "alice", "amount": 1}}'`);
    const status = (await (await fetch(`http://127.0.0.1:${port}/v1/status`)).json()) as { stream_time: string };
    assert.ok(Date.parse(status.stream_time) > Date.now() + 35_999 * 86_400_000, status.stream_time);
    for (const options of [[], ["--reset"]]) {
        await dev.interrupt();
        dev = new Dev(signal, ...options);
        await dev.says(/Serving/);
        assert.equal(alice().includes("balance"), options.length === 0, alice());
    }
    await dev.interrupt();
});
