"""A shop's table of sales, in order, through Assize and through Redis."""

import csv
import gzip
import hashlib
import json
import random
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from launcher.processes import output
from launcher.replicas import Replicas

from .peers import redis
from .round import CPUS, Cases, Round

STOCK = 2000
# The inventory's `adjust`.
RULE = b"""local delta, stock, answer = tonumber(ARGV[1]), tonumber(redis.call('GET', KEYS[1])), -1
if delta == 0 or stock + delta < 0 then redis.call('INCR', 'rejected')
else answer = redis.call('INCRBY', KEYS[1], delta) end
"""
SCRIPTS = {
    "none": RULE + b"return answer",
    "column": b"local first = redis.call('GET', KEYS[2]) if first then return first end\n"
    + RULE
    + b"redis.call('SET', KEYS[2], answer, 'EX', 86400) return answer",
    "invoice": b"""local after = {}
for at, item in ipairs(KEYS) do
  local delta = tonumber(ARGV[at])
  after[item] = (after[item] or tonumber(redis.call('GET', item))) + delta
  if delta == 0 or after[item] < 0 then redis.call('INCR', 'rejected') return at end
end
for item, stock in pairs(after) do redis.call('SET', item, stock) end return 0""",
}


class Columns(NamedTuple):
    sku: str
    quantity: str
    all_by: str


@dataclass
class Shop:
    """The files of one table, and what a plain loop makes of it."""

    folder: Path
    rows: int
    answers: int
    stock: dict[str, int]
    rejected: int


