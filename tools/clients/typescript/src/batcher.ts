import { setImmediate as nextTurn } from "node:timers/promises";
import { Call } from "./call.js";
import type { Cluster } from "./cluster.js";
import { Cohort } from "./cohort.js";
import { Courier } from "./courier.js";
import type { Draft } from "./prepared.js";
import type { Answer } from "./types.js";

const REQUESTS_MAX = 2;
const REQUEST_EVENTS_MAX = 1_000;
const QUEUED_MAX = 10_000;

/** Gathers concurrent calls into arrays. Calls that arrive while both requests are under way form the next one. */
export class Batcher {
    readonly #cluster: Cluster;
    readonly #idle: Courier[];
    readonly #queued = new Set<Call>();
    /** Calls that need another attempt. They go first. */
    readonly #returned = new Set<Call>();
    /** How many calls have not ended. Each is in `queued`, in `returned` or with a courier. */
    #open = 0;
    #cohort: Cohort | undefined;
    #waitingForRoom: (() => void)[] = [];

    constructor(cluster: Cluster) {
        this.#cluster = cluster;
        this.#idle = Array.from({ length: REQUESTS_MAX }, () => new Courier(cluster, "any", REQUEST_EVENTS_MAX));
    }

    submit(event: Draft, timeoutMs: number, signal: AbortSignal | undefined): Promise<Answer> {
        const { closed } = this.#cluster;
        if (signal?.aborted || closed.aborted) {
            return new Promise((_, reject) => {
                const call = new Call(event, reject);
                if (signal?.aborted) call.cancel(signal.reason);
                else call.fail(closed.reason);
            });
        }
        if (!this.#cohort?.admits(timeoutMs, signal)) this.#cohort = new Cohort(this.#cluster, timeoutMs, signal);
        const cohort = this.#cohort;
        return new Promise((resolve, reject) => {
            const call = new Call(event, (ending) => {
                cohort.leave();
                this.#forget(call);
                if (ending instanceof Error) reject(ending);
                else resolve(ending);
            });
            cohort.join(call);
            this.#open++;
            this.#queued.add(call);
            const courier = this.#idle.pop();
            if (courier) void this.#run(courier);
        });
    }

    async ready(): Promise<void> {
        while (this.#open >= QUEUED_MAX) await new Promise<void>((resolve) => this.#waitingForRoom.push(resolve));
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
        this.#open--;
        if (!call.carrier) this.#dequeue(call);
        if (this.#waitingForRoom.length > 0 && this.#open < QUEUED_MAX) {
            for (const wake of this.#waitingForRoom) wake();
            this.#waitingForRoom = [];
        }
    }
}
