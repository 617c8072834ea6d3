"""The clients in Python, TypeScript, Java and Go, installed as their users have them."""

import json
import os
import shutil
import statistics
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.client import HTTPConnection
from pathlib import Path

from launcher import processes
from launcher.checks import equal, require
from launcher.processes import output
from launcher.replicas import HOST, Replicas
from suite.driver import Driver
from suite.trial import Client

from .peers import redis_bank
from .rest import FUNDS, ITEMS, fund, prepared, send, transfer
from .round import TOP, Cases, Figures, Round, load

# For each language: how the callers wait, and what the program calls the two clients.
PAIRS = {"go": [("goroutines", "assize", "go-redis")], "java": [("futures", "assize-async", "lettuce"), ("threads", "assize", "jedis")]}
WARM_MS = {"go": 1000, "java": 8000}


def install(run: Round, language: str) -> Client:
    client = Client(language, run.folder / language.removesuffix("-sync"))
    if not client.folder.exists():
        client.folder.mkdir()
        output([Client(client.folder.name, client.folder).script, "install", client.folder])
    return client


def build_callers(client: Client, cluster: Replicas) -> list[str | Path]:
    """Returns the command. The program uses the installed package and generated types."""
    folder = client.folder / "callers"
    shutil.copytree(TOP / "bench/clients" / client.language, folder, dirs_exist_ok=True)
    generated = json.loads(cluster.ctl("generate", client.language, "inventory", "--http", cluster.addresses("http"), "--json"))
    (folder / "inventory").mkdir(exist_ok=True)
    (folder / "inventory" / generated["file"]).write_text(generated["source"])
    if client.language == "go":
        output(["go", "mod", "edit", "-replace", "assize.example/assize=../assize"], folder)
        output(["go", "build", "-trimpath", "-buildvcs=false", "."], folder)
        return [folder / "callers"]
    repository = Path(os.environ.get("ASSIZE_CLIENTS_DIR", TOP / "target/clients")).resolve() / "java/repository"
    copy = ["org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies", "-DoutputDirectory=lib"]
    output(["mvn", "--batch-mode", "--quiet", f"-Dmaven.repo.local={repository}", *copy], folder)
    path = f"{folder}:{folder}/lib/*:{client.folder}/lib/*"
    output(["javac", "-cp", path, "Callers.java", "inventory/Inventory.java"], folder)
    return ["java", "-cp", path, "Callers"]


@contextmanager
def started(words: list[str | Path], log: Path) -> Iterator[Callable[[int], Figures]]:
    """Gives a function that runs a round."""
    process = processes.start(words, log, piped=True)

    def one_round(milliseconds: int) -> Figures:
        assert process.stdin and process.stdout
        process.stdin.write(b"%d\n" % milliseconds)
        process.stdin.flush()
        figures = process.stdout.readline().split()
        require(len(figures) == 3, f"the callers failed\n{processes.tail(log)}")
        applied, wall_us, cpu_us = map(int, figures)
        return {"events/s": applied * 1e6 / wall_us, "client CPU µs": cpu_us / applied}

    yield one_round
    processes.end(process)


def callers(run: Round, *, languages: str = "go java", pairs: int = 7) -> Cases:
    """1,000 callers transfer under remembered keys, on one replica and on Redis, in turns of 1.5 s."""
    for language in languages.split():
        for style, own, rival in PAIRS[language]:
            with run.cluster(1) as cluster, redis_bank(run) as (port, script):
                fund(cluster)
                command, http = build_callers(install(run, language), cluster), cluster.addresses("http")
                with (
                    started([*command, rival, f"{HOST}:{port}", "1000", script], cluster.folder / "rival.log") as theirs,
                    started([*command, own, f"http://{http}", "1000", script], cluster.folder / "own.log") as ours,
                ):
                    theirs(WARM_MS[language])
                    ours(WARM_MS[language])
                    for side, one_round in [(rival, theirs), ("Assize", ours)] * pairs:
                        yield f"{language}, {style}: {side}", one_round(1500)
                listed = map(json.loads, cluster.ctl("list", "inventory", "--json", "--http", http).splitlines())
                equal("Assize's books", sum(item["state"]["quantity"] for item in listed), ITEMS * FUNDS)


def p50(driver: Driver) -> Figures:
    result = driver.call("latency", domain="inventory", event=transfer(0), count=200)
    require("times_us" in result, f"a call failed: {result}")
    return {"p50 ms": statistics.median(result["times_us"]) / 1000}


def latency(run: Round, *, languages: str = "python python-sync typescript java go", turns: int = 7) -> Cases:
    """One caller in each language on three replicas, at the leader and at a follower, beside the load generator and bare HTTP."""
    clients = [install(run, language) for language in languages.split()]
    with run.cluster(3) as cluster:
        fund(cluster)
        leader, drivers = cluster.leader(), dict[str, Driver]()
        for client in clients:
            for place, at in {"the leader": leader, "a follower": (leader + 1) % 3}.items():
                driver = drivers[f"{client.language} at {place}"] = Driver(client.driver, cluster.folder / "driver.log")
                equal("connect", driver.call("connect", urls=[f"http://{cluster.addresses('http', [at])}"]), {"ok": True})
                # Compilers at run time need some thousand calls.
                end = time.monotonic() + (4 if client.language in ("java", "typescript") else 0.1)
                while time.monotonic() < end:
                    p50(driver)
        bare = HTTPConnection(HOST, cluster.port(leader))
        for _ in range(turns):
            yield "one caller: Rust", {"p50 ms": load(cluster, 0.3, "--connections 1 --warmup 0.1 --accounts 10 --warehouse 2")["p50 ms"]}
            times = [send(cluster, bare, prepared([transfer(0)]))[0] for _ in range(200)]
            yield "one caller: bare HTTP", {"p50 ms": statistics.median(times) * 1000}
            yield from ((f"one caller: {name}", p50(driver)) for name, driver in drivers.items())
        for driver in drivers.values():
            driver.finish()
