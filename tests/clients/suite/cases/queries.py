"""A query has its exact response. A scan keeps the order of its index across pages, also if answers are lost.

A declined transfer is a rejection that has a response.
"""

import itertools
from uuid import uuid4

from launcher.checks import equal, has, require

from ..faults import lose_answer
from ..trial import Trial

LINES = 1100
AMOUNT = 2**70


def statement(trial: Trial) -> None:
    cash, wallet, *transfers = (str(uuid4()) for _ in range(2 + LINES))
    events = [{"open": {"account": account, "currency": "EUR", "limit": "none"}} for account in (cash, wallet)]
    events += [{"transfer": {"transfer": each, "debit": cash, "credit": wallet, "amount": str(AMOUNT)}} for each in transfers]
    driver = trial.connect()
    endings = driver.call("submit_all", events=[{"domain": "ledger", "event": event} for event in events])["endings"]
    equal("events that were not applied", [ending for ending in endings if not ending.get("applied")][:1], [])

    requests = itertools.count()
    trial.proxy.rule = lambda exchange: lose_answer(exchange) if "queries" in exchange.path and next(requests) % 2 else exchange.relay()
    for part, expected in [({}, transfers), ({"reverse": True, "limit": LINES - 7}, transfers[:6:-1])]:
        found = driver.call("scan", domain="ledger", range={"index": "statement", "equal": [wallet]} | part)
        require("entities" in found, f"the scan with {part} ended as {found}")
        require([each["state"]["transfer"] for each in found["entities"]] == expected, f"wrong lines with {part}")
    require(next(requests) >= 7, "each scan must have had several pages")

    # U36: a connection that breaks at once is no fault of the query, so the query goes again.
    asked = itertools.count()
    trial.proxy.rule = lambda exchange: lose_answer(exchange) if "queries" in exchange.path and next(asked) == 0 else exchange.relay()
    balance = driver.call("query", domain="ledger", event={"balance": {"account": wallet}})["response"]["balance"]
    equal("the balance", (int(balance["credits"]), balance["last"]), (LINES * AMOUNT, transfers[-1]))
    equal("how often it was asked for", next(asked), 2)
    require("error" in driver.call("query", domain="ledger", event={"balance": {"account": transfers[0]}}), "nobody has a balance")


def declined(trial: Trial) -> None:
    cash, wallet, pay_in, pay_out = (str(uuid4()) for _ in range(4))
    driver = trial.connect()
    for account, limit in [(cash, "none"), (wallet, "debits_within_credits")]:
        driver.call("submit", domain="ledger", event={"open": {"account": account, "currency": "EUR", "limit": limit}})
    legs = [
        {"transfer": pay_in, "debit": cash, "credit": wallet, "amount": 70},
        {"transfer": pay_out, "debit": wallet, "credit": cash, "amount": 500},
    ]
    chain = [{"domain": "ledger", "event": {"transfer": leg}} for leg in legs]
    for reason in ["exceeds_limit", "failed_before"]:
        response = {"failed": {"transfer": pay_out, "reason": reason}}
        has(f"a chain that is {reason}", driver.call("submit", all=chain), applied=False, failed=1, reason_name=reason, response=response)
    equal("the wallet", driver.call("query", domain="ledger", event={"balance": {"account": wallet}})["response"]["balance"]["credits"], 0)
