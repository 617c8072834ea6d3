"""Rules in TypeScript as users write them, beside their twins in PL/pgSQL. `bench/rules/` has both."""

import json
import random
import time
from pathlib import Path

from launcher.checks import Json, equal
from launcher.processes import Process, output
from launcher.replicas import Replicas

from .businesses import BUSINESSES, Business, Event
from .modules import LOADS, await_compiler, publish
from .peers import postgres
from .round import CPUS, TOP, Cases, Figures, Round, cpu_ns, figures_of
from .state import start_at_worst_moment

CONNECTIONS = 32
POSTGRES_BATCH = 500
FULL_BATCHES = "--batch 8190 --connections 4"
CALM_SECONDS = 8


def rules(
    run: Round, *, folder: str = "target/modules", events: int = 100_000, names: str = "orders metering", sides: str = "1 PostgreSQL"
) -> Cases:
    """Two applications in TypeScript beside stored procedures: the server's CPU time for an event, in batches and one by one.

    A side is PostgreSQL, or a number of cores. All get the same events, a fifth of them one by one, and must end with the same states.
    --folder has orders-typescript.wasm and metering-typescript.wasm, which tests/typescript/run builds.
    """
    for name in names.split():
        business = BUSINESSES[name](events, random.Random(run.number))
        results: list[Json] = []
        for side in run.in_turn(sides.split()):
            if side == "PostgreSQL":
                yield from of_postgres(run, name, business, results)
            else:
                yield from of_assize(run, Path(folder, f"{name}-typescript.wasm").resolve(), business, int(side), results)
        for other in results[1:]:
            equal("the states of two sides", other, results[0])


def parts_of(business: Business) -> dict[str, range]:
    """The places in the load of the events of each job."""
    in_batches = len(business.load) * 4 // 5 // POSTGRES_BATCH * POSTGRES_BATCH
    singles = (len(business.load) - in_batches) // CONNECTIONS * CONNECTIONS
    return {"in batches": range(in_batches), "one by one": range(in_batches, in_batches + singles)}


def of_assize(run: Round, module: Path, business: Business, cores: int, results: list[Json]) -> Cases:
    name = module.stem.split("-")[0]
    options = {"in batches": f"--batch 2000 --connections {4 * cores}", "one by one": f"--connections {CONNECTIONS}"}
    with run.cluster(1, shards=cores, cpus=CPUS[:cores]) as cluster:
        publish(cluster, module)
        await_compiler(cluster, name)
        replay(cluster, name, business.setup, options["in batches"])
        for job, part in parts_of(business).items():
            yield f"{name} {job}: Assize on {cores}", replay(cluster, name, business.load[part.start : part.stop], options[job])
        states = {entity: cluster.get(0, f"/v1/entities/{name}/{entity}")["state"] for entity in business.compared}
        results.append({entity: [int(state[field]) for field in business.fields] for entity, state in states.items()})


def replay(cluster: Replicas, domain: str, events: list[Event], options: str) -> Figures:
    lines = (json.dumps({"domain": domain, "event": {name: fields}, "expect": "applied"}) for name, fields in events)
    file = cluster.folder / "events.jsonl"
    file.write_text("\n".join(lines))
    options += f" --domains-from {cluster.addresses('http')} --speed max --order none --json -"
    before_ns = cpu_ns(cluster)
    printed = output([cluster.programs / "assize-load", "replay", file, cluster.addresses("client"), *options.split()])
    return {"CPU µs": (cpu_ns(cluster) - before_ns) / len(events) / 1000, "events/s": figures_of(json.loads(printed))["events/s"]}


def of_postgres(run: Round, name: str, business: Business, results: list[Json]) -> Cases:
    """The events wait in a table, so nothing is sent or parsed for them."""
    schema = copied("setup", business.setup) + copied("load", business.load) + (TOP / f"bench/rules/{name}.sql").read_text()
    schema += "ALTER TABLE event ADD PRIMARY KEY (number); DROP TABLE setup, load; VACUUM ANALYZE; CHECKPOINT;"
    with postgres(run, schema.encode()) as server:
        for job, part in parts_of(business).items():
            batch = POSTGRES_BATCH if job == "in batches" else 1
            connections = 1 if job == "in batches" else CONNECTIONS
            script = f"\\set first {part.start} + (:turn * {connections} + :client_id) * {batch}\n\\set turn :turn + 1\n"
            chosen = "number = :first" if batch == 1 else f"number >= :first AND number < :first + {batch}"
            script += f"SELECT count(decide(event)) FROM event WHERE {chosen};"
            before_ns = server.cpu_ns()
            began = time.monotonic()
            server.bench(f"-D turn=0 -c {connections} -t {len(part) // batch // connections}", script)
            rate = len(part) / (time.monotonic() - began)
            yield f"{name} {job}: PostgreSQL", {"CPU µs": (server.cpu_ns() - before_ns) / len(part) / 1000, "events/s": rate}
        columns = ", ".join(f'"{field}"' for field in business.fields)
        states = {}
        for entity in business.compared:
            table, key = entity.split(":", 1)
            states[entity] = json.loads(server.sql(f"SELECT json_build_array({columns}) FROM {table} WHERE id = '{key}'".encode()))
        results.append(states)


