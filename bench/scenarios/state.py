"""Replicas with much state: starts, state beyond memory, and new members."""

import itertools
import re
import time
from collections.abc import Sequence
from pathlib import Path

from launcher import processes
from launcher.checks import Failure
from launcher.replicas import Replicas

from .host import little_memory
from .loads import NO_CHECKPOINT, ballots
from .round import BATCHES, CPUS, Cases, Figures, Round, load

# Several loads work on the same items, and check the books of a few.
SAME_ITEMS = "--warehouse 1 --books-every 1000"
FILLING = f"{SAME_ITEMS} --batch 8190 --connections 2"


def restart(cluster: Replicas, within: Sequence[str] = ()) -> Figures:
    """How long it takes until the replica is ready."""
    cluster.kill(0)
    began = time.monotonic()
    cluster.start(0, within=within)
    cluster.await_ready()
    return {"start s": time.monotonic() - began} | peak(cluster)


def await_worst_moment(cluster: Replicas) -> None:
    """Under load, watches one checkpoint follow another. Returns when the next one is nearly as far behind as it gets."""

    def marks() -> tuple[int, int]:
        text = cluster.request(0, "/metrics")[1].decode()
        published, checkpoint = (int(re.findall(rf'assize_slot{{mark="{it}"}} (\d+)', text)[0]) for it in ("published", "checkpoint"))
        return checkpoint, published - checkpoint

    seen: dict[int, int] = {}
    while True:
        checkpoint, behind = marks()
        seen[checkpoint] = behind
        # The first one was not watched from its beginning, and may have come while there was no load.
        # The distance can shrink as the state grows, so the last one is the measure.
        if len(seen) >= 3 and behind >= 0.95 * list(seen.values())[-2]:
            return
        time.sleep(0.02)


def start_at_worst_moment(cluster: Replicas, load: processes.Process) -> Figures:
    try:
        await_worst_moment(cluster)
        cluster.running[0].kill()
    finally:
        processes.end(load)
    return restart(cluster)


