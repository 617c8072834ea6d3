"""Applications that were not designed for the engine: `engine/examples/applications.rs`."""

import json
import os
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager

from launcher.processes import output
from launcher.replicas import Replicas

from .peers import PEERS, postgres
from .round import CPUS, Cases, Figures, Round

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

    A side is REPLICAS or REPLICASxCORES. --mib is the memory for entities, and PostgreSQL's shared buffers; that keeps the page cache.
    """
    for side in run.in_turn(sides.split()):
        if side == "PostgreSQL":
            schema = f"\\set warehouses {warehouses}\n{(PEERS / 'tpcc.sql').read_text()}"
            with postgres(run, schema.encode(), f"{mib or 2048}MB") as measure:
                mix = MIX.replace("WAREHOUSES", str(warehouses))
                rates = {clients: measure(2, clients, mix)["events/s"] for clients in (32, 16, 8, 4)}
                yield "mix: PostgreSQL", measure(seconds, max(rates, key=rates.__getitem__), mix)
            continue
        replicas, cores = map(int, f"{side}x1".split("x")[:2])
        with serving(run, "tpcc", replicas, *[f'memory.entities = "{mib}MiB"'] * (mib > 0), cores=cores) as cluster:
            drive(cluster, f"populate --size {warehouses}")
            yield f"mix: {side}", (full := drive(cluster, f"mix --size {warehouses} --count {seconds}"))
            if replicas > 1:
                yield f"{side} at half its rate", drive(cluster, f"mix --size {warehouses} --count 10 --rate {full['events/s'] / 2:.0f}")
            drive(cluster, f"audit --size {warehouses}")


def ledger(run: Round, *, transfers: int = 10_000_000, accounts: int = 10_000) -> Cases:
    """The ledger's transfers with both statements on one replica, and 100 lines of a statement, read twice.

    If the command `tigerbeetle` is there, its own benchmark runs beside, with as many accounts and transfers.
    """
    if shutil.which("tigerbeetle"):
        options = f"--no-history --account-count={accounts} --transfer-count={transfers} --query-count=0"
        printed = output(["sh", "-c", f"tigerbeetle benchmark {options} 2>&1"], run.folder)
        yield "transfers: TigerBeetle", {"events/s": int(re.findall(r"load accepted = (\d+)", printed)[0])}
    with serving(run, "ledger", 1) as cluster:
        yield "transfers: Assize", drive(cluster, f"transfers --size {accounts} --count {transfers} --terminals 8190")
        for name in ("first", "again"):
            before = cluster.metric(0, "shard_page_reads_total")
            figures = drive(cluster, f"statements --size {accounts} --count 200")
            yield f"statement, {name}", figures | {"reads": (cluster.metric(0, "shard_page_reads_total") - before) / 200}
