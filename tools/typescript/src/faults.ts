// This runs before the author's code, and words its faults.
import { native } from "./native.js";
import { shown } from "./shown.js";

/** The build defines this. For a line of the bundle it has `COLUMN PLACE` for each stretch, parted by line feeds. */
declare const assizePlaces: Partial<Record<string, string>>;

/** And this: the lines of the bundle at which the code of a package begins or ends, with its name or an empty one. */
declare const assizePackages: [line: number, name: string][];

const PLACES_NAMED_MAX = 4;

// The author's frames may lie below many of a package.
Error.stackTraceLimit = 40;

/** The author's file and line for a place in the bundle. A package's code has none. */
function placeOf(line: string, column: number): string | undefined {
    const stretch = assizePlaces[line]?.split("\n").findLast((it, at) => at === 0 || parseInt(it) <= column);
    return stretch?.slice(stretch.indexOf(" ") + 1);
}

function packageOf(line: number): string | undefined {
    const [, name] = assizePackages.findLast(([first]) => first <= line) ?? [];
    return name ? `the package ${name}` : undefined;
}

native.failBy = (thrown: unknown): never => {
    if (!(thrown instanceof Error)) {
        return native.fail(`the rules have thrown ${shown(thrown)}: throw an Error to see its line, or call tx.reject`);
    }
    const frames = (thrown.stack ?? "").split("bundle:").map((frame) => frame.split(":"));
    const places = frames.flatMap(([line = "", column = ""]) => placeOf(line, parseInt(column)) ?? packageOf(parseInt(line)) ?? []);
    const named = [...new Set(places)].slice(0, PLACES_NAMED_MAX).join(", from ");
    const [, remedy = ""] = REMEDIES.find(([words]) => words.test(thrown.message)) ?? [];
    return native.fail(`${shown(thrown).slice(0, 250)}${remedy}${named && `, at ${named}`}`);
};

/** For what QuickJS says. */
const REMEDIES: [RegExp, string][] = [
    [/convert.*bigint/i, ". A bigint has no fraction, and takes no number: for 2.5 % write divide(amount * 25n, 1000n)"],
    [/read-only|not extensible|not delete/, ". A state has only its declared fields, and changes only within tx.update"],
    [/Intl is not defined/, `. Rules have no locales. For a time zone, import "@assize/rules/zones/Europe/Berlin"`],
];
