"""The same rules compiled in and as a module."""

import json
import time
from pathlib import Path

from launcher import processes
from launcher.checks import require
from launcher.replicas import Replicas

from .applications import drive, serving, start_driving
from .loads import ballots
from .peers import of_postgres
from .round import Cases, Figures, Round

LOADS = {"bank": "payments", "ledger": "transfers"}


def publish(cluster: Replicas, module: Path) -> float:
    began = time.monotonic()
    cluster.command("publish", module, "--http", cluster.addresses("http"))
    return time.monotonic() - began


def await_compiler(cluster: Replicas, name: str) -> None:
    cluster.wait_until("the compiler", lambda: cluster.get(0, f"/v1/domains/{name}")["module"]["runtime"] == "compiler")


def under_load(cluster: Replicas, module: Path | None) -> Figures:
    load = start_driving(cluster, "payments --tenths --size 10000 --rate 20000 --count 100000")
    try:
        for _ in range(3):
            next(iter(load.stdout or ()))
        took = {"publish s": publish(cluster, module)} if module else {}
        printed = list(load.stdout or [])[-1]
        require(load.wait() == 0, f"the load failed\n{processes.tail(cluster.folder / 'drive.log')}")
    finally:
        processes.end(load)
    figures: Figures = json.loads(printed)
    return figures | took


def modules(run: Round, *, folder: str = "target/modules", transfers: int = 1_000_000) -> Cases:
    """The bank and the ledger in full batches on one core, compiled in and as modules. The bank gets five times the --transfers.

    Then three replicas take 20,000 transfers a second, with a publish of the bank and without one.
    --folder has bank.wasm and ledger.wasm, which `.ci/run modules` builds.
    """
    files = {name: Path(folder, f"{name}.wasm").resolve() for name in LOADS}
    for name, load in LOADS.items():
        for side in run.in_turn(["compiled in", "module"]):
            with serving(run, name, 1) as cluster:
                if side == "module":
                    publish(cluster, files[name])
                    await_compiler(cluster, name)
                count = transfers * (5 if name == "bank" else 1)
                yield f"{name}: {side}", drive(cluster, f"{load} --terminals 32760 --size 10000 --count {count}")
    for side in run.in_turn(["no publish", "a publish"]):
        with serving(run, "bank", 3) as cluster:
            yield f"under load: {side}", under_load(cluster, files["bank"] if side == "a publish" else None)


def looping(run: Round, *, folder: str = "target/modules") -> Cases:
    """How long `--back` takes at three replicas while every transfer of the bank loops, and whether they elect another leader.

    --folder has bank.wasm, and looping.wasm: the same with `while core::hint::black_box(true) {}` in the rule for a transfer.
    """
    for runtime in run.in_turn(["compiler", "interpreter"]):
        with serving(run, "bank", 3, f"modules.interpret = {str(runtime == 'interpreter').lower()}") as cluster:
            publish(cluster, Path(folder, "bank.wasm").resolve())
            flood = f"--domain bank --events transfer --domains-from {cluster.addresses('http', [0])} --batch 100 --seconds 60"
            publish(cluster, Path(folder, "looping.wasm").resolve())
            before = ballots(cluster)
            cluster.start_load(flood)
            cluster.wait_until("events loop", lambda: "their fuel" in (cluster.folder / "replica-0.log").read_text())
            began = time.monotonic()
            cluster.command("publish", "--back", "--domain", "bank", "--http", cluster.addresses("http"))
            yield runtime, {"back s": time.monotonic() - began, "elections": ballots(cluster) - before}


def typescript(run: Round, *, folder: str = "target/modules", transfers: int = 300_000) -> Cases:
    """The bank in TypeScript in full batches on one core, beside PostgreSQL with one call of a stored procedure for each transfer.

    --folder has bank-typescript.wasm, which tests/typescript/run builds.
    """
    yield "bank: PostgreSQL", of_postgres(run, seconds=5, connections=64, batch=1)
    with serving(run, "bank", 1) as cluster:
        publish(cluster, Path(folder, "bank-typescript.wasm").resolve())
        await_compiler(cluster, "bank")
        yield "bank: TypeScript", drive(cluster, f"payments --terminals 32760 --size 10000 --count {transfers}")


def trying(run: Round, *, folder: str = "target/modules", transfers: int = 10_000_000) -> Cases:
    """`assize publish --try` beside `assizectl replay`, on a backup with all transfers of the bank as a module.

    --folder has bank.wasm, which `.ci/run modules` builds.
    """
    module = Path(folder, "bank.wasm").resolve()
    with serving(run, "bank", 1, 'log = { bytes_max = "64GiB", checkpoint_bytes = "16GiB" }') as cluster:
        publish(cluster, module)
        await_compiler(cluster, "bank")
        drive(cluster, f"payments --terminals 32760 --size 10000 --count {transfers}")
        cluster.kill(0)
        cluster.ctl("backup", "take", "backups", "--data", "data-0")
        backup = next((cluster.folder / "backups").glob("slot-*"))
        commands = {"replay": ["ctl", "replay", "--json", "--data", backup], "try": ["publish", module, "--try", backup]}
        for side in run.in_turn(list(commands)):
            began = time.monotonic()
            printed = cluster.command(*commands[side])
            took = time.monotonic() - began
            require(side == "try" or json.loads(printed)["events"] >= transfers, f"a checkpoint has cut the log short: {printed}")
            yield f"bank: {side}", {"s": took}
