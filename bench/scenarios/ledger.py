"""The ledger template beside TigerBeetle."""

import itertools
import json
import re
import shutil
import time
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from launcher import processes
from launcher.checks import require
from launcher.processes import output
from launcher.replicas import HOST, Replicas, reserve_ports

from .applications import drive, serving, start_driving
from .round import Cases, Figures, Round, cpu_ns
from .state import peak, start_at_worst_moment

TRANSFERS = "transfers --terminals 32760"


@dataclass
class Spent:
    """What the replicas have spent together, until some moment of a load."""

    seconds: float
    cpu_ns: int
    written_bytes: int

    @staticmethod
    def of(cluster: Replicas, seconds: float) -> "Spent":
        counts = (Path(f"/proc/{process.pid}/io").read_text() for process in cluster.running.values())
        return Spent(seconds, cpu_ns(cluster), sum(int(re.findall(r"^write_bytes: (\d+)", it, re.MULTILINE)[0]) for it in counts))

    def since(self, before: "Spent", transfers: float) -> Figures:
        return {
            "events/s": transfers / (self.seconds - before.seconds),
            "CPU µs": (self.cpu_ns - before.cpu_ns) / transfers / 1000,
            "bytes": (self.written_bytes - before.written_bytes) / transfers,
        }


def of_tigerbeetle(run: Round, replicas: int, options: str) -> Figures:
    """Its own benchmark, with its default caches. It indexes both accounts of a transfer, so it has statements, too."""
    with run.scratch() as folder, ExitStack() as held:
        addresses = "--addresses=" + ",".join(f"{HOST}:{reserve_ports(1, held)}" for _ in range(replicas))
        for at in range(replicas):
            output(["tigerbeetle", "format", "--cluster=0", f"--replica={at}", f"--replica-count={replicas}", f"data-{at}"], folder)
            held.callback(processes.end, processes.start(["tigerbeetle", "start", addresses, f"data-{at}"], folder / f"{at}.log"))
        printed = output(["sh", "-c", f"tigerbeetle benchmark {addresses} --no-history --query-count=0 --clients=4 {options} 2>&1"], folder)
    return {"events/s": int(re.findall(r"load accepted = (\d+)", printed)[0])}


def by_tenths(cluster: Replicas, transfers: int, options: str) -> Cases:
    load = start_driving(cluster, f"{TRANSFERS} --tenths --count {transfers} {options}")
    try:
        spent = [Spent.of(cluster, float(line)) for line in itertools.islice(load.stdout or (), 11)]
        printed, _ = load.communicate()
        require(load.returncode == 0, f"the load failed\n{processes.tail(cluster.folder / 'drive.log')}")
    finally:
        processes.end(load)
    yield "transfers: Assize", json.loads(printed) | spent[-1].since(spent[0], transfers) | peak(cluster)
    for number, (before, after) in enumerate(itertools.pairwise(spent), 1):
        yield f"tenth: {number}", after.since(before, transfers / 10)


def ledger(
    run: Round, *, transfers: int = 10_000_000, accounts: int = 10_000, ids: str = "rising", replicas: int = 1, cores: int = 1, books: int = 1
) -> Cases:
    """The ledger's transfers with both statements, whose --ids are rising or random.

    One replica is then killed just before a checkpoint becomes active, and gives 100 lines of a statement: first, and once more.
    If the command `tigerbeetle` is there, it runs beside, with as many replicas, accounts and transfers.
    """
    for side in run.in_turn(["TigerBeetle"] * bool(shutil.which("tigerbeetle")) + ["Assize"]):
        if side == "TigerBeetle":
            order = "--id-order=random" * (ids == "random")
            yield "transfers: TigerBeetle", of_tigerbeetle(run, replicas, f"--account-count={accounts} --transfer-count={transfers} {order}")
            continue
        with serving(run, "ledger", replicas, cores=cores) as cluster:
            options = f"--size {accounts} --books {books} --ids {ids}"
            yield from by_tenths(cluster, transfers, options)
            if replicas > 1:
                continue
            more = start_driving(cluster, f"{TRANSFERS} {options} --after {transfers} --count {10 * transfers + 10_000_000}")
            yield "after kill -9", start_at_worst_moment(cluster, more)
            for name in ("first", "again") if books == 1 and transfers >= 100 * accounts else ():
                before = cluster.metric(0, "shard_page_reads_total")
                figures = drive(cluster, f"statements --size {accounts} --count 200")
                yield f"statement, {name}", figures | {"reads": (cluster.metric(0, "shard_page_reads_total") - before) / 200}


def restoration(run: Round, *, transfers: int = 20_000_000) -> Cases:
    """A ledger with one open reservation and outcomes.changes=false is backed up and restored. It starts, and is killed at the worst moment."""
    with serving(run, "ledger", 1, "outcomes.changes = false") as cluster:
        accounts = [{"open": {"account": name, "currency": "EUR", "limit": "none"}} for name in ("cash", "wallet")]
        reservation = {"transfer": {"transfer": "hotel", "debit": "wallet", "credit": "cash", "amount": 30, "pending": 86400}}
        for event in [*accounts, reservation]:
            answer = cluster.request(0, "/v1/events", {"domain": "ledger", "event": event})[1]
            require(json.loads(answer).get("status") == "applied", f"the reservation has failed: {answer!r}")
        drive(cluster, f"{TRANSFERS} --size 10000 --count {transfers}")
        cluster.kill(0)
        cluster.ctl("backup", "take", "backup", "--data", "data-0")
        shutil.rmtree(cluster.folder / "data-0")
        began = time.monotonic()
        cluster.ctl("restore", "backup", "--data", "data-0", "--replica", "0")
        restored = time.monotonic()
        cluster.start(0)
        cluster.await_ready()
        yield "after the restore", {"restore s": restored - began, "start s": time.monotonic() - restored} | peak(cluster)
        more = start_driving(cluster, f"{TRANSFERS} --size 10000 --after {transfers} --count {transfers + 10_000_000}")
        yield "after kill -9", start_at_worst_moment(cluster, more)
        require(cluster.metric(0, "shard_timers") == 1, "the reservation has lost its timer")
