// The load of `bench/run calls`, and its job for Restate and for DBOS: debit an account, call a stub, store the answer.
//
// node calls.mjs restate PORT STUB_PORT
// node calls.mjs dbos PORT STUB_PORT POSTGRES_PORT
// node calls.mjs load PORT STUB_PORT SIDE CALLERS SECONDS PAUSE_MS
import http from "node:http";
import http2 from "node:http2";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const HOST = "127.0.0.1";
const ACCOUNTS = 1000;
const FUNDS = 1_000_000;
const [role, port, stubPort, ...rest] = process.argv.slice(2);
const agent = new http.Agent({ keepAlive: true });

function post(to, path, key, body) {
    const text = JSON.stringify(body);
    const headers = { "content-type": "application/json", "content-length": text.length, "idempotency-key": key };
    return new Promise((resolve, reject) => {
        const answered = (response) =>
            json(response).then((answer) => (response.statusCode === 200 ? resolve(answer) : reject(new Error(JSON.stringify(answer)))), reject);
        http.request({ host: HOST, port: to, path, method: "POST", headers, agent }, answered).on("error", reject).end(text);
    });
}

function serve(at, answer) {
    const respond = async (request, response) => {
        const text = JSON.stringify(await answer(await json(request), request.headers["idempotency-key"]));
        response.writeHead(200, { "content-type": "application/json", "content-length": text.length }).end(text);
    };
    return new Promise((resolve) => http.createServer(respond).listen(at, HOST, resolve));
}

async function restate() {
    // Its library needs this, and Node.js has it from version 22.
    Promise.withResolvers ??= () => {
        const parts = {};
        parts.promise = new Promise((resolve, reject) => Object.assign(parts, { resolve, reject }));
        return parts;
    };
    const sdk = await import("@restatedev/restate-sdk");
    const pay = async (context, { payout, amount }) => {
        context.set("balance", ((await context.get("balance")) ?? FUNDS) - amount);
        const key = context.rand.uuidv4();
        const receipt = await context.run("call", () => post(stubPort, "/", key, { payout, amount }));
        context.set("receipt", receipt.id);
        return {};
    };
    const services = [sdk.object({ name: "account", handlers: { pay } })];
    http2.createServer(sdk.createEndpointHandler({ services })).listen(port, HOST);
}

async function dbos(postgresPort) {
    const { DBOS } = await import("@dbos-inc/dbos-sdk");
    const { default: pg } = await import("pg");
    const url = `postgresql://postgres@${HOST}:${postgresPort}/`;
    const pool = new pg.Pool({ connectionString: `${url}postgres`, max: 16 });
    const step = (name, sql, values) => DBOS.runStep(async () => (await pool.query({ name, text: sql, values })).rowCount, { name });
    const pay = DBOS.registerWorkflow(
        async ({ account, payout, amount }) => {
            await step("debit", "UPDATE account SET balance = balance - $2 WHERE id = $1", [account, amount]);
            const receipt = await DBOS.runStep(() => post(stubPort, "/", DBOS.workflowID, { payout, amount }), { name: "call" });
            await step("store", "UPDATE account SET receipt = $2 WHERE id = $1", [account, receipt.id]);
            return {};
        },
        { name: "pay" },
    );
    DBOS.setConfig({ name: "peer", systemDatabaseUrl: `${url}dbos` });
    await DBOS.launch();
    await serve(port, (order, key) => DBOS.withNextWorkflowID(key, () => pay(order)));
}

/** A caller goes on once it has its answer, and the stub has had its call. The first fifth of the time does not count. */
async function load(side, callers, seconds, pauseMs) {
    const awaited = new Map();
    await serve(stubPort, ({ payout }) => {
        awaited.get(payout)?.(performance.now());
        return { id: `receipt-${payout}` };
    });
    const send = {
        assize: (order) => post(port, "/v1/events", `key-${order.payout}`, { domain: "payouts", event: { pay: order } }),
        restate: (order) => post(port, `/account/${order.account}/pay`, `key-${order.payout}`, order),
        dbos: (order) => post(port, "/", `key-${order.payout}`, order),
    }[side];
    const countedFrom = performance.now() + seconds * 250;
    const end = countedFrom + seconds * 1000;
    const delays = [];
    let payouts = 0;
    const call = async () => {
        while (performance.now() < end) {
            const payout = ++payouts;
            const arrival = new Promise((resolve) => awaited.set(payout, resolve));
            await send({ account: payout % ACCOUNTS, payout, amount: 1 });
            const answered = performance.now();
            const arrived = await arrival;
            awaited.delete(payout);
            if (answered >= countedFrom && answered < end) delays.push(arrived - answered);
            if (pauseMs > 0) await sleep(pauseMs);
        }
    };
    await Promise.all(Array.from({ length: callers }, call));
    delays.sort((one, other) => one - other);
    const at = (share) => delays[Math.floor(delays.length * share)];
    console.log(JSON.stringify({ payouts, rate: delays.length / seconds, p50: at(0.5), p99: at(0.99) }));
    // The last responses of the stub are still on their way.
    await sleep(500);
    process.exit();
}

await { restate, dbos, load: (side, ...numbers) => load(side, ...numbers.map(Number)) }[role](...rest);
