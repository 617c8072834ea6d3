import type { Cluster } from "./cluster.js";
import { type EntityJson, entityOf } from "./entities.js";
import { AnotherCluster, Refused } from "./errors.js";
import { type Limits, retry } from "./failover.js";
import { exact, revive } from "./json.js";
import { Unusable } from "./transport.js";
import type { DomainEvent, Entity, GetOptions, ScanOptions, Value } from "./types.js";

interface Found {
    readonly response: unknown;
    readonly entities: EntityJson[];
    readonly next: string | null;
}

/** A query is sent once, so it must outlast an election. */
const QUERY_SILENCE_MS = 10_000;
/** A replica that a query stops keeps its connections for longer than this. */
const QUERY_STOPS_NOBODY_WITHIN_MS = 2_000;
const QUERY_LOST = "query_lost: the replica did not answer. The query may have stopped it, so no other replica was asked";

const REQUEST = { path: "/v1/queries", headers: { "content-type": "application/json" } };

async function ask(cluster: Cluster, query: object, limits: Limits): Promise<Found> {
    const text = JSON.stringify(exact(query));
    return (await retry(cluster, limits, (attempt) => cluster.json(attempt, { ...REQUEST, body: () => text }))) as Found;
}

/** A query runs the domain's rules. If they have stopped one replica, they would stop the next one, too. */
export async function runQuery(cluster: Cluster, { domain, event }: DomainEvent, options: GetOptions & Limits): Promise<Value> {
    const text = JSON.stringify(exact({ domain, event, consistency: options.consistency ?? "linearizable" }));
    const found = await retry(cluster, options, async (attempt) => {
        const progress = { leftAt: Infinity };
        const body = (): string => {
            progress.leftAt = performance.now();
            return text;
        };
        try {
            return await cluster.json({ ...attempt, silenceMs: Math.max(attempt.silenceMs, QUERY_SILENCE_MS) }, { ...REQUEST, body });
        } catch (failure) {
            const hasTimedOut = failure instanceof Refused && failure.status === 504;
            const isLate = performance.now() - progress.leftAt >= QUERY_STOPS_NOBODY_WITHIN_MS;
            if (!(hasTimedOut || isLate) || attempt.signal.aborted || wasTurnedDown(failure)) throw failure;
            cluster.addresses.leave(attempt.origin);
            throw new Refused(422, "Query failed", `${QUERY_LOST} (${String(failure)})`);
        }
    });
    return revive((found as Found).response);
}

function wasTurnedDown(failure: unknown): boolean {
    if (failure instanceof Refused) return failure.status !== 502 && failure.status !== 504;
    return failure instanceof Unusable || failure instanceof AnotherCluster;
}

export async function* scanIndex(cluster: Cluster, domain: string, index: string, all: ScanOptions & Limits): AsyncGenerator<Entity, void> {
    const { kind = null, equal = [], after = [], until = [], reverse = false } = all;
    let from: string | null = null;
    for (let limit = all.limit ?? null; limit !== 0;) {
        const page = await ask(cluster, { domain, scan: { index, kind, equal, after, until, reverse, limit, from } }, all);
        yield* page.entities.map(entityOf);
        if (page.next === null) return;
        from = page.next;
        if (limit !== null) limit -= page.entities.length;
    }
}
