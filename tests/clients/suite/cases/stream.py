"""The stream of outcomes has no gap and no repeat, or it ends with an error."""

import json
import re
import threading
import time
from collections import deque

from launcher.checks import Json, applied, equal, has, require, wait_until

from ..faults import problem, refuse
from ..proxy import Exchange, Reply, Rule
from ..trial import Trial, bank, deposit


def _begin(trial: Trial) -> str:
    """The position of a new outcome."""
    slot = trial.cluster.submit([bank("open", account=trial.name())])[0]["slot"]
    position: str = trial.cluster.outcomes(str(slot - 1), 1)[0]["position"]
    return position


def _require_outcomes(trial: Trial, what: str, result: Json, expected: list[Json], error: str | None = None) -> None:
    equal(f"{what}: the error ({result.get('detail')})", result.get("error"), error)
    names = ["cursor", "position", "status", "key"]
    wanted = [[f"{trial.cluster.id}/{each['position']}", *(each[name] for name in names[1:])] for each in expected]
    equal(what, [[each.get(name) for name in names] for each in result.get("outcomes", [])], wanted)


def _after(exchange: Exchange) -> str:
    return exchange.headers.get("last-event-id") or exchange.query["from"]


def _fetch(exchange: Exchange, limit: int) -> tuple[Reply, list[bytes]]:
    """The next outcomes as the replica sends them. Each has the heartbeats before it."""
    require("text/event-stream" in exchange.headers.get("accept", ""), "the client does not ask for server-sent events")
    exchange.target = f"/v1/outcomes?from={_after(exchange)}&limit={limit}&follow=false"
    reply = exchange.forward()
    require(reply.status == 200, f"the replica answers {exchange.target} with {reply.body!r}")
    return reply, re.findall(rb".*?^data:.*?\n\n", reply.body, re.DOTALL | re.MULTILINE)


