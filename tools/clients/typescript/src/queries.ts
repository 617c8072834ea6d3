import type { Cluster } from "./cluster.js";
import { type EntityJson, entityOf } from "./entities.js";
import { type Limits, retry } from "./failover.js";
import { exact, revive } from "./json.js";
import type { DomainEvent, Entity, GetOptions, ScanOptions, Value } from "./types.js";

interface Found {
    readonly response: unknown;
    readonly entities: EntityJson[];
    readonly next: string | null;
}

async function ask(cluster: Cluster, query: object, limits: Limits): Promise<Found> {
    const text = JSON.stringify(exact(query));
    const request = { path: "/v1/queries", headers: { "content-type": "application/json" }, body: () => text };
    return (await retry(cluster, limits, (attempt) => cluster.json(attempt, request))) as Found;
}

export async function runQuery(cluster: Cluster, { domain, event }: DomainEvent, options: GetOptions & Limits): Promise<Value> {
    return revive((await ask(cluster, { domain, event, consistency: options.consistency ?? "linearizable" }, options)).response);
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
