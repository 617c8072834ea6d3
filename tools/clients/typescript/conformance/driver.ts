// Lets tests/clients/run drive the installed package: one call for each line of input, one line of output for each.

import { createInterface } from "node:readline";
import {
    AnotherCluster, Client, Closed, type DomainEvent, type Ending, NotApplied, OutcomesGone, OutcomeUnknown, Prepared, type PreparedJson,
    Refused, type Submission, TimedOut,
} from "@assize/client";
import { isInteger, isSafeNumber, parse, stringify } from "lossless-json";

interface Item extends DomainEvent {
    all?: DomainEvent[];
    prepared?: PreparedJson;
    key?: string;
}

interface Line extends Item {
    id: unknown;
    call: string;
    urls: string[];
    discover?: boolean;
    headers?: Record<string, string>;
    consistency?: "local" | "verified";
    token?: string;
    ca_file?: string;
    identity_file?: string;
    timeout_ms?: number;
    cancel_after_ms?: number;
    events: Item[];
    entity: string;
    kind?: string;
    of?: string;
    range: { index: string; equal: string[]; reverse?: boolean; limit?: number };
    after: string;
    limit: number;
    duplicates?: boolean;
    count: number;
    callers: number;
}

let connected: Client | undefined;

function connect({ urls, token, ca_file, identity_file, timeout_ms, discover, headers }: Line): object {
    connected = new Client(urls, { token, caFile: ca_file, identityFile: identity_file, timeout: timeout_ms, discover, headers });
    return { ok: true };
}

async function run(line: Line): Promise<object> {
    if (line.call === "connect") return connect(line);
    if (line.call === "cpu") return { cpu_us: cpuUs() };
    const client = connected;
    if (!client) throw new Error("the first call must be connect");
    const signal = line.cancel_after_ms === undefined ? undefined : AbortSignal.timeout(line.cancel_after_ms);
    const options = { signal, timeout: line.timeout_ms };
    switch (line.call) {
        case "submit":
            return showEnding(await client.submit(submissionOf(line), options).catch(endingOf));
        case "submit_all":
            return { endings: (await client.submitAll(line.events.map(submissionOf), options)).map(showEnding) };
        case "prepare":
            return { prepared: (await client.prepare(eventOf(line), options)).toJSON() };
        case "get":
            return { state: (await client.get(line.domain, line.entity, { ...options, consistency: line.consistency })) ?? null };
        case "list": {
            const entities = [];
            for await (const entity of client.list(line.domain, { ...options, kind: line.kind, of: line.of })) entities.push(entity);
            return { entities };
        }
        case "query":
            return { response: await client.query({ domain: line.domain, event: line.event }, options) };
        case "scan": {
            const { index, ...range } = line.range;
            const entities = [];
            for await (const entity of client.scan(line.domain, index, range)) entities.push(entity);
            return { entities };
        }
        case "outcomes":
            return outcomes(client, line);
        case "bench":
            return bench(client, line);
        case "latency":
            return latency(client, line);
        case "close":
            client.close();
            return { ok: true };
        default:
            throw new Error(`no such call: ${line.call}`);
    }
}

async function outcomes(client: Client, { after, duplicates, limit, timeout_ms }: Line): Promise<object> {
    const outcomes: object[] = [];
    try {
        for await (const { cursor, position, status, key, kind, timer } of client.outcomes({ after, duplicates, timeout: timeout_ms })) {
            if (outcomes.push({ cursor, position, status, key, kind, timer }) >= limit) break;
        }
        return { outcomes };
    } catch (error) {
        return { outcomes, ...showError(error) };
    }
}

async function bench(client: Client, { domain, event, count, callers }: Line): Promise<object> {
    const [cpuBefore, wallBefore] = [cpuUs(), performance.now()];
    let [left, applied] = [count, 0];
    const caller = async (): Promise<void> => {
        while (left-- > 0) if ((await client.submit({ domain, event })).applied) applied++;
    };
    await Promise.all(Array.from({ length: callers }, caller));
    return { applied, cpu_us: cpuUs() - cpuBefore, wall_us: Math.round((performance.now() - wallBefore) * 1000) };
}

async function latency(client: Client, { domain, event, count }: Line): Promise<object> {
    const times: number[] = [];
    while (times.length < count) {
        const began = performance.now();
        await client.submit({ domain, event });
        times.push(Math.round((performance.now() - began) * 1000));
    }
    return { times_us: times };
}

function cpuUs(): number {
    const { user, system } = process.cpuUsage();
    return user + system;
}

function eventOf({ domain, event, all, key }: Item): Submission {
    return all ? { all, key } : { domain, event, key };
}

function submissionOf(item: Item): Submission | Prepared {
    return item.prepared ? Prepared.from(item.prepared) : eventOf(item);
}

function endingOf(error: unknown): Ending {
    if (error instanceof NotApplied || error instanceof OutcomeUnknown) return error;
    throw error;
}

function showEnding(ending: Ending): object {
    if (ending instanceof NotApplied) return { ending: "not_applied", status: ending.status, unsent: ending.unsent, detail: ending.detail };
    if (ending instanceof OutcomeUnknown) return { ending: "unknown", prepared: ending.prepared.toJSON(), detail: ending.detail };
    const { applied, reason = null, reasonName = null, response, responses = null, failed = null, key } = ending;
    return { ending: "answer", applied, reason, reason_name: reasonName, response, responses, failed, key };
}

function showError(error: unknown): object {
    return { error: kindOf(error), detail: String(error) };
}

function kindOf(error: unknown): string {
    if (error instanceof OutcomesGone) return "outcomes_gone";
    if (error instanceof AnotherCluster) return "another_cluster";
    if (error instanceof Refused && (error.status === 401 || error.status === 403)) return "denied";
    if (error instanceof Closed) return "closed";
    return error instanceof TimedOut ? "timeout" : "other";
}

/** Writes a `bigint` as a bare number, so that the suite can tell it from a text. */
function show(result: object): string {
    return stringify(structuredClone(result)) ?? "";
}

async function answer(text: string): Promise<void> {
    const json = parse(text, null, (digits) => (isInteger(digits) && !isSafeNumber(digits) ? BigInt(digits) : Number(digits)));
    const line = Object.fromEntries(Object.entries(json as object).filter(([, value]) => value !== null)) as unknown as Line;
    const result = await run(line).catch(showError);
    process.stdout.write(`${show({ id: line.id, ...result })}\n`);
}

createInterface({ input: process.stdin })
    .on("line", (text) => void answer(text))
    .on("close", () => connected?.close());
