import { parseTime, type Stamp } from "./clock.js";
import { checkMembers, exact, isObject, parseExactly } from "./json.js";
import { drawKey } from "./keys.js";
import type { DomainEvent, Submission, Value } from "./types.js";

/** The stored form of a prepared event. The clients of all languages read it. */
export type PreparedJson = Submission & {
    readonly cluster: string;
    readonly key: string;
    readonly since: string;
    readonly deadline: string;
};

/** Of an event with the caller's key that this client never sent. Only the key protects it. */
export const NO_STAMP: Stamp = { cluster: "", since: "", deadline: "" };

/** An event with a fixed key and deadline. It takes effect at most once, however often and late you submit it. */
export class Prepared {
    readonly cluster: string;
    readonly key: string;
    readonly since: string;
    readonly deadline: string;
    /** @internal */
    readonly json: string;

    /** @internal */
    constructor({ key, json }: Draft, { cluster, since, deadline }: Stamp) {
        this.cluster = cluster;
        this.key = key;
        this.since = since;
        this.deadline = deadline;
        this.json = json;
    }

    /** Reads what `JSON.stringify(prepared)` or another language's client wrote, as a text or as an object. */
    static from(stored: string | PreparedJson): Prepared {
        const json: unknown = typeof stored === "string" ? parseExactly(stored) : stored;
        if (!isObject(json)) throw new TypeError("a prepared event must be a JSON object");
        const { cluster, key, since, deadline } = json;
        const content = ("all" in json ? { key, all: json.all } : { key, domain: json.domain, event: json.event }) as Submission;
        if (cluster === "" && since === "" && deadline === "" && typeof key === "string") return new Prepared(draft(content), NO_STAMP);
        if (typeof cluster !== "string" || !/^[0-9a-f]{32}$/.test(cluster) || typeof key !== "string") {
            throw new TypeError("a prepared event needs a key, and a cluster of 32 hexadecimal digits");
        }
        if (!isTime(since) || !isTime(deadline)) throw new TypeError("a prepared event needs since and deadline as RFC 3339 in UTC");
        return new Prepared(draft(content), { cluster, since, deadline });
    }

    toJSON(): PreparedJson {
        const { cluster, key, since, deadline } = this;
        return { cluster, key, since, deadline, ...(JSON.parse(this.json) as Submission) };
    }
}

/** An event with a fixed key and fixed JSON, but no times yet. */
export interface Draft {
    readonly key: string;
    /** An object with `key`, and with `domain` and `event` or with `all`. */
    readonly json: string;
    /** Whether the client drew the key, so that nobody has sent the event before. */
    readonly isNew?: boolean;
    /** What reads the response, or each response of a transaction. */
    readonly read?: Reader | Reader[];
}

export type Reader = ((json: Value) => unknown) | undefined;

export function draft(submission: Submission, given: string | undefined = submission.key): Draft {
    const isNew = given === undefined;
    const key = isNew ? drawKey() : given;
    checkMembers("an event", submission, "all" in submission ? ["all", "key"] : ["domain", "event", "key", "read"]);
    if (typeof key !== "string" || key === "") throw new TypeError("the key must be a text that is not empty");
    if (submission.key !== undefined && submission.key !== key) throw new TypeError("the event and the options name different keys");
    if (!("all" in submission)) return { key, isNew, json: JSON.stringify(eventJson(submission, key)), read: readerOf(submission) };
    const { all } = submission;
    for (const each of all) checkMembers("an event in a transaction", each, ["domain", "event", "read"]);
    return { key, isNew, json: JSON.stringify({ key, all: all.map((each) => eventJson(each)) }), read: all.map(readerOf) };
}

function readerOf({ read }: DomainEvent & { read?: Reader }): Reader {
    return read;
}

function eventJson({ domain, event }: Partial<DomainEvent>, key?: string): object {
    if (domain === undefined || event === undefined) throw new TypeError("an event needs the members domain and event");
    return { key, domain: exact(domain), event: exact(event) };
}

function isTime(value: unknown): value is string {
    return typeof value === "string" && parseTime(value) !== undefined;
}
