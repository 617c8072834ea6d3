"""Starts of one application as it grows."""

import time

from launcher import processes
from launcher.replicas import Replicas

from .applications import drive, serving, start_driving
from .ledger import TRANSFERS, Spent
from .round import Cases, Figures, Round
from .state import await_worst_moment, peak

ACCOUNTS = 10_000


def ages(run: Round, *, millions: str = "10 40 70 100", kills: int = 3, pause: int = 0) -> Cases:
    """A ledger with outcomes.changes=false is killed at the worst moment, several times at each of these ages.

    Each start comes after --pause seconds.
    """
    with serving(run, "ledger", 1, "outcomes.changes = false") as cluster:
        cluster.patience_s = 600
        for age in map(int, millions.split()):
            done = applied(cluster)
            count = age * 1_000_000 - done
            before = Spent.of(cluster, time.monotonic())
            drive(cluster, transfers(done, count))
            yield f"up to {age} M", Spent.of(cluster, time.monotonic()).since(before, count)
            for kill in range(1, kills + 1):
                kill_at_worst_moment(cluster, transfers(applied(cluster), 100_000_000))
                time.sleep(pause)
                yield f"{age} M: kill {kill}", start(cluster)


def tpcc_ages(run: Round, *, steps: int = 5, seconds: int = 60, kills: int = 2, pause: int = 0, warehouses: int = 4) -> Cases:
    """The same for TPC-C, which grows for --seconds before the kills of each step."""
    mix = f"mix --size {warehouses} --count"
    with serving(run, "tpcc", 1, "outcomes.changes = false") as cluster:
        cluster.patience_s = 600
        drive(cluster, f"populate --size {warehouses}")
        for step in range(1, steps + 1):
            yield f"step {step}", drive(cluster, f"{mix} {seconds}") | {"M entities": cluster.metric(0, "shard_entities") / 1e6}
            for kill in range(1, kills + 1):
                kill_at_worst_moment(cluster, f"{mix} 900")
                time.sleep(pause)
                yield f"step {step}: kill {kill}", start(cluster)
        drive(cluster, f"audit --size {warehouses}")


def kill_at_worst_moment(cluster: Replicas, options: str) -> None:
    load = start_driving(cluster, options)
    try:
        await_worst_moment(cluster)
        cluster.kill(0)
    finally:
        processes.end(load)


def transfers(after: int, count: int) -> str:
    return f"{TRANSFERS} --size {ACCOUNTS} --after {after} --count {count}"


def applied(cluster: Replicas) -> int:
    """Each account and each transfer has one key."""
    return max(cluster.metric(0, "shard_live_keys") - ACCOUNTS, 0)


def start(cluster: Replicas) -> Figures:
    began = time.monotonic()
    cluster.start(0)
    cluster.await_ready()
    return {"start s": time.monotonic() - began} | peak(cluster)
