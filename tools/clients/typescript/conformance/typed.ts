// Uses the generated types of five domains. The arguments are a URL, and a new number of 19 digits.

import assert from "node:assert/strict";
import { Client, type TypedEvent } from "@assize/client";
import * as bank from "./bank.js";
import * as inventory from "./inventory.js";
import * as odd from "./odd.js";
import * as post from "./post.js";
import * as telemetry from "./telemetry.js";

const WIDE = 2n ** 63n + 1n;
const [url = "", name = ""] = process.argv.slice(2);
const client = new Client(url);

async function useBank(): Promise<void> {
    const opened = await client.submit({ all: [bank.open({ account: name }), bank.deposit({ account: name, amount: WIDE })] });
    assert.deepEqual(opened.responses?.map((response): bigint | undefined => response?.balance), [0n, WIDE]);
    const deposit = { ...bank.deposit({ account: name, amount: 1n }), key: name };
    const balance: bigint | undefined = (await client.submit(deposit)).response?.balance;
    assert.equal(balance, WIDE + 1n);
    const [again] = await client.submitAll([deposit]);
    assert.equal(again instanceof Error || again?.response?.balance, balance);
    assert.equal(bank.readResponse((await client.submit(await client.prepare(deposit))).response)?.balance, balance);
    const own = await client.submit(deposit as TypedEvent<bank.Response | null, bank.Response>);
    assert.equal(own.applied && own.response.balance, balance);
    const refused = await client.submit(bank.transfer({ from: name, to: name, amount: 2n ** 64n - 1n }));
    assert.deepEqual([refused.reasonName, refused.response], ["insufficient_funds", null]);
    const account: bank.Account | undefined = await client.get(bank.account(name));
    assert.deepEqual(account, { balance, id: name });
    assert.equal(await client.get(bank.hold(name)), undefined);
    const listed: bank.Account[] = [];
    for await (const { state } of client.list(bank.account)) if (state.id === name) listed.push(state);
    assert.deepEqual(listed, [account]);
    assert.deepEqual((await client.submit(bank.inspect({ entity: bank.account(name).entity }))).response, { state: account });
}

async function useBundled(): Promise<void> {
    const [item, sensor] = [`sku:1:${name}`, `sensor:1:${name.slice(-7)}`];
    assert.equal((await client.submit(inventory.count({ item, quantity: WIDE }))).response?.quantity, WIDE);
    await client.submit(inventory.reserve({ item, reservation: `hold:${name}/1`, quantity: 2n }));
    assert.equal((await client.list(inventory.reservation, { of: item }).next()).value?.state.status, "open");
    const stock: inventory.Item = { quantity: WIDE, reserved: 2n, available: WIDE - 2n, floor: 0n, ceiling: null };
    assert.deepEqual(await client.get(inventory.item(item)), stock);
    await client.submit(telemetry.configure({ sensor, window_ns: 10n ** 9n, silence_ns: null, raise_at: 9, clear_at: -9 }));
    const { response } = await client.submit(telemetry.report({ lines: [{ sensor, sequence: WIDE, reading: -5 }] }));
    assert.equal(response && "lines" in response && response.lines.length, 1);
    assert.deepEqual((await client.get(telemetry.sensor(sensor)))?.latest, { sequence: WIDE, reading: -5 });
}

async function usePost(parcel: bigint): Promise<void> {
    await client.submitAll([post.label({ parcel, address: name }), post.scan({ parcels: [parcel], times: 2 })]);
    assert.deepEqual(await client.get(post.parcel(parcel)), { scans: 2, address: name, id: parcel });
}

async function useOdd(): Promise<void> {
    const value: odd.Response = {
        from: String(WIDE), list: [1, 2], empty: [], ["__proto__"]: "p", hashCode: -(2n ** 100n), "a-b": true, a_b: false, größe: -1,
        int: null, pay: ['ca"sh\n', { card: { number: "12" } }, { coins: WIDE }], self: WIDE,
    };
    assert.deepEqual((await client.submit(odd.classEvent({ value }))).response, value);
    assert.ok((await client.submit(odd.stringEvent())).applied);
    assert.ok((await client.submit(odd.add(WIDE))).applied);
}

await useBank();
await useBundled();
await usePost(BigInt(name));
await useOdd();
client.close();
