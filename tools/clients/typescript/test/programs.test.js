import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";

import { Client, kind } from "../dist/index.js";
import { applied, connect, event, replica } from "./replica.js";

test("nothing that the caller gave is dropped", async (t) => {
    const { client, url, requests } = await connect(t, ({ events }) => applied(events));
    for (const options of ["order-9", { idempotencyKey: "order-9" }]) {
        await assert.rejects(client.submit(event(), options), TypeError);
        await assert.rejects(client.prepare(event(), options), TypeError);
    }
    await assert.rejects(client.submitAll([event()], { key: "order-9" }), TypeError);
    assert.throws(() => new Client(url, { identity_file: "client.pem" }), TypeError);
    assert.throws(() => client.outcomes({ from: "oldest" }), TypeError);
    const wrong = [{ all: [{ ...event(), key: "k" }] }, { ...event(), deadline: "2020" }, { ...event(), all: [event()] }];
    for (const each of [...wrong, event(new Set([1]))]) await assert.rejects(client.submit(each), { status: "malformed" });
    assert.equal(requests.length, 0);
});

test("answers and states can be written as JSON", async (t) => {
    const { client } = await connect(t, ({ events }) => (events ? applied(events) : { state: { n: 2 } }));
    const answer = await client.submit(event(1));
    assert.equal(JSON.stringify([answer, answer.response]), '[{"applied":true,"response":{"n":1}},{"n":1}]');
    assert.equal(JSON.stringify(await client.get("bank", "a")), '{"n":2}');
});

test("a silent address of a name is left and logged", async (t) => {
    // The lost connection makes it dial again, so both addresses get a turn.
    const { url } = await replica(t, ({ events, response, count }) => (count === 1 ? void response.destroy() : applied(events)));
    const silent = createServer((socket) => socket.resume()).listen(new URL(url).port, "127.0.0.2");
    await once(silent, "listening");
    t.mock.method(dns, "lookup", (host, _, done) => done(null, ["127.0.0.2", "127.0.0.1"].map((address) => ({ address, family: 4 }))));
    const logged = [];
    const client = new Client(url.replace("127.0.0.1", "localhost"), { logger: { warn: (line) => logged.push(line), debug() {} } });
    t.after(() => client.close());
    t.after(() => silent.close());
    assert.ok((await client.submit(event())).applied);
    assert.match(logged[0], /a request to http:..localhost/);
});

test("a bare SKU is no name", () => {
    assert.throws(() => kind("inventory", "item", "", (state) => state)("85123A"), /whole name/);
});
