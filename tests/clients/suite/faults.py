"""Rules for the proxy that several cases use."""

import itertools
import json
import threading

from launcher.checks import PATIENCE_S, require

from .proxy import Exchange, Reply, Rule

STRANGER = Reply(404, {"content-type": "text/html"}, b"<h1>Not Found</h1>")


def on_events(*rules: Rule, then: Rule = Exchange.relay) -> Rule:
    """Each rule takes one request with events, and `then` takes the later ones. All other requests pass."""
    turns = itertools.chain(rules, itertools.repeat(then))
    return lambda exchange: (next(turns) if exchange.submits else Exchange.relay)(exchange)


def at_door(door: int, rule: Rule) -> Rule:
    return lambda exchange: (rule if exchange.door == door else Exchange.relay)(exchange)


def at_first_door(rule: Rule) -> Rule:
    """The address that gets the first event or read has the fault from then on."""
    doors: list[int] = []

    def choose(exchange: Exchange) -> None:
        if exchange.submits or exchange.path.startswith("/v1/entities/"):
            doors.append(exchange.door)
        (rule if doors[:1] == [exchange.door] else Exchange.relay)(exchange)

    return choose


def problem(status: int, title: str, **members: object) -> Reply:
    document = {"type": f"urn:problem-type:assize:{title.lower().replace(' ', '-')}", "status": status, "title": title}
    body = json.dumps(document | {"detail": "the proxy says so"} | members).encode()
    return Reply(status, {"content-type": "application/problem+json"}, body)


def refuse(status: int, title: str) -> Rule:
    return lambda exchange: exchange.answer_as_replica(problem(status, title))


def end_each_as(status: str) -> Rule:
    """No replica sees the request."""

    def rule(exchange: Exchange) -> None:
        answers = [{"status": status, "detail": "the proxy says so"} for _ in exchange.events]
        exchange.answer_as_replica(Reply(200, {"content-type": "application/json"}, json.dumps(answers).encode()))

    return rule


def lose_request(exchange: Exchange) -> None:
    """The client cannot tell this from a lost answer."""


def lose_answer(exchange: Exchange) -> None:
    exchange.forward()


def after_effect(rule: Rule) -> Rule:
    """The replica takes the events, and the client hears what the rule says."""

    def both(exchange: Exchange) -> None:
        exchange.forward()
        rule(exchange)

    return both


class Gate:
    """Holds requests until the case opens it. `before` and `after` act on those that it holds."""

    def __init__(self, before: Rule = lose_request, after: Rule = lose_request) -> None:
        self._before, self._after = before, after
        self._reached, self._open = threading.Event(), threading.Event()

    def __call__(self, exchange: Exchange) -> None:
        if self._open.is_set():
            exchange.relay()
            return
        self._before(exchange)
        self._reached.set()
        self._open.wait(2 * PATIENCE_S)
        self._after(exchange)

    def wait(self, limit_s: float = PATIENCE_S) -> None:
        require(self._reached.wait(limit_s), "the request that the proxy waits for did not come")

    def open(self) -> None:
        self._open.set()
