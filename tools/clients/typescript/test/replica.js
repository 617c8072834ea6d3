// A scripted replica on loopback.

import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { Client } from "../dist/index.js";

export const CLUSTER = "0123456789abcdef0123456789abcdef";
export const TIME = "2001-02-03T04:05:06.123456789Z";

export const event = (n = 0) => ({ domain: "bank", event: { n } });
export const applied = (events) => events.map(({ event }) => ({ status: "applied", response: event }));

export function problem(response, status, title = "Problem") {
    response.writeHead(status).end(JSON.stringify({ status, title, detail: "scripted" }));
}

/** `script` gets each request but whoami. What it returns is the answer's JSON. */
export async function replica(t, script, { cluster = CLUSTER, members = [], keysLiveMs = 600_000 } = {}) {
    const requests = [];
    const paths = [];
    const server = createServer(async (request, response) => {
        const url = new URL(request.url, "http://127.0.0.1");
        paths.push(url.pathname);
        response.setHeader("assize-cluster", cluster).setHeader("assize-time", TIME);
        if ((request.headers["assize-cluster"] ?? cluster) !== cluster) return problem(response, 409, "Another cluster");
        if (url.pathname === "/v1/whoami") return response.end(JSON.stringify({ keys_live_ms: keysLiveMs, addresses: members }));
        if (request.method === "POST" && request.headers["content-type"] !== "application/json") return problem(response, 415, "No JSON");
        const events = request.method === "POST" ? await json(request).catch(() => []) : undefined;
        const count = requests.push({ url, events });
        const answer = await script({ url, events, response, count });
        if (answer !== undefined) response.end(JSON.stringify(answer));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close().closeAllConnections());
    return { url: `http://127.0.0.1:${server.address().port}`, requests, paths };
}

export async function connect(t, script, options) {
    const mock = await replica(t, script, options);
    const client = new Client(mock.url);
    t.after(() => client.close());
    return { ...mock, client };
}

export async function collect(iterable, limit = Infinity) {
    const items = [];
    for await (const item of iterable) if (items.push(item) === limit) break;
    return items;
}
