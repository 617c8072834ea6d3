// This runs before the author's code. It words faults, adds `console`, and takes away what replicas could not agree on.
import { native } from "./native.js";

/** The build defines this. For a line of the bundle it has `COLUMN PLACE` for each stretch, parted by line feeds. */
declare const assizePlaces: Partial<Record<string, string>>;

const PLACES_NAMED_MAX = 4;

// The author's frames may lie below many of a package.
Error.stackTraceLimit = 40;

/** The author's file and line for a place in the bundle. A package's code has none. */
function placeOf(line: string, column: number): string | undefined {
    const stretch = assizePlaces[line]?.split("\n").findLast((it, at) => at === 0 || parseInt(it) <= column);
    return stretch?.slice(stretch.indexOf(" ") + 1);
}

native.failBy = (thrown: unknown): never => {
    if (!(thrown instanceof Error)) {
        return native.fail(`the rules have thrown ${shown(thrown)}: throw an Error to see its line, or call tx.reject`);
    }
    const places = (thrown.stack ?? "").split("bundle:").flatMap((frame) => {
        const [line = "", column = ""] = frame.split(":");
        return placeOf(line, parseInt(column)) ?? [];
    });
    const named = [...new Set(places)].slice(0, PLACES_NAMED_MAX).join(", from ");
    const mixesNumbers = /convert.*bigint/i.test(thrown.message);
    const remedy = mixesNumbers ? ". A bigint has no fraction, and takes no number: for 2.5 % write divide(amount * 25n, 1000n)" : "";
    return native.fail(`${thrown.name}: ${thrown.message.slice(0, 250)}${remedy}${named && `, at ${named}`}`);
};

function shown(value: unknown): string {
    if (value instanceof Error) {
        return `${value.name}: ${value.message}`;
    }
    return value instanceof Object ? JSON.stringify(value, withBigints) : String(value);
}

function withBigints(_: string, part: unknown): unknown {
    return typeof part === "bigint" ? `${String(part)}n` : part;
}

function log(...values: unknown[]): void {
    native.log(values.map(shown).join(" "));
}

function refused(why: string): () => never {
    // `new` needs a function that is no arrow.
    return function (): never {
        throw new Error(why);
    };
}

const noClock = refused("rules cannot use `Date`: take tx.now, the event's time in nanoseconds, and add seconds(N) to it");
const noWaiting = refused("rules cannot wait: give an entity a timer");

Math.random = refused("rules cannot use `Math.random`, because replicas would differ: let the client draw, and send that in the event");
Object.assign(globalThis, {
    console: { log, info: log, warn: log, error: log, debug: log },
    Date: Object.assign(noClock, { now: noClock, parse: noClock, UTC: noClock }),
    setTimeout: noWaiting,
    setInterval: noWaiting,
    queueMicrotask: noWaiting,
    fetch: refused("rules have no network: let the client fetch it, and send that in the event"),
});
