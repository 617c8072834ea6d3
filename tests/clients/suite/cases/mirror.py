"""`tools/examples/mirror.py` keeps an SQLite table current, although it and the replicas are killed or replaced."""

import json
import random
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

from launcher import processes
from launcher.checks import Json, equal, wait_until

from ..trial import TOP, Trial


def _event(kind: str, item: int, **members: object) -> Json:
    return {"domain": "inventory", "event": {kind: {"item": f"sku:1:Käse {item}"} | members}}


def _await_table(trial: Trial, file: Path, stock: int | None) -> None:
    """Every transaction keeps the stock, so each state on the way must have all of it."""

    def is_current() -> bool:
        table: dict[str, Json] = {}
        with suppress(sqlite3.OperationalError), closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True)) as db:
            table = {entity: json.loads(state) for entity, state in db.execute("SELECT entity, state FROM entities")}
        if table and stock:
            equal("the stock in the table", sum(state["quantity"] for name, state in table.items() if name.startswith("sku:")), stock)
        return table == expected

    expected = trial.cluster.states("inventory")
    wait_until("the table is current", is_current)


def mirror(trial: Trial) -> None:
    cluster, file, dice = trial.cluster, trial.cluster.folder / "shop.db", random.Random(1)
    words: list[str | Path] = [trial.client.folder / "venv/bin/python", TOP / "tools/examples/mirror.py", file, *cluster.urls]
    words += ["--identity", "tls/client.pem"]
    cluster.submit([_event("count", at, quantity=1000) for at in range(20)])
    for turn in range(6):
        process = processes.start(words, trial.log())
        _await_table(trial, file, 20_000)
        if turn == 3:
            cluster.kill(0)
        events = [_event("reserve", 0, reservation=f"hold:r{turn}", quantity=1)]
        events += [_event("release", 0, reservation=f"hold:r{turn - 1}")] if turn else []
        for _ in range(20):
            events.append({"all": [_event("adjust", dice.randrange(20), delta=1 if at < 20 else -1, reason=0) for at in range(40)]})
        cluster.submit(events)
        if turn % 2:
            _await_table(trial, file, 20_000)
        if turn < 5:
            processes.end(process)
    cluster.reformat()
    cluster.submit([_event("count", 100 + at, quantity=1) for at in range(15)])
    _await_table(trial, file, None)
    processes.end(process)
