"""What each call gives while no answer is lost."""

import random

from launcher.checks import Json, applied, brief, equal, has, require

from ..proxy import Exchange, Reply
from ..trial import Trial, bank, deposit, transfer

OTHER_CLUSTER = "f" * 32


def answers(trial: Trial) -> None:
    driver, account, other, key = trial.connect(), trial.account(), trial.account(), trial.name()
    for what in ["a deposit", "the same key again"]:
        has(what, driver.submit(deposit(account, 5), key=key), ending="answer", applied=True, response={"balance": 5})
    trial.require_refused("the key with another event", driver.submit(deposit(account, 6), key=key), status="conflict")
    overdraft = driver.submit(transfer(account, other, 6))
    has("an overdraft", overdraft, ending="answer", applied=False, reason=1, reason_name="insufficient_funds")
    for event in [bank("rob", account=account), {"domain": "none", "event": {"rob": {}}}]:
        ending = driver.submit(event)
        trial.require_refused("a malformed event", ending, status="malformed")
        require(ending.get("detail") or "prepared" in ending, "a malformed event has no detail")
    has("an overflow in the domain", driver.submit(deposit(account, 2**64 - 1)), ending="not_applied", status="fault")
    prepared = driver.prepare(deposit(account, 10))
    equal("the members of a prepared event", sorted(prepared), ["cluster", "deadline", "domain", "event", "key", "since"])
    equal("the cluster of a prepared event", prepared["cluster"], trial.cluster.id)
    trial.require_balance("before the prepared event is sent", account, 5)
    for what in ["a prepared event", "the prepared event again"]:
        has(what, driver.call("submit", prepared=prepared), ending="answer", applied=True, response={"balance": 15})
    # A second process must draw other keys.
    for each in [driver, trial.connect()] * 2:
        applied("a deposit without a key", each.submit(deposit(other)))
    trial.require_balance("in the end", account, 15)
    trial.require_balance("equal events without keys", other, 4)
    equal("submit_all of nothing", driver.call("submit_all", events=[]), {"endings": []})


def transactions(trial: Trial) -> None:
    driver, account, other, key = trial.connect(), trial.account(), trial.account(), trial.name()
    good, bad = [deposit(account, 10), transfer(account, other, 4)], [deposit(account, 1), transfer(account, other, 100)]
    for what in ["a transaction", "the same key again"]:
        has(what, driver.call("submit", all=good, key=key), ending="answer", applied=True, responses=[{"balance": 10}, {"balance": 6}])
    ending = driver.call("submit", all=bad)
    has("a transaction that fails", ending, ending="answer", applied=False, failed=1, reason_name="insufficient_funds")
    has("a transaction whose first event fails", driver.call("submit", all=bad[::-1]), ending="answer", applied=False, failed=0)
    trial.require_refused("a malformed transaction", driver.call("submit", all=[*good, bank("rob")]), status="malformed")
    prepared = driver.prepare({"all": good})
    equal("the members of a prepared transaction", sorted(prepared), ["all", "cluster", "deadline", "key", "since"])
    for each in [trial.connect(trial.other), driver]:
        applied(f"a prepared transaction, sent first by {trial.other.language}", each.call("submit", prepared=prepared))
    endings = driver.call("submit_all", events=[{"all": bad}, deposit(account, 100), {"all": bad}])["endings"]
    equal("transactions in submit_all", [ending.get("applied") for ending in endings], [False, True, True])
    trial.require_balance("the payer", account, 13)
    trial.require_balance("the payee", other, 108)


def reads(trial: Trial) -> None:
    driver, account, hold = trial.connect(), trial.account(), trial.name()
    item, other = f"sku:1:{trial.name()}", f"sku:1:{trial.name()}"

    def inventory(kind: str, **members: object) -> Json:
        return {"domain": "inventory", "event": {kind: members}}

    def entities(**members: object) -> list[tuple[str, Json]]:
        result = driver.call("list", **members)
        require("entities" in result, f"list gave {brief(result)}")
        return sorted(((entry["entity"], entry["state"]) for entry in result["entities"]), key=lambda entry: entry[0])

    # So many accounts need more than one page.
    trial.together(lambda: trial.cluster.submit([bank("open", account=trial.name()) for _ in range(1100)]))
    trial.cluster.submit([deposit(account, 7), *(inventory("adjust", item=name, delta=9, reason=0) for name in [item, other])])
    holds = [inventory("reserve", item=name, reservation=f"hold:{hold}/{at}", quantity=1) for at, name in enumerate([item, other])]
    trial.cluster.submit([bank("reserve", hold=hold, account=account, amount=2, seconds=86_400), *holds])
    trial.together(trial.cluster.await_followers)
    equal("get", driver.call("get", domain="bank", entity=f"account:{account}"), {"state": {"balance": 5, "id": account}})
    equal("get of an absent entity", driver.call("get", domain="bank", entity=f"account:{trial.name()}"), {"state": None})
    has("get in an unknown domain", driver.call("get", domain="none", entity="account:a"), error="other")
    states = sorted(trial.cluster.states("bank").items())
    equal("list", entities(domain="bank"), states)
    equal("list of a kind", entities(domain="bank", kind="hold"), [entry for entry in states if entry[0].startswith("hold:")])
    name = f"hold:{hold}/0"
    equal("list of an item", [state for _, state in entities(domain="inventory", of=item)], [trial.cluster.state("inventory", name)])


