import { Call, isBadBody, type Reply } from "./call.js";
import type { Cluster } from "./cluster.js";
import { AssizeError } from "./errors.js";
import { Failover, isRefusal } from "./failover.js";
import { isObject } from "./json.js";
import type { Attempt } from "./transport.js";

const REQUEST_BYTES_MAX = 1 << 20;
const HEADERS = { "content-type": "application/json" };

/** Carries calls to the cluster, one request at a time. */
export class Courier {
    readonly #cluster: Cluster;
    readonly #failover: Failover;
    readonly #path: string;
    readonly #eventsMax: number;
    /** How many events the next request takes. It halves when the server refuses a body, and grows back slowly. */
    #room: number;

    constructor(cluster: Cluster, order: "any" | "entities", eventsMax: number) {
        this.#cluster = cluster;
        this.#failover = new Failover(cluster);
        this.#path = `/v1/events?errors=each&order=${order}`;
        this.#room = this.#eventsMax = eventsMax;
    }

    /** Returns the first open calls, as many as fit one request. */
    load(...queues: Iterable<Call>[]): Call[] {
        const calls: Call[] = [];
        let bytes = 0;
        for (const queue of queues) {
            for (const call of queue) {
                if (call.ending) continue;
                bytes += call.bytes;
                if (calls.length === this.#room || (calls.length > 0 && bytes > REQUEST_BYTES_MAX)) return calls;
                calls.push(call);
            }
        }
        return calls;
    }

    /**
     * Makes one attempt, and pauses if it fails. Calls that are still open afterwards need another one.
     * Returns `false` if the cluster refuses the request for another reason than its body.
     */
    async deliver(calls: readonly Call[]): Promise<boolean> {
        const trip = new Trip(calls);
        const attempt = this.#failover.attempt(trip.signal);
        try {
            await this.#post(attempt, calls, trip);
            this.#failover.succeeded();
            if (calls.length === this.#room) this.#room = Math.min(this.#eventsMax, Math.ceil(this.#room * 1.125));
        } catch (failure) {
            if (isBadBody(failure) && calls.length > 1) {
                this.#room = Math.ceil(calls.length / 2);
                return true;
            }
            // If one event alone was at fault, the size of the array was not.
            if (isBadBody(failure)) this.#room = this.#eventsMax;
            try {
                await this.#failover.failed(attempt, failure);
            } catch (final) {
                for (const call of calls) call.fail(final);
                this.#failover.succeeded();
                return isBadBody(final);
            }
        } finally {
            for (const call of calls) call.carrier = undefined;
        }
        return true;
    }

    async #post(attempt: Attempt, calls: readonly Call[], trip: Trip): Promise<void> {
        const stampNow = await this.#cluster.calibrate(attempt);
        const { cluster } = stampNow();
        for (const call of calls) call.checkCluster(cluster);
        if (attempt.signal.aborted) return;

        let sent: readonly Call[] = [];
        const body = (): string => {
            // A call that ended while the connection was made has told its caller that nothing left.
            sent = calls.filter((call) => !call.ending);
            return Call.send(sent, stampNow());
        };
        const replies = await this.#cluster.json(attempt, { path: this.#path, headers: HEADERS, body }).catch((failure: unknown) => {
            if (isRefusal(failure)) for (const call of sent) call.turnedDown();
            throw failure;
        });
        if (!areReplies(replies) || replies.length !== sent.length) throw new AssizeError(`${attempt.origin} did not answer each event`);

        trip.arrive();
        replies.forEach((reply, index) => sent[index]?.hear(reply, this.#cluster.clock));
        const undecided = replies.find((_, index) => !sent[index]?.ending);
        if (undecided) {
            trip.resume();
            throw new AssizeError(`${attempt.origin} answered with the status ${undecided.status}`);
        }
    }
}

/** A signal that aborts when all calls of an attempt have ended, so that nothing waits for their sake. */
class Trip {
    readonly #controller = new AbortController();
    #open: number;
    #arrived = false;

    constructor(calls: readonly Call[]) {
        this.#open = calls.length;
        for (const call of calls) call.carrier = this;
    }

    get signal(): AbortSignal {
        return this.#controller.signal;
    }

    release(): void {
        if (--this.#open === 0 && !this.#arrived) this.#controller.abort();
    }

    /** The answer ends the calls now. An abort would only cost time, and might close a good connection. */
    arrive(): void {
        this.#arrived = true;
    }

    resume(): void {
        this.#arrived = false;
    }
}

function areReplies(json: unknown): json is Reply[] {
    return Array.isArray(json) && json.every((reply) => isObject(reply) && typeof reply.status === "string");
}
