import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { AnotherCluster, NotApplied, OutcomeUnknown, Prepared } from "../dist/index.js";
import { applied, connect, event, problem, replica } from "./replica.js";

const range = (length) => Array.from({ length }, (_, n) => n);
const sizes = (requests) => requests.map(({ events }) => events.length);

test("concurrent calls share requests and a signal, and each gets its own answer", async (t) => {
    const { client, requests } = await connect(t, ({ events }) => applied(events));
    const { signal } = new AbortController();
    const answers = await Promise.all(range(2_500).map((n) => client.submit(event(n), { signal })));
    assert.deepEqual(answers.map(({ response }) => response.n), range(2_500).map(BigInt));
    assert.deepEqual(sizes(requests).sort(), [1_000, 1_000, 500]);
    assert.equal(requests[0].url.search, "?errors=each&order=any");
    assert.equal(getEventListeners(signal, "abort").length, 1);
});

test("a request holds at most 1 MiB", async (t) => {
    const { client, requests } = await connect(t, ({ events }) => applied(events));
    await Promise.all(range(3).map(() => client.submit(event("ä".repeat(200_000)))));
    assert.deepEqual(sizes(requests).sort(), [1, 2]);
});

test("a retry repeats the key, the times and the JSON", async (t) => {
    const steps = [
        ({ response }) => void response.destroy(),
        ({ response }) => void response.writeHead(502).end("<html>"),
        ({ response }) => void response.end('[{"status":"app'),
        () => [{ status: "full" }],
        () => [{ status: "unknown" }],
        ({ events }) => applied(events),
    ];
    const { client, requests } = await connect(t, (request) => steps[request.count - 1](request));
    const changing = event(1);
    const answer = client.submit(changing);
    changing.event.n = 2;
    assert.deepEqual((await answer).response, { n: 1n });
    assert.equal(requests.length, steps.length);
    for (const { events } of requests) assert.deepEqual(events, requests[0].events);
});

test("the times come from the leader's clock, and span half the TTL or an hour", async (t) => {
    for (const [keysLiveMs, spanMs] of [[600_000, 300_000], [86_400_000, 3_600_000]]) {
        const { client } = await connect(t, () => [], { keysLiveMs });
        const { since, deadline } = await client.prepare(event());
        assert.match(since, /^2001-02-03T.*\.\d{9}Z$/);
        assert.equal(Date.parse(deadline) - Date.parse(since), spanMs);
    }
});

test("the client asks for the time again when the wall clock jumps", async (t) => {
    const { client, paths } = await connect(t, ({ events }) => applied(events));
    const asked = () => paths.filter((path) => path === "/v1/whoami").length;
    await client.submit(event());
    await client.submit(event());
    assert.equal(asked(), 1);
    const later = Date.now() + 61_000;
    t.mock.method(Date, "now", () => later);
    await client.submit(event());
    assert.equal(asked(), 2);
});

for (const status of ["conflict", "invalid", "malformed", "denied", "fault", "expired", 403]) {
    const refuse = ({ response }) => (status === 403 ? problem(response, 403) : [{ status }]);
    const final = status === "fault" || status === "expired";

    test(`${status} for the only copy means not applied`, async (t) => {
        const { client } = await connect(t, refuse);
        await assert.rejects(client.submit(event()), { name: "NotApplied", status: status === 403 ? "denied" : status });
    });

    test(`${status} after a lost answer ${final ? "ends" : "keeps"} the doubt`, async (t) => {
        const { client } = await connect(t, (request) => (request.count === 1 ? void request.response.destroy() : refuse(request)));
        await assert.rejects(client.submit(event()), final ? NotApplied : OutcomeUnknown);
    });

    test(`${status} for a prepared event ${final ? "ends" : "keeps"} the doubt`, async (t) => {
        const { client } = await connect(t, refuse);
        await assert.rejects(client.submit(await client.prepare(event())), final ? NotApplied : OutcomeUnknown);
    });
}

test("a parsed prepared event keeps its times, and ends unknown after its deadline", async (t) => {
    const { client, requests } = await connect(t, () => [{ status: "unknown" }]);
    const old = { ...(await client.prepare(event())).toJSON(), since: "2000-01-01T00:00:00Z", deadline: "2000-01-01T01:00:00Z" };
    await assert.rejects(client.submit(old), OutcomeUnknown);
    assert.deepEqual(requests.map(({ events }) => events[0].since), [old.since]);
});

