/// <reference lib="esnext.disposable" preserve="true" />

import { Batcher } from "./batcher.js";
import { describe } from "./call.js";
import { Cluster } from "./cluster.js";
import { getEntity, listEntities } from "./entities.js";
import { type Ending, NotApplied } from "./errors.js";
import { type Limits, retry } from "./failover.js";
import { checkMembers, printable } from "./json.js";
import { followOutcomes } from "./outcomes.js";
import { type Draft, draft, Prepared, type PreparedJson } from "./prepared.js";
import { runQuery, scanIndex } from "./queries.js";
import { submitInOrder } from "./sequence.js";
import type { AnswerOf, Kind, Name, ResponseOf } from "./typed.js";
import type {
    DomainEvent, ScanOptions,
    Answer, CallOptions, ClientOptions, Entity, GetOptions, ListOptions, Outcome, OutcomesOptions, Submission, SubmitOptions, Value,
} from "./types.js";

const TIMEOUT_MS = 30_000;
const CLIENT_OPTIONS = ["token", "ca", "caFile", "identity", "identityFile", "timeout", "discover", "headers", "agent", "logger"];

/** A client of one cluster. Share it: concurrent calls travel in one request. It connects at the first call. */
export class Client implements Disposable {
    readonly #cluster: Cluster;
    readonly #batcher: Batcher;
    readonly #timeoutMs: number;

    /** @param urls The addresses of one or more replicas, such as `https://db1:7600`. */
    constructor(urls: string | URL | Iterable<string | URL>, options: ClientOptions = {}) {
        checkMembers("the options", options, CLIENT_OPTIONS);
        this.#timeoutMs = checkTimeout(options.timeout ?? TIMEOUT_MS);
        this.#cluster = new Cluster(typeof urls === "string" || urls instanceof URL ? [urls] : urls, options);
        this.#batcher = new Batcher(this.#cluster);
    }

    /**
     * Submits an event or a transaction, and retries under one key until the domain applies or rejects it.
     * Concurrent calls have no order.
     *
     * @throws {NotApplied} The event did not take effect, and never will.
     * @throws {OutcomeUnknown} A copy may have left before a timeout, an abort, `close` or a refusal.
     */
    submit<Event extends Submission | Prepared>(event: Event, options?: SubmitOptions): Promise<AnswerOf<Event>>;
    submit(event: Submission | Prepared, options: SubmitOptions = {}): Promise<Answer> {
        // An `async` method would add a promise to each event.
        try {
            checkMembers("the options", options, ["key", "signal", "timeout"]);
            const fixed = fix(event, options.key);
            if (fixed instanceof NotApplied) throw fixed;
            return this.#batcher.submit(fixed, checkTimeout(options.timeout ?? this.#timeoutMs), options.signal);
        } catch (error) {
            return Promise.reject(error as Error);
        }
    }

