import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers";
import { AnotherCluster, OutcomesGone } from "../dist/index.js";
import { CLUSTER, collect, connect, problem } from "./replica.js";

const sse = (position, status = "applied") => `id: ${position}\ndata: ${JSON.stringify({ position, status })}\n\n`;

test("get escapes the name, and tells an absent entity from another 404", async (t) => {
    const { client, requests } = await connect(t, ({ response, count }) =>
        count === 1 ? { state: { balance: "18446744073709551615" } } : problem(response, 404, count === 2 ? "No such entity" : "No path"));
    assert.deepEqual(await client.get("bank", "a/b?"), { balance: "18446744073709551615" });
    assert.equal(requests[0].url.pathname, "/v1/entities/bank/a%2Fb%3F");
    assert.equal(await client.get("bank", "a"), undefined);
    await assert.rejects(client.get("bank", "a"), { name: "Refused", status: 404 });
});

test("more reads than connections all end, also when some are aborted in the queue", async (t) => {
    const { client } = await connect(t, () => ({ state: 1 }));
    const controller = new AbortController();
    const reads = Array.from({ length: 200 }, (_, n) => client.get("bank", "a", { signal: n % 2 ? controller.signal : undefined }));
    controller.abort("stop");
    const results = await Promise.all(reads.map((read) => read.catch((reason) => reason)));
    assert.deepEqual(results, reads.map((_, n) => (n % 2 ? "stop" : 1n)));
});

test("a list goes on after a failover", async (t) => {
    const page = (names, next) => ({ entities: names.map((entity) => ({ entity, state: 1 })), next });
    const pages = [page(["a"], "x"), undefined, page(["b"], "y"), page(["c"], null)];
    const { client, requests } = await connect(t, ({ response, count }) => pages[count - 1] ?? problem(response, 503));
    assert.deepEqual((await collect(client.list("bank", { kind: "k" }))).map(({ entity }) => entity), ["a", "b", "c"]);
    assert.deepEqual(requests.map(({ url }) => url.search), ["?kind=k", "?kind=k&from=x", "?kind=k&from=x", "?kind=k&from=y"]);
});

test("the stream resumes after the last whole event or heartbeat", async (t) => {
    const streams = [": idle\nid: 4\n\nid: 9", sse("5.0.0") + sse("6.0.0", "duplicate") + sse("7.0.0").slice(0, -1), sse("7.0.0")];
    const { client, requests } = await connect(t, ({ response, count }) => void response.end(streams[count - 1]));
    assert.deepEqual((await collect(client.outcomes(), 2)).map(({ cursor }) => cursor), [`${CLUSTER}/5.0.0`, `${CLUSTER}/7.0.0`]);
    assert.deepEqual(requests.map(({ url }) => url.searchParams.get("from")), ["now", "4", "6.0.0"]);
});

test("the stream yields duplicates on request, and ends at an abort", async (t) => {
    const { client } = await connect(t, ({ response }) => void response.write(sse("1.0.0", "duplicate")));
    const controller = new AbortController();
    const stream = client.outcomes({ duplicates: true, signal: controller.signal });
    assert.equal((await stream.next()).value.status, "duplicate");
    const next = stream.next();
    controller.abort();
    await assert.rejects(next, { name: "AbortError" });
});

test("410 raises OutcomesGone, as a status and within the stream", async (t) => {
    const { client } = await connect(t, ({ response, count }) =>
        count === 1 ? problem(response, 410) : void response.end('event: problem\ndata: {"status":410}\n\n'));
    await assert.rejects(collect(client.outcomes()), OutcomesGone);
    await assert.rejects(collect(client.outcomes()), OutcomesGone);
});

test("a cursor must be whole, and of this cluster", async (t) => {
    const { client } = await connect(t, () => undefined);
    await assert.rejects(collect(client.outcomes({ after: "1.0.0" })), TypeError);
    await assert.rejects(collect(client.outcomes({ after: `${"f".repeat(32)}/1.0.0` })), AnotherCluster);
});

test("a scan goes on at its cursor until its limit, and a query reads its response", async (t) => {
    const page = (names, next) => ({ entities: names.map((entity) => ({ entity, state: 1 })), next });
    const answers = [page(["b", "a"], "x"), page(["c"], "y"), { response: 7 }];
    const { client, requests } = await connect(t, ({ count }) => answers[count - 1]);
    const found = await collect(client.scan("ledger", "statement", { equal: [1n], limit: 3 }));
    assert.deepEqual(found.map(({ entity }) => entity), ["b", "a", "c"]);
    assert.deepEqual(requests.map(({ events }) => [events.scan.from, events.scan.limit]), [[null, 3], ["x", 1]]);
    assert.equal(await client.query({ domain: "ledger", event: { balance: {} }, read: String }), "7");
});

test("a rejected event has its typed response, also as the failed member of a transaction", async (t) => {
    const rejected = { status: "rejected", reason: 3, response: 7 };
    const { client } = await connect(t, ({ count }) => [count === 1 ? rejected : { ...rejected, failed: 1 }]);
    const typed = { domain: "books", event: "pay", read: String };
    assert.equal((await client.submit(typed)).response, "7");
    assert.equal((await client.submit({ all: [{ domain: "books", event: "open", read: Number }, typed] })).response, "7");
});

test("a query that may have run is not sent again", async (t) => {
    const late = (response) => void setTimeout(() => response.destroy(), 2_100);
    for (const end of [late, (response) => problem(response, 504)]) {
        // A crash at once is no fault of the query.
        const steps = [(response) => void response.destroy(), (response) => problem(response, 503), end, () => ({ response: 7 })];
        const { client, requests } = await connect(t, ({ response, count }) => steps[count - 1](response));
        await assert.rejects(client.query({ domain: "books", event: "total" }), { name: "Refused", message: /query_lost/ });
        assert.equal(requests.length, 3);
    }
});
