"""Starts of one application as it grows."""

import ctypes
import os
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from launcher import processes
from launcher.checks import require
from launcher.replicas import Replicas

from .applications import drive, serving, start_driving
from .ledger import TRANSFERS
from .round import Cases, Figures, Round
from .state import await_worst_moment

ACCOUNTS = 10_000
LATE_TRANSFERS = 200_000
PTRACE_DETACH = 17
PTRACE_SEIZE = 0x4206
PTRACE_INTERRUPT = 0x4207
WAIT_FOR_THREADS = 0x40000000


def ages(run: Round, *, millions: str = "10 40 70 100", kills: int = 3, pause: int = 0) -> Cases:
    """A ledger with outcomes.changes=false is killed at the worst moment, several times at each of these ages.

    Each start comes after --pause seconds. The bench stops the thread that reads the late index, as if that index had no end.
    It sends transfers meanwhile, checks the books, and then lets the thread go on.
    """
    with serving(run, "ledger", 1, "outcomes.changes = false") as cluster:
        cluster.patience_s = 600
        for age in map(int, millions.split()):
            done = applied(cluster)
            drive(cluster, transfers(done, age * 1_000_000 - done))
            for kill in range(1, kills + 1):
                kill_at_worst_moment(cluster, transfers(applied(cluster), 100_000_000))
                time.sleep(pause)
                figures = start_without_late_index(cluster, lambda: transfers(applied(cluster), LATE_TRANSFERS))
                yield f"{age} M: kill {kill}", figures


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
                yield f"step {step}: kill {kill}", start_without_late_index(cluster, lambda: f"{mix} 3")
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


def start_without_late_index(cluster: Replicas, late_load: Callable[[], str]) -> Figures:
    began = time.monotonic()
    cluster.start(0)
    with ExitStack() as held:
        while not cluster.get(0, "/v1/whoami").get("ready"):
            cluster.check()
            if thread := late_thread(cluster.running[0].pid):
                held.enter_context(stopped(thread))
                break
            time.sleep(0.01)
        cluster.await_ready()
        figures = {"start s": time.monotonic() - began}
        if cluster.metric(0, "shard_index_late") == 0:
            return figures
        figures["late events/s"] = drive(cluster, late_load())["events/s"]
    released = time.monotonic()
    cluster.wait_until("the late index has come", lambda: cluster.metric(0, "shard_index_late") == 0)
    return figures | {"index s": time.monotonic() - released}


def late_thread(process: int) -> int | None:
    for thread in Path(f"/proc/{process}/task").iterdir():
        with suppress(OSError):
            if (thread / "comm").read_text() == "late-index\n":
                return int(thread.name)
    return None


@contextmanager
def stopped(thread: int) -> Iterator[None]:
    """A signal would stop all threads of the process."""
    libc = ctypes.CDLL(None, use_errno=True)

    def trace(request: int) -> None:
        require(libc.ptrace(request, thread, None, None) == 0, f"ptrace has failed: {os.strerror(ctypes.get_errno())}")

    trace(PTRACE_SEIZE)
    trace(PTRACE_INTERRUPT)
    os.waitpid(thread, WAIT_FOR_THREADS)
    try:
        yield
    finally:
        trace(PTRACE_DETACH)
