// One HTTP exchange with one replica. `node:http` follows no redirect, and resolves the name for each connection.

import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { newAgent } from "./agents.js";
import { AssizeError } from "./errors.js";
import type { ClientOptions, Logger } from "./types.js";
import { onAbort } from "./waiting.js";

/** Where an attempt goes, and what ends it. */
export interface Attempt {
    readonly origin: string;
    readonly silenceMs: number;
    readonly signal: AbortSignal;
}

export interface Request {
    readonly path: string;
    readonly headers?: Record<string, string>;
    /** Makes the request a POST. It runs only once the connection stands: until then, nothing has left. */
    readonly body?: () => string;
    /** Whether the process may exit while the request is under way. */
    readonly background?: boolean;
}

export interface Response {
    readonly status: number;
    readonly headers: http.IncomingHttpHeaders;
    /** The body. The connection stays busy until the caller leaves this loop or calls `discard`. */
    readonly chunks: AsyncIterable<string>;
    discard(): void;
}

/** The address will not serve this client, however often the client asks. */
export class Unusable extends AssizeError {}

export class Transport {
    readonly #agent: http.Agent;
    readonly #ownsAgent: boolean;
    readonly #request: typeof http.request;
    readonly #headers: Record<string, string> = {};

    constructor(secure: boolean, options: ClientOptions, logger: Logger) {
        const { agent, token, headers = {} } = options;
        this.#ownsAgent = agent === undefined;
        this.#agent = (agent as http.Agent | undefined) ?? newAgent(secure, options, logger);
        for (const [name, value] of Object.entries(headers)) {
            http.validateHeaderName(name);
            http.validateHeaderValue(name, value);
            this.#headers[name.toLowerCase()] = value;
        }
        this.#request = secure ? https.request : http.request;
        if (token !== undefined) {
            this.#headers.authorization = `Bearer ${token.trim()}`;
            http.validateHeaderValue("authorization", this.#headers.authorization);
        }
    }

    send({ origin, silenceMs, signal }: Attempt, { path, headers, body, background }: Request): Promise<Response> {
        signal.throwIfAborted();
        return new Promise((resolve, reject) => {
            const method = body ? "POST" : "GET";
            const request = this.#request(origin, { agent: this.#agent, method, path, headers: { ...this.#headers, ...headers } });
            const stopListening = onAbort(signal, () => request.destroy(new AssizeError("the call has ended")));
            const watchSilence = (): NodeJS.Timeout =>
                setTimeout(() => request.destroy(new AssizeError(`${origin} was silent for ${silenceMs} ms`)), silenceMs).unref();
            const silence = watchSilence();
            request.on("close", () => {
                clearTimeout(silence);
                stopListening();
            });
            request.on("error", (error) => reject(explain(origin, error, request.socket)));
            request.on("socket", (socket) => {
                if (background) socket.unref();
                const write = (): void => {
                    if (!request.destroyed) request.end(body?.());
                };
                // The caller's agent may bring a socket that is connected already.
                if (request.reusedSocket || (!this.#ownsAgent && !socket.connecting)) write();
                else socket.once(socket instanceof TLSSocket ? "secureConnect" : "connect", write);
            });
            request.on("response", (response) => {
                clearTimeout(silence);
                const chunks = read(response, watchSilence);
                resolve({ status: response.statusCode ?? 0, headers: response.headers, chunks, discard: () => response.destroy() });
            });
        });
    }

    close(): void {
        if (this.#ownsAgent) this.#agent.destroy();
    }
}

export async function textOf({ chunks }: Response): Promise<string> {
    let text = "";
    for await (const chunk of chunks) text += chunk;
    return text;
}

/** Silence counts only while the reader waits, so a slow reader keeps its connection. */
async function* read(response: http.IncomingMessage, watchSilence: () => NodeJS.Timeout): AsyncGenerator<string> {
    let silence = watchSilence();
    try {
        for await (const chunk of response.setEncoding("utf8")) {
            clearTimeout(silence);
            yield chunk as string;
            silence = watchSilence();
        }
    } finally {
        clearTimeout(silence);
    }
}

function explain(origin: string, cause: NodeJS.ErrnoException, socket: Socket | null): Error {
    if (cause instanceof AssizeError) return cause;
    if ((socket instanceof TLSSocket && Boolean(socket.authorizationError)) || /^(ERR_SSL_|EPROTO$)/.test(cause.code ?? "")) {
        return new Unusable(`TLS with ${origin} failed (${cause.code ?? cause.message}); check the scheme and the certificates`, { cause });
    }
    return new AssizeError(`the connection to ${origin} failed (${cause.code ?? cause.message})`, { cause });
}
