import { setImmediate as nextTurn } from "node:timers/promises";
import { Call } from "./call.js";
import type { Cluster } from "./cluster.js";
import { Courier } from "./courier.js";
import { TimedOut } from "./errors.js";
import type { Draft } from "./prepared.js";
import type { Answer } from "./types.js";
import { after, onAbort } from "./waiting.js";

const REQUESTS_MAX = 2;
const REQUEST_EVENTS_MAX = 1_000;
const QUEUED_MAX = 10_000;

/** Gathers concurrent calls into arrays. Calls that arrive while both requests are under way form the next one. */
export class Batcher {
    readonly #cluster: Cluster;
    readonly #idle: Courier[];
    /** Calls that have not ended. Each is in `queued`, in `returned` or with a courier. */
    readonly #open = new Set<Call>();
    readonly #queued = new Set<Call>();
    /** Calls that need another attempt. They go first. */
    readonly #returned = new Set<Call>();
    #waitingForRoom: (() => void)[] = [];

    constructor(cluster: Cluster) {
        this.#cluster = cluster;
        this.#idle = Array.from({ length: REQUESTS_MAX }, () => new Courier(cluster, "any", REQUEST_EVENTS_MAX));
        onAbort(cluster.closed, () => this.#open.forEach((call) => call.fail(cluster.closed.reason)));
    }

    submit(event: Draft, timeoutMs: number, signal: AbortSignal | undefined): Promise<Answer> {
        return new Promise((resolve, reject) => {
            let stopListening: (() => void) | undefined;
            const call = new Call(event, (ending) => {
                clearTimeout(timer);
                stopListening?.();
                this.#forget(call);
                if (ending instanceof Error) reject(ending);
                else resolve(ending);
            });
            const timer = after(timeoutMs, () => call.fail(new TimedOut(timeoutMs, this.#cluster.lastFailure)));
            if (signal) stopListening = onAbort(signal, () => call.cancel(signal.reason));
            if (this.#cluster.closed.aborted) call.fail(this.#cluster.closed.reason);
            if (call.ending) return;
            this.#open.add(call);
            this.#queued.add(call);
            const courier = this.#idle.pop();
            if (courier) void this.#run(courier);
        });
    }

    async ready(): Promise<void> {
        while (this.#open.size >= QUEUED_MAX) await new Promise<void>((resolve) => this.#waitingForRoom.push(resolve));
    }

    async #run(courier: Courier): Promise<void> {
        for (;;) {
            // The callers that the last answer woke submit again within this turn of the event loop.
            await nextTurn();
            const calls = courier.load(this.#returned, this.#queued);
            if (calls.length === 0) break;
            for (const call of calls) this.#dequeue(call);
            await courier.deliver(calls);
            for (const call of calls) if (!call.ending) this.#returned.add(call);
        }
        this.#idle.push(courier);
    }

    #dequeue(call: Call): void {
        if (!this.#queued.delete(call)) this.#returned.delete(call);
    }

    #forget(call: Call): void {
        this.#open.delete(call);
        if (!call.carrier) this.#dequeue(call);
        if (this.#waitingForRoom.length > 0 && this.#open.size < QUEUED_MAX) {
            for (const wake of this.#waitingForRoom) wake();
            this.#waitingForRoom = [];
        }
    }
}