test("another cluster's prepared event never leaves", async (t) => {
    const { client, requests } = await connect(t, ({ events }) => applied(events));
    const foreign = Prepared.from({ ...(await client.prepare(event())).toJSON(), cluster: "f".repeat(32) });
    await assert.rejects(client.submit(foreign), (error) => error instanceof OutcomeUnknown && error.cause instanceof AnotherCluster);
    assert.deepEqual(requests, []);
});

test("413 halves the array, and a bad event ends alone", async (t) => {
    const { client } = await connect(t, ({ events, response }) => {
        if (events.length > 10) return problem(response, 413);
        return events.some(({ event }) => event.n === 7) ? problem(response, 400) : applied(events);
    });
    const endings = await Promise.all(range(40).map((n) => client.submit(event(n)).then(() => "applied", ({ status }) => status)));
    assert.deepEqual(endings, range(40).map((n) => (n === 7 ? "malformed" : "applied")));
});

test("an abort is certain only before the event leaves", async (t) => {
    const [early, late] = [new AbortController(), new AbortController()];
    const { client, requests } = await connect(t, () => late.abort("stop"));
    const first = client.submit(event(1), { signal: early.signal });
    const second = client.submit(event(2), { signal: late.signal, key: "k" });
    early.abort();
    await assert.rejects(first, { name: "NotApplied", status: "cancelled" });
    await assert.rejects(second, (error) => error instanceof OutcomeUnknown && error.prepared.key === "k" && error.cause === "stop");
    assert.deepEqual(sizes(requests), [1]);
});

test("a call ends by its own limits, not by those of the call before it", async (t) => {
    const { client } = await connect(t, async ({ events }) => {
        await short;
        return applied(events);
    });
    const short = client.submit(event(), { timeout: 20 }).catch(({ cause }) => cause.name);
    const long = client.submit(event());
    await assert.rejects(client.submit(event(), { signal: AbortSignal.abort() }), { status: "cancelled" });
    assert.equal(await short, "TimedOut");
    assert.equal((await long).applied, true);
});

test("a timeout keeps the doubt", async (t) => {
    const { client } = await connect(t, () => undefined);
    const prepared = await client.prepare(event());
    await assert.rejects(client.submit(prepared, { timeout: 20 }), (error) => error.cause.name === "TimedOut" && "prepared" in error);
});

test("close ends open calls, frees waiting producers and refuses later calls", async (t) => {
    let closed = false;
    const { client } = await connect(t, () => {
        closed = true;
        client.close();
    });
    const endings = range(10_000).map((n) => client.submit(event(n)).catch((error) => error.status ?? error.name));
    await client.ready();
    assert.ok(closed);
    assert.deepEqual(new Set(await Promise.all(endings)), new Set(["OutcomeUnknown", "closed"]));
    await assert.rejects(client.submit(event()), { name: "NotApplied", status: "closed" });
    await assert.rejects(client.get("bank", "a"), { name: "Closed" });
});

test("the client follows no redirect", async (t) => {
    const elsewhere = await replica(t, ({ events }) => applied(events));
    const { client } = await connect(t, ({ response }) => void response.writeHead(307, { location: `${elsewhere.url}/v1/events` }).end());
    await assert.rejects(client.submit(event()), /307/);
    assert.deepEqual(elsewhere.paths, []);
});

test("the client moves from a silent replica to a member that it has learned", async (t) => {
    const learned = await replica(t, ({ events }) => applied(events));
    const { client } = await connect(t, () => undefined, { members: [new URL(learned.url).host] });
    assert.equal((await client.submit(event())).applied, true);
});

test("submitAll keeps the order across a retry, 1,000 at a time", async (t) => {
    const { client, requests } = await connect(t, ({ events, count }) =>
        count === 1 ? events.map((_, n) => ({ status: n < 40 ? "applied" : "unknown" })) : applied(events));
    const endings = await client.submitAll([event(2 ** 53), ...range(2000).map(event)]);
    assert.equal(endings[0].status, "malformed");
    assert.equal(endings.filter(({ applied }) => applied).length, 2000);
    assert.deepEqual(requests.map(({ events }) => [events[0].event.n, events.length]), [[0, 1000], [40, 1000], [1040, 960]]);
    assert.equal(requests[0].url.searchParams.get("order"), "entities");
});

test("submitAll sends nothing after an unknown event", async (t) => {
    const { client } = await connect(t, ({ response, count }) => (count === 1 ? void response.destroy() : problem(response, 403)));
    const endings = await client.submitAll(range(1002).map(event));
    assert.deepEqual(endings.map(({ status, name }) => status ?? name), [...Array(1000).fill("OutcomeUnknown"), "not_sent", "not_sent"]);
});
