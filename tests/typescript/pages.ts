// What it takes to carry out a page of the manual.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";

/** Below the ports that the system gives to connections. */
export async function freePort(port: number): Promise<string> {
    const server = createServer().listen(port, "127.0.0.1");
    try {
        await once(server, "listening");
    } catch {
        return freePort(port + 1);
    }
    await once(server.close(), "close");
    return String(port);
}

export class Dev {
    private said = "";
    private readonly news = new EventEmitter();
    private readonly process;

    constructor(signal: AbortSignal, project: string, ...options: string[]) {
        this.process = spawn("assize", ["dev", ...options], { cwd: project });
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

export function save(project: string, changes: [string, string][]) {
    let text = readFileSync(`${project}/src/rules.ts`, "utf8");
    for (const [before, after] of changes) {
        assert.equal(text.split(before).length, 2, before);
        text = text.replace(before, () => after);
    }
    writeFileSync(`${project}/saved`, text);
    renameSync(`${project}/saved`, `${project}/src/rules.ts`);
}

const side = (hunk: string, other: string) => hunk.replace(new RegExp(`^\\${other}.*\n`, "gm"), "").replace(/^./gm, "");
export const hunks = (diff: string) => diff.split("@@\n").map((hunk): [string, string] => [side(hunk, "+"), side(hunk, "-")]);
export const pattern = (shown: string) => new RegExp(shown.replace(/[^\w\s]/g, "\\$&").replaceAll("\\.\\.\\.", ".*"));

/** The blocks of a page of the manual. Its shell runs a script with the functions that the page defines. */
export function pageAt(path: string, port: string, project: string) {
    const page = readFileSync(`${process.env.ASSIZE_DOCS ?? ""}/${path}`, "utf8").replaceAll("7600", port);
    const functions = page.match(/^\w+\(\) \{.*\n/gm)?.join("") ?? "";
    return {
        blocks: [...page.matchAll(/^```(\w+)\n(.*?)^```$/gms)].map(([, language, block = ""]) => ({ language, block })),
        shell: (script: string, cwd = project) => execFileSync("bash", ["-ec", functions + script], { cwd, encoding: "utf8" }),
    };
}
