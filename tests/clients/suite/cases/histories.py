"""Porcupine, a checker of linearizability from outside, judges what callers saw under a kill and a pause."""

import json
import time
from concurrent.futures import ThreadPoolExecutor

from launcher import processes
from launcher.checks import Json, applied, equal, wait_until

from ..trial import TOP, Trial, deposit

CALLERS, CALLS = 3, 60


def _verdict(history: list[Json]) -> str:
    return processes.output(["go", "run", "-buildvcs=false", "."], TOP / "tests/clients/porcupine", json.dumps(history).encode()).strip()


def linearizable(trial: Trial) -> None:
    cluster, account = trial.cluster, trial.account()
    history: list[Json] = []
    is_over = False

    def work(caller: int) -> None:
        driver = trial.connect(urls=cluster.urls[caller : caller + 1])
        while not is_over:
            for amount in (caller + 1, 0):
                began = time.monotonic_ns()
                if amount:
                    applied("a deposit", ending := driver.submit(deposit(account, amount)))
                state = ending["response"] if amount else driver.call("get", domain="bank", entity=f"account:{account}")["state"]
                history.append({"caller": caller, "call": began, "return": time.monotonic_ns(), "amount": amount} | state)

    def go_on() -> None:
        known = len(history)

        def have_all_worked() -> bool:
            return len(history) > known + CALLS and len({each["caller"] for each in history[known:]}) == CALLERS

        wait_until("all callers go on", lambda: have_all_worked() or any(each.done() for each in callers))

    with ThreadPoolExecutor(CALLERS) as pool:
        callers = [pool.submit(work, caller) for caller in range(CALLERS)]
        try:
            for fault in (cluster.kill_leader, cluster.heal, lambda: cluster.freeze(cluster.leader()), cluster.heal):
                go_on()
                trial.together(fault)
            go_on()
        finally:
            is_over = True
    for each in callers:
        each.result()
    trial.note = f"{len(history)} calls"
    equal("the history", _verdict(history), "Ok")
    # The checker must see a read that lacks only the last deposit.
    stale, now = sorted({each["balance"] for each in history})[-2], time.monotonic_ns()
    equal("a stale read", _verdict([*history, {"call": now, "return": now + 1, "amount": 0, "balance": stale}]), "Illegal")
