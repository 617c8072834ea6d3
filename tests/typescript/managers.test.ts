// Publishes the template from the layouts that package managers make.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { test } from "node:test";

const env = { ...process.env, PATH: `${resolve("node_modules/.bin")}:${process.env.PATH ?? ""}`, npm_config_frozen_lockfile: "false" };
const registry = execFileSync("npm", ["config", "get", "registry"], { encoding: "utf8" }).trim();

/** Beside these files, the program runs that manager by itself. */
const MARKS = {
    npm: {},
    pnpm: { "pnpm-workspace.yaml": "packages: [packages/*]" },
    yarn: { "yarn.lock": "", ".yarnrc": `registry "${registry}"` },
};

for (const [manager, marks] of Object.entries(MARKS).slice(0, process.env.ASSIZE_QUICK ? 1 : undefined)) {
    await test(`z15_a_project_in_a_workspace_of_${manager}_builds_with_its_neighbour`, (context) => {
        // No folder above it has packages.
        const top = mkdtempSync(join(tmpdir(), "assize-"));
        context.after(() => rmSync(top, { recursive: true }));
        mkdirSync(join(top, "packages/fees"), { recursive: true });
        const files = {
            ...marks,
            "package.json": '{"private": true, "workspaces": ["packages/*"]}',
            "packages/fees/package.json": '{"name": "fees", "version": "1.0.0", "type": "module", "exports": "./index.ts"}',
            "packages/fees/index.ts": 'export const WORD = "from the neighbour";',
        };
        for (const [path, text] of Object.entries(files)) {
            writeFileSync(join(top, path), text);
        }
        execFileSync("assize", ["new", "till", "--typescript"], { cwd: join(top, "packages") });
        const till = join(top, "packages/till");
        const edit = (path: string, before: string, after: string) =>
            writeFileSync(join(till, path), readFileSync(join(till, path), "utf8").replace(before, after + before));
        edit("package.json", '"@assize/rules"', `"fees": "${manager === "pnpm" ? "workspace:*" : "*"}", `);
        edit("src/rules.ts", "const Account", 'import { WORD } from "fees"; Object.assign(globalThis, { WORD }); ');
        execFileSync("assize", ["publish", "--output", "till.wasm"], { cwd: till, env, stdio: "pipe" });
        assert.ok(readFileSync(join(till, "till.wasm")).includes("from the neighbour"));
    });
}
