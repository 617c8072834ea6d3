import assert from "node:assert/strict";
import { test } from "node:test";
import { Addresses } from "../dist/addresses.js";
import { Client, Prepared } from "../dist/index.js";
import { exact, revive } from "../dist/json.js";
import { MessageParser } from "../dist/sse.js";
import { CLUSTER, TIME } from "./replica.js";

const encode = (value) => JSON.stringify(exact(value));

test("whole numbers survive the way out and back, and a text stays a text", () => {
    const numbers = [0n, 2n ** 53n - 1n, 2n ** 53n, 2n ** 64n - 1n, -(2n ** 63n)];
    const texts = ["12", "9007199254740993", "0".repeat(20)];
    const back = revive(JSON.parse(encode({ numbers, texts })));
    assert.deepEqual({ numbers: back.numbers.map(BigInt), texts: back.texts }, { numbers, texts });
});

test("an inexact number is refused", () => {
    for (const amount of [2 ** 53, -(2 ** 53), NaN, Infinity]) assert.throws(() => encode({ amount }), RangeError);
});

test("a program's own BigInt.prototype.toJSON rounds nothing", (t) => {
    BigInt.prototype.toJSON = function () {
        return Number(this);
    };
    t.after(() => delete BigInt.prototype.toJSON);
    assert.equal(encode([2n ** 53n + 1n]), '["9007199254740993"]');
});

test("a prepared event from another language keeps a bare large number", () => {
    const head = `"cluster":"${CLUSTER}","key":"k","since":"${TIME}","deadline":"${TIME}"`;
    const stored = (amount) => `{${head},"all":[{"domain":"bank","event":{"amount":${amount}}}]}`;
    assert.equal(JSON.stringify(Prepared.from(stored("9007199254740993"))), stored('"9007199254740993"'));
    assert.throws(() => Prepared.from(stored(1).replace(TIME, "yesterday")), TypeError);
});

test("the parser gives the same events wherever a chunk ends", () => {
    const text = ": idle\nid: 1\n\nid: 2\r\nevent: problem\r\ndata: a\r\ndata:b\r\n\r\n";
    for (let at = 0; at <= text.length; at++) {
        const parser = new MessageParser();
        const messages = [...parser.feed(text.slice(0, at)), ...parser.feed(text.slice(at))];
        assert.deepEqual(messages, [{ id: "1" }, { id: "2", event: "problem", data: "a\nb" }]);
    }
});

test("a token without TLS goes to no learned address beyond loopback", () => {
    const addresses = new Addresses(["http://localhost:1"], true);
    addresses.learn(["a.invalid:7600", "127.0.0.1:2"]);
    assert.equal(addresses.count, 2);
});

test("the client refuses addresses that would weaken TLS", () => {
    assert.throws(() => new Client(["https://a.invalid", "http://b.invalid"]), /do not mix/);
    assert.throws(() => new Client("http://a.invalid", { token: "t" }), /needs https/);
    assert.throws(() => new Client("http://a.invalid", { ca: "" }), /needs https/);
    assert.throws(() => new Client("a.invalid:7600"), /must look like/);
    assert.throws(() => new Client([]), /at least one/);
});
