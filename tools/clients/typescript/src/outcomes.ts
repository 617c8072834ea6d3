import type { Reply } from "./call.js";
import { type Cluster, refusal } from "./cluster.js";
import { entityOf, type EntityJson } from "./entities.js";
import { AnotherCluster, AssizeError } from "./errors.js";
import { Failover, type Limits, Scope } from "./failover.js";
import { printable, revive } from "./json.js";
import { type Message, MessageParser } from "./sse.js";
import type { Outcome, OutcomesOptions } from "./types.js";

const HEARTBEAT_MS = 1_000;
const HEADERS = { accept: "text/event-stream" };

interface OutcomeJson extends Reply, Pick<Outcome, "position" | "time" | "kind" | "domain" | "by" | "transaction" | "original"> {
    readonly key: string;
    readonly timer?: boolean;
    readonly entity?: string | null;
    readonly changes?: EntityJson[] | null;
    readonly first_status?: string;
}

/** Follows the log, and resumes after the last whole event or heartbeat when a connection fails. */
export async function* followOutcomes(cluster: Cluster, options: OutcomesOptions & Limits): AsyncGenerator<Outcome, void> {
    const start = parseCursor(options.after ?? "now");
    let { position } = start;
    // A short timeout must not end a healthy stream between two heartbeats.
    const scope = new Scope(cluster, { ...options, timeout: options.timeout + 2 * HEARTBEAT_MS });
    const failover = new Failover(cluster);
    try {
        for (;;) {
            scope.signal.throwIfAborted();
            const [expected, actual] = [start.cluster ?? cluster.id, cluster.id];
            if (expected !== undefined && actual !== undefined && expected !== actual) throw new AnotherCluster(expected, actual);
            const attempt = failover.attempt(scope.signal);
            try {
                const path = `/v1/outcomes?from=${position}&heartbeat_ms=${HEARTBEAT_MS}`;
                const response = await cluster.open(attempt, { path, headers: HEADERS }, expected);
                const parser = new MessageParser();
                let messages = 0;
                for await (const chunk of response.chunks) {
                    for (const message of parser.feed(chunk)) {
                        scope.signal.throwIfAborted();
                        const json = outcomeIn(message);
                        position = json?.position ?? message.id ?? position;
                        // A replica that cannot read its outcomes still sends the first heartbeat.
                        if (messages++ === 0 && !json) continue;
                        failover.succeeded();
                        // The time that the caller takes is not the cluster's silence.
                        scope.stopTimer();
                        if (json && (options.duplicates || json.status !== "duplicate")) yield printable(outcomeOf(response.cluster, json));
                        scope.restartTimer();
                    }
                    cluster.followMembers(attempt.origin);
                }
                throw new AssizeError(`${attempt.origin} ended the stream`);
            } catch (failure) {
                await failover.failed(attempt, failure);
            }
        }
    } finally {
        scope.end();
    }
}

function parseCursor(cursor: string): { cluster?: string; position: string } {
    if (cursor === "now" || cursor === "oldest") return { position: cursor };
    const [, cluster, position] = /^([0-9a-f]{32})\/(\d+(?:\.\d+\.\d+)?)$/.exec(cursor) ?? [];
    if (position === undefined) throw new TypeError(`"${cursor}" is not a cursor; pass an outcome's cursor, "oldest" or "now"`);
    return { cluster, position };
}

function outcomeIn({ event = "message", data }: Message): OutcomeJson | undefined {
    if (data === undefined) return undefined;
    if (event === "problem") throw refusal((JSON.parse(data) as { status?: number }).status ?? 500, data);
    return event === "message" ? (JSON.parse(data) as OutcomeJson) : undefined;
}

function outcomeOf(cluster: string, json: OutcomeJson): Outcome {
    return {
        cursor: `${cluster}/${json.position}`,
        position: json.position,
        time: json.time,
        key: json.key,
        status: json.status,
        domain: json.domain,
        kind: json.kind,
        timer: json.timer ?? false,
        by: json.by,
        reason: json.reason,
        reasonName: json.reason_name,
        reasonText: json.reason_text,
        response: revive(json.response),
        transaction: json.transaction,
        entity: json.entity ?? undefined,
        changes: json.changes?.map(entityOf),
        firstStatus: json.first_status,
        original: json.original,
    };
}
