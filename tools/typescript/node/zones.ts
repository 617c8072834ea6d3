// Gives `@assize/rules/zones/NAME` the changes of that zone, as Node knows them. They become part of the module.
import { fileURLToPath } from "node:url";

import type { Plugin } from "esbuild";

import { type Change, YEARS } from "../src/calendar.js";

const PREFIX = "@assize/rules/zones/";
const SOURCES = fileURLToPath(new URL("../src/", import.meta.url));

/** No zone changes its clocks twice within this time. */
const STEP_MS = 2 * 86_400_000;

/** By the zone, for the next save. */
const known = new Map<string, string>();

export const zones: Plugin = {
    name: "zones",
    setup(build) {
        build.onResolve({ filter: new RegExp(`^${PREFIX}`) }, ({ path }) => ({ path: path.slice(PREFIX.length), namespace: "zone" }));
        build.onLoad({ filter: /./, namespace: "zone" }, ({ path }) => {
            try {
                const changes = known.get(path) ?? JSON.stringify(changesOf(path));
                known.set(path, changes);
                const contents = `import { Zone } from "./calendar.ts"; export default new Zone(${changes});`;
                return { contents, resolveDir: SOURCES };
            } catch {
                return { errors: [{ text: `\`${path}\` is no time zone: take a name such as Europe/Berlin` }] };
            }
        });
    },
};

function changesOf(timeZone: string): Change[] {
    const format = new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" });
    const aheadAt = (moment: number): number => {
        const [, sign = "+", hours = 0, minutes = 0, seconds = 0] = /GMT([+-])(\d+):(\d+)(?::(\d+))?/.exec(format.format(moment)) ?? [];
        return Number(`${sign}1000`) * (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds));
    };
    let low = Date.UTC(YEARS.from, 0) - STEP_MS;
    let ahead = aheadAt(low);
    const changes: Change[] = [[low, ahead]];
    while (low < Date.UTC(YEARS.before, 0)) {
        let high = low + STEP_MS;
        if (aheadAt(high) !== ahead) {
            while (high - low > 1) {
                const middle = Math.floor((low + high) / 2);
                if (aheadAt(middle) === ahead) {
                    low = middle;
                } else {
                    high = middle;
                }
            }
            ahead = aheadAt(high);
            changes.push([high, ahead]);
        }
        low = high;
    }
    return changes;
}