    /**
     * Submits events so that those which share an entity take effect in their order. It is not a transaction.
     * It returns one ending for each event. It sends no more after an `OutcomeUnknown`, a refused request, a
     * timeout or an abort.
     */
    submitAll<Event extends Submission | Prepared>(events: Iterable<Event>, options?: CallOptions): Promise<Ending<ResponseOf<Event>>[]>;
    async submitAll(events: Iterable<Submission | Prepared>, options: CallOptions = {}): Promise<Ending[]> {
        return submitInOrder(this.#cluster, Array.from(events, (event) => fix(event)), this.#limits(options));
    }

    /** Fixes an event's key and deadline without sending it. Store the result, and submit it again after a crash. */
    async prepare(event: Submission, options: SubmitOptions = {}): Promise<Prepared> {
        const fixed = fix(event, options.key);
        if (fixed instanceof NotApplied) throw fixed;
        if (fixed instanceof Prepared && fixed.cluster !== "") return fixed;
        const stampNow = await retry(this.#cluster, this.#limits(options, "key"), (attempt) => this.#cluster.calibrate(attempt));
        return new Prepared(fixed, stampNow());
    }

    /** Resolves when fewer than 10,000 calls of `submit` are open. Await it in a loop that does not await each call. */
    ready(): Promise<void> {
        return this.#batcher.ready();
    }

    /** Reads an entity's state, or `undefined` if it does not exist. The read sees every event that was answered. */
    get<State>(name: Name<State>, options?: GetOptions): Promise<State | undefined>;
    get(domain: string, entity: string, options?: GetOptions): Promise<Value | undefined>;
    async get(what: string | Name<unknown>, second?: string | GetOptions, options: GetOptions = {}): Promise<unknown> {
        if (typeof what === "string") return getEntity(this.#cluster, what, second as string, this.#limits(options, "consistency"));
        const state = await this.get(what.domain, what.entity, second as GetOptions | undefined);
        return state === undefined ? undefined : printable(what.read(state));
    }

    /** Gives the response of a domain's query. One that its rules reject throws `Refused`. */
    query<Event extends DomainEvent>(query: Event, options?: GetOptions): Promise<ResponseOf<Event>>;
    async query(query: DomainEvent & { read?: (json: Value) => unknown }, options: GetOptions = {}): Promise<unknown> {
        const response = await runQuery(this.#cluster, query, this.#limits(options, "consistency"));
        return printable(query.read === undefined ? response : query.read(response));
    }

    /** Yields entities in the order of an index. Each page holds at one position. */
    scan<State>(kind: Kind<never, State>, index: string, options?: Omit<ScanOptions, "kind">): AsyncGenerator<Entity<State>, void>;
    scan(domain: string, index: string, options?: ScanOptions): AsyncGenerator<Entity, void>;
    async *scan(what: string | Kind<never, unknown>, index: string, options: ScanOptions = {}): AsyncGenerator<Entity<unknown>, void> {
        const limits = this.#limits(options, "kind", "equal", "after", "until", "reverse", "limit");
        if (typeof what === "string") return yield* scanIndex(this.#cluster, what, index, limits);
        for await (const { entity, state } of scanIndex(this.#cluster, what.domain, index, { ...limits, kind: what.kind })) {
            yield { entity, state: printable(what.read(state)) };
        }
    }

    /** Yields a domain's entities once each, in no order. The list is not a snapshot. */
    list<State>(kind: Kind<never, State>, options?: Omit<ListOptions, "kind">): AsyncGenerator<Entity<State>, void>;
    list(domain: string, options?: ListOptions): AsyncGenerator<Entity, void>;
    async *list(what: string | Kind<never, unknown>, options: ListOptions = {}): AsyncGenerator<Entity<unknown>, void> {
        if (typeof what === "string") return yield* listEntities(this.#cluster, what, this.#limits(options, "kind", "of"));
        for await (const { entity, state } of this.list(what.domain, { ...options, kind: what.kind })) {
            yield { entity, state: printable(what.read(state)) };
        }
    }

    /**
     * Yields the outcomes in the log's order, without a gap or a repeat, until you leave the loop.
     *
     * @throws {OutcomesGone} The cluster no longer keeps the outcomes after the cursor.
     * @throws {AnotherCluster} The cursor belongs to another cluster.
     * @throws {TimedOut} No replica sent an outcome or a heartbeat within `timeout`.
     */
    outcomes(options: OutcomesOptions = {}): AsyncGenerator<Outcome, void> {
        return followOutcomes(this.#cluster, this.#limits(options, "after", "duplicates"));
    }

    /** Ends all open calls at once, and closes the connections. An idle client does not keep the process alive. */
    close(): void {
        this.#cluster.close();
    }

    [Symbol.dispose](): void {
        this.close();
    }

    #limits<Options extends CallOptions>(options: Options, ...others: (keyof Options & string)[]): Options & Limits {
        checkMembers("the options", options, [...others, "signal", "timeout"]);
        return { ...options, timeout: checkTimeout(options.timeout ?? this.#timeoutMs) };
    }
}

/** Fixes the key and the JSON, so that the caller may change its object afterwards. */
function fix(event: Submission | Prepared | PreparedJson, key?: string): Draft | NotApplied {
    // A stored event must keep its times, even if the caller only parsed it. A fault in it is a TypeError, because
    // NotApplied would be a false promise: an earlier copy may have taken effect.
    if (event instanceof Prepared || "since" in Object(event)) {
        const prepared = event instanceof Prepared ? event : Prepared.from(event as PreparedJson);
        if (key !== undefined && key !== prepared.key) throw new TypeError("a prepared event has its key already");
        return prepared;
    }
    try {
        return draft(event, key);
    } catch (cause) {
        return new NotApplied("malformed", describe(cause), { cause });
    }
}

function checkTimeout(ms: number): number {
    if (!(ms > 0)) throw new RangeError(`the timeout is ${ms}, but must be a positive number of milliseconds`);
    return ms;
}
