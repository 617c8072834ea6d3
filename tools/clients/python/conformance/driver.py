"""The driver of the conformance suite: reads calls as JSON lines, runs them concurrently, and prints their endings.

With --sync it uses the blocking client, on a thread for each call.
"""

import asyncio
import contextlib
import os
import sys
import threading
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from functools import partial
from typing import Any, cast

import msgspec

import assize

Json = dict[str, Any]

decode = msgspec.json.Decoder(float_hook=Decimal).decode
encode = msgspec.json.Encoder(decimal_format="number").encode

THREADS_MAX = 1000
ERRORS = {
    assize.OutcomesGone: "outcomes_gone",
    assize.AnotherCluster: "another_cluster",
    assize.Denied: "denied",
    assize.ClientClosed: "closed",
    assize.TimedOut: "timeout",
}


class Threaded:
    """Gives a `Client` the methods of an `AsyncClient`, so that one driver serves both."""

    def __init__(self, client: assize.Client) -> None:
        self._client = client
        self._threads = ThreadPoolExecutor(THREADS_MAX)

    def __getattr__(self, name: str) -> Callable[..., Any]:
        return partial(self._iterate if name in ("list", "scan", "outcomes") else self._call, getattr(self._client, name))

    def latency(self, call: Json) -> Json:
        """Runs on one thread, so the times hold nothing of this class."""
        times_us = []
        for _ in range(call["count"]):
            began = time.monotonic_ns()
            self._client.submit(call["domain"], call["event"])
            times_us.append((time.monotonic_ns() - began) // 1000)
        return {"times_us": times_us}

    async def close(self) -> None:
        # The other threads may all be busy.
        await asyncio.to_thread(self._client.close)

    async def _call(self, method: Callable[..., Any], *arguments: object, **options: object) -> Any:
        return await asyncio.wrap_future(self._threads.submit(method, *arguments, **options))

    async def _iterate(
        self, method: Callable[..., Generator[Any, None, None]], *arguments: object, **options: object
    ) -> AsyncGenerator[Any, None]:
        with contextlib.closing(method(*arguments, **options)) as items:
            while (item := await self._call(next, items, None)) is not None:
                yield item


class Driver:
    client: assize.AsyncClient

    async def answer(self, call: Json) -> None:
        try:
            result = await getattr(self, call["call"])(call)
        except Exception as error:
            result = failure(error)
        sys.stdout.buffer.write(encode({"id": call.get("id"), **result}) + b"\n")
        asyncio.get_running_loop().call_soon(sys.stdout.buffer.flush)

    async def connect(self, call: Json) -> Json:
        options = {name: call[name] for name in ("token", "ca_file", "identity_file", "discover", "headers") if name in call}
        if "--sync" in sys.argv:
            self.client = cast(assize.AsyncClient, Threaded(assize.Client(call["urls"], timeout=timeout_of(call) or 30, **options)))
        else:
            self.client = assize.AsyncClient(call["urls"], timeout=timeout_of(call) or 30, **options)
        return {"ok": True}

    async def submit(self, call: Json) -> Json:
        submitting = settle(self.client.submit(submission(call), timeout=timeout_of(call)))
        if call.get("cancel_after_ms") is None:
            return await submitting
        try:
            async with asyncio.timeout(call["cancel_after_ms"] / 1000):
                return await submitting
        except TimeoutError:
            return {"ending": "cancelled"}

    async def submit_all(self, call: Json) -> Json:
        endings = await self.client.submit_all(map(submission, call["events"]), timeout=timeout_of(call))
        return {"endings": [show(ending) for ending in endings]}

    async def prepare(self, call: Json) -> Json:
        prepared = await self.client.prepare(submission(call), timeout=timeout_of(call))
        return {"prepared": decode(prepared.to_json())}

    async def get(self, call: Json) -> Json:
        return {
            "state": await self.client.get(
                call["domain"], call["entity"], consistency=call.get("consistency", "linearizable"), timeout=timeout_of(call)
            )
        }

    async def list(self, call: Json) -> Json:
        entities = self.client.list(call["domain"], kind=call.get("kind"), of=call.get("of"), timeout=timeout_of(call))
        return {"entities": [{"entity": entity.name, "state": entity.state} async for entity in entities]}

    async def query(self, call: Json) -> Json:
        return {"response": await self.client.query(assize.Event(call["domain"], call["event"]))}

    async def scan(self, call: Json) -> Json:
        entities = self.client.scan(str(call["domain"]), call["range"].pop("index"), **call["range"])
        return {"entities": [{"entity": entity.name, "state": entity.state} async for entity in entities]}

    async def outcomes(self, call: Json) -> Json:
        result: Json = {"outcomes": []}
        try:
            stream = self.client.outcomes(after=call["after"], duplicates=bool(call.get("duplicates")), timeout=timeout_of(call))
            async with contextlib.aclosing(stream):
                for _ in range(call["limit"]):
                    outcome = await anext(stream)
                    result["outcomes"].append(
                        {name: getattr(outcome, name) for name in ("cursor", "position", "status", "key", "kind", "timer")}
                    )
        except Exception as error:
            result |= failure(error)
        return result

    async def close(self, _: Json) -> Json:
        await self.client.close()
        return {"ok": True}

    async def cpu(self, _: Json) -> Json:
        return {"cpu_us": time.process_time_ns() // 1000}

    async def latency(self, call: Json) -> Json:
        if isinstance(client := cast(object, self.client), Threaded):
            return await asyncio.to_thread(client.latency, call)
        times_us = []
        for _ in range(call["count"]):
            began = time.monotonic_ns()
            await self.client.submit(call["domain"], call["event"])
            times_us.append((time.monotonic_ns() - began) // 1000)
        return {"times_us": times_us}

    async def bench(self, call: Json) -> Json:
        turns, domain, event = iter(range(call["count"])), call["domain"], call["event"]

        async def caller() -> int:
            applied = 0
            for _ in turns:
                applied += (await self.client.submit(domain, event)).applied
            return applied

        cpu_ns, wall_ns = time.process_time_ns(), time.monotonic_ns()
        applied = sum(await asyncio.gather(*(caller() for _ in range(call["callers"]))))
        return {"applied": applied, "cpu_us": (time.process_time_ns() - cpu_ns) // 1000, "wall_us": (time.monotonic_ns() - wall_ns) // 1000}


def timeout_of(call: Json) -> float | None:
    return None if call.get("timeout_ms") is None else float(call["timeout_ms"]) / 1000


def submission(call: Json) -> assize.Submission:
    if "prepared" in call:
        return assize.Prepared.from_json(encode(call["prepared"]))
    if "all" in call:
        return assize.Transaction([assize.Event(each["domain"], each["event"]) for each in call["all"]], key=call.get("key"))
    return assize.Event(call["domain"], call["event"], key=call.get("key"))


async def settle(submitting: Awaitable[assize.Answer]) -> Json:
    try:
        return show(await submitting)
    except (assize.NotApplied, assize.OutcomeUnknown) as ending:
        return show(ending)


def show(ending: assize.Ending) -> Json:
    if isinstance(ending, assize.NotApplied):
        return {"ending": "not_applied", "status": ending.status, "unsent": ending.unsent, "detail": ending.detail}
    if isinstance(ending, assize.OutcomeUnknown):
        return {"ending": "unknown", "prepared": decode(ending.prepared.to_json()), "detail": ending.detail}
    members = ("applied", "reason", "reason_name", "response", "responses", "failed", "key")
    return {"ending": "answer", **{name: getattr(ending, name) for name in members}}


def failure(error: Exception) -> Json:
    return {"error": next((name for kind, name in ERRORS.items() if isinstance(error, kind)), "other"), "detail": str(error)}


def read_input(loop: asyncio.AbstractEventLoop, reader: asyncio.StreamReader) -> None:
    """A thread reads, because the event loop cannot watch a regular file."""
    while chunk := os.read(sys.stdin.fileno(), 1 << 20):
        loop.call_soon_threadsafe(reader.feed_data, chunk)
    loop.call_soon_threadsafe(reader.feed_eof)


async def main() -> None:
    driver, reader = Driver(), asyncio.StreamReader(limit=1 << 30)
    threading.Thread(target=read_input, args=(asyncio.get_running_loop(), reader), daemon=True).start()
    await driver.answer(decode(await reader.readline()))
    async with asyncio.TaskGroup() as calls:
        async for line in reader:
            calls.create_task(driver.answer(decode(line)))
        if hasattr(driver, "client"):
            # As a task it runs after the last calls have begun.
            calls.create_task(driver.client.close())


if __name__ == "__main__":
    asyncio.run(main())
