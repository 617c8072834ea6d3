"""Everyday jobs, on a small input and on a larger one."""

import json
import time
from collections.abc import Callable, Iterable
from pathlib import Path

from launcher.checks import Json, equal
from launcher.processes import output
from launcher.replicas import Replicas
from suite.driver import Driver
from suite.trial import Client

from .clients import install
from .modules import await_compiler, publish
from .round import TOP, Cases, Round

ACCOUNTS = 100
LANGUAGES = "python typescript java go"
FEW = 100
"""The size of the jobs that do not grow with the input."""

Jobs = dict[str, Callable[[], object]]


def jobs(run: Round, *, folder: str = "target/modules", rows: int = 20_000, times: int = 10, languages: str = LANGUAGES) -> Cases:
    """Commands, clients and the Kafka connector on one core: with so many rows, and so many times more.

    The replica gets that many items, reservations, and transfers of the ledger. A job that names a number has that size on both sides.
    --folder has ledger.wasm, which `.ci/run modules` builds.
    """
    module = Path(folder, "ledger.wasm").resolve()
    clients = [install(run, language) for language in languages.split()]
    seconds: dict[int, dict[str, float]] = {}
    for size in run.in_turn([rows, rows * times]):
        agreed = f"--entity-capacity {8 * size + 100_000}"
        with run.cluster(1, agreed=agreed) as cluster:
            publish(cluster, module)
            await_compiler(cluster, "ledger")
            seconds[size] = timed(imports(cluster, size)) | timed(reads(cluster, size)) | timed(backups(cluster, module))
        with run.cluster(1, agreed=f"{agreed} --warden-ttl 1s") as cluster:
            timed(imports(cluster, size, with_ledger=False))
            seconds[size] |= timed({"purge, with keys that live for 1 s": lambda: ask(cluster, "purge")})
        for client in clients:
            with run.cluster(1, agreed=agreed) as cluster:
                seconds[size] |= timed(calls(cluster, client, size))
        printed = output(["env", f"ASSIZE_BIN={run.programs}", TOP / "tests/kafka/run", "Backlog", size])
        seconds[size]["Kafka, from a topic to a topic"] = float(printed.split()[-1])
    for job in seconds[rows]:
        for size in sorted(seconds):
            yield f"{job}: {size:,} rows", {"s": seconds[size][job]}


def timed(jobs: Jobs) -> dict[str, float]:
    seconds = {}
    for name, job in jobs.items():
        began = time.monotonic()
        job()
        seconds[name] = time.monotonic() - began
    return seconds


def ask(cluster: Replicas, words: str, *more: str) -> str:
    return cluster.ctl(*words.split(), *more, "--http", cluster.addresses("http"))


def imports(cluster: Replicas, size: int, *, with_ledger: bool = True) -> Jobs:
    """All clusters here have the same seeds, so `submit` takes them for one, and needs --again."""

    def write(name: str, lines: Iterable[str]) -> None:
        (cluster.folder / name).write_text("\n".join(lines))

    def reserve(number: int) -> Json:
        item = 0 if number < FEW else number
        fields = {"item": f"item:1:{item}", "reservation": f"reservation:{number}", "quantity": 1}
        return {"domain": "inventory", "event": {"reserve": fields}}

    write("items.csv", ["item,delta,reason", *(f"item:1:{number},1000,0" for number in range(size))])
    write("reservations.jsonl", (json.dumps(reserve(number)) for number in range(size)))
    of_inventory: Jobs = {
        "import a table": lambda: ask(cluster, "submit --again items.csv --each-row inventory/adjust"),
        "import JSON": lambda: ask(cluster, "submit --again reservations.jsonl"),
    }
    if not with_ledger:
        return of_inventory
    write("accounts.csv", ["account,currency,limit", "cash,EUR,none", *(f"a{number},EUR,none" for number in range(ACCOUNTS))])
    write("transfers.csv", ["transfer,debit,credit,amount", *(f"t{number},cash,a{number % ACCOUNTS},1" for number in range(size))])
    ask(cluster, "submit --again accounts.csv --each-row ledger/open")
    transfers = "submit --again transfers.csv --each-row ledger/transfer"
    return of_inventory | {"import transfers from one account": lambda: ask(cluster, transfers)}


def reads(cluster: Replicas, size: int) -> Jobs:
    def lines(count: int, words: str) -> Callable[[], None]:
        command = f"'{cluster.programs}/assizectl' {words} --json --http {cluster.addresses('http')} | wc -l"
        return lambda: equal(f"the lines of `{words}`", int(output(["sh", "-c", command])), count)

    return {
        "list a domain": lines(2 * size, "list inventory"),
        "list a kind as a table": lambda: ask(cluster, "list ledger --kind transfer --csv"),
        f"list {FEW} by their owner": lines(FEW, "list inventory --of item:1:0"),
        "list 1 by a prefix": lines(1, f"list inventory --prefix item:1:{size - 1}"),
        "list an index": lines(size, "list ledger --index statement --equal cash"),
        f"list {FEW} of an index": lines(FEW, f"list ledger --index statement --equal cash --reverse --limit {FEW}"),
        "get 1": lambda: ask(cluster, "get ledger transfer:t0"),
        "query 1": lambda: ask(cluster, "query ledger", '{"statement": {"account": "cash"}}'),
        "follow the outcomes": lines(3 * size, f"tail --from oldest --limit {3 * size}"),
    }


def calls(cluster: Replicas, client: Client, size: int) -> Jobs:
    """The times include the way through the driver of the clients' suite, which takes and gives JSON."""
    driver = Driver(client.driver, cluster.folder / "driver.log")
    equal("connect", driver.call("connect", urls=[f"http://{cluster.addresses('http')}"]), {"ok": True})
    events = [{"domain": "inventory", "event": {"adjust": {"item": f"item:1:{number}", "delta": 1, "reason": 0}}} for number in range(size)]

    def gives_all(member: str, call: str, **members: object) -> Callable[[], None]:
        return lambda: equal(f"the {member} of {call}", len(driver.call(call, **members)[member]), size)

    return {
        f"{client.language}, submit all": gives_all("endings", "submit_all", events=events),
        f"{client.language}, list a domain": gives_all("entities", "list", domain="inventory"),
        f"{client.language}, follow the outcomes": gives_all("outcomes", "outcomes", after="oldest", limit=size),
        f"{client.language}, close": driver.finish,
    }


def backups(cluster: Replicas, module: Path) -> Jobs:
    def ctl(words: str) -> Callable[[], str]:
        return lambda: cluster.ctl(*words.split())

    def start() -> None:
        cluster.start(0)
        cluster.await_ready()

    return {
        "take a backup": ctl("backup take backups --data data-0"),
        "verify it": ctl("backup verify backups"),
        "restore it": ctl("restore backups --data restored --replica 0"),
        "try rules on it": lambda: cluster.command("publish", module, "--try", "backups"),
        "kill the replica": lambda: cluster.kill(0),
        "verify its logs": ctl("wal verify --data data-0"),
        "show the history of 1": ctl("history inventory/item:1:7 --data data-0"),
        "start it": start,
    }