def exact_values(trial: Trial) -> None:
    driver = trial.connect()
    amounts: list[int | str] = [2**53 - 1, 2**53 + 1, str(2**53 + 1), 2**64 - 1, str(2**64 - 1)]
    for amount in amounts:
        account = trial.account()
        ending = driver.submit(deposit(account, amount))
        applied(f"a deposit of {amount!r}", ending)
        equal("the balance in the response", str(ending["response"]["balance"]), str(amount))
        trial.require_balance(f"a deposit of {amount!r}", account, int(amount))
        equal("the balance by get", str(driver.call("get", domain="bank", entity=f"account:{account}")["state"]["balance"]), str(amount))
    account = trial.account()
    applied("a prepared large number", driver.call("submit", prepared=driver.prepare(deposit(account, 2**64 - 3))))
    trial.require_balance("a prepared large number", account, 2**64 - 3)
    digits = str(random.randrange(10**18, 10**19))
    applied("an id of digits", driver.submit(bank("open", account=digits)))
    equal("a text of digits", driver.call("get", domain="bank", entity=f"account:{digits}"), {"state": {"balance": 0, "id": digits}})
    for odd in ["/a/../b", " \"q\" 'r' \\", "😀é中", "?a=1&b#c", "%2F+ ;<>"]:
        name = trial.name() + odd
        applied(f"the id and key {name}", driver.submit(bank("open", account=name), key=name))
        equal("the state at the replicas", trial.cluster.state("bank", f"account:{name}"), {"balance": 0, "id": name})
        equal(f"get of {name}", driver.call("get", domain="bank", entity=f"account:{name}"), {"state": {"balance": 0, "id": name}})
        has(f"the key {name} at the replicas", trial.cluster.submit([bank("open", account=name) | {"key": name}])[0], duplicate=True)


def unknown_members(trial: Trial) -> None:
    news = {"added_later": {"status": [1.5, None, "unknown"], "key": {}}}

    def extend(reply: Reply) -> Reply:
        value = reply.json()
        return reply.with_json([news | each for each in value] if isinstance(value, list) else news | value)

    trial.proxy.rule = lambda exchange: exchange.relay(extend)
    driver, account = trial.connect(), trial.account()
    has("a deposit", driver.submit(deposit(account)), ending="answer", applied=True, response={"balance": 1})
    equal("get", driver.call("get", domain="bank", entity=f"account:{account}"), {"state": {"balance": 1, "id": account}})
    require("entities" in driver.call("list", domain="bank", kind="hold"), "list fails")


def another_cluster(trial: Trial) -> None:
    driver, account = trial.connect(), trial.account()
    foreign = driver.prepare(deposit(account)) | {"cluster": OTHER_CLUSTER}
    ending = driver.call("submit", prepared=foreign, timeout_ms=3000)
    require(ending.get("ending") != "answer", f"an event that was prepared for another cluster ended as {ending}")
    result = driver.call("outcomes", after=f"{OTHER_CLUSTER}/1.0.0", limit=1)
    has("a cursor of another cluster", result, error="another_cluster")
    require(not result.get("outcomes"), f"a cursor of another cluster gave {brief(result)}")
    applied("a deposit after those", driver.submit(deposit(account)))

    def as_if_replaced(exchange: Exchange) -> None:
        if "assize-cluster" in exchange.headers:
            exchange.headers["assize-cluster"] = OTHER_CLUSTER
        exchange.relay()

    trial.proxy.rule = as_if_replaced
    ending = driver.submit(deposit(account), timeout_ms=3000)
    require(ending.get("ending") != "answer", f"an event for a replaced cluster ended as {ending}")
    trial.require_balance("events for another cluster", account, 1)


def options(trial: Trial) -> None:
    """Reads of each consistency, the caller's header, and an answer that leads to its outcome."""
    driver, account = trial.connect(headers={"X-Tenant": "north"}), trial.account()
    slot = trial.cluster.submit([deposit(account)])[0]["slot"]
    key = driver.submit(deposit(account))["key"]
    trial.cluster.await_followers()
    for consistency in ("local", "verified"):
        equal(consistency, driver.call("get", domain="bank", entity=f"account:{account}", consistency=consistency)["state"]["balance"], 2)
        require(any(each.query.get("consistency") == consistency for each in trial.proxy.seen), f"no read was {consistency}")
    equal("the header", {each.headers.get("x-tenant") for each in trial.proxy.seen}, {"north"})
    count = [outcome["key"] for outcome in trial.cluster.outcomes_now(str(slot))].index(key) + 1
    outcomes = driver.call("outcomes", after=f"{trial.cluster.id}/{slot}", limit=count, duplicates=True)["outcomes"]
    has("the outcome", outcomes[-1], key=key, kind="deposit")
