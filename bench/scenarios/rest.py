"""What HTTP costs: events, scrapes and the stream of outcomes."""

import json
import secrets
import socket
import statistics
import threading
import time
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from http.client import HTTPConnection

from launcher.checks import Json, require
from launcher.processes import output
from launcher.replicas import HOST, Replicas

from .round import SINGLES, TOP, Cases, Round, cpu_ns, load, need

ITEMS, FUNDS = 10_000, 1_000_000


def fund(cluster: Replicas) -> None:
    for first in range(0, ITEMS, 1000):
        stock = [{"adjust": {"item": f"item:1:{at}", "delta": FUNDS, "reason": 0}} for at in range(first, first + 1000)]
        send(cluster, HTTPConnection(HOST, cluster.port(0)), prepared(stock))


def transfer(number: int) -> Json:
    source, destination = (f"item:1:{(number * 7919 + step) % ITEMS}" for step in (0, 1))
    return {"transfer": {"source": source, "destination": destination, "quantity": 1}}


def prepared(events: list[Json]) -> bytes:
    """As the clients send them. No two share a time, so nothing that a replica remembers of the last one helps it."""

    def one(event: Json) -> Json:
        since, deadline = (f"{datetime.now(UTC) + timedelta(hours=hours):%Y-%m-%dT%H:%M:%S.%f}000Z" for hours in (0, 1))
        return {"key": secrets.token_hex(16), "since": since, "deadline": deadline, "domain": "inventory", "event": event}

    return json.dumps([one(event) for event in events], separators=(",", ":")).encode()


def send(cluster: Replicas, connection: HTTPConnection, body: bytes) -> tuple[float, bytes]:
    """Returns the seconds until the answer, and that. Every event must be applied."""
    began = time.monotonic()
    connection.request("POST", "/v1/events?order=any&errors=each", body, {"Content-Type": "application/json", "Assize-Cluster": cluster.id})
    answer = connection.getresponse().read()
    took = time.monotonic() - began
    require(answer.count(b'"status":"applied","duplicate":false') == body.count(b'"since"'), f"not all were applied: {answer[:300]!r}")
    return took, answer


def rest(run: Round, *, seconds: int = 10, rate: int = 10_000) -> Cases:
    """Three replicas by REST, with one event a request on 512 connections to the leader: by wrk, and in an open loop."""
    need("wrk")
    with run.cluster(3) as cluster:
        fund(cluster)
        leader, script = cluster.addresses("http", [cluster.leader()]), TOP / "bench/peers/transfer.lua"
        printed = output(["wrk", "-t1", "-c512", f"-d{min(seconds, 10)}", "-s", script, f"http://{leader}/v1/events"])
        yield "wrk", dict(zip(["events/s", "p50 ms", "p99 ms", "failed"], map(float, printed.split()[-4:])))
        # The load generators of earlier releases speak no HTTP.
        if "--http" in output([run.programs / "assize-load", "--help"]):
            yield f"{rate:,}/s", load(cluster, seconds, f"--http {leader} --connections 512 --rate {rate}")


def singles(run: Round, *, seconds: float = 5.0) -> Cases:
    """Single events on 64 connections to the leader of three replicas, by the wire protocol and by REST."""
    with run.cluster(3) as cluster:
        by_rest = f"--http {cluster.addresses('http', [cluster.leader()])}"
        for side, options in run.in_turn({"wire": "", "REST": by_rest}.items()):
            yield f"64 connections: {side}", load(cluster, seconds, f"{SINGLES} {options}")


def http(run: Round) -> Cases:
    """The CPU time that an event by HTTP costs the threads of one replica with two shards: in arrays of 1,000, and alone."""
    with run.cluster(1, shards=2) as cluster:
        fund(cluster)
        connection = HTTPConnection(HOST, cluster.port(0))
        for name, requests, each in [("arrays", 200, 1000), ("single", 1000, 1)]:
            bodies = [prepared([transfer(request * each + at) for at in range(each)]) for request in range(requests)]
            before = {thread: cpu_ns(cluster, thread) for thread in ("http", "gateway")}
            p50 = statistics.median(send(cluster, connection, body)[0] for body in bodies)
            spent = {f"{thread} ns": (cpu_ns(cluster, thread) - ns) / (requests * each) for thread, ns in before.items()}
            yield name, spent | {"p50 ms": p50 * 1000}


def watched(run: Round, *, rate: int = 20_000, seconds: float = 12.0) -> Cases:
    """What it costs one replica to be looked at: a scrape and a status each second, and one who follows all outcomes."""
    need("curl")
    for side in run.in_turn(["nobody", "watched"]):
        with run.cluster(1) as cluster:
            curl = ["curl", "--silent", "--fail", "--fail-early", "--noproxy", "*", "--rate", "1/s", "--output", "/dev/null"]
            paths = ["/metrics?[1-100000]", "/v1/status?[1-100000]", "/v1/outcomes"] * (side == "watched")
            watchers = [cluster.spawn("curl", *curl, f"http://{cluster.addresses('http')}{path}") for path in paths]
            figures = load(cluster, seconds, f"{SINGLES} --rate {rate}")
            require(all(watcher.poll() is None for watcher in watchers), "a watcher was refused or cut off")
            yield f"{rate}/s: {side}", figures


def follow(port: int, chunks: list[tuple[float, bytes]]) -> None:
    """Only notes when bytes came. Reading them here would take CPU time from the replicas."""
    with suppress(OSError), socket.create_connection((HOST, port)) as stream:
        stream.sendall(b"GET /v1/outcomes HTTP/1.0\r\nHost: localhost\r\n\r\n")
        while chunk := stream.recv(1 << 20):
            chunks.append((time.monotonic(), chunk))


def arrivals(chunks: list[tuple[float, bytes]]) -> dict[str, float]:
    """By key, when each line was whole."""
    found: dict[str, float] = {}
    rest = b""
    for at, chunk in chunks:
        *lines, rest = (rest + chunk).split(b"\n")
        found.update((json.loads(line)["key"], at) for line in lines if line.startswith(b'{"position"'))
    return found


def await_line(cluster: Replicas, chunks: list[list[tuple[float, bytes]]], key: str) -> None:
    cluster.wait_until("all readers have the last outcome", lambda: all(key in arrivals(list(each)) for each in chunks))


def outcomes(run: Round, *, seconds: int = 20) -> Cases:
    """From an event's answer to its line in /v1/outcomes, on each of three replicas. A line that comes first counts as 0."""
    for rate in (20, 10_000):
        chunks: list[list[tuple[float, bytes]]] = [[], [], []]
        answered: dict[str, float] = {}
        with run.cluster(3) as cluster:
            for at in range(3):
                threading.Thread(target=follow, args=(cluster.port(at), chunks[at]), daemon=True).start()
            if rate > 20:
                cluster.start_load(f"--rate {rate} --batch 10 --connections 4 --seconds 900")
            time.sleep(3)
            connection = HTTPConnection(HOST, cluster.port(leader := cluster.leader()))
            for _ in range(20 * seconds):
                _, answer = send(cluster, connection, prepared([{"adjust": {"item": "item:999:1", "delta": 1, "reason": 0}}]))
                answered[json.loads(answer)[0]["key"]] = time.monotonic()
                time.sleep(0.05)
            await_line(cluster, chunks, list(answered)[-1])
        for at, came in enumerate(map(arrivals, chunks)):
            waits = sorted(max(0.0, came[key] - then) * 1000 for key, then in answered.items())
            yield f"{rate}/s, {'leader' if at == leader else 'follower'}", {f"p{at} ms": waits[len(waits) * at // 100] for at in (50, 99)}
