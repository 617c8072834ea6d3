import { performance } from "node:perf_hooks";
import type { Call } from "./call.js";
import type { Cluster } from "./cluster.js";
import { TimedOut } from "./errors.js";
import { after, onAbort } from "./waiting.js";

const JOINING_MS = 1;

/** Calls that begin within a millisecond under the same limits. They share a timer, which saves CPU for each. */
export class Cohort {
    readonly #beganMs = performance.now();
    readonly #timeoutMs: number;
    readonly #signal: AbortSignal | undefined;
    readonly #timer: NodeJS.Timeout | undefined;
    readonly #stopListening: (() => void)[];
    readonly #calls: Call[] = [];
    #open = 0;

    /** Neither the signal nor the client may have ended. */
    constructor(cluster: Cluster, timeoutMs: number, signal: AbortSignal | undefined) {
        const fail = (cause: unknown): void => this.#calls.forEach((call) => call.fail(cause));
        this.#timeoutMs = timeoutMs;
        this.#signal = signal;
        this.#timer = after(timeoutMs + JOINING_MS, () => fail(new TimedOut(timeoutMs, cluster.lastFailure)));
        this.#stopListening = [onAbort(cluster.closed, () => fail(cluster.closed.reason))];
        if (signal) this.#stopListening.push(onAbort(signal, () => this.#calls.forEach((call) => call.cancel(signal.reason))));
    }

    admits(timeoutMs: number, signal: AbortSignal | undefined): boolean {
        return this.#open > 0 && timeoutMs === this.#timeoutMs && signal === this.#signal && performance.now() < this.#beganMs + JOINING_MS;
    }

    join(call: Call): void {
        this.#calls.push(call);
        this.#open++;
    }

    /** Each call must leave when it ends. */
    leave(): void {
        if (--this.#open > 0) return;
        clearTimeout(this.#timer);
        for (const stop of this.#stopListening) stop();
        this.#calls.length = 0;
    }
}
