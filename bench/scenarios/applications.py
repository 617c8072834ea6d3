"""Applications that were not designed for the engine: `engine/examples/applications.rs`."""

import json
import os
import re
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from launcher import processes
from launcher.processes import output
from launcher.replicas import HOST, Replicas, reserve_ports

from .host import little_memory
from .peers import PEERS, postgres
from .round import CPUS, Cases, Figures, Round
from .state import peak, restart

MIX = r"""
\set w random(1, WAREHOUSES)
\set d random(1, 10)
\set card random(1, 100)
\if :card <= 45
CALL new_order(:w, :d, '');
\elif :card <= 88
SELECT payment(:w, :d);
\elif :card <= 92
SELECT delivery(:w);
\elif :card <= 96
SELECT * FROM order_status(:w, :d);
\else
SELECT stock_level(:w, :d);
\endif
"""


@contextmanager
def serving(run: Round, application: str, replicas: int, *changes: str, cores: int = 1) -> Iterator[Replicas]:
    os.environ["APPLICATION"] = application
    with run.cluster(replicas, *changes, agreed=None, shards=cores, cpus=CPUS[:cores]) as cluster:
        cluster.program = run.programs / "examples/applications"
        cluster.found()
        yield cluster


def drive(cluster: Replicas, options: str) -> Figures:
    figures: Figures = json.loads(output([cluster.program, "drive", "--to", cluster.addresses("client"), *options.split()]))
    return figures


def tpcc(run: Round, *, warehouses: int = 4, seconds: int = 30, sides: str = "PostgreSQL 1 3 1x2", mib: int = 0) -> Cases:
    """The full mix of TPC-C without pauses, beside PostgreSQL with stored procedures at its best number of clients.

    A side is REPLICAS or REPLICASxCORES. --mib is the memory for entities, and PostgreSQL's shared buffers. Its processes and its
    page cache then get 128 MiB more, which needs root; Assize gets 16 MiB for keys.
    """
    for side in run.in_turn(sides.split()):
        if side == "PostgreSQL":
            schema = f"\\set warehouses {warehouses}\n{(PEERS / 'tpcc.sql').read_text()}"
            with little_memory(mib and (mib + 128) << 20) as within, postgres(run, schema.encode(), f"{mib or 2048}MB", within) as measure:
                mix = MIX.replace("WAREHOUSES", str(warehouses))
                # In little memory the kernel kills it with 32 clients.
                rates = {clients: measure(2, clients, mix)["events/s"] for clients in (32, 16, 8, 4)[bool(mib) :]}
                yield "mix: PostgreSQL", measure(seconds, max(rates, key=rates.__getitem__), mix)
            continue
        replicas, cores = map(int, f"{side}x1".split("x")[:2])
        with serving(run, "tpcc", replicas, *[f'memory = {{ keys = "16MiB", entities = "{mib}MiB" }}'] * (mib > 0), cores=cores) as cluster:
            drive(cluster, f"populate --size {warehouses}")
            yield f"mix: {side}", (full := drive(cluster, f"mix --size {warehouses} --count {seconds}") | peak(cluster))
            if replicas > 1:
                yield f"{side} at half its rate", drive(cluster, f"mix --size {warehouses} --count 10 --rate {full['events/s'] / 2:.0f}")
            drive(cluster, f"audit --size {warehouses}")


def of_tigerbeetle(run: Round, replicas: int, accounts: int, transfers: int) -> Figures:
    """Its own benchmark, with its default caches. It indexes both accounts of a transfer, so it has statements, too."""
    with run.scratch() as folder, ExitStack() as held:
        addresses = "--addresses=" + ",".join(f"{HOST}:{reserve_ports(1, held)}" for _ in range(replicas))
        for at in range(replicas):
            output(["tigerbeetle", "format", "--cluster=0", f"--replica={at}", f"--replica-count={replicas}", f"data-{at}"], folder)
            held.callback(processes.end, processes.start(["tigerbeetle", "start", addresses, f"data-{at}"], folder / f"{at}.log"))
        options = f"{addresses} --no-history --account-count={accounts} --transfer-count={transfers} --query-count=0 --clients=4"
        printed = output(["sh", "-c", f"tigerbeetle benchmark {options} 2>&1"], folder)
    return {"events/s": int(re.findall(r"load accepted = (\d+)", printed)[0])}


def ledger(run: Round, *, transfers: int = 10_000_000, accounts: int = 10_000, replicas: int = 1) -> Cases:
    """The ledger's transfers with both statements. Then 100 lines of a statement: after a restart, and once more.

    If the command `tigerbeetle` is there, it runs beside, with as many replicas, accounts and transfers.
    """
    for side in run.in_turn(["TigerBeetle"] * bool(shutil.which("tigerbeetle")) + ["Assize"]):
        if side == "TigerBeetle":
            yield "transfers: TigerBeetle", of_tigerbeetle(run, replicas, accounts, transfers)
            continue
        with serving(run, "ledger", replicas) as cluster:
            yield "transfers: Assize", drive(cluster, f"transfers --size {accounts} --count {transfers} --terminals 32760") | peak(cluster)
            if replicas > 1:
                continue
            yield "after kill -9", restart(cluster)
            for name in ("first", "again"):
                before = cluster.metric(0, "shard_page_reads_total")
                figures = drive(cluster, f"statements --size {accounts} --count 200")
                yield f"statement, {name}", figures | {"reads": (cluster.metric(0, "shard_page_reads_total") - before) / 200}
