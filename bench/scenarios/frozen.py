"""Whether one thread of the HTTP interface can hold up another (B35)."""

import ctypes
import os
import select
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.client import HTTPConnection
from pathlib import Path

from launcher import processes
from launcher.checks import require
from launcher.replicas import HOST, Replicas

from .rest import fund, prepared, send, transfer
from .round import CPUS, SINGLES, Cases, Round

PTRACE_SEIZE = 0x4206
PTRACE_INTERRUPT = 0x4207
PTRACE_DETACH = 17
WAIT_FOR_THREADS = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)
PATIENCE_S = 5


def trace(request: int, thread: int) -> None:
    answer = LIBC.ptrace(ctypes.c_long(request), ctypes.c_long(thread), None, None)
    require(answer == 0, f"ptrace of the replica's thread {thread} failed: {os.strerror(ctypes.get_errno())}")


@contextmanager
def freezing(thread: int) -> Iterator[None]:
    """The thread stands still wherever it is, with all locks that it holds."""
    trace(PTRACE_SEIZE, thread)
    trace(PTRACE_INTERRUPT, thread)
    os.waitpid(thread, WAIT_FOR_THREADS)
    try:
        yield
    finally:
        trace(PTRACE_DETACH, thread)


def is_in_system_call(task: Path) -> bool:
    return not (task / "syscall").read_text().startswith("-1")


def connection_beside(cluster: Replicas, thread: int) -> HTTPConnection:
    """A connection that the other of two threads serves. Each thread gets one of the first two."""
    both = [HTTPConnection(HOST, cluster.port(0), timeout=PATIENCE_S) for _ in range(2)]
    for connection in both:
        send(cluster, connection, prepared([transfer(0)]))
    with freezing(thread):
        for connection in both:
            connection.request("GET", "/healthz")
        ready, _, _ = select.select([connection.sock for connection in both], [], [], PATIENCE_S)
    require(len(ready) == 1, f"{len(ready)} of two connections were answered while one thread stood still")
    for connection in both:
        connection.getresponse().read()
    return next(connection for connection in both if connection.sock in ready)


def frozen(run: Round, *, stops: int = 20_000) -> Cases:
    """Stops one of two HTTP threads again and again under load. Each time the other must get a prepared event applied.

    It fails if the stopped thread holds a lock that the other one needs.
    """
    bodies = [prepared([transfer(number)]) for number in range(stops)]
    with run.cluster(1, f"http.cpus = {CPUS[:2]}") as cluster:
        fund(cluster)
        tasks = Path(f"/proc/{cluster.running[0].pid}/task").iterdir()
        task = next(task for task in tasks if (task / "comm").read_text() == "http\n")
        connection = connection_beside(cluster, int(task.name))
        load = cluster.start_load(f"{SINGLES} --http {cluster.addresses('http')} --seconds 3600")
        try:
            cluster.wait_until("the load runs", lambda: "measuring" in (cluster.folder / "load.log").read_text())
            at_work = 0
            slowest = 0.0
            for body in bodies:
                # The thread needs time to take up its requests again.
                time.sleep(0.0003)
                with freezing(int(task.name)):
                    at_work += not is_in_system_call(task)
                    took, _ = send(cluster, connection, body)
                slowest = max(slowest, took)
        finally:
            processes.end(load)
        yield "one of two threads stopped", {"stops": stops, "within its own code": at_work, "max ms": slowest * 1000}
