"""Once a copy of an event may have left, only the log ends the doubt."""

from launcher.checks import Json, applied, equal, has, require, wait_until

from ..driver import Driver
from ..faults import after_effect, end_each_as, lose_answer, lose_request, on_events, refuse
from ..proxy import Exchange, Rule
from ..trial import Trial, deposit


def submit_in_vain(trial: Trial, driver: Driver, account: str, call: str = "submit", **members: object) -> Json:
    """Gives a call little time. On a slow machine it may end before anything leaves; then it gets more."""
    for timeout_ms in (1500, 5000, 20_000):
        result = driver.call(call, **members, timeout_ms=timeout_ms)
        ending = result["endings"][0] if "endings" in result else result
        if ending.get("ending") != "not_applied" or trial.proxy.copies(account):
            break
    return result


def _resolve(trial: Trial, driver: Driver, what: str, ending: Json, account: str) -> None:
    has(what, ending, ending="unknown")
    resolved = driver.call("submit", prepared=ending["prepared"])
    has(f"{what}, resolved by {trial.other.language}", resolved, ending="answer", applied=True, response={"balance": 1})
    trial.require_balance(what, account, 1)
    trial.require_equal_copies(what, account)


def doubt_stays(trial: Trial) -> None:
    driver, other = trial.connect(), trial.connect(trial.other)
    refusals: dict[str, Rule] = {"403": refuse(403, "Missing right"), "400": refuse(400, "Malformed request")}
    refusals |= {f"the status {status}": end_each_as(status) for status in ["denied", "malformed", "conflict", "invalid"]}
    for what, refusal in refusals.items():
        account = trial.account()
        trial.proxy.rule = on_events(lose_answer, then=refusal)
        ending = driver.submit(deposit(account))
        has(f"a lost answer, then {what}", ending, ending="unknown")
        has(f"a prepared event, then {what}", driver.call("submit", prepared=ending["prepared"]), ending="unknown")
        trial.proxy.restore()
        _resolve(trial, other, f"a lost answer, then {what}", ending, account)
    account = trial.account()
    trial.proxy.rule = on_events(then=refusals["403"])
    trial.require_refused("403 for the first copy", driver.submit(deposit(account)), status="denied")
    _require_rest_unsent(trial, driver)


def _require_rest_unsent(trial: Trial, driver: Driver) -> None:
    account = trial.account()
    trial.proxy.rule = on_events(then=refuse(504, "Undecided"))
    endings = submit_in_vain(trial, driver, account, "submit_all", events=[deposit(account, at + 1) for at in range(1500)])["endings"]
    equal("the endings of submit_all", len(endings), 1500)
    has("the first event of submit_all", endings[0], ending="unknown")
    has("the last event of submit_all", endings[-1], ending="not_applied", status="not_sent")
    for copy in trial.proxy.copies(account):
        has("an event of submit_all that was sent", endings[int(copy["event"]["deposit"]["amount"]) - 1], ending="unknown")


def stored_times(trial: Trial) -> None:
    """A client repeats the times of a stored event as they are written, with any zeros at their end."""
    driver = trial.connect()
    for fraction in ["", ".000000000", ".000001000", ".0010"]:
        account = trial.account()
        prepared = driver.prepare(deposit(account))
        times = {name: f"{prepared[name][:19]}{fraction}Z" for name in ["since", "deadline"]}
        applied(f"an event with {times}", driver.call("submit", prepared=prepared | times))
        has("the event that was sent", trial.proxy.copies(account)[0], **times)


def no_majority(trial: Trial) -> None:
    driver, other, account, cluster = trial.connect(), trial.connect(trial.other), trial.account(), trial.cluster
    applied("a deposit before", driver.submit(deposit(trial.account())))
    trial.together(lambda: cluster.freeze(*{0, 1, 2} - {cluster.leader()}))
    ending = submit_in_vain(trial, driver, account, **deposit(account))
    trial.together(cluster.heal)
    _resolve(trial, other, "a call without a majority", ending, account)


def close(trial: Trial) -> None:
    driver, account = trial.connect(), trial.account()
    stream = driver.begin("outcomes", after="now", limit=1_000_000)
    trial.proxy.rule = on_events(then=after_effect(Exchange.stay_silent))
    call = driver.begin("submit", **deposit(account), timeout_ms=600_000)
    wait_until("the deposit takes effect", lambda: trial.balance(account))
    wait_until("the stream is open", lambda: any(exchange.follows for exchange in trial.proxy.seen))
    equal("close", driver.call("close"), {"ok": True})
    ending = driver.result(call)
    require(driver.result(stream).get("error", "closed") == "closed", "close ends a stream with another error")
    trial.proxy.restore()
    late = driver.submit(deposit(account))
    require(late.get("error") == "closed" or late.get("ending") == "not_applied", f"a call after close ended as {late}")
    _resolve(trial, trial.connect(trial.other), "a call that close ended", ending, account)


def own_key(trial: Trial) -> None:
    """A repeated job cannot know what its first run did, even if it reaches nobody."""
    account, key, other = trial.account(), trial.name(), trial.connect(trial.other)
    applied("the first run", other.submit(deposit(account), key=key))
    for rule in (lose_request, on_events(then=end_each_as("denied"))):
        trial.proxy.rule = rule
        driver = trial.connect(timeout_ms=300)
        endings = [driver.submit(deposit(account), key=key)]
        endings += driver.call("submit_all", events=[deposit(account) | {"key": key}])["endings"]
        if rule is lose_request:
            has("a drawn key", driver.submit(deposit(account)), ending="not_applied", unsent=True)
        trial.proxy.restore()
        for ending in endings:
            has("the second run", ending, ending="unknown")
            has("its prepared event", other.call("submit", prepared=ending["prepared"]), applied=True, response={"balance": 1})
