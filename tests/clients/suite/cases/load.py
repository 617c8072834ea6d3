"""Many events: concurrent calls, the CPU that they cost, and a shop's table."""

import csv
import gzip
import itertools
from pathlib import Path

from launcher.checks import PATIENCE_S, Failure, Json, applied, equal, has, require

from ..cluster import Shape
from ..faults import Gate, lose_answer, on_events
from ..proxy import Exchange
from ..trial import Case, Trial, bank, deposit, transfer

CALLS, REQUESTS_MAX = 10_000, 200
BENCH_EVENTS, BENCH_CALLERS, CPU_US_TARGET = 50_000, 2000, 20
STOCK = 2000


def crowd(trial: Trial) -> None:
    driver, account, empty, abandoned = trial.connect(), trial.account(), trial.account(), trial.account()
    applied("a deposit before", driver.submit(deposit(trial.account())))
    # Every seventh call is rejected, which shows an answer that reaches the wrong caller.
    calls = [transfer(empty, account, 1) if at % 7 == 0 else deposit(account) for at in range(CALLS)]
    malformed, cancelled = CALLS // 3, CALLS // 2
    calls[malformed], calls[cancelled] = bank("rob"), deposit(abandoned) | {"cancel_after_ms": 1}
    # The proxy holds the first requests until the driver has read all calls. Else its speed would set the batches' size.
    gate = Gate(after=Exchange.relay)
    trial.proxy.rule = on_events(then=gate)
    numbers = driver.begin_all("submit", calls)
    driver.call("cpu")
    ending = driver.result(numbers[cancelled])
    gate.open()
    require(ending.get("ending") in ("cancelled", "unknown", "not_applied"), f"the cancelled call ended as {ending}")
    trial.require_refused("the malformed call", driver.result(numbers[malformed]), status="malformed")
    balances = []
    for at in sorted(set(range(CALLS)) - {malformed, cancelled}):
        has(f"call {at}", driver.result(numbers[at]), ending="answer", applied=at % 7 != 0)
        if at % 7:
            balances.append(driver.result(numbers[at])["response"]["balance"])
    trial.require_balance("the deposits", account, len(balances))
    equal("the balances in the responses", sorted(balances), list(range(1, len(balances) + 1)))
    require(trial.balance(abandoned) <= (ending["ending"] != "not_applied"), f"the cancelled call took effect, and ended as {ending}")
    requests = trial.proxy.submissions()[1:]
    if trial.client.language == "python-sync":
        # Only a call for each thread waits at the gate. The scheduler decides how many later ones meet.
        require(max(len(each.events) for each in requests) >= CALLS // REQUESTS_MAX, "calls that waited together went apart")
    else:
        require(len(requests) <= REQUESTS_MAX, f"{CALLS} calls took {len(requests)} requests")
    require(max(len(each.events) for each in requests) <= 1000, "a request has more than 1,000 events")
    require(all(each.query.get("order") == "any" for each in requests), "a batch lacks order=any")
    trial.note = f"{len(requests)} requests"


def bench(trial: Trial) -> None:
    driver, account = trial.connect(urls=trial.cluster.urls), trial.account()
    # The first round lets a compiler at run time do its work.
    for _ in range(2):
        result = driver.result(driver.begin("bench", **deposit(account), count=BENCH_EVENTS, callers=BENCH_CALLERS), 10 * PATIENCE_S)
        has("the benchmark", result, applied=BENCH_EVENTS)
    trial.require_balance("the benchmark", account, 2 * BENCH_EVENTS)
    trial.note = f"{result['cpu_us'] / BENCH_EVENTS:.1f} µs of client CPU for a batched event (target: {CPU_US_TARGET})"


BENCH = Case(bench, Shape(shards=1, keys=4 * BENCH_EVENTS), fresh=True)


def _read_sales(path: Path) -> list[tuple[str, int]]:
    try:
        with gzip.open(path, "rt", newline="", encoding="utf-8-sig", errors="replace") as file:
            sales = [(row["StockCode"].strip(), int(row["Quantity"])) for row in csv.DictReader(file)]
    except (OSError, EOFError, KeyError, ValueError) as error:
        raise Failure(f"cannot read {path} as a gzipped CSV with the columns StockCode and Quantity: {error}") from error
    require(sales, f"{path} has no rows")
    return sales


def table_case(path: Path) -> Case:
    sales = _read_sales(path)
    stock = dict.fromkeys((sku for sku, _ in sales), STOCK)
    events = [_inventory("count", sku, quantity=STOCK) for sku in stock]
    verdicts = [True] * len(events)
    for sku, quantity in sales:
        events.append(_inventory("adjust", sku, delta=-quantity, reason=0))
        verdicts.append(quantity != 0 and quantity <= stock[sku])
        stock[sku] -= quantity if verdicts[-1] else 0

    def table(trial: Trial) -> None:
        driver, gate, sent = trial.connect(), Gate(before=lose_answer), itertools.count()

        def hold_after_a_third(exchange: Exchange) -> None:
            count = max(next(sent) for _ in exchange.events)
            (gate if count >= len(events) // 3 else Exchange.relay)(exchange)

        trial.proxy.rule = on_events(then=hold_after_a_third)
        call, limit_s = driver.begin("submit_all", events=events), PATIENCE_S + len(events) / 50
        gate.wait(limit_s)
        trial.cluster.kill_leader()
        gate.open()
        endings = driver.result(call, limit_s)["endings"]
        equal("which events were applied", [ending.get("applied", ending) for ending in endings], verdicts)
        trial.cluster.await_followers()
        found = {name.split(":", 2)[2]: state["quantity"] for name, state in trial.cluster.states("inventory").items()}
        equal("the stock", sorted(found.items()), sorted(stock.items()))
        trial.note = f"{len(sales)} rows, {len(stock)} SKUs, {verdicts.count(False)} rejected, as in a plain loop"

    return Case(table, Shape(shards=1, keys=2 * len(events) + 100_000), fresh=True)


def _inventory(kind: str, sku: str, **members: object) -> Json:
    return {"domain": "inventory", "event": {kind: {"item": f"sku:1:{sku}", **members}}}
