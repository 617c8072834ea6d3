"""Rates and latencies under the load generator."""

import signal
import time
from contextlib import ExitStack

from launcher.checks import require
from launcher.replicas import HOST, Replicas

from .round import (
    BATCHES,
    CPUS,
    SINGLES,
    Cases,
    Figures,
    Round,
    cpu_ns,
    figures_of,
    load,
)


def rates(
    run: Round, *, replicas: int = 1, shards: int = 1, items: int = 10_000, seconds: float = 10.0, options: str = "", agreed: str = ""
) -> Cases:
    """Transfers in batches, one by one, and at 10,000 and 1,000 a second. Bytes are those of one replica's logs for each event.

    --options are those of assize-load, for another load in place of these. --agreed are those of format.
    """
    usual = {"batches": BATCHES, "one by one": SINGLES, "10,000/s": f"{SINGLES} --rate 10000", "1,000/s": f"{SINGLES} --rate 1000"}
    for name, each in ({options: options} if options else usual).items():
        with run.cluster(replicas, shards=shards, agreed=agreed) as cluster:
            same = f"--warehouse 1 --accounts {items} --books-every {max(items // 10_000, 1)}"
            # It creates the items, while the replicas prepare their logs.
            load(cluster, 1, f"--rate 10 {same}")
            counters = "shard_events_total", "log_written_bytes_total", "log_flushes_total"
            before = [cluster.metric(0, counter) for counter in counters]
            figures = load(cluster, seconds, f"{each} {same}")
            events, written, flushes = (cluster.metric(0, counter) - then for counter, then in zip(counters, before))
            yield name, figures | {"bytes": written / events, "flushes/s": flushes / seconds}


def connections(run: Round, *, seconds: float = 5.0) -> Cases:
    """Batches to one replica, on 4 connections and on 256."""
    for count in run.in_turn([4, 256]):
        with run.cluster(1) as cluster:
            # On 256 connections the first answers take seconds.
            yield f"batches: {count} connections", load(cluster, seconds, f"--batch 8190 --connections {count} --warmup 3")


def failover(run: Round) -> Cases:
    """How long nobody is answered when the leader of three is killed at 2,000 events a second."""
    with run.cluster(3) as cluster:
        running = cluster.start_load("--rate 2000 --batch 1 --connections 16 --seconds 6")
        cluster.wait_until("the load runs", lambda: "measuring" in (cluster.folder / "load.log").read_text())
        time.sleep(3)
        cluster.kill(cluster.leader())
        report = cluster.report(running)
        yield "kill -9", figures_of(report) | {"gap ms": report["longest_gap_ms"]}


def cores(run: Round, *, items: str = "10000 1000000", seconds: float = 4.0) -> Cases:
    """What a second shard and a second core bring, beside two replicas that share nothing.

    Keys live for a second, so the ring is full before anything is measured. No checkpoint is taken.
    """
    require(len(CPUS) >= 2, "this scenario needs two CPUs")
    layouts = {
        "one core: one shard": (1, [CPUS[:1]]),
        "one core: two shards": (2, [CPUS[:1]]),
        "two cores: two replicas": (1, [CPUS[:1], CPUS[1:2]]),
        "two cores: two shards": (2, [CPUS[:2]]),
    }
    for count in map(int, items.split()):
        for name, (shards, places) in run.in_turn(layouts.items()):
            agreed = f"--warden-ttl 1s --warden-capacity {5_000_000 // shards} --entity-capacity 2Mi"
            with ExitStack() as stack:
                clusters = [stack.enter_context(run.cluster(1, NO_CHECKPOINT, agreed=agreed, shards=shards, cpus=cpus)) for cpus in places]
                yield f"{count:,} items, {name}", together(clusters, count, seconds)


NO_CHECKPOINT = 'log = { bytes_max = "128GiB", checkpoint_bytes = "32GiB" }'


def together(clusters: list[Replicas], items: int, seconds: float) -> Figures:
    def counts() -> list[int]:
        of_shards = [sum(each.metric(0, f"shard_{name}_total") for each in clusters) for name in ("events", "stripes", "stripes_divided")]
        return [*of_shards, time.monotonic_ns(), sum(map(cpu_ns, clusters))]

    connections = 4 * len(clusters[0].cpus) // clusters[0].shards
    loads = [each.start_load(f"--batch 8190 --connections {connections} --accounts {items} --warmup 0 --seconds 900") for each in clusters]
    clusters[0].wait_until("the rings are full", lambda: counts()[0] > len(clusters) * (5_200_000 + items))
    before = counts()
    time.sleep(seconds)
    events, stripes, divided, ns, cpu = (now - then for now, then in zip(counts(), before))
    for cluster, running in zip(clusters, loads):
        running.send_signal(signal.SIGINT)
        cluster.report(running)
    return {"events/s": events * 1e9 / ns, "CPU ns": cpu / events, "stripes divided": divided / stripes}


def conditions(run: Round, *, keys: int = 30_000_000, seconds: float = 10.0) -> Cases:
    """What batches lose to hot entities, to a checkpoint each 256 MiB, and to so many live keys that expire as fast as they come."""

    def case(log: str, agreed: str = "", options: str = "") -> Figures:
        with run.cluster(1, log, agreed=agreed) as cluster:
            return load(cluster, seconds, f"{BATCHES} {options}")

    yield "batches: no checkpoint", (plain := case(NO_CHECKPOINT))
    yield "batches: Zipf 0.99", case(NO_CHECKPOINT, options="--skew 0.99")
    yield "batches: checkpoints", case('log.checkpoint_bytes = "256MiB"')
    ttl = max(int(keys / plain["events/s"]), 1)
    yield "batches: keys expire", case(NO_CHECKPOINT, f"--warden-ttl {ttl}s --warden-capacity {keys * 3 // 2}", f"--warmup {ttl * 2}")


def tls(run: Round, *, seconds: float = 5.0) -> Cases:
    """What TLS costs three replicas and their load generator."""
    for job, options in {"batches": BATCHES, "4,000/s": f"{SINGLES} --rate 4000"}.items():
        for side in run.in_turn(["plain", "TLS"]):
            with run.cluster(3, 'listen.without_certificate = "loopback"', agreed=None) as cluster:
                cluster.command("certificates", "tls", "--replicas", ",".join([HOST] * 3))
                cluster.changes += ['tls.identity = "tls/replica-{replica}.pem"'] * (side == "TLS")
                cluster.found()
                yield f"{job}: {side}", load(cluster, seconds, options + " --identity tls/client.pem" * (side == "TLS"))


def soak(run: Round, *, seconds: float = 600.0, busy_loops: int = 0) -> Cases:
    """Elections among three replicas under full load, with a checkpoint each 256 MiB and keys that live for 10 s."""
    log = 'log = { bytes_max = "2GiB", checkpoint_bytes = "256MiB" }'
    with run.cluster(3, log, agreed="--warden-ttl 10s --warden-capacity 32Mi") as cluster:
        # In their first second the replicas prepare their logs and touch their tables.
        load(cluster, 2, BATCHES)
        for _ in range(busy_loops):
            cluster.spawn("busy", "sh", "-c", "while :; do :; done")
        before = ballots(cluster)
        yield "full load", load(cluster, seconds, BATCHES) | {"elections": ballots(cluster) - before}


def ballots(cluster: Replicas) -> int:
    return max(int(cluster.get(at).get("ballot_round", 0)) for at in cluster.running)
