import { randomInt } from "node:crypto";

/** The replicas that a client knows, and the one that it asks now. */
export class Addresses {
    readonly given: readonly string[];
    readonly secure: boolean;
    readonly loopback: boolean;
    #all: readonly string[];
    #current: string;

    constructor(urls: Iterable<string | URL>) {
        const parsed = Array.from(urls, parseAddress);
        this.given = this.#all = [...new Set(parsed.map((url) => url.origin))];
        this.secure = parsed.some((url) => url.protocol === "https:");
        this.loopback = parsed.every((url) => /^(localhost|127(\.\d+){3}|\[::1\])$/.test(url.hostname));
        if (parsed.length === 0) throw new TypeError("give the address of at least one replica");
        if (this.secure && parsed.some((url) => url.protocol === "http:")) throw new TypeError("do not mix http:// and https:// addresses");
        this.#current = this.#at(randomInt(this.#all.length));
    }

    get current(): string {
        return this.#current;
    }

    get count(): number {
        return this.#all.length;
    }

    /** Moves on to the next address. Requests that fail together move it only once. */
    leave(origin: string): void {
        if (origin === this.#current) this.#current = this.#at(this.#all.indexOf(origin) + 1);
    }

    /** Replaces the learned addresses. Each `host:port` gets the scheme of the given ones, so TLS stays on. */
    learn(members: readonly string[]): void {
        const urls = members.map((member) => `${this.secure ? "https" : "http"}://${member}`).filter((url) => URL.canParse(url));
        const reachable = urls.map((url) => new URL(url)).filter(({ hostname }) => hostname !== "0.0.0.0" && hostname !== "[::]");
        this.#all = [...new Set([...this.given, ...reachable.map((url) => url.origin)])];
    }

    #at(index: number): string {
        return this.#all[index % this.#all.length] ?? this.#current;
    }
}

function parseAddress(address: string | URL): URL {
    const url = URL.canParse(String(address)) ? new URL(address) : undefined;
    if (!url || !/^https?:$/.test(url.protocol) || url.href !== `${url.origin}/`) {
        throw new TypeError("an address must look like https://host:7600, without a path or a password");
    }
    return url;
}
