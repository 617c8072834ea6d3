import type { Cluster } from "./cluster.js";
import { Refused } from "./errors.js";
import { type Limits, retry } from "./failover.js";
import { printable, revive } from "./json.js";
import type { Entity, GetOptions, ListOptions, Value } from "./types.js";

export interface EntityJson {
    readonly entity: string;
    readonly state?: unknown;
}

interface Page {
    readonly entities: EntityJson[];
    readonly next: string | null;
}

export async function getEntity(cluster: Cluster, domain: string, entity: string, limits: GetOptions & Limits): Promise<Value | undefined> {
    const query = limits.consistency === undefined ? "" : `?consistency=${encodeURIComponent(limits.consistency)}`;
    const path = `/v1/entities/${encodeURIComponent(domain)}/${encodeURIComponent(entity)}${query}`;
    try {
        return entityOf((await retry(cluster, limits, (attempt) => cluster.json(attempt, { path }))) as EntityJson).state;
    } catch (error) {
        if (error instanceof Refused && error.title === "No such entity") return undefined;
        throw error;
    }
}

export async function* listEntities(cluster: Cluster, domain: string, options: ListOptions & Limits): AsyncGenerator<Entity, void> {
    const query = new URLSearchParams();
    if (options.kind !== undefined) query.set("kind", options.kind);
    if (options.of !== undefined) query.set("of", options.of);
    for (;;) {
        const path = `/v1/entities/${encodeURIComponent(domain)}${query.size > 0 ? "?" : ""}${query.toString()}`;
        const page = (await retry(cluster, options, (attempt) => cluster.json(attempt, { path }))) as Page;
        for (const json of page.entities) {
            options.signal?.throwIfAborted();
            yield entityOf(json);
        }
        if (page.next === null) return;
        query.set("from", page.next);
    }
}

export function entityOf({ entity, state }: EntityJson): Entity {
    return { entity, state: printable(revive(state)) };
}
