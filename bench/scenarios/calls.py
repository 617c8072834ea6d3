"""Calls to the outside, beside two engines for durable execution. `bench/peers/calls.mjs` has their job, and the load."""

import json
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from launcher import processes
from launcher.checks import Json, equal, require, wait_until
from launcher.processes import output
from launcher.replicas import HOST, reserve_ports

from .modules import await_compiler, publish
from .peers import PEERS, postgres
from .round import TARGET, Cases, Round, need

INSTALLED = TARGET / "peers"
ACCOUNTS = b"CREATE TABLE account AS SELECT id, 1000000 AS balance, '' AS receipt FROM generate_series(0, 999) id;"
ACCOUNTS += b"ALTER TABLE account ADD PRIMARY KEY (id);"


def calls(run: Round, *, folder: str = "target/modules", seconds: int = 10, callers: int = 64, sides: str = "Restate DBOS Assize") -> Cases:
    """Payouts that debit an account, call a stub and store its answer, beside Restate and DBOS. Then the delay at three idle replicas.

    --folder has payouts-typescript.wasm, which tests/typescript/run builds. Restate looks for updates at each start, so this runs
    only in a network namespace that has nothing but loopback:

        npm install --ignore-scripts --prefix target/peers @restatedev/restate-server@1.8.1 @restatedev/restate-sdk@1.18.4 \\
            @dbos-inc/dbos-sdk@5.3.0
        unshare -n sh -c 'ip link set lo up && bench/run calls'
    """
    need("node", "curl")
    INSTALLED.mkdir(exist_ok=True)
    shutil.copy(PEERS / "calls.mjs", INSTALLED)
    module = Path(folder, "payouts-typescript.wasm").resolve()
    with ExitStack() as held:
        stub = reserve_ports(1, held)
        for side in run.in_turn(sides.split()):
            if side == "Assize":
                told = of_assize(run, module, 1, stub, f"{callers} {seconds} 0")
            else:
                with (restate if side == "Restate" else dbos)(run, stub) as port:
                    told = load(port, stub, f"{side.lower()} {callers} {seconds} 0")
            yield f"{callers} callers: {side}", {"calls/s": told["rate"]}
        told = of_assize(run, module, 3, stub, "1 4 20")
        yield "from the answer to the stub", {"p50 ms": told["p50"], "p99 ms": told["p99"]}


def load(port: int, stub: int, options: str) -> Json:
    return dict(json.loads(output(["node", INSTALLED / "calls.mjs", "load", port, stub, *options.split()])))


def of_assize(run: Round, module: Path, replicas: int, stub: int, options: str) -> Json:
    with run.cluster(replicas, f'calls.payments = {{ url = "http://{HOST}:{stub}", domains = ["payouts"] }}') as cluster:
        publish(cluster, module)
        await_compiler(cluster, "payouts")
        told = load(cluster.port(cluster.leader()), stub, f"assize {options}")
        listed = cluster.ctl("list", "payouts", "--json", "--http", cluster.addresses("http"))
        equal("the hooks that have run", sum(json.loads(line)["state"].get("paid", 0) for line in listed.splitlines()), told["payouts"])
        return told


def await_port(port: int) -> None:
    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((HOST, port)) == 0

    wait_until(f"port {port} listens", listens)


def start_job(held: ExitStack, folder: Path, role: str, port: int, *others: int) -> None:
    words = ["env", "RESTATE_LOGGING=WARN", "node", str(INSTALLED / "calls.mjs"), role, *map(str, [port, *others])]
    held.callback(processes.end, processes.start(words, folder / "job.log"))
    await_port(port)


@contextmanager
def restate(run: Round, stub: int) -> Iterator[int]:
    require([name for _, name in socket.if_nameindex()] == ["lo"], "Restate may only run in a namespace with nothing but loopback: see --help")
    with run.scratch() as folder, ExitStack() as held:
        node, ingress, admin, job = range(first := reserve_ports(4, held), first + 4)
        words = f"env DO_NOT_TRACK=1 RESTATE_DISABLE_TELEMETRY=true RESTATE_INGRESS__BIND_PORT={ingress} RESTATE_ADMIN__BIND_PORT={admin}"
        program = INSTALLED / "node_modules/@restatedev/restate-server-linux-x64/bin/restate-server"
        options = f"--listen-mode tcp --bind-ip {HOST} --advertised-host {HOST} --bind-port {node} --default-num-partitions 2 --base-dir data"
        held.callback(processes.end, processes.start([*words.split(), program, *options.split()], folder / "restate.log"))
        start_job(held, folder, "restate", job, stub)
        register = ["curl", "-sf", "--noproxy", "*", f"{HOST}:{admin}/deployments", "--json", json.dumps({"uri": f"http://{HOST}:{job}"})]
        wait_until("Restate has the job", lambda: subprocess.run(register, capture_output=True, check=False).returncode == 0)
        await_port(ingress)
        yield ingress


@contextmanager
def dbos(run: Round, stub: int) -> Iterator[int]:
    with postgres(run, ACCOUNTS) as server, ExitStack() as held:
        port = reserve_ports(1, held)
        start_job(held, server.folder, "dbos", port, stub, server.port)
        yield port