def generated() -> Iterator[list[str]]:
    """A year in the shape of the public Online Retail table: its rows, SKUs, best seller and returns."""
    dice = random.Random(1)
    skus = [f"{20000 + 7 * at}{'ABCG'[at % 4] if at % 18 < 5 else ''}" for at in range(4069)] + ["BANK CHARGES"]
    dice.shuffle(skus)
    weights = [1 / (rank + 30) ** 0.85 for rank in range(len(skus))]
    yield ["InvoiceNo", "StockCode", "Description", "Quantity", "InvoiceDate", "UnitPrice", "Country"]
    for row, sku in enumerate(dice.choices(skus, weights, k=541_909)):
        quantity = dice.choice([1, 1, 1, 2, 2, 3, 4, 6, 12, 12, 24, 48]) * (-1 if dice.random() < 0.02 else 1)
        description = f"SET OF {sku} TEA LIGHTS, WHITE" if row % 99 == 0 else f"HANGING LANTERN {sku} RED"
        yield [str(536365 + row // 21), sku, description, str(quantity), "2010-12-01 08:26:00", "2.55", "Iceland"]


def read_table(path: Path, repeat: int, invoice: str | None) -> Iterator[list[str]]:
    opener: Callable[..., Any] = gzip.open if path.suffix == ".gz" else open
    for turn in range(repeat):
        with opener(path, "rt", newline="", encoding="utf-8-sig", errors="replace") as file:
            rows = (row for row in csv.reader(file) if row)
            header = next(rows)
            yield from [header] if turn == 0 else []
            for row in rows:
                yield [f"{cell}-{turn}" if name == invoice else cell for name, cell in zip(header, row)]


def command(*words: bytes) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def prepare(table: Iterator[list[str]], columns: Columns, folder: Path) -> Shop:
    """Writes the sales for both systems, with a column of keys, and runs the plain loop."""
    header, shop = next(table), Shop(folder, 0, 0, {}, 0)
    if missing := {columns.sku, columns.quantity} - set(header):
        sys.exit(f"the table has no column {', '.join(missing)}: name its columns with --sku and --quantity")
    sku_at, quantity_at = header.index(columns.sku), header.index(columns.quantity)
    bare, keyed, _ = (hashlib.sha1(script).hexdigest().encode() for script in SCRIPTS.values())
    with (
        open(folder / "sales.csv", "w", newline="", encoding="utf-8") as file,
        open(folder / "none.resp", "wb") as without_keys,
        open(folder / "column.resp", "wb") as with_keys,
    ):
        sales = csv.writer(file)
        sales.writerow([*header, "RowKey"])
        for shop.rows, row in enumerate(table, 1):
            sku, delta = row[sku_at].strip(), -int(row[quantity_at])
            sales.writerow([*row, f"row-{shop.rows}"])
            item = f"sku:{sku}".encode()
            without_keys.write(command(b"EVALSHA", bare, b"1", item, b"%d" % delta))
            with_keys.write(command(b"EVALSHA", keyed, b"2", item, b"row-%d" % shop.rows, b"%d" % delta))
            if shop.stock.setdefault(sku, STOCK) + delta < 0 or delta == 0:
                shop.rejected += 1
            else:
                shop.stock[sku] += delta
    with open(folder / "stock.csv", "w", newline="", encoding="utf-8") as file:
        csv.writer(file).writerows([(columns.sku, columns.quantity), *((sku, STOCK) for sku in shop.stock)])
    shop.answers = shop.rows
    return shop


def prepare_invoices(of_rows: Shop, columns: Columns) -> Shop:
    """The same sales, where each invoice is all or none, at the place of its first row."""
    invoices: dict[str, list[tuple[str, int]]] = {}
    with open(of_rows.folder / "sales.csv", newline="", encoding="utf-8") as file:
        for row in csv.DictReader(file):
            invoices.setdefault(row[columns.all_by], []).append((row[columns.sku].strip(), -int(row[columns.quantity])))
    shop = Shop(of_rows.folder, of_rows.rows, len(invoices), dict.fromkeys(of_rows.stock, STOCK), 0)
    script = hashlib.sha1(SCRIPTS["invoice"]).hexdigest().encode()
    with open(shop.folder / "invoice.resp", "wb") as calls:
        for lines in invoices.values():
            words = [f"sku:{sku}".encode() for sku, _ in lines] + [b"%d" % delta for _, delta in lines]
            calls.write(command(b"EVALSHA", script, b"%d" % len(lines), *words))
            after: dict[str, int] = {}
            for sku, delta in lines:
                after[sku] = after.get(sku, shop.stock[sku]) + delta
                if delta == 0 or after[sku] < 0:
                    shop.rejected += 1
                    break
            else:
                shop.stock |= after
    return shop


def compare(system: str, shop: Shop, stock: dict[str, int], rejected: int) -> None:
    wrong = [sku for sku in shop.stock.keys() | stock.keys() if shop.stock.get(sku) != stock.get(sku)]
    if wrong or rejected != shop.rejected:
        sys.exit(f"{system} differs from the plain loop: {rejected} rejected for {shop.rejected}, SKUs {wrong[:5]}")


def run_redis(run: Round, shop: Shop, keys: str) -> float:
    with redis(run) as cli:
        counts = [command(b"SET", f"sku:{sku}".encode(), b"%d" % STOCK) for sku in shop.stock]
        output([*cli, "--pipe"], given=command(b"SCRIPT", b"LOAD", SCRIPTS[keys]) + b"".join(counts))
        with open(shop.folder / f"{keys}.resp", "rb") as sales:
            began = time.monotonic()
            subprocess.run([*cli, "--pipe"], stdin=sales, stdout=subprocess.DEVNULL, check=True)
            seconds = time.monotonic() - began
        rejected, *stock = output([*cli, "mget", "rejected", *(f"sku:{sku}" for sku in shop.stock)]).splitlines()
    compare("Redis", shop, dict(zip(shop.stock, map(int, stock))), int(rejected or 0))
    return seconds


def run_assize(cluster: Replicas, columns: Columns, shop: Shop, keys: str, kill_leader: bool) -> float:
    ctl, http, item = str(cluster.programs / "assizectl"), cluster.addresses("http"), f"item=sku:1:{{{columns.sku}}}"
    submit = [ctl, "submit", "--http", http, "--set", item, "--text", columns.sku, "--each-row"]
    counts = [*submit, "inventory/count", "--set", f"quantity={{{columns.quantity}}}", str(shop.folder / "stock.csv")]
    sales = [*submit, "inventory/adjust", "--set", f"delta=-{{{columns.quantity}}}", "--set", "reason=0"]
    sales += [str(shop.folder / "sales.csv"), *(["--set", "key={RowKey}"] if keys == "column" else [])]
    sales += ["--all-by", columns.all_by] if keys == "invoice" else []
    output(counts)
    answers, leader, began = cluster.folder / "answers.txt", cluster.leader(), time.monotonic()
    with open(answers, "wb") as printed, subprocess.Popen(sales, stdout=printed, stderr=subprocess.PIPE) as sending:
        if kill_leader:
            cluster.wait_until("a third is answered", lambda: answers.stat().st_size > 20 * shop.answers)
            cluster.kill(leader)
        said = sending.communicate()[1].decode()
    seconds = time.monotonic() - began
    listed = map(json.loads, cluster.ctl("list", "inventory", "--json", "--http", http).splitlines())
    if sending.returncode != (11 if shop.rejected else 0) or answers.read_bytes().count(b"\n") != shop.answers:
        sys.exit(f"submit ended with {sending.returncode}: {said}")
    rejected = re.search(r"(\d+) rejected", said)
    stock = {entity["entity"].split(":", 2)[2]: entity["state"]["quantity"] for entity in listed}
    compare("Assize", shop, stock, int(rejected[1]) if rejected else 0)
    return seconds


def shop(
    run: Round,
    *,
    table: str = "",
    sku: str = "StockCode",
    quantity: str = "Quantity",
    all_by: str = "",
    repeat: int = 1,
    shards: str = "1 2 3 8",
    replicas: int = 3,
    cores: int = 1,
    kill_leader: bool = False,
) -> Cases:
    """A shop's sales in order, by `assizectl submit`, beside Redis with its commands ready in a file.

    --table is CSV with commas, perhaps as .gz; without it a year is generated. Every SKU is counted to 2,000 first, and must end as
    in a plain loop. --all-by names the column of invoices, which are then also sent as all or none.
    """
    columns = Columns(sku, quantity, all_by)
    rows = prepare(read_table(Path(table), repeat, all_by) if table else generated(), columns, run.folder)
    jobs = [("rows", "none", rows), ("rows with keys", "column", rows)]
    jobs += [("invoices", "invoice", prepare_invoices(rows, columns))] if all_by else []
    for job, keys, sales in jobs:
        yield f"{job}: Redis", {"s": run_redis(run, sales, keys)}
        for count in map(int, shards.split()):
            with run.cluster(replicas, shards=count, cpus=CPUS[: min(cores, count)]) as cluster:
                yield f"{job}: {count} shards", {"s": run_assize(cluster, columns, sales, keys, kill_leader)}
