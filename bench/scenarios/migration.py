"""A change of a type under load, beside PostgreSQL's."""

import signal
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from launcher.replicas import Replicas

from .modules import await_compiler, publish
from .peers import PEERS, postgres
from .round import Cases, Figures, Round

CALM_SECONDS = 8


def migration(run: Round, *, folder: str = "target/modules", entities: int = 1_000_000, terminals: int = 1000) -> Cases:
    """Three replicas widen the balances of the bank in TypeScript under full load, and PostgreSQL runs `ALTER COLUMN … TYPE`.

    The time of Assize begins with the command, and ends when all entities are rewritten. `kept` is the clients' rate in that time,
    over that before and after it. `max ms` is the longest wait of a writer.
    --folder has bank-typescript.wasm and wider-typescript.wasm, which tests/typescript/run builds.
    """
    for side in run.in_turn(["PostgreSQL", "Assize"]):
        yield f"widen: {side}", of_postgres(run, entities) if side == "PostgreSQL" else of_assize(run, Path(folder), entities, terminals)


def of_assize(run: Round, folder: Path, entities: int, terminals: int) -> Figures:
    with run.cluster(3, agreed=f"--entity-capacity {2 * entities + 40_000} --warden-ttl 1m --warden-capacity 64M") as cluster:
        publish(cluster, (folder / "bank-typescript.wasm").resolve())
        await_compiler(cluster, "bank")
        leader = cluster.leader()
        options = f"drive payments --to {cluster.addresses('client')} --terminals {terminals} --size {entities} --count {2**32 - 1}"
        cluster.spawn("drive", cluster.programs / "examples/applications", *options.split())
        cluster.wait_until("the load runs", lambda: events(cluster, leader) > 2 * entities + 200_000)
        before = calm_rate(cluster, leader)
        probe = cluster.start_load(f"--domain bank --events transfer --domains-from {cluster.addresses('http', [0])} --rate 200 --seconds 3600")
        began = time.monotonic()
        earlier = events(cluster, leader)
        switch = publish(cluster, (folder / "wider-typescript.wasm").resolve())
        cluster.wait_until("the migration begins", lambda: cluster.metric(leader, "sweep_done_percent") >= 0)
        while cluster.metric(leader, "sweep_done_percent") >= 0:
            time.sleep(0.5)
        took = time.monotonic() - began
        during = (events(cluster, leader) - earlier - entities) / took
        probe.send_signal(signal.SIGINT)
        longest = cluster.report(probe)["latency_us"]["max"] / 1000
        calm = (before + calm_rate(cluster, leader)) / 2
        return {"s": took, "max ms": longest, "calm events/s": calm, "switch s": switch, "kept": during / calm}


def events(cluster: Replicas, at: int) -> int:
    return cluster.metric(at, "shard_events_total")


def calm_rate(cluster: Replicas, at: int) -> float:
    earlier = events(cluster, at)
    time.sleep(CALM_SECONDS)
    return (events(cluster, at) - earlier) / CALM_SECONDS


def of_postgres(run: Round, entities: int) -> Figures:
    schema = (PEERS / "postgres.sql").read_text().replace("generate_series(1, 10000)", f"generate_series(1, {entities})") + "CHECKPOINT;"
    transfer = f"\\set a random(1, {entities})\n\\set b random(1, {entities})\nSELECT transfer_one(gen_random_uuid(), :a, :b, 1);"
    with postgres(run, schema.encode()) as server, ThreadPoolExecutor() as pool:
        calm = server.measure(CALM_SECONDS, 64, transfer)["events/s"]
        load = pool.submit(server.measure, 2 * CALM_SECONDS, 64, transfer)
        time.sleep(2)
        began = time.monotonic()
        server.sql(b"ALTER TABLE account ALTER COLUMN balance TYPE numeric(39)")
        return {"s": time.monotonic() - began, "max ms": load.result()["max ms"], "calm events/s": calm}
