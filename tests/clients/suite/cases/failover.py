"""Replicas die or stand still, and the client goes on at another one."""

import json
import threading

from launcher.checks import PATIENCE_S, applied, equal, has, require, wait_until

from ..faults import STRANGER, Gate, at_first_door, lose_answer, lose_request, on_events, refuse
from ..proxy import Exchange, Reply, Rule
from ..trial import Trial, deposit


def kill_leader_at(trial: Trial, gate: Gate) -> None:
    gate.wait()
    trial.together(trial.cluster.kill_leader)
    gate.open()


def leader_killed(trial: Trial) -> None:
    driver, account, gate = trial.connect(), trial.account(), Gate(before=lose_answer)
    trial.proxy.rule = on_events(then=gate)
    calls = driver.begin_all("submit", [deposit(account)] * 200)
    kill_leader_at(trial, gate)
    endings = [driver.result(call) for call in calls]
    for ending in endings:
        applied("a call", ending)
    trial.require_balance("200 deposits", account, 200)
    equal("the balances in the responses", sorted(ending["response"]["balance"] for ending in endings), list(range(1, 201)))
    trial.require_equal_copies("200 deposits", account, 200)
    equal("get", driver.call("get", domain="bank", entity=f"account:{account}"), {"state": {"balance": 200, "id": account}})


def replica_frozen(trial: Trial) -> None:
    driver, account, cluster = trial.connect(), trial.account(), trial.cluster
    applied("a deposit before", driver.submit(deposit(trial.account())))
    trial.together(lambda: cluster.freeze(cluster.leader()))
    frozen, late_copy_ended = cluster.frozen()[0], threading.Event()
    doors: list[int] = []

    def rule(exchange: Exchange) -> None:
        # Whichever address the client uses for the event leads to the frozen replica from then on.
        if exchange.submits and not doors:
            doors.append(exchange.door)
        if not doors or exchange.door != doors[0]:
            exchange.replica = (frozen + 1 + exchange.door % 2) % 3
            exchange.relay()
            return
        exchange.replica = frozen
        try:
            exchange.relay()
        finally:
            late_copy_ended.set()

    trial.proxy.rule = rule
    applied("a deposit", driver.submit(deposit(account)))
    trial.together(cluster.heal)
    require(late_copy_ended.wait(PATIENCE_S), "the thawed replica does not answer")
    trial.require_balance("after the thaw", account, 1)
    trial.require_equal_copies("a deposit", account)


def order(trial: Trial) -> None:
    driver, account, gate = trial.connect(), trial.account(), Gate(before=lose_answer)
    # The first events are lost before the log, so events that overtake them change the balances.
    trial.proxy.rule = on_events(lose_request, Exchange.relay, then=gate)
    call = driver.begin("submit_all", events=[deposit(account, at) for at in range(1, 1061)])
    kill_leader_at(trial, gate)
    balances = [(ending.get("response") or ending) for ending in driver.result(call)["endings"]]
    equal("the responses", balances, [{"balance": at * (at + 1) // 2} for at in range(1, 1061)])
    trial.require_balance("1060 deposits", account, 1060 * 1061 // 2)
    trial.require_equal_copies("1060 deposits", account, 1060)
    free = [each for each in trial.proxy.submissions() if each.query.get("order") == "any" and len(each.events) > 1]
    require(not free, "submit_all sends with order=any")


def wrong_address(trial: Trial) -> None:
    """One of the given addresses leads to something else. The client believes nothing of it, and takes the next."""

    def claim_success(exchange: Exchange) -> None:
        answer = [{"status": "applied"} for _ in exchange.events] if exchange.submits else {"entity": "", "state": {"balance": 9}}
        exchange.answer(Reply(200, {"content-type": "application/json"}, json.dumps(answer).encode()))

    faults: dict[str, Rule] = {
        "200 without Assize-Cluster": claim_success,
        "404 in HTML": lambda exchange: exchange.answer(STRANGER),
        "307": lambda exchange: exchange.answer(Reply(307, {"location": f"{trial.proxy.urls[0]}/elsewhere"}, b"")),
        "409": refuse(409, "Another cluster"),
        "421": refuse(421, "Another host"),
    }
    driver = trial.connect()
    for what, fault in faults.items():
        account = trial.account()
        trial.proxy.rule = at_first_door(fault)
        applied(what, driver.submit(deposit(account)))
        trial.require_balance(what, account, 1)
        trial.proxy.rule = at_first_door(fault)
        equal(f"get, {what}", driver.call("get", domain="bank", entity=f"account:{account}"), {"state": {"balance": 1, "id": account}})
    require(all(exchange.path != "/elsewhere" for exchange in trial.proxy.seen), "the client followed a redirect")
    trial.proxy.rule = faults["404 in HTML"]
    has("a read when no address is a replica", driver.call("get", domain="bank", entity="account:a"), error="other")


def impatient(trial: Trial) -> None:
    """Calls that give up before the 2 s of silence are over must still leave a frozen replica."""
    driver, account = trial.connect(), trial.account()
    applied("a deposit before", driver.submit(deposit(account)))
    trial.proxy.rule = at_first_door(Exchange.stay_silent)
    wait_until("a short read succeeds", lambda: "state" in driver.call("get", domain="bank", entity=f"account:{account}", timeout_ms=700))
