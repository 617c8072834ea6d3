// Signals, timers and queues for calls that wait.

const TIMER_MS_MAX = 2 ** 31 - 1;
const listenersOf = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls `listener` when the signal aborts, and returns a function that stops listening.
 * Thousands of calls may share a signal. Node would search its listeners for each, and warn at the eleventh.
 */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
    if (signal.aborted) {
        listener();
        return () => undefined;
    }
    const listeners = listenersOf.get(signal) ?? listenTo(signal);
    listeners.add(listener);
    return () => listeners.delete(listener);
}

function listenTo(signal: AbortSignal): Set<() => void> {
    const listeners = new Set<() => void>();
    listenersOf.set(signal, listeners);
    signal.addEventListener("abort", () => listeners.forEach((listener) => listener()), { once: true });
    return listeners;
}

/** Like `setTimeout`, which would fire at once for a delay above 24 days. */
export function after(ms: number, action: () => void): NodeJS.Timeout | undefined {
    return ms > TIMER_MS_MAX ? undefined : setTimeout(action, ms);
}

/** Waits for `ms`, or until the signal aborts. */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    let stopListening: (() => void) | undefined;
    await new Promise<void>((resolve) => {
        timer = setTimeout(resolve, ms);
        stopListening = onAbort(signal, resolve);
    });
    clearTimeout(timer);
    stopListening?.();
}

/** Lets a limited number of tasks run at once. The others wait in their order. */
export class Gate {
    readonly #waiting = new Set<() => void>();
    #free: number;

    constructor(width: number) {
        this.#free = width;
    }

    async run<T>(signal: AbortSignal, task: () => Promise<T>): Promise<T> {
        signal.throwIfAborted();
        if (this.#free > 0) this.#free--;
        else if (!(await this.#turn(signal))) signal.throwIfAborted();
        try {
            return await task();
        } finally {
            const [next] = this.#waiting;
            if (next) next();
            else this.#free++;
        }
    }

    #turn(signal: AbortSignal): Promise<boolean> {
        return new Promise((resolve) => {
            const enter = (): void => {
                this.#waiting.delete(enter);
                stopListening();
                resolve(true);
            };
            this.#waiting.add(enter);
            const stopListening = onAbort(signal, () => {
                this.#waiting.delete(enter);
                resolve(false);
            });
        });
    }
}
