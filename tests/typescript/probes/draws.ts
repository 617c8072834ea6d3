/** Numbers that depend on the seed alone. */
export class Draws {
    private state;

    constructor(seed: number) {
        this.state = Math.imul(seed + 1, 0x9e3779b1);
    }

    below(limit: number) {
        this.state ^= this.state << 13;
        this.state ^= this.state >>> 17;
        this.state ^= this.state << 5;
        return (this.state >>> 0) % limit;
    }

    of<T>(items: readonly T[]) {
        return items[this.below(items.length)] as T;
    }
}

/** A probe gives the same text in a rule as in Node, for each seed below its count. */
export type Probes = Record<string, { count: number; run: (seed: number) => (() => unknown)[] }>;

/** One short word for each result. Engines word their errors differently, so only the kind counts. */
export function resultsOf(steps: (() => unknown)[]) {
    return steps.map((step) => {
        try {
            const value = step();
            const text = Object.is(value, -0) ? "-0" : value instanceof Object ? JSON.stringify(value) : String(value);
            const rest = text.slice(32, 300).split("");
            const sum = rest.reduce((it, unit) => (Math.imul(it, 31) + unit.charCodeAt(0)) | 0, text.length);
            const start = text.slice(0, 32).replace(/[^ -~]/g, (unit) => unit.charCodeAt(0).toString(16));
            return `${(typeof value).slice(0, 2)}:${start}:${sum}`;
        } catch (error) {
            return (error as Error).name;
        }
    });
}