def copied(table: str, events: list[Event]) -> str:
    rows = "".join(f"{number}\t{name}\t{json.dumps(fields)}\n" for number, (name, fields) in enumerate(events))
    return f"CREATE UNLOGGED TABLE {table} (number integer, name text, fields jsonb); COPY {table} FROM STDIN;\n{rows}\\.\n"


def backfill(run: Round, *, folder: str = "target/modules", entities: int = 1_000_000) -> Cases:
    """A backfill in TypeScript on one core: on an idle replica beside the same events from a client, and under full load.

    --folder has bank-typescript.wasm and bonus-typescript.wasm, which tests/typescript/run builds.
    """
    accounts = [f"saver-{number}" for number in range(entities)]
    for side in run.in_turn(["idle", "loaded"]):
        with run.cluster(1, agreed=f"--entity-capacity {2 * entities + 20_000} --warden-ttl 1m --warden-capacity 64M") as cluster:
            publish(cluster, Path(folder, "bank-typescript.wasm").resolve())
            await_compiler(cluster, "bank")
            replay(cluster, "bank", [("open", {"account": account}) for account in accounts], FULL_BATCHES)
            if side == "loaded":
                start_driving(cluster, LOADS["bank"])
            during = swept(cluster, Path(folder, "bonus-typescript.wasm").resolve(), entities)
            if side == "idle":
                random.shuffle(accounts)
                deposits = [("deposit", {"account": account, "amount": 1}) for account in accounts]
                yield "idle: a client", replay(cluster, "bank", deposits, FULL_BATCHES)
                yield "idle: the backfill", {"events/s": entities / during["s"], "s": during["s"]}
            else:
                before = cluster.metric(0, "shard_events_total")
                time.sleep(CALM_SECONDS)
                yield "clients: afterwards", {"events/s": (cluster.metric(0, "shard_events_total") - before) / CALM_SECONDS}
                yield "clients: during the backfill", during


def start_driving(cluster: Replicas, load: str) -> Process:
    options = f"drive {load} --to {cluster.addresses('client')} --terminals 32760 --size 10000 --count {2**32 - 1}"
    before = cluster.metric(0, "shard_events_total")
    driver = cluster.spawn("drive", cluster.programs / "examples/applications", *options.split())
    cluster.wait_until("the load runs", lambda: cluster.metric(0, "shard_events_total") > before + 100_000)
    return driver


def swept(cluster: Replicas, module: Path, entities: int) -> Figures:
    """How long the module's backfill takes, and the rate of all other events meanwhile."""
    cluster.spawn("publish", cluster.program, "publish", module, "--http", cluster.addresses("http"))
    cluster.wait_until("the backfill begins", lambda: cluster.metric(0, "sweep_done_percent") >= 0)
    began = time.monotonic()
    before = cluster.metric(0, "shard_events_total")
    cluster.wait_until("the backfill ends", lambda: cluster.metric(0, "sweep_done_percent") < 0)
    took = time.monotonic() - began
    return {"events/s": (cluster.metric(0, "shard_events_total") - before - entities) / took, "s": took}


def starts(run: Round, *, folder: str = "target/modules") -> Cases:
    """A start after kill -9 at the worst moment, with the bank and the ledger in TypeScript.

    --folder has bank-typescript.wasm and ledger-typescript.wasm, which tests/typescript/run builds.
    """
    for name, load in LOADS.items():
        with run.cluster(1) as cluster:
            publish(cluster, Path(folder, f"{name}-typescript.wasm").resolve())
            await_compiler(cluster, name)
            yield name, start_at_worst_moment(cluster, start_driving(cluster, load))
