"""Applications that were not designed for the engine: `engine/examples/applications.rs`."""

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager

from launcher import processes
from launcher.processes import output
from launcher.replicas import Replicas

from .host import little_memory
from .peers import PEERS, postgres
from .round import CPUS, Cases, Figures, Round
from .state import peak, start_at_worst_moment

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


def start_driving(cluster: Replicas, options: str) -> processes.Process:
    words = ["drive", "--to", cluster.addresses("client"), *options.split()]
    return processes.start([cluster.program, *words], cluster.folder / "drive.log", piped=True)


def tpcc(run: Round, *, warehouses: int = 4, seconds: int = 30, sides: str = "PostgreSQL 1 3 1x2", mib: int = 0) -> Cases:
    """The full mix of TPC-C without pauses, beside PostgreSQL with stored procedures at its best number of clients.

    A side is REPLICAS or REPLICASxCORES. --mib is the memory for entities, and PostgreSQL's shared buffers. Its processes and its
    page cache then get 128 MiB more, which needs root; Assize gets 16 MiB for keys. One replica on one core is then killed
    just before a checkpoint becomes active.
    """
    for side in run.in_turn(sides.split()):
        if side == "PostgreSQL":
            schema = f"\\set warehouses {warehouses}\n{(PEERS / 'tpcc.sql').read_text()}"
            with little_memory(mib and (mib + 128) << 20) as within, postgres(run, schema.encode(), f"{mib or 2048}MB", within) as server:
                mix = MIX.replace("WAREHOUSES", str(warehouses))
                # In little memory the kernel kills it with 32 clients.
                rates = {clients: server.measure(2, clients, mix)["events/s"] for clients in (32, 16, 8, 4)[bool(mib) :]}
                yield "mix: PostgreSQL", server.measure(seconds, max(rates, key=rates.__getitem__), mix)
            continue
        replicas, cores = map(int, f"{side}x1".split("x")[:2])
        with serving(run, "tpcc", replicas, *[f'memory = {{ keys = "16MiB", entities = "{mib}MiB" }}'] * (mib > 0), cores=cores) as cluster:
            drive(cluster, f"populate --size {warehouses}")
            yield f"mix: {side}", (full := drive(cluster, f"mix --size {warehouses} --count {seconds}") | peak(cluster))
            if replicas > 1:
                yield f"{side} at half its rate", drive(cluster, f"mix --size {warehouses} --count 10 --rate {full['events/s'] / 2:.0f}")
            elif cores == 1:
                yield f"{side} after kill -9", start_at_worst_moment(cluster, start_driving(cluster, f"mix --size {warehouses} --count 900"))
            drive(cluster, f"audit --size {warehouses}")
