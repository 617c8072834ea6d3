import { randomInt } from "node:crypto";

/** The replicas that a client knows, and the one that it asks now. */
export class Addresses {
    readonly given: readonly string[];
    readonly secure: boolean;
    readonly #loopbackOnly: boolean;
    #all: readonly string[];
    #current: string;

    constructor(urls: Iterable<string | URL>, hasToken: boolean) {
        const parsed = Array.from(urls, parseAddress);
        this.given = this.#all = [...new Set(parsed.map((url) => url.origin))];
        this.secure = parsed.some((url) => url.protocol === "https:");
        this.#loopbackOnly = hasToken && !this.secure;
        if (!parsed.every((url) => this.#hidesToken(url))) throw new TypeError("a token needs https://, or the network could read it");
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
        this.#all = [...new Set([...this.given, ...reachable.filter((url) => this.#hidesToken(url)).map((url) => url.origin)])];
    }

    #hidesToken({ hostname }: URL): boolean {
        return !this.#loopbackOnly || /^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname);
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