def peak(cluster: Replicas) -> Figures:
    return {"peak MB": int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{cluster.running[0].pid}/status").read_text())[0]) * 1024 / 1e6}


def fill(cluster: Replicas, items: int, keys: int) -> Figures:
    """Creates the items, and adds keys by transfers between a few. Returns the last rate of those."""
    figures = load(cluster, 0.1, f"{FILLING} --accounts {items}")
    while cluster.metric(0, "shard_live_keys") < keys:
        figures = load(cluster, 1 if keys < 20_000_000 else 4, f"{FILLING} --accounts 10000")
    return figures


def cold(run: Round, *, items: int = 4_000_000, rate: int = 5000) -> Cases:
    """A start at the worst moment, where nearly each event reads the disk: in batches, and one by one at --rate."""
    memory = 'memory = { keys = "16MiB", entities = "80MiB" }'
    with run.cluster(1, memory, agreed=f"--warden-capacity 20000000 --entity-capacity {2 * items}") as cluster:
        fill(cluster, items, 0)
        for name, options in {"batches": FILLING, "one by one": f"{SAME_ITEMS} --rate {rate} --connections 16"}.items():
            yield f"start: {name}", start_at_worst_moment(cluster, cluster.start_load(f"{options} --accounts {items} --seconds 900"))


def recovery(run: Round, *, events: int = 10_000_000, shards: int = 1, cores: int = 1) -> Cases:
    """A start after kill -9: from the log alone, and with a checkpoint each 256 MiB."""
    for side, log in {"log": NO_CHECKPOINT, "checkpoint": 'log.checkpoint_bytes = "256MiB"'}.items():
        with run.cluster(1, log, shards=shards, cpus=CPUS[:cores]) as cluster:
            # Well below what the replica can do, so that the number of events is the one asked for.
            load(cluster, events / 400_000, f"{BATCHES} --rate 400000 --warmup 0")
            yield f"start: {side}", restart(cluster)


def aged(run: Round, *, keys: int = 146_000_000) -> Cases:
    """One replica under batches: its first 10 s, 10 s with so many live keys, and a start after kill -9. It takes 40 GB."""
    with run.cluster(1) as cluster:
        yield "batches: at first", load(cluster, 10, BATCHES)
        while cluster.metric(0, "shard_live_keys") < keys:
            load(cluster, 5, f"{SAME_ITEMS} {BATCHES}")
        yield "batches: aged", load(cluster, 10, BATCHES) | peak(cluster)
        yield "after kill -9", restart(cluster)


def large(run: Round, *, items: int = 20_000_000, keys: int = 64_000_000, seconds: float = 20.0, limit: int = 0) -> Cases:
    """One replica with 16 MiB for keys and 80 MiB for entities, and many times that on its disk.

    With --limit the kernel kills it above so many MB, which needs root.
    """
    memory = 'memory = { keys = "16MiB", entities = "80MiB" }'
    agreed = f"--warden-capacity {keys * 3 // 2 + 20_000_000} --entity-capacity {items * 11 // 10}"
    with little_memory(limit * 10**6) as within, run.cluster(1, memory, agreed=agreed) as cluster:
        single = f"{SAME_ITEMS} --rate 10000 --connections 16"

        def measure(options: str) -> Figures:
            reads, events = cluster.metric(0, "shard_page_reads_total"), cluster.metric(0, "shard_live_keys")
            figures = load(cluster, seconds, f"--accounts {items} --warmup {seconds / 4} {options}") | peak(cluster)
            reads, events = cluster.metric(0, "shard_page_reads_total") - reads, cluster.metric(0, "shard_live_keys") - events
            return figures | {"reads": reads / events}

        yield "empty", restart(cluster, within)
        yield "10,000 items beside cold keys", fill(cluster, items, keys) | peak(cluster)
        yield "batches: uniform", measure(FILLING)
        yield "batches: Zipf 0.99", measure(f"{FILLING} --skew 0.99")
        yield "10,000/s: uniform", measure(single)
        yield "after kill -9 at 10,000/s", restart(cluster, within)
        cluster.changes.append("memory.prewarm = false")
        restart(cluster, within)
        yield "10,000/s: no pre-warming", measure(single)
        yield "batches: no pre-warming", measure(FILLING)
        taken = cluster.metric(0, "checkpoints_taken_total")
        while cluster.metric(0, "checkpoints_taken_total") == taken:
            load(cluster, 0.5, f"{SAME_ITEMS} --accounts {items} --rate 20000 --batch 1000 --connections 1")
        cluster.changes[-1] = 'log.checkpoint_bytes = "64MiB"'
        yield "just after a checkpoint", restart(cluster, within)
        yield from small_checkpoints(cluster, items, 2 * seconds)


def small_checkpoints(cluster: Replicas, items: int, seconds: float) -> Cases:
    # A merge that the kill cut off begins again, and is not the checkpoint's work.
    before = 0
    while before != (before := cluster.metric(0, "shard_run_bytes")):
        time.sleep(2)
    # Each event takes a slot of its own, so few of them fill the log.
    running, seen = cluster.start_load(f"{SAME_ITEMS} --accounts {items} --seconds {seconds} --connections 1"), dict[int, tuple[int, int]]()
    while running.poll() is None:
        taken = cluster.metric(0, "checkpoints_taken_total")
        written = cluster.metric(0, 'shard_run_bytes|log_written_bytes_total(?=.*"(?:parts|keys)")')
        seen.setdefault(taken, (cluster.metric(0, "shard_live_keys"), written))
        time.sleep(0.1)
    cluster.report(running)
    for then, now in itertools.pairwise(list(seen.values())[1:]):
        yield "a small checkpoint", {"changes": 2 * (now[0] - then[0]), "written MB": (now[1] - then[1]) / 1e6}


def merge(run: Round, *, items: int = 5_000_000, seconds: float = 10.0) -> Cases:
    """Latency on three replicas with 38 MiB of memory through a full merge, at 10,000 events a second by Zipf 0.99.

    That load would need a quarter of an hour to bring a full merge about, so a burst of batches comes before each window.
    """
    changes, keys = ('log.checkpoint_bytes = "256MiB"', 'memory = { keys = "8MiB", entities = "30MiB" }'), items * 16 // 5
    window = f"{SAME_ITEMS} --accounts {items} --skew 0.99 --rate 10000 --connections 16"
    with run.cluster(3, *changes, agreed=f"--warden-capacity {keys + 30_000_000} --entity-capacity {items * 11 // 10}") as cluster:
        fill(cluster, items, keys)
        for _ in range(40):
            load(cluster, 0.6 * seconds, f"{FILLING} --accounts {items}")
            before = [cluster.metric(at, "shard_run_bytes") for at in range(3)]
            figures = load(cluster, seconds, window)
            if any(cluster.metric(at, "shard_run_bytes") < before[at] for at in range(3)):
                yield "a full merge ends", figures
                yield from (("afterwards", load(cluster, seconds, window)) for _ in range(2))
                return
            yield "after a burst", figures
        raise Failure("no full merge ended in a window")


def members(run: Round, *, items: int = 10_000_000, seconds: float = 30.0, nice: int = 0) -> Cases:
    """The rate of three replicas while a learner takes their checkpoint over. Keys live for 10 s, and it takes 40 GB.

    The learner shares the CPUs and the disk. With --nice 19 it gets little more CPU time than the others leave.
    """
    with run.cluster(3, agreed=f"--warden-ttl 10s --warden-capacity 16Mi --entity-capacity {items + 100_000}") as cluster:

        def rate() -> Figures:
            events, before = cluster.metric(0, "shard_events_total"), ballots(cluster)
            time.sleep(seconds)
            return {"events/s": (cluster.metric(0, "shard_events_total") - events) / seconds, "elections": ballots(cluster) - before}

        running = cluster.start_load(f"{BATCHES} --accounts {items} --seconds 1800")
        cluster.wait_until("the items exist", lambda: cluster.metric(0, "shard_entities") >= items)
        filled = cluster.get(0)["slots"]["published"]
        cluster.wait_until("checkpoints have them", lambda: all(cluster.get(at)["slots"]["checkpoint"] > filled for at in range(3)))
        cluster.ctl("members", "add", cluster.addresses("federation", [3]), "--learner", "--http", cluster.addresses("http"))
        cluster.join(3)
        yield "full load: before", rate()
        began = time.monotonic()
        cluster.start(3, within=["nice", "-n", str(nice)])
        yield "full load: beside the learner", rate()
        running.kill()
        cluster.wait_until("the learner has the items", lambda: cluster.metric(3, "shard_entities") >= items)
        yield "the take-over", {"s": time.monotonic() - began}
