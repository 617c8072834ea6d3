"""A request fails on its way, and the client's retry leads to exactly one effect."""

from launcher.checks import applied, equal, has, require

from ..faults import after_effect, end_each_as, lose_answer, lose_request, on_events, problem, refuse
from ..proxy import Exchange, Reply, Rule
from ..trial import Trial, deposit

HTML = {"content-type": "text/html"}


def _cut_answer(exchange: Exchange) -> None:
    reply = exchange.forward()
    exchange.answer(reply, cut_at=len(reply.body) // 2)


def _survive(trial: Trial, faults: dict[str, Rule]) -> None:
    driver = trial.connect()
    for what, fault in faults.items():
        account = trial.account()
        trial.proxy.rule = on_events(fault)
        ending = driver.submit(deposit(account))
        applied(what, ending)
        trial.require_balance(what, account, 1)
        has(what, ending, response={"balance": 1})
        require(len(trial.proxy.copies(account)) > 1, f"{what}: the client has an answer without a retry")
        trial.require_equal_copies(what, account)


def lost_answers(trial: Trial) -> None:
    faults: dict[str, Rule] = {
        "the answer is dropped": lose_answer,
        "the answer is cut": _cut_answer,
        "502 in HTML": after_effect(lambda exchange: exchange.answer(Reply(502, HTML, b"<h1>Bad Gateway</h1>"))),
        "504": after_effect(refuse(504, "Undecided")),
        "the status unknown": after_effect(end_each_as("unknown")),
        "silence": after_effect(Exchange.stay_silent),
    }
    _survive(trial, faults)


def refusals(trial: Trial) -> None:
    faults: dict[str, Rule] = {
        "the request is dropped": lose_request,
        "408": refuse(408, "Request timeout"),
        "503": refuse(503, "Not admitted"),
        "the status full": end_each_as("full"),
        "a status of a later version": end_each_as("postponed"),
    }
    _survive(trial, faults)


def too_large(trial: Trial) -> None:
    def limit(exchange: Exchange) -> None:
        if len(exchange.events) > 8:
            exchange.answer_as_replica(problem(413, "Too many events"))
        else:
            exchange.relay()

    driver, account, other = trial.connect(), trial.account(), trial.account()
    trial.proxy.rule = limit
    endings = driver.call("submit_all", events=[deposit(account)] * 30)["endings"]
    equal("submit_all", [ending.get("response") for ending in endings], [{"balance": at + 1} for at in range(30)])
    for call in driver.begin_all("submit", [deposit(other)] * 100):
        applied("a concurrent call", driver.result(call))
    trial.require_balance("submit_all", account, 30)
    trial.require_balance("concurrent calls", other, 100)
    trial.proxy.rule = on_events(then=end_each_as("applied"))
    before = len(trial.proxy.submissions())
    driver.call("submit_all", events=[deposit(account)] * 11_000)
    equal("the largest array after the limit has gone", max(len(each.events) for each in trial.proxy.submissions()[before:]), 1000)
    trial.proxy.rule = on_events(then=refuse(413, "Body too long"))
    trial.require_refused("an event that is too large by itself", driver.submit(deposit(other)))


def bad_body(trial: Trial) -> None:
    """One event makes the server refuse the JSON of a whole array. It ends alone, and later arrays are large again."""
    driver, account, poison = trial.connect(), trial.account(), trial.name()
    refusal = refuse(400, "Malformed request")
    trial.proxy.rule = lambda exchange: (refusal if poison.encode() in exchange.body else Exchange.relay)(exchange)
    events = [deposit(poison if at == 11 else account) for at in range(40)]
    ordered = driver.call("submit_all", events=events)["endings"]
    concurrent = [driver.result(call) for call in driver.begin_all("submit", events)]
    for ending in (ordered.pop(11), concurrent.pop(11)):
        has("the bad event", ending, ending="not_applied", status="malformed")
    equal("submit_all", [ending.get("response") for ending in ordered], [{"balance": at + 1} for at in range(39)])
    trial.require_balance("the other events", account, 78)
    before = len(trial.proxy.submissions())
    driver.call("submit_all", events=[deposit(poison), *[deposit(account)] * 2000])
    sizes = [len(each.events) for each in trial.proxy.submissions()[before:] if poison.encode() not in each.body]
    equal("the largest array after the bad event has ended", max(sizes), 1000)


def sequence(trial: Trial) -> None:
    """submit_all sends 1,000 events at a time, and stops when the cluster refuses a request."""
    driver, account = trial.connect(), trial.account()
    trial.proxy.rule = on_events(end_each_as("applied"), end_each_as("applied"), refuse(403, "Missing right"))
    endings = driver.call("submit_all", events=[deposit(account)] * 3500)["endings"]
    equal("the statuses", [ending.get("status") for ending in endings], [None] * 2000 + ["denied"] * 1000 + ["not_sent"] * 500)
    trial.require_balance("events behind a refused request", account, 0)
    trial.proxy.rule = Exchange.relay
    before = len(trial.proxy.submissions())
    endings = driver.call("submit_all", events=[deposit(account)] * 1000)["endings"]
    equal("the balances", [ending.get("response") for ending in endings], [{"balance": at + 1} for at in range(1000)])
    equal("the largest array", max(len(each.events) for each in trial.proxy.submissions()[before:]), 1000)
