"""The client learns the members of its cluster, and follows when they change."""

import threading
import time

from launcher.checks import PATIENCE_S, applied, equal, has, require, wait_until

from ..driver import Driver
from ..faults import STRANGER, at_door, lose_request
from ..proxy import Exchange, Proxy, Rule
from ..trial import Trial, deposit

# More outcomes than all clients cause before the old members are gone.
STREAMED = 1000


def _watch_surveys(proxy: Proxy, members: int) -> threading.Event:
    """The event is set when a client has heard where so many members are."""
    heard = threading.Event()

    def rule(exchange: Exchange) -> None:
        if exchange.path != "/v1/whoami":
            exchange.relay()
            return
        reply = exchange.forward()
        exchange.answer(reply)
        if reply.status == 200 and len(reply.json()["addresses"]) == members:
            heard.set()

    proxy.rule = rule
    return heard


def members(trial: Trial) -> None:
    """The client gets one address, and must learn the others."""
    faults: dict[str, Rule] = {"is dead": lose_request, "serves something else": lambda exchange: exchange.answer(STRANGER)}
    for what, fault in faults.items():
        heard = _watch_surveys(trial.proxy, 3)
        driver, account = trial.connect(urls=trial.proxy.urls[:1]), trial.account()
        balance = _work_until([heard], driver, account)
        trial.proxy.rule = at_door(0, fault)
        applied(f"a deposit when the given address {what}", driver.submit(deposit(account)))
        trial.require_balance(f"the given address {what}", account, balance + 1)
        driver.finish()


def _work_until(heard: list[threading.Event], driver: Driver, account: str) -> int:
    """Only a client at work asks for the members. Returns the number of deposits that it has made."""
    deposits, limit = 0, time.monotonic() + PATIENCE_S
    while True:
        # One more deposit follows the answer, so the client has read it by the time that this returns.
        is_last = all(event.wait(0.3) for event in heard)
        applied("a deposit while the client learns the members", driver.submit(deposit(account)))
        deposits += 1
        if is_last:
            return deposits
        require(time.monotonic() < limit, "a client does not ask for the members")


def members_change(trial: Trial) -> None:
    """One replica grows to three, and then only the last is left. One client submits, and another only follows."""
    cluster, account, other = trial.cluster, trial.account(), trial.second_proxy()
    heard, follower_heard = _watch_surveys(trial.proxy, 3), _watch_surveys(other, 3)
    driver, follower = trial.connect(urls=trial.proxy.urls[:1]), trial.connect(urls=other.urls[:1])
    applied("a deposit before the change", driver.submit(deposit(account)))
    stream = follower.begin("outcomes", after="now", limit=STREAMED)
    wait_until("the stream is open", lambda: any(exchange.follows for exchange in other.seen))
    trial.together(cluster.add_spares)
    deposits = 1 + _work_until([heard, follower_heard], driver, account)
    trial.together(lambda: cluster.remove(0, 1))
    has("a deposit after the change", driver.submit(deposit(account)), applied=True, response={"balance": deposits + 1})
    trial.together(lambda: cluster.submit([deposit(trial.account())] * STREAMED))
    result = follower.result(stream)
    equal(f"the stream's error ({result.get('detail')})", result.get("error"), None)
    found = [outcome["position"] for outcome in result["outcomes"]]
    firsts = [outcome["position"] for outcome in cluster.outcomes_now(found[0]) if outcome["status"] != "duplicate"]
    equal("the stream across the change", found[1:], firsts[: STREAMED - 1])
