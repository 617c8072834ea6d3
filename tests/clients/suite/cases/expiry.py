"""Keys expire and clocks differ. Neither may cause a second effect, or a false "not applied"."""

import json
from datetime import datetime, timedelta

from launcher.checks import Failure, applied, equal, has, require, wait_until

from ..driver import Driver
from ..proxy import Exchange, Reply
from ..trial import Trial, bank, deposit

TTL_S = 6


def _shift(time: str, by: timedelta) -> str:
    """Keeps the decimals as they are, because Python's times end at microseconds."""
    return (datetime.fromisoformat(time[:19]) + by).isoformat() + time[19:]


def clock_off(trial: Trial) -> None:
    """The proxy moves the cluster's clock, which to the client is the same as a wrong clock of its own."""
    for by in (timedelta(days=1), timedelta(days=-1)):

        def rule(exchange: Exchange, by: timedelta = by) -> None:
            def show(reply: Reply) -> Reply:
                if "assize-time" in reply.headers:
                    reply.headers["assize-time"] = _shift(reply.headers["assize-time"], by)
                return reply

            if exchange.submits:
                events = [event | {name: _shift(event[name], -by) for name in ("since", "deadline")} for event in exchange.events]
                exchange.body = json.dumps(events).encode()
            exchange.relay(show)

        trial.proxy.rule = rule
        driver, account = trial.connect(), trial.account()
        applied(f"the cluster's clock is off by {by}", driver.submit(deposit(account)))
        applied(f"a prepared event, with the clock off by {by}", driver.call("submit", prepared=driver.prepare(deposit(account))))
        trial.require_balance(f"the cluster's clock is off by {by}", account, 2)
        driver.finish()


def _open_in_time(trial: Trial, driver: Driver) -> str:
    """An event has half the TTL, and a busy machine can miss that."""
    for _ in range(10):
        account = trial.name()
        prepared = driver.prepare({"all": [bank("open", account=account), deposit(account)]})
        if (ending := driver.call("submit", prepared=prepared)).get("applied"):
            return account
    raise Failure(f"no prepared transaction was applied; the last ended as {ending}")


def after_the_ttl(trial: Trial) -> None:
    driver, cluster = trial.connect(), trial.cluster
    account = _open_in_time(trial, driver)
    for _ in range(10):
        sent = driver.prepare(deposit(account, 10))
        if driver.call("submit", prepared=sent).get("applied"):
            break
    else:
        raise Failure("no prepared deposit was applied")
    unsent = driver.prepare(deposit(account, 100_000))
    since, deadline = (datetime.fromisoformat(unsent[name]) for name in ("since", "deadline"))
    equal("the seconds from since to the deadline", round((deadline - since).total_seconds(), 2), TTL_S / 2)

    def stream_time() -> datetime:
        # Stream time moves only with events.
        cluster.ask("/v1/events", [deposit("nobody")])
        return datetime.fromisoformat(cluster.ask("/v1/status")["stream_time"])

    wait_until("the deadline has passed", lambda: stream_time() > deadline)
    balance, ending = trial.balance(account), driver.call("submit", prepared=unsent)
    # The proof of "expired" lasts only until one TTL after `since`.
    if stream_time() < since + timedelta(seconds=TTL_S - 1):
        has("an unsent event after its deadline", ending, ending="not_applied", status="expired")
    require(ending.get("ending") in ("not_applied", "unknown"), f"an unsent event after its deadline ended as {ending}")
    wait_until("the key is forgotten", lambda: stream_time() > deadline + timedelta(seconds=TTL_S))
    ending = driver.call("submit", prepared=sent)
    require(ending.get("ending") == "unknown" or ending.get("applied"), f"an applied event ended as {ending} after the TTL")
    trial.require_balance("prepared events after the TTL", account, balance)
    _open_in_time(trial, driver)