def stream_cut(trial: Trial) -> None:
    """Each connection brings one whole outcome and a part of the next. Many streams share the cuts, to save time."""
    streams, length = 32, 24
    driver, start = trial.connect(), _begin(trial)
    # With twice as many, a client that skips outcomes shows its gaps, and does not wait for more.
    trial.cluster.submit([bank("open", account=f"😀{trial.name()}") for _ in range(2 * length + 2)])
    trial.together(trial.cluster.await_followers)
    expected = trial.cluster.outcomes(start, length)
    longest = max(len(json.dumps(each, separators=(",", ":"), ensure_ascii=False).encode()) for each in expected) + 40
    # A stream ends with a broken connection or, behind some proxies, like a whole answer.
    cuts = deque([(at, whole) for at in range(-4, 0) for whole in (False, True)] + [(at, at % 2 == 0) for at in range(longest)])
    fetched: dict[str, tuple[Reply, list[bytes]]] = {}
    fetching = threading.Lock()

    def rule(exchange: Exchange) -> None:
        if not exchange.follows:
            exchange.relay()
            return
        # The streams of all languages together are more than a replica takes.
        with fetching:
            if _after(exchange) not in fetched:
                fetched[_after(exchange)] = _fetch(exchange, 2)
        reply, events = fetched[_after(exchange)]
        try:
            at, whole = cuts.popleft()
        except IndexError:
            at, whole = 0, True
        exchange.begin_stream(reply)
        exchange.write(b"".join(events[:1]) + b"".join(events[1:])[:at])
        if whole:
            exchange.end_stream()

    trial.proxy.rule = rule
    while cuts:
        calls = [{"after": f"{trial.cluster.id}/{start}", "limit": length, "duplicates": True}] * min(streams, len(cuts) // length + 1)
        for call in driver.begin_all("outcomes", calls):
            _require_outcomes(trial, "a stream that is cut", driver.result(call), expected)


def stream_resumes(trial: Trial) -> None:
    driver, account, start, cluster = trial.connect(), trial.account(), _begin(trial), trial.cluster
    twice = deposit(account) | {"key": trial.name()}
    for event in [twice, twice, deposit(account)]:
        last = cluster.submit([event])[0]
    trial.together(cluster.await_followers)
    expected = cluster.outcomes(start, 3)
    while expected[-1]["key"] != last["key"]:
        expected += cluster.outcomes(expected[-1]["position"], 1)
    firsts, cursor = [each for each in expected if each["status"] != "duplicate"], f"{cluster.id}/{start}"
    _require_outcomes(trial, "with duplicates", driver.call("outcomes", after=cursor, limit=len(expected), duplicates=True), expected)
    _require_outcomes(trial, "without duplicates", driver.call("outcomes", after=cursor, limit=len(firsts)), firsts)
    oldest = driver.call("outcomes", after="oldest", limit=3, duplicates=True)
    _require_outcomes(trial, "from the oldest", oldest, cluster.outcomes("oldest", 3))

    # A stream from "now" gets its first heartbeat, and then silence. What comes meanwhile must not be lost.
    heartbeats: list[str] = []

    def fall_silent(exchange: Exchange) -> None:
        if not exchange.follows or heartbeats:
            exchange.relay()
            return
        reply, beat = exchange.forward_until(rb"id:.*\n\n")
        exchange.begin_stream(reply)
        exchange.write(beat)
        heartbeats.append(re.findall(r"^id: ?(.*)", beat.decode(), re.MULTILINE)[0])
        exchange.stay_silent()

    trial.proxy.rule = fall_silent
    call = driver.begin("outcomes", after="now", limit=3, duplicates=True)
    wait_until("the stream is open", lambda: heartbeats)
    cluster.submit([deposit(account)] * 3)
    _require_outcomes(trial, "after a heartbeat and silence", driver.result(call), cluster.outcomes(heartbeats[0], 3))


def stream_errors(trial: Trial) -> None:
    driver, account, start = trial.connect(), trial.account(), _begin(trial)
    trial.cluster.submit([deposit(account)] * 3)
    trial.together(trial.cluster.await_followers)
    expected, gone = trial.cluster.outcomes(start, 3), problem(410, "Outcomes gone", oldest="999999")

    def follow(rule: Rule) -> Json:
        trial.proxy.rule = lambda exchange: rule(exchange) if exchange.follows else exchange.relay()
        return driver.call("outcomes", after=f"{trial.cluster.id}/{start}", limit=3, duplicates=True)

    def one_and_then(last: Reply) -> Rule:
        def rule(exchange: Exchange) -> None:
            reply, events = _fetch(exchange, 1)
            exchange.begin_stream(reply)
            exchange.write(events[0].replace(b"{", b'{"added_later":[{}],', 1) + b"event: problem\ndata: %s\n\n" % last.body)
            exchange.end_stream()

        return rule

    _require_outcomes(trial, "410", follow(lambda exchange: exchange.answer_as_replica(gone)), [], "outcomes_gone")
    _require_outcomes(trial, "410 within the stream", follow(one_and_then(gone)), expected[:1], "outcomes_gone")
    _require_outcomes(trial, "503 within the stream", follow(one_and_then(problem(503, "Not ready"))), expected)
    has("403", follow(refuse(403, "Missing right")), error="denied")
    has("409 after a restore", follow(refuse(409, "Outcomes undone")), error="other")


def stream_timeout(trial: Trial) -> None:
    """The timeout ends a stream that never gets further than its first heartbeat, and no stream that is only idle."""
    driver, start = trial.connect(), _begin(trial)
    applied("a deposit", driver.submit(deposit(trial.account())))
    trial.together(trial.cluster.await_followers)
    heartbeat, expected = f": idle\nid: {start}\n\n".encode(), trial.cluster.outcomes(start, 1)

    def fail_after_a_heartbeat(exchange: Exchange) -> None:
        exchange.begin_stream(_fetch(exchange, 1)[0])
        exchange.write(heartbeat + b"event: problem\ndata: %s\n\n" % problem(500, "Outcomes unreadable").body)
        exchange.end_stream()

    def idle(exchange: Exchange) -> None:
        reply, events = _fetch(exchange, 1)
        exchange.begin_stream(reply)
        exchange.write(heartbeat)
        # A replica's heartbeats are further apart than the call's timeout.
        time.sleep(1)
        exchange.write(events[0])
        exchange.stay_silent()

    def follow(rule: Rule) -> Json:
        trial.proxy.rule = lambda exchange: rule(exchange) if exchange.follows else exchange.relay()
        return driver.call("outcomes", after=f"{trial.cluster.id}/{start}", limit=1, duplicates=True, timeout_ms=800)

    _require_outcomes(trial, "an idle stream", follow(idle), expected)
    _require_outcomes(trial, "replicas that cannot read their outcomes", follow(fail_after_a_heartbeat), [], "timeout")
