"""How an old and busy cluster heals: a new disk, flipped bits, and millions of timers."""

import mmap
import os
import random
import shutil
import signal
import struct
import subprocess
import time
from collections.abc import Iterator
from http.client import HTTPConnection
from pathlib import Path

from launcher.checks import require
from launcher.replicas import HOST, Replicas

from .distance import start_behind_proxies
from .loads import ballots
from .round import Cases, Figures, Round, load
from .state import FILLING, SAME_ITEMS, fill, peak, restart


def logs_of_state(cluster: Replicas, at: int) -> list[Path]:
    """All but that of stripes."""
    return sorted((cluster.folder / f"data-{at}").glob("log-*"))[1:]


def flip_bit(segment: Path, place: int) -> None:
    """It goes past the page cache. A dirty page beside the replica's direct writes would fail its next flush."""
    number, within = divmod(place, 4096)
    with open(os.open(segment, os.O_RDWR | os.O_DIRECT), "r+b", buffering=0) as file, mmap.mmap(-1, 4096) as block:
        os.preadv(file.fileno(), [block], number * 4096)
        block[within] ^= 1 << random.randrange(8)
        os.pwrite(file.fileno(), block, number * 4096)
        os.fsync(file)


def start_on_new_disk(cluster: Replicas, lost: int) -> None:
    cluster.kill(lost)
    shutil.rmtree(cluster.folder / f"data-{lost}")
    (cluster.folder / f"replica-{lost}.log").unlink()
    agreed = f"--replicas 3 --cluster {cluster.id} --routing-seed 5 --body-seed 6 --rejoin"
    cluster.command("format", "--config", cluster.configure(lost), *agreed.split())
    cluster.start(lost)


def new_disk(cluster: Replicas, lost: int) -> Figures:
    other = (lost + 1) % 3
    log = cluster.folder / f"replica-{lost}.log"
    start_on_new_disk(cluster, lost)
    began, events = time.monotonic(), cluster.metric(other, "shard_events_total")
    cluster.wait_until("the copy ends", lambda: "taken-over" in log.read_text())
    figures = {"copy s": time.monotonic() - began}
    cluster.await_ready()
    took = time.monotonic() - began
    rate = (cluster.metric(other, "shard_events_total") - events) / took
    return figures | {"ready s": took, "copies": log.read_text().count("taken-over"), "events/s": rate}


def rejoin(run: Round, *, items: int = 5_000_000, keys: int = 30_000_000) -> Cases:
    """A follower of three gets a new disk: at half the full rate, and without load through proxies that add 0 and 50 ms.

    The plain copy is `cp` and `sync` of a peer's outcomes, keys and entities, on the idle host. It all takes 50 GB.
    """
    with run.cluster(3) as cluster:
        fill(cluster, items, keys)
        full = load(cluster, 5, f"{FILLING} --accounts {items}")["events/s"]
        lost = (cluster.leader() + 1) % 3
        with run.scratch() as folder:
            began = time.monotonic()
            # A checkpoint may recycle a segment meanwhile.
            subprocess.run(["cp", "-r", *logs_of_state(cluster, lost), folder], check=False)
            os.sync()
            took, copied = time.monotonic() - began, sum(file.stat().st_blocks for file in folder.glob("*/*")) * 512
        yield "near: a plain copy", {"copy s": took, "events/s": full / 2, "GB": copied / 1e9}
        running = cluster.start_load(f"{SAME_ITEMS} --accounts {items} --rate {full / 2:.0f} --batch 1000 --connections 4 --seconds 900")
        yield "near: at half the rate", new_disk(cluster, lost)
        running.send_signal(signal.SIGINT)
        cluster.report(running)
        delay = start_behind_proxies(cluster)
        for ms in (0, 50):
            delay.seconds = ms / 2000
            yield f"far: {ms} ms", new_disk(cluster, (cluster.leader() + 1) % 3)


def payloads(segment: Path) -> Iterator[range]:
    """Where those of its records lie. wal/src/header.rs has the layout."""
    with segment.open("rb") as file:
        while (header := file.read(128)).startswith(b"ASZR") and struct.unpack_from("<Q", header, 24)[0] == int(segment.name[-16:], 16):
            yield (payload := range(file.tell(), file.tell() + struct.unpack_from("<I", header, 44)[0]))
            file.seek(-(-payload.stop // 4096) * 4096)


def flips(run: Round, *, bits: int = 30, items: int = 200_000) -> Cases:
    """Bits turn over in outcomes, keys and entities of all three replicas, at 5,000 events a second.

    Keys and entities get 8 MiB each, a checkpoint comes each 64 MiB, and the scrubber passes every 10 s.
    """
    changes = 'memory = { keys = "8MiB", entities = "8MiB" }', 'log = { checkpoint_bytes = "64MiB", scrub_every = "10s" }'
    with run.cluster(3, *changes) as cluster:
        fill(cluster, items, 10 * items)
        running = cluster.start_load(f"{SAME_ITEMS} --accounts {items} --rate 5000 --batch 50 --duplicates 5 --seconds 900")
        before = ballots(cluster)
        for at in range(3):
            logs = [[(file, it) for file in log.glob("segment-" + "?" * 16) for it in payloads(file) if it] for log in logs_of_state(cluster, at)]
            for number in range(bits):
                records = logs[number % len(logs)] or logs[0]
                segment, payload = records.pop(random.randrange(len(records)))
                flip_bit(segment, random.choice(payload))
        flipped = time.time()
        cluster.wait_until("two passes end", lambda: all(cluster.metric(at, "scrub_finished_time_seconds") > flipped + 20 for at in range(3)))
        running.send_signal(signal.SIGINT)
        figures = {"failed": cluster.report(running)["failed_calls"], "elections": ballots(cluster) - before}
        figures["repaired"] = sum(cluster.metric(at, "repaired_records_total") for at in range(3))
        for at in range(3):
            cluster.kill(at)
            cluster.ctl("wal", "verify", "--data", f"data-{at}")
        yield f"{3 * bits} bits", figures


def holds(run: Round, *, count: int = 5_000_000) -> Cases:
    """One replica with 16 MiB each for keys and entities, and so many holds of a day."""
    with run.cluster(1, 'memory = { keys = "16MiB", entities = "16MiB" }') as cluster:
        yield "empty", restart(cluster)
        connection = HTTPConnection(HOST, cluster.port(0))

        def post(events: list[str]) -> None:
            body = "[" + ",".join(f'{{"domain":"inventory","event":{{{event}}}}}' for event in events) + "]"
            connection.request("POST", "/v1/events?order=any", body, {"Content-Type": "application/json"})
            answer = connection.getresponse().read()
            require(answer.count(b'"status":"applied"') == len(events), f"not all were applied: {answer[:300]!r}")

        post([f'"adjust":{{"item":"item:1:{at}","delta":{count},"reason":0}}' for at in range(1000)])
        hold = '"reserve":{"item":"item:1:%d","reservation":"hold:h%d","quantity":1,"expires_in_s":86400}'
        for first in range(0, count, 2000):
            post([hold % (at % 1000, at) for at in range(first, min(first + 2000, count))])
        yield "filled", peak(cluster)
        yield "after kill -9", restart(cluster) | {"timers": cluster.metric(0, "shard_timers")}
