import { performance } from "node:perf_hooks";

const NS_PER_MS = 1_000_000n;
const NS_PER_S = 1_000_000_000n;
const LIFETIME_MS_MAX = 3_600_000;
const FRESH_MS = 60_000;

/** What binds an event to one cluster and one span of its time. */
export interface Stamp {
    readonly cluster: string;
    readonly since: string;
    readonly deadline: string;
}

/** The leader's clock, aged by a monotonic one. The local wall clock never enters an event. */
export class Clock {
    #heardNs = 0n;
    #heardAtMs = 0;
    #lifetimeNs = 0n;
    #calibratedAtMs = -Infinity;
    #calibratedAtWallMs = 0;

    /** The monotonic clock stops while the machine sleeps, so the wall clock counts, too. */
    get stale(): boolean {
        return performance.now() - this.#calibratedAtMs >= FRESH_MS || Math.abs(Date.now() - this.#calibratedAtWallMs) >= FRESH_MS;
    }

    /** Takes the time from any answer. */
    hear(timeNs: bigint): void {
        this.#heardNs = timeNs;
        this.#heardAtMs = performance.now();
    }

    /** Takes the time and the TTL from `/v1/whoami`. */
    calibrate(timeNs: bigint, keysLiveMs: number): void {
        this.hear(timeNs);
        this.#lifetimeNs = BigInt(Math.min(2 * LIFETIME_MS_MAX, keysLiveMs)) * NS_PER_MS / 2n;
        this.#calibratedAtMs = performance.now();
        this.#calibratedAtWallMs = Date.now();
    }

    stamp(cluster: string): Stamp {
        const now = this.#nowNs();
        return { cluster, since: formatTime(now), deadline: formatTime(now + this.#lifetimeNs) };
    }

    hasPassed(time: string): boolean {
        return this.#nowNs() > (parseTime(time) ?? 0n);
    }

    #nowNs(): bigint {
        return this.#heardNs + BigInt(Math.floor((performance.now() - this.#heardAtMs) * 1e6));
    }
}

/** Reads RFC 3339 in UTC as nanoseconds since the Unix epoch. `Date` alone keeps only milliseconds. */
export function parseTime(text: string): bigint | undefined {
    const [, seconds = "", decimals = ""] = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?Z$/.exec(text) ?? [];
    const ms = seconds === "" ? NaN : Date.parse(`${seconds}Z`);
    return Number.isNaN(ms) ? undefined : BigInt(ms) * NS_PER_MS + BigInt(decimals.padEnd(9, "0"));
}

function formatTime(ns: bigint): string {
    return `${new Date(Number(ns / NS_PER_MS)).toISOString().slice(0, 19)}.${(ns % NS_PER_S).toString().padStart(9, "0")}Z`;
}
