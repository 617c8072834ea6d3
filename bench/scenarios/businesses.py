"""The events of the applications in `bench/rules/`. Their results do not depend on the order of the load."""

import random
from collections.abc import Iterator
from dataclasses import dataclass

from launcher.checks import Json

Event = tuple[str, Json]
"""Its name, and its fields."""

CLIENTS = 10_000
COMPARED = 10
SHOPS = 16
PRODUCTS = 4000
PAST = "2020-01-01T00:00:00Z"
FUTURE = "2100-01-01T00:00:00Z"


@dataclass
class Business:
    setup: list[Event]
    load: list[Event]
    compared: list[str]
    """Some entities whose `fields` all sides must end with."""
    fields: list[str]


def orders(count: int, draw: random.Random) -> Business:
    def customer(number: int) -> str:
        return f"{number % SHOPS}:customer-{number}"

    def product(number: int) -> str:
        return f"{number % SHOPS}:SKU-{number:07}"

    def setup() -> Iterator[Event]:
        for number in range(CLIENTS):
            country = draw.choice(["DE", "DE", "NL"])
            details: Json = {
                "company": f"Trading Company {number} Ltd",
                "contact": "Purchasing department",
                "email": f"purchasing@company-{number}.example",
                "phone": f"+49 30 {number:07}",
                "vatNumber": draw.choice([None, f"EU{number:09}"]),
                "address": {"street": f"Harbour Road {number}", "city": "Hamburg", "postcode": "20457", "country": country},
                "tier": draw.choice(["standard", "silver", "gold"]),
                "isBlocked": False,
                "paymentDays": 30,
                "creditLimit": 10**12,
                "since": PAST,
            }
            zeros = dict.fromkeys(["owed", "turnover", "points", "orders"], 0)
            yield "register", {"customer": customer(number), "details": details | zeros}
        for number in range(PRODUCTS):
            price = draw.randrange(100, 20_000)
            details = {"title": f"Article {number} in a box of twelve", "category": draw.choice(["food", "drink", "hardware"])}
            details |= {"price": price, "bulkFrom": 10, "bulkPrice": price - 9, "grams": 450, "isListed": True}
            yield "list", {"product": product(number), "details": details}
            for age, quantity in enumerate([150, 300, 600, 10**9]):
                lot = {"product": product(number), "expires": f"{2100 + age}-01-01T00:00:00Z", "quantity": quantity, "cost": price // 2}
                yield "receive", {"lot": f"{number % SHOPS}:{4 * number + age}", "details": lot}

    def place(number: int) -> Event:
        buyer = draw.randrange(CLIENTS)
        # In one order, so that PostgreSQL has no deadlock.
        products = sorted(draw.sample(range(buyer % SHOPS, PRODUCTS, SHOPS), draw.randint(1, 3)))
        lines = [{"product": product(each), "quantity": draw.randint(1, 12)} for each in products]
        return "place", {"order": f"{buyer % SHOPS}:PO-2027-{number:08}", "customer": customer(buyer), "lines": lines}

    compared = [f"customer:{customer(number)}" for number in range(COMPARED)]
    return Business(list(setup()), [place(number) for number in range(count)], compared, ["owed", "points", "orders"])


def metering(count: int, draw: random.Random) -> Business:
    meters = ["requests", "storage", "traffic"]
    plans = ["starter", "team", "enterprise"]
    names = [f"sub_{draw.getrandbits(80):020x}" for _ in range(CLIENTS)]

    def setup() -> Iterator[Event]:
        for rank, plan in enumerate(plans):
            tiers = [{"upTo": most, "price": price - 100 * rank} for most, price in [(2000, 900), (20_000, 700), (None, 400)]]
            details: Json = {"title": plan, "currency": "EUR", "weights": dict(zip(meters, [1, 5, 3])), "tiers": tiers}
            yield "offer", {"plan": plan, "details": details}
        for number, name in enumerate(names):
            details = {
                "plan": draw.choice(plans),
                "company": f"Software Company {number} Ltd",
                "email": f"billing@company-{number}.example",
                "region": "eu-central",
                "costCentre": draw.choice([None, f"CC-{number}"]),
                "status": "active",
                "started": PAST,
                "periodEnd": FUTURE,
                "used": dict.fromkeys(meters, 0),
                "budget": draw.choice([None, 5 * 10**6]),
                "alertPercents": [50, 80, 100],
            }
            zeros = dict.fromkeys(["units", "charged", "credited", "alertsSent", "records"], 0)
            yield "subscribe", {"subscription": name, "details": details | zeros}
            for priority, left in enumerate([10**6, draw.choice([10**7, 10**12])]):
                grant = {"subscription": name, "priority": priority, "expires": FUTURE, "left": left, "note": "A welcome credit"}
                yield "grant", {"grant": f"grant_{draw.getrandbits(80):020x}", "details": grant}

    def record(number: int) -> Event:
        reading = {"meter": draw.choice(meters), "quantity": draw.randint(1, 200), "source": f"gateway-{number % 12}"}
        return "record", {"usage": f"usage_{number:020}", "subscription": draw.choice(names), **reading}

    compared = [f"subscription:{name}" for name in names[:COMPARED]]
    return Business(list(setup()), [record(number) for number in range(count)], compared, ["units", "charged", "credited", "alertsSent"])


BUSINESSES = {"orders": orders, "metering": metering}
