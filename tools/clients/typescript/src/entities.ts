import type { Cluster } from "./cluster.js";
import { Refused } from "./errors.js";
import { type Limits, retry } from "./failover.js";
import { printable, revive } from "./json.js";
import type { Attempt } from "./transport.js";
import type { Entity, GetOptions, ListOptions, Value } from "./types.js";

/** A list whose replicas keep restarting fails instead of running for ever. */
const RESTARTS_MAX = 5;

export interface EntityJson {
    readonly entity: string;
    readonly state?: unknown;
}

interface Page {
    readonly origin: string;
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

/** If a replica of release 0.2 refuses the place, the list restarts, and skips what it has had. */
export async function* listEntities(cluster: Cluster, domain: string, options: ListOptions & Limits): AsyncGenerator<Entity, void> {
    const seen = new Set<string>();
    let last: Page | undefined;
    let restarts = 0;

    const nextPage = async (attempt: Attempt): Promise<Page> => {
        const from = last?.next ?? null;
        const query = new URLSearchParams();
        if (options.kind !== undefined) query.set("kind", options.kind);
        if (options.of !== undefined) query.set("of", options.of);
        if (from !== null) query.set("from", from);
        const path = `/v1/entities/${encodeURIComponent(domain)}${query.size > 0 ? "?" : ""}${query.toString()}`;
        try {
            return { ...((await cluster.json(attempt, { path })) as Page), origin: attempt.origin };
        } catch (error) {
            // A replica forgets its pages when it restarts.
            if (from === null || !(error instanceof Refused) || error.status !== 400 || ++restarts > RESTARTS_MAX) throw error;
            last = undefined;
            return nextPage(attempt);
        }
    };

    do {
        last = await retry(cluster, options, nextPage, last?.origin);
        for (const json of last.entities) {
            options.signal?.throwIfAborted();
            if (seen.has(json.entity)) continue;
            seen.add(json.entity);
            yield entityOf(json);
        }
    } while (last.next !== null);
}

export function entityOf({ entity, state }: EntityJson): Entity {
    return { entity, state: printable(revive(state)) };
}
