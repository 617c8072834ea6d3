import { type Cluster, Stranger } from "./cluster.js";
import { AnotherCluster, type AssizeError, Refused, TimedOut } from "./errors.js";
import { type Attempt, Unusable } from "./transport.js";
import type { CallOptions } from "./types.js";
import { after, onAbort, pause } from "./waiting.js";

const SILENCE_MS = 2_000;
const SILENCE_MS_MAX = 64_000;
const PAUSE_MS = 20;
const PAUSE_MS_MAX = 1_000;

/** Options with the client's defaults filled in. */
export type Limits = CallOptions & { readonly timeout: number };

/** Chooses the replica and the patience for each attempt of one task. A round tries each address once. */
export class Failover {
    readonly #cluster: Cluster;
    readonly #unusable = new Set<string>();
    #failures = 0;

    constructor(cluster: Cluster) {
        this.#cluster = cluster;
    }

    attempt(signal: AbortSignal): Attempt {
        return { origin: this.#cluster.addresses.current, signal, silenceMs: Math.min(SILENCE_MS * this.#growth, SILENCE_MS_MAX) };
    }

    succeeded(): void {
        this.#failures = 0;
        this.#unusable.clear();
    }

    /** Pauses before the next attempt, or throws the failure if no other attempt can help. */
    async failed({ origin, signal }: Attempt, failure: unknown): Promise<void> {
        const { addresses } = this.#cluster;
        const unusable = isUnusable(failure);
        if (!unusable && isRefusal(failure)) throw failure;
        // An abandoned attempt moves on, too. Otherwise calls with a short timeout would never leave a frozen replica.
        addresses.leave(origin);
        if (signal.aborted) return;
        this.#cluster.logger[this.#cluster.lastFailure ? "debug" : "warn"](`assize: a request to ${origin} failed: ${String(failure)}`);
        if (failure instanceof Error) this.#cluster.lastFailure = failure;
        if (unusable) this.#unusable.add(origin);
        // The learned addresses get their turn first.
        if (this.#failures + 1 >= addresses.count && addresses.given.every((given) => this.#unusable.has(given))) throw failure;
        await pause(Math.min(PAUSE_MS * this.#growth, PAUSE_MS_MAX) * (0.5 + Math.random() / 2), signal);
        this.#failures++;
    }

    get #growth(): number {
        return 2 ** Math.floor(this.#failures / this.#cluster.addresses.count);
    }
}

/** A signal that aborts when the caller cancels, the client closes or the call makes no progress. */
export class Scope {
    readonly #controller = new AbortController();
    readonly #cluster: Cluster;
    readonly #timeoutMs: number;
    readonly #stopListening: (() => void)[];
    #timer: NodeJS.Timeout | undefined;

    constructor(cluster: Cluster, { signal, timeout }: Limits) {
        this.#cluster = cluster;
        this.#timeoutMs = timeout;
        const sources = signal ? [signal, cluster.closed] : [cluster.closed];
        this.#stopListening = sources.map((source) => onAbort(source, () => this.#controller.abort(source.reason)));
        this.restartTimer();
    }

    get signal(): AbortSignal {
        return this.#controller.signal;
    }

    restartTimer(): void {
        this.stopTimer();
        this.#timer = after(this.#timeoutMs, () => this.#controller.abort(new TimedOut(this.#timeoutMs, this.#cluster.lastFailure)));
    }

    stopTimer(): void {
        clearTimeout(this.#timer);
    }

    end(): void {
        this.stopTimer();
        for (const stop of this.#stopListening) stop();
    }
}

/** Repeats a task that changes nothing until a replica answers. */
export async function retry<T>(cluster: Cluster, limits: Limits, task: (attempt: Attempt) => Promise<T>): Promise<T> {
    const scope = new Scope(cluster, limits);
    const failover = new Failover(cluster);
    try {
        return await cluster.gate.run(scope.signal, async () => {
            for (;;) {
                const attempt = failover.attempt(scope.signal);
                scope.signal.throwIfAborted();
                try {
                    return await task(attempt);
                } catch (failure) {
                    await failover.failed(attempt, failure);
                }
            }
        });
    } finally {
        scope.end();
    }
}

/** Whether the server turned the request down, and so did nothing. */
export function isRefusal(failure: unknown): failure is AssizeError {
    if (failure instanceof AnotherCluster) return true;
    return failure instanceof Refused && failure.status >= 400 && failure.status < 500 && failure.status !== 408 && failure.status !== 429;
}

/** Whether the fault lies with the address. Another address may still serve. */
function isUnusable(failure: unknown): boolean {
    if (failure instanceof Refused) return failure.status < 400 || failure.status === 421 || failure instanceof Stranger;
    return failure instanceof Unusable || failure instanceof AnotherCluster;
}
