import { STATUS_CODES } from "node:http";
import { performance } from "node:perf_hooks";
import { debuglog } from "node:util";
import { Addresses } from "./addresses.js";
import { Clock, parseTime, type Stamp } from "./clock.js";
import { AnotherCluster, AssizeError, Closed, OutcomesGone, Refused } from "./errors.js";
import { isObject } from "./json.js";
import { type Attempt, type Request, type Response, textOf, Transport, Unusable } from "./transport.js";
import type { ClientOptions, Logger } from "./types.js";
import { Gate } from "./waiting.js";

const DIRECT_REQUESTS_MAX = 32;
const MEMBERS_FRESH_MS = 5_000;
const MEMBERS_SILENCE_MS = 5_000;

/** What all calls of a client share: the cluster's id, its clock, its addresses and the connections. */
export class Cluster {
    readonly addresses: Addresses;
    readonly clock = new Clock();
    /** Limits the requests outside the batches, because each takes a connection. */
    readonly gate = new Gate(DIRECT_REQUESTS_MAX);
    /** The last failure since the last success. It explains a timeout. */
    lastFailure: Error | undefined;
    readonly logger: Logger;
    readonly #discovers: boolean;
    readonly #transport: Transport;
    readonly #closing = new AbortController();
    #id: string | undefined;
    #membersDueMs = 0;

    constructor(urls: Iterable<string | URL>, options: ClientOptions) {
        this.addresses = new Addresses(urls, options.token !== undefined);
        const { secure } = this.addresses;
        const hasPem = (options.ca ?? options.caFile ?? options.identity ?? options.identityFile) !== undefined;
        if (hasPem && options.agent) throw new TypeError("give the certificates to your agent");
        if (hasPem && !secure) {
            throw new TypeError("an identity or an authority needs https:// addresses");
        }
        this.logger = options.logger ?? { warn: debuglog("assize"), debug: debuglog("assize") };
        this.#discovers = options.discover ?? true;
        this.#transport = new Transport(secure, options, this.logger);
    }

    /** The first cluster that serves the client is its cluster for good. */
    get id(): string | undefined {
        return this.#id;
    }

    get closed(): AbortSignal {
        return this.#closing.signal;
    }

    /** Sends a request, and throws unless the expected cluster answers with 200. */
    async open(attempt: Attempt, request: Request, expected = this.#id): Promise<Response & { cluster: string }> {
        const headers = expected === undefined ? request.headers : { ...request.headers, "assize-cluster": expected };
        const response = await this.#transport.send(attempt, { ...request, headers });
        const { status } = response;
        const cluster = header(response, "assize-cluster");
        if (status !== 200) {
            const problem = refusal(status, await textOf(response));
            if (problem.title === "Another cluster") throw new AnotherCluster(expected ?? "", cluster ?? "another one");
            throw problem;
        }
        this.#id ??= cluster;
        if (cluster === undefined || cluster !== this.#id) {
            response.discard();
            throw new Unusable(`${attempt.origin} does not answer as a replica of this cluster; check the address and its version`);
        }
        const time = parseTime(header(response, "assize-time") ?? "");
        if (time !== undefined) this.clock.hear(time);
        this.lastFailure = undefined;
        this.followMembers(attempt.origin);
        return { ...response, cluster };
    }

    async json(attempt: Attempt, request: Request): Promise<unknown> {
        return JSON.parse(await textOf(await this.open(attempt, request)));
    }

    /** Makes sure that the clock is fresh, and returns a function that stamps events. */
    async calibrate(attempt: Attempt): Promise<() => Stamp> {
        const id = this.#id !== undefined && !this.clock.stale ? this.#id : await this.#whoami(attempt);
        return () => this.clock.stamp(id);
    }

    /** Asks for the members' addresses in the background, when that is due. */
    followMembers(origin: string): void {
        if (performance.now() < this.#membersDueMs) return;
        this.#membersDueMs = performance.now() + MEMBERS_FRESH_MS;
        // The known addresses still serve.
        this.#whoami({ origin, silenceMs: MEMBERS_SILENCE_MS, signal: this.closed }, true).catch(() => undefined);
    }

    close(): void {
        this.#closing.abort(new Closed());
        this.#transport.close();
    }

    async #whoami(attempt: Attempt, background = false): Promise<string> {
        this.#membersDueMs = performance.now() + MEMBERS_FRESH_MS;
        const response = await this.open(attempt, { path: "/v1/whoami", background });
        const told = JSON.parse(await textOf(response)) as { keys_live_ms: number; addresses?: string[] };
        if (this.#discovers && told.addresses) this.addresses.learn(told.addresses);
        const time = parseTime(header(response, "assize-time") ?? "");
        if (time === undefined) throw new AssizeError(`${attempt.origin} does not know the leader's time`);
        this.clock.calibrate(time, told.keys_live_ms);
        return response.cluster;
    }
}

/** A 404 without a problem document. A removed member's address may serve something else by now. */
export class Stranger extends Refused {}

/** Reads a problem document. A proxy may send HTML instead. */
export function refusal(status: number, text: string): Refused {
    let problem: unknown;
    try {
        problem = JSON.parse(text);
    } catch {
        problem = undefined;
    }
    const { title, detail } = isObject(problem) ? problem : {};
    if (status === 404 && typeof title !== "string") return new Stranger(status, "Not Found", "another server has this address");
    const Kind = status === 410 ? OutcomesGone : Refused;
    return new Kind(status, typeof title === "string" ? title : (STATUS_CODES[status] ?? ""), typeof detail === "string" ? detail : "");
}

export function isDenial(error: unknown): boolean {
    return error instanceof Refused && (error.status === 401 || error.status === 403);
}

function header({ headers }: Response, name: string): string | undefined {
    const value = headers[name];
    return typeof value === "string" ? value : undefined;
}
