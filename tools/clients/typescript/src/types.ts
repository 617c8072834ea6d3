/**
 * Plain JSON from a domain. Every whole number is a `bigint`, and every text is a `string`.
 *
 * The server writes a number above 2^53 - 1 as a text of digits. Only generated types can tell it from a name, so
 * without them read a wide field with `BigInt(value)`.
 */
export type Value = null | boolean | number | bigint | string | Value[] | { [member: string]: Value };

/** An event for a domain. Another member is an error. */
export interface DomainEvent {
    readonly domain: string;
    /** The event as JSON. It may hold `bigint`. The client refuses a `number` above 2^53 - 1. */
    readonly event: object | string;
}

/** Events that take effect in their order, all or none. */
export interface Transaction {
    readonly all: readonly DomainEvent[];
}

/** An event or a transaction, perhaps with its idempotency key. */
export type Submission = (DomainEvent | Transaction) & { readonly key?: string | undefined };

/** What the domain decided. A retry or a duplicate gets the answer of the first submission. */
export interface Answer<Response = Value> {
    /** `false` if the domain rejected the event. */
    readonly applied: boolean;
    /** Why the domain rejected it: its number, a name such as `insufficient_stock`, and a sentence. */
    readonly reason: number | undefined;
    readonly reasonName: string | undefined;
    readonly reasonText: string | undefined;
    /** That of a generated event has its generated type, unless that is too old. */
    readonly response: Response;
    /** Of an applied transaction: the response to each event. */
    readonly responses: Response[] | undefined;
    /** Of a rejected transaction: the event that ended it, from 0. */
    readonly failed: number | undefined;
    /** The key as the outcomes show it, in hexadecimal. */
    readonly key?: string | undefined;
}

export interface Entity<State = Value> {
    /** Its name, such as `account:alice`. */
    readonly entity: string;
    /** `null` if the state has no form in JSON. In a change, `null` also means that the entity is gone. */
    readonly state: State;
}

/** One entry of the log. */
export interface Outcome {
    /** `CLUSTER/POSITION`. Store it together with your own changes, and pass it as `after` to resume. */
    readonly cursor: string;
    readonly position: string;
    /** The stream time, in RFC 3339 with nine decimals. */
    readonly time: string;
    /** The key as the engine has it, in hexadecimal. */
    readonly key: string;
    readonly status: string;
    readonly domain: string | number | undefined;
    /** The kind of the event, such as `release`, and whether a timer sent it. */
    readonly kind?: string | undefined;
    readonly timer?: boolean;
    /** The identity that submitted the event. */
    readonly by: string | undefined;
    readonly reason: number | undefined;
    readonly reasonName: string | undefined;
    readonly reasonText: string | undefined;
    readonly response: Value;
    /** The place in a transaction. The head comes first, and has no `event`. */
    readonly transaction: { readonly event?: number; readonly of: number; readonly failed?: number } | undefined;
    /** The event's first entity. It needs `[outcomes] changes` in the server's configuration, as `changes` does. */
    readonly entity: string | undefined;
    readonly changes: Entity[] | undefined;
    /** Of a duplicate: the status and the position of the first submission. */
    readonly firstStatus: string | undefined;
    readonly original: string | undefined;
}

export interface ClientOptions {
    /** A bearer token. */
    readonly token?: string | undefined;
    /** The authorities to trust, as PEM. The default is the authority in `identity`, or else Node's list. */
    readonly ca?: string | Uint8Array | undefined;
    /** The identity's key and certificate chain, as PEM. */
    readonly identity?: string | Uint8Array | undefined;
    /** The paths of these two. Each connection uses the present files. */
    readonly caFile?: string | undefined;
    readonly identityFile?: string | undefined;
    /** Whether to learn the addresses of the other replicas, as is the default. Switch it off behind a proxy. */
    readonly discover?: boolean | undefined;
    /** Further headers for each request. */
    readonly headers?: Readonly<Record<string, string>> | undefined;
    /** Your own `http.Agent`, which then also does TLS. */
    readonly agent?: { destroy(): void } | undefined;
    /** Hears of retries. Without one, `NODE_DEBUG=assize` prints them. */
    readonly logger?: Logger | undefined;
    /** The default `timeout` of calls, in milliseconds: 30,000. */
    readonly timeout?: number | undefined;
}

export interface CallOptions {
    /** Ends the wait. It does not recall an event that has left. */
    readonly signal?: AbortSignal | undefined;
    /** How many milliseconds the call may go without progress. `Infinity` sets no limit. */
    readonly timeout?: number | undefined;
}

export interface SubmitOptions extends CallOptions {
    /** The idempotency key. The client draws one by default. */
    readonly key?: string | undefined;
}

/** `console`, pino and winston fit. */
export interface Logger {
    warn(message: string): unknown;
    debug(message: string): unknown;
}

export interface GetOptions extends CallOptions {
    /** A `local` read may lag, and needs no leader. Several replicas compute a `verified` one. */
    readonly consistency?: "linearizable" | "local" | "verified" | undefined;
}

export interface ListOptions extends CallOptions {
    /** Only entities of this kind, such as `account`. */
    readonly kind?: string | undefined;
    /** Only what belongs to this entity. */
    readonly of?: string | undefined;
}

export interface ScanOptions extends CallOptions {
    /** The kind of entity, if several have an index of that name. */
    readonly kind?: string | undefined;
    /** A value for each field of the index's `equal`. */
    readonly equal?: readonly unknown[] | undefined;
    /** The first fields of its `order` lie above these. */
    readonly after?: readonly unknown[] | undefined;
    /** They do not lie above these. In both, a date such as `"2026-12-31"` stands for the end of that day in UTC. */
    readonly until?: readonly unknown[] | undefined;
    /** The last comes first. */
    readonly reverse?: boolean | undefined;
    /** So many at most. */
    readonly limit?: number | undefined;
}

export interface OutcomesOptions extends CallOptions {
    /** A cursor, `"oldest"` or `"now"`. The default is `"now"`, which means the start of the iteration. */
    readonly after?: string | undefined;
    /** Whether to yield outcomes with the status `duplicate`, too. */
    readonly duplicates?: boolean | undefined;
}
