// Makes one script of an author's rules, the packages that they import, and this one.
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";

import { decode } from "@jridgewell/sourcemap-codec";
import { build } from "esbuild";

interface SourceMap {
    sources: string[];
    mappings: string;
}

const PACKAGE = fileURLToPath(new URL("../", import.meta.url));

/** `rules` is a path from the current folder. */
export async function bundle(rules: string): Promise<string> {
    const entry = `
        import "./src/globals.ts";
        import { start } from "./src/start.ts";
        import rules from ${JSON.stringify(resolve(rules))};
        start(rules);`;
    const { outputFiles } = await build({
        stdin: { contents: entry, resolveDir: PACKAGE },
        bundle: true,
        format: "iife",
        platform: "neutral",
        mainFields: ["module", "main"],
        target: "es2023",
        define: { "process.env.NODE_ENV": '"production"' },
        sourcemap: "external",
        sourcesContent: false,
        outfile: "bundle.js",
        write: false,
        logLevel: "silent",
    });
    const text = (ending: string): string => outputFiles.find((file) => file.path.endsWith(ending))?.text ?? "";
    return `const assizePlaces = ${JSON.stringify(placesOf(JSON.parse(text(".map")) as SourceMap))};\n${text(".js")}`;
}

/** Lines count from 1, and the places stand in a line before the bundle. */
const FIRST_LINE = 2;

/** What `../src/globals.ts` needs of the source map. */
function placesOf({ sources, mappings }: SourceMap): Record<number, string> {
    const files = sources.map((path) => (path.includes("node_modules/") || resolve(path).startsWith(PACKAGE) ? undefined : path));
    const places: Record<number, string> = {};
    for (const [line, segments] of decode(mappings).entries()) {
        const stretches: string[] = [];
        let last = "";
        for (const [column, source = -1, sourceLine = 0] of segments) {
            const place = `${files[source] ?? ""}:${sourceLine + 1}`;
            if (files[source] && place !== last) {
                stretches.push(`${column + 1} ${place}`);
                last = place;
            }
        }
        if (stretches.length > 0) {
            places[FIRST_LINE + line] = stretches.join("\n");
        }
    }
    return places;
}
